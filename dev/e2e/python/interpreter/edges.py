"""Each form of the compiler, compiled for ordinary operands and then run on others. Every guard must matter here."""

import collections
import contextlib
import ctypes
import gc
import itertools
import math
import random
import sys
import types
import weakref

from programs import (
    Child,
    Guarded,
    Int,
    Noisy,
    Plain,
    Slotted,
    alternatives,
    delegated,
    described,
    enclosing,
    lines,
    overflow,
    steps,
)

WARM_UP_CALLS = 120
#: The forms are divided among so many seeds.
PARTS = 20
INTS = "0 ; 1 ; -1 ; -7 ; 300 ; 2**30 - 1 ; 2**30 ; -2**31 ; 2**53 + 1 ; 2**62 ; -2**62 ; 2**63 - 1 ; 1 - 2**63 ; 2**63"
NUMBERS = f"{INTS} ; 0.0 ; -0.0 ; -2.5 ; 2.0**53 ; 1e308 ; math.inf ; math.nan ; True ; Int(700) ; None"
#: Larger shifts and exponents would fill the memory.
COUNTS = "0 ; 1 ; 2 ; 3 ; -1 ; 32 ; 63 ; 64 ; 0.5 ; 2.0 ; True"
INDICES = "0 ; 1 ; 2 ; -1 ; -2 ; -3 ; 2**32 ; 1 - 2**32 ; 1.0 ; True"
SEQUENCES = """
    [] ; () ; '' ; 'ab' ; [1000, 2.5] ; (1000, 2.5) ; [Noisy(1), (Noisy(2),)] ; [1, 2, 3] ; {0: 1, 1: 2} ; range(2)
    0 ; True ; False ; Items([5, 6]) ; exhausted([1]) ; exhausted((1,)) ; range(2**31 - 2, 2**31 + 1)
    [float('2.5')] * 2
"""
OWNERS = """
    Plain(1.5) ; Plain(0) ; Plain(Noisy(1)) ; Slotted(1.5) ; Slotted(0) ; Child(2.5) ; Guarded(1.5)
    with_dict(Plain(1.5)) ; without_values(Plain(1.5)) ; watched(Plain(1.5)) ; math ; module(pi=3) ; 5
"""
CONTAINERS = """
    {} ; {1: Noisy(1), 300: 2.5, -300: 1, 'a': 3, (1, 2): 4} ; {1, -300, 'a'} ; [1, 2.5, -300] ; ('a', Noisy(1)) ; 'ab'
    collections.defaultdict(list, {1: 2}) ; Globals(value=1) ; vars(Plain(1.5)) ; 5
"""
KEYS = "1 ; 300 ; 1.0 ; 2.5 ; 'a' ; 'value' ; 'first' ; (1, 2) ; [] ; Int(300) ; math.nan"
TEXTS = "'' ; 'ab' ; 'ac' ; ''.join('ab') ; 'äb' ; 'ab' * 99 ; b'ab' ; 1 ; Items()"
ITERATORS = """
    zip([1000, 2.5], 'ab') ; zip([1], [2], [3]) ; zip([1, 2], [3], strict=True) ; zip() ; [(1, 2)] ; enumerate([])
    enumerate([Noisy(1), Noisy(2)]) ; enumerate('ab', 2**31 - 1) ; {1: Noisy(1), 2: 2.5}.items() ; {'ab': 1}
    enumerate([0.5, 1.5], 2**31 - 1) ; zip(*[iter([1, 2, 3])] * 2) ; zip([1, 2], (3,)) ; zip((1,), [2, 3]) ; {(1, 2)}
    zip([1], (2,), [3]) ; itertools.repeat((1, 2), 2) ; collecting(enumerate([[0.5], [1.5]])) ; [[1, 2], 'ab']
    {1: (Noisy(1), 2)}.values() ; zip(map(Noisy, 'ab'), range(999, 2000)) ; (it for it in ['ab'])
"""
ON_ITERATORS = ["zip(range(999), 'abcd'), 0", "enumerate([0.5] * 4), 0", "dict.fromkeys('abcd').items(), 0"]
ON_ITERATORS += ["zip([1, 2], [0.5, 1.5, 2.5]), 0", "zip([1, 2], [(3, 4), [3, 4]][step % 2]), 0", "{(1, 2), (3, 4)}, 0"]
ON_ITERATORS += [
    "[zip([1], [2]), {1: 2}.items(), itertools.repeat((1, 2), 2)][step % 3], 0",
    "map(divmod, [7], [2]), 0",
]
CALLEES = """
    noted ; warmed(noted_with_default) ; warmed(pair_of, 2) ; lambda x: [x] ; warmed(copy_of(noted), calls=7) ; abs
    Plain ; monitored(warmed(copy_of(noted))) ; with_own_call(noted) ; ctypes.string_at(id(noted) + 16, 64)
    Plain(1).method ; steps ; lambda x: 1 / 0 ; lambda x: sys._getframe() ; Slotted ; Returning
"""
TERMS = """
    [] ; [2**62] * 3 ; [-2**62] * 3 ; [0.1] * 10 ; [1, 0.1, 2, True, 1e100, 0.1, -1e100] ; [0.1, 0.2, 1j, 0.1]
    [math.inf, 1.0] ; [1e308, 1e308, -1e308] ; [1.5, 'a'] ; [0.5, 10**400] ; [0.1, Int(7), 0.2] ; [-0.0] ; [True] * 3
"""
JUMP = sys.monitoring.events.JUMP
TRUTHS = """
    [] ; [1, 2**40, 0, 1] ; [0, 0, 2**32, 0] ; [0.5, math.nan, -0.0] ; [0.0, -0.0, math.nan] ; [True, True, False]
    [False, False, True] ; [1, 1, None] ; [0, 0, Int(0), Noisy(1)]
"""
READERS = "all ; any ; list ; lambda it: [each for each in it] ; lambda it: any(each for each in map(bool, it))"
NAMESPACES = """
    {'total': 1, 'value': 300} ; {'value': 1, 'total': 300} ; Globals(total=1, value=2)
    {'total': Noisy(1), 'value': 1} ; watched_dict({'total': 1, 'value': 2}) ; vars(Totals()) ; {'total': 1}
"""
SCRIPT = compile("total = value * 1000 + abs(value)", "<script>", "exec")
#: The operand that no fast form takes, and others.
ODD = "Everything() ; Failing() ; None ; 'äb' ; [1, 2]"
GENERAL_EXPRESSIONS = """
    a + b ; a[b] ; a < b ; 1 if a < b else 2 ; b in a ; b not in a ; not a ; -a ; ~a ; a.other ; a.other() ; a[b:]
    [*a] ; a[b:b:b] ; (*a, b) ; {a: b} ; {it for it in a} ; {it: b for it in a} ; f'{a}{a!r:>{b}}{str(a)}' ; a(b, key=b)
    a(*[b]) ; a(*a, **{}) ; str(*a) ; list(a) ; next(iter(a)) ; str(a).upper() ; str(a).center(b)
    str(a).split(None, b) ; repr(a) ; divmod(b, b) ; pair_of(b, second=a) ; pair_of(b, first=a) ; noted_with_default(a)
    list(delegated(a)) ; Derived().method(a) ; [it for it in steps([a, b])]
    a(b, b, b, b, b, b, b, b, b, b, b, b, b, b, b, b, b, b, b, b, b, b, b, b)
"""
GENERAL_STATEMENTS = """
    a.other = b ; a[b] = b ; del a[b] ; a[b:] = a ; del a[b:] ; x, y = a
    x = str(b) * 2; x += str(a); x += 'ä'; return x
    x = {a}; x = Finalised(); x = b ; Finalised() ; for it in a: break ; with contextlib.nullcontext(): return a
"""
#: These run one after another, each before a call with the ordinary operands. A change of the globals' keys hides any
#: later change, since the first guard then fails.
CHANGES = """
    overflow() ; value = 2.5 ; sqrt = sin = math.cos ; Owner.method = lambda *_: 'own'
    Owner.first = property(lambda _: 'own', lambda *_: None) ; del value ; value = 3.5
    len = abs = min = max = int = float = lambda *_: 'own'
"""

ON_INTS = ["7, 3", "2**40, 2**35"]
ON_REALS = [*ON_INTS, "1.5, 2.5", "7, 2.5", "[7, 1.5][step % 2], 2.5"]
#: A function's body; the operands that it is compiled for; and the values of `a` and of `b` that it then gets.
FORMS = [
    *[(f"return a {it} b", ON_REALS, NUMBERS, NUMBERS) for it in ("+", "-", "*", "/", "%", "<", "==")],
    *[(f"return a {it} b", ["7, 3", "1.5, 2.5"], COUNTS, COUNTS) for it in ("<=", "!=", ">", ">=")],
    *[(f"return a {it} b", ON_INTS, NUMBERS, INTS) for it in ("//", "&", "|", "^")],
    *[(f"return a {it} b", ["7, 2", "2**30, 2", "1.5, 2"], NUMBERS, COUNTS) for it in ("<<", ">>", "**")],
    *[(f"return -(a {it} b)", ["2**40, 2"], INTS, INTS) for it in ("+", "-", "&")],
    ("return -(a << b), -~a", ["2**40, 2"], INTS, COUNTS),
    ("return -~a", ["2**40, 2"], INTS, "0"),
    ("return -a % b, min(-a, -b), max(-a, -b)", ["2**40, 2**35", "1.5, 2.5"], NUMBERS, NUMBERS),
    *[
        (f"return {it}, abs(complex(math.nan))", ["7, 0", "2**40, 0", "1.5, 0"], NUMBERS, "0")
        for it in ("-a", "~a", "not a", "abs(a)", "abs(-a)", "int(a)", "float(a)", "sqrt(a)", "sin(a)", "math.log(a)")
    ],
    ("x = 1 - b\nfor _ in 1, 2, 3:\n y = x + 1\n x = a * 2\nreturn x, y", ["7, 3", "1.5, 2.5"], NUMBERS, "3 ; 2.5"),
    ("x = b\nfor _ in 1, 2, 3: x = x * x + a - x\nreturn x", ["0.5j, 0", "0.5j, 0.5"], f"{NUMBERS} ; 1j", "0 ; 0.5"),
    ("x = -a if b else a * 0.5\nreturn x * 2", ["7, step % 2"], "7 ; 2.5", "0 ; 1"),
    ("x = -a if b else a * 0.5\nif b == 2: return x + 1\nreturn x", ["7, step % 3"], "7 ; 2.5", "0 ; 1 ; 2"),
    (
        "if b: x = -a\nelse: x = a * 0.5\nif b + value: return x * 3",
        ["7, step % 2, globals().update(value=0)"],
        "7",
        "globals().update(value=1) or 0 ; write_near_null(id(int))",
    ),
    ("x = y = a * 1000\nreturn x is y, x in [y], id(x) == id(y)", ["7, 0", "1.5, 0"], NUMBERS, "0"),
    ("x = a * 1000\ny = x\nx = -y\nreturn variables_of_caller(), x, y", ["7, 0", "1.5, 0"], NUMBERS, "0"),
    ("x = a * 1000\nreturn sys._getframe()", ["7, 0"], "7", "0"),
    ("x = sys._getframe()\ny = a * 1000\nreturn x", ["7, 0"], "7", "0"),
    ("if b: x = a\nreturn x", ["7, 1"], "7", "0 ; 1"),
    ("if b: x = a\nlambda: x\nreturn x", ["7, 1"], "7", "0 ; 1"),
    ("x = made(a)\nx = b * 1000\nreturn lines.append('after')", ["int, 1"], "list ; Finalised", "1"),
    ("made(a)\nreturn lines.append('after')", ["int, 1"], "list ; Finalised", "1"),
    ("x, y = made(a), made(b)\nx, y = y, 7\nreturn x", ["int, int"], "list ; Finalised", "list ; Finalised"),
    ("return made(a) is None, made(a) is b", ["bool, 1"], "list ; Finalised", "1"),
    ("return a[b]", ["[1, 2], 1", "(1, 2), 2**40 - 2**40"], SEQUENCES, INDICES),
    ("return a[b]", ["[1, 2], 2**40 * (step == 9)"], SEQUENCES, INDICES),
    ("return made(a)[0], lines.append('after')", ["lambda: SHARED, 0"], "lambda: [Noisy(1), Noisy(2)]", "0"),
    *[(f"a[b] = {it}", ["[1, 2], 1"], SEQUENCES, INDICES) for it in ("b", "b * 1000", "b * 0.5", "a[0]", "'text'")],
    ("x, y = a\nreturn y, x", ["[1, 2], 0", "(1, 2), 0"], SEQUENCES, "0"),
    ("return [it for it in a]", ["[1, 2], 0", "(1, 2), 0", "range(2), 0", "'ab', 0"], SEQUENCES, "0"),
    ("for it in a:\n if b: a.clear()\nreturn it", ["[1, 2], step % 2"], SEQUENCES, "0 ; 1"),
    ("return len(a), not a", ["[1], 0", "(1,), 0", "'a', 0"], SEQUENCES, "0"),
    ("return 1 if a else 2", ["[1], 0", "True, 0"], SEQUENCES, "0"),
    ("return a.first", ["Plain(1.5), 0", "Slotted(1.5), 0", "Owner(), 0"], OWNERS, "0"),
    ("return a.pi", ["math, 0"], OWNERS, "0"),
    ("return a.method(b)", ["Plain(1.5), 0", "Slotted(1.5), 0"], OWNERS, "0"),
    ("return a.method(b)", ["Owner(), 0"], "with_method(Owner())", "0"),
    ("a.first = b * 2\nreturn a.first", ["Plain(1.5), 1.5", "Slotted(1.5), 300", "Owner(), 1.5"], OWNERS, "1.5 ; 300"),
    ("return a[b]", ["{1: 2}, 1", "{'a': 2}, 'a'"], CONTAINERS, KEYS),
    ("return a[-b], -b not in a", ["{-300: 2}, 300"], CONTAINERS, KEYS),
    ("return b in a", ["{1}, 1", "[0, 1], 1", "'ab', 'a'"], CONTAINERS, KEYS),
    ("return a == b, a != b", ["'ab', 'ac'"], TEXTS, TEXTS),
    *[(f"a.append({it})", ["[], 300"], SEQUENCES, "300 ; 2.5") for it in ("b", "b * b", "[b]", "'text'")],
    ("a.append(made(b))", ["[], int"], "[] ; Items() ; collections.deque() ; bytearray()", "int ; Finalised"),
    ("made(a).append(b)\nreturn lines.append('after')", ["lambda: UNSEEN, 0"], "list ; lambda: [Noisy(1)]", "0"),
    ("return [(y, x) for x, y in a]", ON_ITERATORS, ITERATORS, "0"),
    ("for it in a:\n if b: a[it * 2] = it\nreturn it", ["dict.fromkeys('abcd'), 0"], "{'a': 1, 'b': 2}", "0 ; 1"),
    ("return a() * 2, a()", ["seeded().random, 0"], "seeded().random ; seeded().getrandbits ; int ; seeded", "0"),
    ("return a.random() < b, a.random()", ["seeded(), 0.5"], "seeded() ; module(random=int)", "0.5 ; None"),
    ("return a.getrandbits(b), a.random()", ["seeded(), 9"], "seeded() ; module(getrandbits=abs, random=int)", COUNTS),
    ("return a.bit_length(), a.bit_length() + b", ["7, 0", "2**40, 0"], NUMBERS, "0"),
    ("return b(a)", ["7, Int.bit_length"], "7", "Int.bit_length ; Int.bit_count"),
    ("return a.bit_length()", ["7, 0"], "-7 ; module(bit_length=int)", "0"),
    ("return -(a + 5), -(a - 5), a // 8, a % 8, a * 3", ["2**40, 0"], f"{INTS} ; 2**63 - 5 ; 5 - 2**63", "0"),
    ("return math.floor(a), math.ceil(a), math.log2(a)", ["1.5, 0"], NUMBERS, "0"),
    ("return len(a)", ["{1: 2}, 0", "[[1], 'a', (), {}][step % 4], 0"], f"{SEQUENCES} ; {{1, 2}}", "0"),
    ("return a[b]", ["'ab', 1"], TEXTS, INDICES),
    ("return a.upper() == b, b == sys.intern(a.upper())", ["'ab', 'AB'"], TEXTS, "'AB' ; 'AC' ; 'ÄB'"),
    (
        "return made(a)[b, b], (b, b) in made(a)",
        ["lambda: PAIRS, 1"],
        "lambda: PAIRS ; lambda: {(1, 1): Noisy(1)}",
        KEYS,
    ),
    ("return made(a) in made(b)", ["lambda: 1, lambda: PAIRS"], "twice(OwnKey)", "lambda: TWICE.pop()"),
    *[(f"a.first = {it}\nreturn a", ["Plain(0), 2", "Slotted(0), 2"], OWNERS, "2 ; Noisy(2)") for it in ("b", "[b]")],
    (
        "first = next(a)\nif b: del first\nreturn [y for x, y in a], locals()",
        ["zip('abc', 'def'), 1"],
        "zip('abc', 'def')",
        "0",
    ),
    (
        "for at, (x, y) in zip(range(9), [(1, 2)]): pass\nfor x, y in zip(a, b):\n x = y = a[at] = b[at] = 0\n"
        " at += 1\n lines.append('step')",
        ["[1, 2, 3], [1, 2, 3]"],
        "twice(lambda: [Noisy(1), Noisy(2), Noisy(3)])()",
        "TWICE.pop().copy() ; [1, 2, 3]",
    ),
    *[
        (f"return sum({it} for it in a)", ["[1, 2, 3], 0", "[0.5] * 3, 0"], TERMS, "0")
        for it in ("it", "-it", "it > 0")
    ],
    *[
        (f"{name} = b\nreturn {name}({it} for it in a)", [f"[{first}] * 3, {name}" for first in seen], TRUTHS, READERS)
        for name, seen in (("all", ("1", "0.5", "True")), ("any", ("0", "0.0", "False")))
        for it in ("it", "-it", "it != 0")
    ],
    ("if b: monitored(form, b)\nreturn all(it for it in a)", ["[1, 2, 3], 0"], "[1, 2, 0]", "JUMP"),
    # Direct calls, also from C.
    *[(it, ["noted, 1.5"], CALLEES, "1.5") for it in ("return a(b)", "return list(map(a, [b]))")],
    ("return a(b)", ["Plain, 1.5", "Slotted, 1.5", "steps, ()", "Plain(1).method, 1.5"], CALLEES, "1.5"),
    ("return enclosing(made(a))(), lines.append('after')", ["int, 0"], "int ; Finalised", "0"),
    ("x = made(a)\nnoted(b)\nreturn b", ["int, 0"], "int ; Finalised ; lambda: [{1}]", "0"),
    ("x = 1\nnoted(a(x))\nreturn x + 1", ["noted, 0"], "watch_caller ; change_caller", "0"),
    ("return form(a, b - 1) + 1 if b else a()", ["int, 2"], "int", "2 ; 10**3 ; deeply(10**5)"),
    ("return form(a, b=b - 1) + 1 if b else a()", ["int, 2"], "int", "10**3"),
    ("exec(SCRIPT, a)\nreturn a['total']", ["{'total': 0, 'value': 2}, 0"], NAMESPACES, "0"),
    ("exec(SCRIPT, {}, a)\nreturn a['total']", ["{'total': 0.5, 'value': 2}, 0"], NAMESPACES, "0"),
    ("global value\nvalue = a * 1000\nreturn value", ["7, 0"], NUMBERS, "0"),
    ("x = b\nx = a * 1000\nx = str(a)\nreturn (lambda: x)()", ["7, 1"], NUMBERS, "1 ; Noisy(1) ; [1]"),
    # Call-outs.
    *[(f"return {it}", ["Everything(), 1"], ODD, "1 ; None") for it in alternatives(GENERAL_EXPRESSIONS)],
    *[(it, ["Everything(), 1"], ODD, "1 ; None") for it in alternatives(GENERAL_STATEMENTS)],
    ("return a.either, a[b]", ["Plain(1), 0"], OWNERS, "0"),
    # Calls that are inlined, or nearly could be.
    *[
        (f"def leaf(x, y):\n {body}\nreturn leaf({arguments})", ["7, 3", "1.5, 2.5"], NUMBERS, "3 ; 2.5 ; 2**62")
        for body, arguments in [
            ("z = x * y; x, y = y, z - x; return -x + y * value", "a, b"),
            ("return abs(x) % min(y, y + y)", "-a, b * 2"),
            ("return not (z := x) < sqrt(y) * z", "leaf(a, b) * a, b"),
            ("return x", "a * 1000, b"),
            ("return x is x", "a * 1000, b"),
            ("return x if y > 2.75 else -y", "a, b"),
        ]
    ],
    ("def leaf(x): return x * b\nif not a: del b\nreturn leaf(a)", ["7, 3"], "0 ; 7 ; 2.5", "3 ; 2.5"),
    ("def leaf(x): return x.first\nx = leaf(a)\na = None\nreturn x", ["Plain(1.5), 0"], OWNERS, "0"),
    ("def leaf(x, y): return x[y]\nreturn leaf(a, b)", ["{1: 2}, 1", "[1, 2], 1"], CONTAINERS, KEYS),
    ("return a.method(-b)", ["Owner(), 300"], f"with_method(Owner()) ; {OWNERS}", "300"),
    ("return with_own_globals(a)", ["1.5, 0"], NUMBERS, "0"),
    ("return a(b)", ["halved, 1.5"], "halved ; lambda x: -x ; lambda: 0 ; abs ; Plain ; monitored(halved)", "1.5"),
    (
        "def leaf(x): return -x\ntry: x = leaf(a)\nexcept RecursionError: return\nreturn form(a, b - 1) if b else x",
        ["1.5, 1"],
        "1.5",
        "10**5",
    ),
    ("return value", ["0, 0"], "0", "0"),
    ("return min(-a, -b), max(-a, -b)", ["1, 2"], "1", "2"),
]


class Items(list):
    def __getitem__(self, _):
        return "own"

    def __len__(self):
        return 0


class Finalised:
    def __del__(self):
        lines.append(f"finalised with {sorted(sys._getframe(1).f_locals)}")

    def __repr__(self):
        return "Finalised"


class Everything:
    """It has a method in Python for each general form."""

    def answer(self, *others, **named):
        lines.append(f"asked with {others} {named} at {sys._getframe(1).f_lasti}")
        return 1

    __add__ = __getitem__ = __setitem__ = __delitem__ = __lt__ = __contains__ = __neg__ = __invert__ = answer
    __call__ = __setattr__ = __len__ = __hash__ = answer

    def __getattr__(self, name):
        if name != "other":
            raise AttributeError(name)
        return self.answer

    def __iter__(self):
        return iter(Countdown(self.answer() + 1))

    def __repr__(self):
        return type(self).__name__


class Countdown:
    def __init__(self, count):
        self.count = count

    def __iter__(self):
        return self

    def __next__(self):
        self.count -= 1
        if self.count < 0:
            raise StopIteration
        return 1 // (self.count != 2)


class Failing(Everything):
    def answer(self, *_, **__):
        raise ArithmeticError(sys._getframe(1).f_lasti)

    __add__ = __getitem__ = __setitem__ = __delitem__ = __lt__ = __contains__ = __neg__ = __invert__ = answer
    __call__ = __setattr__ = __len__ = __hash__ = __format__ = answer

    def __iter__(self):
        return Countdown(4)


class Derived(Plain):
    def __init__(self):
        super().__init__(1)


class Totals:
    def __init__(self):
        self.total, self.value = 1, 2


class Returning:
    def __init__(self, value):
        return value


class OwnKey(dict):
    __hash__ = object.__hash__

    def __del__(self):
        lines.append("freed its own key")


class Globals(dict):
    def __getitem__(self, name):
        return "own" if name == "value" else super().__getitem__(name)


SHARED = [1, 2]
UNSEEN = []
TWICE = []
PAIRS = {(1, 1): 2.5, 1: 2}
MONITORING_TOOL = 3
RECURSION_LIMIT, THRESHOLDS = sys.getrecursionlimit(), (2000,)
CLASS_OF_FLOAT_MARKER = 10


sys.monitoring.use_tool_id(MONITORING_TOOL, "edges")


def halved(number):
    return number / 2


def noted(value):
    """Its jump keeps it from being inlined."""
    return value if value else 0


def noted_with_default(value, other=2.5):
    return value if value else other


def pair_of(first, second):
    return (first, second) if first else None


def copy_of(function):
    return types.FunctionType(function.__code__.replace(), globals())


def warmed(function, count=1, calls=WARM_UP_CALLS):
    """A few calls leave it observed, and many compiled."""
    for _ in range(calls):
        function(*[1.5] * count)
    return function


OWN_CALL = ctypes.PYFUNCTYPE(ctypes.py_object, *[ctypes.c_int] * 4)(lambda *_: "own")


def with_own_call(function):
    other = types.FunctionType(function.__code__, globals())
    ctypes.pythonapi.PyFunction_SetVectorcall(ctypes.py_object(other), OWN_CALL)
    return other


def twice(kind):
    """Returns a maker, whose result `TWICE` has too."""
    return lambda: TWICE.append(kind()) or TWICE[-1]


def watch_caller(value):
    monitored(types.FunctionType(sys._getframe(1).f_code, {}))
    return value


def change_caller(value):
    sys._getframe(1).f_locals["x"] = 0.5
    return value


def deeply(depth):
    """The limit lasts until the end of the call."""
    sys.setrecursionlimit(2 * depth)
    return depth


def collecting(iterator):
    """The next object that the collector tracks asks for a collection."""
    gc.collect()
    UNSEEN[:] = [[] for _ in range(40)]
    gc.set_threshold(gc.get_count()[0])
    return iterator


def with_own_globals(number):
    return number / SHARED[1]


def monitored(function, event=sys.monitoring.events.PY_RETURN):
    """A tool watches this function, but not its caller."""
    monitoring = sys.monitoring
    monitoring.register_callback(MONITORING_TOOL, event, lambda *it: lines.append(f"monitored {it[1:]}"))
    monitoring.set_local_events(MONITORING_TOOL, function.__code__, event)
    return function


def write_near_null(word):
    """A library's stray write can make the marker of an unboxed float point to something with a class."""
    ctypes.c_uint32.from_address(CLASS_OF_FLOAT_MARKER).value = word
    return 0


def seeded():
    return random.Random(1)


def made(kind):
    return kind()


def exhausted(sequence):
    iterator = iter(sequence)
    list(iterator)
    return iterator


def with_dict(owner):
    vars(owner)
    return owner


def without_values(owner):
    owner.__dict__ = {"first": "in a dictionary", "second": 1, "method": abs}
    return owner


def watched(owner):
    """A change of the attribute must reach the dictionary's watchers."""
    watched_dict(vars(owner))
    return owner


def watched_dict(table):
    ctypes.pythonapi.PyDict_Watch(WATCHER, ctypes.py_object(table))
    return table


def add_watcher():
    kind = ctypes.PYFUNCTYPE(*[ctypes.c_int] * 5)
    callback = kind(lambda event, *_: lines.append(f"dictionary event {event}") or 0)
    return ctypes.pythonapi.PyDict_AddWatcher(callback), callback


WATCHER, _callback = add_watcher()


def with_method(owner):
    owner.method = str
    return owner


def module(**attributes):
    created = types.ModuleType("created")
    vars(created).update(attributes)
    return created


def variables_of_caller():
    return dict(sys._getframe(1).f_locals)


def outcome_of(function, a, b):
    try:
        result = function(a, b)
    except Exception as error:
        return f"{error!r} at {error.__traceback__.tb_next.tb_lasti}"
    if isinstance(a, dict):
        a.pop("__builtins__", None)
    if isinstance(result, types.FrameType):
        result = {name: value for name, value in result.f_locals.items() if value is not result}
    if type(a) in (int, float) and type(result) in (int, float, bool):
        return f"{result!r} {result is a:d}{result is b:d}"
    return f"{described(result)} {described(a)}"


def run(body, ordinary, firsts, seconds):
    class Owner:
        def __init__(self):
            self.first = 1.5

        def method(self, value):
            return value

    scope = globals() | {"Owner": Owner, "value": 1000, "sqrt": math.sqrt, "sin": math.sin}
    exec("\n ".join(["def form(a, b):", *body.split("\n")]), scope)
    form, operands = scope["form"], eval(f"lambda step: ({ordinary})[:2]", scope)
    lines.append(f"seed {body!r} for {ordinary}")
    for step in range(WARM_UP_CALLS):
        try:
            form(*operands(step))
        except TypeError, IndexError, KeyError:
            continue
    makers = [[(it, eval(f"lambda: {it}", scope)) for it in alternatives(texts)] for texts in (firsts, seconds)]
    for (first, a), (second, b) in itertools.product(*makers):
        lines.append(f"{first}, {second}: {outcome_of(form, a(), b())}")
        sys.setrecursionlimit(RECURSION_LIMIT)
        gc.set_threshold(*THRESHOLDS)
    write_near_null(0)
    # It has the keys of the ordinary globals, and so their version.
    scope_of_subclass = Globals(scope)
    lines.append(outcome_of(types.FunctionType(form.__code__, scope_of_subclass), *operands(1)))
    for change in CHANGE_CODES:
        exec(change, scope)
        lines.append(outcome_of(form, *operands(1)))

    # Neither feedback nor compiled code may keep a class alive, while the code itself lives.
    reference, code = weakref.ref(Owner), form.__code__
    scope.clear()
    del Owner, scope_of_subclass, form
    gc.collect()
    lines.append(f"{code.co_name} has outlived its class: {reference() is None}")


CHANGE_CODES = [compile(it, "<change>", "exec") for it in alternatives(CHANGES)]


def transcript(part):
    lines.clear()
    for body, all_ordinary, firsts, seconds in FORMS[part::PARTS]:
        for ordinary in all_ordinary:
            run(body, ordinary, firsts, seconds)
    return "\n".join(lines)


# The texts above use these.
__all__ = [
    "Child",
    "Guarded",
    "Int",
    "Noisy",
    "Plain",
    "Slotted",
    "collections",
    "contextlib",
    "delegated",
    "enclosing",
    "overflow",
    "steps",
    "transcript",
]
