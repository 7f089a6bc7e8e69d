"""Random programs that exercise the fast loop, and a transcript of everything that they can observe.

A program is a loop over random statements. Its variables mostly keep their kinds, so that CPython specialises the
instructions, and get values from the edges of what the fast loop handles.
"""

import array
import collections
import contextlib
import ctypes
import enum
import functools
import gc
import math
import operator
import random
import re
import sys
import traceback
import tracemalloc
import types
import weakref

ITERATIONS = 36
STATEMENTS = 14
lines = []
collections_started = []


class Noisy:
    """An object that reports when it is freed, and where."""

    def __init__(self, name):
        self.name = name

    def __repr__(self):
        return f"Noisy({self.name})"

    def __del__(self):
        frame = sys._getframe(1)
        lines.append(f"freed {self.name} in {frame.f_code.co_name} at {frame.f_lasti}")


class Plain:
    shared = 1000.5

    def __init__(self, first, second=0.25):
        self.second = second
        if first:
            self.first = first

    def __repr__(self):
        return "Plain"

    def method(self, value, other=0.75):
        return self.second, value, other

    @property
    def either(self):
        return self.second or self.first

    def __getitem__(self, key):
        return key, self.second

    # Otherwise it would be an endless sequence.
    __iter__ = None


class Child(Plain):
    """It has its attributes in another order, and one that hides the method."""

    shared = None

    def __init__(self, first, second=None):
        self.first, self.kind, self.second = first, Child, second
        if second is None:
            self.method = abs


class Guarded(Plain):
    second = property(lambda _: "guarded", lambda _, value: see("set", value))


class Pretender(Plain):
    __class__ = Noisy


class Slotted:
    __slots__ = "first", "second"
    shared = "class"
    __init__, __repr__, method = Plain.__init__, Plain.__repr__, Plain.method
    either, __getitem__, __iter__ = Plain.either, Plain.__getitem__, None


class Point(collections.namedtuple("Point", "first second")):
    shared = collections.namedtuple("Triple", "x y z").z


class Colour(enum.Enum):
    RED = 1


class Hiding(type):
    shared = property(lambda _: "of the metaclass")


class Hidden(metaclass=Hiding):
    shared, first = 2.5, staticmethod(3.5)


class Table(dict):
    def __getitem__(self, key):
        return "overridden"

    def __contains__(self, key):
        return False

    __setitem__ = dict.setdefault


class Int(int):
    def __add__(self, other):
        return "overridden"


EDGES = [0, 1, 2, 3, 5, 6, 63, 64, 255, 256, 257, 1000, 32768, 46341, 10**9 + 7]
EDGES += [2**bits + offset for bits in (29, 30, 31, 32, 53, 59, 60, 62, 63, 64) for offset in (-1, 0, 1)]
INTS = [*EDGES, *(-it for it in EDGES), *range(-6, 9), *range(300, 340)]
FLOATS = [0.0, -0.0, 0.5, -1.5, 2.0, 1e-310, 1e308, 2.0**30, 2.0**60, -(2.0**53), 256.9, math.inf, -math.inf, math.nan]
STRS = ["", "a", "b", "ab", "ba", "key", "é", "aé", "€€", "x" * 33, "x" * 32 + "y", "0123456789"]
KEYS = [
    *range(-3, 9),
    1000,
    1024,
    2048,
    2**30,
    2**31 - 1,
    *STRS,
    (0, 1),
    (1, 0),
    ("a", -1),
    (1000, "key"),
    (2.0, 1),
    3.0,
]
#: Their hashes are their addresses, so they must not be in a set whose order is shown.
IDENTITY_KEYS = [Plain(1), Plain]
OWNERS = [Plain, Slotted, Child, Guarded, Pretender]
DICE = random.Random()
roll, roll_bits = DICE.random, DICE.getrandbits
total = None
LAZY = types.ModuleType("lazy")
LAZY.first, LAZY.__getattr__ = 1000.75, str.upper
PAIR = [1000.5, "second"]
LARGE = [dict.fromkeys(range(size), 7.5) for size in (200, 30_000)]


def fresh(value):
    """Returns an equal object that nothing else refers to, and that has no hash yet."""
    if type(value) is tuple:
        return tuple([fresh(it) for it in value])
    return "".join([*value, ""]) if type(value) is str else operator.neg(-value)


def maker(pick):
    """Returns functions that make a random value of each kind."""

    def usual(values, others):
        return lambda: fresh(pick.choice(values)) if pick.random() < 0.96 else pick.choice(others)

    def several(kind):
        return [makers[kind]() for _ in range(pick.choice([0, 1, 2, 2, 3, 3, 7]))]

    def keys():
        return pick.sample(pick.choice([KEYS, STRS]), pick.choice([4, 11]))

    def owner():
        instance = pick.choice(owner_classes)(makers["any"](), makers["any"]())
        if pick.random() < 0.04 and type(instance) is Plain:
            vars(instance)[pick.choice(["shared", "other"])] = 5
        return instance

    def table():
        if pick.random() < 0.1:
            return pick.choice(LARGE)
        return dict_class({it: makers["any"]() for it in keys() + IDENTITY_KEYS[: pick.choice([0, 0, 2])]})

    owner_classes = pick.choice([[Plain], [Plain], [Slotted], [Plain, Child], OWNERS])
    with_default = functools.partial(collections.defaultdict, float)
    dict_class = pick.choice([dict, dict, dict, with_default, collections.Counter, collections.OrderedDict, Table])
    makers = {
        "int": usual(INTS, [True, Int(700), 2.5]),
        "index": usual(range(-3, 4), [70, -70, True]),
        "float": usual(FLOATS, [7, None]),
        "complex": lambda: complex(pick.choice(FLOATS), pick.choice(FLOATS[:6])),
        "array": lambda: array.array(pick.choice("ddilb"), [1, -2, 100]),
        "str": usual(STRS, [b"a"]),
        "key": usual(KEYS, [None, [], True]),
        "bytes": lambda: pick.choice([bytes, bytearray])(pick.randbytes(3)),
        "tuple": lambda: tuple(several(pick.choice(["any", "float", "int"]))),
        "list": lambda: several("any"),
        "dict": table,
        "set": lambda: pick.choice([set, frozenset])(keys() + list(range(0, pick.choice([0, 600]), 32))),
        "owner": owner,
        "noisy": lambda: Noisy(pick.randrange(10**6)),
        "any": lambda: pick.choice([makers[it] for it in ("int", "float", "str", "noisy")] + [type(None)])(),
    }
    return makers


def alternatives(text):
    return re.split(r"\s*(?:\n| ; )\s*", text.strip())


#: Each `<kind>` becomes an expression of that kind, and each `[kind]` one of its variables.
EXPRESSIONS = {
    "int": """
        <int> + <int> ; <int> - <int> ; <int> * <int> ; <int> // <int> ; <int> % <int> ; <int> % 1000 ; <int> // 7
        <int> & <int> ; <int> | <int> ; <int> ^ <int> ; <int> >> <index> ; <int> << <index> ; [int] << 29 ; <int> >> 63
        -<int> ; [int] ** 2 ; abs(<int>) ; min(<int>, <int>) ; max(<int>, <int>) ; int(<float>) ; ord(<str>) ; 300 ; 7
        len(<list>) ; len(<str>) ; len(<dict>) ; len(<bytes>) ; len(<tuple>) ; <bytes>[<index>] ; 123456789012
        math.floor(<float>) ; math.ceil(<float>) ; <int>.bit_length() ; DICE.getrandbits([index]) ; roll_bits(32)
        roll_bits(33) ; max(<int>, <index>, <int>) ; <array>[<index>]
    """,
    "index": "0 ; 1 ; 2 ; -1 ; [index] + 1",
    "float": """
        <float> + <float> ; <float> - <float> ; <float> * <float> ; <float> / <float> ; <int> / <int> ; -<float>
        <float> + <int> ; <int> - <float> ; <int> * <float> ; <float> / <int> ; abs(<float>) ; float(<int>) ; 1.25
        math.sqrt(<float>) ; math.sqrt(<int>) ; min(<float>, <float>)
        max(<float>, <int>) ; math.pi ; [float] * [float] ; <float> ** 2 ; (<float> / 1) ** <float>
        <int> ** 0.5
        <float> % <float> ; <int> % 2.5 ; math.sin(<float>) ; math.cos(<int>) ; math.exp(<float>) ; math.log(<float>)
        math.tanh(<float>) ; math.log2(<int>) ; DICE.random() ; roll() ; abs(<complex>) ; min(<float>, <int>, <float>)
    """,
    "complex": "<complex> + <complex> ; <complex> - <complex> ; <complex> * <complex> ; <complex> * <float>",
    "str": """
        <str>[<index>] ; <str>[0] ; 'key' ; 'a' ; <str> + <str> ; <str>[<index>:<index>] ; <str>[<index>:] ; <str>[1:]
        <str>[::-1] ; chr(<int>)
    """,
    "key": "<index> ; <str> ; 1024 ; -1 ; (<index>, <index>) ; (1000, <str>) ; ('a', -[index]) ; 0 ; 'key' ; (0, 1)",
    "dict": "{it: <any> for it in (<key>, <key>, <key>)} ; [dict] ; [dict]",
    "set": "{it for it in (<key>, <key>, <key>, 8, 16, 24)} ; [set] ; [set]",
    "tuple": "(<any>, <any>) ; (<float>, <int>) ; (<int>, <str>, <float>) ; (<float>,) ; <owner>.method(<any>)",
    "list": """
        [<any>, <any>] ; [it for it in <tuple>] ; [*<tuple>] ; [<int> for _ in range(6)] ; [] ; <list>[<index>:<index>]
        <list>[:<index>] ; <list>[-2:] ; <list>[::2] ; [<float>, <str>, <int>]
    """,
    "owner": "make['owner']() ; make['owner']() ; Plain(<any>, <any>) ; Plain(<float>) ; Child(<any>) ; Plain(<tuple>)",
    "noisy": "Noisy(step)",
    "bool": """
        <int> < <int> ; <int> >= <int> ; <index> == <index> ; <float> <= <float> ; <float> != <float> ; <float> > <int>
        <str> == <str> ; <str> != <str> ; <any> is <any> ; <any> is not None ; <any> is None ; [int] is <int>
        <key> in <dict> ; <key> not in <dict> ; <key> in <set> ; <key> not in <set> ; not <bool> ; <bool> and <bool>
        isinstance(<float>, float) ; isinstance(<any>, Noisy) ; not <int>
        isinstance(<owner>, Plain) ; isinstance(<owner>, Noisy) ; Plain in <dict> ; <owner> in <set> ; <str> in <str>
        <any> in <list> ; <float> in <tuple> ; <index> in [2, 1.0, <int>] ; (<index>, 1) in ((0, 1), (1, 1), (2,))
        <str> < <str> ; <tuple> <= <tuple> ; (<index>, <str>) > (<index>, <str>) ; (<float>, 1) == (<float>, 1, 2)
        <tuple> != <tuple> ; operator.ge(<int>, <float>) ; operator.lt(<int>, <int>)
        not <list> ; not <str> ; not <owner> ; not none
    """,
    "any": """
        <int> ; <float> ; <str> ; <noisy> ; <bool> ; <list>[<index>] ; <list>[1] ; <list>[-1] ; <tuple>[0] ; <tuple>[-2]
        <dict>[<key>] ; <dict>.get(<key>) ; <dict>.get(<key>, <any>) ; <list>.pop() ; <owner>.first ; <owner>.second
        <owner>.shared ; Plain.shared ; first(<any>, <any>) ; unpacked(<tuple>) ; cell ; swap_cell(<any>) ; FLOATS[2]
        (<any> if <bool> else <any>) ; (<any> or <any>) ; depth(<index>) ; [tuple] ; frame_of(<any>).f_locals['_value']
        <owner>.either ; optional(<any>) ; optional(<any>, <any>) ; optional() ; starred(<any>) ; awaited(<any>)
        <owner>[<any>] ; bound(<any>) ; <dict>[Plain] ; <dict>.get(<owner>, 1) ; <complex> ; total ; <owner>.method
        type(<any>) ; type(<owner>) ; LAZY.first ; LAZY.absent ; LAZY.__doc__ ; (lambda it=<any>: it)()
        through_c([index])
        Point(<any>, <any>).second ; Point(1, 2).shared ; Colour.RED.value ; Hidden.shared ; Hidden.first
    """,
}
STATEMENT_FORMS = """
    [int] = <int> ; [float] = <float> ; [any] = <any>
    [tuple] = <tuple> ; [int] += <int> ; [int] %= <int> ; [float] /= <int>
    see(<int>) ; see(<int>) ; see(<float>) ; see(<bool>) ; see(<any>) ; see(<any>) ; <any> ; cell = <any> ; late = <any>
    [any], [any] = <any>, <any> ; [any], [any] = <tuple> ; [any], [any], [any] = <tuple> ; [any], [any] = <list>
    [list][<index>] = <any> ; [list][1] = [list] ; [list][-1] = <any> ; [list][0] += <float> ; [list].append(<any>)
    [dict][<key>] = <any> ; [dict][0] = <tuple> ; [bytes][<index>] = <int> ; del [dict][<key>] ; [any] = [any] = <any>
    <owner>.first = <any> ; [owner].second = [owner] ; del [owner].first ; see(late) ; del late ; see([int], <int>)
    if <bool>: see(<any>) ; if <int>: [any] = None ; if (<any>) is None: see(1) ; if (<any>) is not None: see(2)
    for [any] in <list>: see([any]) ; for [any] in <tuple>: pass ; for [any] in steps(<tuple>): see([any])
    for [int] in range(2**30 - 2, 2**30 + 2): see([int]) ; for [int] in range(9 - 99 * step, 300, 97): see([int])
    see([it for it in delegated(<list>)])
    for [int], [any] in enumerate(<list>, [int]): see([int] * 1, [any])
    for [any] in enumerate(<tuple>): see([any])
    for [any], [any] in zip(<list>, <tuple>): see([any]) ; for [any], [any] in zip(*[iter(<list>)] * 2): see([any])
    for [any], [any] in enumerate([list], 255): [list].pop() ; for [any] in zip(<tuple>, <list>, <list>): see([any])
    see([hash(it) for it in zip([1.5, 2.5, 3.5, 4.5], range(4))], [hash(it) for it in enumerate([1.5, 2.5, 3.5])])
    see(sum(it * 0.5 for it in range(3))) ; [list].sort(key=lambda it: grow([list]))
    see([it * 1000 for it in range([index]) if it is not cell]) ; churn()
    [any], [any] = PAIR ; Plain.shared = <float> ; depth(10**4)
    [dict][<key>] = <any> ; [dict][<key>] += 1.5 ; [dict][Plain] = <any> ; [dict][step + 10**5] = 0.5 ; total = <any>
    [set].add(<key>) ; [set].discard(<key>) ; [array][<index>] = <float> ; [array][<index>] = <index> ; see(<str>)
    see(<list>) ; see(<dict>, <set>) ; see(<complex>) ; see(<owner>) ; [owner].second = <any> ; bound = <owner>.method
    [owner].first = <float> ; watched = weak([owner]) ; cycle(<any>)
    for [any] in range([index]): see([any]) ; for [any] in range(<int> % 9, [index], <index>): see([any])
    for [any] in range([index], 3): pass ; for [any] in <str>: see([any]) ; for [any] in iter(range(299, 302)): pass
    for [any], [any] in enumerate(<str>): see([any]) ; for [any], [any], [any] in zip(<str>, range(255, 259), <list>): 0
    for [any], [any] in small(<dict>).items(): see([any]) ; for [any] in small(<dict>).values(): see([any])
    for [any] in small([dict]).keys(): [dict].pop(<key>, 0) ; for [any] in small(<dict>).items(): see([any])
    for [any] in <list>: see([any], FAR) ; if <bool>: see(FAR) ; if not <bool>: see(FAR)
    [list].extend([<any>]) ; [int] = <int> * <int> + <int> ; see(<list>, <tuple>, <owner>)
    see([int] % 2**61, [int] >> 0, [int] * 1) ; see(max(0.0, -0.0, 0), min([int], [int]))
    see(overflow(), <float>, abs(complex(math.nan))) ; see(overflow(), <complex>, abs(complex(math.nan)))
    [any] = flanked(Noisy(1), [any], Noisy(2), [any]) ; [any] = Plain(<float>) ; watched = weak(Plain(1))
    see(list(steps(<tuple>)), list(map(first, <list>, <list>))) ; through_c(10**4) ; see(list(map(optional, <list>)))
    see(next(it for it in <list>)) ; see(tuple((it, cell) for it in <tuple>)) ; [any] = enclosing(<any>)()
    watched = weak(enclosing(<any>)) ; renamed(lambda: cell) ; see(*renamed(steps(<list>))) ; watched = ended(<list>)
    for [any] in with_holes(step): see([any]) ; see(len([0 for _ in <set>])) ; for _ in [set]: [set].add(step + 7000)
"""
KINDS = ["int", "index", "float", "str", "key", "bytes", "tuple", "list", "dict", "set", "owner", "noisy", "any"]
KINDS += ["complex", "array"]
#: An expression whose code is too long for a jump of one byte.
FAR = " + ".join(["step"] * 45)


def source_of(pick, is_function):
    def variable(kind):
        return f"{kind}_{pick.randrange(2)}"

    def expression(kind, depth):
        if pick.random() < 0.01:
            kind = pick.choice(["float", "noisy", "any", "owner"])
        if kind in KINDS and (kind not in EXPRESSIONS or pick.random() < 0.4 * depth):
            return variable(kind)
        return f"({expand(pick.choice(alternatives(EXPRESSIONS[kind])), depth + 1)})"

    def expand(form, depth):
        form = form.replace("FAR", FAR)
        form = re.sub(rf"\[({'|'.join(KINDS)})\]", lambda it: variable(it[1]), form)
        return re.sub(r"<([a-z]+)>", lambda it: expression(it[1], depth), form)

    # Only the first 16 variables get the combined instructions.
    names = [f"{kind}_{number}" for kind in KINDS for number in range(2)]
    pick.shuffle(names)
    body = [f"{name} = make['{name[:-2]}']()" for name in names]
    for _ in range(STATEMENTS):
        statement = expand(pick.choice(alternatives(STATEMENT_FORMS)), 0)
        body += ["try:", f"    {statement}", "except Exception as error:", "    failed(error)"]
    body += [f"see({', '.join(names)})", "watch(step)"]
    start = [
        "global total",
        "cell = none = None",
        "bound = Plain(1.5).method",
        "def swap_cell(value):",
        f"    {'nonlocal' if is_function else 'global'} cell",
        "    old, cell = cell, value",
        "    return old",
    ]
    code = [*start, f"for step in range({ITERATIONS}):", *(f"    {it}" for it in body)]
    return "\n    ".join(["def program():", *code]) + "\nprogram()" if is_function else "\n".join(code)


def first(value, other):
    pair = PAIR[0] * 3, PAIR[0] + 0.5
    del other
    return value if pair else None


def optional(value, second=PAIR, third=1000.25):
    return third, second, value


def starred(value, second=PAIR, *others, named=2.5):
    return value, second, others, named


def unpacked(pair):
    left, right = pair
    return right, left


def depth(remaining):
    return 0.5 if remaining <= 0 else depth(remaining - 1) + 1.0


def through_c(remaining):
    return 0.5 if remaining <= 0 else next(map(through_c, [remaining - 1])) + 1.0


def flanked(*items):
    """Returns a list whose finalisers show from which end it is cleared."""
    at_both_ends = Noisy(0)
    return [at_both_ends, *items, at_both_ends]


def enclosing(value):
    return lambda: value


def renamed(it):
    it.__name__ = fresh("renamed")
    return it


def ended(values):
    generator = (it for it in values)
    see(*generator, *generator)
    return weak(generator)


def with_holes(step):
    numbers = {step, 300, 1000, 1008, "key"}
    numbers.discard(1000)
    return numbers


def frame_of(_value):
    return sys._getframe()


def steps(values):
    try:
        raise KeyError(len(values))
    except KeyError:
        for value in values:
            yield value
            see(sys.exception())
    return values or None


def delegated(values):
    yield from steps(values)


@types.coroutine
def suspend(value):
    return (yield value)


async def relay(value, levels):
    return await (relay(value, levels - 1) if levels else suspend(value))


def awaited(value):
    coroutine = relay(value, 2)
    see(coroutine.send(None))
    try:
        coroutine.send(value)
    except StopIteration as end:
        return end.value


def grow(items):
    items.append(1.5)
    return 0


def small(table):
    return table if len(table) < 100 else {}


def overflow():
    """Sets `errno`, which `abs` of a complex number with a NaN mistakes for an error of its own."""
    with contextlib.suppress(OverflowError):
        abs(complex(1.7e308, 1.7e308))


def weak(owner):
    return weakref.ref(owner, lambda _: see("unreachable"))


def cycle(value):
    """Leaves `value` to the collector."""
    holder = [value]
    holder.append(holder)


def churn():
    """Frees more numbers and lists than CPython's free lists take."""
    numbers = [it + 0.5 for it in range(1100)]
    for index in range(1100):
        numbers[index] = None
    return len([[it + 0.5] for it in range(110)])


def described(value, depth=0):
    if isinstance(value, (list, tuple, dict, set, array.array, Plain, Slotted)) and depth < 2:
        if type(value) in OWNERS:
            parts = [getattr(value, name, "unset") for name in ("first", "second")]
        elif len(value) < 100:
            parts = [*value, *value.values()] if isinstance(value, dict) else list(value)
        else:
            parts = [len(value)]
        texts = [described(it, depth + 1) for it in parts]
        # The hash of any other item of a set may be its address.
        has_order = type(value) is not set or all(type(it) in (int, str) for it in parts)
        inside = ", ".join(texts if has_order else sorted(texts))
        text = f"{type(value).__name__}{gc.is_tracked(value):d}+{value.__sizeof__()}({inside})"
    else:
        text = str(len(value)) if isinstance(value, (list, tuple, dict, set, frozenset)) else repr(value)
    return f"{re.sub(' at 0x[0-9a-f]+', '', text) if '0x' in text else text}#{min(sys.getrefcount(value), 999)}"


def see(*values):
    same = [at for at, it in enumerate(values) if it is values[0]]
    lines.append(f"{' '.join([described(it) for it in values])} {same} {sys.exception()!r} {gc.get_count()[0]}")


def failed(error):
    depth = len(list(traceback.walk_tb(error.__traceback__)))
    lines.append(f"{error!r} at {error.__traceback__.tb_lasti}, {depth} frames deep")


def watcher(pick):
    """Returns a function that a program calls after each iteration. Some turn on a tracer halfway."""
    monitoring, traced = sys.monitoring, {"program", "<module>", "__init__", "first", "steps", "unpacked"}

    def trace(frame, event, _):
        if frame.f_code.co_name not in traced:
            return None
        lines.append(f"{event} {frame.f_code.co_name} {frame.f_lineno}")
        return trace

    def monitor(code, *where):
        # Disabling some events mixes instrumented instructions with plain ones.
        if code.co_name not in traced or where[0] % 3:
            return monitoring.DISABLE
        lines.append(f"monitored {code.co_name} {where}")
        return None

    def start_tracing():
        sys._getframe(2).f_trace = trace
        sys.settrace(trace)

    def start_monitoring():
        events = [monitoring.events.LINE, monitoring.events.JUMP, monitoring.events.BRANCH_LEFT]
        for event in events:
            monitoring.register_callback(0, event, monitor)
        monitoring.set_events(0, sum(events))

    start = pick.choice([start_tracing, start_monitoring, lambda: sys.setprofile(trace), tracemalloc.start, *[int] * 8])

    def watch(step):
        if step == ITERATIONS - 8:
            start()
        if step == ITERATIONS - 4:
            sys.settrace(None)
            sys.setprofile(None)
            monitoring.set_events(0, 0)
            tracemalloc.stop()

    return watch


def note_collection(phase, _):
    """Sorts the lines of a collection, whose order depends on a flag that CPython leaves unset in new generators."""
    if phase == "start":
        collections_started.append(len(lines))
    else:
        start = collections_started.pop()
        lines[start:] = ["collected", *sorted(lines[start:])]


def powers(pick):
    """Returns a checksum of squares and square roots. Very few of them are not rounded correctly."""
    bases = [math.ldexp(pick.random(), pick.choice([0, 1, 40, -330, 330, 600]) // 2) for _ in range(1000)]
    return hash((*[it**2 for it in bases], *[it**0.5 for it in bases]))


def c_strings(pick):
    """Measures and copies a text at each alignment, with a zero in front of it."""
    results = []
    for start in range(1, 9):
        text = bytes(pick.choices([1, 97, 128, 255], k=pick.randrange(30)))
        source, copy = (ctypes.create_string_buffer(it, 48) for it in (bytes(start) + text, b"x" * 48))
        address = ctypes.c_void_p(ctypes.addressof(source) + start)
        ctypes.pythonapi.strncpy(copy, address, pick.randrange(40))
        results += [ctypes.string_at(address), copy.raw]
    return b" ".join(results)


def transcript(seed):
    pick = random.Random(seed)
    source = source_of(pick, is_function=pick.random() < 0.9)
    lines[:] = [f"seed {seed}", source]
    DICE.seed(seed)
    gc.set_threshold(pick.choice([30, 2000]))
    scope = globals() | {"make": maker(pick), "watch": watcher(pick)}
    exec(compile(source, "<program>", "exec"), scope)
    scope.clear()
    gc.collect()
    see(
        *INTS,
        *FLOATS,
        *KEYS,
        PAIR,
        LARGE,
        first,
        first.__code__,
        abs,
        len,
        math.sqrt,
        list.append,
        dict.get,
        Plain.method,
        *OWNERS,
        *IDENTITY_KEYS,
        DICE,
        roll,
        roll(),
        powers(pick),
        c_strings(pick),
    )
    return "\n".join(lines)


sys.monitoring.use_tool_id(0, "transcript")
sys.setrecursionlimit(200)
gc.collect()
gc.freeze()
gc.callbacks.append(note_collection)
