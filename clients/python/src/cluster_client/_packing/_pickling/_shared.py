"""Objects through which the processes of one machine share state. Devices have neither its memory nor its sockets."""

from __future__ import annotations

import contextlib
import contextvars
import functools
import itertools
import sys
import weakref
from collections.abc import Iterator
from typing import Any

from ..._common import _remote

_MESSAGES = "Return the data as the call's result, and report progress with current_job().progress() or print()"
_MEMORY = "Pass its content as an argument, and return the changes as the call's result"
_SIGNALS = "Coordinate calls here instead, with their futures, add_done_callback() and max_workers="
_MEMMAP = "Open it with mode='r', and return the changes as the call's result"
_LOCK = "Pass it in initargs=, which gives each interpreter a lock of its own"
#: A description and the alternative, by the module and the name of a base class.
_UNSHAREABLE = {
    ("multiprocessing.queues", "Queue"): ("a queue", _MESSAGES),
    ("multiprocessing.queues", "SimpleQueue"): ("a queue", _MESSAGES),
    ("queue", "Queue"): ("a queue", _MESSAGES),
    ("_queue", "SimpleQueue"): ("a queue", _MESSAGES),
    ("multiprocessing.connection", "_ConnectionBase"): ("a pipe", _MESSAGES),
    ("multiprocessing.managers", "BaseProxy"): ("an object of a multiprocessing.Manager", _MESSAGES),
    ("multiprocessing.managers", "BaseManager"): ("a multiprocessing.Manager", _MESSAGES),
    ("multiprocessing.sharedctypes", "SynchronizedBase"): ("a multiprocessing.Value or Array", _MEMORY),
    ("multiprocessing.heap", "BufferWrapper"): ("shared memory", _MEMORY),
    ("multiprocessing.shared_memory", "SharedMemory"): ("shared memory", _MEMORY),
    ("multiprocessing.shared_memory", "ShareableList"): ("shared memory", _MEMORY),
    ("multiprocessing.synchronize", "SemLock"): ("a semaphore", _SIGNALS),
    **{
        (module, name): (description, _SIGNALS)
        for module in ("multiprocessing.synchronize", "threading")
        for name, description in (("Event", "an event"), ("Barrier", "a barrier"), ("Condition", "a condition"))
    },
}
#: Whether a lock is reentrant, by its class.
_LOCKS = {
    ("_thread", "lock"): False,
    ("_thread", "RLock"): True,
    ("multiprocessing.synchronize", "Lock"): False,
    ("multiprocessing.synchronize", "RLock"): True,
}
# A class's entries in `_LOCKS` and `_UNSHAREABLE`.
_Kind = tuple[bool | None, tuple[str, str] | None]

_is_in_initargs = contextvars.ContextVar("is_in_initargs", default=False)
#: Locks that were in `initargs`. Functions often know the same lock as a global.
_accepted: weakref.WeakKeyDictionary[object, int] = weakref.WeakKeyDictionary()
_numbers = itertools.count(-1, -1)  # `_remote.unique` also holds objects by their `id`.


@contextlib.contextmanager
def accepting_locks() -> Iterator[None]:
    """Permits locks in the values pickled within the block. Each interpreter gets its own copy, also for later uses."""
    token = _is_in_initargs.set(True)
    try:
        yield
    finally:
        _is_in_initargs.reset(token)


def reduce(value: Any) -> Any:
    """Reduces an accepted lock, and raises for other shared objects. Returns None for an object that is not shared."""
    if _kind(value) == (None, None):
        return None
    if (is_reentrant := _is_reentrant(value)) is not None:
        if _is_in_initargs.get():
            _accepted.setdefault(value, next(_numbers))
        if value in _accepted:
            return _remote.unique, (_accepted[value], functools.partial(_remote.lock, is_reentrant=is_reentrant))
    raise TypeError(f"devices cannot share a {type(value).__name__}")


def is_view(value: Any) -> bool:
    """Whether a value is a writable numpy array in shared memory. A process pool shares it only as a global."""
    if type(value).__name__ != "ndarray" or type(value).__module__ != "numpy" or not value.flags.writeable:
        return False
    while type(value).__name__ == "ndarray" or isinstance(value, memoryview):
        value = value.obj if isinstance(value, memoryview) else value.base
    return type(value).__module__ == "mmap" or hasattr(value, "_wrapper")


def mapped_file(value: Any) -> str | None:
    """The file that assignments to an array change. A copy of a memmap has its class too, but no file."""
    np = sys.modules.get("numpy")
    while np and isinstance(value, np.ndarray) and value.flags.writeable:
        if isinstance(value, np.memmap) and value.mode in ("r+", "w+"):
            return str(value.filename or "a file")
        value = value.base
    return None


def explanation(value: Any) -> str | None:
    """The description of a shared object, and its alternative."""
    if file := mapped_file(value):
        description, alternative = f"a writable memmap of {file}", _MEMMAP
    elif is_view(value):
        description, alternative = "an array in shared memory", _MEMORY
    elif _is_reentrant(value) is not None:
        description, alternative = "a lock", _LOCK
    elif listed := _kind(value)[1]:
        description, alternative = listed
    else:
        return None
    return f"{description}, which devices cannot share with this machine. {alternative}"


def _is_reentrant(value: Any) -> bool | None:
    """Whether a lock is reentrant. None if the value is not a lock."""
    if type(value).__name__ == "AcquirerProxy":
        return {"Lock": False, "RLock": True}.get(value._token.typeid)
    return _kind(value)[0]


def _kind(value: object) -> _Kind:
    kind: type = type(value)
    return _of_class(kind)


@functools.lru_cache(maxsize=1024)
def _of_class(kind: type) -> _Kind:
    names = [(str(it.__module__), it.__name__) for it in kind.__mro__]
    return _LOCKS.get(names[0]), next((_UNSHAREABLE[it] for it in names if it in _UNSHAREABLE), None)
