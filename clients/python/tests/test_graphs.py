"""Objects that occur twice in a result, and cycles."""

import collections
import dataclasses
import datetime
import decimal
import itertools
import random
import sys
import types

import pytest
import values
from values import Bag, Pair, Plain, Point, Slotted

from cluster_client import CannotTravel
from cluster_client._codec._decoder import loads, parse
from cluster_client._codec._encoder import Encoder, dumps
from cluster_client._codec._format import Unsupported
from cluster_client._codec._graph import Graph


class City:
    def __init__(self, name):
        self.roads, self.name = set(), name

    def __repr__(self):
        return f"City({self.name})"

    def __hash__(self):
        return hash(self.name)

    def __eq__(self, other):
        return self.name == other.name


@dataclasses.dataclass
class Tree:
    parent: object
    children: list


@dataclasses.dataclass(eq=False)
class Cell:
    neighbours: list = dataclasses.field(repr=False)


class Count(int):
    pass


CLASSES = [*values.CLASSES, City, Tree, Cell, Count]


def returned(value):
    return loads(dumps(value, CLASSES), CLASSES)


def test_mutable_objects_keep_their_identity():
    objects = [[], [0.5] * 20, {}, set(), bytearray(1), collections.deque(), collections.Counter(), ([],), Pair(1, 2)]
    objects += [Plain(), Slotted(1), Bag(), Count(3), ValueError([]), random.Random(1), types.SimpleNamespace()]
    for value in objects:
        first, (second,), copy = returned([value, (value,), returned(value)])
        assert first is second is not copy and type(first) is type(value)


def test_arrays_and_frames_keep_their_identity():
    arrays = pytest.importorskip("arrays", reason="needs numpy, pandas and scipy", exc_type=ImportError)
    sent = arrays.examples()
    for value, first, second in zip(sent, *returned([sent, [*sent]]), strict=True):
        arrays.assert_same(first, value)
        assert first is second or type(value).__hash__ is not None
    grid = arrays.np.empty(2, object)
    grid[:] = Plain(grid=grid), Plain(grid=grid)
    back = returned(grid)
    assert back[0].grid is back[1].grid is back
    grid[0] = grid
    with pytest.raises(Unsupported, match="contains itself"):
        returned(grid)


def test_containers_may_contain_themselves():
    mappings = [{}, collections.OrderedDict(), collections.defaultdict(list), collections.Counter(), Bag()]
    for value in [*mappings, collections.UserDict(), collections.ChainMap()]:
        value[0] = value
        back = returned(value)
        assert back[0] is back and type(back) is type(value)
    for value in [], collections.deque(maxlen=3), collections.UserList():
        value.append(value)
        back = returned(value)
        assert back[0] is back and repr(type(back)) == repr(type(value)) and len(back) == 1
    for value in Plain(), Slotted(None), types.SimpleNamespace():
        value.content = value
        back = returned(value)
        assert back.content is back
    for value in ([], 1), Pair([], 1):
        value[0].append(value)
        back = returned(value)
        assert back[0][0] is back


def test_random_values_survive_in_a_graph():
    for seed in range(500):
        value = [values.generated(random.Random(seed))]
        first, second = returned([value, value])
        assert first is second and values.same(first, value), seed


def test_keys_in_a_cycle_are_hashed_when_they_are_complete():
    cities = [City(it) for it in range(-30, 30)]
    for city in cities:
        city.roads.update(cities)
    back = returned({(city, 1): city for city in cities})
    assert all(city in other.roads and back[city, 1] is city for city in back.values() for other in back.values())


def test_long_chains_and_dense_graphs_come_back():
    head = None
    for number in range(3000):
        head = Plain(number=number, rest=[head]) if number % 2 else {"rest": [head]}
    back, length = returned(head), 0
    while back is not None:
        back, length = (back if type(back) is dict else vars(back))["rest"][0], length + 1
    assert length == 3000
    cells = [Cell([]) for _ in range(400)]
    for number, cell in enumerate(cells):
        cell.neighbours += [cells[number - it] for it in (1, 20, 399, 380)]
    back = returned(cells)
    assert all(cell.neighbours[1] is back[number - 20] for number, cell in enumerate(back))


def test_tree_with_parents_needs_no_padding():
    nodes = [Tree(None, [])]
    for number in range(3000):
        nodes.append(Tree(parent := nodes[number // 5], []))
        parent.children.append(nodes[-1])
    assert parse(dumps(nodes[0], CLASSES))[0][:2] == ["graph", 0]
    back = returned(nodes[0])
    assert back.children[4].children[0].parent.parent is back


def test_only_shared_objects_become_entries():
    tags = ["a"]
    for make in (
        lambda it: [it, b"b"],
        lambda it: {"i": it, "tags": tags},
        lambda it: Point(it, tags),
        lambda _: Plain(),
    ):
        rows = [*map(make, range(1000))]
        message = dumps({"rows": rows, "best": rows[5]}, CLASSES)
        assert len(parse(message)[0][2:]) <= 3
        back = loads(message, CLASSES)
        assert back["best"] is back["rows"][5] and values.same(back["rows"], rows)


def test_objects_that_occur_once_add_no_cost_or_depth():
    weights = bytearray(100_000)
    assert len(dumps([[Plain(weights=weights)]] * 10_000, CLASSES)) < 300_000
    assert len(dumps([Plain(weights=weights) for _ in range(5000)], CLASSES)) < 500_000
    chain = [Pair(0, [])]
    for number in range(500):
        chain.append(Pair(number, [chain[-1]]))
    back = returned(chain)
    assert back[500].high[0] is back[499]


class Folder:
    def __repr__(self):
        return f"Folder({self.parent.name if self.parent else None}, {len(self.children)})"


class Step:
    def __repr__(self):
        return f"Step({self.parent!r}, {self.child!r}, {self.notes})"


def test_references_with_a_bounded_repr_need_no_padding():
    pydantic = pytest.importorskip("pydantic")

    class Model(pydantic.BaseModel, extra="allow"):
        parent: object = pydantic.Field(None, repr=False)
        children: object = None

    for kind in Folder, Model:
        nodes = [kind() for _ in range(1000)]
        for number, node in enumerate(nodes):
            node.parent, node.children = nodes[(number - 1) // 3] if number else None, nodes[3 * number + 1 :][:3]
        assert parse(dumps(nodes[0], [kind]))[0][:2] == ["graph", 0]
    steps, notes = [Step() for _ in range(1000)], []
    for first, second in itertools.pairwise(steps):
        first.child, second.parent, first.notes = second, first, [notes]
    assert parse(dumps(steps[0], [Step]))[0][:2] == ["graph", 0]


def test_many_repeated_references_add_padding():
    rows = [[0.5] * 10_000] * 1000
    assert 1 << 20 < len(dumps(rows)) < 4 << 20
    back = returned(rows)
    assert back[0] is back[999] and back[0] == rows[0]


@pytest.mark.parametrize("link", [lambda it: [it, it], lambda it: (it, it), lambda it: Point(it, it)])
def test_endless_repetitions_are_refused_with_a_reason(link):
    tower = ()
    for _ in range(60):
        tower = link(tower)
    with pytest.raises(Unsupported, match=r"would take too long|stands for more than"):
        dumps(tower, CLASSES)
    error = ValueError("kept")
    error.tower, error.rows = tower, [rows := [], rows]
    back = returned(error)
    assert back.args == ("kept",) and vars(back) == {"rows": [[], []]} and back.rows[0] is back.rows[1]


def test_fuzzed_graphs_print_within_their_cost():
    for seed in range(300):
        rng = random.Random(seed)
        lists = [[] for _ in range(rng.randrange(2, 7))]
        objects = [*lists, *(rng.choice([Pair, Point])(*rng.choices(lists, k=2)) for _ in range(rng.randrange(3)))]
        for members in lists:
            members += [*rng.choices(objects, k=rng.randrange(4)), "a" * rng.choice([0, 300])]
        head, _ = parse(dumps([holder := Plain(objects=objects[:1], hidden=objects), holder], CLASSES))
        cost = Graph(head[2:], CLASSES.__getitem__, 1 << 40).cost
        assert max(len(repr(it)) for it in objects) <= 2 * cost, seed


def test_identity_of_immutable_values_does_not_affect_the_encoding():
    def immutables():
        numbers = int("7" * 30), float("1.5"), decimal.Decimal("1.5"), range(int("3"))
        return (*numbers, "".join("ab"), bytes(2), datetime.date(2026, 1, 1), frozenset([1]), tuple([(1,), 2]))  # noqa: C409

    shared, once = [], immutables()
    for around in [], [shared, shared]:
        assert dumps([around, once, once, *once]) == dumps([around, immutables(), immutables(), *immutables()])
    assert dumps([sys.intern("ab"), values.Mood.CALM] * 2, CLASSES).count(b"ref") == 0


def test_encoding_failure_names_its_path_and_leaves_no_buffers():
    encoder, shared = Encoder(), [b"a"]
    with pytest.raises(Unsupported) as caught:
        encoder.attempt({"a": shared, "b": [shared, print]})
    assert caught.value.at("result") == "result['b'][1] has the type builtin_function_or_method"
    assert loads(encoder.message(encoder.attempt([b"b", shared, shared]))) == [b"b", [b"a"], [b"a"]]


SEEN = []


def test_results_keep_shared_references_and_cycles(pool):
    def population():
        members = [Plain(), Plain()]
        members[0].members = members
        return {"members": members, "best": members[1]}

    def grown(number):
        SEEN[:] = [number]
        return SEEN

    def tower(height):
        return [it := tower(height - 1), it] if height else []

    found = pool.submit(population).result()
    assert found["best"] is found["members"][1] and found["members"][0].members is found["members"]
    assert pool.compare(population)
    assert list(pool.map(grown, range(3), chunksize=3)) == [[0], [1], [2]]
    with pytest.raises(CannotTravel, match="result repeats its parts so often"):
        pool.submit(tower, 60).result()
