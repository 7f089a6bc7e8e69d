"""Discovery of the server's URL and API key."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import IO

import pytest
import server

from cluster_client import Cluster, ClusterError, Unreachable
from cluster_client._transport._settings import account, checked_url


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Isolates the CLI's stored login and local cluster from the user's own."""
    for name in ("CLUSTER_HOST", "CLIENT_API_KEY", "CLUSTER_ALLOW_PLAIN_HTTP"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr("cluster_client._transport._settings._configuration", lambda: tmp_path)
    monkeypatch.setattr("cluster_client._transport._settings._local_data", lambda: tmp_path)
    return tmp_path


def keep(home: Path, text: str, name: str = "login.json") -> None:
    (home / "cluster").mkdir(exist_ok=True)
    (home / "cluster" / name).write_text(text)


@pytest.fixture
def lock(home: Path) -> Iterator[IO[bytes]]:
    """Holds the lock of a running `cluster up`, until the file is closed."""
    (home / "cluster").mkdir(exist_ok=True)
    with (home / "cluster" / "local.lock").open("wb") as file:
        if sys.platform == "win32":
            import msvcrt

            msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)
        else:
            import fcntl

            fcntl.flock(file, fcntl.LOCK_EX)
        yield file


def test_key_of_a_killed_local_cluster_is_never_sent(home: Path, lock: IO[bytes]) -> None:
    with server.running(home) as state:
        keep(home, json.dumps({"host": state.url, "key": server.KEY}), "local.json")
        http = Cluster()._api.http
        assert http.request("GET", "/api/workers").status == 200
        http.close()
        lock.close()
        with pytest.raises(Unreachable, match="Run `cluster up` again"):
            http.request("GET", "/api/workers")
        with pytest.raises(ClusterError, match="No key"):
            Cluster(state.url)
        with pytest.raises(ClusterError, match=r"The local cluster is not running\. Start it with `cluster up`"):
            Cluster()
        assert len(state.requests) == 1


def test_arguments_override_environment_which_overrides_login(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    keep(home, json.dumps({"host": "https://kept.example", "key": "kept"}))
    assert account(None, None) == ("https://kept.example", "kept")
    monkeypatch.setenv("CLIENT_API_KEY", "set")
    assert account(None, None) == ("https://kept.example", "set")
    monkeypatch.setenv("CLUSTER_HOST", "https://set.example/base/")
    assert account(None, None) == ("https://set.example/base", "set")
    assert account("https://given.example", "given") == ("https://given.example", "given")


def test_saved_key_is_not_sent_to_another_server(home: Path) -> None:
    keep(home, json.dumps({"host": "https://kept.example", "key": "kept"}))
    with pytest.raises(ClusterError, match="No key for http://other"):
        account("http://other.example", None)


@pytest.mark.usefixtures("lock")
def test_a_running_local_cluster_gets_no_other_key_and_needs_a_choice_beside_a_login(home: Path) -> None:
    local = "http://127.0.0.1:4321", "local"
    keep(home, json.dumps({"host": local[0], "key": local[1]}), "local.json")
    assert account(None, None) == account(None, "local") == account(f"{local[0]}/", None) == local
    assert account(None, "other") == ("http://127.0.0.1:8080", "other")
    with pytest.raises(ClusterError, match="No key for http://other"):
        account("http://other.example", None)
    keep(home, json.dumps({"host": "https://ada:secret@kept.example", "key": "kept"}))
    for key in (None, "local", "kept"):
        with pytest.raises(ClusterError, match=r"in to https://kept\.example, .*:4321.*CLUSTER_HOST.*login\.json"):
            account(None, key)
    assert account(local[0], None) == local
    keep(home, json.dumps({"host": local[0], "key": "student"}))
    assert account(None, None) == (local[0], "student")


@pytest.mark.parametrize("text", ["", "[]", '{"host": 1, "key": "k"}', '{"host": "nowhere", "key": "k"}'])
@pytest.mark.usefixtures("lock")
def test_a_malformed_file_of_a_local_cluster_counts_as_absent(home: Path, text: str) -> None:
    keep(home, text, "local.json")
    with pytest.raises(ClusterError, match=r"No key for http://127\.0\.0\.1:8080.*`cluster up`"):
        account(None, None)


def test_invalid_url_key_or_login_error_has_a_remedy(home: Path) -> None:
    for url, words in [
        ("localhost:8080", "write http://localhost:8080"),
        ("grid.example", "write https://grid.example"),
        ("ftp://grid.example", "write http://grid.example or https://grid.example"),
        ("http://", "is not a valid server address"),
        ("http://a b", "is not a valid server address"),
        ("http://a:x", "is not a valid server address"),
    ]:
        with pytest.raises(ClusterError, match=words):
            checked_url(url)
    with pytest.raises(ClusterError, match="printable ASCII"):
        account("http://grid.example", "käy")
    keep(home, "{}")
    with pytest.raises(ClusterError, match="Run `cluster login` again"):
        account(None, None)


def test_plain_http_to_another_machine_needs_consent(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`account` opens no connection, and looks up no name for these addresses."""
    monkeypatch.setattr("cluster_client._transport._plain_http._is_own", lambda it: it == "203.0.113.7")
    assert account("http://203.0.113.7", "key")
    assert all(account(url, "key") for url in ("http://127.0.0.1", "http://[::1]", "https://192.168.1.5"))
    saved, other = "http://203.0.113.5:8080", "http://203.0.113.6"
    keep(home, json.dumps({"host": saved, "key": "kept", "allowPlainHttp": True}))
    assert account(None, None) == (saved, "kept")
    for url in (other, "http://192.168.1.5", "http://100.64.0.1", "http://[fd00::1]"):
        with pytest.raises(ClusterError, match="CLUSTER_ALLOW_PLAIN_HTTP=1"):
            account(url, "key")
    monkeypatch.setenv("CLUSTER_ALLOW_PLAIN_HTTP", "1")
    assert account(other, "key") == (other, "key")


def test_a_saved_key_goes_only_to_the_saved_fingerprint(home: Path) -> None:
    address = "https://192.0.2.1:8080"
    pinned = f"{address}#sha256={'ab' * 32}"
    keep(home, json.dumps({"host": pinned, "key": "kept"}))
    for url in (None, address, f"{address}/#sha256={'AB' * 32}"):
        assert account(url, None) == (pinned, "kept")
    with pytest.raises(ClusterError, match="No key"):
        account(f"{address}#sha256={'cd' * 32}", None)
    for damaged in (pinned[:-1], pinned.replace("https", "http")):
        with pytest.raises(ClusterError, match="64 hexadecimal digits"):
            account(damaged, "key")
