"""Explains the accesses of calls that went differently than they would have on the caller's machine.

A device chooses the paths in its report, so they are not looked up here: that could mount a drive or connect to another
machine. They are compared with the listings of directories that the caller has named.
"""

from __future__ import annotations

import re
import stat
from collections import ChainMap
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from ..._common._protocol import DEVICE_HOME
from ._outputs import Outputs, risks
from ._paths import Root, home, names_below, on_device, shown
from ._snapshot import Directory

_SHARE = "To let devices read it, name it or its directory in share="
_OUTPUTS = "To get it, name its directory in outputs="
# The message for each kind of event. The function's name is put before it.
_TEXTS = {
    "open": "tried to open {}, which devices do not have. " + _SHARE,
    "stat": "looked for {}, which devices do not have. " + _SHARE,
    "list": "listed {}, whose files devices do not have. To let devices read them, name it in share=",
    "write": "tried to create {} in a directory that devices do not have. " + _OUTPUTS,
    "remove": "tried to remove {}, which devices do not have. Remove it on this machine: share= only sends copies",
    "removed": "removed or renamed {} on a device, which leaves your file as it is. Do that on this machine",
    "left": "wrote {} on a device, where it is lost. " + _OUTPUTS + ". Use tempfile if it is only for this call",
    "directory": "made the directory {} on a device, where it is lost. Make it on this machine, or name it in outputs=",
    "link": "made the link {}, which outputs= does not take. Write a copy instead",
    "discarded": "wrote {}, which is discarded: outputs= only gets the files of calls that succeed",
    "stale": "found {}, which an earlier call has left on the same device, and which other devices lack. "
    "Make it in initializer=, or pass it on with outputs= and share=",
    "special": "used {}, which Windows refuses or treats specially, but devices do not. Choose an ordinary name",
    "full": "looked for more missing files than can be checked. Divide the work among more calls",
    "cwd": "asked for the working directory, which is {} on devices. With share= or outputs= it is the same as here",
}
_HIDDEN = ". Hidden files have to be named themselves"
_ALSO_OUTPUTS = ". If calls write files too, name their directory in outputs="
_ALSO_SHARE = ". If calls read your files too, name them in share="
#: A call ends at its first error, and so hides the accesses that would follow.
_LIKELY_NEXT = {"open": _ALSO_OUTPUTS, "list": _ALSO_OUTPUTS, "stat": _ALSO_OUTPUTS, "write": _ALSO_SHARE}
_APPENDED = ". Calls cannot append to the same file: use one file for each call, or return the data"
_OWN_DIRECTORY = (
    "Devices may not write to its directory, which {}. To get it, write it to a directory of its own and name that in "
    "outputs=, or, for a relative path, start in an empty directory with outputs='.' as the option"
)
# Events that are not reported if this machine lacks the path too.
_MISSES = ("open", "stat", "list", "remove")
_MAX_LISTINGS = 64
_MAX_NAMED_PATHS = 3


@dataclass
class _Finding:
    """The events of one kind."""

    #: The local directory of the first path, if the caller has named it.
    parent: Path | None
    paths: list[str] = field(default_factory=list)


class Explainer:
    """Builds the messages about file accesses for one executor. Thread-safe."""

    def __init__(self, outputs: Outputs, roots: Sequence[Path]) -> None:
        """`roots` are those of `share` and `outputs`. Without any, devices have a working directory of their own."""
        self._outputs = outputs
        self._is_shared = bool(roots)
        self._anchors = {on_device(it): it for root in (home(), *roots) for it in (root, root.parent)}
        self._listings: dict[Path, tuple[Directory, set[str]]] = {}

    def sentences(
        self, events: Sequence[tuple[str, str]], cwd: Path, anchors: Sequence[Path]
    ) -> Iterator[tuple[str, str]]:
        """One sentence for each kind of event, with its first paths. `anchors` are paths that the caller chose."""
        by_device = ChainMap({on_device(it): it for it in anchors}, self._anchors)
        appended = {path for kind, path in events if kind == "append"}
        findings: dict[str, _Finding] = {}
        appending_kinds = set()
        for kind, path in events:
            if kind not in _TEXTS or (kind in findings and len(findings[kind].paths) > _MAX_NAMED_PATHS):
                continue
            if kind in ("write", "left") and path in appended:
                appending_kinds.add(kind)
            name, candidates = self._meanings(kind, path, cwd)
            if kind in _MISSES and all(self._is_absent(kind, it, by_device) for it in candidates):
                continue
            parent = by_device.get(candidates[0].rpartition("/")[0])
            if kind == "directory" and parent and self._has_entry(parent, candidates[0].rpartition("/")[2]):
                continue
            findings.setdefault(kind, _Finding(parent)).paths.append(name)
        for kind, finding in findings.items():
            text = self._sentence(kind, finding, cwd)
            if kind in appending_kinds:
                text += _APPENDED
            if not self._is_shared and len(findings) == 1:
                text += _LIKELY_NEXT.get(kind, "")
            yield kind, text

    def _meanings(self, kind: str, path: str, cwd: Path) -> tuple[str, list[str]]:
        """Returns the name of a device's path in messages, and the paths that it may stand for on this machine."""
        names = names_below(path, DEVICE_HOME)
        if names is not None and not self._is_shared and kind != "cwd":
            # The device's home stands for both the working directory and the caller's home.
            if not names:
                return ".", [on_device(cwd)]
            relative = "/".join(names) or "."
            return relative, [on_device(cwd / relative), on_device(home() / relative)]
        # On Windows, `/data` would be on the current drive. Longer paths may be those of network shares.
        if re.fullmatch(r"/\w+", path):
            return path, [on_device(cwd / path)]
        return path, [path]

    def _sentence(self, kind: str, finding: _Finding, cwd: Path) -> str:
        listed = ", ".join(map(shown, finding.paths[:_MAX_NAMED_PATHS]))
        if len(finding.paths) > _MAX_NAMED_PATHS:
            listed += " and more"
        text = _TEXTS[kind].format(listed)
        if self._is_shared and kind in _MISSES and "/." in finding.paths[0]:
            text += _HIDDEN
        if finding.parent and _OUTPUTS in text:
            risk = next(risks(Root(finding.parent, finding.parent.resolve())), None)
            if risk:
                return text.replace(_OUTPUTS, _OWN_DIRECTORY.format(risk))
        return _with_example(text, kind, finding.paths[0], cwd)

    def _is_absent(self, kind: str, path: str, anchors: Mapping[str, Path]) -> bool:
        """Whether this machine certainly lacks the path. For a listing, an empty directory counts as well."""
        located = self._outputs.locate(path)
        if located:
            local, status = located
            return status is None or (kind == "list" and stat.S_ISDIR(status.st_mode) and not self._names(local))
        parent = path
        below = ""
        while parent not in anchors:
            if parent == "/" or "/" not in parent:
                return False
            parent, _, below = parent.rpartition("/")
            parent = parent or "/"
        try:
            anchors[parent].lstat()
            if not below:
                return kind == "list" and not self._names(anchors[parent])
            # Other spellings may lead to the same file.
            return below.isascii() and "~" not in below and below.lower() not in self._names(anchors[parent])
        except (FileNotFoundError, NotADirectoryError):
            return True
        except (OSError, ValueError):
            return False

    def _has_entry(self, directory: Path, name: str) -> bool:
        try:
            return name.lower() in self._names(directory)
        except OSError:
            return False

    def _names(self, path: Path) -> set[str]:
        status = path.stat()
        known = self._listings.get(path)
        if known is None or not known[0].is_current(status):
            if len(self._listings) >= _MAX_LISTINGS:
                self._listings.clear()
            directory = Directory(path, status)
            known = self._listings[path] = directory, {it.lower() for it in directory.names}
        return known[1]


def _with_example(text: str, kind: str, path: str, cwd: Path) -> str:
    """Inserts an example such as `share="data"` or `outputs="results"` into a warning about a file access.

    The text stays unchanged unless the path is inside the working directory and has only ordinary characters.
    """
    names: list[str] | None = path.split("/")
    if path.startswith("/"):
        names = names_below(path, on_device(cwd))
    if not names or not all(re.fullmatch(r"\w[\w.-]{0,99}", name) for name in names):
        return text
    directory = "/".join(names[:-1])
    if kind == "list":
        directory = "/".join(names)
    if kind in ("open", "stat", "list"):
        return text.replace(" in share=", f', as with share="{directory or names[0]}"', 1)
    if directory:
        return text.replace(" in outputs=", f', as with outputs="{directory}"', 1)
    return text
