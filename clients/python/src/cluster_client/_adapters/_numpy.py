"""numpy's arrays, generators and polynomials. Native code trusts shapes and positions, so decoders check them."""

from __future__ import annotations

import datetime
import math
import re
import sys
from collections.abc import Callable, Iterator
from importlib import import_module
from typing import Any

import numpy as np

from .._codec import _format, _registry
from .._codec._format import Unsupported
from .._codec._registry import Adapter, Setting, Values
from .._errors import CannotTravel

# The permitted dtype strings. Long double is excluded: its bytes mean different numbers on x86 and in WebAssembly.
_DTYPE = re.compile(
    r"\|(b1|[iu]1|S[1-9]\d{0,8})|[<>]([iu][248]|f[248]|c8|c16|U[1-9]\d{0,7}"
    r"|[mM]8(\[([1-9]\d{0,5})?([YMWDhms]|[munpfa]s)\])?)"
)
_MAX_DTYPE_DEPTH = 32
_BIT_GENERATORS = ("MT19937", "PCG64", "PCG64DXSM", "Philox", "SFC64")
#: About the bytes of a generator's state.
_GENERATOR_WORK = 4096
#: numpy's polynomials print these attributes once for each coefficient.
_SYMBOLS, _MAX_SYMBOL_LENGTH = ("_symbol", "_variable"), 100
#: The nodes of a device's default integers. They travel with 32 bits, and arrive in the receiver's default type.
_DEFAULTS = {"int": "<i4", "uint": "<u4"}


def explicit(dtype: Any) -> Any:
    """A 32-bit integer dtype as `np.int32` or `np.uint32`, which a device tells from its default. Others stay."""
    return np.dtype(dtype.name) if dtype.str in _DEFAULTS.values() else dtype


def _whole_dtype_node(dtype: Any) -> Any:
    is_default = dtype.char in "lL" and explicit(dtype).char != dtype.char
    return dtype.name.removesuffix("32") if is_default else _dtype_node(dtype)


def _encode(encoder: Any, value: Any) -> Any:
    kind = type(value)
    if kind is np.ndarray:
        return array_node(encoder, value)
    if isinstance(value, np.generic):
        return ["np.scalar", array_node(encoder, np.asarray(value))]
    if isinstance(value, np.dtype):
        return ["np.dtype", "O" if value.kind == "O" else _whole_dtype_node(value)]
    if kind.__name__ in ("matrix", "recarray"):
        return [f"np.{kind.__name__}", array_node(encoder, np.asarray(value))]
    if kind.__name__ == "MaskedArray":
        return ["np.masked", *encoder.parts(value.data, np.ma.getmaskarray(value), value.fill_value)]
    match kind.__name__:
        case "SeedSequence":
            return ["np.SeedSequence", encoder.attempt(value.state)]
        case "Generator":
            return ["np.Generator", encoder.node(value.bit_generator, ".bit_generator")]
        case "RandomState":
            return ["np.RandomState", encoder.attempt(value.get_state(legacy=False))]
        case name if name in _BIT_GENERATORS:
            return ["np.BitGenerator", encoder.attempt(value.state), encoder.node(value.seed_seq, ".seed_seq")]
    return None


def _dtype_node(dtype: Any) -> Any:
    if dtype.names:
        fields = [[name, _dtype_node(dtype.fields[name][0]), dtype.fields[name][1]] for name in dtype.names]
        return ["record", dtype.itemsize, fields]
    if dtype.subdtype:
        return ["subarray", _dtype_node(dtype.base), list(dtype.shape)]
    if not _DTYPE.fullmatch(dtype.str):
        raise Unsupported(f"has the dtype {dtype}")
    return dtype.str


def _dtype(node: Any, depth: int = 0) -> Any:
    match node:
        case str() if _DTYPE.fullmatch(node):
            return explicit(np.dtype(node))
        case ["record", int(size), [_, *_] as fields] if size > 0 and depth < _MAX_DTYPE_DEPTH:
            names, nodes, offsets = zip(*fields, strict=True)
            formats = [_dtype(it, depth + 1) for it in nodes]
            return np.dtype({"names": names, "formats": formats, "offsets": offsets, "itemsize": size})
        case ["subarray", base, shape] if math.prod(checked_shape(shape)) and depth < _MAX_DTYPE_DEPTH:
            return np.dtype((_dtype(base, depth + 1), checked_shape(shape)))
    raise ValueError("invalid dtype")


def item_bytes(dtype: Any) -> int:
    """The bytes that reading one item takes. Fields may overlap, so this can be far more than `itemsize`."""
    if dtype.names:
        return int(max(dtype.itemsize, sum(item_bytes(dtype.fields[name][0]) for name in dtype.names)))
    return int(math.prod(dtype.shape) * item_bytes(dtype.base) if dtype.subdtype else dtype.itemsize)


def _lone_dtype(decoder: Any, node: Any) -> Any:
    dtype = np.dtype(node) if node in ("O", *_DEFAULTS) else _dtype(node)
    decoder.implied += item_bytes(dtype)
    return dtype


def _reshaped(decoder: Any, flat: Any, shape: Any, order: str = "C") -> Any:
    array = flat.reshape(checked_shape(shape), order={"C": "C", "F": "F"}[order])
    if not array.size:
        decoder.implied += math.prod(filter(None, array.shape)) * item_bytes(array.dtype)
    return array


def checked_shape(node: Any) -> tuple[int, ...]:
    if type(node) is not list or len(node) > 32 or not all(type(it) is int and 0 <= it < 2**63 for it in node):
        raise ValueError("invalid shape")
    return tuple(node)


def array_node(encoder: Any, array: Any) -> Any:
    shape = list(array.shape)
    if array.dtype.kind == "O":
        return ["np.objects", shape, *encoder.members(array.flat)]
    if array.dtype.kind == "T" and not hasattr(array.dtype, "na_object"):
        return ["np.strings", shape, *array.ravel().tolist()]
    order = "F" if array.flags.f_contiguous and not array.flags.c_contiguous else "C"
    dtype, content = _whole_dtype_node(array.dtype), array.tobytes(order)
    if encoder.is_result:
        content = _without_nan_signs(content, array.dtype)
    return ["np.array", dtype, shape, order, encoder.buffer(content)]


def _float_bits(array: Any) -> Iterator[Any]:
    """Yields views of all floats in an array, as unsigned integers."""
    for name in array.dtype.names or ():
        yield from _float_bits(array[name])
    if array.dtype.kind == "c":
        yield from _float_bits(array.real)
        yield from _float_bits(array.imag)
    elif array.dtype.kind == "f":
        yield array.view(array.dtype.str.replace("f", "u"))


def _without_nan_signs(content: bytes, dtype: Any) -> bytes:
    """Clears the sign of each computed NaN in an array's bytes. Copies them only if they have one."""

    def is_signed(bits: Any) -> Any:
        return bits == bits.dtype.type(_format.COMPUTED_NANS[bits.itemsize].signed)

    if not any(is_signed(bits).any() for bits in _float_bits(np.frombuffer(content, dtype))):
        return content
    copy = bytearray(content)
    for bits in _float_bits(np.frombuffer(copy, dtype)):
        bits[is_signed(bits)] = bits.dtype.type(_format.COMPUTED_NANS[bits.itemsize].unsigned)
    return bytes(copy)


def _array(decoder: Any, dtype: Any, shape: Any, order: str, length: int) -> Any:
    if type(dtype) is str and dtype in _DEFAULTS:
        flat = np.frombuffer(decoder.buffer(length), _DEFAULTS[dtype]).astype(dtype)
    else:
        flat = np.frombuffer(bytearray(decoder.buffer(length)), _dtype(dtype))
    decoder.spend(flat.size * item_bytes(flat.dtype))
    _check_text(flat)
    return _reshaped(decoder, flat, shape, order)


def _check_text(array: Any) -> None:
    for name in array.dtype.names or ():
        _check_text(array[name])
    if array.dtype.kind == "U" and array.size:
        points = np.frombuffer(array.tobytes(), f"{array.dtype.str[0]}u4")
        if points.max() > sys.maxunicode:
            raise ValueError("invalid character")


def _objects(decoder: Any, shape: Any, *nodes: Any) -> Any:
    array = np.empty(len(nodes), object)
    for index, value in enumerate(decoder.values(nodes)):
        array[index] = value
    return _reshaped(decoder, array, shape)


def ndarray(decoder: Any, node: Any, kinds: str = "", dimensions: int | None = None) -> Any:
    array = decoder.value(node, np.ndarray)
    if (kinds and array.dtype.kind not in kinds) or dimensions not in (None, array.ndim):
        raise TypeError("an array has the wrong dtype or shape")
    return np.asarray(array)


def _scalar(decoder: Any, node: Any) -> Any:
    array = ndarray(decoder, node, dimensions=0)
    # A scalar of objects could pass a reference to a constructor that expects an inline value.
    if array.dtype.kind == "O":
        raise TypeError("a scalar is an object")
    return array[()]


def _masked(decoder: Any, data: Any, mask: Any, fill: Any) -> Any:
    ma = import_module("numpy.ma")
    data, mask, fill = ndarray(decoder, data), ndarray(decoder, mask), decoder.value(fill)
    decoder.spend(4 * item_bytes(data.dtype))  # The fill value is one item, and is copied.
    if mask.shape != data.shape or mask.dtype != ma.make_mask_descr(data.dtype):
        raise ValueError("a mask does not fit its array")
    # numpy would expand a sequence, and write out all digits of a decimal.
    if data.dtype.kind == "O":
        is_scalar = np.isscalar(fill) or isinstance(fill, datetime.date | datetime.timedelta | None)
    else:
        is_item = type(fill) is np.ndarray and fill.ndim == 0 and fill.dtype == data.dtype
        is_scalar = is_item or isinstance(fill, np.generic) or type(fill) in (str, bytes, int, float, complex, bool)
    if not is_scalar:
        raise TypeError("a fill value is not a scalar")
    return ma.MaskedArray(data, mask, fill_value=fill)


def check_range(numbers: Any, low: int, end: int) -> None:
    if numbers.size and not (low <= int(numbers.min()) and int(numbers.max()) < end):
        raise ValueError("an index is out of range")


def _seed_sequence(decoder: Any, node: Any) -> Any:
    """Decodes a `SeedSequence`, and charges for numpy's quadratic work of splitting and mixing the numbers."""
    state = decoder.value(node, dict)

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
    random = import_module("numpy.random")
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
    bits = getattr(random, name)(0 if seeds is None else seeds)  # Without a seed, it would draw from `os.urandom`.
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


def _check_symbols(record: object) -> None:
    symbols = [it for name, it in _format.fields_of(record).items() if name in _SYMBOLS]
    if not all(type(it) is str and len(it) <= _MAX_SYMBOL_LENGTH for it in symbols):
        raise ValueError(f"the symbol of a polynomial is not a string of up to {_MAX_SYMBOL_LENGTH} characters")


def _reduce(value: Any) -> Any:
    if isinstance(value, np.dtype) and value.char in "gG":
        raise CannotTravel(f"the dtype {value} has another layout on devices: convert it with astype()")
    if isinstance(value, np.dtype) and value.str in _DEFAULTS.values() and not (value.metadata or value.names):
        return np.dtype, (value.name,)
    if type(value) is np.memmap or (type(value) is np.ndarray and not value.flags.forc):
        # Only the buffer of a contiguous array travels separately, and so only once.
        return np.array(value, order="C").__reduce_ex__(5)
    return None


#: numpy's own print options. Only changes to them are sent.
_PRINT_DEFAULTS = {
    **{"precision": 8, "threshold": 1000, "edgeitems": 3, "linewidth": 75, "suppress": False, "nanstr": "nan"},
    **{"infstr": "inf", "sign": "-", "floatmode": "maxprec", "formatter": None, "legacy": False},
}


def _read_modes(numpy: Any) -> Values:
    modes: Values = numpy.geterr()
    options = numpy.get_printoptions()
    if changed := [(name, options[name]) for name, default in _PRINT_DEFAULTS.items() if options[name] != default]:
        modes["print"] = changed
    return modes | {"call": numpy.geterrcall()} if any(it in ("call", "log") for it in modes.values()) else modes


def _write_modes(numpy: Any, values: Values, before: Values) -> None:
    numpy.seterrcall(values.get("call"))
    numpy.seterr(**{name: mode for name, mode in values.items() if name not in ("call", "print")})
    if "print" in values or "print" in before:
        numpy.set_printoptions(**_PRINT_DEFAULTS | dict(values.get("print", ())))


_DECODERS: dict[str, Callable[..., Any]] = {
    "np.array": _array,
    "np.objects": _objects,
    "np.strings": lambda d, shape, *nodes: _reshaped(d, np.array(d.values(nodes, str), "T"), shape),
    "np.scalar": _scalar,
    "np.dtype": _lone_dtype,
    "np.matrix": lambda d, node: ndarray(d, node, dimensions=2).view(np.matrix),
    "np.recarray": lambda d, node: ndarray(d, node).view(np.recarray),
    "np.masked": _masked,
    "np.SeedSequence": _seed_sequence,
    "np.BitGenerator": lambda d, state, seeds: _bit_generator(d, d.value(state, dict), d.value(seeds)),
    "np.RandomState": _random_state,
    "np.Generator": _generator,
}
ADAPTER = Adapter(
    _encode,
    _DECODERS,
    keys={"np.masked": slice(3, 4)},
    leaves={"np.array": True, "np.dtype": False},
    classes=_registry.names(
        "numpy", "poly1d Polynomial Chebyshev Hermite HermiteE Laguerre Legendre NumpyVersion AxisError"
    ),
    importable=("numpy", "numpy.linalg", "numpy.polynomial"),
    finish=_check_symbols,
    is_numeric=True,
    reduce=_reduce,
    setting=Setting(_read_modes, _write_modes, "numpy.errstate and print options"),
)
