"""`python -m cluster_client run`: runs an unchanged script with its pools on the cluster."""

from __future__ import annotations

import argparse
import builtins
import functools
import os
import pkgutil
import re
import runpy
import shlex
import subprocess
import sys
import sysconfig
import time
import types
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import Any

from ... import _errors
from ..._api._device_versions import use_device_versions
from ..._cache._cache import Keeping
from ..._errors import ClusterError
from ..._packing._calls._environment import from_flags
from ..._packing._packages import _remedy
from ..._packing._pickling._loaded import remember
from ..._running._hybrid._options import excluding_option
from ..._support import IMPORTED_AT, _cores
from ..._support._display import write_line
from . import _block
from ._advice import Advisor
from ._core_queries import CoreQueries
from ._idle import IdleNote
from ._replacement import Replacement
from ._watchdog import Watchdog

_MAX_CPU_COUNT = 100_000
_MANY = {"action": "append"}
_NUMBER = {"type": int, "metavar": "N"}
_SWITCH = {"action": "store_true"}
_YES_OR_NO = {"action": argparse.BooleanOptionalAction}
#: The options, with their help and their arguments for `argparse`. Most are those of `ClusterExecutor`.
_OPTIONS: dict[str, tuple[str, dict[str, Any]]] = {
    "hybrid": ("computes on this machine too, and runs here whatever devices cannot (default: yes)", _YES_OR_NO),
    "compare": ("first compares devices with this machine (default: yes)", _YES_OR_NO),
    "local_workers": ("the size of a pool that the script gives none (default: all cores)", _NUMBER),
    "cpu_count": ("the number of cores that the script sees, while its pools keep to this machine's", _NUMBER),
    "device_versions": ("uses the devices' versions of the scientific packages and --packages in this run", _SWITCH),
    "accept": ("accepts the results despite each doubt whose text has these words", {**_MANY, "metavar": "WORDS"}),
    "resume": ("reuses the results of earlier runs with the same files, variables and packages", _SWITCH),
    "ignore_changes": ("resumes after an edit: reuses each call with the same code, globals and arguments", _SWITCH),
    "keep": ("keeps results on this machine for --resume (default: yes)", _YES_OR_NO),
    "share": ("a file or directory that calls read", {**_MANY, "metavar": "PATH"}),
    "outputs": ("a directory that calls write to", {**_MANY, "metavar": "DIRECTORY"}),
    "env": ("an environment variable to send, or sys.argv", {**_MANY, "metavar": "NAME[=VALUE]"}),
    "packages": ("a further requirement, wheel or module", {**_MANY, "metavar": "PACKAGE"}),
    "files": ("a file that devices get as /data/NAME", {**_MANY, "metavar": "NAME=PATH"}),
    "result_types": ("a further class that results may contain", {**_MANY, "metavar": "MODULE.CLASS"}),
    "initializer": ("runs in each interpreter of a pool that has none", {"metavar": "MODULE.FUNCTION"}),
    "max_workers": ("limits the calls in flight of each pool (default: all devices)", _NUMBER),
    "max_tasks_per_child": ("starts a new interpreter after this many calls", _NUMBER),
    "group": ("uses only the devices of this group", {}),
    "verify_on": ("has this group check the results", {"metavar": "GROUP"}),
    "purpose": ("tells volunteers what the script is for", {"metavar": "TEXT"}),
    "private": ("hides the jobs from read keys too", _SWITCH),
    "results": ("lets the group's devices return anything, and run code here", {"choices": ["pickle"]}),
    "redundancy": ("verifies results on other devices", {"choices": ["none", "adaptive", "quorum"]}),
    "quorum": ("the number of equal results that a quorum needs", _NUMBER),
    "check_rate": ("the fraction of results that adaptive redundancy checks", {"type": float}),
    "priority": ("the scheduling weight, 1 to 100", _NUMBER),
    "timeout_ms": ("the time limit of a call", _NUMBER),
    "seed": ("the seed of the devices' random numbers", {}),
    "speculation": ("copies slow calls to idle devices", _YES_OR_NO),
    "progress": ("shows a bar for each map", _SWITCH),
    "retry_seconds": ("gives up on a server that has been away this long (default: never)", {"type": float}),
    "url": ("the server (default: that of ClusterExecutor())", {}),
    "key": ("its API key (default: CLIENT_API_KEY, or that of `cluster login`)", {}),
}
_KEYWORD = re.compile(
    rf"""(?<![\w/'-])({"|".join(_OPTIONS)})=(\[[^\]]*\]|"[^"]*"|'[^']*'|True\b|False\b|…|(?![^\s.,:]))"""
)
#: A suggested command, whose script may have arguments that look like keywords.
_SUGGESTED_COMMAND = re.compile(r"(-m cluster_client run .*)")
_join = subprocess.list2cmdline if os.name == "nt" else shlex.join


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.usage = "%(prog)s [OPTIONS] (SCRIPT | -m MODULE) [ARGS]"
    for name, (text, details) in _OPTIONS.items():
        if details.get("action") == "append":
            text += " (repeatable)"
        parser.add_argument(_flag(name), help=text, default=None, **details)
    parser.add_argument("-m", dest="is_module", action="store_true", help="runs a module, as python -m does")
    parser.add_argument("program", nargs=argparse.REMAINDER, metavar="SCRIPT", help="the script, and its arguments")


def _flag(name: str) -> str:
    return f"--{name.replace('_', '-')}"


def _switch(name: str, *, is_on: bool) -> str:
    if is_on:
        return _flag(name)
    return _flag(f"no_{name}")


def _as_flags(advice: str) -> str:
    """Rewrites `env=["A", "B"]` as `--env A --env B`."""

    def flags(found: re.Match[str]) -> str:
        if found[2] in ("True", "False"):
            return _switch(found[1], is_on=found[2] == "True")
        values = (it.strip("\"' ") for it in found[2].strip("[]").split(","))
        return " ".join(f"{_flag(found[1])} {it}".strip() for it in values)

    parts = _SUGGESTED_COMMAND.split(advice)
    parts[::2] = [_KEYWORD.sub(flags, prose) for prose in parts[::2]]
    return "".join(parts)


def run(given: argparse.Namespace) -> int:
    """Runs the program as Python would. Raises `ClusterError` if it cannot start."""
    sys.argv[:] = given.program[given.program[:1] == ["--"] :]
    if not sys.argv:
        raise ClusterError("Name a script, or a module after -m")
    name = sys.argv[0]
    path = Path(sys.argv[0]).absolute()
    command = None if given.is_module else _console_script(name)
    if not (given.is_module or command or path.exists()):
        raise ClusterError(f"The script {name} does not exist. Options take one value each, and come before it")
    is_file = not (given.is_module or command) and pkgutil.get_importer(str(path)) is None
    has_cwd = not getattr(sys.flags, "safe_path", sys.flags.isolated)
    if not given.is_module:
        if has_cwd:
            del sys.path[0]
        if command:
            sys.path.insert(0, sysconfig.get_path("scripts"))
        elif not is_file:
            sys.path.insert(0, str(path))
        elif has_cwd:
            sys.path.insert(0, str(path.resolve().parent))
    home = str(Path(__file__).parents[3])
    if home not in sys.path:  # The processes of the script's pools import us too.
        sys.path.append(home)
    # Register the script as `__mp_main__` too. Child processes that `multiprocessing` starts with `spawn` or
    # `forkserver` use that name for it, so their pickled results refer to the script's classes by it.
    main = sys.modules["__main__"] = sys.modules["__mp_main__"] = types.ModuleType("__main__")
    vars(main)["__builtins__"] = builtins
    _errors.ADVICE_FILTERS.append(_as_flags)
    start_seconds = time.monotonic() - IMPORTED_AT
    if given.device_versions:
        use_device_versions(given.packages or (), url=given.url, key=given.key)
    try:
        replacement = _block.begin(_options(given))
    except (AttributeError, ImportError, OSError, TypeError, ValueError) as error:
        raise ClusterError(_as_flags(str(error))) from None
    if given.cpu_count:
        _cores.report(given.cpu_count, given.local_workers or getattr(os, "process_cpu_count", os.cpu_count)() or 1)
    replacement.advisor = Advisor(replacement.options, functools.partial(_command, given), CoreQueries())
    _remedy.command_with_device_versions = replacement.advisor.command_with_device_versions
    if replacement.context.cache:
        replacement.context.cache.command_to_ignore = _command(given, {"resume": True, "ignore_changes": True})
    if replacement.context.hybrid_run:
        replacement.context.hybrid_run.count_start(start_seconds)
    IdleNote(replacement, name)
    watchdog = None if replacement.is_hybrid else Watchdog()
    if not given.is_module and (has_cwd or not is_file):
        _forget_shadowed_modules(sys.path[0])
    try:
        if command:
            sys.exit(pkgutil.resolve_name(command)())
        elif is_file:
            main.__file__ = str(path)
            main.__loader__ = SourceFileLoader("__main__", str(path))
            remember(str(path))
            exec(compile(path.read_bytes(), path, "exec", dont_inherit=True), vars(main))
        else:  # Unlike the public functions, this leaves the module in place for calls that end at exit.
            module = name if given.is_module else "__main__"
            vars(runpy)["_run_module_as_main"](module, given.is_module)
    except (KeyboardInterrupt, SystemExit) as end:
        if getattr(end, "code", 1) not in (0, None) and not (watchdog and watchdog.has_interrupted):
            _note_kept_results(replacement, given)
            raise
    except Exception as error:
        _note_kept_results(replacement, given)
        below = error.__traceback__ and error.__traceback__.tb_next
        sys.last_value = BaseException.with_traceback(error, below)
        sys.excepthook(type(error), error, below)
        # Before Python 3.11, tracebacks omit an exception's `__notes__`, where this package puts its advice.
        if sys.version_info < (3, 11):
            sys.stderr.writelines(f"{note}\n" for note in vars(error).get("__notes__", ()))
        return 1
    status = watchdog.exit_status() if watchdog else 0
    if status:
        _note_kept_results(replacement, given)
    return status


def _console_script(name: str) -> str | None:
    """Returns the function of an installed command as `MODULE:NAME`, unless `name` is a path that Python can run."""
    if Path(name).is_file() or Path(name, "__main__.py").is_file():
        return None
    from importlib.metadata import entry_points  # Scripts start sooner without it.

    return next((f"{it.module}:{it.attr}" for it in entry_points(group="console_scripts", name=name)), None)


def _flags(options: dict[str, Any]) -> list[str]:
    flags = []
    for name, value in ((name, options[name]) for name in _OPTIONS):
        if isinstance(value, bool):
            flags.append(_switch(name, is_on=value))
        elif name == "key" and value is not None:
            flags += [_flag(name), "KEY"]
        elif isinstance(value, list):
            flags += [word for it in value for word in (_flag(name), str(it))]
        elif value is not None:
            flags += [_flag(name), str(value)]
    return flags


def _command(given: argparse.Namespace, added: dict[str, Any]) -> str:
    """Returns this run's command line with further options. A list extends the values that were given."""
    options = vars(given).copy()
    for name, value in added.items():
        if isinstance(value, list):
            value = [*dict.fromkeys((*(options[name] or ()), *value))]
        options[name] = value
    program = given.program
    if given.is_module:
        program = ["-m", *program]
    return _join([sys.orig_argv[0], "-m", "cluster_client", "run", *_flags(options), *program])


def _note_kept_results(replacement: Replacement, given: argparse.Namespace) -> None:
    cache = replacement.context.cache
    if cache is None or replacement.process != os.getpid():
        return
    cache.store.collect()
    flags = _join(["--resume", *_flags(vars(given) | {"resume": None})])
    count = cache.store.kept_calls
    if count:
        results = "1 result is" if count == 1 else f"{count:,} results are"
        advice = f"Run the script again with `run {flags}` to compute only what is missing"
        command = _command(given, {"resume": True})
        lines = [f"note: {results} kept. {advice}:", f"  {command}"]
        if not given.ignore_changes:
            lines.append("If you repair the script first, and that affects no call, add --ignore-changes")
        write_line("\n".join(lines))


def _forget_shadowed_modules(directory: str) -> None:
    """Removes a standard module from `sys.modules` if the script's directory has a module of the same name.

    The script then imports its own module, as it would if plain `python` had started it.
    """
    standard = Path(sysconfig.get_path("stdlib"))
    for found in pkgutil.iter_modules([directory]):
        origin = getattr(getattr(sys.modules.get(found.name), "__spec__", None), "origin", None)
        if found.name in sys.stdlib_module_names and origin and Path(origin).is_relative_to(standard):
            for name in [name for name in sys.modules if name.partition(".")[0] == found.name]:
                del sys.modules[name]
            note = f"{found.name} in {directory} has the name of a standard module, which devices import in its place"
            sys.stderr.write(f"note: {note}. Rename it if calls use it\n")


def _options(given: argparse.Namespace) -> dict[str, Any]:
    readers: dict[str, Any] = {
        "env": from_flags,
        "files": lambda texts: {it.partition("=")[0]: Path(it.split("=", 1)[-1]).absolute() for it in texts},
        "result_types": lambda names: [*map(pkgutil.resolve_name, names)],
        "initializer": pkgutil.resolve_name,
    }
    options = {name: it for name, it in vars(given).items() if name in _OPTIONS and it is not None}
    options.pop("device_versions", None)
    _errors.ACCEPTED_DOUBTS[:] = map(_errors.words_of, options.pop("accept", ()))
    if not all(_errors.ACCEPTED_DOUBTS):
        raise ValueError("--accept takes some words of a doubt, such as --accept 'read the name of the machine'")
    if not 1 <= options.pop("cpu_count", 1) <= _MAX_CPU_COUNT:
        raise ValueError(f"--cpu-count must be between 1 and {_MAX_CPU_COUNT:,}")
    if options.get("ignore_changes"):
        options["resume"] = True
    if options.pop("keep", True):
        options.setdefault("resume", Keeping.ONLY)
    elif "resume" in options:
        raise ValueError("--resume keeps results too, so it cannot be combined with --no-keep")
    for name in options.keys() & readers.keys():
        options[name] = readers[name](options[name])
    if "hybrid" not in options:
        excluding = excluding_option(options, is_replacing=True)
        options["hybrid"] = excluding is None
        if excluding:
            option = "--env NAME=VALUE" if excluding == "env" else _flag(excluding)
            write_line(f"note: {option} implies --no-hybrid, so calls run only on devices")
    return options
