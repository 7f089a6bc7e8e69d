"""Hybrid execution in whole programs, with real local processes and the test server's device.

Local calls are slow and the device's are instant, so a program ends soon after the device has begun to help.
"""

import json
import multiprocessing
import os
import re
import signal
import subprocess
import sys
import textwrap
import threading
import uuid
from types import SimpleNamespace

import psutil
import pytest

from cluster_client import ClusterExecutor, replace_pools

PRELUDE = """
import multiprocessing, os, sys, time
from concurrent.futures import ProcessPoolExecutor

def is_device():
    return bool(sys.flags.isolated)

def hybrid_run():
    return sys.modules["cluster_client._scripts._replace._replacement"].active[0].executor._hybrid_run

def notes():
    return hybrid_run()._shown_note_keys

def helped(run=None):
    return (run or hybrid_run())._calls_by_side["devices"]

def pause():
    time.sleep(0 if is_device() else 0.2)

def square(number):
    pause()
    print(f"call {number}\\n", end="", flush=True)
    return number * number
"""
CALLS = 250
SQUARES = [number * number for number in range(CALLS)]


def start(directory, body, *options, definitions="", guard='if __name__ == "__main__":', name="script.py"):
    script = f"{PRELUDE}\n{textwrap.dedent(definitions)}\n{guard}\n{textwrap.indent(textwrap.dedent(body), '    ')}"
    (directory / name).write_text(script)
    command = [sys.executable, *(("-m", "cluster_client", "run", *options) if options else ()), name]
    pipe = subprocess.PIPE
    return subprocess.Popen(command, cwd=directory, text=True, stdout=pipe, stderr=pipe, start_new_session=True)


def run(directory, body, *options, **parts):
    """Runs a script that must succeed. Returns the lines of its stdout, and the text of its stderr."""
    with start(directory, body, *options, **parts) as process:
        try:
            output, messages = process.communicate(timeout=240)
        finally:
            process.kill()
    assert process.returncode == 0, messages
    return output.splitlines(), messages


def sides(messages):
    """Returns the numbers of calls that ran locally and on devices, parsed from the last line of `messages`."""
    found = re.fullmatch(r"(\S+) calls?: (\S+) on this machine, (\S+) on .*device.*", messages.splitlines()[-1])
    assert found, messages
    total, here, there = (int(number.replace(",", "")) for number in found.groups())
    assert total == here + there, messages
    return here, there


@pytest.fixture
def directory(tmp_path_factory):
    return tmp_path_factory.mktemp("script")


MAPS = {
    "fork": "multiprocessing.get_context('fork').Pool(2).map(square, range(CALLS))",
    "spawn": "list((pool := multiprocessing.get_context('spawn').Pool(2)).imap(square, range(CALLS)))",
    "forkserver": "list(ProcessPoolExecutor(2, multiprocessing.get_context('forkserver')).map(square, range(CALLS)))",
    "joblib": "(joblib := __import__('joblib')).Parallel(2)(map(joblib.delayed(square), range(CALLS)))",
    "loky": "list(__import__('loky').get_reusable_executor(2).map(square, range(CALLS)))",
    "pathos": "__import__('pathos').pools.ProcessPool(2).map(lambda n, _: square(n), range(CALLS), range(CALLS))",
}


@pytest.mark.parametrize(
    "kind", [name if name in ("fork", "joblib") else pytest.param(name, marks=pytest.mark.slow) for name in MAPS]
)
def test_calls_run_both_locally_and_on_devices_and_each_prints_once(state, directory, kind):
    if kind.startswith("fork") and os.name == "nt":
        pytest.skip("Windows cannot fork")
    state.workers.append({"maxSlots": 1, "group": "local"})
    output, messages = run(directory, f"CALLS = 60\nwhile not helped(): print({MAPS[kind]})", "--hybrid")
    lines = [str(SQUARES[:60]), *(f"call {number}" for number in range(60))]
    assert sorted(output) == sorted(lines * (sum(sides(messages)) // 60))
    assert min(sides(messages)) > 0 and len(messages.splitlines()) == 1
    assert all(job.fields["requires"] == {"otherMachine": True} for job in state.jobs)


def test_script_that_ends_while_a_collected_executor_closes_has_its_last_line(state, directory):
    body = """
        import gc, threading
        from cluster_client import ClusterExecutor
        from cluster_client._running._hybrid._run import HybridRun

        is_closing, last_line = threading.Event(), HybridRun._last_line
        HybridRun._last_line = lambda run: is_closing.set() or time.sleep(1) or last_line(run)
        ClusterExecutor(hybrid=True, local_workers=1).submit(abs, -1).result()
        while not is_closing.wait(0.1):
            gc.collect()
    """
    assert sum(sides(run(directory, body)[1] or "no line")) == 1


@pytest.mark.parametrize("problem", ["no devices", "rejected key", "no key", "unreachable"])
def test_script_without_usable_devices_runs_locally_with_one_note_and_uploads_nothing(
    state, directory, monkeypatch, problem
):
    state.workers = [{"maxSlots": 4, "group": "local"}] if problem == "no devices" else state.workers
    if problem == "rejected key":
        monkeypatch.setenv("CLIENT_API_KEY", "another key")
    if problem == "no key":
        monkeypatch.delenv("CLIENT_API_KEY")
    if problem == "unreachable":
        state.faults = [("", None)] * 100
    body = """
        with multiprocessing.Pool(1) as pool:
            while "fleet" not in notes():
                pool.apply(pause)
            print(pool.map(square, range(4)))
    """
    output, messages = run(directory, body, "--hybrid")
    assert output[-1] == "[0, 1, 4, 9]" and sides(messages)[1] == 0
    assert messages.count("note: calls run on this machine only") == 1 and len(messages.splitlines()) == 2
    assert not (state.jobs or state.files)


def test_calls_that_fail_on_devices_run_locally_with_one_note(state, directory):
    definitions = """
        def scaled(number):
            pause()
            if is_device() and number % 2:
                raise MemoryError if number % 4 == 1 else OSError("only on devices")
            print(f"{number}\\n", end="", flush=True)
            return 1 // (number - 5)
    """
    body = """
        with ProcessPoolExecutor(4) as pool:
            futures = [pool.submit(scaled, number) for number in range(100)]
        print([type(future.exception()).__name__ for future in futures if future.exception()])
    """
    output, messages = run(directory, body, "--hybrid", definitions=definitions)
    assert output[-1] == "['ZeroDivisionError']" and sorted(map(int, output[:-1])) == list(range(100))
    assert messages.count("note: calls of scaled() run on this machine") == bool(state.jobs)


@pytest.mark.slow
def test_function_with_different_results_on_devices_stays_local_unless_differences_are_expected(state, directory):
    definitions = """
        def where(_):
            pause()
            return {"is_device": is_device(), "seconds": time.perf_counter()}
    """
    body = """
        with multiprocessing.Pool(1) as pool:
            noted = notes()
            for result in pool.imap(where, range(1000)):
                if result["is_device"] or noted:
                    break
            print(result["is_device"])
    """
    output, messages = run(directory, body, "--hybrid", definitions=definitions)
    assert output == ["False"] and sides(messages)[1] == 0
    assert "result['is_device'] is False here and True on the device" in messages and "pass --no-compare" in messages
    assert run(directory, body, "--hybrid", "--no-compare", definitions=definitions)[0] == ["True"]


def test_local_process_takes_over_from_a_silent_device(state, directory):
    state.is_finishing = False
    body = "print(multiprocessing.Pool(4).map(square, range(60)))"
    output, messages = run(directory, body, "--hybrid", "--no-compare")
    assert output[-1] == str(SQUARES[:60]) and sides(messages) == (60, 0)


@pytest.mark.parametrize("pool", ["multiprocessing.Pool(1)", "ProcessPoolExecutor(1)"])
def test_lambda_that_the_pool_cannot_pickle_runs_on_a_device(state, directory, pool):
    body = f"with {pool} as pool: print(list(pool.map(lambda number: -number, [1, 2])))"
    output, messages = run(directory, body, "--hybrid")
    assert output == ["[-1, -2]"] and sides(messages) == (0, 2)


def test_subclass_of_a_pool_gets_devices_unless_it_replaces_the_machinery(state, directory):
    body = """
        from multiprocessing.pool import Pool, ThreadPool
        for base in Pool, ProcessPoolExecutor, ThreadPool:
            with type("Own", (base,), {"describe": repr})(1) as pool:
                print(*pool.map(lambda _: is_device(), [1]))
    """
    assert run(directory, body, "--hybrid")[0] == ["True", "True", "False"]


def test_hybrid_pools_keep_the_behaviour_of_standard_pools(state, directory):
    state.workers = []
    definitions = """
        def reused():
            buffer = [0]
            for buffer[0] in range(3000):
                yield buffer
    """
    body = """
        import pickle
        from concurrent.futures.process import BrokenProcessPool
        with multiprocessing.Pool(2, maxtasksperchild=1000) as pool:
            assert len(pool._pool) == 2 and list(pool.imap(sum, reused())) == list(range(3000))
            # A worker that has reached its limit is missing until the pool has replaced it.
            while len(pool._pool) != 2:
                time.sleep(0.01)
            assert isinstance(pool.apply_async(lambda: 1), multiprocessing.pool.ApplyResult)
            for function, kind in (lambda _: 1, (pickle.PicklingError, AttributeError)), (int, ValueError):
                try:
                    pool.map(function, ["x"])
                except kind:
                    print("raised")
            results = [pool.apply_async(abs, [-number], callback=print) for number in (7, 7)]
            pool.close()
            pool.join()
        with ProcessPoolExecutor(1) as executor:
            assert sum(future.result() for future in [executor.submit(abs, 1) for _ in range(3000)]) == 3000
            futures = [executor.submit(time.sleep, 0.1) for _ in range(2000)]
            executor.shutdown(cancel_futures=True)
            assert all(future.done() for future in futures) and futures[-1].cancelled()
        with ProcessPoolExecutor(1) as executor:
            futures = [executor.submit(time.sleep, 1), executor.submit(os._exit, 1), executor.submit(pause)]
            assert isinstance(futures[-1].exception(), BrokenProcessPool)
    """
    assert run(directory, body, "--hybrid", definitions=definitions)[0] == ["raised", "raised", "7", "7"]


@pytest.mark.slow
@pytest.mark.posix
def test_script_can_fork_new_pools_while_device_output_is_printed(state, directory):
    body = """
        context = multiprocessing.get_context("fork")
        with context.Pool(1) as first:
            result = first.map_async(square, range(250), 1)
            while not result.ready():
                with context.Pool(1) as pool:
                    pool.apply(print, ["forked"], {"end": "", "file": None})
            print(sum(result.get()))
    """
    assert run(directory, body, "--hybrid")[0][-1].replace("forked", "") == str(sum(SQUARES))


@pytest.mark.parametrize("options", [("--hybrid",), ()])
@pytest.mark.posix
def test_ctrl_c_leaves_no_process_behind(state, directory, options):
    state.workers = []
    pool = "multiprocessing.Pool(2)" if options else "__import__('cluster_client').Pool(hybrid=True, local_workers=2)"
    body = f"with {pool} as pool: pool.map(endless, range(9))"
    with start(
        directory, body, *options, definitions="def endless(_): os.write(1, b'.\\n'); time.sleep(600)"
    ) as script:
        try:
            assert [script.stdout.readline() for _ in range(2)] == [".\n"] * 2
            children = psutil.Process(script.pid).children(recursive=True)
            script.send_signal(signal.SIGINT)
            # This times out if a child process survives Ctrl-C, because that child keeps the script's pipes open.
            script.communicate(timeout=120)
        finally:
            if script.returncode is None:
                os.killpg(script.pid, signal.SIGKILL)
    assert script.returncode != 0 and children


def test_executor_needs_no_main_guard_and_calls_see_current_globals_locally_and_on_devices(state, directory):
    body = """
        import decimal, threading
        from cluster_client import ClusterExecutor
        multiprocessing.set_start_method("spawn")
        print("started")
        decimal.getcontext().prec = 3
        with ClusterExecutor(hybrid=True, local_workers=1, compare=False, initializer=prepare) as pool:
            for factor in (2, 3):
                third = lambda n: pause() or (n * factor + offset, str(decimal.Decimal(1) / 3), is_device())
                places = ()
                while not any(places):
                    values, thirds, places = zip(*pool.map(third, range(150)))
                print(values == tuple(n * factor + 1 for n in range(150)), set(thirds), len(set(places)))
            print(pool.submit(lambda: Point(1)).result() == Point(1))
            print(repr(pool.submit(lambda: 1 / 0).exception())[:17])
    """
    definitions = """
        import dataclasses
        offset = None

        @dataclasses.dataclass
        class Point:
            x: int

        def prepare():
            global offset
            offset = 1
    """
    output, messages = run(directory, body, definitions=definitions, guard="if True:")
    assert output == ["started", "True {'0.333'} 2", "True {'0.333'} 2", "True", "ZeroDivisionError"]
    assert sum(sides(messages)) % 150 == 2


@pytest.mark.slow
def test_call_that_cannot_be_packed_runs_in_a_local_process(state, directory):
    body = """
        import joblib, cluster_client.joblib
        with multiprocessing.Manager() as manager, joblib.parallel_config(backend="cluster", hybrid=True):
            queue = manager.Queue()
            with cluster_client.Pool(hybrid=True, local_workers=1) as pool:
                pool.starmap(type(queue).put, [(queue, 1)])
            joblib.Parallel()([joblib.delayed(queue.put)(2)])
            print(queue.get(), queue.get())
    """
    assert run(directory, body)[0] == ["1 2"]


@pytest.mark.parametrize(
    ("name", "value"), [("seed", 0), ("timeout_ms", 5), ("files", {"a": b""}), ("max_tasks_per_child", 1)]
)
def test_option_that_local_processes_cannot_honour_is_rejected_by_name(state, name, value):
    for client in (ClusterExecutor, lambda **options: replace_pools(**options).__enter__()):
        with pytest.raises(ValueError, match=f"{name}= cannot be used together with hybrid=True"):
            client(hybrid=True, **{name: value})


def test_pool_created_before_a_group_restriction_sends_nothing_to_the_server(state, directory):
    body = """
        from cluster_client import replace_pools
        with multiprocessing.Pool(4) as pool, replace_pools(group="local"):
            print(pool.map(square, range(40)))
    """
    output, _ = run(directory, body, "--hybrid")
    assert output[-1] == str(SQUARES[:40]) and not (state.jobs or state.files)


def test_error_for_a_call_that_devices_cannot_run_suggests_the_hybrid_flag(state, directory):
    with start(directory, "multiprocessing.Pool().map(len, [open(__file__)])", "--no-hybrid") as script:
        assert "With --hybrid, calls that devices cannot run" in script.communicate(timeout=120)[1]


def test_progress_bar_of_replace_pools_counts_local_calls(state, monkeypatch):
    state.workers, drawn = [], threading.Event()
    texts = []
    bar = SimpleNamespace(draw=lambda text, _: (texts.append(text), drawn.set()), end=lambda: None)
    monkeypatch.setattr("cluster_client._support._display._bar", lambda: bar)
    monkeypatch.setattr("cluster_client._support._display._FIRST_DRAW_SECONDS", 0)
    context = multiprocessing.get_context("spawn")
    with replace_pools(hybrid=True, progress=True), context.Pool(1) as pool:
        assert pool.map(abs, [-1, -2, -3], 3) == [1, 2, 3] and drawn.wait(60)
    assert texts[-1].startswith("abs() 3 of 3")


@pytest.mark.parametrize("path", ["/tmp/device/part", r"\\tmp\device\part"])
def test_result_with_a_temporary_path_of_the_device_is_not_accepted(state, directory, path):
    definitions = f"""
        def scratch(number):
            pause()
            return {path!r} if is_device() else number
    """
    body = """
        with multiprocessing.Pool(1) as pool:
            for _ in range(100):
                assert pool.map(scratch, range(10), 1) == list(range(10))
                if notes():
                    break
    """
    _, messages = run(directory, body, "--hybrid", "--no-compare", definitions=definitions)
    assert "path of a temporary file" in messages


@pytest.mark.slow
def test_real_devices_help_except_the_browser_on_this_machine(real_pool, directory):
    definitions = """
        def cube(number):
            time.sleep(0 if sys.platform == "emscripten" else 0.2)
            return number**3
    """
    name = f"hybrid_{uuid.uuid4().hex}.py"
    body = "with multiprocessing.Pool(1) as pool: print(sum(pool.map(cube, range(900))))"
    output, messages = run(directory, body, "--hybrid", definitions=definitions, name=name)
    assert output == [str(sum(number**3 for number in range(900)))] and min(sides(messages)) > 0
    get = real_pool._api.get
    [script] = get(f"/api/sessions?q={name}")["sessions"]
    used = {
        device["workerId"] for device in get(f"/api/sessions/{script['id']}/timeline")["devices"] if device["attempts"]
    }
    others = {worker["workerId"] for worker in get("/api/workers")["workers"] if worker.get("group") != "local"}
    assert used and used <= others and script["calls"]["submitted"] == 900


def test_spawned_process_returns_an_instance_of_a_class_of_the_script(state, directory):
    body = """
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
            print(type(pool.submit(Point).result()) is Point)
    """
    assert run(directory, body, "--hybrid", definitions="class Point: pass")[0] == ["True"]


@pytest.mark.slow
def test_chunk_sends_an_argument_that_its_calls_share_only_once(state, directory):
    body = """
        table = [float(number) for number in range(1500)]
        with multiprocessing.Pool(1) as pool:
            while not helped():
                print(sum(pool.starmap(look_up, [(table, number % 1500) for number in range(15_000)], 150)))
    """
    definitions = "def look_up(table, index): return time.sleep(0 if is_device() else 0.003) or table[index]"
    output, messages = run(directory, body, "--hybrid", definitions=definitions)
    assert set(output) == {str(10 * sum(map(float, range(1500))))} and sides(messages)[1] > 0
    assert max(len(json.dumps(item)) for job in state.jobs for item in job.items) < 50_000


@pytest.mark.parametrize("pool", ["multiprocessing.Pool(1)", "cluster_client.Pool(hybrid=True, local_workers=1)"])
def test_server_learns_the_type_and_line_of_a_local_exception_but_none_of_its_text(state, directory, pool):
    state.workers = []
    body = f"""
        with {pool} as pool:
            pool.apply_async(download).wait()
            while not os.path.exists("reported"):
                pool.apply(pause)
    """
    definitions = "import cluster_client\ndef download(): raise OSError('confidential')"
    with start(directory, body, "--hybrid", definitions=definitions):
        try:
            state.wait_for(lambda: state.reports and state.reports[-1]["exceptions"])
        finally:
            (directory / "reported").touch()
    [error] = state.reports[-1]["exceptions"]
    assert (error["type"], error["file"], error["line"]) == ("OSError", "script.py", PRELUDE.count("\n") + 3)
    assert "confidential" not in json.dumps(state.reports)


def test_callee_with_state_gets_the_chunks_of_the_standard_pool(state, directory):
    body = "with multiprocessing.Pool(2) as pool: print(pool.map(__import__('random').Random(7).randrange, [99] * 200))"
    output, messages = run(directory, body, "--hybrid")
    assert output == run(directory, body)[0] and "run on this machine" not in messages


@pytest.mark.parametrize("kind", ["default chunks", "chosen chunks", pytest.param("joblib", marks=pytest.mark.slow)])
def test_chunk_whose_calls_change_a_shared_argument_runs_whole_on_a_device(state, directory, kind):
    definitions = """
        import functools, joblib

        def count(seen, number):
            if is_device():
                sys.modules["cluster_client._common._batches"].BATCH_SECONDS = 0
            pause()
            seen.append(number)
            return len(seen)
    """
    pool, loop = {
        "default chunks": ("multiprocessing.Pool(2)", "pool.map(call, range(24))"),
        "chosen chunks": ("ProcessPoolExecutor(2)", "pool.map(call, range(24), chunksize=3)"),
        "joblib": ("joblib.Parallel(2, batch_size=3, pre_dispatch='all')", "pool((call, (n,), {}) for n in range(24))"),
    }[kind]
    body = f"""
        call = functools.partial(count, [])
        with {pool} as pool:
            while not (helped() or notes()):
                print(list({loop}))
    """
    output, messages = run(directory, body, "--hybrid", definitions=definitions)
    assert set(output) == {str([1, 2, 3] * 8)} and sides(messages)[1] > 0


@pytest.mark.parametrize("has_devices", [False, True])
def test_later_call_that_changes_a_shared_argument_reaches_the_rest_of_its_chunk(state, directory, has_devices):
    state.workers = state.workers if has_devices else []
    definitions = """
        def count(seen, number):
            time.sleep(0 if is_device() else 0.02)
            if number % 10 == 6:
                seen.append(number)
            return sum(seen)
    """
    body = "print(multiprocessing.Pool(2).map(__import__('functools').partial(count, []), range(80)))"
    output, messages = run(directory, body, "--hybrid", definitions=definitions)
    assert output == [str([(number // 10 * 10 + 6) * (number % 10 >= 6) for number in range(80)])]
    assert has_devices or "some calls of count() run a second time" in messages


def test_changed_argument_does_not_hide_a_changed_global(state, directory):
    definitions = "rows = []\ndef collect(seen, number): seen.append(number); rows.append(number)"
    body = "multiprocessing.Pool(1).map(__import__('functools').partial(collect, []), range(8))"
    assert "It changes `rows`" in run(directory, body, "--hybrid", definitions=definitions)[1]


def until_noted(function):
    return f"""
        with multiprocessing.Pool(1) as pool:
            for _ in pool.imap({function}, range(1000)):
                if notes():
                    break
    """


@pytest.mark.slow
def test_result_of_a_call_that_leaves_state_only_on_a_device_is_not_accepted(state, directory):
    definitions = "rows = []\ndef collect(number): pause(); rows.extend([number] * is_device())"
    _, messages = run(directory, until_noted("collect"), "--hybrid", "--no-compare", definitions=definitions)
    assert "It changes `rows`" in messages and sides(messages)[1] == 0


@pytest.mark.full
def test_call_that_leaves_a_temporary_file_stays_local(real_pool, directory, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(directory))
    definitions = "import tempfile\ndef render(_): time.sleep(0.2); os.close(tempfile.mkstemp()[0])"
    _, messages = run(directory, until_noted("render"), "--hybrid", definitions=definitions)
    assert "It changes the temporary directory" in messages and sides(messages)[1] == 0


@pytest.mark.posix
def test_call_with_a_secret_stays_local_even_if_the_script_removes_its_variable(state, directory, monkeypatch):
    monkeypatch.setenv("SERVICE_TOKEN", "made-up-5e1f09")
    definitions = "TOKEN = os.environ.pop('SERVICE_TOKEN', '')\ndef fetch(_): pause(); return len(TOKEN)"
    body = "multiprocessing.set_start_method('fork')" + textwrap.dedent(until_noted("fetch"))  # It has the token too.
    _, messages = run(directory, body, "--hybrid", definitions=definitions)
    assert "--env SERVICE_TOKEN" in messages and not (state.jobs or state.files)


@pytest.mark.parametrize("max_tasks", [None, 1])
@pytest.mark.posix
def test_pool_goes_on_after_its_processes_crash(state, directory, max_tasks):
    state.workers = []
    body = f"""
        with multiprocessing.get_context("fork").Pool(1, maxtasksperchild={max_tasks}) as pool:
            for status in 1, 1, 0, 0, 1:
                pool.apply_async(os._exit, [status])
            print(pool.apply(abs, [-1]))
    """
    assert run(directory, body, "--hybrid")[0] == ["1"]


@pytest.mark.parametrize("has_device", [True, False])
def test_function_that_processes_cannot_load_runs_on_a_device_or_raises(state, directory, has_device):
    state.workers *= has_device
    body = """
        def hidden(number=0):
            return -number
        for initializer, function in (None, hidden), (hidden, abs):
            with multiprocessing.get_context("spawn").Pool(1, initializer) as pool:
                try:
                    print(sum(pool.map(function, [-1] * 9)))
                except AttributeError as error:
                    print("hidden" in str(error))
    """
    assert run(directory, body, "--hybrid")[0] == ["9" if has_device else "True"] * 2


@pytest.mark.slow
def test_cancelled_script_starts_no_further_calls(state, directory):
    state.workers, state.cancels_scripts = [], True
    body = """
        with multiprocessing.Pool(1) as pool:
            result = pool.map_async(time.sleep, [0.1] * 3000, 1)
            result.wait()
            pool.apply_async(square, [1], error_callback=lambda error: print(type(error).__name__)).wait()
    """
    assert run(directory, body, "--hybrid")[0] == ["CancelledError"]


@pytest.mark.parametrize(
    "method", ["_running._hybrid._run.HybridRun._step_queues", "_scripts._replace._source.PoolSource.submit"]
)
def test_calls_go_on_locally_after_an_error_in_a_thread_of_the_client(state, directory, method):
    body = f"""
        import cluster_client
        cluster_client.{method} = None
        with multiprocessing.Pool(1) as pool, ProcessPoolExecutor(1) as executor:
            print(sum(pool.imap(abs, range(30))), sum(executor.map(abs, range(30))))
    """
    assert run(directory, body, "--hybrid")[0] == ["435 435"]


@pytest.mark.full
def test_devices_help_with_slow_calls_that_follow_many_trivial_ones(state, directory):
    body = "with multiprocessing.Pool(1) as pool: print(any(pool.imap_unordered(where, range(1300))))"
    definitions = "def where(number): return number >= 1000 and (pause() or is_device())"
    assert run(directory, body, "--hybrid", "--no-compare", definitions=definitions)[0] == ["True"]


SHORT_LOOPS = {
    "plain": ("multiprocessing.Pool(1)", "pool.imap(short, range(400))"),
    "mutable argument": ("multiprocessing.Pool(1)", "pool.imap(functools.partial(short, seen=[]), range(400))"),
    "chunks": ("ProcessPoolExecutor(1)", "pool.map(short, range(400), chunksize=2)"),
    "own executor": ("ClusterExecutor(hybrid=True, local_workers=1)", "pool.map(short, range(400))"),
}


@pytest.mark.parametrize(
    "kind", [name if name == "plain" else pytest.param(name, marks=pytest.mark.slow) for name in SHORT_LOOPS]
)
def test_short_calls_reach_devices_in_batches_and_keep_their_own_arguments(state, directory, kind):
    definitions = """
        import functools
        from cluster_client import ClusterExecutor

        def short(number, seen=()):
            time.sleep(0 if is_device() else 0.006)
            seen += (number,)
            return sum(seen)
    """
    body = """
        from cluster_client._running._tasks._attempt import Attempt
        sizes, divide = [0], Attempt.divide
        Attempt.divide = lambda attempt, outcomes: sizes.append(len(attempt.tasks)) or divide(attempt, outcomes)
        with {} as pool:
            while max(sizes) < 2 or not helped(getattr(pool, "_hybrid_run", None)):
                assert list({}) == list(range(400))
    """
    _, messages = run(directory, body.format(*SHORT_LOOPS[kind]), "--hybrid", definitions=definitions)
    assert re.search(r"on 1 device, about ([\d.]+ times )?as fast as this machine alone\n", messages)


OVERRUNNING_LOOPS = {
    "plain": ("multiprocessing.Pool(1)", "pool.imap(late, range(60))"),
    "chunks": ("ProcessPoolExecutor(1)", "pool.map(late, range(60), chunksize=2)"),
    "own executor": ("ClusterExecutor(hybrid=True, local_workers=1)", "pool.map(late, range(60))"),
    "joblib": ("__import__('joblib').Parallel(2, batch_size=6)", "pool((late, (n,), {}) for n in range(60))"),
}


def run_overrunning(directory, kind, statement, *options, rounds=None):
    """Repeats a loop `rounds` times, or until the result of a batch that has overrun is accepted."""
    definitions = f"""
        from cluster_client import ClusterExecutor

        def late(number):
            if is_device():
                sys.modules["cluster_client._common._batches"].BATCH_SECONDS = 0.005
            time.sleep(0.003 if is_device() else 0.041)
            {statement}
            return number
    """
    pool, loop = OVERRUNNING_LOOPS[kind]
    body = f"""
        from cluster_client._running._hybrid._device_side import DeviceSide
        overruns, requeue = [], DeviceSide._requeue_unstarted
        DeviceSide._requeue_unstarted = lambda side, it, ended: overruns.append((side, it)) or requeue(side, it, ended)
        with {pool} as pool:
            for count in range(1, 30):
                assert list({loop}) == list(range(60))
                has_overrun = any(it.tentative and it.task not in side._queue.attempts for side, it in overruns)
                if count == {rounds} or (has_overrun and not {rounds}):
                    break
            else:
                sys.exit("no batch has overrun")
        print(count)
    """
    (*output, count), messages = run(directory, body, "--hybrid", *options, definitions=definitions)
    return output, int(count), messages


@pytest.mark.parametrize("kind", ["plain", "joblib", pytest.param("own executor", marks=pytest.mark.slow)])
def test_batch_that_overruns_hands_back_its_unstarted_calls_and_each_prints_once(state, directory, kind):
    output, rounds, messages = run_overrunning(directory, kind, "print(f'{number}\\n', end='', flush=True)")
    assert sorted(map(int, output)) == sorted([*range(60)] * rounds)
    assert "run on this machine" not in messages


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["plain", "chunks", "joblib"])
def test_finished_calls_of_a_batch_that_overruns_are_kept_for_resuming(state, directory, kind):
    _, rounds, _ = run_overrunning(directory, kind, "pass")
    _, _, messages = run_overrunning(directory, kind, "pass", "--ignore-changes", rounds=rounds)
    assert f"Reused {60 * rounds:,} of {60 * rounds:,} calls" in messages


@pytest.mark.parametrize("has_state", [False, True])
def test_local_process_hands_back_the_rest_of_a_joblib_batch_that_overruns_unless_it_has_state(
    state, directory, has_state
):
    state.permits = 0
    definitions = f"""
        seen = []

        def late(number):
            if "cluster_client._common._batches" in sys.modules:
                sys.modules["cluster_client._common._batches"].BATCH_SECONDS = 0
            seen.extend([number] * {has_state})
            print(f"{{number}}\\n", end="", flush=True)
            time.sleep(0.01)
            return len(seen)
    """
    body = """
        import joblib
        from cluster_client._running._hybrid._queue import SharedQueue
        splits, split = [], SharedQueue.split
        SharedQueue.split = lambda *args: splits.append(args) or split(*args)
        hybrid_run().is_reachable()
        hybrid_run().fleet.wait_until_known(60)
        hybrid_run().function(late).has_effects = False
        print(max(joblib.Parallel(2, batch_size=5)(map(joblib.delayed(late), range(40)))), bool(splits))
    """
    (*printed, last), _ = run(directory, body, "--hybrid", definitions=definitions)
    assert sorted(map(int, printed)) == list(range(40))
    assert last == ("5 False" if has_state else "0 True")


@pytest.mark.slow
def test_calls_are_kept_for_resuming_although_earlier_results_were_read_late(state, directory):
    state.workers = []
    definitions = "def wait(number): time.sleep(0.045)"
    body = """
        def hold_up_next_result(_):
            time.sleep(0.1)

        with multiprocessing.Pool(1) as pool:
            callbacks = [hold_up_next_result, None] * 4
            for result in [pool.apply_async(wait, [-1], callback=callback) for callback in callbacks]:
                result.get()
            list(pool.imap(wait, range(12)))
    """
    run(directory, body, "--hybrid", definitions=definitions)
    _, messages = run(directory, body, "--hybrid", "--resume", definitions=definitions)
    assert "Reused 20 of 20 calls" in messages


@pytest.mark.slow
def test_pools_share_interpreters_unless_an_initializer_may_have_configured_a_library(state, directory):
    definitions = """
        import calendar
        value = None

        def store(given):
            global value
            value = given
    """
    body = """
        for options in (), (store, [1]), (store, [2]), *[(calendar.setfirstweekday, [3])] * 2, ():
            with multiprocessing.Pool(1, *options) as pool:
                print(*pool.apply(lambda: (value, calendar.firstweekday())))
    """
    output, _ = run(directory, body, "--hybrid", definitions=definitions)
    assert output == ["None 0", "1 0", "2 0", "None 3", "None 3", "None 0"]
    assert len({job.fields["session"] for job in state.jobs}) == 2


@pytest.mark.parametrize("pieces", ["2", "cpu_count()"])
def test_script_with_one_call_for_each_process_learns_how_many_would_fill_the_fleet(state, directory, pieces):
    state.workers = [{"maxSlots": 6}]
    body = f"""
        from os import cpu_count
        sys.modules["cluster_client._running._hybrid._device_side"]._FEW_TASKS_SECONDS = 0
        with multiprocessing.Pool() as pool:
            while not notes():
                pool.map(square, range({pieces}))
    """
    _, messages = run(directory, body, "--hybrid", "--cpu-count", "2", "--local-workers", "2")
    assert "at most one for each process" in messages and "8 calls would fill the fleet" in messages
    assert ("--cpu-count 32 script.py" in messages) == (pieces != "2")
