"""The end of a command's process, in the order of CPython's `Py_FinalizeEx`.

That function also destroys every object of every library, which takes longer than a short script. The rollback discards
them anyway, so `command.js` calls it only if the destruction of some object could run code.
"""

import atexit
import gc
import io
import sys
import traceback
import weakref
from collections.abc import Callable, Iterable
from types import BuiltinFunctionType, FunctionType, GeneratorType, TracebackType
from typing import Any

from . import adapter, imports, streams

#: CPython's exit code if it cannot write the rest of standard output.
FLUSH_FAILED = 120
#: What a shell reports for a process that SIGINT has ended.
_INTERRUPTED = 130
#: The callbacks with which abstract classes and `threading.local` forget an object.
_FORGETTING_CALLBACKS = ('_destroy', 'clear_locals')


class _Marker:
    """The first object of an item. The collector lists it, unless the script has called `gc.freeze`."""


_markers: list[_Marker] = []


def freeze() -> bool:
    """Sets the image's objects apart from those of items. Returns whether any of them has a finalizer."""
    gc.unfreeze()
    found = _has_finalizers(it for it in gc.get_objects() if not _is_standard_stream(it))
    gc.freeze()
    return found


def begin() -> None:
    _markers.append(_Marker())


def item_has_finalizers() -> bool:
    objects = gc.get_objects()
    return _Marker not in map(type, objects) or _has_finalizers(objects)


def _is_standard_stream(value: Any) -> bool:
    while type(value) in (io.TextIOWrapper, io.BufferedReader, io.BufferedWriter):
        value = value.buffer if type(value) is io.TextIOWrapper else value.raw
    return type(value) is streams.Lines or (type(value) is io.FileIO and not value.closefd)


def _has_finalizers(objects: Iterable[Any]) -> bool:
    objects = list(objects)
    # A metaclass can make a type unhashable.
    kinds = {id(it): it for it in map(type, objects)}
    suspects = {key for key, kind in kinds.items() if any(map(_may_finalize, kind.__mro__))}
    return any(_has_finalizer(it) for it in objects if id(type(it)) in suspects)


def _may_finalize(kind: type) -> bool:
    return '__del__' in vars(kind) or kind is weakref.ref or any(kind is it for it in weakref.ProxyTypes)


def _has_finalizer(value: Any) -> bool:
    kind = type(value)
    if kind is GeneratorType:
        return bool(value.gi_suspended)
    if kind.__module__ == '_io':
        try:
            return kind not in (io.BytesIO, io.StringIO) and not value.closed and bool(value.writable())
        except ValueError:
            return False  # It is detached.
    if issubclass(kind, weakref.ref) and not hasattr(kind, '__del__'):
        return value.__callback__ is not None and not _only_forgets(value.__callback__)
    return True


def _only_forgets(callback: Any) -> bool:
    """The standard library's own callbacks remove a reference from a collection. `finalize` acts as an exit handler."""
    if type(callback) is BuiltinFunctionType:
        return callback.__name__ in _FORGETTING_CALLBACKS
    return type(callback) in (FunctionType, weakref.finalize) and callback.__module__ in sys.stdlib_module_names


def exit_code(run: Callable[[], object]) -> int:
    """Calls `run`, and reports its end as the interpreter does."""
    try:
        try:
            run()
        except (SystemExit, MemoryError):  # Another device may have enough memory.
            raise
        except BaseException as error:
            uncaught = error
        else:
            return 0
        _report_uncaught(uncaught)
    except SystemExit as end:
        if end.code is None or isinstance(end.code, int):
            return (end.code or 0) & 0xFF
        _write_error(f'{end.code}\n')
        return 1
    return _INTERRUPTED if isinstance(uncaught, KeyboardInterrupt) else 1


def _report_uncaught(error: BaseException) -> None:
    frames = error.__traceback__ = _without_runtime(error.__traceback__)
    vars(sys).update(last_exc=error, last_type=type(error), last_value=error, last_traceback=frames)
    try:
        sys.excepthook(type(error), error, frames)
    except Exception as second:
        texts = (''.join(traceback.format_exception(it)) for it in (second, error))
        _write_error('Error in sys.excepthook:\n{}\nOriginal exception was:\n{}'.format(*texts))


def _without_runtime(frames: TracebackType | None) -> TracebackType | None:
    kept = []
    while frames:
        if not frames.tb_frame.f_code.co_filename.startswith(adapter.OWN_FILES):
            kept.append(frames)
        frames = frames.tb_next
    for it in reversed(kept):
        it.tb_next, frames = frames, it
    return frames


def _write_error(text: str) -> None:
    try:
        sys.stderr.write(text)
    except Exception:
        return  # The script has closed or removed the stream.


def run_exit_handlers() -> None:
    _flush('stderr')
    _flush('stdout')
    if threading := sys.modules.get('threading'):
        threading._shutdown()
    atexit._run_exitfuncs()


def flush_standard_streams() -> bool:
    """Returns whether it could. The script may have replaced the original streams, and they would then be destroyed."""
    errors = [_flush(name) for name in ('stdout', 'stderr', '__stdout__', '__stderr__')]
    if errors[0] is not None:
        _write_error(f'Exception ignored while flushing sys.stdout:\n{type(errors[0]).__name__}: {errors[0]}\n')
        _flush('stderr')
    return errors[:2] == [None, None]


def _flush(name: str) -> Exception | None:
    stream = getattr(sys, name, None)
    try:
        if stream is not None and not _is_closed(stream):
            stream.flush()
    except Exception as error:
        return error.with_traceback(None)
    return None


def _is_closed(stream: Any) -> bool:
    try:
        return bool(stream.closed)
    except Exception:
        return False


def prepare_finalization() -> None:
    imports.install()
    # A frozen object would never be collected, and so neither would the item's objects that it refers to.
    gc.unfreeze()
    # Without the collection that CPython then begins with, a file in a cycle is closed before its buffer is written.
    gc.enable()
