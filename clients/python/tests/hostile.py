"""Well-formed messages of a hostile device, and a meter for the work that decoding one takes.

They are built from the format's grammar, with values that stand for far more than their bytes in every position.
"""

import contextlib
import functools
import importlib.util
import json
import struct
import sys
import tracemalloc

#: Expanding this many members exceeds the memory limit of a message many times over, but does not endanger the machine.
MANY = 3_000_000
#: An integer can have the hash of a range of this length.
COLLIDING = next(it for it in range(MANY, 2 * MANY) if 0 <= hash(range(it)) < sys.hash_info.modulus)


def package_of(tag):
    prefix = tag.partition(".")[0]
    names = {"np": "numpy", "pd": "pandas", "mp": "mpmath"}
    return prefix if prefix in ("scipy", "PIL", "lmfit", "pint", "sympy") else names.get(prefix)


@functools.cache
def is_installed(tag):
    return not package_of(tag) or importlib.util.find_spec(package_of(tag)) is not None


class Bytes(int):
    """The node of a buffer."""

    def __new__(cls, content):
        node = super().__new__(cls, len(content))
        node.content = content
        return node


def message(head):
    def buffers(node):
        if isinstance(node, list):
            for it in node:
                yield from buffers(it)
        elif isinstance(node, Bytes):
            yield node.content

    text = json.dumps(head, separators=(",", ":")).encode()
    return len(text).to_bytes(4, "little") + text + b"".join(buffers(head))


def exception(module, name, arguments, *fields):
    return ["exception", [[None, module, name], [None, "builtins", "ValueError"]], "m", ["tuple", *arguments], *fields]


def empty(dtype, shape=(0,)):
    return ["np.array", dtype, list(shape), "C", Bytes(b"")]


def integers(numbers, code="q"):
    dtype = {"q": "<i8", "b": "|i1"}[code]
    return ["np.array", dtype, [len(numbers)], "C", Bytes(struct.pack(f"<{len(numbers)}{code}", *numbers))]


def scalar(number):
    return ["np.scalar", ["np.array", "<i8", [], "C", Bytes(struct.pack("<q", number))]]


def long_int(number):
    return ["int", f"{number:x}"]


def probe_chain(size, count):
    """Keys with distinct hashes that fill a run of the probe sequence of a dict with `size` slots, and then walk it."""
    mask = size - 1
    chain = [1]
    while len(chain) < count * 3 // 4:
        chain.append((chain[-1] * 5 + 1) & mask)
    taken, walkers, number = set(chain), [], size

    def stays_on_chain(number):
        slot = number & mask
        while slot in taken and number:
            number >>= 5
            slot = (slot * 5 + 1 + number) & mask
        return slot in taken

    while len(chain) + len(walkers) < count:
        if stays_on_chain(number := number + 1):
            walkers.append(number)
    return chain + walkers


#: The tags of entries that may refer to others.
LINKS = ("list", "tuple", "dict", "set", "deque", "object", "object", "namespace", "chainmap", "exception", None)


def linked(head, *members):
    """A node that holds one or two members. `head` is a tag, or "object" and a number of `values.CLASSES`."""
    if head == ["object", 0]:
        return [*head, ["tuple", *members]]
    if head[0] == "object":
        return [*head, None, *(it for pair in zip("xy", members) for it in pair)]
    return [*head, *([None] if head == ["deque"] else []), *members]


def graph(*entries):
    return ["graph", Bytes(b""), *entries]


class Generator:
    """Generates random nodes. Each position gets a node of the expected kind, or sometimes any other."""

    def __init__(self, rng, errors, *, has_science):
        """`errors` are the modules and names of imported exception classes."""
        self.rng, self.errors, self.has_science = rng, errors, has_science
        # The number of entries in the graph that is being generated.
        self.entry_count = 0

    def pick(self, *choices):
        return self.rng.choice(choices)

    def lazy(self):
        """Returns a small node that stands for a huge value."""
        nodes = [["range", 0, MANY, 1], ["range", 0, 10**18, 1], ["decimal", f"1e{MANY}"], MANY, "../../x", "\x1b[2J"]
        nodes += [long_int(1 << 4000), ["path", False, "//host/share"], ["tuple", nodes[0]], ["list", nodes[0]]]
        if self.has_science:
            nodes += [empty(f"|S{MANY * 20}"), empty("<f8", (MANY, 0)), ["np.dtype", f"<U{MANY * 4}"]]
            nodes += [["pd.RangeIndex", nodes[0], None], scalar(hash(range(COLLIDING))), ["range", 0, COLLIDING, 1]]
            nodes += [["scipy.sparse", "coo", True, [MANY, 9], empty("<f8"), empty("<i8"), empty("<i8")]]
        return self.pick(*nodes)

    def node(self, depth=3, tag=None):
        """A node with this tag, or with any."""
        if tag is None and self.entry_count and self.rng.random() < 0.5:
            return self.reference()
        if tag == "ref":
            return self.node(depth, "graph") if not self.entry_count else self.reference()
        if tag is None and (depth <= 0 or self.rng.random() < 0.5):
            return self.lazy() if self.rng.random() < 0.8 else self.pick(None, True, 0, 1, 2.5, "a")
        parts = self.grammar(depth - 1)
        tag = tag or self.pick(*(it for it in parts if is_installed(it) and (self.has_science or not package_of(it))))
        return [tag, *(self.node(depth - 1) if self.rng.random() < 0.1 else it for it in parts[tag]())]

    def reference(self):
        return ["ref", self.rng.randrange(self.entry_count)]

    def graph(self, depth):
        """Random links, or a tower in which each entry repeats the next one, so that it stands for 2**60 values."""
        outer, is_tower = self.entry_count, self.rng.random() < 0.3
        count = self.entry_count = 60 if is_tower else self.rng.randrange(1, 7)
        entries = [self.node(min(depth, 1), self.pick(*LINKS)) for _ in range(1 if is_tower else count)]
        if is_tower:
            link = self.pick(["list"], ["tuple"], ["frozenset"], ["object", 0], ["object", 3], ["object", 4], ["deque"])
            entries += [linked(link, ["ref", it], ["ref", it]) for it in range(2, count)] + [["tuple", self.lazy()]]
            entries[0] = entries[0] if self.rng.random() < 0.5 else linked(["set"], ["ref", 1])
        self.entry_count = outer
        return [Bytes(b""), *entries]

    def grammar(self, depth):
        """The makers of each tag's parts."""
        rng, pick = self.rng, self.pick

        def one(tag=None):
            return self.node(depth, tag)

        def some():
            return [one() for _ in range(rng.randrange(4))]

        def keys():
            return pick(some, lambda: [self.lazy() for _ in range(6)])()

        def pairs():
            return [it for key in keys() for it in (key, one())]

        def fields():
            names = ["shape", "dtype", "filename", "cmd", "msg", "data", "x", "__notes__", "with_traceback", "errno"]
            return [it for name in rng.sample(names, rng.randrange(5)) for it in (name, one())]

        def number():
            return pick(0, 1, 1, 2, MANY, 10**18, -1, long_int(1 << 4000))

        def dtype():
            wide = f"|S{MANY * 20}"
            overlapping = ["record", 4000, [[f"f{it}", "<U1000", 0] for it in range(20)]]
            padded, nested = ["record", MANY * 20, [["a", "<f8", 0]]], ["subarray", "<f8", [MANY]]
            return pick("<i8", "<f8", "|b1", wide, overlapping, padded, ["record", 8 * MANY, [["a", nested, 0]]])

        def column(size=None):
            size = pick(0, 2) if size is None else size
            if size == 0 and rng.random() < 0.5:
                return empty(dtype())
            return pick(integers(range(size)), ["np.objects", [size], *(one() for _ in range(size))])

        def index(size):
            name, counted = pick(None, one()), ["range", 0, pick(size, size, MANY), 1]
            return pick(["pd.RangeIndex", counted, name], ["pd.Index", column(size), name, None])

        def instants(shape, kind="M"):
            return [
                "np.array",
                f"<{kind}8[s]",
                shape,
                "C",
                Bytes(struct.pack("<q", pick(0, 2**62)) * (sum(shape) or 1)),
            ]

        def zone():
            return pick(None, ["zoneinfo", "Europe/Berlin"], ["timezone", ["timedelta", 0, 60, 0]])

        def frequency():
            return pick("D", "999999999B", "999999999CBH", "999999999SME", "999999999WOM-1MON")

        def masked():
            size = pick(0, 2)
            return [column(size), ["np.array", "|b1", [size], "C", Bytes(bytes(size))], pick(one(), "x", 0)]

        def sparse():
            layout, rows = pick("csr", "csc", "coo", "dia", "lil", "dok"), pick(1, 300)
            shape = pick([rows, MANY], [MANY, rows], [MANY, MANY])
            parts = [empty("<f8", (0, MANY) if layout == "dia" else (0,)), empty("<i8")]
            parts += {"dia": [], "coo": [empty("<i8")]}.get(layout, [integers([0] * (rows + 1), "b")])
            return [layout, pick(True, False), shape, *parts]

        def error():
            group = (
                ("builtins", "ExceptionGroup"),
                ["m", pick(one(), ["list", exception("builtins", "OSError", some())])],
            )
            kind, arguments = pick(group, (pick(*self.errors), some()), (("builtins", "SyntaxError"), some()))
            return exception(*kind, arguments, *fields())[1:]

        def attributes():
            return ["dict", "a", one()]

        def content():
            return pick(None, None, one("tuple"), one("dict"), one())

        def bit_state():
            name, position = pick("MT19937", "PCG64"), pick(0, 0, MANY, one())
            key = ["np.array", "<u4", [624], "C", Bytes(bytes(2496))]
            inner = ["key", pick(key, key, one()), "pos", position] if name == "MT19937" else ["state", 1, "inc", 1]
            return [
                "dict",
                "bit_generator",
                name,
                "state",
                ["dict", *inner],
                "has_uint32",
                0,
                "uinteger",
                pick(0, one()),
            ]

        def seeds():
            entropy, size = pick(1, 1, one()), pick(4, 4, MANY)
            return [["dict", "entropy", entropy, "spawn_key", pick(["tuple"], one()), "pool_size", size]]

        def real():
            return [0, pick(1, long_int((1 << 4000) + 1)), number()]

        def record():
            named = ["difflib", "Match", "a b size", ["tuple", one(), one(), one()]]
            others = [["argparse", "Namespace", None, None], ["subprocess", "Popen", None, None]]
            others += [["scipy.stats._hypotests", "TukeyHSDResult", None, None]] * self.has_science
            return [*pick(named, *others), *fields()]

        def floats(shape, *numbers):
            return ["np.array", "<f8", shape, "C", Bytes(struct.pack(f"<{len(numbers)}d", *numbers))]

        def piecewise():
            coefficients = pick(floats([1, 1], 1), empty("<f8", (MANY, 1, 0)), empty("<f8", (0, 1)))
            return ["CubicSpline", coefficients, pick(floats([2], 0, 1), floats([1], 0)), True, pick(0, 0, MANY)]

        def parameter():
            return [pick("a", "a", "a b"), True, one(), pick(None, None, attributes()), number(), *[None] * 5]

        def unit():
            return [pick("meter", "kilometer", "9**9**9", "nothing"), pick(1, 1, number())]

        def expression(levels=2):
            if levels == 0 or rng.random() < 0.4:
                symbol = ["Symbol", pick("x", "x", "exit()"), {}]
                return pick(symbol, ["Rational", f"{pick(2, MANY, 1 << 4000):x}", "1"], ["Float", "1", number(), 53])
            name, count = pick(("Add", 2), ("Mul", 2), ("Pow", 2), ("factorial", 1), ("exp", 1))
            return [name, *(expression(levels - 1) for _ in range(count))]

        def collection():
            return pick(["FiniteSet", expression(), expression()], ["Poly", "QQ", [expression(0)], expression(0)])

        def matrix():
            return ["MutableDenseMatrix", *pick([1, 1, ["sympy.expression", expression(0)]], [number(), 0])]

        def series():
            return [column(size := pick(0, 2)), index(size), one(), attributes()]

        def plain_series():
            """Few series with random parts are valid."""
            return [column(2), ["pd.RangeIndex", ["range", 0, 2, 1], None], None, ["dict"]]

        def frame():
            size = pick(0, 1)
            return [[column(0)][:size], index(0), index(size), attributes()]

        def plain_frame():
            """Few frames with random parts are valid."""
            rows, names = (["pd.RangeIndex", ["range", 0, it, 1], None] for it in (2, 1))
            return [[column(2)], rows, names, ["dict"]]

        def image():
            mode, palette = pick(("L", [None, None]), ("P", ["RGB", ["bytes", Bytes(bytes(3))]]))
            return [
                mode,
                pick(1, 1, 1, MANY),
                pick(1, 1, 1, 1, 0, MANY),
                ["bytes", Bytes(b"a")],
                *palette,
                attributes(),
            ]

        return {
            "graph": lambda: self.graph(depth),
            "library.record": record,
            "library.enum": lambda: pick(["http", "HTTPStatus", "OK"], ["os", "system", "OK"], ["this", "A", "B"]),
            "windowspath": lambda: [pick("//host/share", "\x1b[2J")],
            "random": lambda: [["tuple", 3, pick(["tuple", *[1] * 625], one()), None]],
            "ipaddress": lambda: pick(["IPv6Network", "::/0"], ["IPv6Address", "::1%\x1b[2J"]),
            "struct_time": lambda: [*[1] * 8, number(), "\x1b[2J", 0],
            "bytesio": lambda: [["bytes", Bytes(b"a")], number()],
            "np.SeedSequence": seeds,
            "np.BitGenerator": lambda: [bit_state(), pick(None, None, one())],
            "np.RandomState": lambda: [[*bit_state(), "has_gauss", 0, "gauss", pick(0.0, 0.0, one())]],
            "np.Generator": lambda: [one("np.BitGenerator")],
            "mp.mpf": real,
            "mp.mpc": lambda: [["mp.mpf", *real()], ["mp.mpf", *real()]],
            "PIL.Image": image,
            "lmfit.Parameter": parameter,
            "lmfit.Parameters": lambda: [["lmfit.Parameter", *parameter()]],
            "pint.Unit": unit,
            "pint.Quantity": lambda: [pick(1.5, one()), ["pint.Unit", *unit()]],
            "sympy.expression": lambda: [pick(expression(), expression(), collection())],
            "sympy.Matrix": matrix,
            "pd.dtype": lambda: [column()],
            "scipy.PPoly": piecewise,
            **dict.fromkeys(["list", "tuple", "userlist"], some),
            **dict.fromkeys(["set", "frozenset"], keys),
            **dict.fromkeys(["dict", "ordereddict", "counter", "userdict", "scipy.OptimizeResult"], pairs),
            **dict.fromkeys(["bytes", "bytearray", "floats"], lambda: [Bytes(bytes(16))]),
            **dict.fromkeys(["ellipsis", "pd.NA", "pd.NaT"], list),
            **dict.fromkeys(["range", "timedelta"], lambda: [number(), number(), number()]),
            "date": lambda: [2026, 1, number()],
            "int": lambda: ["f" * 2000],
            "float": lambda: ["nan"],
            "complex": lambda: [1.0, 2.0],
            "slice": lambda: [one(), one(), one()],
            "namespace": fields,
            "defaultdict": lambda: ["list", *pairs()],
            "deque": lambda: [pick(None, number()), *some()],
            "chainmap": lambda: [one("dict")],
            "userstring": lambda: ["\x1b[2J"],
            "array.array": lambda: [pick("q", "d"), pick(one("list"), one())],
            "time": lambda: [1, 1, 1, number(), zone(), 0],
            "datetime": lambda: [2026, 1, 1, 1, 1, 1, number(), zone(), 0],
            "timezone": lambda: [["timedelta", 0, 60, 0], one()],
            "zoneinfo": lambda: [pick("UTC", "CON", "Europe/Nowhere", "../../x")],
            "decimal": lambda: [pick(f"1e{MANY}", "9" * 2000)],
            "fraction": lambda: [number(), number()],
            "uuid": lambda: ["0" * 32],
            "path": lambda: [pick(True, False), pick("//host/share", "\x1b[2J")],
            "enum": lambda: [1, "CALM"],
            "flag": lambda: [2, number()],
            "sent": lambda: [number()],
            "object": lambda: [pick(0, 3, 4, 6), content(), *fields()],
            "exception": error,
            "np.array": lambda: empty(dtype(), pick([0], [MANY, 0], [0, MANY, MANY]))[1:],
            "np.objects": lambda: pick([[2], one(), one()], [[], one()], [[MANY, 0]]),
            "np.strings": lambda: pick([[1], "a"], [[MANY, 0]]),
            "np.scalar": lambda: [pick(["np.objects", [], one()], scalar(1)[1])],
            "np.dtype": lambda: [dtype()],
            **dict.fromkeys(["np.matrix", "np.recarray"], lambda: [empty(dtype(), [MANY, 0])]),
            "np.masked": masked,
            "pd.Timestamp": lambda: [["np.scalar", instants([])], zone()],
            "pd.Timedelta": lambda: [["np.scalar", instants([], "m")]],
            "pd.Period": lambda: [number(), frequency()],
            "pd.Interval": lambda: [0, number(), "left"],
            "pd.RangeIndex": lambda: [["range", 0, number(), 1], one()],
            "pd.MultiIndex": lambda: [[column(2)], [integers([0, 1])], pick(["list", one()], one())],
            "pd.Index": lambda: [pick(column(), instants([2])), one(), pick(None, frequency())],
            "pd.Series": lambda: pick(series, plain_series)(),
            "pd.DataFrame": lambda: pick(frame, plain_frame)(),
            "pd.Categorical": lambda: [column(), integers([-1]), False],
            "pd.zoned": lambda: [instants([2]), zone()],
            "pd.periods": lambda: [integers([MANY]), frequency()],
            "pd.intervals": lambda: [column(size := pick(0, 2)), column(size), "left"],
            "pd.strings": lambda: [pick(True, False), "a", None],
            "pd.nullable": lambda: [column(0), empty("|b1")],
            "scipy.sparse": sparse,
        }


class Work:
    """`peak` bytes, `calls` of functions, opened `paths`, and the files whose `__str__` made `texts` of exceptions."""

    def __init__(self):
        self.peak = self.calls = 0
        self.paths, self.texts = [], []


class Endless(BaseException):
    """Raised when decoding exceeds its limit of calls. As a `BaseException`, the decoder does not catch it."""


_current = []
sys.addaudithook(lambda event, arguments: _current and event == "open" and _current[0].paths.append(str(arguments[0])))


@contextlib.contextmanager
def measured(max_calls, *, traces_memory=True):
    """Counts the work of this thread, and ends it after `max_calls`."""
    work = Work()

    def count(frame, event, _):
        work.calls += event.endswith("call")
        if work.calls > max_calls:
            raise Endless
        code = frame.f_code
        if event == "call" and code.co_name == "__str__" and isinstance(frame.f_locals.get("self"), Exception):
            work.texts.append(code.co_filename)

    _current.append(work)
    if traces_memory:
        tracemalloc.start()
    sys.setprofile(count)
    try:
        yield work
    finally:
        sys.setprofile(None)
        work.peak = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        _current.clear()
