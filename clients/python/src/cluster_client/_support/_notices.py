"""The texts for the notices of calls (see `_device/_notices.py`), and warnings that name the line of a submission."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping
from typing import NamedTuple

from .._device import _environment, _facts, _filters, _fonts
from .._device._notices import MAX_NOTICES
from .._device._protocol import MAX_LOG_CHARACTERS
from .._device._sandbox import ADVICE
from .._errors import DeviceDiffers

# Turns the untrusted text of a notice into a sentence that follows the function's name, or None to ignore it.
Explain = Callable[[str], str | None]

#: Packages that submit calls for the program, whose line is more useful in a warning.
_SUBMITTERS = ("cluster_client", "joblib", "multiprocessing", "tqdm")


def _explain_version(text: str) -> str | None:
    """Explains an error about syntax, or about a name that this Python's standard library has."""
    version, _, feature = text.partition(" ")
    if feature != "syntax" and not _is_in_standard_library(feature):
        return None
    return f"uses {feature} of Python 3.{sys.version_info[1]}, which devices lack: they run {version[:8]} in a browser"


def _is_in_standard_library(name: str) -> bool:
    """Whether this Python has a module, a module's member or a class's attribute. The name is untrusted."""
    if name.partition(".")[0] not in sys.stdlib_module_names:
        return False
    if name in sys.stdlib_module_names or name in sys.modules:
        return True
    owner, _, member = name.rpartition(".")
    if owner in sys.modules:
        return member in getattr(sys.modules[owner], "__dict__", ())
    module, _, class_name = owner.rpartition(".")
    kind = getattr(sys.modules.get(module), "__dict__", {}).get(class_name)
    return isinstance(kind, type) and any(member in vars(base) for base in kind.__mro__)


def _explain_sandbox(kind: str) -> str | None:
    if kind not in ADVICE:
        return None
    return f"tried something that a browser cannot do. {ADVICE[kind]}"


#: A device reports each event that may change a call's result with a kind and a text. This maps a kind to the function
#: that turns the text into a message for the user. `ExactRequests` adds the kinds that need details of the submission.
KINDS: Mapping[str, Explain] = {
    "fact": _facts.REPORTS.get,
    "version": _explain_version,
    "font": _fonts.explain,
    "late variable": _environment.explain_late,
    "logs": lambda _: (
        f"logged more than {MAX_LOG_CHARACTERS >> 20} MiB, and the later records were dropped. "
        "Raise the logging level, or lower chunksize"
    ),
    "sandbox": _explain_sandbox,
    "setting": lambda text: f"ran without your {text}. Install the devices' version here, or use initializer=",
}


class Origin(NamedTuple):
    """The function of some calls, and the line that submitted them."""

    name: str
    file: str
    line: int
    module: str

    @classmethod
    def here(cls, name: str = "") -> Origin:
        """Returns the origin at the innermost stack frame outside this package."""
        frame = sys._getframe()
        while frame.f_back and str(frame.f_globals.get("__name__")).partition(".")[0] in _SUBMITTERS:
            frame = frame.f_back
        return cls(name, frame.f_code.co_filename, frame.f_lineno, str(frame.f_globals.get("__name__")))

    def warn(self, text: str) -> None:
        self.issue(DeviceDiffers(text))

    def issue(self, warning: Warning) -> None:
        _filters.insist(warning, self.file, self.line, self.module)


class Notices:
    """Gives each warning once for an `Origin`, and at most `MAX_NOTICES` of a kind."""

    def __init__(self) -> None:
        self._given: dict[tuple[Origin, str], dict[str, object]] = {}

    def warn(self, origin: Origin, kind: str, sentence: str) -> None:
        """Issues a warning, once for each origin and sentence."""
        given = self._given.setdefault((origin, kind), {})
        token = object()  # With `setdefault`, it tells which of several threads was the first.
        if len(given) >= MAX_NOTICES or given.setdefault(sentence, token) is not token:
            return
        try:
            origin.warn(f"{origin.name} {sentence}")
        except DeviceDiffers:
            del given[sentence]  # Later calls must fail too.
            raise
