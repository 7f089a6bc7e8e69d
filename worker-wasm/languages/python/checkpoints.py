"""The bytes of a checkpoint: the Python client's closed value format, plus random generators and shared objects.

docs/PYTHON_VALUES.md specifies the format.
"""

import binascii
import random
import sys
from collections.abc import Callable, Mapping, Sequence
from importlib import import_module
from typing import Any

from . import seeding

# The runtime bundle has the client's modules in this package. Type checks and tests use the client itself.
if sys.platform == 'emscripten':
    from ._codec import _decoder, _encoder
    from ._codec._format import Unsupported
else:
    from cluster_client._codec import _decoder, _encoder
    from cluster_client._codec._format import Unsupported

_MAGIC = b'py1\0'
_IMMUTABLE = frozenset((str, int, float, bool, type(None), bytes, tuple, frozenset))
_BIT_GENERATORS = ('MT19937', 'PCG64', 'PCG64DXSM', 'Philox', 'SFC64')


class CheckpointError(ValueError):
    """A checkpoint cannot be restored."""


def dumps(value: object, context: Sequence[object], classes: Mapping[str, type]) -> bytes:
    """`context` is the runtime's own state. `classes` are those whose instances may occur, by name."""
    encoder = _Encoder(list(classes.values()))
    try:
        nodes = [encoder.node(tuple(context)), encoder.node(value)]
    except Unsupported as error:
        raise TypeError(
            f'job.checkpoint() cannot save its value: {error.at("value")}. '
            'Save plain data, arrays, random generators or instances of top-level classes'
        ) from None
    message = encoder.message(['checkpoint', list(classes), *nodes])
    return _MAGIC + _checksum(message) + message


def loads(data: bytes, resume: Callable[..., None], classes: Mapping[str, type]) -> Any:
    """Returns the value, and calls `resume` with the context."""
    message = data[8:]
    try:
        if data[:8] != _MAGIC + _checksum(message):
            raise ValueError('wrong checksum')
        (_, names, *nodes), body = _decoder.parse(message)
        decoder = _Decoder(body, len(message), names, classes)
        context, value = decoder.values(nodes)
        decoder.finish()
        resume(*context)
    except (CheckpointError, MemoryError):
        raise
    except Exception as error:
        problem = str(error)[:200]
        raise CheckpointError(f'the checkpoint of this shard is damaged ({problem}): submit the job again') from None
    return value


def _checksum(message: bytes) -> bytes:
    return binascii.crc32(message).to_bytes(4, 'little')


class _Encoder(_encoder.Encoder):
    def __init__(self, classes: Sequence[type]) -> None:
        super().__init__(classes)
        #: Each object with its node, by `id`. Holding the object keeps its `id` from being reused.
        self._seen: dict[int, tuple[object, Any]] = {}
        self._shared = 0

    def node(self, value: Any, step: str = '') -> Any:
        """A mutable object is written once, so that two names for one list or generator stay one object."""
        if type(value) in _IMMUTABLE:
            return super().node(value, step)
        if id(value) not in self._seen:
            self._seen[id(value)] = value, None
            node = super().node(value, step)
            self._seen[id(value)] = value, node
            return node
        first = self._seen[id(value)][1]
        if first is None:
            error = Unsupported('contains itself')
            error.prepend(step)
            raise error
        if first[0] != 'shared':
            first[:] = ['shared', self._shared, first.copy()]
            self._shared += 1
        return ['same', first[1]]

    def _other(self, value: Any) -> Any:
        kind = type(value)
        if kind is random.Random:
            return ['random', self.node(value.getstate())]
        if numpy := sys.modules.get(seeding.NUMPY):
            if kind is numpy.SeedSequence:
                return ['np.SeedSequence', self.node(value.state)]
            if kind is numpy.Generator:
                return ['np.Generator', self.node(value.bit_generator, '.bit_generator')]
            if kind is numpy.RandomState:
                return ['np.RandomState', self.node(value.get_state(legacy=False))]
            if kind in (getattr(numpy, name) for name in _BIT_GENERATORS):
                return ['np.BitGenerator', *self.members((value.state, value.seed_seq))]
        return super()._other(value)


class _Decoder(_decoder.Decoder):
    def __init__(self, body: memoryview, size: int, names: Sequence[str], classes: Mapping[str, type]) -> None:
        super().__init__(body, size, list(classes.values()))
        self._names, self._by_name = names, classes
        self._shared: dict[int, Any] = {}

    def sent(self, number: Any) -> Any:
        name = self._names[number]
        if name not in self._by_name:
            raise CheckpointError(f'the checkpoint has an instance of {name}: define it before reading job.restored')
        return self._by_name[name]

    def value(self, node: Any, kind: Any = object) -> Any:
        """Generators are created from a fixed seed, because an unseeded one would draw from `os.urandom`."""
        value: Any
        match node:
            case ['shared', number, inner]:
                value = self._shared[number] = self.value(inner)
            case ['same', number]:
                value = self._shared[number]
            case ['random', state]:
                value = random.Random(0)
                value.setstate(self.value(state))
            case ['np.SeedSequence', state]:
                value = import_module(seeding.NUMPY).SeedSequence(**self.value(state))
            case ['np.Generator', bits]:
                value = import_module(seeding.NUMPY).Generator(self.value(bits))
            case ['np.RandomState', inner]:
                state = self.value(inner)
                value = import_module(seeding.NUMPY).RandomState(_bit_generator(state, None))
                value.set_state(state)
            case ['np.BitGenerator', state, seeds]:
                value = _bit_generator(self.value(state), self.value(seeds))
            case _:
                return super().value(node, kind)
        if not isinstance(value, kind):
            raise TypeError(f'unexpected {type(value).__name__}')
        return value


def _bit_generator(state: dict[str, Any], seeds: object) -> Any:
    if state['bit_generator'] not in _BIT_GENERATORS:
        raise ValueError('unknown bit generator')
    bits = getattr(import_module(seeding.NUMPY), state['bit_generator'])(0 if seeds is None else seeds)
    bits.state = state
    return bits
