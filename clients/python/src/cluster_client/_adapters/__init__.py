"""The special cases of libraries, one file for each, which loads on first use. Also runs on devices."""

from .._codec import _registry
from . import _attrs  # noqa: F401

for _package in "stdlib numpy pandas scipy sklearn pydantic PIL mpmath sympy pint lmfit matplotlib dask".split():  # noqa: SIM905
    _registry.MODULES[_package] = f"{__name__}._{_package.lower()}"
    _registry.PREFIXES[{"numpy": "np", "pandas": "pd", "mpmath": "mp"}.get(_package, _package)] = _package

#: Modules that wrap a pool's calls, unpickle the bytes that these return, and have no adapter that prevents it.
UNPICKLING = frozenset(("coffea.processor.executor", "prefect.utilities.callables", "pyrseus.core.pickle"))
