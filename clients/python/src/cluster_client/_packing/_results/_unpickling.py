"""Detects calls whose results a library would unpickle, which would let a device run code on this machine.

A process pool that `replace_pools` has redirected to the cluster may belong to a library that the user has never read.
If the pool's calls pickle their results, the library probably unpickles them. So a call runs locally if its code uses a
pickler's `dumps`, or if a result from a device contains a pickle.
"""

from __future__ import annotations

import gc
import pickletools
import re
from collections.abc import Iterable, Iterator
from functools import lru_cache, partial
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

from ..._errors import CannotTravel

_PICKLERS = frozenset(("pickle", "_pickle", "cloudpickle", "dill"))
_PLAIN = frozenset((int, float, complex, bool, str, type(None)))
_OPCODES = {ord(opcode.code): opcode for opcode in pickletools.opcodes}
#: The size in bytes of the length prefix, for each kind of variable-length argument of a pickle opcode.
_LENGTH_BYTES = {
    pickletools.TAKEN_FROM_ARGUMENT1: 1,
    pickletools.TAKEN_FROM_ARGUMENT4: 4,
    pickletools.TAKEN_FROM_ARGUMENT4U: 4,
    pickletools.TAKEN_FROM_ARGUMENT8U: 8,
}
_HEADER = re.compile(rb"\x80[\x02-\x05]")
#: Matches the argument of the pickle opcodes GLOBAL and INST: a module name and an attribute name, each on a line.
_IMPORTED_NAME = re.compile(rb"[\w.\x80-\xff-]+\n[^\n]+\n")
#: Data that still parses as a pickle after this many opcodes counts as a pickle, which bounds the time of the scan.
_MAX_OPCODES = 10_000


class ResultIsPickle(CannotTravel):
    def __init__(self, name: str) -> None:
        super().__init__(
            f"{name} pickles its results, and unpickling a device's bytes would run that device's code here. "
            'To use devices that you trust, pass group= and results="pickle"'
        )


def pickles_results(callables: Iterable[object]) -> bool:
    """Whether any of these callables uses `dumps` from pickle, cloudpickle or dill.

    For a class or an instance, its `__call__` method is examined.
    """
    return any(_uses_dumps(function) for candidate in callables for function in _functions_of(candidate))


def _functions_of(value: object) -> Iterator[FunctionType]:
    if isinstance(value, partial):
        for member in filter(callable, (value.func, *value.args, *value.keywords.values())):
            yield from _functions_of(member)
    elif isinstance(value, MethodType | staticmethod | classmethod):
        yield from _functions_of(value.__func__)
    elif isinstance(value, FunctionType):
        yield value
    elif isinstance(call := getattr(value if isinstance(value, type) else type(value), "__call__", None), FunctionType):  # noqa: B004
        yield call


def _uses_dumps(function: FunctionType) -> bool:
    names = _names_in(function.__code__)
    used = [function.__globals__[name] for name in names & function.__globals__.keys()]
    if any(map(_is_dumps, (function, *used))):
        return True
    modules = {value.__name__.rpartition(".")[2] for value in used if isinstance(value, ModuleType)}
    return "dumps" in names and not _PICKLERS.isdisjoint(names | modules)


def _is_dumps(value: Any) -> bool:
    is_function = isinstance(value, FunctionType | type(len))
    return is_function and value.__name__ == "dumps" and not _PICKLERS.isdisjoint(str(value.__module__).split("."))


@lru_cache(maxsize=1024)
def _names_in(code: CodeType) -> frozenset[str]:
    return frozenset(code.co_names).union(
        *(_names_in(inner) for inner in code.co_consts if isinstance(inner, CodeType))
    )


def holds_pickle(values: Iterable[object]) -> bool:
    """Whether decoded values contain bytes that are a pickle, in any container or attribute."""
    pending, seen = [value for value in values if type(value) not in _PLAIN], set()
    while pending:
        value: Any = pending.pop()
        if id(value) in seen:
            continue
        seen.add(id(value))
        if isinstance(value, bytes | bytearray):
            if _is_pickle(memoryview(value).tobytes() if type(value) is not bytes else value):
                return True
        elif not (callable(value) or isinstance(value, ModuleType)):
            # `gc.get_referents` lists an object's elements and attributes without calling any of its methods.
            pending += [member for member in gc.get_referents(value) if type(member) not in _PLAIN]
    return False


def _is_pickle(content: bytes) -> bool:
    """Whether bytes look like a pickle, or would make `pickle.loads` import a name even if it fails afterwards.

    The arguments of opcodes are skipped rather than parsed, because `pickle.loads` accepts spellings of them that
    `pickletools` rejects.
    """
    if _HEADER.match(content) and content.endswith(b"."):
        return True
    position = strings = 0
    for _ in range(_MAX_OPCODES):
        if position >= len(content) or (opcode := _OPCODES.get(content[position])) is None:
            return False
        position += 1
        if opcode.name in ("GLOBAL", "INST"):
            return bool(_IMPORTED_NAME.match(content, position))
        if opcode.name == "STACK_GLOBAL":
            return strings > 0
        strings += "UNICODE" in opcode.name or "STRING" in opcode.name
        size = opcode.arg.n if opcode.arg else 0
        if size == pickletools.UP_TO_NEWLINE:
            position = content.find(b"\n", position) + 1 or len(content)
        elif prefix := _LENGTH_BYTES.get(size):
            position += prefix + int.from_bytes(content[position : position + prefix], "little")
        else:
            position += size
    return True
