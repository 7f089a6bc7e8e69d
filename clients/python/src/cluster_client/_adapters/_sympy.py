"""SymPy's expressions, matrices, polynomials and finite sets, rebuilt from fixed classes without being evaluated.

An expression is one leaf node, whose tree consists of lists `[name of a class, part, …]`. No string in it reaches
`sympify`, which would run it as code.
"""

from __future__ import annotations

import copy
import math
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import sympy
from sympy.core.assumptions import _assume_defined
from sympy.core.function import AppliedUndef
from sympy.functions.elementary.piecewise import ExprCondPair

from .._codec._format import Unsupported
from .._codec._registry import Adapter

_CONSTANT_NAMES = "pi E I oo zoo nan EulerGamma GoldenRatio Catalan true false"
_CONSTANTS = {type(it).__name__: it for it in (*(getattr(sympy, it) for it in _CONSTANT_NAMES.split()), -sympy.oo)}
#: The functions whose values have about as many digits as their arguments, and those whose values may have far more.
_SLOW_GROWING = "log Abs sign re im arg conjugate floor ceiling asin acos atan acot atan2 asinh acosh atanh"
_SLOW_GROWING += " LambertW Heaviside DiracDelta"
_FAST_GROWING = "exp sin cos tan cot sec csc sinh cosh tanh coth factorial binomial gamma erf erfc"
_STRUCTURES = "Add Mul Pow Piecewise Equality Unequality LessThan StrictLessThan GreaterThan StrictGreaterThan"
_CLASSES = {name: getattr(sympy, name) for name in f"{_SLOW_GROWING} {_FAST_GROWING} {_STRUCTURES}".split()}
_FAST = frozenset(_CLASSES[name] for name in _FAST_GROWING.split())
_MATRICES = {it.__name__: it for it in (sympy.MutableDenseMatrix, sympy.ImmutableDenseMatrix)}
_DOMAINS = {"ZZ": sympy.ZZ, "QQ": sympy.QQ}

# `lambdify` puts names into Python source. Without brackets, dots and quotes, a symbol cannot be a call there, and a
# function of one letter cannot be one such as `exec`.
_SYMBOL_NAME = re.compile(r"[\w\\{}^,]{1,100}")
_FUNCTION_NAME = re.compile(r"[^\W\d_]_?\d{0,9}")

# Printing sorts the terms of a sum by the numeric values of their constant parts. That takes time exponential in the
# depth of such a part, and in the size of an argument. So both are limited.
_MAX_CONSTANT_DEPTH = 16
_MAX_OPERAND_BITS = 1 << 10
#: The limit on a power with a rational exponent, and on the precision and the exponent of a float.
_MAX_BITS = 1 << 20
_MAX_DEPTH = 60
#: The members of a set are compared in pairs if a device gives them one hash.
_MAX_MEMBERS = 256
_MAX_GENERATORS = 16
#: About the bytes that an object of SymPy takes.
_NODE_WORK = 256


class _Built(NamedTuple):
    value: Any
    #: An estimate of the bits in the numbers that evaluating it would produce.
    bits: float
    #: Its depth if it has no symbol, or else None.
    constant_depth: int | None


def _encode(encoder: Any, value: Any) -> Any:
    if not encoder.names_classes:
        return None
    if type(value) in _MATRICES.values():
        return ["sympy.Matrix", type(value).__name__, *value.shape, *encoder.members(value.flat())]
    if not isinstance(value, sympy.Basic):
        return None
    if encoder.is_result:
        value = copy.deepcopy(value)  # Like the pickle of a process pool, this evaluates what was left unevaluated.
    tree = _tree_of(value)
    try:
        is_exact = _built(tree, lambda _: None).value == value
    except ValueError as error:
        raise Unsupported(f"is an expression that {error}") from None
    if not is_exact:
        raise Unsupported("is an expression that cannot be rebuilt without evaluating it")
    return ["sympy.expression", tree]


def _tree_of(value: Any) -> list[Any]:
    kind = type(value)
    if isinstance(value, sympy.Rational):
        return ["Rational", f"{value.p:x}", f"{value.q:x}"]
    if kind is sympy.Float:
        sign, mantissa, exponent, _ = value._mpf_
        return ["Float", f"{-int(mantissa) if sign else int(mantissa):x}", int(exponent), value._prec]
    if kind is sympy.Symbol:
        return ["Symbol", value.name, dict(sorted(getattr(value, "_assumptions_orig", value.assumptions0).items()))]
    if isinstance(value, AppliedUndef):
        return ["Function", kind.__name__, *map(_tree_of, value.args)]
    if _CONSTANTS.get(kind.__name__) is value:
        return [kind.__name__]
    if kind is sympy.FiniteSet or value is sympy.EmptySet:
        return ["FiniteSet", *map(_tree_of, value.args)]
    if kind is sympy.Poly and value.domain in _DOMAINS.values():
        coefficients = _coefficient_trees(value.rep.to_list(), value.domain)
        return ["Poly", str(value.domain), coefficients, *map(_tree_of, value.gens)]
    if kind in (sympy.Tuple, ExprCondPair, _CLASSES.get(kind.__name__)):
        return [kind.__name__, *map(_tree_of, value.args)]
    raise Unsupported(f"is or contains SymPy's {kind.__name__}, which is not among the supported expressions")


def _coefficient_trees(dense: Any, domain: Any) -> list[Any]:
    if isinstance(dense, list):
        return [_coefficient_trees(it, domain) for it in dense]
    return _tree_of(domain.to_sympy(dense))


def _built(tree: Any, spend: Callable[[int], None], depth: int = 0) -> _Built:
    """Builds an untrusted tree. The text of a `ValueError` completes "an expression that"."""
    if depth > _MAX_DEPTH:
        raise ValueError(f"is nested more than {_MAX_DEPTH} levels deep")
    spend(_NODE_WORK)
    match tree:
        case ["Rational", str(above), str(below)]:
            return _rational(int(above, 16), int(below, 16), spend)
        case ["Float", str(mantissa), int(exponent), int(precision)]:
            return _float(int(mantissa, 16), exponent, precision, spend)
        case ["Symbol", str(name), dict(facts)]:
            return _Built(_symbol(name, facts), 0, None)
        case ["Function", str(name), *parts]:
            if not _FUNCTION_NAME.fullmatch(name):
                raise ValueError("has an undefined function whose name is more than a letter and a number")
            return _Built(sympy.Function(name)(*(_built(it, spend, depth + 1).value for it in parts)), 0, None)
        case ["FiniteSet" | "Poly" as name, *_] if depth:
            raise ValueError(f"has a {name} as a part")
        case ["FiniteSet", *parts]:
            return _Built(_finite_set([_built(it, spend, 1).value for it in parts]), 0, None)
        case ["Poly", str(domain), list(dense), *parts]:
            generators = [_built(it, spend, 1).value for it in parts]
            return _Built(_polynomial(_DOMAINS[domain], dense, generators, spend), 0, None)
        case [str(name)] if name in _CONSTANTS:
            return _Built(_CONSTANTS[name], 2, 0)
        case [str(name), *parts]:
            return _compound(name, [_built(it, spend, depth + 1) for it in parts])
    raise TypeError("a part of an expression is malformed")


def _rational(above: int, below: int, spend: Callable[[int], None]) -> _Built:
    if below <= 0:
        raise ValueError("has a denominator that is not positive")
    spend(above.bit_length() * below.bit_length() // 900)  # The reduction takes a step for each pair of digits.
    return _Built(sympy.Rational(above, below), math.log2(max(abs(above), below)), 0)


def _float(mantissa: int, exponent: int, precision: int, spend: Callable[[int], None]) -> _Built:
    size = mantissa.bit_length()
    if not max(size, 1) <= precision <= _MAX_BITS or abs(exponent) > _MAX_BITS:
        raise ValueError("has a float with too many digits")
    spend(precision)
    value = sympy.Float._new((int(mantissa < 0), abs(mantissa), exponent, size), precision, zero=False)
    return _Built(value, abs(exponent + size), 0)


def _symbol(name: str, facts: dict[str, Any]) -> Any:
    if not _SYMBOL_NAME.fullmatch(name):
        raise ValueError("has a symbol whose name has other characters than letters, digits and _\\{}^,")
    if not all(fact in _assume_defined and type(it) in (bool, type(None)) for fact, it in facts.items()):
        raise ValueError("has a symbol with an unknown assumption")
    return sympy.Symbol(name, **facts)


def _finite_set(members: Sequence[Any]) -> Any:
    if len(members) > _MAX_MEMBERS:
        raise ValueError(f"is a set of more than {_MAX_MEMBERS} members")
    if not members:
        return sympy.EmptySet
    value = sympy.Basic.__new__(sympy.FiniteSet, *members)  # The constructor would evaluate the members to sort them.
    value._args_set = set(members)
    return value


def _polynomial(domain: Any, dense: list[Any], generators: Sequence[Any], spend: Callable[[int], None]) -> Any:
    """`dense` has one level of lists for each generator. It spells out the zeros, so its size bounds the degrees."""
    if len(generators) > _MAX_GENERATORS or not all(type(it) is sympy.Symbol for it in generators):
        raise ValueError(f"is a polynomial whose generators are not at most {_MAX_GENERATORS} symbols")

    def terms(part: Any, powers: tuple[int, ...]) -> Iterator[tuple[tuple[int, ...], Any]]:
        match part:
            case ["Rational", _, _] if len(powers) == len(generators):
                yield powers, _built(part, spend, 1).value
            case list() if len(powers) < len(generators):
                for power, inner in enumerate(reversed(part)):
                    yield from terms(inner, (*powers, power))
            case _:
                raise TypeError("a coefficient is malformed")

    return sympy.Poly.from_dict(dict(terms(dense, ())), *generators, domain=domain)


def _compound(name: str, parts: Sequence[_Built]) -> _Built:
    values = [it.value for it in parts]
    depths = [it.constant_depth for it in parts if it.constant_depth is not None]
    depth = 1 + max(depths, default=0) if len(depths) == len(parts) else None
    if depth and depth > _MAX_CONSTANT_DEPTH:
        raise ValueError(f"has a constant part that is nested more than {_MAX_CONSTANT_DEPTH} levels deep")
    if name == "Tuple":
        return _Built(sympy.Tuple(*values), 0, None)
    if name == "ExprCondPair":
        expression, condition = values
        return _Built(sympy.Basic.__new__(ExprCondPair, expression, condition), parts[0].bits, depth)
    kind = _CLASSES[name]
    if kind is not sympy.Piecewise and not all(isinstance(it, sympy.Expr) for it in values):
        raise ValueError(f"has a part of {name} that is not a number")
    bits = _bits(kind, parts, is_constant=depth is not None)
    return _Built(kind(*values, evaluate=False), bits, depth)


def _bits(kind: type, parts: Sequence[_Built], *, is_constant: bool) -> float:
    sizes = [it.bits for it in parts]
    if kind is sympy.Add:
        return max(sizes) + math.log2(len(sizes))
    if kind is sympy.Mul:
        return sum(sizes)
    if kind is sympy.Pow and parts[1].value.is_Rational:
        # Arithmetic would compute such a power exactly.
        exponent = parts[1].value
        bits = sizes[0] * min(abs(exponent.p) // exponent.q + 1, 2 * _MAX_BITS)
        if bits > max(2 * sizes[0], _MAX_BITS):
            raise ValueError("has a power that is too large")
        return bits
    if not is_constant:
        return 0
    if max(sizes) > _MAX_OPERAND_BITS:
        raise ValueError("applies a function to a constant that is too large")
    if kind is sympy.Pow:
        return sizes[0] * 2 ** min(sizes[1], 64)
    return (max(sizes) + 1) * 2 ** min(max(sizes), 64) if kind in _FAST else max(sizes)


def _expression(decoder: Any, tree: Any) -> Any:
    return _built(tree, decoder.spend).value


def _matrix(decoder: Any, name: Any, rows: Any, columns: Any, *nodes: Any) -> Any:
    shape = decoder.values((rows, columns), int)
    if min(shape) < 0 or math.prod(shape) != len(nodes):
        raise ValueError("the shape of a matrix does not fit its entries")
    decoder.spend(_NODE_WORK * sum(shape))  # Printing an empty matrix takes a step for each row.
    return _MATRICES[name](*shape, decoder.values(nodes, sympy.Expr))


ADAPTER = Adapter(
    _encode, {"sympy.expression": _expression, "sympy.Matrix": _matrix}, leaves={"sympy.expression": False}
)
