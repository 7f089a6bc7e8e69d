"""Where the server and its key are looked for."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from cluster_client import ClusterError
from cluster_client._settings import account, checked_url


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """What the command line keeps, apart from the user's own."""
    for name in ("CLUSTER_HOST", "CLIENT_API_KEY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr("cluster_client._settings._configuration", lambda: tmp_path)
    return tmp_path


def keep(home: Path, text: str) -> None:
    (home / "cluster").mkdir()
    (home / "cluster" / "login.json").write_text(text)


def test_arguments_count_before_the_environment_and_that_before_the_login(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    keep(home, json.dumps({"host": "https://kept.example", "key": "kept"}))
    assert account(None, None) == ("https://kept.example", "kept")
    monkeypatch.setenv("CLIENT_API_KEY", "set")
    assert account(None, None) == ("https://kept.example", "set")
    monkeypatch.setenv("CLUSTER_HOST", "http://set.example/base/")
    assert account(None, None) == ("http://set.example/base", "set")
    assert account("http://given.example", "given") == ("http://given.example", "given")


def test_a_key_goes_to_its_own_server_alone(home: Path) -> None:
    keep(home, json.dumps({"host": "https://kept.example", "key": "kept"}))
    with pytest.raises(ClusterError, match="No key for http://other"):
        account("http://other.example", None)


def test_what_is_wrong_is_answered_with_what_to_do(home: Path) -> None:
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
