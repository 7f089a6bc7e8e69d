"""The texts for the notices of calls (see `_common/_notices.py`), and warnings that name the line of a submission."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping
from typing import NamedTuple

from .._common import _filters, _freetype
from .._common._advice import ADVICE
from .._common._notices import MAX_NOTICES
from .._common._protocol import ARGUMENTS, MAX_LOG_CHARACTERS
from .._errors import DeviceDiffers

# Turns the untrusted text of a notice into a sentence that follows the function's name, or None to ignore it.
Explain = Callable[[str], str | None]

#: Packages that submit calls for the program, whose line is more useful in a warning.
_SUBMITTERS = ("cluster_client", "joblib", "multiprocessing", "tqdm")
#: The sentence for each text of a `fact` notice.
_FACTS = {
    "arguments": f'read sys.argv, which may hold secrets and was not sent. Pass env=["{ARGUMENTS}"]',
    "process": "read its process id or name, which is the same on all devices with redundancy. Pass an id instead",
    "number": "read the number of its worker process, which is 1 on all devices. Use os.getpid(), or pass a number",
    "machine": "read the name of the machine or user, which devices do not have. Pass it as an argument",
    "program": "looked for a program, but devices have none. Look for it here, and pass the answer as an argument",
    "locale": "used a locale, but devices have only C. Return plain values, and format or sort them here",
    "path": "used a path that Windows treats specially, such as 'a.', 'aux' or 'D:a', but devices do not. Respell it",
    "integer": "exceeded the 32 bits of a C long, the integer of libraries on devices. Convert with .astype(int) first",
    "random": "exceeded the 32 bits of np.random on devices. Use np.random.default_rng(), which draws int64",
    "index": "passed int64 as indices or counts, which have 32 bits on devices. Convert them with .astype(np.int32)",
    "size": "used a length above 2**31 - 1, the limit on devices with their 32 bits. Divide the range or the data",
    "build": "ran with an unknown build of numpy, in which an overflow of its 32-bit default integer goes unreported. "
    "Use the server's numpy",
}


def _explain_version(text: str) -> str | None:
    """Explains an error about syntax, or about a name that this Python's standard library has."""
    version, _, feature = text.partition(" ")
    if feature == "syntax":
        return f"uses syntax of Python 3.{sys.version_info[1]}, which devices lack: they run {version[:8]} in a browser"
    if _is_in_standard_library(feature):
        cause = f"in a browser, their Python {version[:8]} has only a part of the standard library"
        return f"uses {feature}, which devices lack: {cause}"
    return None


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


def _explain_font(text: str) -> str | None:
    """Returns the warning for a `font` notice, or None if FreeType's version here is equal or unknown."""
    library, _, there = text.partition(" ")
    if library not in _freetype.LIBRARIES or (here := _freetype.version_of(library)) in (None, there):
        return None
    return (
        f"drew text with FreeType {there[:20]}, and your {library} has FreeType {here}, so the pixels and sizes of "
        "text may differ slightly. For identical pictures, draw all of them on devices or all of them here"
    )


def _explain_late_variable(text: str) -> str:
    package, _, name = text.partition(" ")
    return (
        f"or its initializer changed the environment variable {name}, but devices had already imported {package}, "
        f'which reads that variable when it is imported. Pass env={{"{name}": "VALUE"}} instead'
    )


def _explain_sandbox(kind: str) -> str | None:
    if kind not in ADVICE:
        return None
    return f"tried something that a browser cannot do. {ADVICE[kind]}"


#: A device reports each event that may change a call's result with a kind and a text. This maps a kind to the function
#: that turns the text into a message for the user. `ExactRequests` adds the kinds that need details of the submission.
KINDS: Mapping[str, Explain] = {
    "fact": _FACTS.get,
    "version": _explain_version,
    "font": _explain_font,
    "late variable": _explain_late_variable,
    "logs": lambda _: (
        f"logged more than {MAX_LOG_CHARACTERS >> 20} MiB, and the later records were dropped. "
        "Raise the logging level, or lower chunksize"
    ),
    "sandbox": _explain_sandbox,
    "statement": lambda text: f"ran after a device had tried to repeat {text}. Make that setting in an initializer",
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
