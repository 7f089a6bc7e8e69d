"""Tests the encoding of Python values in docs/dev/PYTHON_VALUES.md, with its test vectors and malformed messages."""

import array
import collections
import contextlib
import datetime
import decimal
import difflib
import fractions
import http
import importlib.util
import io
import ipaddress
import json
import os
import pathlib
import random
import re
import sys
import time
import traceback
import types
import uuid
import zoneinfo

import pytest
import values

from cluster_client import ClusterError, RemoteError
from cluster_client._codec._decoder import loads
from cluster_client._codec._encoder import Encoder, dumps
from cluster_client._codec._format import Unsupported
from cluster_client._codec._registry import Policy

HERE = pathlib.Path(__file__).parent
VECTORS = json.loads((HERE / "vectors.json").read_text("utf-8"))
HAS_SCIENCE = all(map(importlib.util.find_spec, ("numpy", "pandas", "scipy")))
MODULES = (array, collections, datetime, decimal, fractions, pathlib, types, uuid, zoneinfo)
MODULES += (difflib, http, io, ipaddress, random, time)
NAMES = {it.__name__: it for it in (*MODULES, *values.CLASSES)}
if HAS_SCIENCE:
    import arrays

    NAMES |= {"np": arrays.np, "pd": arrays.pd, "scipy": arrays.scipy}


def message(head, body=b""):
    text = (head if isinstance(head, str) else json.dumps(head)).encode("utf-8", "surrogatepass")
    return len(text).to_bytes(4, "little") + text + body


def skip_without_packages(vector):
    if not HAS_SCIENCE and re.search(r'"(np|pd|scipy)\.', vector["head"]):
        pytest.skip("needs numpy, pandas and scipy")
    libraries = ('"mp.', "mpmath", "mpmath"), ('"PIL.', "Image", "PIL.Image")
    for tag, name, module in (*libraries, *((f'"{it}.', it, it) for it in ("lmfit", "pint", "sympy"))):
        if tag in vector["head"]:
            NAMES[name] = pytest.importorskip(module)


@pytest.mark.parametrize("vector", VECTORS["valid"], ids=lambda it: it["python"][:40])
def test_valid_vectors(vector):
    skip_without_packages(vector)
    value, encoded = eval(vector["python"], dict(NAMES)), message(vector["head"], bytes.fromhex(vector["body"]))
    encoder = Encoder(values.CLASSES, references=[len])
    assert encoder.message(encoder.attempt(value)) == encoded
    decoded = loads(encoded, values.CLASSES, Policy(references=[len]))
    if vector.get("hasNoEquality"):
        assert type(decoded) is type(value) and dumps(decoded, values.CLASSES) == encoded
    elif HAS_SCIENCE:
        arrays.assert_same(decoded, value)
    else:
        assert values.same(decoded, value)


@pytest.mark.parametrize("vector", VECTORS["invalid"], ids=lambda it: it["reason"])
def test_invalid_vectors(vector):
    skip_without_packages(vector)
    with pytest.raises(ClusterError, match="malformed"):
        loads(message(vector["head"], bytes.fromhex(vector["body"])), values.CLASSES)


def test_every_tag_is_specified_and_has_a_vector():
    specification = (HERE.parents[2] / "docs" / "dev" / "PYTHON_VALUES.md").read_text("utf-8")
    heads = "".join(it["head"] for it in VECTORS["valid"])
    for tag in values.tags():
        assert f"`{tag}`" in specification and f'["{tag}"' in heads, tag


def test_random_values_survive():
    for seed in range(3000):
        value = values.generated(random.Random(seed))
        assert values.same(loads(dumps(value, values.CLASSES), values.CLASSES), value), seed


@pytest.mark.skipif(not HAS_SCIENCE, reason="needs numpy, pandas and scipy")
def test_arrays_frames_and_matrices_survive():
    for value in arrays.examples():
        arrays.assert_same(loads(dumps(value)), value)
    with pytest.raises(Unsupported) as caught:
        dumps({"a": arrays.pd.DataFrame({"b": [1, print]})})
    assert caught.value.at("result") == "result['a']['b'][1] has the type builtin_function_or_method"


def test_unsent_classes_and_library_subclasses_are_unsupported():
    class Extended(random.Random):
        pass

    for value, classes in (values.Point(1, 2), []), (Extended(), [Extended]), (values.Point, [values.Point]):
        with pytest.raises(Unsupported, match="has the type"):
            dumps(value, classes)
    with pytest.raises(ClusterError, match="cannot be rebuilt"):
        loads(message(["object", 0, None]), [Extended])


@pytest.mark.filterwarnings("ignore::cluster_client.DeviceDiffers")
def test_no_constructor_setter_or_import_runs():
    class Guarded:
        def __new__(cls):
            raise AssertionError

        __init__ = __setattr__ = __setstate__ = __new__

    class GuardedError(OSError):
        __new__ = __init__ = __setattr__ = Guarded.__new__

    assert vars(loads(message(["object", 0, None, "a", 1]), [Guarded])) == {"a": 1}
    error = loads(message(["exception", [[0, "m", "E"]], "", ["tuple", 1], "b", 2]), [GuardedError])
    assert (type(error), error.args, vars(error)) == (GuardedError, (1,), {"b": 2})
    for module, name in ("this", "Error"), ("os", "system"), ("builtins", "SystemExit"), ("builtins", "eval"):
        assert type(loads(message(["exception", [[None, module, name]], "m", ["tuple", "1/0"]]))) is RemoteError
    assert "this" not in sys.modules


def test_messages_that_would_exhaust_the_caller_are_refused():
    colliding = [["int", f"{number * sys.hash_info.modulus:x}"] for number in range(2000)]
    for head in ["set", *colliding], '["list",' * 100_000 + "1" + "]" * 100_000, '["list",' * 250 + "1" + "]" * 250:
        with pytest.raises(ClusterError, match="malformed"):
            loads(message(head))


def mutated(rng, node, donors):
    """`node` with one random change, at any depth."""
    if not isinstance(node, list) or not node or rng.random() < 0.15:
        extremes = [None, True, -1, 0, 1, 3, 2**31, 2**63, 1e308, "", "O", "\x1b[2J", "__class__", [], {}]
        return rng.choice([*extremes, *rng.choices(donors, k=8)])
    node, index = list(node), rng.randrange(len(node))
    match rng.randrange(8):
        case 0:
            del node[index]
        case 1:
            node.insert(index, rng.choice(node))
        case 2:
            node[0] = next(it[0] for it in rng.sample(donors, len(donors)) if isinstance(it, list))
        case _:
            node[index] = mutated(rng, node[index], donors)
    return node


@pytest.mark.filterwarnings("ignore")
@pytest.mark.slow
def test_fuzzed_messages_give_a_value_or_a_cluster_error():
    """A value is also shown and encoded again, which reads all of its memory."""
    errors = [OSError(2, "a", "b"), SyntaxError("a", ("f", 1, 1, "t")), UnicodeDecodeError("a", b"b", 0, 1, "c")]
    seeds = [values.generated(random.Random(seed)) for seed in range(100)] + errors * 10
    for members in (seeds[it : it + 4] for it in range(0, 100, 4)):
        seeds.append(members)
        members += [members, members[0], values.Point(members, {"a": members[1]})]
    messages = [dumps(it, values.CLASSES) for it in seeds + (arrays.examples() if HAS_SCIENCE else [])]
    ends = [4 + int.from_bytes(it[:4], "little") for it in messages]
    heads = [json.loads(it[4:end].decode("utf-8", "surrogatepass")) for it, end in zip(messages, ends)]
    outcomes = collections.Counter()
    for seed in range(int(os.environ.get("FUZZ_INPUTS", 6000))):
        rng = random.Random(seed)
        number = rng.randrange(len(messages))
        if rng.random() < 0.7:
            damaged = message(json.dumps(mutated(rng, heads[number], heads)), messages[number][ends[number] :])
        else:
            damaged = bytearray(messages[number])
            damaged[rng.randrange(rng.choice([0, min(ends[number], len(damaged) - 1)]), len(damaged))] = (
                rng.getrandbits(8)
            )
        try:
            value = loads(bytes(damaged), values.CLASSES)
        except ClusterError as error:
            outcomes["error"] += 1
            assert "\x1b" not in str(error), seed
            continue
        outcomes["value"] += 1
        if isinstance(value, Exception):
            assert "\x1b" not in "".join(traceback.format_exception(value)), seed
        with contextlib.suppress(Exception):
            repr(value)
            dumps(value, values.CLASSES)
    assert min(outcomes["error"], outcomes["value"]) > outcomes.total() // 20
