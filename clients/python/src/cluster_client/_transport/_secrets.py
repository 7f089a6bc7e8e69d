"""Searches the bytes that go to devices for secrets. Data with one is not sent, unless the user allows it.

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
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple
from urllib.parse import quote

from .._common._protocol import ARGUMENTS
from .._errors import SecretUpload, has_consent
from .._support import FIRST_ENVIRONMENT
from ._columns import Columns
from ._named_secrets import named_secrets
from ._secret_scanner import PATTERNS, Finding, any_of, snake_case

#: The server's minimum length for an API key. A shorter key is not masked, because it could match unrelated data.
_MIN_KEY_LENGTH = 16
_VARIABLES = {kind: any_of(it) for kind, it in PATTERNS["variables"].items()}
#: The environment variable with the names of the secrets that the user sends on purpose, separated by commas.
_ALLOWED = "CLUSTER_ALLOW_SECRETS"
#: A line in the WHEEL file of a package that was not installed from an index, and so may be the user's own.
UNPUBLISHED_WHEEL = b"Cluster-Origin: unpublished\n"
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
    #: The secrets that have a telling name or shape.
    findings: Iterable[Finding] = ()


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
        self.columns = Columns()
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

    def scan_file(self, content: bytes, name: str) -> Scan:
        """Does the same as `scan`, and also finds secrets by their names."""
        scan = self.scan(content)
        return scan._replace(findings=named_secrets(scan.content, file_name=name, has_base64=_BYTES_FIELD in content))

    def scan_job(self, content: bytes) -> Scan:
        """Does the same as `scan_file` for the JSON of a job."""
        scan = self.scan(content, has_base64=True)
        findings = named_secrets(scan.content, has_base64=True, columns=self.columns.names)
        return scan._replace(findings=findings)

    def scan_wheel(self, content: bytes) -> Scan:
        """Masks the API key and finds other secrets in the files inside a wheel."""
        try:
            with zipfile.ZipFile(io.BytesIO(content)) as wheel:
                members = [(it, wheel.read(it)) for it in wheel.infolist()]
        except zipfile.BadZipFile:
            return self.scan(content)
        # The examples and tests of published packages have passwords, which are no secrets.
        is_own = any(it.filename.endswith("/WHEEL") and UNPUBLISHED_WHEEL in text for it, text in members)
        scans = [self.scan_file(text, it.filename) if is_own else self.scan(text) for it, text in members]
        if any(scan.content is not original for scan, (_, original) in zip(scans, members)):
            file = io.BytesIO()
            with zipfile.ZipFile(file, "w") as wheel:
                for scan, (member, _) in zip(scans, members):
                    wheel.writestr(member, scan.content)
            content = file.getvalue()
        secrets = frozenset(value for scan in scans for value in scan.secrets)
        return Scan(content, secrets, [it for scan in scans for it in scan.findings])

    def report(self, subject: str, secrets: frozenset[str], env: Mapping[str, str | None] | None) -> None:
        """Raises `SecretUpload` if data for devices contains one of these secrets. `subject` names the data.

        The user may send a secret on purpose with the option `env=`. `env` is None for a client without that option.
        """
        for value in sorted(secrets):
            if self._is_allowed(value, env):
                continue
            name, is_option = min(self._sources[value])
            text = (
                f"{subject} contains the value of the {'option' if is_option else 'environment variable'} {name}, "
                "which looks like a secret, so it was not sent. "
                "Send only the values that the calls need"
            )
            if env is None:
                raise SecretUpload(f"{text}, or allow it with the environment variable {_ALLOWED}={name}")
            raise SecretUpload(f'{text}, or allow it with env=["{ARGUMENTS if is_option else name}"]')

    def report_findings(self, subject: str, findings: Iterable[Finding], env: Mapping[str, str | None] | None) -> None:
        """Does the same as `report` for secrets that have a telling name or shape."""
        refused = [it for it in findings if not self._is_allowed(it.value, env, it.name)]
        if refused := [it for it in refused if not self.columns.has_cell(it.name, it.value)]:
            names = ",".join([*_allowed_names(), *dict.fromkeys(it.name for it in refused)])
            raise SecretUpload(
                f"{subject} contains {refused[0].description}, which looks like a secret, so it was not sent. "
                "Send only the values that the calls need, "
                f"or allow it with the environment variable {_ALLOWED}={names}"
            )

    def _is_allowed(self, value: str, env: Mapping[str, str | None] | None, name: str | None = None) -> bool:
        """Whether the user sends a secret on purpose: by its name, or as part of a variable or option."""
        allowed = dict.fromkeys(_allowed_names()) | dict(env or {})
        # A value that the scanner has found in a pickle may run on into the opcodes after it.
        sources = [it for known, found in self._sources.items() if value in known or known in value for it in found]
        names = {name, *(it.name for it in sources), *(ARGUMENTS for it in sources if it.is_option)}
        texts = [given or os.environ.get(variable, "") for variable, given in allowed.items()]
        texts += map(str, sys.argv if ARGUMENTS in allowed else ())
        return not names.isdisjoint(allowed) or any(value in str(text) for text in texts)

    def report_key(self, subject: str) -> None:
        """Raises `SecretUpload` for data with the API key, unless the user accepts that devices get asterisks."""
        text = f"{subject} contains your API key, which is never sent. Send only the values that the calls need"
        if self._can_run_locally or not has_consent(text):
            raise SecretUpload(text)


def _allowed_names() -> list[str]:
    return os.environ.get(_ALLOWED, "").replace(",", " ").split()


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
    words, text = snake_case(name), text.strip()
    found = set(_VARIABLES["urlPassword"].findall(text))
    is_ambiguous = _VARIABLES["ambiguous"].search(words) and not _VARIABLES["plain"].search(text)
    is_secret = _VARIABLES["secret"].search(words) or is_ambiguous
    if is_secret and not _VARIABLES["reference"].search(words) and not os.path.exists(text):  # noqa: PTH110
        found.add(text)
    return frozenset(it for it in found if len(it) >= PATTERNS["minLength"])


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
    if _VARIABLES["plain"].search(secret):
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
