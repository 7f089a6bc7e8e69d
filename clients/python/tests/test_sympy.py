"""SymPy's expressions come back as from a process pool, and a forged one neither runs code nor takes long to print."""

import json
import pickle

import pytest

from cluster_client import ClusterError
from cluster_client._codec._decoder import loads
from cluster_client._codec._encoder import dumps, types_to_admit
from cluster_client._codec._format import Unsupported

sympy = pytest.importorskip("sympy")
x, y = sympy.symbols("x y")
X = ["Symbol", "x", {}]


def number(above, below=1):
    return ["Rational", f"{above:x}", f"{below:x}"]


def nested(depth, wrap, inner):
    return wrap(nested(depth - 1, wrap, inner)) if depth else inner


def forged(node):
    head = json.dumps(node).encode()
    return loads(len(head).to_bytes(4, "little") + head)


def test_expressions_arrive_as_from_a_pickle():
    values = [
        *map(sympy.sympify, ["0", "-7/3", "2**9000 + 1/3", "1.5", "0.0", "-oo", "oo", "zoo", "E", "true", "1 + 2*I"]),
        *(sympy.pi.evalf(300), sympy.Symbol(r"\alpha_{1,2}", positive=True), sympy.Tuple(x, 1)),
        *(sympy.factor(x**12 - 1), sympy.factor(2 * x + 2), sympy.expand((x + y) ** 12), x ** (10**12)),
        *(sympy.solve(x**3 - x - 1), sympy.solve([x + y - 3, x - y - 1]), sympy.roots(x**2 - 2)),
        *(sympy.diff(sympy.tan(x) ** x, x, 2), sympy.integrate(sympy.exp(-(x**2)), x), sympy.integrate(x**y, x)),
        *(sympy.sin(10**6) + sympy.log(10**30), sympy.exp(sympy.pi * sympy.sqrt(163)), sympy.floor(x)),
        *(sympy.Eq(sympy.Function("f")(x), sympy.Abs(x)), x < 1, sympy.Heaviside(x), sympy.binomial(x, 2)),
        *(sympy.Matrix([[x, 1], [2, y]]).inv(), sympy.ImmutableMatrix([[x]]), sympy.Matrix(0, 3, [])),
        *(sympy.solveset(x**2 - 2), sympy.linsolve([x + y - 3, x - y - 1], x, y), sympy.EmptySet),
        *(
            sympy.Poly(x**100 - 1),
            sympy.Poly((x / 2 + y**2) ** 3 + x**9),
            sympy.Poly(0, x, y),
            sympy.Poly(x, domain="QQ"),
        ),
    ]
    for value in values:
        expected, arrived = pickle.loads(pickle.dumps(value)), loads(dumps(value, (), is_result=True))
        assert (type(arrived), arrived, sympy.srepr(arrived)) == (type(expected), expected, sympy.srepr(expected))
    product = loads(dumps(sympy.factor(x**3 - 1), (), is_result=True))
    assert (sympy.expand(product), product.subs(x, 2)) == (x**3 - 1, 7)
    roots = loads(dumps(sympy.FiniteSet(1, 2), (), is_result=True))
    assert 2 in roots and roots & sympy.FiniteSet(2, 3) == sympy.FiniteSet(2)


def test_other_objects_are_refused_without_advice_that_cannot_work():
    class Interned:
        def __new__(cls):
            return cls.known

    Interned.known = object.__new__(Interned)
    for value in (
        *(sympy.Integral(x, x) + 1, sympy.Function("load")(x), sympy.Symbol("a(b)")),
        *(sympy.Poly(x * y, x), sympy.Poly(sympy.sin(x)), sympy.Interval(0, 1), sympy.FiniteSet(sympy.FiniteSet(1))),
    ):
        with pytest.raises(Unsupported):
            dumps(value, ())
        assert types_to_admit(value, (), (), ()) == ([], [])
    assert types_to_admit(Interned(), (), (), ()) == ([], [])


@pytest.mark.parametrize(
    "tree",
    [
        "__import__('os')",
        ["Add", "__import__('os')", X],
        ["sympify", X],
        ["Lambda", X, X],
        ["Symbol", "__import__('os').getpid()", {}],
        ["Symbol", "x\x1b[2J", {}],
        ["Symbol", "x", {"cls": True}],
        ["Function", "exec", X],
        ["Add"],
        ["sin", X, X],
        ["sin", ["Tuple", X]],
        number(1, 0),
        ["Float", "1", 0, 10**12],
        ["Float", "1", 10**18, 53],
        ["Pow", number(2), number(10**12)],
        ["Pow", ["Mul", number(2), X], number(10**12)],
        ["Add", X, nested(5, lambda it: ["Pow", number(9), it], number(9))],
        ["Add", X, nested(5, lambda it: ["exp", it], number(9))],
        ["Add", X, ["sin", ["factorial", number(10**9)]]],
        ["Add", X, nested(25, lambda it: ["Mul", ["Pi"], ["Add", it, number(1)]], number(1))],
        nested(100, lambda it: ["sin", it], X),
        ["FiniteSet", ["FiniteSet", X]],
        ["FiniteSet", *map(number, range(300))],
        ["Poly", "__import__('os')", [number(1)], X],
        ["Poly", "ZZ", ["__import__('os')"], X],
        ["Poly", "ZZ", [number(1, 2)], X],
        ["Poly", "ZZ", [["Pow", number(2), number(99)]], X],
        ["Poly", "ZZ", [number(1)], ["sin", X]],
        ["Poly", "ZZ", [[number(1)]], X, X],
        ["Poly", "ZZ", number(1)],
    ],
)
def test_forged_expression_is_rejected(tree):
    with pytest.raises(ClusterError, match="malformed"):
        forged(["sympy.expression", tree])


@pytest.mark.parametrize("parts", [[1, 1, "__import__('os')"], [10**9, 0], [-1, -1, ["sympy.expression", X]]])
def test_forged_matrix_is_rejected(parts):
    with pytest.raises(ClusterError, match="malformed"):
        forged(["sympy.Matrix", "MutableDenseMatrix", *parts])
