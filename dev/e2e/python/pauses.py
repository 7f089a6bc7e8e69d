"""Code that the interpreter's pauses could disturb. Its results must not depend on where they fall."""

import asyncio
import functools
import gc
import sys
import traceback


def long_loop():
    """Its jump needs an extended argument."""
    scope = {"total": 0}
    exec("for n in range(50):\n" + "    total = total * 3 % 1009 + n\n" * 100, scope)
    return scope["total"]


def stack_names(depth):
    if depth:
        return [stack_names(depth - 1) for _ in range(2)][-1]
    return [it.name for it in traceback.extract_stack()]


def generators():
    def inner():
        for n in range(30):
            try:
                yield n
            except KeyError:
                for m in range(3):
                    yield -m

    def outer():
        yield from inner()

    generator = outer()
    first = [next(generator) for _ in range(20)]
    return [*first, generator.throw(KeyError()), *generator]


def coroutines():
    async def count(limit):
        for _ in range(limit):
            await asyncio.sleep(0)
        return limit

    coroutine = count(30)
    steps = 0
    try:
        while True:
            coroutine.send(None)
            steps += 1
    except StopIteration as end:
        return steps, end.value


def fail_after(rounds):
    while True:
        rounds -= 1
        1 / rounds


def exceptions():
    try:
        sorted(range(30, 40), key=lambda n: fail_after(n))
    except ZeroDivisionError as error:
        return [(it.name, it.lineno) for it in traceback.extract_tb(error.__traceback__)]


class Chain:
    def __init__(self, length):
        self.rest = Chain(length - 1) if length else None

    def __getitem__(self, depth):
        for _ in range(2):
            pass
        return self[depth - 1] if depth else "bottom"


def recursion_limit():
    def depth(reached):
        try:
            for _ in range(2):
                pass
            return depth(reached + 1)
        except RecursionError:
            return reached

    return [depth(0), depth(0), Chain(50)[200]]


def through_c():
    @functools.cache
    def fibonacci(n):
        return n if n < 2 else sum(fibonacci(n - back) for back in (1, 2))

    return fibonacci(40)


def collected():
    kept = []
    for n in range(20_000):
        cycle = [n]
        cycle.append(cycle)
        if n % 5_000 == 0:
            kept.append(cycle)
            gc.collect(1)
    return [it[1][0] for it in kept]


def monitored_lines():
    def loop():
        total = 0
        for n in range(100):
            total += n

    lines = []
    monitoring = sys.monitoring
    monitoring.use_tool_id(3, "lines")
    monitoring.register_callback(3, monitoring.events.LINE, lambda _, line: lines.append(line))
    monitoring.set_local_events(3, loop.__code__, monitoring.events.LINE)
    loop()
    monitoring.free_tool_id(3)
    return lines


def run():
    cases = long_loop, generators, coroutines, exceptions, recursion_limit, through_c, collected, monitored_lines
    return {"stack": stack_names(5)} | {case.__name__: case() for case in cases}
