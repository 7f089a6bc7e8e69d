"""Decodes the format that replaces pickle for results (see docs/dev/PYTHON_VALUES.md). Also runs on devices.

Messages are untrusted. The type tag of each encoded value selects one of the functions below, so a message
cannot name code to call.

Decoding takes time and memory proportional to the size of a message. Most tags need a fixed amount of work for each
byte. The function of a tag that can need more first charges it to a budget, with `Decoder.spend`. Some values, such as
a range or an empty array, stand for more elements than they have bytes. Those elements are counted in
`Decoder.implied`, and such a value is never passed to code that might expand it.
"""

from __future__ import annotations

import collections
import collections.abc
import contextlib
import datetime
import enum
import functools
import json
import numbers
import re
import struct
import sys
import types
from collections.abc import Callable, Iterator, Sequence
from importlib import import_module
from typing import TYPE_CHECKING, Any, NoReturn

from .._errors import CannotTravel, ClusterError, DeviceDiffers, doubt
from . import _exceptions, _exposure, _format, _hashing, _records, _registry
from ._exposure import Exposed
from ._registry import Policy
from ._stand_ins import as_option

if TYPE_CHECKING:
    from ._graph import Graph

_ATOMS = frozenset((str, int, float, bool, type(None)))
#: Python's default limit for an integer in decimal.
_MAX_DIGITS = 4300
#: A fraction with longer parts is not reduced again, which would take quadratic time.
_MAX_REDUCED_BITS = 4096
# The number of classes that are read from an exception's MRO.
_MAX_LINEAGE = 64
#: A class's own `__str__` may expand this many implied members when the caller prints the exception.
_MAX_SHOWN_MEMBERS = 100_000
#: Matches the names of IPython's display hooks, such as `_repr_html_`. If an untrusted result had a function under such
#: an attribute, key or label, a notebook would call it just to show the result.
_DISPLAY_HOOK = re.compile(r'"_(repr|ipython)_\w+_"')
_RAW_TEXT = ("path", "userstring", "object", "timezone", "windowspath")


def loads(message: bytes | bytearray, classes: Sequence[type] = (), policy: Policy | None = None) -> Any:
    """The value in a message. Raises `ClusterError` if it is malformed, or needs a package that is not installed."""
    try:
        head, body = parse(message)
        decoder = Decoder(body, len(message), classes, policy)
        value = decoder.value(head)
        decoder.finish()
        if decoder.has_references and _DISPLAY_HOOK.search(json.dumps(head)):
            raise ValueError("it has a function, and the name of a method that notebooks call")
    except (CannotTravel, DeviceDiffers):
        raise
    except ImportError as error:
        raise ClusterError(f"The result needs the module {error.name} on this machine: install it") from None
    except Exception as error:
        problem = _exceptions.printable(str(error)[:200])
        text = f"A device returned a malformed result ({problem}): try again with redundancy='quorum'"
        raise ClusterError(text) from None
    if decoder.refused:
        raise CannotTravel(f"A result has objects that would lack methods here: add {as_option(decoder.refused)}")
    for kind in decoder.rebuilt:
        if method := _format.skipped_method(kind, is_named=policy is not None and kind in policy.types):
            text = (
                f"A result has an instance of {kind.__qualname__}, which was copied attribute by attribute: its "
                f"{method} did not run. If that matters, return plain data and build the instance here"
            )
            doubt(text)
    return value


def parse(message: bytes | bytearray) -> tuple[Any, memoryview]:
    """Splits a message into its parsed JSON head and its binary body."""
    start = 4 + int.from_bytes(message[:4], "little")
    if start > len(message):
        raise ValueError("the head is cut off")
    # Reading decimal digits takes quadratic time. Python limits them, unless it is old or the caller has lifted that.
    is_limited = 0 < getattr(sys, "get_int_max_str_digits", int)() <= _MAX_DIGITS
    parse_int = None if is_limited else _short_int
    head = json.loads(message[4:start].decode("utf-8", "surrogatepass"), parse_constant=_refuse, parse_int=parse_int)
    return head, memoryview(message)[start:]


def _short_int(digits: str) -> int:
    if len(digits) > _MAX_DIGITS:
        raise ValueError("an integer has too many digits")
    return int(digits)


def _refuse(constant: str) -> NoReturn:
    raise ValueError(f"{constant} is not JSON")


class _Table:
    """The entries of the graph that is being decoded."""

    def __init__(self, graph: Graph, entries: Sequence[Any]) -> None:
        self.graph, self._entries = graph, entries
        # The values created so far, by entry number. A container stays empty until its entry is decoded.
        self.values: dict[int, Any] = {}
        #: The implied members of the entries that are part of keys.
        self.implied_in_keys = 0
        #: The numbers of all references that have been decoded, in order.
        self.references: list[int] = []
        #: The references in records with methods and in Counters, and those Counters.
        self.in_records: set[int] = set()
        self.in_counters: set[int] = set()
        self.counters: list[Exposed] = []

    @functools.cached_property
    def tags_of_keys(self) -> set[str]:
        return _exposure.tags_in(self._entries[it] for it, cost in self.graph.key_costs.items() if cost)


class Decoder:
    """Reads the nodes of one message."""

    #: Whether the values stay in a sandbox. If so, any module may be imported, and references cost nothing.
    is_sandboxed = False

    def __init__(self, body: memoryview, size: int, classes: Sequence[type], policy: Policy | None = None) -> None:
        """`size` is the length of the whole message in bytes, and determines the work budget."""
        #: The buffers that have not been read.
        self.rest = body
        self.classes, self.policy = classes, policy or Policy()
        #: The members that the values so far stand for without having them in memory.
        self.implied = 0
        #: The number of file paths and callables decoded so far. They are counted so that a forged result cannot pass
        #: one to a library's method that expects a number or a string.
        self.paths = 0
        self.has_references = False
        #: An exception must arrive, so an attribute whose class this program lacks becomes None.
        self.open_errors = 0
        self._budget = 2 * (_format.FREE_WORK + _format.WORK_PER_BYTE * size)
        self._depth = 0
        self.table: _Table | None = None
        self._graphs = 0
        self._is_in_counter = False
        # Whether a dict has the form of an array interface, and whether any object could offer it as that attribute.
        # Many look up missing attributes among their keys or labels.
        self._describes_memory = self._has_lookups = False
        #: The caller's classes that have instances in the message, each with the type of their content.
        self.rebuilt: dict[type, Any] = {}
        #: The classes whose stand-ins a strict policy does not accept.
        self.refused: dict[type, None] = {}

    @property
    def _reference_count(self) -> int:
        """The number of references that the current graph has had so far."""
        return len(self.table.references) if self.table else 0

    def spend(self, work: int) -> None:
        """Accounts for work that is about to be done, in bytes of memory or steps of native code."""
        self._budget -= work
        if self._budget < 0:
            raise ValueError("it takes far more time or memory than its size")

    def value(self, node: Any, kind: Any = object) -> Any:
        """The value of a node, which must be an instance of `kind`.

        With a `kind` it is a part that a constructor checks and keeps, so it cannot be a reference.
        """
        if type(node) in _ATOMS:
            value = node
        else:
            if type(node) is not list or self._depth >= _format.MAX_DEPTH + 8:
                raise ValueError("a node is an object, or nested too deeply")
            if node[0] == "ref" and kind is not object:
                raise TypeError("a part is a reference")
            self._depth += 1
            if not (decode := _BY_TAG.get(node[0])):
                decode, self._has_lookups = _library_decoder(node[0]), True
                self._check_lookups()
            value = decode(self, *node[1:])
            self._depth -= 1
        if not isinstance(value, kind):
            raise TypeError(f"unexpected {type(value).__name__}")
        return value

    def values(self, nodes: Sequence[Any], kind: Any = object) -> list[Any]:
        if kind is object and set(map(type, nodes)) <= _ATOMS:
            return list(nodes)
        return [self.value(node, kind) for node in nodes]

    @contextlib.contextmanager
    def for_hashing(self) -> Iterator[None]:
        """Rejects graph nodes within the block, whose values get hashed. A graph measures only the keys inside it."""
        before = self._graphs
        yield
        if self._graphs != before:
            raise ValueError("a key is a graph")

    @contextlib.contextmanager
    def for_methods(self, nodes: Sequence[Any]) -> Iterator[None]:
        """Checks the attributes decoded within the block, which belong to a record whose methods compute with them."""
        size, implied, first = len(self.rest), self.implied, self._reference_count
        paths = self.paths
        yield
        if not self.is_sandboxed:
            part = Exposed(nodes, size - len(self.rest), self.implied - implied, self.paths - paths)
            _exposure.check_attributes([part], self.spend)
            if self.table:
                self.table.in_records.update(self.table.references[first:])

    def counts(self, nodes: Sequence[Any]) -> dict[Any, Any]:
        """Decodes the pairs of a Counter, and checks its values, because its `repr` sorts them."""
        if self.is_sandboxed or set(map(type, nodes)) <= _ATOMS:
            return self.pairs(nodes)
        is_inner = self._is_in_counter
        # A graph or an outer Counter has been measured as a whole.
        if not (self.table or is_inner) and _exposure.tags_in(nodes) & {"counter", "object"}:
            from ._graph import Graph

            self.spend(Graph([["counter", *nodes]], self.sent, self._budget).cost)
        size, implied, first = len(self.rest), self.implied, self._reference_count
        self._is_in_counter = True
        pairs = self.pairs(nodes)
        self._is_in_counter = is_inner
        if not set(map(type, nodes[1::2])) <= _ATOMS:
            part = Exposed(nodes[1::2], size - len(self.rest), self.implied - implied)
            if self.table and (references := self.table.references[first:]):
                self.table.in_counters.update(references)
                self.table.counters.append(part)
            else:
                _exposure.check_counts([part], self.spend)
        return pairs

    def pairs(self, nodes: Sequence[Any]) -> dict[Any, Any]:
        """Decodes alternating keys and values into a dict."""
        keys, values = self._keys_and_values(nodes, 2)
        pairs = dict(zip(keys, values[1::2], strict=True))
        if "typestr" in pairs or _format.ARRAY_INTERFACE in pairs:
            self._describes_memory |= "typestr" in pairs and ("data" in pairs or "shape" in pairs)
            self._has_lookups |= _format.ARRAY_INTERFACE in pairs
            self._check_lookups()
        return pairs

    def _check_lookups(self) -> None:
        if self._describes_memory and self._has_lookups and not self.is_sandboxed:
            raise CannotTravel("A result has an array interface, which points into memory: return the array itself")

    def members(self, nodes: Sequence[Any]) -> dict[Any, None]:
        """Decodes the members of a set, as a dict: a set that is made from a dict allocates its table only once."""
        return dict.fromkeys(self._keys_and_values(nodes, 1)[0])

    def _keys_and_values(self, nodes: Sequence[Any], step: int) -> tuple[list[Any], list[Any]]:
        """Returns the keys (every `step`th value, checked against hash flooding) and all values."""
        key_nodes = nodes[::step]
        kinds = set(map(type, key_nodes))
        if kinds <= _ATOMS:
            values = self.values(nodes)
            keys = values[::step]
            if kinds != {str}:  # Strings have random hashes.
                _hashing.check_keys(keys, is_set=step == 1)
            return keys, values
        values, marks = [], [self.implied]
        for position, node in enumerate(nodes):
            graphs = self._graphs
            values.append(self.value(node))
            marks.append(self.implied)
            if self._graphs != graphs and not position % step:  # As in `for_hashing`, which is too slow for each key.
                raise ValueError("a key is a graph")
        keys = values[::step]
        for group in _hashing.collisions([*map(hash, keys)]):
            implied = sum(marks[it * step + 1] - marks[it * step] for it in group)
            self.spend_on_comparing([key_nodes[it] for it in group], implied)
        _hashing.check_keys(keys, is_set=step == 1)
        return keys, values

    def spend_on_comparing(self, nodes: Sequence[Any], implied: int) -> None:
        """Accounts for comparing keys with one hash, which stand for `implied` members.

        An array's scalar turns a range into an array. Decimals and nested sets take up to the product of both sizes.
        """
        size, tags = len(json.dumps(nodes)), _exposure.tags_in(nodes)
        if self.table and "ref" in tags:
            size += sum(self.table.graph.key_costs[it[1]] for it in _exposure.tagged(nodes) if it[0] == "ref")
            tags, implied = tags | self.table.tags_of_keys, implied + size * self.table.implied_in_keys
        self.spend(size)
        if tags & {"decimal", "frozenset"}:
            self.spend(size**2 // 256)
        if _exposure.expands(tags):
            self.spend(8 * len(nodes) * implied)

    def buffer(self, length: Any) -> memoryview:
        """Consumes the next `length` bytes of the body. Each is read once, so a small message cannot fill memory."""
        if type(length) is not int or not 0 <= length <= len(self.rest):
            raise ValueError("a buffer is cut off")
        content, self.rest = self.rest[:length], self.rest[length:]
        return content

    def finish(self) -> None:
        """Checks that the whole body was read."""
        if len(self.rest):
            raise ValueError("bytes follow the last buffer")

    def sent(self, number: Any) -> Any:
        """Returns the caller's class with this number."""
        if type(number) is not int or not 0 <= number < len(self.classes):
            raise ValueError("unknown class")
        return self.classes[number]

    def instance(self, kind: Any, base: Any, node: Any, fields: Sequence[Any], empty: Any = None) -> Any:
        """An instance of a class whose content has the type `base`. `empty` is that instance, if it exists already."""
        expected: Any = type(None) if base is object else base
        if issubclass(kind, collections.Counter) and not self.is_sandboxed:
            if node[0] != base.__name__.lower():
                raise TypeError("the content does not fit the class")
            content: Any = base(self.value(["counter", *node[1:]]))
        else:
            content = self.value(node, expected)
        if type(content) is not expected:  # The methods of a subclass would run.
            raise TypeError(f"unexpected {type(content).__name__}")
        if base is tuple and len(content) != len(getattr(kind, "_fields", content)):
            raise ValueError("wrong number of fields in a named tuple")
        self._has_lookups = True
        self._check_lookups()
        value = empty
        if value is None:
            value = _format.new(kind, base, content)
        _format.fill(value, base, content, self.pairs(fields))
        return value

    def graph(self, padding: Any, *entries: Any) -> Any:
        """The value of a `graph` node, which is its first entry."""
        from ._graph import Graph, is_fillable

        self.buffer(padding)
        self._graphs += 1
        extra_work = None if self.is_sandboxed else self._budget
        graph = Graph(entries, self.sent, extra_work)
        self.spend(graph.cost)
        bodies = [self.buffer(it) for it in graph.body_bytes]
        outer, rest, implied = self.table, self.rest, self.implied
        table = self.table = _Table(graph, entries)
        for number, entry in enumerate(entries):
            if is_fillable(entry) or entry[0] == "deque":
                table.values[number] = _empty(self, entry)
        parts: dict[int, Exposed] = {}
        for number in graph.order:
            self.rest, before, paths = bodies[number], self.implied, self.paths
            if number in table.values:
                _fill(self, table.values[number], entries[number])
            else:
                table.values[number] = self.value(entries[number])
            self.finish()
            added = self.implied - before
            if graph.key_costs.get(number):
                table.implied_in_keys += added
            parts[number] = Exposed(entries[number], graph.body_bytes[number], added, self.paths - paths)
        _exposure.check_attributes([parts[it] for it in graph.reachable(table.in_records)], self.spend)
        _exposure.check_counts([*table.counters, *(parts[it] for it in graph.reachable(table.in_counters))], self.spend)
        self.table, self.rest = outer, rest
        self.implied += (self.implied - implied) * (graph.cost // 8)  # No entry is repeated more often.
        return table.values[0]


def _library_decoder(tag: str) -> Callable[..., Any]:
    for decoders in _records.DECODERS, _registry.of_tag(tag).decoders, _registry.of_module("stdlib").decoders:
        if tag in decoders:
            return decoders[tag]
    raise ValueError(f"unknown tag {tag!r}")


def _reference(decoder: Decoder, number: int) -> Any:
    if decoder.table is None:
        raise ValueError("a reference is outside a graph")
    decoder.table.references.append(number)
    return decoder.table.values[number]


def _sent_object(decoder: Decoder, number: Any) -> object:
    if type(number) is not int or not 0 <= number < len(decoder.policy.references):
        raise ValueError("unknown function or class")
    decoder.paths += 1
    decoder.has_references = True
    return decoder.policy.references[number]


def _empty(decoder: Decoder, entry: list[Any]) -> Any:
    if entry[0] == "deque":
        return collections.deque(maxlen=entry[1])
    if entry[0] == "defaultdict":
        return decoder.value(entry[:2])
    if entry[0] != "object":
        return decoder.value(entry[:1])
    kind, base = _sent_class(decoder, entry[1])
    if base not in _format.MUTABLE:
        raise TypeError("the content does not fit the class")
    return base.__new__(kind)


def _fill(decoder: Decoder, empty: Any, entry: list[Any]) -> None:
    """Fills an empty container in one step, so that no other entry sees it partly filled."""
    if entry[0] == "object":
        decoder.instance(*_sent_class(decoder, entry[1]), entry[2], entry[3:], empty)
    elif isinstance(full := decoder.value(entry), list | collections.deque):
        empty.extend(full)
    elif isinstance(full, set | collections.OrderedDict):
        empty.update(full)
    elif isinstance(full, dict):
        dict.update(empty, full)
    else:
        vars(empty).update(vars(full))


def _chain_map(decoder: Decoder, *nodes: Any) -> Any:
    maps = decoder.values(nodes)
    if not all(isinstance(it, collections.abc.Mapping) for it in maps):
        raise TypeError("a member of a chain map is not a mapping")
    return collections.ChainMap(*maps)


def _range(decoder: Decoder, *nodes: Any) -> range:
    start, stop, step = map(int.__int__, decoder.values(nodes, int))
    # The constructor divides to find the length, which takes a step for each pair of 30-bit digits.
    decoder.spend((stop - start).bit_length() * step.bit_length() // 900)
    decoder.implied += min(max((stop - start) // step, 0), 2**64)
    return range(start, stop, step)


def _decimal(decoder: Decoder, text: Any) -> Any:
    value = import_module("decimal").Decimal(decoder.value(text, str))
    decoder.implied += abs(value.adjusted())
    return value


@numbers.Rational.register
class _Ratio:
    """Lets `Fraction` skip the reduction: it copies the numerator and denominator of a `Rational` as they are."""

    def __init__(self, numerator: int, denominator: int) -> None:
        self.numerator, self.denominator = numerator, denominator


def _fraction(decoder: Decoder, *nodes: Any) -> Any:
    above, below = map(int.__int__, decoder.values(nodes, int))
    if below <= 0:
        raise ValueError("the denominator of a fraction is not positive")
    fraction = import_module("fractions").Fraction
    if min(above.bit_length(), below.bit_length()) > _MAX_REDUCED_BITS:
        return fraction(_Ratio(above, below))
    return fraction(above, below)


def _typed_array(decoder: Decoder, code: Any, node: Any) -> Any:
    members = decoder.value(node, list)
    if not set(map(type, members)) <= _ATOMS:
        raise TypeError("a member of an array is not a number or a character")
    return import_module("array").array(decoder.value(code, str), members)


def _floats(decoder: Decoder, length: int) -> list[float]:
    content = decoder.buffer(length)
    return list(struct.unpack(f"<{length // 8}d", content))


def _clock(decoder: Decoder, kind: Any, field_count: int, *parts: Any) -> Any:
    *fields, zone, fold = parts
    if len(fields) != field_count:
        raise ValueError("wrong number of fields in a time")
    return kind(*decoder.values(fields, int), decoder.value(zone), fold=decoder.value(fold, int))


def _zone_info(decoder: Decoder, key: Any) -> Any:
    """Decodes a `ZoneInfo`. The key becomes a path in the time zone database, so it must be one that the database
    lists.
    """
    if decoder.value(key, str).removeprefix("posix/").removeprefix("right/") not in _zone_keys():
        raise ValueError(f"the time zone {key!r} is unknown here")
    return import_module("zoneinfo").ZoneInfo(key)


@functools.cache
def _zone_keys() -> Any:
    if not (keys := import_module("zoneinfo").available_timezones()):
        raise ImportError(name="tzdata")
    return keys


def _path(decoder: Decoder, is_pure: bool, text: str) -> Any:
    pathlib = import_module("pathlib")
    decoder.paths += 1
    if decoder.value(is_pure, bool):
        return pathlib.PurePosixPath(decoder.value(text, str))
    return pathlib.Path(decoder.value(text, str))


def _namespace(decoder: Decoder, *nodes: Any) -> Any:
    _format.set_fields(namespace := types.SimpleNamespace(), decoder.pairs(nodes))
    return namespace


def _member(decoder: Decoder, number: int, name: str) -> Any:
    kind = decoder.sent(number)
    if not issubclass(kind, enum.Enum):
        raise TypeError("the class is not an enum")
    return kind.__members__[name]


def _flag(decoder: Decoder, number: int, bits: Any) -> Any:
    kind = decoder.sent(number)
    if not issubclass(kind, enum.Flag):
        raise TypeError("the class is not a flag")
    bits = decoder.value(bits, int)
    # A flag's class makes and keeps a member for each unknown bit.
    if bits.bit_length() > 64 + max((it.value.bit_length() for it in kind.__members__.values()), default=0):
        raise ValueError("a flag has too many bits")
    return kind(bits)


def _sent_class(decoder: Decoder, number: int) -> tuple[Any, Any]:
    """Returns a class of the caller, and the built-in type that holds the content of its instances."""
    kind = decoder.sent(number)
    if kind not in decoder.rebuilt:
        base = _format.storage_of(kind, decoder.classes, is_admitted=kind in decoder.policy.types)
        if base is None or issubclass(kind, enum.Enum):
            raise TypeError("instances of the class cannot be rebuilt")
        decoder.rebuilt[kind] = base
    return kind, decoder.rebuilt[kind]


def _exception(decoder: Decoder, lineage: Any, message: str, arguments: Any, *fields: Any) -> Exception:
    kinds = [_ancestor(decoder, number, module, name) for number, module, name in lineage[:_MAX_LINEAGE]]
    # The checks below read the nodes, so these cannot refer to anything outside the exception.
    implied, table, decoder.table = decoder.implied, decoder.table, None
    decoder.open_errors += 1
    content = decoder.value(arguments, tuple), decoder.pairs(fields)
    decoder.open_errors -= 1
    decoder.table = table
    if arguments[0] != "tuple":
        arguments = [arguments]
    if _exceptions.has_own_text(kinds[0][0]):
        is_safe = decoder.implied - implied <= _MAX_SHOWN_MEMBERS and not _shows_controls([*arguments, *fields], False)
    else:
        files = [node for name, node in zip(fields[::2], fields[1::2]) if name in _exceptions.SHOWN_FIELDS]
        is_safe = not _shows_controls([*arguments, *files], True)
    if not is_safe:
        return _exceptions.rebuilt(kinds, decoder.value(message, str), None)
    return _exceptions.rebuilt(kinds, decoder.value(message, str), content)


def _ancestor(decoder: Decoder, number: Any, module: Any, name: Any) -> tuple[Any, str]:
    """Returns a class in an exception's lineage, or None if it is unknown here, with its name."""
    if number is None:
        return _records.error_class(decoder, module, name), decoder.value(name, str)
    return decoder.sent(number), decoder.value(name, str)


def _shows_controls(nodes: Sequence[Any], uses_repr: bool) -> bool:
    """Whether an exception with these parts may print control characters, as a library's record might.

    Its own strings are cleaned later.
    """

    def is_shown(node: Any, is_escaped: bool) -> bool:
        if type(node) is not list:
            return not is_escaped and type(node) is str and node != _exceptions.printable(node)
        tag = _format.tag_of(node)
        if tag == "library.record" or (tag == "namespace" and is_shown(node[1::2], False)):
            return True
        is_escaped &= tag != "graph" and not _registry.of_tag(tag).is_numeric
        for it in node:  # noqa: SIM110 (one frame for each level)
            if is_shown(it, is_escaped):
                return True
        return False

    # A single argument is shown with `str`, which only escapes the members of containers.
    return any(is_shown(it, uses_repr and it[0] not in _RAW_TEXT) for it in nodes if type(it) is list)


_BY_TAG: dict[str, Callable[..., Any]] = {
    "int": lambda d, digits: int(d.value(digits, str), 16),
    "float": lambda _, name: float({"nan": "nan", "inf": "inf", "-inf": "-inf"}[name]),
    "complex": lambda d, real, imaginary: complex(d.value(real, float), d.value(imaginary, float)),
    "bytes": lambda d, length: bytes(d.buffer(length)),
    "bytearray": lambda d, length: bytearray(d.buffer(length)),
    "list": lambda d, *nodes: d.values(nodes),
    "floats": _floats,
    "tuple": lambda d, *nodes: tuple(d.values(nodes)),
    "set": lambda d, *nodes: set(d.members(nodes)),
    "frozenset": lambda d, *nodes: frozenset(d.members(nodes)),
    "dict": lambda d, *nodes: d.pairs(nodes),
    "range": _range,
    "slice": lambda d, start, stop, step: slice(*d.values((start, stop, step))),
    "ellipsis": lambda _: ...,
    "namespace": _namespace,
    "ordereddict": lambda d, *nodes: collections.OrderedDict(d.pairs(nodes)),
    "counter": lambda d, *nodes: collections.Counter(d.counts(nodes)),
    "defaultdict": lambda d, name, *nodes: collections.defaultdict(_format.FACTORIES[name], d.pairs(nodes)),
    "deque": lambda d, length, *nodes: collections.deque(d.values(nodes), d.value(length)),
    "chainmap": _chain_map,
    "userdict": lambda d, *nodes: collections.UserDict(d.pairs(nodes)),
    "userlist": lambda d, *nodes: collections.UserList(d.values(nodes)),
    "userstring": lambda d, text: collections.UserString(d.value(text, str)),
    "array.array": _typed_array,
    "date": lambda d, year, month, day: datetime.date(*d.values((year, month, day), int)),
    "time": lambda d, *parts: _clock(d, datetime.time, 4, *parts),
    "datetime": lambda d, *parts: _clock(d, datetime.datetime, 7, *parts),
    "timedelta": lambda d, days, seconds, micro: datetime.timedelta(*d.values((days, seconds, micro), int)),
    "timezone": lambda d, *parts: datetime.timezone(*d.values(parts)),
    "zoneinfo": _zone_info,
    "decimal": _decimal,
    "fraction": _fraction,
    "uuid": lambda d, digits: import_module("uuid").UUID(d.value(digits, str)),
    "path": _path,
    "windowspath": lambda d, text: import_module("pathlib").PureWindowsPath(d.value(text, str)),
    "enum": _member,
    "flag": _flag,
    "object": lambda d, number, node, *fields: d.instance(*_sent_class(d, number), node, fields),
    "sent": _sent_object,
    "graph": Decoder.graph,
    "ref": _reference,
    "exception": _exception,
}
