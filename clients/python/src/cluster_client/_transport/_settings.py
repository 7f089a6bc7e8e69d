"""Discovery of the server's URL and API key: from arguments, the environment, `cluster login`, or `cluster up`."""

from __future__ import annotations

import contextlib
import json
import os
import re
import sys
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from .._errors import ClusterError, Unreachable
from ._pinning import split_fingerprint, with_fingerprint
from ._plain_http import exposes_key

if sys.platform == "win32":
    import msvcrt
else:
    import fcntl

DEFAULT_URL = "http://127.0.0.1:8080"


class Account(NamedTuple):
    """A server's address, without a trailing slash but with any fingerprint, and a key to it."""

    url: str
    key: str


def account(url: str | None, key: str | None) -> Account:
    """Fills in a missing URL or key from the same sources as the CLI, in the same order."""
    saved = local = None
    url = url or os.environ.get("CLUSTER_HOST")
    key = key or os.environ.get("CLIENT_API_KEY")
    if not url or not key:
        saved, local = _saved_login(), _local()
    if not url and saved and local and saved.url != local.url:
        raise ClusterError(
            f"You are logged in to {_without_login(saved.url)}, and a local cluster runs at {local.url}. Pass one "
            f"of them as url=, or choose for good: set CLUSTER_HOST to it, or remove {_login_path()}"
        )
    # Another server's key is not meant for the local one.
    default = saved or (local if local and key in (None, "", local.key) else None)
    checked = checked_url(url or (default.url if default else DEFAULT_URL))
    checked = _with_saved_fingerprint(checked)
    key = key or next((it.key for it in (saved, local) if it and it.url == checked), None)
    if not (key or url) and _has_local_stopped():
        raise ClusterError(
            "The local cluster is not running. Start it with `cluster up`; its jobs and results are still there. "
            "For another server, run `cluster login`, or pass its address and key"
        )
    if not key:
        raise ClusterError(
            f"No key for {checked}: pass key=…, set CLIENT_API_KEY, or run `cluster login` once. "
            "For a cluster on this machine, run `cluster up` or use LocalCluster()"
        )
    if not all(" " <= character <= "~" for character in key):
        raise ClusterError("The key contains invalid characters: it must be printable ASCII")
    if exposes_key(checked) and not _allows_plain_http(checked):
        raise ClusterError(
            f"The key was not sent, because {_without_login(checked)} is not encrypted. Use the https:// address "
            "that came with the key, or set CLUSTER_ALLOW_PLAIN_HTTP=1 if others on the way may read the key"
        )
    return Account(checked, key)


def _with_saved_fingerprint(url: str) -> str:
    """Gives an address without a fingerprint that of the login for the same address."""
    with contextlib.suppress(ClusterError):
        if (saved := _saved_login()) and split_fingerprint(saved.url)[0] == url:
            return saved.url
    return url


def _allows_plain_http(url: str) -> bool:
    """Whether the environment or the login for `url` allows plain HTTP to another machine."""
    with contextlib.suppress(OSError, ValueError):
        match json.loads(_login_path().read_bytes()):
            case {"host": host, "allowPlainHttp": True} if host == url:
                return True
    return os.environ.get("CLUSTER_ALLOW_PLAIN_HTTP") == "1"


def checked_url(url: str) -> str:
    """Returns the URL without a trailing slash. Raises for an invalid one, with the likely correction."""
    scheme, separator, rest = url.partition("://")
    url, fingerprint = split_fingerprint(url)
    if not separator:
        raise ClusterError(f"{url!r} has no scheme; write {_likely_scheme(url)}://{url}")
    if scheme.lower() not in ("http", "https"):
        raise ClusterError(f"{url!r} is not a web address; write http://{rest} or https://{rest}")
    try:
        parts = urlsplit(url)
        is_address = bool(parts.hostname) and not parts.query and " " not in url and parts.port != 0
    except ValueError:
        is_address = False
    if not is_address:
        raise ClusterError(f"{url!r} is not a valid server address; write it like {DEFAULT_URL}")
    return with_fingerprint(url, fingerprint)


def _likely_scheme(url: str) -> str:
    """Guesses https for a public host name (a dot, no port, not `.local`), and http for anything else."""
    authority = url.split("/")[0]
    has_letters = any(character.isalpha() for character in authority)
    is_public = "." in authority and ":" not in authority and has_letters
    return "https" if is_public and not authority.endswith(".local") else "http"


def _without_login(url: str) -> str:
    """Removes the name and password for a proxy, which no message may show."""
    return re.sub(r"://[^/]*@", "://", url, count=1)


def _login_path() -> Path:
    return _configuration() / "cluster" / "login.json"


def _saved_login() -> Account | None:
    path = _login_path()
    try:
        text = path.read_text("utf-8")
    except OSError:
        return None
    try:
        saved = json.loads(text)
        return Account(str(saved["host"]), str(saved["key"]))
    except (ValueError, KeyError, TypeError) as error:
        raise ClusterError(f"Cannot read {path}: {error}. Run `cluster login` again, or remove the file") from None


def _local() -> Account | None:
    """Returns the account of a running `cluster up`. A killed one leaves its file behind, but not its lock."""
    path = _local_data() / "cluster" / "local.json"
    with contextlib.suppress(OSError, ValueError, ClusterError):
        match json.loads(path.read_bytes()):
            case {"host": str(host), "key": str(key)} if _is_locked(path.with_suffix(".lock")):
                return Account(checked_url(host), key)
    return None


def _has_local_stopped() -> bool:
    """Whether `cluster up` has run here before, but does not now."""
    with contextlib.suppress(OSError):
        return not _is_locked(_local_data() / "cluster" / "local.lock")
    return False


def _is_locked(path: Path) -> bool:
    with path.open("rb") as file:
        try:
            if sys.platform == "win32":
                msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)
                msvcrt.locking(file.fileno(), msvcrt.LK_UNLCK, 1)
            else:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except (BlockingIOError, PermissionError):
            return True
    return False


def connection_check(found: Account, given_key: str | None) -> Callable[[], None]:
    """A check for each new connection: once `cluster up` has ended, another program may listen on its port."""
    is_local = not (given_key or os.environ.get("CLIENT_API_KEY")) and found == _local()

    def check() -> None:
        if is_local and found != _local():
            raise Unreachable(f"The local cluster at {found.url} has stopped. Run `cluster up` again")

    return check


def cache_directory() -> Path:
    """Returns Cluster's directory in the user's cache."""
    if sys.platform == "win32":
        cache = os.environ.get("LOCALAPPDATA") or "~/AppData/Local"
    elif sys.platform == "darwin":
        cache = "~/Library/Caches"
    else:
        cache = os.environ.get("XDG_CACHE_HOME") or "~/.cache"
    return Path(os.path.expanduser(cache), "cluster").absolute()  # noqa: PTH111  # Path's raises without a home.


def _configuration() -> Path:
    return _user_directory(("APPDATA", "AppData/Roaming"), ("XDG_CONFIG_HOME", ".config"))


def _local_data() -> Path:
    return _user_directory(("LOCALAPPDATA", "AppData/Local"), ("XDG_DATA_HOME", ".local/share"))


def _user_directory(windows: tuple[str, str], linux: tuple[str, str]) -> Path:
    """Finds a per-user directory as the CLI does. Each pair is a variable and its default below the home directory."""
    if sys.platform == "darwin":
        return Path.home() / "Library" / "Application Support"
    variable, default = windows if sys.platform == "win32" else linux
    named = Path(os.environ.get(variable) or "")
    return named if named.is_absolute() else Path.home() / default
