"""Searches the bytes that go to devices for secrets. Data with one is not sent, unless `env` names it.

The search works on serialized data, so it covers pickles, JSON, source code and files alike. The client's API key is
never sent. With the user's consent, the same number of asterisks replaces it, which keeps all of these formats valid.
"""

from __future__ import annotations

import base64
import binascii
import contextlib
import functools
import io
import json
import os
import re
import sys
import zipfile
from collections.abc import Iterator, Mapping
from typing import NamedTuple
from urllib.parse import quote

from .._common._protocol import ARGUMENTS
from .._errors import SecretUpload, has_consent
from .._support import FIRST_ENVIRONMENT

#: The server's minimum length for an API key. A shorter key is not masked, because it could match unrelated data.
_MIN_KEY_LENGTH = 16
#: The value of an environment variable or option is not treated as a secret if it is shorter than this, because short
#: values are mostly flags and numbers.
_MIN_SECRET_LENGTH = 6
_SECRET_NAME = re.compile(r"(token|secrets?|passw(or)?d|passphrase|credentials?|apikey|mnemonic)(?![a-z])|_pwd$")
#: Words in the name of a variable or option that may indicate a secret, but can be harmless, as in `--sort-key date`.
#: With such a name, the value counts as a secret only if it is not a short plain word or number.
_AMBIGUOUS_NAME = re.compile(r"(?<![a-z])(key|pass|auth|pat)(?![a-z])")
_NAME_OF_REFERENCE = re.compile(r"[_.-](file|path|dir|url|id|name|type|user|username)$")
_PLAIN_WORD = re.compile(r"[A-Za-z_]{1,15}|\d{1,15}")
_URL_PASSWORD = re.compile(r"://[^/:@\s]*:([^/@\s]+)@")
_OPTION = re.compile(r"(-{0,2}[A-Za-z][\w.-]*)=(.*)|(--?[A-Za-z][\w.-]*)", re.DOTALL)
#: The key with which this package's JSON marks binary data, whose value is base64 and must be searched as such.
_BYTES_FIELD = b'"$bytes":'


class Source(NamedTuple):
    """An environment variable or a command-line option that holds a secret."""

    name: str
    is_option: bool


class Scan(NamedTuple):
    """The result of searching bytes for the API key and other secrets."""

    #: The scanned bytes with the API key replaced by asterisks. If they contain no key, this is the same object.
    content: bytes
    #: The other secrets, such as passwords, that occur in the scanned bytes.
    secrets: frozenset[str]


#: The variables and options with secrets that this process has had.
_seen: dict[tuple[Source, str], None] = {}


class Secrets:
    """Searches outgoing data for a client's API key, and for secrets from the environment and the command line."""

    def __init__(self, key: str, *, can_run_locally: bool = False) -> None:
        self._can_run_locally = can_run_locally
        keys = {it.strip() for it in (key, os.environ.get("CLIENT_API_KEY", ""))}
        self._keys = {it for it in keys if len(it) >= _MIN_KEY_LENGTH and it.isascii()}
        self._masks = {form: b"*" * len(form) for it in self._keys for form in _spellings(it)}
        # Also mask the API key in its UTF-32 encoding, which numpy uses for arrays of strings.
        self._masks |= {_wide(it): _wide("*" * len(it)) for it in self._keys}
        #: The length in bytes of the longest pattern that is searched for. Data that is scanned in parts needs this
        #: much overlap between them.
        self.longest = max(map(len, self._masks), default=1)
        self._sources: dict[str, set[Source]] = {}
        self.refresh()

    def refresh(self) -> bool:
        """Collects secrets from the current environment variables and command-line arguments.

        Returns True if it found a new one, in which case data that was scanned before must be scanned again.
        """
        sources = {value: set(found) for value, found in self._sources.items()}
        found = (*_variables(), *_options(sys.orig_argv), *_options(sys.argv))
        _seen.update({(source, text): None for source, text in found if _secrets_in(source.name, text)})
        for source, text in _seen.copy():
            for value in _secrets_in(source.name, text) - self._keys:
                sources.setdefault(value, set()).add(source)
                self.longest = max(self.longest, *map(len, _patterns(value)))
        is_new, self._sources = len(sources) > len(self._sources), sources
        return is_new

    def scan(self, content: bytes, *, has_base64: bool = False) -> Scan:
        """Replaces the API key in `content` with asterisks, and finds the other secrets in it.

        With `has_base64`, `content` is JSON, and the base64 strings in it are searched too.
        """
        has_base64 = has_base64 or _BYTES_FIELD in content
        for form, mask in self._masks.items():
            # Look for the key's UTF-32 form with a regex first. In data with many zero bytes, `bytes.replace` searches
            # for it several times more slowly.
            if b"\0" not in form or re.search(re.escape(form), content):
                content = content.replace(form, mask)
            if has_base64 and (strings := list(_base64_with(form, content))):
                changed = bytearray(content)
                for place, decoded in strings:
                    changed[place] = base64.b64encode(decoded.replace(form, mask))
                content = bytes(changed)

        def occurs(pattern: bytes) -> bool:
            is_inline = re.search(re.escape(pattern), content) if b"\0" in pattern else pattern in content
            return bool(is_inline) or (has_base64 and any(_base64_with(pattern, content)))

        return Scan(content, frozenset(it for it in self._sources if any(map(occurs, _patterns(it)))))

    def scan_wheel(self, content: bytes) -> Scan:
        """Masks the API key and finds other secrets in the files inside a wheel."""
        try:
            with zipfile.ZipFile(io.BytesIO(content)) as wheel:
                members = [(it, wheel.read(it)) for it in wheel.infolist()]
        except zipfile.BadZipFile:
            return self.scan(content)
        scans = [self.scan(original) for _, original in members]
        if any(scan.content is not original for scan, (_, original) in zip(scans, members)):
            file = io.BytesIO()
            with zipfile.ZipFile(file, "w") as wheel:
                for scan, (member, _) in zip(scans, members):
                    wheel.writestr(member, scan.content)
            content = file.getvalue()
        return Scan(content, frozenset(value for scan in scans for value in scan.secrets))

    def report(self, subject: str, secrets: frozenset[str], env: Mapping[str, str | None] | None) -> None:
        """Raises `SecretUpload` if data for devices contains one of these secrets. `subject` names the data.

        The user may send a secret on purpose with the option `env=`. `env` is None for a client without that option.
        """
        for value in sorted(secrets):
            sources = self._sources[value]
            names = {ARGUMENTS if source.is_option else source.name for source in sources}
            if env and (names & env.keys() or any(value in str(given or "") for given in env.values())):
                continue
            name, is_option = min(sources)
            text = (
                f"{subject} contains the value of the {'option' if is_option else 'environment variable'} {name}, "
                "which looks like a secret, so it was not sent. "
                "Send only the values that the calls need"
            )
            if env is not None:
                text += f', or allow it with env=["{ARGUMENTS if is_option else name}"]'
            raise SecretUpload(text)

    def report_key(self, subject: str) -> None:
        """Raises `SecretUpload` for data with the API key, unless the user accepts that devices get asterisks."""
        text = f"{subject} contains your API key, which is never sent. Send only the values that the calls need"
        if self._can_run_locally or not has_consent(text):
            raise SecretUpload(text)


def _variables() -> Iterator[tuple[Source, str]]:
    for name, value in FIRST_ENVIRONMENT.items() | os.environ.copy().items():
        yield Source(name, is_option=False), value


def _options(arguments: list[str]) -> Iterator[tuple[Source, str]]:
    """Yields each command-line option with its value. Accepts `--name value`, `--name=value` and `name=value`."""
    texts = [*map(str, arguments)]
    for text, following in zip(texts, [*texts[1:], ""]):
        if found := _OPTION.fullmatch(text):
            value = found[2] if found[1] else "" if following.startswith("--") else following
            yield Source(found[1] or found[3], is_option=True), value


@functools.lru_cache(maxsize=4096)
def _secrets_in(name: str, text: str) -> frozenset[str]:
    """Returns the secrets in the value `text` of the environment variable or command-line option `name`.

    These are the whole value if the name suggests a secret, and the password of any URL in the value.
    """
    words, text = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).lower(), text.strip()
    found = set(_URL_PASSWORD.findall(text))
    is_secret = _SECRET_NAME.search(words) or (_AMBIGUOUS_NAME.search(words) and not _PLAIN_WORD.fullmatch(text))
    if is_secret and not _NAME_OF_REFERENCE.search(words) and not os.path.exists(text):  # noqa: PTH110
        found.add(text)
    return frozenset(it for it in found if len(it) >= _MIN_SECRET_LENGTH)


def _spellings(text: str) -> list[bytes]:
    """Returns an API key in its JSON-escaped, URL-escaped and plain forms, in the order in which to mask them.

    The plain form is last, because the others may contain it.
    """
    return [it.encode() for it in (json.dumps(text)[1:-1], quote(text, safe=""), text)]


def _wide(text: str) -> bytes:
    return text.encode("utf-32-le", "surrogatepass").rstrip(b"\0")


@functools.lru_cache(maxsize=256)
def _patterns(secret: str) -> frozenset[bytes]:
    """Returns the byte strings to search for in order to find a secret in serialized data.

    A secret that is a plain word or number could occur by chance, so it must be a whole string in a pickle or JSON.
    """
    if _PLAIN_WORD.fullmatch(secret):
        return frozenset((b"\x8c%c%s" % (len(secret), secret.encode()), f'"{secret}"'.encode()))
    escaped = json.dumps(secret, ensure_ascii=False)[1:-1]
    encoded = secret.encode(errors="surrogatepass")
    forms = encoded, escaped.encode(errors="surrogatepass"), quote(encoded, safe="").encode(), _wide(secret)
    # The header of HTTP's basic authentication has the secret in base64.
    return frozenset((*forms, *_base64_cores(encoded)))


def _base64_with(pattern: bytes, text: bytes) -> Iterator[tuple[slice, bytes]]:
    """Yields the position and the decoded content of each base64 string in a JSON text that contains `pattern`."""
    for core in _base64_cores(pattern):
        end = 0
        while (hit := text.find(core, end)) >= 0 and (end := text.find(b'"', hit)) >= 0:
            place = slice(text.rfind(b'"', 0, hit) + 1, end)
            with contextlib.suppress(binascii.Error):
                if pattern in (decoded := base64.b64decode(text[place], validate=True)):
                    yield place, decoded


@functools.lru_cache(maxsize=256)
def _base64_cores(pattern: bytes) -> list[bytes]:
    """Returns three substrings, one of which occurs in the base64 encoding of any data that contains `pattern`.

    There is one for each byte offset modulo 3, without the characters at the edges that depend on adjacent bytes.
    """
    encoded = [base64.b64encode(bytes(offset) + pattern) for offset in range(3)]
    return [text[(8 * offset + 5) // 6 : 8 * (offset + len(pattern)) // 6] for offset, text in enumerate(encoded)]
