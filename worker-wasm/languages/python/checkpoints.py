"""Encoding of checkpoints: the Python client's closed value format, plus the names of the classes.

docs/dev/PYTHON_VALUES.md specifies the format.
"""

import binascii
import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Any

# The runtime bundle has the client's modules in this package. Type checks and tests use the client itself.
if sys.platform == 'emscripten':
    from . import _adapters  # noqa: F401 (fills the registry)
    from ._codec import _decoder, _encoder
    from ._codec._format import Unsupported
else:
    from cluster_client._codec import _decoder, _encoder
    from cluster_client._codec._format import Unsupported

_MAGIC = b'py1\0'


class CheckpointError(ValueError):
    """A checkpoint cannot be restored."""


def dumps(value: object, context: Sequence[object], classes: Mapping[str, type]) -> bytes:
    """Encodes a checkpoint. `context` is the runtime's own state, and `classes` may have instances in `value`."""
    encoder = _Encoder(list(classes.values()))
    try:
        nodes = [encoder.attempt(tuple(context)), encoder.attempt(value)]
    except Unsupported as error:
        raise TypeError(
            f'job.checkpoint() cannot save its value: {error.at("value")}. '
            'Save plain data, arrays, random generators or instances of top-level classes'
        ) from None
    message = encoder.message(['checkpoint', list(classes), *nodes])
    return _MAGIC + _checksum(message) + message


def loads(data: bytes, resume: Callable[..., None], classes: Mapping[str, type]) -> Any:
    """Decodes a checkpoint and returns its value. Calls `resume` with the context."""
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
    is_for_sandbox = True


class _Decoder(_decoder.Decoder):
    is_sandboxed = True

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
        """Stored checkpoints may have `shared` and `same` in place of a graph."""
        match node:
            case ['shared', number, inner]:
                self._shared[number] = self.value(inner, kind)
            case ['same', number]:
                if not isinstance(self._shared[number], kind):
                    raise TypeError(f'unexpected {type(self._shared[number]).__name__}')
            case _:
                return super().value(node, kind)
        return self._shared[number]
