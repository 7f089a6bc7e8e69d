"""Notices of calls: environment variables, and functions that cannot work in a browser."""

import _thread
import base64
import contextlib
import functools
import getpass
import json
import multiprocessing
import os
import re
import signal
import socket
import string
import subprocess
import sys
import tempfile
import threading
import time
import types
import urllib.request
import warnings
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path

import pytest
from doubts import doubts_of, texts_of

from cluster_client import ClusterExecutor, DeviceDiffers
from cluster_client._common import _notices
from cluster_client._device import _facts, _fonts
from cluster_client._packing._results._outcomes import Message
from cluster_client._packing._results._verdict import notices_in
from cluster_client._support._notices import KINDS


def test_env_sends_only_the_named_variables(state, monkeypatch):
    def read(name):
        return os.environ.get(name)

    monkeypatch.setenv("UNSENT_NAME", "unsent value")
    with ClusterExecutor(env=["SCALE"]) as pool:
        futures = []
        for value in "1", "2":
            monkeypatch.setenv("SCALE", value)
            futures.append(pool.submit(read, "SCALE"))
        assert [it.result() for it in futures] == ["1", "2"]
        long = base64.b64encode(os.urandom(20_000)).decode()  # Windows allows 32,767 characters.
        assert list(pool.map(read, ["LONG"], env={"LONG": long})) == [long]
        monkeypatch.delenv("SCALE")
        assert list(pool.map(read, ["SCALE", "LONG"])) == [None, None]
    states = [job.fields["args"]["calls"]["state"] for job in state.jobs]
    sent = [base64.b64decode(text) if text else state.files[key] for key, text in states]
    sent += [*state.files.values(), *(json.dumps(job.fields).encode() for job in state.jobs)]
    assert not any(b"UNSENT_NAME" in it or b"unsent value" in it for it in sent)


@pytest.mark.parametrize("env", ["NAME", 3, [1], ["A=secret"], [""], {"A": 1}, {"A": None}, {"A": "secret\0"}])
def test_invalid_env_is_refused(env):
    with pytest.raises((TypeError, ValueError), match="env") as error:
        ClusterExecutor(env=env)
    assert "secret" not in str(error.value)


def read_by_all_routes():
    os.environ.get("BY_GET")
    os.getenv("BY_GETENV")
    os.environb.get(b"BY_BYTES")
    os.environ.setdefault("BY_DEFAULT", "1")
    os.environ.pop("BY_POP", None)
    os.path.expandvars("$BY_EXPANSION")
    string.Template("$BY_TEMPLATE").safe_substitute(os.environ)
    Path("~").expanduser()
    os.environ["ASSIGNED"] = "1"
    tempfile._candidate_tempdir_list()
    return "BY_IN" in os.environ, os.environ["ASSIGNED"], os.getenv("NOT_SET_HERE")


def test_each_unsent_variable_is_named_once(account, monkeypatch):
    names = ["BY_BYTES", "BY_DEFAULT", "BY_EXPANSION", "BY_GET", "BY_GETENV", "BY_IN", "BY_POP", "BY_TEMPLATE"]
    names.append("USERPROFILE" if os.name == "nt" else "HOME")
    with ClusterExecutor(1, **account, progress=False) as pool:
        pool.submit(abs, 1).result()  # A device on this machine must not inherit the variables.
        for name in *names, "ASSIGNED", "TEMP", "APP_A", "APP_B", "DIRECT":
            monkeypatch.setenv(name, "/tmp")
        messages = doubts_of(pool.submit(read_by_all_routes))
        assert [re.search(r'env=\["(\w+)"\]$', it)[1] for it in messages] == names
        listings = [
            lambda: [name for name in os.environ if name.startswith("APP_")],
            lambda: dict(os.environ).get("APP_B"),
            lambda: len(os.environ.copy()),
        ]
        messages = [text for it in listings for text in doubts_of(pool.submit(it))]
        assert [it.partition("env=")[2] for it in messages] == ['["APP_A", "APP_B"]', '["APP_B"]', '["NAME"]']
        error = pool.submit(lambda: os.environ["APP_A"]).exception()
        assert (type(error), type(error.__cause__)) == (DeviceDiffers, KeyError) and 'env=["APP_A"]' in str(error)
        for _ in range(2):
            assert "variable DIRECT" in doubts_of(pool.submit(os.getenv, "DIRECT"))[0]


def working_memory(value=None):
    if value:
        os.environ["SKLEARN_WORKING_MEMORY"] = value
    import sklearn

    return sklearn.get_config()["working_memory"]


def prepare_variables():
    os.environ.update(SKLEARN_WORKING_MEMORY="55", UNRELATED="1")


@pytest.mark.scientific
@pytest.mark.usefixtures("science")
def test_variable_that_is_set_after_a_library_has_read_it_is_named(account):
    def late_variables(*arguments, **options):
        with ClusterExecutor(1, **account, progress=False, **options) as pool:
            messages = doubts_of(future := pool.submit(working_memory, *arguments))
        pattern = r"variable (\w+), but devices had already imported (\w+)"
        return re.findall(pattern, " ".join(messages)) or future.result()

    named = [("SKLEARN_WORKING_MEMORY", "sklearn")]
    assert late_variables(initializer=prepare_variables) == late_variables("55") == named
    assert late_variables(initializer=prepare_variables, env={"SKLEARN_WORKING_MEMORY": "55"}) == 55


@functools.cache
def cached_setting():
    warnings.warn("only the first call warns", RuntimeWarning, stacklevel=1)
    return os.environ.setdefault("CACHED", "1")


def checked(_):
    print(time.time())
    warnings.warn(f"at {time.time()}", stacklevel=1)
    return cached_setting()


def test_notices_of_checked_jobs_do_not_depend_on_earlier_calls(state, monkeypatch):
    monkeypatch.setenv("CACHED", "1")
    monkeypatch.setenv("AT_START", "1")
    options = {"redundancy": "quorum", "initializer": os.getenv, "initargs": ["AT_START"]}
    with ClusterExecutor(**options) as pool:
        [messages] = {" ".join(doubts_of(pool.submit(checked, 0))) for _ in range(3)}
    assert len({json.dumps(it["value"]) for job in state.jobs for it in job.results}) == 1
    assert '["AT_START"]' in messages and '["CACHED"]' in messages


def test_hostile_notices_are_bounded_and_harmless():
    malformed = [None, (-2, "setting", ""), (0, [], 1), (0, "setting")]
    notices = [*malformed, *((0, "setting", f"\x1b{it}{'x' * 5000}") for it in range(1000))]
    texts = [text for _, _, text in notices_in(Message([(1, None)], [], [], {"notices": notices}, b""))]
    assert len(texts) == 150 and all(len(it) <= 1000 and "\x1b" not in it for it in texts)


def test_the_modules_for_locks_and_shared_memory_can_be_imported(real_pool):
    def import_them():
        import multiprocessing.resource_tracker
        import multiprocessing.shared_memory
        import multiprocessing.synchronize

        # `_multiprocessing` must stay absent on a device: libraries such as joblib import it to test whether they can
        # start processes.
        return multiprocessing.synchronize.Lock.__name__, "_multiprocessing" in sys.modules

    assert real_pool.submit(import_them).result() == ("Lock", False)


def shared_memory():
    from multiprocessing.shared_memory import SharedMemory

    SharedMemory(create=True, size=1)


def test_unavailable_system_functions_name_an_alternative(account, real_pool):
    url = account["url"]
    port = int(url.rstrip("/").rpartition(":")[2])
    attempts = [
        ("timeout_ms=", lambda: signal.alarm(1)),
        ("timeout_ms=", lambda: signal.setitimer(signal.ITIMER_REAL, 1)),
        ("timeout_ms=", lambda: signal.pause()),
        ("no threads", lambda: threading.Timer(1, print).start()),
        ("no threads", lambda: _thread.start_new_thread(print, ())),
        ("no threads", lambda: ThreadPoolExecutor().submit(print)),
        ("WASI", lambda: os.system("true")),
        ("WASI", lambda: os.popen("true")),
        ("WASI", lambda: subprocess.run(["true"], check=False)),
        ("WASI", lambda: multiprocessing.Process().start()),
        ("WASI", lambda: multiprocessing.Pool(1)),
        ("WASI", lambda: ProcessPoolExecutor(1)),
        ("as an argument", lambda: multiprocessing.Value("i")),
        ("as an argument", shared_memory),
        ("files=", lambda: socket.socket().connect(("127.0.0.1", port))),
        ("files=", lambda: socket.gethostbyname("localhost")),
        ("files=", lambda: urllib.request.urlopen(url)),
        ("files=", lambda: urllib.request.urlopen(f"https://127.0.0.1:{port}")),
        ("as an argument", lambda: input()),
        ("as an argument", lambda: getpass.getpass()),
        ("zoneinfo", lambda: time.tzset()),
    ]

    futures = [real_pool.submit(attempt) for _, attempt in attempts]
    texts = [" ".join(texts_of(it.exception())) for it in futures]
    assert [(number, text) for number, text in enumerate(texts) if attempts[number][0] not in text] == []

    assert real_pool.submit(lambda: sys.stdin.read()).result() == ""

    def swallow():
        with contextlib.suppress(OSError):
            urllib.request.urlopen(url)
        return hasattr(signal, "alarm")

    messages = doubts_of(real_pool.submit(swallow))
    assert len(messages) == 2 and "no network" in messages[0] and "timeout_ms=" in messages[1]


def test_variables_are_set_while_packages_are_imported(account, science):
    import numpy as np

    def huge_pages():
        return np._core.multiarray._get_madvise_hugepage(), os.getenv("NUMPY_MADVISE_HUGEPAGE")

    with ClusterExecutor(1, **account, env={"NUMPY_MADVISE_HUGEPAGE": "0"}, progress=False) as pool:
        assert pool.submit(huge_pages).result() == (False, "0")
        assert next(pool.map(lambda _: huge_pages(), [0], env=[]))[1] is None


def test_floating_point_errors_that_devices_miss_are_announced(real_pool, science):
    import numpy as np

    def strict():
        with np.errstate(divide="raise"):
            return np.zeros(1).size

    with pytest.raises(DeviceDiffers, match=r"strict\(\) tried .* np\.isfinite"):
        science.submit(strict).result()
    with np.errstate(invalid="raise"), pytest.raises(DeviceDiffers, match=r"^Devices cannot detect"):
        science.submit(np.zeros, 1).result()


def test_explicit_requests_for_floating_point_warnings_are_announced(real_pool, science):
    import numpy as np

    def request(way):
        with np.errstate(all="ignore"), warnings.catch_warnings():
            ways = {
                "mode": lambda: np.seterr(divide="warn"),
                "error": lambda: warnings.simplefilter("error"),
                "message": lambda: warnings.filterwarnings("error", "divide by zero", RuntimeWarning),
                "defaults": lambda: np.seterr(divide="warn", over="warn", under="ignore", invalid="warn"),
                "other": lambda: warnings.simplefilter("error", FutureWarning),
            }
            ways[way]()
        raise LookupError

    errors = [science.submit(request, it).exception() for it in ("mode", "error", "message", "defaults", "other")]
    assert ["np.isfinite" in str(vars(it).get("__notes__")) for it in errors] == [True] * 3 + [False] * 2
    with np.errstate(all="warn"), pytest.raises(DeviceDiffers, match=r"^Devices cannot detect"):
        science.submit(np.zeros, 1).result()


@pytest.mark.parametrize(("applied", "notices"), [(set(), [("fact", "build")]), ({len}, [])])
def test_build_of_numpy_without_overflow_checks_is_reported(monkeypatch, applied, notices):
    pytest.importorskip("numpy")
    monkeypatch.setitem(sys.modules, "_cluster.numpy_hooks", types.SimpleNamespace(applied=applied))
    monkeypatch.setattr(_facts, "_MAXSIZE", 2**31 - 1)
    monkeypatch.setattr(_facts, "sent", {"maxsize": 2**63 - 1})
    _facts.Facts().end_call(None)
    assert _notices.taken() == notices and "overflow of its 32-bit" in KINDS["fact"]("build")


def test_text_drawn_with_another_freetype_is_reported(monkeypatch):
    image, draw, font = (pytest.importorskip(f"PIL.{it}") for it in ("Image", "ImageDraw", "ImageFont"))
    monkeypatch.setattr(font.FreeTypeFont, "getmask2", font.FreeTypeFont.getmask2)
    _fonts._hook("Pillow", "FreeTypeFont", "getmask2", font)
    draw.Draw(image.new("L", (9, 9))).text((0, 0), "a")
    [(kind, text)] = _notices.taken()
    assert (kind, KINDS[kind](text), KINDS[kind]("os 1")) == ("font", None, None)
    assert "drew text with FreeType 1.0, and your Pillow has FreeType 2." in KINDS[kind]("Pillow 1.0")
