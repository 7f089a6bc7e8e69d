"""A job that recurses through C in many ways. It returns what went wrong; a crash fails the shard."""

import copy
import functools
import json
import pickle
import sys


@functools.lru_cache(maxsize=0)
def cached(n):
    return n and 1 + cached(n - 1)


def partial(n):
    return n and 1 + functools.partial(partial, n - 1)()


def mapped(n):
    return n and 1 + list(map(mapped, [n - 1]))[0]


def generated(n):
    return n and 2 + sum(generated(it) for it in [n - 2])


def sort_key(n):
    return n and 1 + sorted([n - 1], key=sort_key)[0]


class Chain:
    def __init__(self, n):
        self.n = n

    def __call__(self, n):
        return n and 1 + self(n - 1)

    def __repr__(self):
        return f'.{Chain(self.n - 1)!r}' if self.n else ''

    def __getattr__(self, name):
        return self.n and 1 + getattr(Chain(self.n - 1), name)

    @property
    def length(self):
        return self.n and 1 + getattr(Chain(self.n - 1), 'length')


class Node:
    freed = 0

    def __init__(self, rest):
        self.rest = rest

    def __del__(self):
        Node.freed += 1


class Endless:
    """A call of an instance recurses without any frame of Python."""


Endless.__call__ = Endless()


def nested(n, wrap=lambda inner: [inner]):
    value = None
    for _ in range(n):
        value = wrap(value)
    return value


def depth_of(value):
    n = 0
    while value is not None:
        n, value = n + 1, value[0]
    return n


THROUGH_PYTHON = {
    'lru_cache': cached,
    'partial': partial,
    'map': mapped,
    'generator': generated,
    'sorted': sort_key,
    '__call__': Chain(0),
    '__repr__': lambda n: len(repr(Chain(n))),
    '__getattr__': lambda n: Chain(n).missing,
    'property': lambda n: Chain(n).length,
    'deepcopy': lambda n: 2 * depth_of(copy.deepcopy(nested(n // 2))),
}
OVER_DATA = {
    'repr': lambda n: repr(nested(n)).count('['),
    'json.dumps': lambda n: json.dumps(nested(n)).count('['),
    'json.loads': lambda n: depth_of(json.loads('[' * n + 'null' + ']' * n)),
    'eval': lambda n: eval('+'.join('1' * n)),
    'pickle': lambda n: depth_of(pickle.loads(pickle.dumps(nested(n)))),
    'lists ==': lambda n: nested(n) == nested(n) and n,
    'dicts ==': lambda n: nested(n, lambda it: {0: it}) == nested(n, lambda it: {0: it}) and n,
}


def outcome(function, n):
    try:
        return 'right' if function(n) == n else 'wrong'
    except RecursionError:
        return 'RecursionError'


def run(depth=950):
    """Every case must reach `depth`. Only engines that can switch stacks are sure to reach the default."""
    problems = []

    def expect(functions, n, *allowed):
        results = {name: outcome(function, n) for name, function in functions.items()}
        problems.extend(f'{name}, {n} deep: {it}' for name, it in results.items() if it not in allowed)

    expect(THROUGH_PYTHON | OVER_DATA, depth, 'right')
    expect(THROUGH_PYTHON, 1100, 'RecursionError')
    expect({'endless __call__': Endless()}, 0, 'RecursionError')
    expect(OVER_DATA, 15_000, 'right', 'RecursionError')
    limit = sys.getrecursionlimit()
    sys.setrecursionlimit(10**6)
    try:
        expect({'lru_cache': cached, 'sorted': sort_key}, 100_000, 'RecursionError')
    finally:
        sys.setrecursionlimit(limit)
    expect(THROUGH_PYTHON, depth, 'right')
    Node.freed = 0
    nested(100_000, Node)
    if Node.freed != 100_000:
        problems.append(f'{Node.freed} nodes of a linked list were freed')
    return problems or 'no problems'
