"""A script that runs as a command, once for each item. `command.js` provides its files and standard streams."""

import ast
import atexit
import builtins
import contextlib
import contextvars
import gc
import json
import os
import sys
import traceback
import warnings
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from . import adapter, imports, streams

SETTINGS = Path(imports.DATA, '.cluster/command.json')

_input = builtins.input
_DEFINITIONS = (ast.Import, ast.ImportFrom, ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)


class Command:
    """Runs a script as `python SCRIPT ARGUMENTS` would. Only imported libraries stay loaded between runs."""

    wants_job = False

    def __init__(self, source: str) -> None:
        settings = json.loads(SETTINGS.read_bytes())
        self.name: str = settings['argv0']
        self.directory: str = settings['cwd']
        self.variables: dict[str, str] = settings['env']
        self.shared: list[str] = list(json.loads(SETTINGS.with_name('paths.json').read_bytes()))
        tree = ast.parse(source, adapter.FILE)
        if _only_defines(tree):
            advice = 'Pass its data with --input, and values with --arg'
            raise TypeError(f'{self.name} only defines functions, and so takes no command line. {advice}')
        self.path = os.path.normpath(Path(self.directory, self.name))
        self.code = compile(tree, self.path, 'exec', dont_inherit=True)

    def __call__(self, _known: object, arguments: list[str], *_: object) -> dict[str, Any]:
        finders, modules = set(sys.path_importer_cache), set(sys.modules)
        with self._process(arguments), _exit_handlers() as handlers:
            names = adapter.module_of('__main__', __file__=self.path)
            # NumPy keeps its options in the context.
            code = contextvars.copy_context().run(_exit_code, lambda: exec(self.code, names))
            while handlers:
                _exit_code(handlers.pop())
            _reset_libraries()
            for name in [it for it in sys.modules.keys() - modules - {'__main__'} if _is_own(it)]:
                del sys.modules[name]
            # Files that the script has left open are flushed when they are collected.
            names.clear()
            gc.collect()
            searched = {it: os.path.normpath(Path(self.directory, it)) for it in sys.path_importer_cache}
        for key, path in searched.items():
            if key not in finders and not path.startswith(imports.SITE):
                del sys.path_importer_cache[key]
        return {'exit': code, 'searched': list(searched.values())}

    def _import_path(self) -> list[str]:
        """Has the script's directory only if `--file` has put modules there, because a search hides other listings."""
        directory = Path(self.path).parent
        modules = (Path(it) for it in self.shared if it.endswith('.py') and it != self.path)
        has_modules = any(directory in it.parents for it in modules)
        libraries = [it for it in sys.path if it not in ('', imports.DATA)]
        return [imports.DATA, str(directory), *libraries] if has_modules else [imports.DATA, *libraries]

    @contextlib.contextmanager
    def _process(self, arguments: list[str]) -> Iterator[None]:
        """Gives the script the state of a new process, and restores the interpreter's afterwards."""
        variables, directory, limit = dict(os.environ), Path.cwd(), sys.getrecursionlimit()
        opened = {
            'stdin': open(0, encoding='utf-8', closefd=False),  # noqa: SIM115
            'stdout': open(1, 'w', encoding='utf-8', closefd=False),  # noqa: SIM115
            'stderr': open(2, 'w', 1, encoding='utf-8', errors='backslashreplace', closefd=False),  # noqa: SIM115
        }
        members = {'argv': [self.name, *arguments], 'path': self._import_path(), **opened}
        members |= {f'__{name}__': stream for name, stream in opened.items()}
        with contextlib.ExitStack() as stack:
            stack.enter_context(_replaced(sys, **members))
            stack.enter_context(_replaced(builtins, input=_input))
            stack.enter_context(warnings.catch_warnings())
            # Libraries that were imported earlier hold these streams.
            for held, name in zip(streams.OUTPUT, ('stdout', 'stderr'), strict=True):
                stack.enter_context(_replaced(held, emit=partial(print, file=opened[name])))
            os.environ.update(self.variables)
            os.chdir(self.directory)
            # The collection after the run then skips the objects of libraries.
            gc.freeze()
            try:
                yield
            finally:
                streams.finish(*streams.OUTPUT)
                for stream in opened.values():
                    with contextlib.suppress(OSError, ValueError):
                        stream.flush()
                gc.unfreeze()
                os.chdir(directory)
                os.environ.clear()
                os.environ.update(variables)
                sys.setrecursionlimit(limit)


def _is_own(name: str) -> bool:
    """Tells whether a loaded module came from the user's files."""
    file = getattr(sys.modules[name], '__dict__', {}).get('__file__')
    return name in imports.own_modules or (isinstance(file, str) and not file.startswith('/lib/'))


def _only_defines(tree: ast.Module) -> bool:
    """Tells whether a file has functions, and nothing that could call them."""
    functions = {it.name for it in tree.body if isinstance(it, ast.FunctionDef)}
    others = [it for it in tree.body if not isinstance(it, _DEFINITIONS)]
    is_passive = all(
        isinstance(it, ast.Assign | ast.AnnAssign) or (isinstance(it, ast.Expr) and isinstance(it.value, ast.Constant))
        for it in others
    )
    used = {it.id for statement in others for it in ast.walk(statement) if isinstance(it, ast.Name)}
    return bool(functions) and is_passive and not used & functions


@contextlib.contextmanager
def _replaced(owner: object, **members: object) -> Iterator[None]:
    originals = {name: getattr(owner, name) for name in members}
    vars(owner).update(members)
    try:
        yield
    finally:
        vars(owner).update(originals)


@contextlib.contextmanager
def _exit_handlers() -> Iterator[list[partial[object]]]:
    """Collects what the script and its own modules register with `atexit`. Libraries outlive the run."""
    handlers: list[partial[object]] = []
    register_for_good, unregister_for_good = atexit.register, atexit.unregister

    def register(function: Callable[..., object], /, *arguments: object, **keywords: object) -> object:
        if sys._getframe(1).f_globals.get('__name__') not in {'__main__', *imports.own_modules}:
            return register_for_good(function, *arguments, **keywords)
        handlers.append(partial(function, *arguments, **keywords))
        return function

    def unregister(function: Callable[..., object]) -> None:
        handlers[:] = [it for it in handlers if it.func != function]
        unregister_for_good(function)

    with _replaced(atexit, register=register, unregister=unregister):
        yield handlers


def _exit_code(run: Callable[[], object]) -> int:
    """Calls `run`, and reports its end as the interpreter does."""
    try:
        run()
    except SystemExit as end:
        if end.code is None or isinstance(end.code, int):
            return (end.code or 0) & 0xFF
        sys.stderr.write(f'{end.code}\n')
        return 1
    except MemoryError:
        raise  # Another device may have enough.
    except BaseException as error:
        frames = error.__traceback__
        while frames and frames.tb_frame.f_globals is globals():
            frames = frames.tb_next
        traceback.print_exception(error.with_traceback(frames))
        return 1
    return 0


def _reset_libraries() -> None:
    """Undoes the settings that scripts usually make once, and that would reach the next run."""
    if logging := sys.modules.get('logging'):
        loggers = [logging.root, *logging.root.manager.loggerDict.values()]
        for logger in (it for it in loggers if isinstance(it, logging.Logger)):
            for handler in [it for it in logger.handlers if isinstance(it, logging.StreamHandler)]:
                logger.removeHandler(handler)
                handler.close()
        logging.root.setLevel(logging.WARNING)
        logging.disable(logging.NOTSET)
    if pyplot := sys.modules.get('matplotlib.pyplot'):
        pyplot.close('all')
        pyplot.rcdefaults()
    if pandas := sys.modules.get('pandas._config.config'):
        # `reset_option('all')` would warn of each deprecated option, and import Matplotlib.
        for key, option in pandas._registered_options.items():
            options, name = pandas._get_root(key)
            if options[name] != option.defval:
                with warnings.catch_warnings(action='ignore'):
                    pandas.set_option(key, option.defval)
    if fileinput := sys.modules.get('fileinput'):
        fileinput.close()
    if decimal := sys.modules.get('decimal'):
        decimal.setcontext(decimal.DefaultContext)
