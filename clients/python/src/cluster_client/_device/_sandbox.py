"""Errors that name an alternative, for the functions that cannot work in a browser.

Each error has the class that Pyodide would raise, because libraries catch it to fall back on something else.
"""

from __future__ import annotations

import functools
import io
import sys
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any, NamedTuple, NoReturn

from .._common import _notices
from .._common._advice import ADVICE
from .._common._import_hooks import when_imported
from . import _floating_point, _fonts, _multiprocessing
from ._call_hooks import CallHooks, Item, is_importing, is_own, module_of

#: Libraries other than `uuid` have no fallback for these, so they are reported even if a library catches the error.
_WITHOUT_FALLBACK = ("timer", "network")
_MAX_ERRORS = 100


class _Limit(NamedTuple):
    kind: str
    modules: str
    # Functions and methods. With `AttributeError` they stay missing, so that `hasattr` is still false.
    names: str
    error: type[Exception]
    # The original error text, which libraries match on.
    words: str = ""


_LIMITS = (
    _Limit("timer", "signal _signal", "alarm setitimer", AttributeError),
    _Limit("timer", "signal _signal", "pause sigwait sigwaitinfo sigtimedwait", OSError),
    _Limit("timer", "faulthandler", "dump_traceback_later", RuntimeError),
    _Limit("thread", "threading", "Thread.start", RuntimeError, "can't start new thread"),
    _Limit("thread", "_thread", "start_new_thread start_new", RuntimeError, "can't start new thread"),
    _Limit("process", "os posix", "system fork execv execve", OSError),
    _Limit("process", "os posix", "forkpty posix_spawn posix_spawnp", AttributeError),
    _Limit("process", "subprocess", "Popen.__init__", OSError),
    _Limit("process", "concurrent.futures.process", "ProcessPoolExecutor.__init__", NotImplementedError),
    _Limit("process", "multiprocessing.process", "BaseProcess.start", ModuleNotFoundError),
    _Limit("process", "multiprocessing.context", "BaseContext.Pool BaseContext.Manager", ModuleNotFoundError),
    _Limit("network", "socket", "socket.connect socket.connect_ex socket.listen socket.accept", OSError),
    _Limit("network", "socket", "socket.sendto socket.sendmsg socket.recvfrom socketpair", OSError),
    # Emscripten invents an address for any name.
    _Limit("network", "socket _socket", "getaddrinfo gethostbyname gethostbyname_ex gethostbyaddr", OSError),
    _Limit("input", "builtins", "input", EOFError),
    _Limit("input", "getpass", "getpass", EOFError),
    _Limit("zone", "time", "tzset", AttributeError),
)
# The feature behind any other error, by the package that raised it or failed to import. The first match counts.
_KINDS_BY_MODULE = (
    ("thread", ("multiprocessing.dummy",)),
    ("process", ("multiprocessing.pool",)),
    ("memory", ("_posixshmem", "multiprocessing.synchronize", "multiprocessing.sharedctypes")),
    ("process", ("_multiprocessing", "multiprocessing")),
    ("network", ("_ssl", "ssl", "socket", "urllib3", "httpcore", "pyodide.http")),
    ("loop", ("pyodide.webloop",)),
)


def _chain(error: BaseException | None) -> list[BaseException]:
    chain: list[BaseException] = []
    while error is not None and not any(error is it for it in chain):
        chain.append(error)
        error = error.__cause__ or error.__context__
    return chain


def _frames(error: BaseException) -> Iterator[FrameType]:
    """Yields the frames of a traceback, from the one that caught the exception to the one that raised it."""
    below = error.__traceback__
    while below:
        yield below.tb_frame
        below = below.tb_next


def _kind_of(error: BaseException) -> str | None:
    modules = [module_of(it) for it in _frames(error)]
    if isinstance(error, ImportError):
        modules.append(str(error.name))
    elif isinstance(error, OSError | RuntimeError):
        modules = modules[-1:]
    else:
        return None
    for kind, packages in _KINDS_BY_MODULE:
        if any(f"{module}.".startswith(f"{package}.") for module in modules for package in packages):
            return kind
    return None


class Sandbox(CallHooks):
    """Installs the errors, and gives a notice for one that the call has caught or wrapped in another."""

    def __init__(self) -> None:
        self._is_installed = self._is_checked = False
        #: The kind, the error, and whether the caller's code has asked for it directly.
        self._raised: list[tuple[str, Exception, bool]] = []
        # Install the `multiprocessing` import hooks now, because the job's program imports libraries before
        # the first `begin_item`.
        if sys.platform == "emscripten":
            _multiprocessing.install()

    def begin_item(self, item: Item) -> None:
        self._is_checked = item.is_checked
        if not self._is_installed and sys.platform == "emscripten":
            self._is_installed = True
            # An empty stdin, as in a worker process. Reading Pyodide's fails.
            sys.stdin = io.TextIOWrapper(io.BytesIO(), "utf-8")
            when_imported("numpy", _floating_point.watch)
            _fonts.watch()
            for limit in _LIMITS:
                for name in limit.modules.split():
                    when_imported(name, functools.partial(self._install, limit))

    def end_call(self, error: BaseException | None) -> None:
        if error is None and not self._raised:
            return
        raised, self._raised = self._raised, []
        chain = _chain(error)
        for kind, it, is_direct in raised:
            is_seen = is_direct or any(it is cause for cause in chain) or any(map(is_own, _frames(it)))
            # A library may try only once in an interpreter, which checked jobs must not notice.
            is_lost = kind in _WITHOUT_FALLBACK and not self._is_checked and "uuid" not in map(module_of, _frames(it))
            if it is not error and (is_seen or is_lost):
                _notices.add("sandbox", kind)
        if self._is_installed and not any(it is error for _, it, _ in raised):
            for found in filter(None, map(_kind_of, chain)):
                _notices.add("sandbox", found)

    def _install(self, limit: _Limit, module: Any) -> None:
        if limit.error is AttributeError:
            module.__getattr__ = self._missing(limit, module.__name__, vars(module).get("__getattr__"))
            return
        for path in limit.names.split():
            around, _, name = path.rpartition(".")
            owner = getattr(module, around) if around else module
            if hasattr(owner, name):
                setattr(owner, name, self._refusing(limit, module.__name__, path))

    def _refusing(self, limit: _Limit, module: str, path: str) -> Callable[..., NoReturn]:
        def refuse(*_: object, **__: object) -> NoReturn:
            self._raise(limit, limit.words or f"{module}.{path.removesuffix('.__init__')}() is not available")

        refuse.__module__, refuse.__qualname__, refuse.__name__ = module, path, path.rpartition(".")[2]
        return refuse

    def _missing(self, limit: _Limit, module: str, otherwise: Callable[[str], Any] | None) -> Callable[[str], Any]:
        def find(name: str) -> Any:
            text = f"module {module!r} has no attribute {name!r}"
            if name in limit.names.split():
                self._raise(limit, text)
            if otherwise is None:
                raise AttributeError(text)
            return otherwise(name)

        return find

    def _raise(self, limit: _Limit, text: str) -> NoReturn:
        error = limit.error(f"{text}. {ADVICE[limit.kind]}")
        if len(self._raised) < _MAX_ERRORS and not is_importing():
            self._raised.append((limit.kind, error, is_own(sys._getframe(2))))
        raise error
