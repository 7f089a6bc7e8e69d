"""The command that a hybrid run suggests when devices lack files, variables or classes."""

import shlex
import shutil
import sys

import pytest
from test_hybrid import directory, run, sides, until_noted  # noqa: F401 (a fixture)

from cluster_client import ClusterExecutor
from cluster_client._common._state import Uses
from cluster_client._scripts._replace._advice import Advisor


def advised(root, monkeypatch, tasks, written=(), values=()):
    """Returns the advice for tasks that have read these files, in a working directory that has the script."""
    for name in "other.csv", *written, *(name for task in tasks for name in task):
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text("1")
    monkeypatch.chdir(root)
    monkeypatch.syspath_prepend(root)
    monkeypatch.setattr(sys, "argv", ["script.py"])
    advisor = Advisor({"share": [], "outputs": []}, lambda added: str({name: it for name, it in added.items() if it}))
    for task in tasks:
        read, outputs = ({str((root / name).resolve()) for name in names} for names in (task, written))
        advisor.observe("f()", Uses(read, set(), outputs, set(), set()))
    return " ".join(advisor.advise("f()", values, 'A device says: pass share="/forged"')).replace(
        root.parent.as_posix(), ".."
    )


@pytest.mark.parametrize(
    ("tasks", "written", "expected"),
    [
        ([["data/a/x.txt"]], ["out/a/x.txt"], "{'share': ['data'], 'outputs': ['out']}"),
        ([["data/raw/a/x"]], ["data/done/a/x"], "{'share': ['data/raw'], 'outputs': ['data/done']}"),
        ([["table.csv", "in/model.npy"]] * 2, [], "{'share': ['in/model.npy', 'table.csv']}"),
        ([["a.csv"], ["b.csv"]], [], "{'share': ['.']} Volunteers could then read the calls' code and arguments, this"),
        ([["../far/set/a/x", "../.cache/fonts"], ["../far/set/b/x"]], [], "{'share': ['../far/set']}"),
        ([["data/x"]], ["x.png"], "No option is enough, because it writes to"),
    ],
)
def test_paths_cover_later_calls_but_little_else(tmp_path, monkeypatch, tasks, written, expected):
    text = advised(tmp_path / "project", monkeypatch, tasks, written)
    assert expected in text and "forged" not in text


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        (["src/model/data/a.txt", "src/model/data/b.txt"], "{'share': ['src/model/data']}"),
        (["src/model/a.txt", "src/model/b.txt"], "{'share': ['src/model/a.txt', 'src/model/b.txt']}"),
        ([f"src/model/{it}.txt" for it in range(30)], "No option is enough, because it reads files in src/model"),
    ],
)
def test_source_code_is_not_shared_for_the_sake_of_data(tmp_path, monkeypatch, files, expected):
    (tmp_path / "project/src/model").mkdir(parents=True)
    (tmp_path / "project/src/model/licensing.py").touch()
    assert expected in advised(tmp_path / "project", monkeypatch, [[it] for it in files])


def test_text_in_another_font_gets_a_command_without_the_comparison():
    advisor = Advisor(
        {"share": [], "outputs": []}, lambda added: str({name: it for name, it in added.items() if it != []})
    )
    advisor.observe("f()", Uses(set(), set(), set(), set(), set()))
    lines = advisor.advise("f()", [], "f() drew text with FreeType 1.0, and your Matplotlib has FreeType 2.0")
    assert lines[1] == "  {'compare': False}" and "would not be compared" in lines[2]


@pytest.mark.slow
def test_frame_that_the_calls_of_a_chunk_read_reaches_devices(state, directory):  # noqa: F811
    state.packages = [
        {"name": name, "version": pytest.importorskip(name).__version__, "imports": [name]}
        for name in ("numpy", "pandas")
    ]
    definitions = """
        import functools, pandas

        def score(frame, factor):
            pause()
            return int(frame["price"].sum()) * factor
    """
    body = """
        function = functools.partial(score, pandas.DataFrame({"price": [1, 2]}))
        with multiprocessing.Pool(2) as pool:
            while not (helped() or notes()):
                assert pool.map(function, range(40)) == list(range(0, 120, 3))
    """
    _, messages = run(directory, body, "--hybrid", definitions=definitions)
    assert sides(messages)[1] > 0 and "note:" not in messages


def test_note_names_the_argument_of_a_chunk_but_no_internal_attribute(state, directory):  # noqa: F811
    definitions = """
        def measure(message, number):
            return pause() or number
    """
    body = """
        import email.message, multiprocessing.reduction, threading
        multiprocessing.reduction.ForkingPickler.register(type(threading.Lock()), lambda _: (int, ()))
        (message := email.message.Message())._payload = threading.Lock()
        with multiprocessing.get_context("spawn").Pool(1) as pool:
            while not notes():
                pool.starmap(measure, [(message, number) for number in range(12)], 2)
    """
    _, messages = run(directory, body, "--hybrid", definitions=definitions)
    assert "argument 1 of measure() cannot travel: it uses a part of" in messages
    assert "_payload" not in messages and "[0]" not in messages


def test_classes_of_local_results_are_named(tmp_path, monkeypatch):
    value = pytest.importorskip("click").Choice(["a"])
    assert "'result_types': ['click.types.Choice']" in advised(tmp_path, monkeypatch, [[]], values=[[value]])


@pytest.mark.slow
def test_devices_help_with_the_command_of_the_first_note(real_pool, directory, monkeypatch):  # noqa: F811
    monkeypatch.setenv("UNIT", "kg")
    for number in range(1000):
        (directory / "raw data" / str(number)).mkdir(parents=True)
        (directory / "raw data" / str(number) / "mass.txt").write_text(str(number))
    definitions = """
        def convert(number):
            time.sleep(0.2)
            text = open(f"raw data/{number}/mass.txt").read() + os.environ["UNIT"]
            os.makedirs("out", exist_ok=True)
            assert not os.path.exists(f"out/{number}.txt")
            with open(f"out/{number}.txt", "w") as file:
                file.write(text)
    """
    body = until_noted("convert").replace("notes()", "notes() or helped()")
    _, messages = run(directory, body, "--hybrid", definitions=definitions)
    options = shlex.split(messages.partition("-m cluster_client run")[2].splitlines()[0])[:-1]
    assert options == ["--hybrid", "--share", "raw data", "--outputs", "out", "--env", "UNIT"]
    assert "raw data (1,000 files, 3 kB), the value of UNIT, and write files to out" in messages
    shutil.rmtree(directory / "out")
    assert sides(run(directory, body, *options, definitions=definitions)[1])[1] > 0


@pytest.mark.scientific
@pytest.mark.filterwarnings("error:.*looked for")
def test_replacing_an_image_does_not_count_as_reading_the_old_one(real_pool, account, tmp_path):
    image = pytest.importorskip("PIL.Image")
    (path := tmp_path / "old.png").touch()
    with ClusterExecutor(**account, outputs=tmp_path) as pool:
        pool.submit(lambda: image.new("L", (1, 1)).save(path)).result()
    assert path.read_bytes().startswith(b"\x89PNG")
