"""The libraries that draw text, and their versions of FreeType, which caller and device compare."""

from __future__ import annotations

import importlib
import sys

#: By library: the module and attribute with its FreeType's version, and a method that runs for each text.
LIBRARIES = {
    "Pillow": ("PIL._imagingft.freetype2_version", "PIL.ImageFont.FreeTypeFont.getmask2"),
    "Matplotlib": ("matplotlib.ft2font.__freetype_version__", "matplotlib.text.Text.get_rotation"),
}


def version_of(library: str) -> str | None:
    module, _, name = LIBRARIES[library][0].rpartition(".")
    try:
        return getattr(sys.modules.get(module) or importlib.import_module(module), name, None)
    except ImportError:
        return None
