"""Pickling of the values of Python and of installed packages, where the default would be wrong on a device."""

from __future__ import annotations

import importlib
import os
import pathlib
import pickle
import sys
import types
import typing
from typing import Any

from .._codec import _decoder, _encoder
from .._codec._format import Unsupported
from .._device import _remote
from .._errors import CannotTravel
from ._modules import Needs

METHODS = (types.MethodType, types.BuiltinMethodType)
#: Modules whose functions are methods of a hidden generator, with its name.
_GENERATORS = (("random", "_inst"), ("numpy.random.mtrand", "_rand"))


def reduce(value: Any, needs: Needs) -> Any:
    """A result for `reducer_override`. Records the modules that the value needs."""
    if sys.platform == "win32" and (portable := _portable(value)):
        return portable
    if isinstance(value, types.ModuleType):
        needs.note(value.__name__, f"the module {value.__name__}")
        return importlib.import_module, (value.__name__,)
    if isinstance(value, typing.TypeVar):
        return typing.TypeVar, (value.__name__,)
    if isinstance(value, types.MappingProxyType):
        return _remote.proxy, (dict(value),)
    if callable(value):
        return _callable(value, needs)
    package = type(value).__module__.partition(".")[0]
    if package == "pandas":
        return _pandas(value, needs)
    return _numpy(value) if package == "numpy" else NotImplemented


def _portable(value: Any) -> Any:
    """Devices have POSIX paths. On Windows, `Path`, `os` and `os.path` would be pickled as that system's variants."""
    if isinstance(value, pathlib.WindowsPath):
        return pathlib.Path, (value.as_posix(),)
    if value is os.path:
        return getattr, (os, "path")
    if callable(value) and getattr(value, "__module__", None) in ("nt", "ntpath"):
        for module in (os.path, os):
            for name in module.__all__:
                if getattr(module, name, None) is value:
                    return getattr, (module, name)
    return None


def _callable(value: Any, needs: Needs) -> Any:
    for module, name in _GENERATORS:
        generator = getattr(sys.modules.get(module), name, None)
        if generator is not None and getattr(value, "__self__", None) is generator:
            # A copy of its state would make every device draw the same numbers.
            return getattr, (sys.modules[module], value.__name__)
    home = getattr(value, "__module__", None)
    if home is None and type(value).__name__ == "ufunc":
        home = pickle.whichmodule(value, value.__name__)  # type: ignore[attr-defined]
    if isinstance(home, str):
        needs.note(home, getattr(value, "__qualname__", None) or type(value).__qualname__)
    return NotImplemented


def _pandas(value: Any, needs: Needs) -> Any:
    """The pickles of pandas depend on its version, and the closed format does not."""
    try:
        message = _encoder.dumps(value)
    except Unsupported:
        return NotImplemented
    needs.note("pandas", f"a {type(value).__name__}")
    return _decoder.loads, (pickle.PickleBuffer(bytearray(message)),)


def _numpy(value: Any) -> Any:
    np = sys.modules["numpy"]
    if isinstance(value, np.dtype) and value.char in "gG":
        raise CannotTravel(f"the dtype {value} has another layout on devices: convert it with astype()")
    if type(value) is np.memmap or (type(value) is np.ndarray and not value.flags.forc):
        # Only the buffer of a contiguous array travels separately, and so only once.
        return np.array(value, order="C").__reduce_ex__(5)
    return NotImplemented
