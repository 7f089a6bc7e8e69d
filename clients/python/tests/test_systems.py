"""Machines unlike the developers': an index that refuses, no pip, no CA certificates, an old joblib."""

import http.server
import importlib.util
import runpy
import ssl
import subprocess
import sys
import threading

import joblib
import pytest

from cluster_client._packages import _index
from cluster_client._transport import _http


@pytest.fixture
def index(monkeypatch):
    """An index that refuses the package `blocked`, and knows no other."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_error(403 if "blocked" in self.path else 404)

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        monkeypatch.setenv("PIP_CONFIG_FILE", "/dev/null")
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


def test_certifi_is_used_only_without_other_certificates(monkeypatch, tmp_path):
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path))
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)
    monkeypatch.setattr(ssl.SSLContext, "load_default_certs", lambda *_: None)
    assert _http._tls_context().cert_store_stats()["x509_ca"] > 50
    (tmp_path / "0000.0").touch()
    assert _http._tls_context().cert_store_stats()["x509_ca"] == 0


def test_old_joblib_is_refused_at_import(monkeypatch):
    monkeypatch.setattr(joblib, "__version__", "1.2.0")
    with pytest.raises(ImportError, match=r"joblib 1\.3 or later, not 1\.2\.0"):
        runpy.run_path(importlib.util.find_spec("cluster_client.joblib").origin, run_name="cluster_client.old")
