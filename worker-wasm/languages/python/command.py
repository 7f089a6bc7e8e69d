"""A script that runs as a command. Each item is a process of its own, which `command.js` starts from an image."""

import ast
import builtins
import json
import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any, NoReturn, Protocol

from . import adapter, doubts, imports, overflow, preloads, seeding, shutdown, streams

SETTINGS = Path(imports.DATA, '.cluster/command.json')

_input = builtins.input
_exit_at_once = os._exit
_DEFINITIONS = (ast.Import, ast.ImportFrom, ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)


class Host(preloads.Host, Protocol):
    """The functions that `command.js` provides."""

    def item(self) -> str: ...
    def has_open_files(self) -> bool: ...
    def report(self, ending: str, /) -> None: ...


class Command:
    """Runs a script as `python SCRIPT ARGUMENTS` would. `begin`, `preload` and `seal` prepare the image."""

    wants_job = False
    host: Host
    preloads: preloads.Preloads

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
        self._image_has_finalizers = False

    def begin(self, host: Host) -> None:
        """Gives the interpreter what all items' processes start with."""
        self.host, self.preloads = host, preloads.Preloads(host, give_up=lambda: self._exit(1))
        sys.stdin = _standard_stream(0, 'r', 'stdin', errors='surrogateescape')
        sys.stdout = _standard_stream(1, 'w', 'stdout', errors='surrogateescape')
        sys.stderr = _standard_stream(2, 'w', 'stderr', errors='backslashreplace', buffering=1)
        vars(sys).update(__stdin__=sys.stdin, __stdout__=sys.stdout, __stderr__=sys.stderr)
        streams.redirect()
        sys.path[:] = self._import_path()
        sys.argv[:] = [self.name]
        sys.excepthook = sys.__excepthook__
        builtins.input = _input
        os._exit = self._exit
        os.environ.update(self.variables)
        os.chdir(self.directory)

    def can_preload(self, key: str) -> bool:
        return self.preloads.can_add(key)

    def preload(self, key: str, uploaded: str, drawn_bytes: Callable[[], int], clock_reads: Callable[[], int]) -> bool:
        is_plain = self.preloads.add(key, uploaded, drawn_bytes, clock_reads)
        return shutdown.flush_standard_streams() and is_plain

    def seal(self) -> int:
        """Returns the address of the callable that runs an item."""
        self.preloads.hide()
        self._image_has_finalizers = shutdown.freeze()
        return id(self)

    def __call__(self, *_: object) -> None:
        """Runs the item up to the point where CPython destroys its objects."""
        arguments, seed = json.loads(self.host.item())
        sys.argv += arguments
        seeding.reseed(seed)
        streams.repeat_early_lines()
        shutdown.begin()
        try:
            with overflow.Guard():
                code = shutdown.exit_code(self._run_script)
                shutdown.run_exit_handlers()
        except BaseException as error:
            self._report(failure=adapter.explain(error, is_compiled=True))
            return
        has_flushed = shutdown.flush_standard_streams()
        has_finalizers = self._image_has_finalizers or self.host.has_open_files() or shutdown.item_has_finalizers()
        self._report(exit=code if has_flushed else shutdown.FLUSH_FAILED, hasFinalizers=has_finalizers)
        if has_finalizers:
            self.preloads.close()
            shutdown.prepare_finalization()

    def _run_script(self) -> None:
        exec(self.code, adapter.module_of('__main__', __file__=self.path, __cached__=None, __builtins__=builtins))

    def _exit(self, status: int) -> NoReturn:
        self._report(exit=status & 0xFF, hasExited=True)
        _exit_at_once(status)

    def _report(self, **ending: object) -> None:
        """Sends the `Ending` of `command.js`."""
        doubts.check_numpy()
        ending['imports'] = self.preloads.made
        ending['hasUsedJavaScript'] = 'js' in sys.modules
        self.host.report(json.dumps(ending))

    def _import_path(self) -> list[str]:
        """Has the script's directory only if `--file` has put modules there."""
        directory = Path(self.path).parent
        modules = (Path(it) for it in self.shared if it.endswith('.py') and it != self.path)
        has_modules = any(directory in it.parents for it in modules)
        libraries = [it for it in sys.path if it not in ('', imports.DATA)]
        return [imports.DATA, str(directory), *libraries] if has_modules else [imports.DATA, *libraries]


def _standard_stream(descriptor: int, mode: str, name: str, **options: Any) -> Any:
    """Opens it as CPython does on Linux, in the C locale: no byte is translated or refused."""
    stream: Any = open(descriptor, mode, encoding='utf-8', newline='\n', closefd=False, **options)  # noqa: SIM115
    stream.buffer.raw.name = f'<{name}>'
    return stream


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
