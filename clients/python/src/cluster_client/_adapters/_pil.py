"""Pillow's images, as raw pixels, so that no parser of image files reads a device's data."""

from __future__ import annotations

import array
import sys
from importlib import import_module
from typing import Any

from .._codec._format import COMPUTED_NANS, Unsupported
from .._codec._registry import Adapter

#: Pillow's modes, with the bits of a pixel.
_MODES = {"1": 1, "L": 8, "P": 8, "LA": 16, "PA": 16, "I;16": 16, "I;16L": 16, "I;16B": 16, "I": 32, "F": 32}
_MODES |= {"RGB": 24, "YCbCr": 24, "LAB": 24, "HSV": 24, "RGBA": 32, "RGBX": 32, "CMYK": 32}


def _encode(encoder: Any, image: Any) -> Any:
    if getattr(sys.modules.get("PIL.Image"), "Image", None) not in type(image).__mro__:
        return None
    if image.mode not in _MODES or getattr(image, "n_frames", 1) > 1 or not (image.width and image.height):
        raise Unsupported(f"is an image in mode {image.mode}, with several frames or none: save it to an io.BytesIO")
    content = image.tobytes()
    if encoder.is_result and image.mode == "F":
        content = _without_nan_signs(content)
    pixels = encoder.part(content)
    colours = image.palette.mode if image.mode in ("P", "PA") and image.palette else None
    palette = colours and encoder.part(bytes(image.getpalette(colours)))
    return ["PIL.Image", image.mode, *image.size, pixels, colours, palette, encoder.part(image.info, ".info")]


def _without_nan_signs(content: bytes) -> bytes:
    signed, unsigned = COMPUTED_NANS[4]
    pixels = array.array("I", content)
    if signed not in pixels:
        return content
    return array.array("I", (unsigned if it == signed else it for it in pixels)).tobytes()


def _image(decoder: Any, mode: Any, width: Any, height: Any, pixels: Any, colours: Any, palette: Any, info: Any) -> Any:
    size, pixels = decoder.values((width, height), int), decoder.value(pixels, bytes)
    if min(size) < 1 or len(pixels) != (size[0] * _MODES[mode] + 7) // 8 * size[1]:
        raise ValueError("the pixels do not fit the size of the image")
    image = import_module("PIL.Image").frombytes(mode, tuple(size), pixels)
    if colours is not None:
        if colours not in ("RGB", "RGBA") or mode not in ("P", "PA"):
            raise ValueError("invalid palette")
        image.putpalette(decoder.value(palette, bytes), colours)
    image.info = decoder.value(info, dict)
    return image


ADAPTER = Adapter(_encode, {"PIL.Image": _image})
