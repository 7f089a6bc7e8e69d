"""Results are reused if the manifest of their run is equal, and with `--ignore-changes` if the call itself is."""

import os
import re
import shlex
import shutil
import signal
import subprocess
import sys

import pytest
from test_hybrid import run, start
from test_local_results import resume

from cluster_client import ClusterExecutor
from cluster_client._cache._manifest import _project

#: A shell stands for compiled code: no command line shows the files that it uses.
DEFINITIONS = """
import pathlib, subprocess

def unseen(command):
    return subprocess.run(["sh"], input=command, text=True, stdout=subprocess.PIPE, check=True).stdout

def total(number):
    return time.sleep(0.06) or int(unseen(f"cat tables/{number}.csv"))

def of_file(path):
    return time.sleep(0.06) or int(unseen(f"cat {path}"))
"""
TOTALS = "with multiprocessing.Pool(1) as pool: print(pool.map(total, range(3), 1), flush=True)"
pytestmark = pytest.mark.posix


@pytest.fixture
def project(state, tmp_path, monkeypatch):
    state.workers = []
    monkeypatch.setenv("CLUSTER_RESUME_DIR", str(tmp_path / "store"))
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    (tmp_path / "project/tables").mkdir(parents=True)
    for number in range(3):
        (tmp_path / f"project/tables/{number}.csv").write_text("1")
    return tmp_path / "project"


def resumed(project, body=TOTALS, *options):
    output, messages = run(project, body, "--hybrid", "--resume", *options, definitions=DEFINITIONS)
    return output, int(re.search(r"Reused (\d+) of", messages)[1]), messages


def shell(project, command):
    command = command.replace("RUN", f"{shlex.quote(sys.executable)} -m cluster_client run --hybrid --resume script.py")
    subprocess.run(command, shell=True, cwd=project, check=True, timeout=200)


def test_any_difference_is_named_before_the_calls_and_the_old_results_remain(project):
    (project / ".settings").write_text("1")
    resumed(project)
    (project / "tables/1.csv").write_text("9")
    (project / "tables/3.csv").touch()
    (project / ".settings").unlink()
    output, reused, messages = resumed(project)
    assert (output, reused) == (["[1, 9, 1]"], 0)
    assert messages.startswith("note: computing again, because .settings, tables/1.csv, tables/3.csv have changed\n")
    (project / "tables/1.csv").write_text("1")
    (project / "tables/3.csv").unlink()
    (project / ".settings").write_text("1")
    assert resumed(project)[:2] == (["[1, 1, 1]"], 3)


def test_copy_of_the_project_is_equal(project):
    resumed(project)
    shutil.copytree(project.rename(project.with_name("earlier")), project)
    for name in ".git/index", "analysis.ipynb", "slurm-12.out", "job.o1234", ".script.py.swp":
        (project / name).parent.mkdir(exist_ok=True)
        (project / name).touch()
    assert resumed(project)[1] == 3


def test_printed_command_reuses_all_calls_but_those_whose_arguments_name_a_changed_file(project):
    names = "'tables/0.csv', pathlib.Path('tables/1.csv').resolve(), 'tables/2.csv'"
    body = f"with multiprocessing.Pool(1) as pool: print(pool.map(of_file, [{names}], 1))"
    resumed(project, body)
    (project / "tables/1.csv").write_text("9")
    with start(project, f"{body}  # Repaired.", "--hybrid", "--resume", definitions=DEFINITIONS) as process:
        command = next(line for line in process.stderr if "--ignore-changes" in line)
        os.killpg(process.pid, signal.SIGKILL)
    done = subprocess.run(command, shell=True, cwd=project, capture_output=True, text=True, timeout=200, check=True)
    assert done.stdout == "[1, 9, 1]\n" and "ignoring that script.py, tables/1.csv have changed\n" in done.stderr
    assert "Reused 2 of 3 calls. The others were computed, because tables/1.csv has changed" in done.stderr


def test_results_that_were_reused_on_request_are_not_reused_without_it(project):
    resumed(project)
    (project / "tables/1.csv").write_text("9")
    assert resumed(project, TOTALS, "--ignore-changes")[:2] == (["[1, 1, 1]"], 3)
    assert resumed(project)[:2] == (["[1, 9, 1]"], 0)


def test_executor_has_the_same_choice(project):
    body = """
        from cluster_client import ClusterExecutor
        with ClusterExecutor(hybrid=True, local_workers=1, resume=True, ignore_changes={}) as pool:
            print(list(pool.map(of_file, ["tables/0.csv", "tables/1.csv"])))
    """
    run(project, body.format(False), definitions=DEFINITIONS)
    (project / "notes.txt").touch()
    assert "with ignore_changes=True\n" in run(project, body.format(False), definitions=DEFINITIONS)[1]
    (project / "tables/1.csv").write_text("9")
    output, messages = run(project, body.format(True), definitions=DEFINITIONS)
    assert output == ["[1, 9]"] and "Reused 1 of 2" in messages
    with pytest.raises(ValueError, match="pass resume=True too"):
        ClusterExecutor(ignore_changes=True)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux shows the files of a pipeline")
def test_own_outputs_and_logs_are_no_inputs(project):
    body = f"""
        import logging, sqlite3
        logging.basicConfig(filename="debug.log", filemode="w", level="INFO", format="%(created)f")
        logging.info("")
        pathlib.Path(f"began-{{time.time_ns()}}.json").write_text("")
        pathlib.Path("info.json").write_text(str(time.time()))
        print(os.getenv("SLURM_JOB_ID"), os.listdir(), file=open("jobs.txt", "a"))
        os.makedirs("plots", exist_ok=True)
        {TOTALS}
        unseen(f"echo {{time.time()}} > plots/last.png")
        sqlite3.connect("results.db").execute(f"PRAGMA user_version = {{os.getpid()}}")
        pathlib.Path("summary.txt").write_text(str(time.time()))
    """
    assert resumed(project, body)[1] == 0
    shell(project, "SLURM_JOB_ID=1 RUN > first.txt 2>&1")
    (project / "summary.txt").unlink()
    shell(project, "SLURM_JOB_ID=2 RUN 2>&1 | cat | tee second.txt")
    assert all("Reused 3 of 3" in (project / it).read_text() for it in ("first.txt", "second.txt"))
    assert resumed(project, body)[1] == 3


@pytest.mark.parametrize(("options", "reused"), [([], 0), (["--outputs", "out"], 1)])
def test_file_that_compiled_code_writes_is_an_output_if_the_option_says_so(project, options, reused):
    (project / "out").mkdir()
    body = "with multiprocessing.Pool(1) as pool: pool.apply(unseen, ['sleep 0.1; cd out; echo 1 > table'])"
    assert [resumed(project, body, *options)[1] for _ in range(2)] == [0, reused]
    (project / "out/table").unlink()
    resumed(project, body, *options)
    assert (project / "out/table").exists()


@pytest.mark.parametrize("ending", ["pass", "os.killpg(0, 9)"])
def test_change_during_a_run_counts_although_it_is_undone(project, ending):
    body = f"""
        with multiprocessing.Pool(1) as pool:
            pool.apply(total, [0])
            if sys.argv[1:]:
                unseen("echo 9 > tables/1.csv")
            print(pool.apply(total, [1]), flush=True)
            if sys.argv[1:]:
                {ending}
    """
    run(project, body, definitions=DEFINITIONS)
    command = [sys.executable, "-m", "cluster_client", "run", "--hybrid", "script.py", "edit"]
    assert subprocess.run(command, cwd=project, capture_output=True, start_new_session=True).stdout == b"9\n"
    (project / "tables/1.csv").write_text("1")
    assert resumed(project, body)[0] == ["1"]


def test_table_that_is_corrected_in_an_open_pool_spoils_no_later_run_even_on_request(project):
    definitions = "def scaled(number): return time.sleep(0.06) or number * RATE"
    body = """
        RATE = int(open("../rate").read())
        with multiprocessing.get_context("fork").Pool(1) as pool:
            os.system("cd ..; echo 7 > rat''e")
            RATE = int(open("../rate").read())
            print(pool.map(scaled, [1, 2]))
    """
    (project.parent / "rate").write_text("1")
    assert resume(project, body, definitions)[0] == ["[1, 2]"]
    output, messages = run(project, body, "--hybrid", "--ignore-changes", definitions=definitions)
    assert output == ["[7, 14]"] and "rate changed while the earlier run was using it" in messages


def test_resumed_run_stops_reusing_when_an_input_changes(project):
    body = """
        with multiprocessing.Pool(1) as pool:
            pool.apply(total, [0])
            if unseen("ls .. | grep -c edit || true") == "1\\n":
                unseen("echo 9 > tables/1.csv")
            print(pool.apply(of_file, ["tables/[1].csv"]))
    """
    resumed(project, body)
    (project.parent / "edit").touch()
    assert resumed(project, body)[:2] == (["9"], 1)


@pytest.mark.parametrize(
    ("prepare", "read"),
    [
        ("pathlib.Path('rate').write_text(value)", "open('rate').read()"),
        ("pathlib.Path('rate').write_text(value)", "unseen('cat rate')"),
        ("os.environ['RATE'] = value", "os.environ['RATE']"),
        ("multiprocessing.Pool(1).apply(write, [value])", "unseen('cat rate')"),
    ],
)
def test_input_that_the_script_prepares_is_compared_for_each_submission(project, prepare, read):
    definitions = f"""{DEFINITIONS}
def write(value): time.sleep(0.06), pathlib.Path("rate").write_text(value)
def work(): return time.sleep(0.06) or {read}
"""
    body = f"""
        for value in sys.argv[1:]:
            {prepare}
            with multiprocessing.get_context("fork").Pool(1) as pool:
                print(pool.apply(work))
    """
    run(project, body, definitions=definitions)
    for values in "12", "21":
        command = [sys.executable, "-m", "cluster_client", "run", "--hybrid", "--resume", "script.py", *values]
        assert subprocess.check_output(command, cwd=project, text=True).split() == [*values]


def test_table_that_the_script_cleans_in_place_is_an_input(project):
    body = f"table = pathlib.Path('tables/1.csv')\ntable.write_text(table.read_text().strip())\n{TOTALS}"
    assert [resumed(project, body)[1] for _ in range(2)] == [0, 3]
    (project / "tables/1.csv").write_text("9\n")
    assert resumed(project, body)[:2] == (["[1, 9, 1]"], 0)


def test_later_run_depends_on_the_inputs_of_the_results_that_it_has_reused(project):
    definitions = """
        def convert(): time.sleep(0.06), open("converted", "w").write(open("../raw").read())
        def analyse(): return time.sleep(0.06) or open("converted").read()
    """
    body = """
        with multiprocessing.Pool(1) as pool:
            pool.apply(convert)
            print(os.system("ls .. | grep -q go''es-on") or pool.apply(analyse))
    """
    (project.parent / "raw").write_text("1")
    resume(project, body, definitions)
    (project.parent / "goes-on").touch()
    assert [resume(project, body, definitions)[:2] for _ in range(2)] == [(["1"], 1), (["1"], 2)]
    (project.parent / "raw").write_text("2")
    assert resume(project, body, definitions)[:2] == (["2"], 0)


def test_run_whose_scan_is_incomplete_says_that_it_cannot_be_resumed(project):
    script = "from cluster_client._cache._manifest import _project\n_project._MAX_FILES = 2\n"
    body = """
        from cluster_client import replace_pools
        with replace_pools(hybrid=True, resume=True), multiprocessing.Pool(1) as pool:
            pool.apply(pause)
    """
    for _ in range(2):
        messages = run(project, body, definitions=script)[1]
        assert "this run cannot be resumed, because the project has over 2 files" in messages
    assert "Reused 0 of 1 call. The others were computed, because not all inputs could be compared" in messages


def test_damaged_manifest_equals_no_other(project):
    resumed(project)
    for path in (project.parent / "store/manifests").glob("*/*/[0-9]*.inputs"):
        path.write_bytes(path.read_bytes()[:-3])
    _, reused, messages = resumed(project)
    assert reused == 0 and "missing or damaged" in messages


def test_scan_follows_links_once_and_hashes_within_its_budget(project, monkeypatch):
    (project.parent / "far").mkdir()
    (project.parent / "far/large").write_bytes(bytes(40_000))
    (project / "link").symlink_to("../far")
    (project / "loop").symlink_to(".")
    (project / "environment").mkdir()
    (project / "environment/pyvenv.cfg").touch()
    monkeypatch.setattr(_project, "_HASHED_BYTES", 64 << 10)
    files = _project.with_hashes(_project.scan([str(project)]).files)
    hashed = {os.path.relpath(path, project): isinstance(it, tuple) and len(it) > 3 for path, it in files.items()}
    assert hashed == {"../far/large": False, "link": False, "loop": False} | {f"tables/{n}.csv": True for n in range(3)}


@pytest.mark.slow
def test_cell_that_runs_again_reuses_its_results_until_an_input_changes(project):
    nbclient = pytest.importorskip("nbclient")
    nbformat = pytest.importorskip("nbformat")
    definitions = f"""{DEFINITIONS}
import time, uuid
from cluster_client import ClusterExecutor
def draw(number): return total(number), uuid.uuid4().hex
"""
    sweep = """with ClusterExecutor(hybrid=True, local_workers=1, resume=True, progress=False) as pool:
    results = list(pool.map(draw, [0, 0]))
print(*[f"{value}-{mark}" for value, mark in results], file=open("results.txt", "w"))
print(open("results.txt").read())"""
    plot = "pathlib.Path('plot.png').write_text('')"
    edit = "pathlib.Path('tables/0.csv').write_text('9')"
    cells = [definitions, sweep, plot, sweep, f"{sweep} # A replicate.", edit, sweep]
    notebook = nbformat.v4.new_notebook(cells=[*map(nbformat.v4.new_code_cell, cells)])
    nbclient.NotebookClient(notebook, timeout=200, resources={"metadata": {"path": project}}).execute()
    printed = ("".join(it.text for it in cell.outputs if it.get("name") == "stdout").split() for cell in notebook.cells)
    first, again, replicate, edited = filter(None, printed)
    assert again == first, "".join(it.get("text", "") for it in notebook.cells[3].outputs)
    assert len({*first, *replicate}) == 4 and [it[0] for it in edited] == ["9", "9"]
