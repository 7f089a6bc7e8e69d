"""Random generators, images and other objects that a fixed constructor rebuilds. Also runs on devices."""

from __future__ import annotations

import io
import sys
import time
from collections.abc import Callable
from importlib import import_module
from typing import Any

from .._errors import CannotTravel
from ._format import Unsupported

_BIT_GENERATORS = ("MT19937", "PCG64", "PCG64DXSM", "Philox", "SFC64")
_ADDRESSES = tuple(f"IPv{version}{it}" for version in "46" for it in ("Address", "Network", "Interface"))
#: About the bytes of a generator's state.
_GENERATOR_WORK = 4096
#: Pillow's modes, with the bits of a pixel.
_MODES = {"1": 1, "L": 8, "P": 8, "LA": 16, "PA": 16, "I;16": 16, "I;16L": 16, "I;16B": 16, "I": 32, "F": 32}
_MODES |= {"RGB": 24, "YCbCr": 24, "LAB": 24, "HSV": 24, "RGBA": 32, "RGBX": 32, "CMYK": 32}
#: The `_mpf_` of mpmath's zero and of its values without digits, by their exponent.
_SPECIAL_REALS = {0: "fzero", -123: "fnan", -456: "finf", -789: "fninf"}
#: About the bytes of the expression interpreter in lmfit's `Parameters`, and of parsing the name of a unit.
_PARAMETERS_WORK, _UNIT_WORK = 16 << 10, 256
_MAX_UNIT_LENGTH = 100


def encode(encoder: Any, value: Any) -> Any:
    """Encodes `value`, or returns None if this module does not handle its type."""
    kind = type(value)
    match kind.__module__.partition(".")[0], kind.__name__:
        case "random", "Random":
            return ["random", encoder.attempt(value.getstate())]
        case "numpy", "SeedSequence":
            return ["np.SeedSequence", encoder.attempt(value.state)]
        case "numpy", "Generator":
            return ["np.Generator", encoder.node(value.bit_generator, ".bit_generator")]
        case "numpy", "RandomState":
            return ["np.RandomState", encoder.attempt(value.get_state(legacy=False))]
        case "numpy", name if name in _BIT_GENERATORS:
            return ["np.BitGenerator", encoder.attempt(value.state), encoder.node(value.seed_seq, ".seed_seq")]
        case "ipaddress", name if name in _ADDRESSES:
            return ["ipaddress", name, str(value)]
        case "time", "struct_time":
            return ["struct_time", *encoder.members((*value, value.tm_zone, value.tm_gmtoff))]
        case "_io", "BytesIO" if not value.closed and value.tell() <= len(value.getvalue()):
            return ["bytesio", encoder.part(value.getvalue()), value.tell()]
        case "mpmath", "mpf" if kind is sys.modules["mpmath"].mpf:
            return ["mp.mpf", *encoder.members(map(int, value._mpf_[:3]))]
        case "mpmath", "mpc" if kind is sys.modules["mpmath"].mpc:
            return ["mp.mpc", *encoder.parts(value.real, value.imag)]
        case "PIL", _ if isinstance(value, getattr(sys.modules.get("PIL.Image"), "Image", ())):
            return _image_node(encoder, value)
        case "lmfit", "Parameter" if encoder.names_classes:
            return _parameter_node(encoder, value)
        case "lmfit", "Parameters" if encoder.names_classes:
            return ["lmfit.Parameters", *(encoder.part(it, f"[{name!r}]") for name, it in value.items())]
        case "pint", "Unit" if encoder.names_classes:
            return ["pint.Unit", *encoder.pairs(value._units.items())]
        case "pint", "Quantity" if encoder.names_classes:
            return ["pint.Quantity", encoder.part(value.magnitude, ".magnitude"), encoder.part(value.units)]
    return None


# Generators are created from a fixed seed, because an unseeded one would draw from `os.urandom`.


def _random(decoder: Any, state: Any) -> Any:
    decoder.spend(_GENERATOR_WORK)
    generator = import_module("random").Random(0)
    generator.setstate(decoder.value(state, tuple))
    return generator


def _seed_sequence(decoder: Any, node: Any) -> Any:
    """Decodes a `SeedSequence`, and charges for numpy's quadratic work of splitting and mixing the numbers."""
    state = decoder.value(node, dict)
    np = import_module("numpy")

    def words(seed: Any) -> int:
        if isinstance(seed, int | np.integer):
            count = int(seed).bit_length() // 32 + 1
            decoder.spend(count**2 + 16)
            return count
        if not isinstance(seed, list | tuple | range | np.ndarray):
            raise TypeError("a seed is not a number")
        decoder.spend(16 * len(seed) + 16)
        return sum(map(words, seed))

    if type(size := state["pool_size"]) is not int:
        raise TypeError("the size of a pool is not a number")
    decoder.spend(abs(size) * (abs(size) + words(state["entropy"]) + words(state["spawn_key"])))
    return import_module("numpy.random").SeedSequence(**state)


def _bit_generator(decoder: Any, state: dict[str, Any], seeds: object) -> Any:
    decoder.spend(_GENERATOR_WORK)
    if type(name := state["bit_generator"]) is not str or name not in _BIT_GENERATORS:
        raise ValueError("unknown bit generator")
    np, random = import_module("numpy"), import_module("numpy.random")
    if not isinstance(seeds, random.SeedSequence | None) or type(inner := state["state"]) is not dict:
        raise TypeError("invalid state of a bit generator")
    # numpy would write out all digits of a decimal, and read outside its buffer at any other position.
    fields = [it for key, it in (*state.items(), *inner.items()) if key not in ("bit_generator", "state")]
    for field in (*fields, inner.get("state", 0)):
        if not (type(field) in (int, float) or (type(field) is np.ndarray and field.dtype.kind == "u")):
            raise TypeError("invalid state of a bit generator")
    for position, end in (inner.get("pos", 0), 624), (state.get("buffer_pos", 0), 4):
        if type(position) is not int or not 0 <= position <= end:
            raise ValueError("the position of a bit generator is out of range")
    bits = getattr(random, name)(0 if seeds is None else seeds)
    bits.state = state
    return bits


def _random_state(decoder: Any, node: Any) -> Any:
    state = decoder.value(node, dict)
    generator = import_module("numpy.random").RandomState(_bit_generator(decoder, state, None))
    generator.set_state(state)
    return generator


def _generator(decoder: Any, node: Any) -> Any:
    random = import_module("numpy.random")
    if not isinstance(bits := decoder.value(node), random.BitGenerator):
        raise TypeError("a generator has no bit generator")
    return random.Generator(bits)


def _address(decoder: Any, name: Any, text: Any) -> Any:
    if name not in _ADDRESSES or not decoder.value(text, str).isprintable():
        raise ValueError("invalid address")
    address = getattr(import_module("ipaddress"), name)(text)
    decoder.implied += getattr(address, "num_addresses", 0)
    return address


def _struct_time(decoder: Any, *nodes: Any) -> time.struct_time:
    *fields, zone, offset = nodes
    extras = decoder.value(zone, (str, type(None))), decoder.value(offset, (int, type(None)))
    return time.struct_time((*decoder.values(fields, int), *extras))


def _bytes_io(decoder: Any, content: Any, position: Any) -> io.BytesIO:
    file = io.BytesIO(content := decoder.value(content, bytes))
    if not 0 <= decoder.value(position, int) <= len(content):  # The next write would fill the gap.
        raise ValueError("the position is outside the file")
    file.seek(position)
    return file


def _real(decoder: Any, *nodes: Any) -> Any:
    """Decodes an `mpf` with all its digits, whatever mpmath's precision is here."""
    mpmath = import_module("mpmath")
    sign, mantissa, exponent = map(int.__int__, decoder.values(nodes, int))
    if not mantissa:
        return mpmath.mp.make_mpf(getattr(mpmath.libmp, _SPECIAL_REALS[exponent]))
    if sign not in (0, 1) or mantissa < 0 or not mantissa & 1 or exponent.bit_length() > 64:
        raise ValueError("invalid mpf")
    decoder.implied += abs(exponent)
    return mpmath.mp.make_mpf((sign, mpmath.libmp.MPZ(mantissa), exponent, mantissa.bit_length()))


def _complex(decoder: Any, real: Any, imaginary: Any) -> Any:
    mpmath = import_module("mpmath")
    return mpmath.mp.make_mpc(tuple(it._mpf_ for it in decoder.values((real, imaginary), mpmath.mpf)))


def _image_node(encoder: Any, image: Any) -> Any:
    """Encodes an image as raw pixels, so that no image file parser reads a device's data."""
    if image.mode not in _MODES or getattr(image, "n_frames", 1) > 1 or not (image.width and image.height):
        raise Unsupported(f"is an image in mode {image.mode}, with several frames or none: save it to an io.BytesIO")
    pixels = encoder.part(image.tobytes())
    colours = image.palette.mode if image.mode in ("P", "PA") and image.palette else None
    palette = colours and encoder.part(bytes(image.getpalette(colours)))
    return ["PIL.Image", image.mode, *image.size, pixels, colours, palette, encoder.part(image.info, ".info")]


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


def _parameter_node(encoder: Any, parameter: Any) -> Any:
    if parameter.expr:
        raise Unsupported("has a constraint, which lmfit would evaluate here: return valuesdict() of the parameters")
    numbers = (getattr(parameter, it) for it in ("value", "min", "max", "brute_step", "stderr", "init_value"))
    others = encoder.parts(parameter.correl, *numbers)
    return ["lmfit.Parameter", parameter.name, bool(parameter.vary), encoder.node(parameter.user_data), *others]


def _parameter(decoder: Any, name: Any, vary: Any, user_data: Any, correlations: Any, *numbers: Any) -> Any:
    value, low, high, step, error, initial = decoder.values(numbers, (int, float, type(None)))
    name, vary = decoder.value(name, str), decoder.value(vary, bool)
    parameter = import_module("lmfit").Parameter(name, value, vary, low, high, None, step, decoder.value(user_data))
    parameter.stderr, parameter.init_value = error, initial
    parameter.correl = decoder.value(correlations, (dict, type(None)))
    return parameter


def _parameters(decoder: Any, *nodes: Any) -> Any:
    decoder.spend(_PARAMETERS_WORK)
    lmfit = import_module("lmfit")
    parameters = lmfit.Parameters()
    parameters.add_many(*decoder.values(nodes, lmfit.Parameter))
    return parameters


def _unit(decoder: Any, *nodes: Any) -> Any:
    """Decodes a Pint unit into the application registry, as `pickle` does. Names are looked up, never parsed as
    formulas.
    """
    pint = import_module("pint")
    registry = pint.get_application_registry().get()
    names = decoder.values(nodes[::2], str)
    exponents = decoder.values(nodes[1::2], import_module("numbers").Number)
    decoder.spend(_UNIT_WORK * len(names))
    for name in names:
        if not name.isidentifier() or len(name) > _MAX_UNIT_LENGTH:
            raise ValueError("invalid name of a unit")
        try:
            registry.get_name(name)
        except pint.UndefinedUnitError:
            text = f"A result has the unit {name}: define it here, in the registry of pint.set_application_registry()"
            raise CannotTravel(text) from None
    return registry.Unit(registry.UnitsContainer(dict(zip(names, exponents, strict=True))))


def _quantity(decoder: Any, magnitude: Any, unit: Any) -> Any:
    registry = import_module("pint").get_application_registry().get()
    kinds = import_module("numbers").Number, *([sys.modules["numpy"].ndarray] if "numpy" in sys.modules else [])
    return registry.Quantity(decoder.value(magnitude, kinds), decoder.value(unit, registry.Unit))


DECODERS: dict[str, Callable[..., Any]] = {
    "random": _random,
    "ipaddress": _address,
    "struct_time": _struct_time,
    "bytesio": _bytes_io,
    "np.SeedSequence": _seed_sequence,
    "np.BitGenerator": lambda d, state, seeds: _bit_generator(d, d.value(state, dict), d.value(seeds)),
    "np.RandomState": _random_state,
    "np.Generator": _generator,
    "mp.mpf": _real,
    "mp.mpc": _complex,
    "PIL.Image": _image,
    "lmfit.Parameter": _parameter,
    "lmfit.Parameters": _parameters,
    "pint.Unit": _unit,
    "pint.Quantity": _quantity,
}
