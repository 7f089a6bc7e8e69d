"""A directory in the user's cache with the devices' versions, which hides those of the environment from one process."""

from __future__ import annotations

import contextlib
import hashlib
import importlib
import json
import os
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from collections.abc import Callable
from functools import partial, wraps
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path
from typing import Any

from ..._common._import_hooks import when_imported
from ..._errors import ClusterError
from ..._support._display import write_line
from ..._transport._settings import cache_directory
from ._installer import check_available, install_in_directory
from ._pins import Pins, requirements_of
from ._resolver import Offer


def directory_with(pins: Pins, constraints: Pins) -> Path:
    """Returns a directory for `sys.path` that has these versions, and installs them if no earlier run has."""
    interpreter = EXTENSION_SUFFIXES[0], sysconfig.get_platform()
    digest = hashlib.sha256(repr((interpreter, requirements_of(pins))).encode()).hexdigest()
    # Many tools, and this client, recognise a library by this name of its directory.
    directory = cache_directory() / "versions" / digest[:16] / "site-packages"
    if directory.is_dir():
        return directory
    check_available(pins)
    write_line(f"note: installing {', '.join(requirements_of(pins))} once, into {directory.parent}")
    try:
        _install_atomically(directory, pins, constraints)
    except OSError as error:
        raise ClusterError(f"Cannot install the devices' versions into {directory}: {error}") from None
    return directory


def put_first_on_path(directory: Path) -> None:
    """Makes this process and its children prefer a directory to the environment. The script's own stays ahead of it.

    `multiprocessing` passes `sys.path` on. Only further children of this interpreter get `PYTHONPATH`, because
    another environment's Python may not be able to load these packages.
    """
    sys.path.insert(1, str(directory))
    importlib.invalidate_caches()
    _pass_to_subprocesses(directory)
    for package in ("loky", "joblib.externals.loky"):
        when_imported(f"{package}.backend.process", partial(_pass_to_loky, directory))


def _with_directory(directory: Path, python_path: str | None) -> dict[str, str]:
    return {"PYTHONPATH": os.pathsep.join(filter(None, (str(directory), python_path)))}


def _pass_to_subprocesses(directory: Path) -> None:
    start: Callable[..., None] = subprocess.Popen.__init__

    @wraps(start)
    def start_with_directory(process: Any, args: Any, *others: Any, **named: Any) -> None:
        if isinstance(args, list | tuple) and args and shutil.which(os.fsdecode(args[0])) == sys.executable:
            variables = os.environ if named.get("env") is None else named["env"]
            named["env"] = {**variables, **_with_directory(directory, variables.get("PYTHONPATH"))}
        start(process, args, *others, **named)

    subprocess.Popen.__init__ = start_with_directory  # type: ignore[method-assign, assignment]


def _pass_to_loky(directory: Path, module: Any) -> None:
    """A process of loky imports joblib, and so NumPy, before it gets `sys.path`. It has `PYTHONPATH` until then."""
    start = module.LokyProcess.start

    def start_with_directory(process: Any) -> None:
        own = process.env.get("PYTHONPATH", os.environ.get("PYTHONPATH"))
        process.env = {**process.env, **_with_directory(directory, own)}
        process.python_path = _RestoredWhenUnpickled(own)
        start(process)

    module.LokyProcess.start = start_with_directory


class _RestoredWhenUnpickled:
    def __init__(self, python_path: str | None) -> None:
        self._python_path = python_path

    def __reduce__(self) -> tuple[Any, ...]:
        return _restore_python_path, (self._python_path,)


def _restore_python_path(value: str | None) -> None:
    if value is None:
        os.environ.pop("PYTHONPATH", None)
    else:
        os.environ["PYTHONPATH"] = value


def last_offer(server: str) -> Offer | None:
    """Returns the packages that `save_offer` has last saved for a server's URL."""
    try:
        return Offer(**json.loads(_offer_file(server).read_bytes()))
    except (OSError, TypeError, ValueError):  # The file is missing, or another run is writing it.
        return None


def save_offer(server: str, offer: Offer) -> None:
    file = _offer_file(server)
    with contextlib.suppress(OSError):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(json.dumps(offer._asdict()).encode())


def _offer_file(server: str) -> Path:
    return cache_directory() / "versions" / f"server-{hashlib.sha256(server.encode()).hexdigest()[:16]}.json"


def _install_atomically(directory: Path, pins: Pins, constraints: Pins) -> None:
    """No run may see a part of the packages, whether this one is interrupted or another starts at the same time."""
    directory.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="unfinished-", dir=directory.parent) as temporary:
        unfinished = Path(temporary, directory.name)
        install_in_directory(unfinished, pins, constraints)
        try:
            unfinished.rename(directory)
        except OSError:
            if not directory.is_dir():  # Otherwise another run has finished first.
                raise
