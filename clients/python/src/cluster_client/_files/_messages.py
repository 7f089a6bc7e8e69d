"""Explains the accesses of calls that went differently than they would have on the caller's machine.

A device chooses the paths in its report, so they are not looked up here: that could mount a drive or connect to another
machine. They are compared with the listings of directories that the caller has named.
"""

from __future__ import annotations

import re
import stat
from collections import ChainMap
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from .._device._files import DEVICE_HOME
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
    "link": "made the link {}, which outputs= does not take. Write a copy instead",
    "discarded": "wrote {}, which is discarded: outputs= only gets the files of calls that succeed",
    "stale": "found {}, which an earlier call has left on the same device, and which other devices lack. "
    "Make it in initializer=, or pass it on with outputs= and share=",
    "special": "used {}, which Windows refuses or treats specially, but devices do not. Choose an ordinary name",
    "cwd": "asked for the working directory, which is {} on devices. With share= or outputs= it is the same as here",
}
_HIDDEN = ". Hidden files have to be named themselves"
_ALSO_OUTPUTS = ". If calls write files too, name their directory in outputs="
_ALSO_SHARE = ". If calls read your files too, name them in share="
_APPENDED = ". Calls cannot append to the same file: use one file for each call, or return the data"
_OWN_DIRECTORY = (
    "Devices may not write to its directory, which {}. To get it, write it to a directory of its own and name that in "
    "outputs=, or, for a relative path, start in an empty directory with outputs='.' as the option"
)
# Events that are not reported if this machine lacks the path too.
_MISSES = ("open", "stat", "list", "remove")
_MAX_LISTINGS = 64


class Explainer:
    """Builds the messages about file accesses for one executor. Thread-safe."""

    def __init__(self, outputs: Outputs, roots: Sequence[Path]) -> None:
        """`roots` are those of `share` and `outputs`. Without any, devices have a working directory of their own."""
        self._outputs, self._is_shared = outputs, bool(roots)
        self._anchors = {on_device(it): it for root in (home(), *roots) for it in (root, root.parent)}
        self._listings: dict[Path, tuple[Directory, set[str]]] = {}

    def sentences(
        self, events: Sequence[tuple[str, str]], cwd: Path, anchors: Sequence[Path]
    ) -> Iterator[tuple[str, str]]:
        """One sentence for each kind of event, with its first paths. `anchors` are paths that the caller chose."""
        by_device = ChainMap({on_device(it): it for it in anchors}, self._anchors)
        found: dict[str, list[str]] = {}
        parents: dict[str, Path | None] = {}
        appended, appending = {path for kind, path in events if kind == "append"}, set()
        for kind, path in events:
            if kind not in _TEXTS or len(found.get(kind, ())) > 3:
                continue
            if kind in ("write", "left") and path in appended:
                appending.add(kind)
            # On Windows, `/data` would be on the current drive. Longer paths may be those of network shares.
            candidates = [on_device(cwd / path) if re.fullmatch(r"/\w+", path) else path]
            if not self._is_shared and kind != "cwd" and (names := names_below(path, DEVICE_HOME)) is not None:
                # The device's home stands for both the working directory and the caller's home.
                path = "/".join(names) or "."
                candidates = [on_device(it / path) for it in ([cwd, home()] if names else [cwd])]
            if kind not in _MISSES or not all(self._is_absent(kind, it, by_device) for it in candidates):
                found.setdefault(kind, []).append(path)
                parents.setdefault(kind, by_device.get(candidates[0].rpartition("/")[0]))
        for kind, paths in found.items():
            listed = ", ".join(map(shown, paths[:3])) + (" and more" if len(paths) > 3 else "")
            is_hidden = self._is_shared and kind in _MISSES and "/." in paths[0]
            text = _TEXTS[kind].format(listed) + (_HIDDEN if is_hidden else "")
            parent = parents[kind] if _OUTPUTS in text else None
            if parent and (risk := next(risks(Root(parent, parent.resolve())), None)):
                text = text.replace(_OUTPUTS, _OWN_DIRECTORY.format(risk))
            else:
                text = _with_example(text, kind, paths[0], cwd)
            if kind in appending:
                text += _APPENDED
            # A call ends at its first error, and so hides the accesses that would follow.
            if not self._is_shared and len(found) == 1:
                text += {"open": _ALSO_OUTPUTS, "list": _ALSO_OUTPUTS, "stat": _ALSO_OUTPUTS, "write": _ALSO_SHARE}.get(
                    kind, ""
                )
            yield kind, text

    def _is_absent(self, kind: str, path: str, anchors: Mapping[str, Path]) -> bool:
        """Whether this machine certainly lacks the path. For a listing, an empty directory counts as well."""
        if located := self._outputs.locate(path):
            local, status = located
            return status is None or (kind == "list" and stat.S_ISDIR(status.st_mode) and not self._names(local))
        parent, below = path, ""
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

    def _names(self, path: Path) -> set[str]:
        status, known = path.stat(), self._listings.get(path)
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
    names = names_below(path, on_device(cwd)) if path.startswith("/") else path.split("/")
    if not names or not all(re.fullmatch(r"\w[\w.-]{0,99}", name) for name in names):
        return text
    directory = "/".join(names if kind == "list" else names[:-1])
    if kind in ("open", "stat", "list"):
        return text.replace(" in share=", f', as with share="{directory or names[0]}"', 1)
    return text.replace(" in outputs=", f', as with outputs="{directory}"', 1) if directory else text
