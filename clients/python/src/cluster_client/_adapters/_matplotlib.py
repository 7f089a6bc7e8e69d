"""Matplotlib's options."""

from __future__ import annotations

import re
from typing import Any

from .._codec._registry import Adapter, Setting, Values
from ._options import is_changed, write_options

#: Options of Matplotlib that describe the caller's screen and programs.
_MACHINE_OPTIONS = re.compile(
    r"backend|interactive|toolbar|webagg\.|tk\.|macosx\.|keymap\.|savefig\.directory|figure\.hooks|animation\.\w+_path"
)


def _read(matplotlib: Any) -> Values:
    # The methods of `RcParams` are slow, and choose a backend.
    defaults = dict(dict.items(matplotlib.rcParamsDefault))
    changed = (it for it in dict.items(matplotlib.rcParams) if is_changed(it[1], defaults.get(it[0])))
    return {name: value for name, value in changed if not _MACHINE_OPTIONS.match(name)}


def _write(matplotlib: Any, values: Values, before: Values) -> None:
    write_options(matplotlib.rcParams.__setitem__, dict(dict.items(matplotlib.rcParamsDefault)), values, before)


ADAPTER = Adapter(setting=Setting(_read, _write, "options of Matplotlib"))
