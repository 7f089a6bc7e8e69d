"""Random programs for the compiler: loops that keep numbers in variables, with nested control flow and few calls.

Halfway, their variables get values of other kinds, or from the edges of what compiled code handles.
"""

import gc
import math
import random
import re
import sys

import programs
from programs import FLOATS, INTS, Noisy, Plain, Slotted, alternatives, failed, fresh, lines, see

ITERATIONS = 60
EXPRESSIONS = {
    "int": """
        <int> + <int> ; <int> - <int> ; <int> * <int> % 1000003 ; <int> // 7 ; <int> % <int> ; <int> // <int> ; 1 ; 3
        <int> & <int> ; <int> | 1 ; <int> ^ <int> ; <int> >> step % 5 ; [int] % 999 << step ; -<int> ; ~<int> ; 1000
        abs(<int>) ; min(<int>, <int>) ; max([int] + 1, step - 1, -[int]) ; int(<float>) ; len(ints) ; ints[<index>]
        2147483647 ; step ; [int] % 99991 ** 2 ; ([int] % 99991) ** 2 ; (<int> if <bool> else <int>) ; (<int> or <int>)
        owner.first ; pair[0] ; table.get(<index>, <int>) ; LIMIT ; cell ; same(<int>) ; ([int] := <int>)
        <int> + (<int> < <int>) ; (not <int>) * <int> ; mixed(<int>, <int>) ; shifted(<int>) ; item(ints, <index>)
        table[step % 3]
    """,
    "index": "step % 3 ; -1 ; 0 ; <int> % 4 ; step % 7 - 4",
    "float": """
        <float> + <float> ; <float> - <int> ; <int> * <float> ; <float> * <float> ; <float> / <float> ; <int> / <int>
        -<float> ; abs(<float>) ; float(<int>) ; 0.5 ; math.sqrt(<float>) ; math.sin(<float>) ; math.pi ; <float> ** 2
        <float> % 2.5 ; min(<float>, <float>) ; max(-[float], [float] * 2) ; floats[<index>] ; owner.second ; pair[1]
        (<float> if <bool> else <int>) ; ([float] := <float>) ; same(<float>) ; slotted.second ; dice.random()
        norm(<float>, <int>) ; norm(norm([float], 1), <float>) ; second(pair) ; item(floats, <index>)
    """,
    "bool": """
        <int> < <int> ; <int> == <int> ; <float> >= <float> ; <float> != <int> ; 0 <= <int> < <int> ; not <bool>
        step % 3 ; <bool> and <bool> ; <bool> or <bool> ; [int] is [int] ; [float] is not [float] ; <float> ; ints
        [float] in floats ; [int] is ints[0] ; other is None ; <int> is not None ; [float] in [[float]]
        <index> in table ; <int> not in ints ; is_near(<float>, <float>)
    """,
}
STATEMENTS = """
    [int] = <int> ; [int] = <int> ; [float] = <float> ; [float] = <float> ; [int] += <int> ; [float] *= <float>
    [int] = [int] ; [float] = [float] = <float> ; [int], [int] = <int>, <int> ; [float], [float] = [float], <float>
    [int], [float], [int] = [int], <float>, <int> ; [int], [float] = pair ; pair = <int>, <float> ; other = <float>
    ints[<index>] = <int> ; floats[<index>] = <float> ; floats[<index>] += <float> ; ints[0], ints[1] = ints[1], <int>
    owner.first = <int> ; owner.second -= <float> ; slotted.second = <float> ; table[<index>] = <int> ; cell = <int>
    other = Noisy(step) ; other = None ; other = [[float], Noisy(step)] ; other = <bool> ; <float> ; del other
    ints = [[int] + it for it in ints] ; floats = [[float] for [float] in floats] ; see([int], [int], [float], [float])
    look() ; look(); change("[int]", 700) ; frame = sys._getframe() ; YIELD ; other = owner.method(<int>)
    ints.append(<int>); del ints[0]
"""
BLOCKS = """
    if <bool>: ; if <bool>: ; for [int] in range(step % 4): ; for [float] in floats:
    for [int], [float] in (pair, pair):
    for [int], other in enumerate(floats): ; for [int] in counted(2): ; for [int], [float] in zip(ints, floats):
    for other, [int] in table.items():
    while (fuel := fuel - 1) % 4 and fuel > -2000:
"""
#: Each program has its own, so that their feedback is that of one caller.
LEAVES = """
    def mixed(a, b): c = a * 31 + b; a, b = c >> 3, c % 1009; return a ^ b ; def shifted(a): return a + cell
    def norm(a, b): return math.sqrt(a * a + b * b) ; def second(it): _, b = it; return b
    def item(it, at): return it[at] ; def is_near(a, b): return abs(a - b) < LIMIT
"""
LIMIT = 100_000


class Witness(Noisy):
    """It reports the variables of the frame that frees it."""

    def __del__(self):
        report(sys._getframe(1))


def report(frame):
    see(*[value for name, value in frame.f_locals.items() if name[:-1] in ("int_", "float_")])


def look():
    report(sys._getframe(1))


def change(name, value):
    sys._getframe(1).f_locals[name] = fresh(value)


def same(value):
    return value


def counted(count):
    for number in range(count):
        yield number * 1000


def source_of(pick):
    is_generator = pick.random() < 0.25

    def expand(form, depth=0):
        def expression(kind):
            if kind in ("int", "float") and pick.random() < 0.35 + 0.3 * depth:
                return f"{kind}_{pick.randrange(3)}"
            return f"({expand(pick.choice(alternatives(EXPRESSIONS[kind])), depth + 1)})"

        form = re.sub(r"\[(int|float)\]", lambda it: f"{it[1]}_{pick.randrange(3)}", form)
        return re.sub(r"<([a-z]+)>", lambda it: expression(it[1]), form)

    def block(depth, is_in_loop):
        code = []
        for _ in range(pick.choice([1, 2, 3]) if depth else 8):
            if depth < 3 and pick.random() < 0.25:
                head = expand(pick.choice(alternatives(BLOCKS)))
                inner = [head, *block(depth + 1, is_in_loop or not head.startswith("if"))]
                inner += ["else:", *block(depth + 1, is_in_loop)] if pick.random() < 0.3 else []
            elif is_in_loop and pick.random() < 0.15:
                inner = [expand(f"if <bool>: {pick.choice(['break', 'continue'])}")]
            else:
                form = pick.choice(alternatives(STATEMENTS))
                inner = [expand(form.replace("YIELD", "yield <float>" if is_generator else "Witness(0)"))]
            handler = ["except Exception as error:", "    failed(error)"]
            code += ["try:", *(f"    {it}" for it in inner), *handler] if depth == 0 else inner
        return [f"    {it}" for it in code]

    # Without a bound, a few multiplications in each iteration would make numbers that fill the memory.
    bounds = [f"    if type(int_{it}) is int and not -2**70 < int_{it} < 2**70: int_{it} = 5" for it in range(3)]
    code = [
        "int_0, int_1, int_2, float_0, float_1, float_2 = 3, 1000, -70000, 0.75, -2.5, 1e10",
        "ints, floats, pair, table, other, fuel = [1, 500, -3, 2], [0.5, 1.5, 9.0], (400, 0.25), {}, None, 0",
        "owner, slotted, cell = Plain(300, 1.5), Slotted(300, 2.5), 900",
        "table[0], table[1], dice = 7, 7000, random.Random(1)",
        *alternatives(LEAVES),
        f"for step in range({ITERATIONS}):",
        *block(0, False),
        *bounds,
        f"    if step > {ITERATIONS // 2} and step % 3 == 0:",
        expand("        [int], [float], ints[step % 2], floats[0] = surprise(INTS), surprise(FLOATS), 7, [float]"),
        "    if step % 5 == 0: look(); see(ints, floats, pair, owner, table)",
    ]
    return "\n    ".join(["def program():", *code])


def transcript(seed):
    pick = random.Random(seed)
    source = source_of(pick)
    lines[:] = [f"seed {seed} of the kernels", source]

    def surprise(values):
        return fresh(pick.choice(values if pick.random() < 0.8 else [*FLOATS, 7, 2**53 + 1, programs.Int(700)]))

    scope = globals() | {"surprise": surprise, "math": math, "Plain": Plain, "Slotted": Slotted, "failed": failed}
    exec(compile(source, "<kernel>", "exec"), scope)
    for value in scope["program"]() or ():
        see(value)
    scope.clear()
    gc.collect()
    see(*INTS, *FLOATS, LIMIT, same, Plain, Plain.method, math.sqrt, math.pi)
    return "\n".join(lines)
