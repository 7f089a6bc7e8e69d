"""Expression trees, recovered from bytecode, since a function that was sent to a device may have no source.

The instructions are read in order and jumps are not followed, so conditional expressions and comprehensions are opaque.
"""

import dis
from collections import defaultdict
from collections.abc import Iterator
from types import CodeType
from typing import Literal, NamedTuple

type Kind = Literal['constant', 'variable', 'attribute', 'item', 'operator', 'update', 'call', 'opaque']


class Expression(NamedTuple):
    kind: Kind
    #: The name of a variable or an attribute, or the value of a string constant.
    name: str = ''
    #: For a call, the callee and then the arguments; for an attribute or an item, its owner.
    operands: tuple[Expression, ...] = ()


OPAQUE = Expression('opaque')

_VARIABLE_LOADS = ('LOAD_FAST', 'LOAD_NAME', 'LOAD_GLOBAL', 'LOAD_DEREF')
_VARIABLE_STORES = ('STORE_FAST', 'STORE_NAME', 'STORE_GLOBAL', 'STORE_DEREF')
#: The empty slot for `self` is left out of the simulated stack, and a loop's variable stands for what it iterates over.
_IGNORED = ('PUSH_NULL', 'EXTENDED_ARG', 'NOP', 'NOT_TAKEN', 'GET_ITER', 'FOR_ITER')


class Expressions:
    """The expressions of one code object."""

    def __init__(self, code: CodeType) -> None:
        #: The expressions by instruction offset. An assignment to an item is listed as that item.
        self.at: dict[int, Expression] = {}
        #: All values that are assigned to each variable.
        self.assigned: dict[str, list[Expression]] = defaultdict(list)
        self._stack: list[Expression] = []
        for instruction in dis.get_instructions(code):
            for operation, argument in _parts(instruction):
                if result := self._step(operation, argument, instruction):
                    self._stack.append(result)
                    self.at[instruction.offset] = result

    def _pop(self, count: int) -> tuple[Expression, ...]:
        return tuple(reversed([self._stack.pop() if self._stack else OPAQUE for _ in range(count)]))

    def _step(self, operation: str, argument: object, instruction: dis.Instruction) -> Expression | None:
        """Pops an instruction's operands, and returns what it pushes."""
        name = argument if isinstance(argument, str) else ''
        count = instruction.arg or 0
        if operation.startswith(_VARIABLE_LOADS):
            return Expression('variable', name)
        match operation:
            case 'LOAD_CONST' | 'LOAD_SMALL_INT':
                return Expression('constant', name)
            case 'LOAD_ATTR':
                return Expression('attribute', name, self._pop(1))
            case 'BINARY_OP' if instruction.argrepr == '[]':
                return Expression('item', '', self._pop(2)[:1])
            case 'BINARY_SLICE':
                return Expression('item', '', self._pop(3)[:1])
            case 'BINARY_OP':
                return Expression('update' if instruction.argrepr.endswith('=') else 'operator', '', self._pop(2))
            case 'UNARY_NEGATIVE' | 'UNARY_INVERT':
                return Expression('operator', '', self._pop(1))
            case 'CALL':
                return Expression('call', '', self._pop(count + 1))
            case 'CALL_KW':
                return Expression('call', '', self._pop(count + 2)[:-1])
            case 'COPY':
                return self._stack[-count] if count <= len(self._stack) else OPAQUE
            case 'STORE_SUBSCR' | 'STORE_SLICE':
                owner = self._pop(3 if operation == 'STORE_SUBSCR' else 4)[1:2]
                self.at[instruction.offset] = Expression('item', '', owner)
            case _ if operation in _VARIABLE_STORES:
                self.assigned[name] += self._pop(1)
            case _ if operation not in _IGNORED:
                effect = dis.stack_effect(instruction.opcode, instruction.arg, jump=False)
                self._pop(max(1 - effect, 1))
                self._stack += [OPAQUE] * max(1 + effect, 1)
        return None


def _parts(instruction: dis.Instruction) -> Iterator[tuple[str, object]]:
    """Splits a superinstruction, such as `STORE_FAST_LOAD_FAST`."""
    name = instruction.opname.replace('_BORROW', '')
    if name.count('_FAST') == 2:
        first, _, second = name.partition('_FAST_')
        yield from zip((f'{first}_FAST', second), instruction.argval, strict=True)
    else:
        yield name, instruction.argval
