"""The order in which the entries of a `graph` node are built, and the work that they stand for. Also runs on devices.

With references, a few bytes can describe a value that takes for ever to hash, compare or print. The encoder and the
decoder both measure that work here, before anything is built. Its unit is about a byte of the value as a tree.
"""

from __future__ import annotations

import collections
import graphlib
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from . import _format, _registry
from ._methods import HASHING, SHOWING, attributes_read, printed_without_guard

#: Containers that exist, empty, before any entry is built, so that they can be part of a cycle.
CONTAINERS = frozenset(("list", "set", "dict", "ordereddict", "counter", "defaultdict", "namespace"))
CONTAINERS |= {"userlist", "userdict", "chainmap"}

#: The positions of the parts that are hashed or converted while a node is decoded.
_KEYS = {
    **dict.fromkeys(("dict", "ordereddict", "counter", "userdict", "namespace"), _registry.PAIRS),
    **dict.fromkeys(("set", "frozenset"), _registry.ALL),
    "defaultdict": slice(2, None, 2),
    # The names of attributes.
    "object": slice(3, None, 2),
    "library.record": slice(5, None, 2),
}
_BUFFERED = ("bytes", "bytearray", "floats")
# Nesting limits. Python hashes nested tuples, and frees nested arrays and deques, on the C stack without a check.
_MAX_HEIGHT, _MAX_KEY_HEIGHT = _format.MAX_DEPTH + 8, 1000
# The nesting limit between two objects that define `__hash__`. Python's stack holds a few hundred such objects.
_MAX_LINK_HEIGHT = 40
# The nesting limit for graphs in exceptions. Each is measured again for each graph around it.
_MAX_LEVEL = 4
#: The work of following one reference while measuring.
_STEP = 128
# Work factor per level of nested Counters: `repr` sorts the values, and a comparison reads each member twice.
_COUNTER_READS = 3
_MAPPINGS = frozenset(("dict", "ordereddict", "counter", "defaultdict", "userdict", "chainmap"))

_TOO_LARGE = (
    "repeats its parts so often that printing or comparing it would take too long. If the links are attributes of your "
    "classes, leave them out of __repr__ and __eq__, as field(repr=False, compare=False) does. Else store indices"
)


class GraphError(ValueError):
    """A graph cannot be built safely. The message continues a sentence about the value."""


def is_fillable(entry: Sequence[Any]) -> bool:
    """Whether an entry may be referred to before it is built."""
    if entry[0] == "object":
        return entry[2] is None or (type(entry[2]) is list and entry[2][0] in CONTAINERS)
    return entry[0] in CONTAINERS


def hides_attributes(node: Sequence[Any], classes: Sequence[type]) -> bool:
    """Whether a node is an instance with attributes that printing and comparing it do not read."""
    if node[0] != "object":
        return False
    names = attributes_read(classes[node[1]], SHOWING)
    return names is not None and not names.issuperset(node[3::2])


class _Part(NamedTuple):
    """The size and the outgoing references of some nodes of an entry."""

    size: int
    references: list[int]


def _joined(parts: Sequence[_Part]) -> _Part:
    return _Part(sum(it.size for it in parts), [number for it in parts for number in it.references])


def _is_direct(nodes: Sequence[Any], part: _Part) -> bool:
    """Whether the references of `part` are all among `nodes`, with no container around them."""
    direct = sum(type(it) is list and it[:1] == ["ref"] for it in nodes)
    return direct == len(part.references)


class Graph:
    """Measures the entries of a graph, or raises `GraphError`."""

    def __init__(self, entries: Sequence[Any], sent: Callable[[Any], type], extra: int | None, level: int = 0) -> None:
        """`extra` limits the `cost` beyond what the `size` pays for. If it is None, the cost stays 0."""
        if level > _MAX_LEVEL:
            raise GraphError(f"has exceptions with shared parts in more than {_MAX_LEVEL} levels")
        self._entries, self._sent, self._extra, self._level = entries, sent, extra, level
        # A lower bound for the graph's size in the message, in bytes.
        self.size = 0
        #: For each entry: the bytes of its buffers, its depth, and the references among its keys.
        self.body_bytes: list[int] = []
        self._depths: list[int] = []
        self._keys: list[list[int]] = []
        #: For each entry: what printing or comparing it reads, what hashing it reads, and the rest of its attributes.
        self._shown: list[_Part] = []
        self._hashed: list[_Part | None] = []
        self._hidden: list[_Part] = []
        self._with_hash: set[int] = set()
        #: Instances and Counters whose `repr` does not notice a cycle: what it prints, and whether `_is_direct`.
        self._unguarded: dict[int, tuple[_Part, bool]] = {}
        #: The references whose mappings a library prints member by member, so that their own `repr` never runs.
        self._iterated: list[int] = []
        #: The work that Counters add to the sizes of the parts.
        self._rereading = 0
        for entry in entries:
            self._add(entry)
        #: The work of hashing each entry that is part of a key.
        self.key_costs: dict[int, int] = {}
        #: The deepest nesting of values that are not `CONTAINERS` or objects.
        self.height = 0
        # The entry numbers in build order: each comes after the entries that must be complete for it.
        self.order = list(self._sorted())
        self.size += sum(it.size for it in (*self._shown, *self._hidden)) - self._rereading
        self.cost = 0
        if extra is not None:
            limit = extra + _format.WORK_PER_BYTE * self.size
            hashing = sum(self.key_costs[number] for keys in self._keys for number in keys)
            self.cost = hashing + self._printing(limit)
            if self.cost > limit:
                raise GraphError(_TOO_LARGE)

    def _add(self, entry: Any) -> None:
        if type(entry) is not list or entry[0] in ("ref", "graph"):
            raise ValueError("an entry of a graph is not a value of its own")
        self.body_bytes.append(0)
        self._depths.append(0)
        self._keys.append([])
        if entry[0] == "object":
            self._add_instance(entry)
            return
        whole = self._part(entry)
        if entry[0] == "counter":
            self._unguarded[len(self._shown)] = whole, _is_direct(entry * _COUNTER_READS, whole)
        self._shown.append(whole)
        self._hashed.append(whole)
        self._hidden.append(_Part(0, []))

    def _add_instance(self, entry: list[Any]) -> None:
        """Divides the attributes of an instance by the methods of its class that read them."""
        number, content = len(self._shown), entry[2]
        own = self._part(entry[:3])
        kind = self._sent(entry[1])
        is_printed = printed_without_guard(kind)
        shown_names, hashed_names = attributes_read(kind, SHOWING), attributes_read(kind, HASHING)
        hashes_attributes = hashed_names != frozenset()
        if hashes_attributes and kind.__hash__ is not None:
            self._with_hash.add(number)
        shown, hashed, printed = [own], [own], [own]
        hidden: list[_Part] = []
        printed_nodes = []
        if issubclass(kind, tuple):
            printed_nodes = content[1:]
        for name, node in zip(entry[3::2], entry[4::2], strict=True):
            if type(name) is not str:
                raise TypeError("the name of an attribute is not a string")
            part = self._part(["tuple", name, node])
            if shown_names is None or name in shown_names:
                shown.append(part)
            else:
                hidden.append(part)
            if hashed_names is None or name in hashed_names:
                hashed.append(part)
            if is_printed and is_printed(name):
                printed.append(part)
                printed_nodes.append(node)
            if part.references and _registry.of_bases(kind).iterates(name):
                self._iterated += part.references
        # The `repr` of a list's or a dict's subclass relies on that of its base.
        if is_printed and (content is None or issubclass(kind, tuple | collections.Counter)):
            whole = _joined(printed)
            self._unguarded[number] = whole, _is_direct(printed_nodes, whole)
        self._shown.append(_joined(shown))
        self._hidden.append(_joined(hidden))
        if content is not None or hashes_attributes:
            self._hashed.append(_joined(hashed))
        else:
            self._hashed.append(None)

    def _part(self, node: list[Any]) -> _Part:
        references: list[int] = []
        return _Part(self._scan(node, references, False, 1), references)

    def _scan(self, node: list[Any], references: list[int], is_key: bool, depth: int) -> int:
        """Returns the size of a node of the latest entry, and collects its references."""
        tag = _format.tag_of(node)
        if tag == "ref":
            if type(number := node[1]) is not int or not 0 <= number < len(self._entries):
                raise ValueError("a reference is out of range")
            references.append(number)
            if is_key:
                self._keys[-1].append(number)
            return 8
        if depth > _MAX_HEIGHT:
            raise GraphError(_format.TOO_DEEP)
        self._depths[-1] = max(self._depths[-1], depth)
        if tag == "graph":  # The parts of an exception, which refer only to each other.
            inner = Graph(node[2:], self._sent, self._extra, self._level + 1)
            self._depths[-1] = max(self._depths[-1], depth + inner.height)
            self._buffer(sum(inner.body_bytes))
            self.size -= inner.cost
            return inner.size + inner.cost + self._buffer(node[1])
        adapter = _registry.of_tag(tag)
        if tag in _BUFFERED or adapter.leaves.get(tag):
            return len(str(node)) + self._buffer(node[-1])
        if tag in adapter.leaves:
            return len(str(node))
        size, keys = len(node), range(len(node))[_KEYS.get(tag) or adapter.keys.get(tag, slice(0))]
        first, nested = len(references), 0
        for position, part in enumerate(node):
            if type(part) is list:
                nested += self._scan(part, references, is_key or position in keys, depth + 1)
            else:
                size += len(str(part))
        if tag == "library.record":
            adapter = _registry.of_module(node[1])
        if adapter.iterates(None):
            self._iterated += references[first:]
        elif nested and self._extra is not None and self._is_counter(tag, node):
            self._rereading += nested * (_COUNTER_READS - 1)
            if self._rereading > self._extra:
                raise GraphError(_TOO_LARGE)
            references += references[first:] * (_COUNTER_READS - 1)
            nested *= _COUNTER_READS
        return size + nested

    def _is_counter(self, tag: str, node: list[Any]) -> bool:
        return tag == "counter" or (tag == "object" and issubclass(self._sent(node[1]), collections.Counter))

    def _buffer(self, length: Any) -> int:
        if type(length) is not int or length < 0:
            raise ValueError("a buffer is cut off")
        self.body_bytes[-1] += length
        return length

    def _sorted(self) -> Iterator[int]:
        """Yields entry numbers in build order, checks their nesting, and computes `key_costs` and `height`."""
        is_early = [*map(is_fillable, self._entries)]
        needs = self._dependencies(is_early)
        try:
            steps = list(graphlib.TopologicalSorter(needs).static_order())
        except graphlib.CycleError as error:
            if min(error.args[1]) < 0:
                raise GraphError("has a key whose hash depends on itself") from None
            raise GraphError("contains itself") from None
        heights: dict[int, int] = {}
        linked: set[int] = set()
        for step in steps:
            is_hashing = step < 0
            below = (heights[it] for it in needs[step] if (it < 0) == is_hashing)
            heights[step] = self._depths[max(step, ~step)] + max(below, default=0)
            if is_hashing:
                if heights[step] > _MAX_KEY_HEIGHT:
                    raise GraphError(_format.TOO_DEEP)
                self.key_costs[~step] = self._key_cost(~step)
                continue
            if heights[step] > _MAX_HEIGHT:
                raise GraphError(_format.TOO_DEEP)
            if any(it in linked or it in self._with_hash for it in self._shown[step].references):
                if step in self._with_hash and heights[step] > _MAX_LINK_HEIGHT and is_early[step]:
                    raise GraphError(f"has tuples nested more than {_MAX_LINK_HEIGHT} levels deep between objects")
                if not is_early[step]:
                    linked.add(step)
            yield step
        self.height = max(heights[it] for it in range(len(self._entries)))

    def _dependencies(self, is_early: Sequence[bool]) -> dict[int, list[int]]:
        """Returns the steps that each step needs. Step `n` means "entry n is built", and `~n` that it is hashable."""
        needs: dict[int, list[int]] = {}
        for number, keys in enumerate(self._keys):
            is_deque = self._entries[number][0] == "deque"  # It may contain itself, but not start a long chain.
            references = (*self._shown[number].references, *self._hidden[number].references)
            late = [it for it in references if not is_early[it] and not (is_deque and it == number)]
            needs[number] = [*late, *(~it for it in keys)]
        pending = [number for keys in self._keys for number in keys]
        while pending:
            number = pending.pop()
            if ~number in needs:
                continue
            needs[~number] = []
            if part := self._hashed[number]:
                needs[~number] = [number, *(~it for it in part.references)]
                pending += part.references
        return needs

    def _key_cost(self, number: int) -> int:
        part = self._hashed[number]
        if part is None:
            return 0
        return min(part.size + sum(self.key_costs[it] for it in part.references), 2**64)

    def reachable(self, numbers: Iterable[int], tags: Container[str] | None = None) -> set[int]:
        """Returns these entries and all that they refer to, transitively. With `tags`, only entries with one of those
        tags.
        """
        found: set[int] = set()
        pending = list(numbers)
        while pending:
            entry = self._entries[number := pending.pop()]
            tag = entry[0]
            if tag == "object" and type(entry[2]) is list:
                tag = entry[2][0]
            if number not in found and (tags is None or tag in tags):
                found.add(number)
                pending += (*self._shown[number].references, *self._hidden[number].references)
        return found

    def _printing(self, limit: int) -> int:
        """The work of printing or comparing any one entry.

        A guard is an entry for which `repr` prints "..." when it meets it again. A named tuple, for one, is none.
        """
        parts = self._shown + self._hidden
        guards = [is_fillable(it) or it[0] in ("tuple", "deque") for it in self._entries] + [True] * len(self._hidden)
        cost = _Printing(parts, guards, set(), self.size, limit).cost()
        # That covers comparisons, which a cycle ends. `repr` may read fewer attributes, but go around cycles again.
        iterated = self.reachable(self._iterated, _MAPPINGS)
        if not iterated and not any(part.references for part, _ in self._unguarded.values()):
            return cost
        for number, (part, _) in self._unguarded.items():
            parts[number], guards[number] = part, False
        for number in iterated:
            guards[number] = False
        direct = {number for number, (_, is_direct) in self._unguarded.items() if is_direct} - iterated
        return max(cost, _Printing(parts, guards, direct, self.size, limit).cost())


class _Visit:
    """An entry on the path of a walk."""

    __slots__ = ("escapes", "number", "parent", "position", "rest", "run", "work")

    def __init__(self, number: int, part: _Part, above: _Visit | None) -> None:
        self.number, self.work, self.rest = number, part.size, iter(part.references)
        self.parent: int | None = above.number if above else None
        #: How often the walk below has met each entry that is above on the path.
        self.escapes: dict[int, int] = {}
        # For an entry's first visit, its position among the visits whose work is not settled yet.
        self.position: int | None = None
        # The `direct` entries at the end of the current path.
        self.run: set[int] | None = None


class _Printing:
    """Finds an upper bound for the work of printing any one entry. Like `repr`, it follows every path up to a cycle."""

    def __init__(self, parts: Sequence[_Part], guards: Sequence[bool], direct: set[int], size: int, limit: int) -> None:
        """`direct` entries print their references with no guard at all. A cycle of those ends in `RecursionError`."""
        self._parts, self._guards, self._direct, self._limit = parts, guards, direct, limit
        #: Up to this work, an estimate is as good as the exact figure.
        self._negligible = _format.FREE_WORK + _format.WORK_PER_BYTE * size
        self._bounds = {number: it.size for number, it in enumerate(parts) if not it.references}
        self._steps = 0

    def cost(self) -> int:
        """The largest bound, or the work of finding the bounds if that is more."""
        for number in range(len(self._parts)):
            if number not in self._bounds:
                self._walk(number, {})
        return max(*self._bounds.values(), _STEP * self._steps)

    def _walk(self, start: int, unsettled: dict[int, _Visit] | None) -> int:
        """The work of printing `start`. With `unsettled`, which holds first visits, it settles all that it reaches."""
        stack: list[_Visit] = []
        path: set[int] = set()

        def enter(number: int) -> None:
            above = stack[-1] if stack else None
            visit = _Visit(number, self._parts[number], above)
            stack.append(visit)
            if self._guards[number]:
                path.add(number)
            elif number in self._direct:
                visit.run = set()
                if above and above.run:
                    visit.run = above.run
                visit.run.add(number)
            if unsettled is not None and number not in unsettled:
                visit.position = len(unsettled)
                unsettled[number] = visit

        enter(start)
        while True:
            visit = stack[-1]
            for number in visit.rest:
                self._steps += 1
                if number in self._bounds:
                    visit.work += self._bounds[number]
                elif number in path or (visit.run and number in visit.run):
                    visit.escapes[number] = visit.escapes.get(number, 0) + 1
                else:
                    enter(number)
                    break
            else:
                stack.pop()
                (visit.run or path).discard(visit.number)
                visit.escapes.pop(visit.number, None)
                self._steps += len(visit.escapes)
                if unsettled and visit.position is not None and not visit.escapes:
                    self._settle([unsettled.popitem()[1] for _ in range(len(unsettled) - visit.position)])
                if not stack:
                    return visit.work
                above = stack[-1]
                above.work += visit.work
                for number, count in visit.escapes.items():
                    above.escapes[number] = above.escapes.get(number, 0) + count
            if max(visit.work, _STEP * self._steps) > self._limit:
                raise GraphError(_TOO_LARGE)

    def _settle(self, visits: Sequence[_Visit]) -> None:
        """Computes the bounds of one cycle's entries. `visits` is latest first. Work that escaped to ancestors is
        added.
        """
        bounds: dict[int, int] = {}
        for visit in reversed(visits):
            work = visit.work
            for number, count in visit.escapes.items():
                work += count * bounds[number]
                if number == visit.parent and (self._guards[visit.number] or self._is_mutual(visit)):
                    work -= count * visit.work  # The parent's bound includes this entry.
            if work > max(visit.work, self._negligible):  # The estimate is too coarse.
                bounds[visit.number] = self._walk(visit.number, None)
            else:
                bounds[visit.number] = max(work, visit.work)
        self._bounds |= bounds

    def _is_mutual(self, visit: _Visit) -> bool:
        """Whether the parent, printed from this entry, stops at it, as at a guard."""
        return visit.number in self._direct and visit.parent in self._direct
