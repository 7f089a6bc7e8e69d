"""Warnings for integers of NumPy that overflow 32 bits here, and would have 64 on the caller's machine.

`int32` and the default integer are one type here, so only the code that made an array tells which was meant. A signed
overflow is reported unless that code chose 32 bits. An unsigned one is reported only if it did not, since hash
functions wrap on purpose, and only sums and `np.uint` make unsigned numbers of the default width.

`numpy.errstate` does not apply: code that expects to wrap at 64 bits gets another result here, too.
"""

import enum
import functools
import site
import sys
import warnings
from collections import ChainMap
from collections.abc import Mapping
from types import FrameType, ModuleType
from typing import Any

from .expressions import OPAQUE, Expression, Expressions

_SITE = site.getsitepackages()[0]
_CODES = [order + code for order in ('', '<', '>', '=') for code in ('i', 'I', 'i4', 'u4')]
_EXPLICIT_TYPES = {'int32', 'uint32', 'intc', 'uintc', 'Int32', 'UInt32', *_CODES}
_DEFAULT_TYPES = {'int', 'int_', 'intp', 'long', 'uint', 'uintp', 'ulong'}
#: Functions that widen their operands to the default integer.
_SUMS = {
    *('sum', 'cumsum', 'nansum', 'nancumsum', 'cumulative_sum', 'trace'),
    *('prod', 'cumprod', 'nanprod', 'nancumprod', 'cumulative_prod'),
}
_REDUCTIONS = {'reduce', 'accumulate', 'reduceat'}
#: Functions whose result type follows from the types of their operands.
_PRESERVING = {
    *('add', 'subtract', 'multiply', 'power', 'pow', 'square', 'negative', 'abs', 'absolute', 'left_shift', 'lcm'),
    *('dot', 'matmul', 'inner', 'outer', 'einsum', 'diff', 'copy', 'reshape', 'ravel', 'flatten', 'max', 'min', 'T'),
}
_PYTHON_INTEGERS = {'int', 'len', 'ord', 'range', 'item'}
#: Longer chains of assignments count as unknown, so that the analysis needs little of the recursion limit.
_MAX_DEPTH = 24


class Width(enum.IntEnum):
    """The origin of an integer's type. An operation has the highest of its operands."""

    #: A Python number, which adopts the type of the other operand.
    WEAK = 0
    EXPLICIT = 1
    UNKNOWN = 2
    DEFAULT = 3


_expressions = functools.lru_cache(64)(Expressions)


class _Site:
    """The expression that a frame is evaluating."""

    def __init__(self, frame: FrameType, reads_values: bool) -> None:
        expressions = _expressions(frame.f_code)
        self.expression = expressions.at.get(frame.f_lasti, OPAQUE)
        self._assigned = expressions.assigned
        self._values: Mapping[str, Any] = ChainMap(frame.f_locals, frame.f_globals) if reads_values else {}
        self._variables: dict[str, Width] = {}

    def called_variable(self) -> str | None:
        """Returns the name of the variable whose value this expression calls, as in `total(values)`."""
        kind, _, operands = self.expression
        return operands[0].name if kind == 'call' and operands[0].kind == 'variable' else None

    def width(self) -> Width:
        return self._width(self.expression, 0)

    def _width(self, expression: Expression, depth: int) -> Width:
        kind, name, operands = expression
        if depth > _MAX_DEPTH:
            return Width.UNKNOWN
        if kind == 'constant':
            return Width.WEAK
        if kind == 'variable':
            return self._variable(name, depth)
        # `a += b` keeps the type of `a`.
        if kind == 'update' and self._width(operands[0], depth + 1) is Width.EXPLICIT:
            return Width.EXPLICIT
        if kind == 'call':
            callee = operands[0]
            is_reduction = callee.name in _REDUCTIONS and _names(callee, {'add', 'multiply'})
            if _names(expression, _EXPLICIT_TYPES):
                return Width.EXPLICIT
            if callee.name in _PYTHON_INTEGERS:
                return Width.WEAK
            if callee.name in _SUMS or is_reduction or _names(expression, _DEFAULT_TYPES):
                return Width.DEFAULT
            if callee.name not in _PRESERVING:
                return Width.UNKNOWN
            operands = (*callee.operands, *operands[1:])
        elif kind == 'attribute' and name not in _PRESERVING:
            return Width.UNKNOWN
        return max((self._width(operand, depth + 1) for operand in operands), default=Width.UNKNOWN)

    def _variable(self, name: str, depth: int) -> Width:
        value = self._values.get(name)
        if isinstance(value, int | ModuleType):
            return Width.WEAK
        if name not in self._variables:
            # An assignment such as `h = h * 31` reads what the earlier ones have given.
            width = self._variables[name] = Width.EXPLICIT if _was_received(value) else Width.WEAK
            for assigned in self._assigned.get(name, ()):
                width = self._variables[name] = max(width, self._width(assigned, depth + 1))
            self._variables[name] = width or Width.UNKNOWN
        return self._variables[name]


def _names(expression: Expression, names: set[str]) -> bool:
    """Whether the callee or an argument is one of `names`, also as `np.dtype(name)`. A variable `i` is no type code."""
    return any(
        (it.name in names and (it.kind == 'constant' or it.name not in _CODES))
        or (it.kind == 'call' and it.operands[0].name == 'dtype' and _names(it, names))
        for it in expression.operands
    )


def _was_received(value: object) -> bool:
    """Whether an array is backed by a bytes object. It was then unpickled or read, with an explicit type."""
    while isinstance(value, sys.modules['numpy'].ndarray):
        value = value.base
    return isinstance(value, bytes | bytearray | memoryview)


def _package(frame: FrameType) -> str | None:
    """Returns the installed or standard package of a frame, or `None` for the user's code."""
    path = frame.f_code.co_filename
    name = str(frame.f_globals.get('__name__')).partition('.')[0]
    is_standard = name in sys.stdlib_module_names and not path.startswith('/data/')
    return name if is_standard or path.startswith(_SITE) else None


def _hides_warnings(frame: FrameType) -> bool:
    """Whether a library has just put a filter in front of the user's, as pandas does around `astype`."""
    is_library = _package(frame) is not None and 'catch_warnings' in frame.f_code.co_names
    return is_library and any(action == 'ignore' for action, *_ in warnings.filters[:1])


def _warn(operation: str, is_signed: bool, frame: FrameType) -> None:
    warnings.warn_explicit(
        f"overflow encountered in {operation}: numpy's default integer has 32 bits on devices, so the result is wrong. "
        f'Use dtype=np.{"int64" if is_signed else "uint64"}',
        RuntimeWarning,
        frame.f_code.co_filename,
        frame.f_lineno or 0,
        str(frame.f_globals.get('__name__')),
        frame.f_globals.setdefault('__warningregistry__', {}),
    )


def report(operation: str, is_signed: bool) -> bool:
    """Warns of an overflow below the calling frame. Returns whether its instruction can never cause a warning."""
    frame = innermost = sys._getframe(1)
    is_sum = False
    while _package(frame) in ('numpy', __package__) and frame.f_back:
        is_sum |= frame.f_code.co_name in _SUMS
        frame = frame.f_back
    user = frame
    while _package(user) and user.f_back:
        user = user.f_back
    if _package(user):
        user = frame

    sites = [_Site(it, is_signed) for it in {frame, user}]
    widths = {it.width() for it in sites}
    # From NumPy 2.6 on, a sum has no frame of its own, so only the callee shows one that goes by another name.
    callee = _Site(innermost, False).called_variable()
    if callee:
        function = ChainMap(innermost.f_locals, innermost.f_globals).get(callee)
        is_sum |= getattr(function, '__name__', None) in _SUMS
    if operation == 'cast' and _package(frame):
        # Libraries try a narrower type, and compare the values afterwards.
        differs = any(_names(it.expression, _DEFAULT_TYPES) for it in sites)
    else:
        differs = Width.DEFAULT in widths or ((is_signed or is_sum) and Width.EXPLICIT not in widths)
    if differs and _hides_warnings(frame):
        with warnings.catch_warnings():
            del vars(warnings)['filters'][0]
            _warn(operation, is_signed, user)
    elif differs:
        _warn(operation, is_signed, user)
    return not differs and not is_signed and user is innermost and not callee
