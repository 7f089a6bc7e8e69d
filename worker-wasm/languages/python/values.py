"""Values between Python and JSON, the same in both directions as for the other languages."""

import base64
import binascii
import collections.abc
import dataclasses
import enum
import io
import json
import math
import numbers
import os
import re
from typing import Any


class NotPlainJson(Exception):
    """A value that JSON has no form for by itself."""


# Stands for a buffer in encoded text, until the whole value is known to be valid.
BUFFER = '\0buffer 6f1c9e52d7a4\0'
buffers = []
# Smaller buffers stay in the JSON, as in `trampoline/values/binary.js`.
MIN_BINARY_BYTES = 4096
# The labels that pandas gives to groups by month or by bin. They are sent as text.
LABEL_TYPES = ('Period', 'Interval')
# Gives the JSON text for a buffer; set by `jobs`.
bytes_json: collections.abc.Callable[[memoryview], str]


def give_up(value):
    if isinstance(value, bytes | bytearray | memoryview):
        buffers.append(value)
        return BUFFER
    raise NotPlainJson


# For most values, in one call of compiled code.
encode = json.JSONEncoder(
    allow_nan=False, check_circular=True, ensure_ascii=False, separators=(',', ':'), default=give_up
).encode
# For the values of `Plain`, which has left no NaN in them.
encode_with_infinities = json.JSONEncoder(ensure_ascii=False, separators=(',', ':'), default=give_up).encode
STRING_OR_INFINITY = re.compile(r'("[^"\\]*(?:\\.[^"\\]*)*")|Infinity')


def load(text, file, content):
    """The value of a JSON text. `file` gives the path of a stored file, and `content` the bytes for such a path."""
    if '"$' not in text:
        return json.loads(text)

    def revive(value):
        if '$bytes' in value:
            data = value['$bytes']
            if type(data) is str:
                return binascii.a2b_base64(data)
            return content(data) if isinstance(data, os.PathLike) else base64.b64decode(data)
        if '$file' in value:
            return file(value['$file'], value.get('name')) or value
        if 'name' in value and isinstance(value.get('file'), os.PathLike):
            value['file'] = file(value['file'].name, value['name']) or value['file']
        return value

    return json.loads(text, object_hook=revive)


def dump(value):
    """JSON text of a result, and what was changed in it."""
    changes = []
    return text_of(value, 'result', changes), note_of(changes)


def dump_rows(rows):
    """The same for a generator. Each row is encoded at once, since the generator may go on to change it."""
    changes = []
    texts = [text_of(row, f'result.{index}', changes) for index, row in enumerate(rows)]
    return f'{{"$rows":[{",".join(texts)}]}}', note_of(changes)


def note_of(changes):
    return f'Changed in the result: {", ".join(changes)}' if changes else ''


def text_of(value, place, changes):
    if type(value) is bytes and len(value) < MIN_BINARY_BYTES:
        return f'{{"$bytes":"{binascii.b2a_base64(value, newline=False).decode()}"}}'
    try:
        try:
            text = encode(value)
        except (NotPlainJson, TypeError, ValueError):
            text = None
        if text is None:
            buffers.clear()
            text = encode_with_infinities(Plain(changes).of(value, place))
        try:
            text.isascii() or text.encode()
        except UnicodeEncodeError:
            text = json.dumps(json.loads(text), separators=(',', ':'))
        if 'Infinity' in text:
            # JSON has no word for it, but parsers read a number that is too large as an infinity.
            text = STRING_OR_INFINITY.sub(lambda found: found[1] or '1e999', text)
        if not buffers:
            return text
        first, *rest = text.split(encode(BUFFER))
        return first + ''.join(bytes_json(flat(data)) + after for data, after in zip(buffers, rest, strict=True))
    finally:
        buffers.clear()


def flat(data):
    view = memoryview(data)
    return view.cast('B') if view.c_contiguous and view.nbytes else memoryview(view.tobytes())


class Plain:
    """Makes numbers, texts, lists and dicts of a value."""

    def __init__(self, changes):
        self.changes = changes
        self.around = set()
        self.is_iterating = False

    def change(self, what):
        if what not in self.changes:
            self.changes.append(what)

    def of(self, value, place):
        if value is None or isinstance(value, bool):
            return value
        if isinstance(value, enum.Enum):
            return self.of(value.value, place)
        if isinstance(value, str):
            return str(value)
        if isinstance(value, int):
            return int(value)
        if isinstance(value, float):
            if not math.isnan(value):
                return float(value)
            self.change('NaN to null')
            return None
        if isinstance(value, bytes | bytearray | memoryview):
            # An iterator may reuse its buffer.
            return bytes(value) if self.is_iterating else value
        if id(value) in self.around:
            raise ValueError(f'{place} contains itself, which cannot be sent')
        self.around.add(id(value))
        try:
            return self.of_many(value, place)
        finally:
            self.around.discard(id(value))

    def of_many(self, value, place):
        if isinstance(value, collections.abc.Mapping):
            plain = {self.key(key, place): self.of(member, f'{place}.{key}') for key, member in value.items()}
            if len(plain) < len(value):
                raise ValueError(f'{place} has two keys that are the same as text, so one of their values would be lost')
            return plain
        if isinstance(value, set | frozenset):
            self.change('a set to a sorted list')
            return self.listed(in_order(value), place)
        if isinstance(value, list | tuple):
            return self.listed(value, place)
        if dataclasses.is_dataclass(value) and not isinstance(value, type):
            fields = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
            return self.of_many(fields, place)
        return self.of_object(value, place)

    def of_object(self, value, place):
        # Arrays, series and scalars of numpy and pandas.
        if hasattr(value, 'tolist'):
            if has_labels(value):
                return self.of_frame(value.to_frame(column_name(value)), place, True)
            return self.of(value.tolist(), place)
        if hasattr(value, 'isoformat'):
            return value.isoformat()
        # A table.
        if hasattr(value, 'to_dict') and hasattr(value, 'columns'):
            return self.of_frame(value, place, has_labels(value))
        if isinstance(value, complex):
            self.change('a complex number to a list of two')
            return self.listed((value.real, value.imag), place)
        if isinstance(value, numbers.Number):
            self.change(f'a {type(value).__name__} to text')
            return str(value)
        if type(value).__name__ in LABEL_TYPES:
            return str(value)
        if isinstance(value, os.PathLike):
            return os.fspath(value)
        if isinstance(value, collections.abc.Iterable) and not isinstance(value, type | io.IOBase):
            self.is_iterating = True
            return self.listed(value, place)
        kind = type(value).__name__
        raise TypeError(f'{place} is of type {kind}, which cannot be sent: return numbers, text, lists or dicts')

    def of_frame(self, frame: Any, place: str, keeps_index: bool) -> Any:
        if getattr(frame.columns, 'nlevels', 1) > 1:
            frame = frame.set_axis([joined(levels) for levels in frame.columns], axis='columns')
        if keeps_index:
            frame = frame.reset_index(allow_duplicates=True)
        if len(set(frame.columns)) < len(frame.columns):
            self.change('a repeated column name to one with a number')
            frame = frame.set_axis(unique(list(frame.columns)), axis='columns')
        return self.of(frame.to_dict('records'), place)

    def listed(self, members, place):
        return [self.of(member, f'{place}.{index}') for index, member in enumerate(members)]

    def key(self, key, place):
        if isinstance(key, enum.Enum):
            key = key.value
        if isinstance(key, str):
            return str(key)
        if isinstance(key, bool | None):
            return json.dumps(key)
        if hasattr(key, 'isoformat'):
            return key.isoformat()
        if isinstance(key, numbers.Number) or type(key).__name__ in LABEL_TYPES:
            return str(key)
        raise TypeError(f'{place} is a dict with keys of type {type(key).__name__}: only texts can be sent as keys')


def has_labels(value: object) -> bool:
    """Whether a frame or a series of pandas has any index but an unnamed 0 to n - 1."""
    index: Any = getattr(value, 'index', None)
    if not hasattr(index, 'names') or len(index) == 0:
        return False
    if any(name is not None for name in index.names) or index.inferred_type != 'integer':
        return True
    # Counts keep their shape even if the counted values happen to be 0 to n - 1.
    is_counts = hasattr(value, 'tolist') and getattr(value, 'name', None) in ('count', 'proportion')
    return is_counts or list(index) != list(range(len(index)))


def column_name(series: Any) -> str:
    if isinstance(series.name, tuple):
        return joined(series.name)
    return series.name if isinstance(series.name, str) else 'value'


def joined(levels: tuple[object, ...]) -> str:
    """The name of a column whose label has several levels, such as `x_mean`. pandas pads short labels with ''."""
    return '_'.join(filter(None, map(str, levels)))


def unique(names: list[Any]) -> list[Any]:
    """Numbers the repeats of a name, as the table reader does: `a`, `a_2`."""
    given: dict[Any, None] = {}
    for name in names:
        own, number = name, 1
        while own in given or (number > 1 and own in names):
            number += 1
            own = f'{name}_{number}'
        given[own] = None
    return list(given)


def in_order(members):
    try:
        return sorted(members)
    except TypeError:
        return sorted(members, key=repr)
