"""Composes calls from idioms of reading and writing, changes their inputs, and checks that the manifest notices each.

A call has one or two steps. Each step has its own directory and variables, which it prepares, reads and then writes
beside. The directories are outside the project, so only observation shows them. INPUT_SEEDS sets the number of scripts.
"""

import os
import random
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest
from test_local_results import DIFFERENCES, differences_in

SEEDS = int(os.environ.get("INPUT_SEEDS", 3))
CALLS = 40
SCRIPT = """
import contextlib, glob, multiprocessing, os, shutil, subprocess, sys, tempfile, time
from pathlib import Path

def read(*parts):
    with open(os.path.join(*parts)) as file:
        return file.read()

def attempt(function, *arguments):
    with contextlib.suppress(OSError):
        return function(*arguments)

def placed(place, source, reader, restore=None):
    with tempfile.TemporaryDirectory() as scratch:
        target = os.path.join(scratch, "input")
        place(os.path.join(os.getcwd(), source), target)
        value = reader(target)
        if restore:
            restore(target, source)
        return value

def begin():
    time.sleep(0.06 if "cluster_client" in sys.modules else 0)

{functions}

if __name__ == "__main__":
    print_differences()
    os.chdir("../work")
    for number in range({calls}):
        with multiprocessing.get_context("fork").Pool(1) as pool:
            print(number, pool.apply(globals()[f"call_{{number}}"]))
"""

#: Names of a step's directory, which resemble those whose content is no input.
NAMES = ["data", "offsite-packages", "site-packages", "old__pycache__", "joblib_memmapping_notes"]
#: Ways to name that directory. `current` is a link to its parent `first`, which has the sibling `second`.
SPELLINGS = {
    "relative": "'{step}/first/{name}'",
    "absolute": "'{root}/{step}/first/{name}'",
    "getcwd": "os.path.join(os.getcwd(), '{step}/first/{name}')",
    "link": "'{step}/current/{name}'",
    "resolved link": "str(Path('{step}/current/{name}').resolve())",
    "read link": "os.path.join('{step}', os.readlink('{step}/current'), '{name}')",
    "parent of a link": "'{step}/inner/..'",
}
PREPARATIONS = [
    "pass",
    "os.makedirs(d, exist_ok=True)",
    "Path(d, 'below').mkdir(parents=True, exist_ok=True)",
    "attempt(os.rmdir, d)",
    "attempt(open, d + '/table', 'x')",
    "attempt(os.symlink, 'nowhere', d + '/table')",
    "attempt(os.remove, d + '/below')",
    "open(d + '/table', 'a').close()",
    "os.utime(d)",
]
EPILOGUES = [
    "pass",
    "Path(out).write_text(repr(value))",
    "Path(out + '.part').write_text(repr(value)); os.replace(out + '.part', out)",
    "os.path.exists(out); print(value, file=open(out, 'a'))",
    "shutil.rmtree(out + 's', True); os.mkdir(out + 's'); Path(out + 's', 'a').write_text('a'); read(out + 's/a')",
    "os.makedirs(d, exist_ok=True)",
]
#: Each expression with the changes that it notices.
READERS = {
    "read(d, 'table')": ["edit"],
    "Path(d, 'table').read_bytes()": ["edit"],
    "os.read(os.open(d + '/table', os.O_RDWR | os.O_APPEND), 9)": ["edit"],
    "os.path.getsize(d + '/table')": ["extend"],
    "(os.stat(d + '/table').st_size, open(d + '/table', 'a').close())": ["extend"],
    "os.path.exists(d + '/added')": ["add"],
    "attempt(read, d, 'added')": ["add"],
    "sorted(os.listdir(d))": ["add", "remove"],
    "sorted(it.name for it in Path(d).iterdir())": ["add", "remove"],
    "len(glob.glob(d + '/*'))": ["add", "remove"],
    "[sorted(files) for _, _, files in os.walk(d) if files]": ["add", "remove", "file to directory"],
    "sum(it.stat().st_size for it in os.scandir(d) if it.is_file())": ["add", "extend"],
    "(os.makedirs(d + '/below/inbox', exist_ok=True), os.listdir(d + '/below/inbox'))": ["deliver"],
    "placed(os.symlink, d + '/table', read)": ["edit"],
    "placed(os.symlink, d, lambda it: read(it, 'table'))": ["edit"],
    "placed(os.symlink, d, lambda it: sorted(os.listdir(it)))": ["add"],
    "placed(os.link, d + '/table', read)": ["edit"],
    "placed(shutil.copy, d + '/table', read)": ["edit"],
    "placed(shutil.copytree, d, lambda it: (read(it, 'table'), len(os.listdir(it))))": ["edit", "add"],
    "placed(os.rename, d + '/table', read, os.rename)": ["edit"],
    "placed(os.rename, os.path.realpath(d), lambda it: read(it, 'table'), os.rename)": ["edit"],
    "os.environ[v + 'SIZE']": ["set"],
    "os.getenv(v + 'ADDED')": ["export"],
    "dict(os.environ).get(v + 'SIZE')": ["set"],
    "os.environ.copy().get(v + 'ADDED')": ["export"],
    "sorted(it for it in os.environ.items() if it[0].startswith(v))": ["set", "export", "unset"],
    "__import__('string').Template('$' + v + 'SIZE').substitute({**os.environ})": ["set"],
    "__import__('configparser').ConfigParser(os.environ, interpolation=None).defaults().get(v.lower() + 'size')": [
        "set"
    ],
    "subprocess.check_output(f'echo ${v}SIZE', shell=True)": ["set"],
}
#: Beginnings of variables' names, which resemble those of terminals and logins.
PREFIXES = ["MODEL", "WINDOW", "TERMS", "STYLE", "CLUSTER_", "SLURM_", "XDG_"]


class Step(NamedTuple):
    root: Path
    step: str
    name: str
    spelling: str
    prefix: str
    reader: str
    source: str

    @staticmethod
    def drawn(rng, root, step):
        name, spelling, reader = rng.choice(NAMES), rng.choice([*SPELLINGS]), rng.choice([*READERS])
        prefix = f"{rng.choice(PREFIXES)}{step.upper()}_"
        directory = SPELLINGS[spelling].format(root=root, step=step, name=name)
        lines = [
            f"d, v, out = {directory}, {prefix!r}, '{root}/{step}/output'",
            rng.choice(PREPARATIONS),
            f"values.append(value := {reader})",
            rng.choice(EPILOGUES),
        ]
        return Step(root, step, name, spelling, prefix, reader, "".join(f"    {it}\n" for it in lines))

    def create(self, root, variables):
        for parent, text in ("first", "1"), ("second", "222"):
            directory = root / self.step / parent / self.name
            (directory / "below").mkdir(parents=True)
            (directory / "table").write_text(text)
            (directory / "spare").touch()
        (root / self.step / "current").symlink_to("first")
        (root / self.step / "inner").symlink_to(f"current/{self.name}/below")
        variables[f"{self.prefix}SIZE"] = variables[f"{self.prefix}SPARE"] = "1"

    def change(self, rng, variables):
        directory = self.root / self.step / "first" / self.name
        link = self.root / self.step / "current"
        changes = {
            "edit": lambda: (directory / "table").write_text("7"),
            "extend": lambda: (directory / "table").write_text("17"),
            "add": lambda: (directory / "added").write_text("3"),
            "deliver": lambda: (directory / "below/inbox/added").touch(),
            "remove": lambda: (directory / "spare").unlink(),
            "file to directory": lambda: ((directory / "spare").unlink(), (directory / "spare").mkdir()),
            "retarget": lambda: (link.unlink(), link.symlink_to("second")),
            "set": lambda: variables.update({f"{self.prefix}SIZE": "20"}),
            "export": lambda: variables.update({f"{self.prefix}ADDED": "20"}),
            "unset": lambda: variables.pop(f"{self.prefix}SPARE"),
        }
        choices = READERS[self.reader]
        if "link" in self.spelling and "table" in self.reader:
            choices = [*choices, "retarget"]
        choice = rng.choice(choices)
        changes[choice]()
        return choice


def run(script, variables, *words):
    command = [sys.executable, *words, script]
    done = subprocess.run(command, cwd=script.parent, env=variables, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines(), done.stderr


@pytest.mark.posix
@pytest.mark.parametrize("seed", range(SEEDS))
def test_each_change_is_a_difference_and_resuming_equals_a_fresh_run(state, tmp_path, seed):
    state.workers = []
    rng = random.Random(seed)
    root = tmp_path / "work"
    calls = [[Step.drawn(rng, root, f"s{n}{it}") for it in "ab"[: rng.randint(1, 2)]] for n in range(CALLS)]
    functions = [
        f"def call_{n}():\n    begin()\n    values = []\n{''.join(it.source for it in steps)}    return values\n"
        for n, steps in enumerate(calls)
    ]
    script = tmp_path / "project/sweep.py"
    script.parent.mkdir()
    script.write_text(SCRIPT.format(functions="\n".join([DIFFERENCES, *functions]), calls=CALLS))
    variables = {**os.environ, "CLUSTER_RESUME_DIR": str(tmp_path / "store"), "TMPDIR": str(tmp_path)}
    steps = [step for call in calls for step in call]
    for step in steps:
        step.create(root, variables)
    hybrid = "-m", "cluster_client", "run", "--hybrid"
    first, _ = run(script, variables, *hybrid)
    variables |= {"OLDPWD": "/elsewhere", "SSH_TTY": "/dev/pts/99"}
    again, messages = run(script, variables, *hybrid, "--resume")
    assert again == first and not differences_in(messages), messages

    changes = {step: step.change(rng, variables) for step in map(rng.choice, rng.sample(calls, CALLS * 3 // 4))}
    resumed, messages = run(script, variables, *hybrid, "--resume")
    assert resumed == run(script, variables)[0]
    found = " ".join(differences_in(messages))
    missed = [step for step in changes if f"/{step.step}/" not in found and step.prefix not in found]
    assert not missed, "\n".join(f"After {changes[it]!r}:\n{it.source}" for it in missed)
