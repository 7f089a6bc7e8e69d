"""Tests that bytes from a device never reach `pickle.loads`, even if a library unpickles what its pool returns.

Otherwise a device could run code on the caller's machine, once `replace_pools` has redirected that pool to devices.
"""

import base64
import multiprocessing
import os
import pickle
import random
import zlib
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from types import SimpleNamespace

import joblib
import pytest

from cluster_client import replace_pools
from cluster_client._codec._encoder import dumps
from cluster_client._packing._results._unpickling import holds_pickle, pickles_results
from cluster_client.joblib import RanLocally

IMPORTING = b"cos\ngetpid\n(tR."


def compressed(value):
    return zlib.compress(pickle.dumps(value))


class Wrapper:
    def __call__(self):
        from pickle import dumps

        return dumps(1)


def test_function_that_pickles_its_results_runs_locally_with_one_warning(state):
    with replace_pools(), pytest.warns(RanLocally, match="pickles its results") as warned:
        with multiprocessing.Pool(1) as pool:
            results = pool.map(compressed, [1, 2])
        with ProcessPoolExecutor(1) as executor:
            results.append(executor.submit(compressed, 3).result())
    assert [pickle.loads(zlib.decompress(result)) for result in results] == [1, 2, 3]
    assert len([warning for warning in warned if warning.category is RanLocally]) == 1 and not state.jobs


def test_pickle_from_a_device_is_replaced_by_the_local_result(state):
    def forge(value):
        state.forged = {"value": {"$bytes": base64.b64encode(dumps(([value], {}, [], [], {}))).decode()}}

    with replace_pools():
        forge({"payload": IMPORTING})
        with pytest.warns(RanLocally), ProcessPoolExecutor(1) as executor:
            assert executor.submit(os.getppid).result() > 0
        forge([IMPORTING])
        with pytest.warns(RanLocally):
            assert joblib.Parallel(2)([joblib.delayed(abs)(-1)]) == [1]
    assert len(state.jobs) == 2


def test_use_of_pickle_dumps_is_detected_however_it_is_referenced():
    assert all(pickles_results([user]) for user in (compressed, partial(map, compressed), Wrapper(), Wrapper))
    assert not pickles_results([abs, os.path.join, lambda: pickle.loads(b""), lambda value: zlib.compress(value)])


@pytest.mark.parametrize(
    "content",
    [
        pickle.dumps(1),
        *(pickle.dumps(os.getpid, protocol) for protocol in range(pickle.HIGHEST_PROTOCOL + 1)),
        IMPORTING[:-1] + b"\xff",  # A malformed pickle that still imports and calls a function before loading fails.
        b"I0x1\n0" + IMPORTING,  # An integer in hexadecimal, which `pickle` accepts although `pickletools` rejects it.
        b"N." + IMPORTING,
        b"\x8c\x02os2\x93",
        b"N0" * 10_000 + IMPORTING,
    ],
    ids=lambda content: repr(content[:12]),
)
def test_pickle_is_found_in_any_container(content):
    for value in (content, bytearray(content), [1, {"key": (content,)}], SimpleNamespace(payload=content)):
        assert holds_pickle([value])


def test_ordinary_bytes_are_not_mistaken_for_a_pickle():
    digests = [random.Random(seed).randbytes(32) for seed in range(1000)]
    assert not holds_pickle([b"", b"plain text\n", b"\x89PNG\r\n\x1a\n", zlib.compress(b"x"), "cos\ngetpid\n", digests])
