"""A scanner that finds secrets by the name beside them or by their shape, with the patterns of `secret_patterns.json`.

The command and the JavaScript client have the same algorithm, which `docs/dev/SECRETS.md` describes.
"""

from __future__ import annotations

import functools
import json
import re
from collections.abc import Iterable
from importlib import resources
from pathlib import PureWindowsPath
from typing import Any, NamedTuple

PATTERNS = json.loads(resources.files(__package__).joinpath("secret_patterns.json").read_text("utf-8"))

#: How many bytes before and after a word belong to its context.
_BEFORE, _AFTER = 128, 384
_MAX_NAME_LENGTH = 64
#: Content is put in lower case in blocks of this size, which stay in the CPU's cache.
_BLOCK_BYTES = 256 << 10
_NAME_CHARACTERS = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
_ESCAPE = re.compile(r'\\+([nrt"])|\r|\t')
_UNESCAPED = {"n": "\n", "r": "", "t": " ", '"': '"', "\r": "", "\t": " "}
_UTF_16_MARKS = (b"\xff\xfe", b"\xfe\xff")


def any_of(alternatives: Iterable[str]) -> re.Pattern[str]:
    return re.compile("|".join(alternatives), re.ASCII)


class Finding(NamedTuple):
    """A secret that the scanner has found."""

    #: The name by which the user allows it.
    name: str
    #: A noun phrase for messages, without the value.
    description: str
    value: str


class _Rules:
    """The compiled patterns."""

    def __init__(self) -> None:
        # Matching the rest of the name and its end here saves a step in Python for each word in prose.
        ending = rb"""[\w-]{0,64}(?=["'\\=:>|?\x94]|[ \t]+(?:[=:<|?]|[^\s0-9]{0,64}[0-9]))"""
        self.words = [re.compile(re.escape(it.encode()) + ending) for it in PATTERNS["words"]]
        self.configuration_words = [re.compile(re.escape(it.encode()) + rb"[\w-]{0,64}") for it in PATTERNS["words"]]
        self.configuration_files = any_of(PATTERNS["configuration"]["files"])
        self.references = any_of(PATTERNS["references"])
        self.values = {kind: any_of(it) for kind, it in PATTERNS["values"].items()}
        self.names = [(any_of(it["name"]), self.values[it["value"]]) for it in PATTERNS["names"]]
        self.placeholders, self.identifiers = any_of(PATTERNS["placeholders"]), any_of(PATTERNS["identifiers"])
        self.code = {kind: any_of(it) for kind, it in PATTERNS["code"].items()}
        self.forms = [*map(_compiled_form, PATTERNS["forms"])]
        self.configuration_forms = [*map(_compiled_form, PATTERNS["configuration"]["forms"]), *self.forms]
        self.shapes = [
            (re.compile(re.escape(it["word"].encode())), any_of([it["pattern"]]), it) for it in PATTERNS["shapes"]
        ]


def _compiled_form(form: dict[str, Any]) -> tuple[re.Pattern[str], re.Pattern[str], dict[str, Any]]:
    """Returns the patterns of the text before and after a name, with the form."""
    return any_of([form["before"]]), any_of([form["separator"] + PATTERNS["literals"][form["literal"]]]), form


_rules = functools.cache(_Rules)


def is_configuration(file_name: str) -> bool:
    """Whether a file's name, which may have directories, shows that its unquoted values are text and not code."""
    return bool(file_name and _rules().configuration_files.search(PureWindowsPath(file_name).name.lower()))


def snake_case(name: str) -> str:
    return re.sub(r"([a-z])([A-Z])", r"\1_\2", name).lower().replace("-", "_")


@functools.lru_cache(maxsize=4096)
def secret_values(name: str) -> re.Pattern[str] | None:
    """Returns the pattern of the values that are secrets under a name, or None if the name suggests no secret."""
    rules, words = _rules(), snake_case(name)
    if len(name) > _MAX_NAME_LENGTH or rules.references.search(words):
        return None
    return next((values for names, values in rules.names if names.search(words)), None)


class Scanner:
    """Scans one stream of bytes."""

    def __init__(self, *, is_rows: bool = False, file_name: str = "", columns: set[str] | None = None) -> None:
        """With `is_rows`, the stream is a dataset. `columns` shares the names of columns with other scanners."""
        self._columns = set() if columns is None else columns
        self._rules = rules = _rules()
        self._is_configuration = is_configuration(file_name)
        self._words = rules.configuration_words if self._is_configuration else rules.words
        self._forms = rules.configuration_forms if self._is_configuration else rules.forms
        self._column_values: int = PATTERNS["columnValues"]["rows" if is_rows else "file"]
        #: The different values under each name, until they are enough for a column.
        self._values: dict[str, set[str]] = {}
        self._found: dict[Finding, None] = {}
        self._held, self._start = b"", 0
        self._is_utf_16: bool | None = None
        #: Whether a name that suggests a secret has occurred, also without a value.
        self.has_name = False

    def push(self, content: bytes) -> None:
        """Scans the next bytes, except for the last few, whose context is incomplete."""
        if self._is_utf_16 is None:
            self._is_utf_16 = content.startswith(_UTF_16_MARKS)
            content = content[2:] if self._is_utf_16 else content.removeprefix(b"\xef\xbb\xbf")
        for start in range(0, len(content), _BLOCK_BYTES):
            block = content[start : start + _BLOCK_BYTES]
            self._held += block.replace(b"\0", b"") if self._is_utf_16 else block
            self._scan(len(self._held) - _AFTER)

    def finish(self) -> None:
        """Scans the rest. Further bytes begin another stream, whose names and values count with this one's."""
        self._scan(len(self._held))
        self._held, self._start, self._is_utf_16 = b"", 0, None

    def findings(self) -> list[Finding]:
        return [it for it in self._found if it.name not in self._columns]

    def add(self, name: str, value: str, kind: str = "any") -> None:
        """Judges a value by the name beside it. `kind` names a further pattern that the value must match."""
        if not (secrets := secret_values(name)) or name in self._columns:
            return
        values = self._values.setdefault(name, set())
        values.add(value)
        if len(values) >= self._column_values:
            self._columns.add(name)
        if secrets.search(value) and self._rules.values[kind].search(value) and not self._is_placeholder(value):
            self._found[Finding(name, f"a value for {name}", value)] = None

    def _is_placeholder(self, value: str) -> bool:
        if len(value) < PATTERNS["minLength"] or self._rules.placeholders.search(value.lower()):
            return True
        return not self._is_configuration and bool(self._rules.identifiers.search(value))

    def _scan(self, end: int) -> None:
        """Judges the words that begin before `end`, and drops the bytes that later words do not need."""
        content, start = self._held, self._start
        if end <= start:
            return
        lower = content.lower()
        for word in self._words:
            for hit in word.finditer(lower, start):
                if hit.start() < end:
                    self._judge_name(content, hit.start(), hit.end())
        for word, pattern, shape in self._rules.shapes:
            for hit in word.finditer(content, start):
                found = hit.start() < end and pattern.match(_text(content[hit.start() : hit.start() + _AFTER]))
                if found and not self._is_placeholder(found[1]):
                    self._found[Finding(shape["name"], shape["description"], found[1])] = None
        self._held, self._start = content[max(end - _BEFORE, 0) :], min(end, _BEFORE)

    def _judge_name(self, content: bytes, word: int, end: int) -> None:
        left = content[max(word - _BEFORE, 0) : word]
        start = word - len(left) + len(left.rstrip(_NAME_CHARACTERS))
        if content[start - 1 : start] == b"\\":  # The letter of an escape such as \n is not part of the name.
            start += 1
        name = content[start:end].lstrip(b"-").decode()
        if not secret_values(name):
            return
        self.has_name = True
        if name in self._columns:
            return
        before = _text(content[word - len(left) : end - len(name)]).rpartition("\n")[2]
        after = _text(content[end : word + _AFTER])
        for start_of_form, rest_of_form, form in self._forms:
            if (found := rest_of_form.match(after)) and start_of_form.search(before):
                value = found[found.lastindex or 0]
                if not any(self._rules.code[it].search(value) for it in form["code"]):
                    self.add(name, value, form["value"])
                return


def _text(content: bytes) -> str:
    """Decodes bytes one to one, and undoes the escapes of any number of JSON strings around them."""
    return _ESCAPE.sub(lambda it: _UNESCAPED[it[1] or it[0]], content.decode("latin-1"))
