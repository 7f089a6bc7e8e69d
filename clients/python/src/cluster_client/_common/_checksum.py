"""Checksums of the whole content of a value, which tell whether code has changed it in place."""

from __future__ import annotations

import copyreg
import math
import pickle
import sys
import time
import zlib
from types import FunctionType, ModuleType
from typing import Any

#: The pickler remembers each object that it has written, so small objects are limited to this many bytes in all.
_MAX_OBJECT_BYTES = 128 << 20
#: The pickler writes small objects in frames below this size, and passes on larger buffers without a copy.
_FRAME_BYTES = 1 << 20
#: The time limit is checked after each slice of a buffer.
_SLICE_BYTES = 64 << 20


class Uncomparable(Exception):
    """A value has no checksum. The message completes "it is" or "which is"."""


def checksum(value: object, *, seconds: float = math.inf, is_strict: bool = False) -> int:
    """Returns the CRC-32 of a value's pickle without its caches. Raises `Uncomparable` after `seconds` of CPU time.

    A part that cannot be pickled, such as a lock, counts as constant, or with `is_strict` as uncomparable.
    """
    pickler = ChecksumPickler(seconds, is_strict=is_strict)
    try:
        pickler.dump(value)
    except Uncomparable:
        raise
    except Exception as error:
        raise Uncomparable(f"impossible to pickle ({type(error).__name__})") from None
    finally:
        pickler.clear_memo()
    return pickler.crc


def is_mapped(value: Any) -> bool:
    """Whether a value is, or is a view of, memory that a file or other processes share."""
    numpy = sys.modules.get("numpy")
    while True:
        if type(value) is memoryview:
            value = value.obj
        elif numpy and issubclass(type(value), numpy.ndarray):
            value = value.base
        else:
            # The shared arrays of `multiprocessing` are ctypes arrays with a `_wrapper`.
            return type(value).__module__ == "mmap" or "_wrapper" in getattr(value, "__dict__", ())


def is_shared_and_writable(value: Any) -> bool:
    """Whether assignments to an array or buffer would reach a file or other processes."""
    if not is_mapped(value) or getattr(value, "mode", None) == "c":  # That mode of a memmap copies on write.
        return False
    if hasattr(value, "flags"):
        return bool(value.flags.writeable)
    with memoryview(value) as view:
        return not view.readonly


def is_buffer(value: object) -> bool:
    numpy = sys.modules.get("numpy")
    kind = type(value)
    return kind is memoryview or kind.__module__ == "mmap" or bool(numpy and issubclass(kind, numpy.ndarray))


class ChecksumPickler(pickle.Pickler):
    """Its output is only summed, and could not be loaded."""

    def __init__(self, seconds: float, *, is_strict: bool) -> None:
        self.crc = 0
        self._is_strict = is_strict
        self._object_bytes = 0
        self._deadline = None
        if seconds < math.inf:
            self._deadline = time.thread_time() + seconds
        super().__init__(self, 5, buffer_callback=lambda buffer: self._add(buffer.raw()))

    def write(self, content: Any) -> None:
        if len(content) < _FRAME_BYTES:
            self._object_bytes += len(content)
        self._add(memoryview(content))

    def _add(self, content: memoryview) -> None:
        for start in range(0, len(content), _SLICE_BYTES):
            self.check_limits()
            self.crc = zlib.crc32(content[start : start + _SLICE_BYTES], self.crc)

    def check_limits(self) -> None:
        is_late = self._deadline is not None and time.thread_time() > self._deadline
        if is_late or self._object_bytes > _MAX_OBJECT_BYTES:
            raise Uncomparable("too large to check for changes")

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if value is str or kind in copyreg.dispatch_table:
            return NotImplemented
        if issubclass(kind, type | FunctionType | ModuleType):
            return str, (getattr(value, "__qualname__", value.__name__),)
        if is_buffer(value) and is_mapped(value):
            if is_shared_and_writable(value):
                raise Uncomparable("a writable memmap or shared memory")
            if getattr(value, "mode", None) != "c":
                return str, ("read-only",)
        try:
            reduced = value.__reduce_ex__(5)
        except Exception:
            if self._is_strict:
                raise
            return str, (kind.__name__,)
        if isinstance(reduced, str):
            return str, (reduced,)
        if len(reduced) > 2:
            state = _without_caches(kind, reduced[2])
            # An object without attributes has None for its state.
            return *reduced[:2], (state or None) if type(state) is dict else state, *reduced[3:]
        return reduced


def _without_caches(kind: type, state: object) -> object:
    """An object's state is a dict of attributes, or a tuple that has such a dict."""
    if type(state) is dict:
        return {name: it for name, it in state.items() if not _is_cache(kind, str(name), it)}
    if type(state) is tuple and dict in map(type, state):
        # Some classes leave out the dict until it has an entry.
        parts = (_without_caches(kind, it) for it in state)
        return tuple(it for it in parts if type(it) is not dict or it)
    return state


def _is_cache(kind: type, name: str, value: object) -> bool:
    """Recognises the attributes that merely reading an object may set: cached properties, caches and private flags."""
    if name.startswith("_") and ("cache" in name or type(value) is bool):
        return True
    descriptor = type(getattr(kind, name, None))
    return hasattr(descriptor, "__get__") and not hasattr(descriptor, "__set__")
