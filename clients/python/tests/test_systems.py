"""Machines unlike the developers': an index that refuses, no pip, no CA certificates, an old joblib."""

import contextlib
import http.server
import importlib.util
import os
import runpy
import ssl
import subprocess
import sys
import threading
from types import SimpleNamespace
from urllib.parse import urlsplit

import joblib
import pytest

from cluster_client._cache._storing import _store
from cluster_client._packing._packages import _index
from cluster_client._transport import _http


@pytest.fixture
def index(monkeypatch):
    """An index that refuses the package `blocked`, and knows no other."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_error(403 if "blocked" in self.path else 404)

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
        monkeypatch.setenv("PIP_INDEX_URL", f"http://127.0.0.1:{server.server_port}/")
        for name in ("PIP_EXTRA_INDEX_URL", "PIP_NO_INDEX", "PIP_FIND_LINKS"):
            monkeypatch.delenv(name, raising=False)
        yield _index.Index()
        server.shutdown()


@pytest.mark.slow
def test_index_403_is_not_reported_as_a_missing_wheel(index):
    index.download({"unknown": ["unknown"], "blocked": ["blocked"]})
    assert index.failures["unknown"] == ""
    assert "/blocked/: 403" in index.failures["blocked"]


def test_uv_provides_pip_where_there_is_none(monkeypatch):
    commands = []

    def run(command, **_):
        commands.append(command)
        return subprocess.CompletedProcess(command, 1, "", "No module named pip")

    monkeypatch.setattr(_index.subprocess, "run", run)
    monkeypatch.setattr(importlib.util, "find_spec", lambda _: None)
    monkeypatch.setenv("PATH", "")
    for uv in ("", "/bin/uv"):
        monkeypatch.setenv("UV", uv)
        index = _index.Index()
        index.download({"thing": ["thing"]})
        assert "python -m ensurepip" in index.failures["thing"]
    assert [it[:2] for it in commands] == [[sys.executable, "-m"], ["/bin/uv", "run"]]


def test_certifi_is_used_only_on_windows_or_without_other_certificates(monkeypatch, tmp_path):
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path))
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)
    monkeypatch.setattr(ssl.SSLContext, "load_default_certs", lambda *_: None)
    assert _http._tls_context().cert_store_stats()["x509_ca"] > 50
    (tmp_path / "0000.0").touch()
    for platform in "linux", "win32":
        monkeypatch.setattr(_http, "sys", SimpleNamespace(platform=platform))
        assert bool(_http._tls_context().cert_store_stats()["x509_ca"]) == (platform == "win32")


def test_proxy_settings_of_macos_are_read_once_in_another_process(monkeypatch):
    """The variables stand in for the system's settings, and only that process sees them."""
    monkeypatch.setattr(_http, "sys", SimpleNamespace(platform="darwin", executable=sys.executable))
    monkeypatch.setattr("urllib.request.getproxies_environment", dict)
    monkeypatch.delattr("urllib.request.getproxies")
    monkeypatch.setenv("no_proxy", "near.invalid")
    for port in 1, 2:
        monkeypatch.setenv("https_proxy", f"http://127.0.0.1:{port}")
        assert _http.proxy_for("https", "far.invalid", 443) == ("127.0.0.1", 1, {})
    assert _http.proxy_for("https", "near.invalid", 443) is None


@pytest.mark.parametrize(
    ("entries", "url", "is_direct"),
    [
        ("localhost, 192.0.2.0/24", "http://192.0.2.10:8080", True),
        ("192.0.2.7/24", "http://192.0.2.10", True),
        ("192.0.2.10:8080", "http://192.0.2.10:8080", True),
        ("a.invalid;192.0.*", "http://192.0.2.10", True),
        ("2001:db8::/32", "http://[2001:db8::1]", True),
        ("[2001:DB8:0::1]:80", "http://[2001:db8::1]", True),
        ("a.invalid *.grid.invalid", "http://Grid.invalid", True),
        ("grid.invalid.:8080", "http://a.grid.invalid:8080", True),
        ("a.invalid,*", "http://grid.invalid", True),
        ("", "http://grid.invalid", False),
        ("192.0.2.0/29,2001:db8::/32", "http://192.0.2.10", False),
        ("192.0.2.1", "http://192.0.2.10", False),
        ("grid.invalid:80", "http://grid.invalid:8080", False),
        ("grid.invalid,", "http://mygrid.invalid", False),
    ],
)
def test_no_proxy_matches_domains_addresses_networks_and_ports(monkeypatch, entries, url, is_direct):
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    monkeypatch.setenv("no_proxy", entries)
    parts = urlsplit(url)
    assert (_http.proxy_for("http", parts.hostname, parts.port or 80) is None) == is_direct


def test_store_leaves_wal_mode_on_a_network_file_system_and_keeps_its_rows(monkeypatch, tmp_path):
    monkeypatch.setattr(_store, "_MOUNTS", tmp_path / "mounts")
    for count, (kind, mode) in enumerate([("ext4", "wal"), ("nfs4", "truncate")], 1):
        _store._MOUNTS.write_text(f"a {tmp_path} nfs rw 0 0\nb {tmp_path}/my\\040home {kind} rw 0 0\n")
        with contextlib.closing(_store.Store(tmp_path / "my home/store")) as store:
            store.begin_scope(kind, "program", "function", {})
            assert store._open_database.execute("PRAGMA journal_mode").fetchall() == [(mode,)]
            assert store._open_database.execute("SELECT count(*) FROM scopes").fetchall() == [(count,)]


def test_old_joblib_is_refused_at_import(monkeypatch):
    monkeypatch.setattr(joblib, "__version__", "1.2.0")
    with pytest.raises(ImportError, match=r"joblib 1\.3 or later, not 1\.2\.0"):
        runpy.run_path(importlib.util.find_spec("cluster_client.joblib").origin, run_name="cluster_client.old")
