"""Forges results with every loaded class and uses them, under an audit hook that blocks and records.

It is a program, because the hook cannot be removed, and a failure may be a crash. Its argument is the directory of
`acme`. FORGERY_ROUNDS is the number of results for each class, and FORGERY_SEED selects others.
"""

import collections
import contextlib
import faulthandler
import functools
import importlib
import operator
import os
import pprint
import random
import sys
import traceback
import types
import warnings
from pathlib import Path

import hostile
import numpy as np
from IPython.lib.pretty import pretty

import cluster_client
from cluster_client import DeviceDiffers
from cluster_client._codec import _registry
from cluster_client._codec._decoder import loads

LIBRARIES = """
    numpy.ma numpy.polynomial numpy.random pandas scipy.cluster scipy.integrate scipy.interpolate scipy.io
    scipy.optimize scipy.signal scipy.stats sklearn.datasets sklearn.ensemble sklearn.model_selection
    attr dask.bag dateutil.parser joblib lmfit mpmath PIL.TiffImagePlugin pint psutil pydantic.main yaml acme
"""
#: Every string that a result could misuse as a file, a command or code has this in it.
BAIT = "forged_bait"
POINTER = ["dict", "version", 3, "shape", ["tuple"], "typestr", "<f8", "data", ["tuple", 8, False]]
PATH = ["path", False, BAIT]
VALUES = [BAIT, PATH, f"open('{BAIT}', 'w')", ["list", BAIT], ["dict", BAIT, PATH], None, True, 3, 0.5]
VALUES += [["tuple", 2, 2], hostile.integers([0, 1 << 40]), ["bytes", hostile.Bytes(b"cos\ngetcwd\n(tR.")]]
USES = [repr, str, format, pprint.pformat, pretty, hash, bool, np.asarray, np.sum, lambda it: np.float64(1) + it]
PAIR_USES = [operator.eq, operator.ne, operator.lt, operator.add, lambda *it: sum(it), lambda *it: np.asarray(it)]
WATCHED = ("open", "os", "shutil", "tempfile", "glob", "subprocess", "socket", "ctypes", "mmap", "pickle", "sqlite3")
CODE = (sys.prefix, sys.base_prefix, *sys.path, sys.argv[1], str(Path(cluster_client.__file__).parent))

touched, current = [], []


def audit(event, arguments):
    if not current or not (event.partition(".")[0] in WATCHED or (event == "compile" and BAIT in str(arguments[0]))):
        return
    is_reading = event == "os.listdir" or (event == "open" and not arguments[2] & (os.O_WRONLY | os.O_RDWR))
    if not (is_reading and str(arguments[0]).startswith(CODE) and BAIT not in str(arguments[0])):  # Not an import.
        touched.append(event)
        print(f"{current[0]}: {event} {arguments!r:.100}", flush=True)
        raise PermissionError(event)


def loaded_classes():
    found, pending = {}, [object]
    while pending:
        if id(kind := pending.pop()) not in found:
            found[id(kind)] = kind
            pending += type.__subclasses__(kind)
    named = {(str(it.__module__), it.__qualname__): it for it in found.values()}
    return [named[it] for it in sorted(named) if it[0] in sys.modules]


@functools.cache
def names_in(kind):
    """The names that a class declares or that its special methods mention, any of which may be an attribute."""
    names = set(vars(kind).get("__dataclass_fields__", ()))
    for name, member in vars(kind).items():
        function = member.fget if type(member) is property else member if name.startswith("__") else None
        names.update(function.__code__.co_names if type(function) is types.FunctionType else ())
        names.update([name] if type(member) is types.MemberDescriptorType else ())
    return {it for it in names if not it.startswith("__")}


def forged(kind, rng, earlier):
    choices = rng.choice([[BAIT], [PATH], VALUES, VALUES + earlier, [0.5, hostile.integers([0, 1 << 40])]])
    pairs = []
    for name in sorted(set().union(*map(names_in, kind.__mro__))):
        members = [vars(it)[name] for it in kind.__mro__ if name in vars(it)]
        if type(members[0]) is types.MemberDescriptorType if members else kind.__dictoffset__:
            pairs += name, rng.choice(choices)
    if rng.random() < 0.1:
        pairs += "__array_interface__", POINTER
    if issubclass(kind, BaseException):
        return hostile.exception(kind.__module__, kind.__qualname__, rng.choices(choices, k=rng.randrange(3)), *pairs)
    fields = getattr(kind, "_fields", None) if issubclass(kind, tuple) else None
    contents = {it: [it.__name__.lower(), *pairs] for it in (collections.OrderedDict, dict)}
    contents |= {it: [it.__name__, *rng.choices(choices, k=len(fields or "ab"))] for it in (tuple, list)}
    contents |= {set: ["set", PATH], frozenset: ["frozenset", PATH], str: BAIT, bytes: VALUES[-1], int: 3, float: 0.5}
    content = next((node for base, node in contents.items() if issubclass(kind, base)), None)
    return ["library.record", kind.__module__, kind.__qualname__, fields and " ".join(fields), content, *pairs]


def main():
    faulthandler.enable()
    sys.path.append(sys.argv[1])
    for name in LIBRARIES.split():
        importlib.import_module(name)
    warnings.simplefilter("ignore")
    warnings.simplefilter("ignore", DeviceDiffers)
    sys.dont_write_bytecode = True
    # The worst case: the function has imported all of these libraries.
    packages = frozenset(it.partition(".")[0] for it in LIBRARIES.split())
    policy = _registry.Policy(packages=packages.difference(_registry.MODULES))
    classes, accepted, earlier = loaded_classes(), collections.Counter(), []
    seed, rounds = os.environ.get("FORGERY_SEED", "0"), int(os.environ.get("FORGERY_ROUNDS", "2"))
    sys.addaudithook(audit)
    for kind in classes:
        for number in range(rounds):
            label = f"{seed} {number} {kind.__module__}.{kind.__qualname__}"
            message = hostile.message(["list", head := forged(kind, random.Random(label), earlier), head])
            current.append(label)
            with contextlib.suppress(cluster_client.ClusterError):
                first, second = loads(message, (), policy)
                accepted[kind.__module__.partition(".")[0]] += kind in type(first).__mro__
                earlier = [*earlier[-5:], head] if len(message) < 1000 else earlier
                for use in *USES, *([traceback.format_exception] if isinstance(first, Exception) else []), *PAIR_USES:
                    with contextlib.suppress(Exception):
                        use(first, second) if use in PAIR_USES else use(first)
            current.clear()
    print(f"{len(classes)} classes, {accepted.total()} results used, {len(touched)} attempts blocked")
    assert not touched and all(accepted[it] for it in packages), accepted


if __name__ == "__main__":
    main()
