"""Bytecode for the server's wheels, compiled without running any of their code, and for the Python client's modules."""

import importlib.util
import marshal
import re
import warnings
from collections.abc import Callable, Iterable
from pathlib import Path
from types import CodeType
from typing import Any

from .imports import SITE, imported_by, with_parents

# A hash-based file that is not checked against its source (PEP 552).
_HEADER = importlib.util.MAGIC_NUMBER + (1).to_bytes(4, 'little') + bytes(8)
# Blocks whose imports do not run with the module.
_DEFERRED = re.compile(r'\n( *+)(?:def |if (?:\w+\.)?TYPE_CHECKING|if __name__).*+(?:\n\1[ )].*+|\n(?=\n))*+')
_LAZY_NUMPY = [f'numpy.{name}' for name in ('char', 'ctypeslib', 'f2py', 'fft', 'random', 'rec', 'strings', 'testing')]
#: Imports that no source shows, by the end of the importing module's name.
_UNSEEN = {
    # SciPy's and scikit-learn's copies of this module load all of NumPy's lazy submodules.
    'array_api_compat.numpy': [*_LAZY_NUMPY, '{}.fft'],
    'numpy._core': ['numpy._core._exceptions', 'numpy.dtypes'],
    'scipy.sparse.csgraph': ['{}._validation'],
}


def compile_reachable(
    names: Iterable[str], sources: Iterable[str], read: Callable[[str], Any], keep: Callable[[str, bytes], None]
) -> None:
    """Compiles the modules `names` and those that importing them would load.

    `sources` are the paths below site-packages that have no bytecode yet, and those of Cython's sources, which show
    what extension modules import. `read` returns one as a JavaScript buffer, and `keep` takes its `.pyc` file, which is
    empty if it does not compile. Going through the file system would be slower, and leave each source in memory.
    """
    missing: dict[str, list[str]] = {}
    for path in sources:
        missing.setdefault(path.rpartition('.')[0].removesuffix('/__init__').replace('/', '.'), []).append(path)
    pending = [parent for name in names for parent in with_parents(name)]
    with warnings.catch_warnings(action='ignore'):
        for name in pending:
            for path in missing.pop(name, ()):
                source = read(path).to_bytes()
                text = source.decode(errors='replace')
                if path.endswith('.py'):
                    keep(path, _pyc(source, path))
                else:
                    text = text.replace('cimport', 'import')
                pending += imported_by(_DEFERRED.sub('', text), path.rpartition('/')[0].replace('/', '.'))
                pending += [it.format(name) for end, unseen in _UNSEEN.items() if name.endswith(end) for it in unseen]


def _pyc(source: bytes, path: str) -> bytes:
    try:
        return _HEADER + marshal.dumps(compile(source, f'{SITE}/{path}', 'exec', dont_inherit=True))
    except (SyntaxError, ValueError):
        return b''


def compile_for_client(source: str, name: str) -> bytes:
    """Returns the file that `prepare.mjs` ships for a module of the Python client: its source's hash, and its code."""
    return importlib.util.source_hash(source.encode()) + marshal.dumps(_compiled(source, name))


def client_code(source: str, name: str) -> CodeType:
    """Returns the code of a module that the Python client has sent. That of another release is compiled here."""
    shipped = Path(__file__).with_name(f'{name}.pyc')
    content = shipped.read_bytes() if shipped.is_file() else b''
    source_hash = importlib.util.source_hash(source.encode())
    if not content.startswith(source_hash):
        return _compiled(source, name)
    code: CodeType = marshal.loads(content.removeprefix(source_hash))
    return code


def _compiled(source: str, name: str) -> CodeType:
    return compile(source, f'<{name}>', 'exec', dont_inherit=True)
