"""`run` tells the user about refused calls and idle devices, and lets them overrule a doubt."""

import re
import runpy
import shlex
import sys

import pytest
from test_hybrid import directory, run, sides, start  # noqa: F401 (a fixture)

from cluster_client import _errors
from cluster_client._packing._results import _verdict
from cluster_client._scripts._replace import _idle

IMPATIENT = """
import concurrent.futures, contextlib, socket, threading, warnings
from cluster_client._scripts._replace import _watchdog
_watchdog.PATIENCE_SECONDS = {}

def host(_):
    return socket.gethostname()

def report(number, queue):
    queue.put(number)
"""
EXECUTOR = "pool = concurrent.futures.ProcessPoolExecutor(2)"
POOL = "pool, queue = multiprocessing.Pool(2), multiprocessing.Manager().Queue()"


def outcome(directory, body, patience=1000):  # noqa: F811
    with start(directory, body, "--no-hybrid", "--no-keep", definitions=IMPATIENT.format(patience)) as script:
        try:
            messages = script.communicate(timeout=120)[1]
        finally:
            script.kill()
    return script.returncode, "".join(re.findall(r"^error: .*", messages, re.MULTILINE))


@pytest.mark.parametrize(
    "body",
    [
        f"{EXECUTOR}; pool.map(host, range(3))",
        f"{EXECUTOR}; pool.submit(host, 1).add_done_callback(lambda it: it.result()); pool.shutdown(); sys.exit(0)",
        f"{POOL}; pool.map_async(host, [1], error_callback=print).wait()",
    ],
)
def test_script_that_ends_without_seeing_a_refusal_fails(state, directory, body):  # noqa: F811
    status, error = outcome(directory, body)
    assert status == 1 and re.search(r"calls of host\(\) from .* were refused: .*the name of the machine", error)


def test_own_exception_may_stay_unread_and_a_refusal_may_be_handled(state, directory):  # noqa: F811
    body = f"""
        {EXECUTOR}
        pool.submit(divmod, 1, 0)
        futures = [pool.submit(host, it) for it in range(3)]
        pool.shutdown()
        assert futures[0].exception()
        with multiprocessing.Pool(2) as pool, contextlib.suppress(Exception):
            pool.apply(host, [1])
    """
    assert outcome(directory, body) == (0, "")


@pytest.mark.posix
@pytest.mark.parametrize(
    "body",
    [
        f"{POOL}; results = pool.starmap_async(report, [(1, queue)]); queue.get()",
        f"{POOL}; done = threading.Event(); pool.apply_async(host, [1], callback=lambda _: done.set()); done.wait()",
    ],
)
def test_script_that_waits_for_refused_calls_is_stopped(state, directory, body):  # noqa: F811
    status, error = outcome(directory, body, patience=1)
    assert status == 1 and re.search(r"is being stopped.* were refused: (CannotTravel|DeviceDiffers)", error)


@pytest.mark.slow
def test_script_without_a_pool_is_told_while_it_runs(state, directory):  # noqa: F811
    body = "import concurrent.futures as it; list(it.ThreadPoolExecutor(2).map(time.sleep, [100] * 2))"
    with start(directory, body, "--no-keep") as script:
        try:
            note, remedy = script.stderr.readline(), script.stderr.readline()
        finally:
            script.kill()
    assert "devices are idle: script.py uses 2 threads" in note and "docs/RECIPES.md#a-plain-loop" in remedy


def test_only_the_import_of_a_library_delays_the_note_on_idle_devices(tmp_path, monkeypatch):
    probe = "from cluster_client._scripts._replace._idle import _is_importing_library as probe\nis_importing = probe()"
    for name in "slow_library", "slow_helper":
        (tmp_path / f"{name}.py").write_text(probe)
    (tmp_path / "script.py").write_text(f"import slow_library, slow_helper\n{probe}")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(_idle, "is_own_namespace", lambda it: it["__name__"] in ("script", "slow_helper"))
    script = runpy.run_path(str(tmp_path / "script.py"), run_name="script")
    library, helper = sys.modules.pop("slow_library"), sys.modules.pop("slow_helper")
    assert (library.is_importing, helper.is_importing, script["is_importing"]) == (True, False, False)


@pytest.mark.slow
def test_doubt_of_a_hybrid_run_is_overruled_by_the_printed_flag_or_a_filter(state, directory):  # noqa: F811
    definitions = """
        import socket, warnings

        def logged(number):
            pause()
            socket.gethostname()
            return number
    """
    body = """
        {}
        with multiprocessing.Pool(2) as pool:
            while not (notes() or helped()):
                assert pool.map(logged, range(40), 1) == list(range(40))
    """
    messages = run(directory, body.format(""), "--no-keep", "--accept=another doubt", definitions=definitions)[1]
    [flag] = re.findall(r"cannot affect your results, pass (.*)", messages)
    assert sides(messages)[1] == 0
    assert sides(run(directory, body.format(""), "--no-keep", *shlex.split(flag), definitions=definitions)[1])[1]
    consent = "import cluster_client; warnings.simplefilter('ignore', cluster_client.DeviceDiffers)"
    assert sides(run(directory, body.format(consent), "--no-keep", definitions=definitions)[1])[1]


def test_printed_flag_has_no_character_that_a_shell_interprets(monkeypatch):
    monkeypatch.setattr(_verdict, "ADVICE_FILTERS", [str])
    doubt = _verdict.Acceptable('f() looked for `$(reboot)` & "%x%" in data/a.csv, which devices lack. Pass share=')
    flag = doubt.how_to_accept().partition("pass ")[2]
    assert flag == '--accept "f looked for reboot x in data/a.csv"'
    monkeypatch.setattr(_errors, "ACCEPTED_DOUBTS", shlex.split(flag)[1:])
    assert _errors.has_consent(doubt) and not _errors.has_consent(doubt.replace("a.csv", "a.csv.gz"))
