"""The caller's settings on devices, and the arguments of the standard pools."""

import contextlib
import datetime
import decimal
import importlib
import os
import sys
import threading
import time
import warnings
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import pytest
from device import Device

from cluster_client import ClusterExecutor, DeviceDiffers


def divide():
    context = decimal.getcontext()
    return str(decimal.Decimal(2) / 3), context.rounding, context.traps[decimal.Underflow], sys.getrecursionlimit()


@contextlib.contextmanager
def recursion_limit(limit):
    before = sys.getrecursionlimit()
    sys.setrecursionlimit(limit)
    try:
        yield
    finally:
        sys.setrecursionlimit(before)


def test_limit_on_the_digits_of_integers_applies(pool):
    before = sys.get_int_max_str_digits()
    sys.set_int_max_str_digits(0)
    try:
        assert pool.submit(lambda n: len(str(10**n)), 5000).result() == 5001
    finally:
        sys.set_int_max_str_digits(before)
    assert isinstance(pool.submit(lambda n: len(str(10**n)), 5000).exception(), ValueError)


def test_settings_are_captured_at_each_submission(pool):
    futures, expected = [], []
    for digits, limit in (50, 5000), (3, 400), (28, 1000), (50, 5000):
        with decimal.localcontext() as context, recursion_limit(limit):
            context.prec, context.rounding, context.traps[decimal.Underflow] = digits, decimal.ROUND_DOWN, digits == 3
            futures.append(pool.submit(divide))
            expected.append(divide())
    futures.append(pool.submit(divide))
    assert [it.result() for it in futures] == [*expected, divide()]
    with decimal.localcontext(decimal.Context(decimal.MAX_PREC, None, decimal.MIN_EMIN, decimal.MAX_EMAX)):
        assert pool.submit(lambda: decimal.Decimal(3) ** 200).result() == 3**200


def test_equal_settings_share_a_job(state):
    state.is_holding = True
    with ClusterExecutor() as pool:
        pool.submit(abs, 0)
        state.wait_for(lambda: "POST /api/calls" in state.requests)
        for digits in 5, 5, 5, 6, 6:
            with decimal.localcontext(decimal.Context(digits)):
                pool.submit(abs, digits)
        state.set(is_holding=False)
    assert [len(it.items) for it in state.jobs] == [1, 3, 2]


def test_setting_applies_when_its_module_is_imported(state):
    def late():
        return "decimal" in sys.modules, importlib.import_module("decimal").getcontext().prec

    with ClusterExecutor() as pool, decimal.localcontext(decimal.Context(7)):
        assert pool.submit(lambda: {"numpy", "pandas", "decimal"} & sys.modules.keys()).result() == set()
        assert pool.submit(late).result() == (False, 7)


def configure():
    decimal.getcontext().prec = 4
    warnings.filterwarnings("error", "pinned")
    os.environ["FROM_INITIALIZER"] = "1"


def test_changes_of_the_initializer_outlast_those_of_the_caller(state):
    with ClusterExecutor(1, None, configure, ()) as pool:
        assert pool.submit(divide).result()[0] == "0.6667"
        with decimal.localcontext(decimal.Context(9, decimal.ROUND_DOWN)), warnings.catch_warnings():
            warnings.simplefilter("ignore")
            assert pool.submit(divide).result()[0] == "0.6666"
            assert type(pool.submit(warnings.warn, "pinned").exception()) is UserWarning
            assert list(pool.map(os.getenv, ["FROM_INITIALIZER"], env={"OTHER": "2"})) == ["1"]


class Odd(UserWarning):
    pass


def raises(category, text):
    try:
        warnings.warn(text, category, stacklevel=1)
    except category:
        return True
    return False


def test_warning_filters_apply_inside_the_call(pool):
    class Local(Odd):
        pass

    cases = [(Odd, "a"), (Local, "b"), (Odd, "harmless"), (UserWarning, "c"), (DeprecationWarning, "d")]
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        warnings.simplefilter("error", Odd)
        warnings.filterwarnings("ignore", "HARM")
        warnings.filterwarnings("error", category=DeprecationWarning, module=__name__)
        assert list(pool.map(raises, *zip(*cases))) == [True, True, False, False, True]
        assert [str(it.message) for it in caught] == ["c"]
        warnings.resetwarnings()
        assert list(pool.map(raises, *zip(*cases))) == [False] * 5
        assert sorted(str(it.message) for it in caught) == ["a", "b", "c", "c", "d", "harmless"]


def test_later_filter_does_not_fail_a_call(state):
    state.permits = 0
    with ClusterExecutor() as pool, warnings.catch_warnings(record=True) as caught:
        future = pool.submit(raises, Odd, "a")
        warnings.simplefilter("error")
        state.set(permits=None)
        assert (future.result(), [it.category for it in caught]) == (False, [Odd])


def local_times():
    instants = [-3_000_000_000, -1, 0, 1_711_846_799, 1_711_846_800, 1_720_000_000, 1_729_990_800, 7_273_000_000]
    naive = [datetime.datetime(2024, 3, 31, 2, 30), datetime.datetime(2024, 10, 27, 2, 30, fold=1)]
    return (
        [(*time.localtime(it), time.strftime("%Z %z", time.localtime(it))) for it in instants],
        [datetime.datetime.fromtimestamp(it).astimezone().isoformat() for it in instants[1:]],
        [it.timestamp() for it in naive],
        [time.mktime((2024, month, 1, 12, 0, 0, 0, 0, -1)) for month in (1, 7, 14)],
        (time.tzname, time.timezone, time.altzone, time.daylight, time.localtime(instants[0]).tm_gmtoff),
    )


@pytest.mark.posix
def test_time_zone_is_the_callers(real_pool, monkeypatch):
    futures, expected = [], []
    try:
        for zone in "Europe/Berlin", "Australia/Lord_Howe", "America/St_Johns", "<+0545>-5:45", "UTC":
            monkeypatch.setenv("TZ", zone)
            time.tzset()
            futures.append(real_pool.submit(local_times))
            expected.append(local_times())
    finally:
        monkeypatch.undo()
        time.tzset()
    assert [it.result() for it in futures] == expected


@pytest.mark.filterwarnings("ignore:Devices cannot detect numpy")
def test_options_of_libraries_apply_and_return_to_their_defaults(science):
    import numpy as np
    import pandas as pd

    def shown():
        return str(pd.Series([1 / 3] * 9)), pd.get_option("display.precision"), np.geterr()

    options = "display.max_rows", 4, "display.precision", 2, "display.float_format", lambda it: f"<{it:.1f}>"
    with pd.option_context(*options), np.errstate(divide="ignore", under="warn"):
        changed, expected = science.submit(shown), shown()
    assert changed.result() == expected != shown() == science.submit(shown).result()

    lock = threading.Lock()
    with pd.option_context("display.float_format", lambda _: str(lock)), pytest.raises(DeviceDiffers) as caught:
        science.submit(shown).result()
    assert "'display.float_format'" in str(caught.value) and "initializer=" in str(caught.value)


STARTS = []


def start():
    STARTS.append("started")


def count(_):
    STARTS.append("called")
    sys.calls = getattr(sys, "calls", 0) + 1
    return len(STARTS), sys.calls


@pytest.mark.filterwarnings("ignore::cluster_client.DeviceDiffers")
def test_interpreter_is_replaced_after_max_tasks_per_child(state):
    with ClusterExecutor(1, initializer=start, max_tasks_per_child=2, mp_context=get_context("spawn")) as pool:
        assert [pool.submit(count, 0).result() for _ in range(3)] == [(2, 1), (3, 2), (2, 1)]
        assert list(pool.map(count, range(4), chunksize=2)) == [(3, 2), (4, 3), (2, 1), (3, 2)]


@pytest.mark.parametrize("limit", [1, 2])
def test_repeated_attempt_counts_towards_max_tasks_per_child(state, monkeypatch, limit):
    run, lost = state._run, []

    def run_after_lost_attempts(fields, item):
        while len(lost) < limit:
            lost.append(run(fields, item))
        return run(fields, item)

    monkeypatch.setattr(state, "_run", run_after_lost_attempts)
    with ClusterExecutor(initializer=start, max_tasks_per_child=limit) as pool:
        assert pool.submit(count, 0).result() == (2, 1)


@pytest.mark.parametrize("setting", ["off", "on"])
def test_variable_switches_the_compiler_off(state, monkeypatch, setting):
    monkeypatch.setenv("CLUSTER_COMPILER", setting)
    texts, run = [], Device.run
    monkeypatch.setattr(Device, "run", lambda device, text, *rest: texts.append(text) or run(device, text, *rest))
    with ClusterExecutor() as pool:
        assert pool.submit(abs, -1).result() == 1
    assert {"# compiler: off" in it.splitlines() for it in texts} == {setting == "off"}


def test_fresh_interpreter_on_real_devices(account, real_pool):
    with ClusterExecutor(**account, initializer=start, max_tasks_per_child=1, progress=False) as pool:
        assert list(pool.map(count, range(3))) == [(2, 1)] * 3


@pytest.mark.parametrize("limit", [0, -1, 1.5, "2"])
def test_invalid_max_tasks_per_child_fails_as_in_a_process_pool(limit):
    with pytest.raises((TypeError, ValueError)) as error:
        ClusterExecutor(max_tasks_per_child=limit)
    if sys.version_info >= (3, 11):
        with pytest.raises(error.type, match=str(error.value)):
            ProcessPoolExecutor(max_tasks_per_child=limit)


def test_arguments_of_other_pools_are_refused():
    for name in "thread_name_prefix", "maxtasksperchild", "processes":
        with pytest.raises(TypeError, match=f"no argument {name}"):
            ClusterExecutor(**{name: 1})
