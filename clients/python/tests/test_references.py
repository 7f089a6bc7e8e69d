"""Tests that a device's result may refer to the functions and classes that were sent with its call, and no others."""

import collections
import dataclasses
import fractions
import functools
import math
import os
import types

import pytest

from cluster_client import CannotTravel, ClusterError, ClusterExecutor
from cluster_client._codec import _decoder, _registry
from cluster_client._codec._encoder import Encoder
from cluster_client._codec._registry import Policy
from cluster_client._packing._pickling._definitions import ArgumentPickler


class Greedy:
    share = 3


def linear(number):
    return 2 * number


@functools.cache
def cached(number):
    return number


@dataclasses.dataclass
class Setting:
    cost: object


COSTS = {"linear": linear, "square": lambda number: number * number}


def echo(value):
    return value


def choose(name):
    return COSTS[name]


def message(value, references):
    encoder = Encoder(references=references)
    return encoder.message(encoder.attempt(value))


@pytest.mark.parametrize(
    "sent", [linear, cached, Greedy, Setting, COSTS["square"], math.sqrt, float, fractions.Fraction, os.path.join]
)
def test_a_function_or_class_in_the_arguments_comes_back_as_the_same_object(pool, sent):
    value = {"cost": sent, "twice": [(sent, 1), {sent}], sent: Setting(sent), "other": types.SimpleNamespace(cost=sent)}
    result = pool.submit(echo, value).result()
    assert result == value and result["cost"] is sent


def test_each_call_of_a_map_gets_its_own_closure_back(pool):
    scalings = [lambda number, factor=factor: number * factor for factor in range(5)]
    assert list(pool.map(echo, scalings, chunksize=2)) == scalings


def test_a_function_among_the_globals_or_the_arguments_of_the_initializer_comes_back(account):
    def keep(cost):
        COSTS["initial"] = cost

    with ClusterExecutor(initializer=keep, initargs=[cached], **account) as pool:
        assert list(pool.map(choose, ["linear", "square", "initial"])) == [linear, COSTS["square"], cached]


def test_a_pickled_result_refers_to_the_callers_functions(state):
    with ClusterExecutor(group="local", results="pickle") as pool:
        result = pool.submit(lambda cost: functools.partial(cost, 4), linear).result()
    assert (result.func, result()) == (linear, 8)


def test_a_function_that_was_not_sent_is_refused_and_pickling_is_advised_only_if_it_works(pool):
    with pytest.raises(CannotTravel, match=r'has the type builtin_function.*results="pickle"'):
        pool.submit(lambda: math.sqrt).result()
    with pytest.raises(CannotTravel, match=r"(?m)has the type function.*your own classes$"):
        pool.submit(lambda: lambda: 1).result()


def test_callables_that_only_rebuild_the_arguments_are_not_offered_to_devices():
    pickler = ArgumentPickler()
    pickler.pickled(([collections.OrderedDict(cost=math.sqrt), "text".upper, functools.partial(os.system)], {}))
    assert pickler.definitions == [math.sqrt]


@pytest.mark.parametrize("number", [1, -1, True, "0", 0.0])
def test_result_with_an_invalid_function_index_is_rejected(number):
    forged = Encoder().message(["sent", number])
    with pytest.raises(ClusterError, match="unknown function or class"):
        _decoder.loads(forged, [Greedy, Setting], Policy(references=[linear]))


def test_result_cannot_contain_an_instance_of_a_class_that_was_sent_only_as_a_reference():
    with pytest.raises(ClusterError, match="unknown class"):
        _decoder.loads(Encoder().message(["object", 0, None]), [], Policy(references=[Greedy]))


@pytest.mark.parametrize("name", ["_repr_html_", "_ipython_display_", "__array__"])
def test_result_cannot_install_a_sent_function_as_an_implicitly_called_hook(name):
    with pytest.raises(ClusterError, match="malformed"):
        _decoder.loads(message(types.SimpleNamespace(**{name: linear}), [linear]), [], Policy(references=[linear]))


def test_result_cannot_put_a_sent_function_into_a_field_of_a_listed_library_class(acme, monkeypatch):
    monkeypatch.setattr(_registry, "is_listed", lambda _, as_holder=False: not as_holder)
    name = next(name for name, kind in vars(acme).items() if isinstance(kind, type) and kind.__bases__ == (object,))
    forged = Encoder().message(["library.record", "acme", name, None, None, "field", ["sent", 0]])
    with pytest.raises(ClusterError, match="a path or a function"):
        _decoder.loads(forged, [], Policy(references=[linear]))
