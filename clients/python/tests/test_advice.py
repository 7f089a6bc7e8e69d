"""Tests that errors and warnings spell options as the user would type them, and suggest a suitable value."""

import json
from base64 import b64encode

import pytest

from cluster_client import ClusterError, ClusterExecutor, RemoteError, UntrustedOutput, _errors
from cluster_client._codec._encoder import dumps
from cluster_client._common._advice import ADVICE
from cluster_client._common._protocol import DEVICE_HOME
from cluster_client._packing._files._messages import Explainer
from cluster_client._packing._files._outputs import Outputs
from cluster_client._scripts._replace import _run


@pytest.fixture
def under_run(monkeypatch):
    monkeypatch.setattr(_errors, "ADVICE_FILTERS", [_run._as_flags])


def test_errors_and_warnings_name_command_line_flags_under_the_run_command(under_run):
    assert str(ClusterError("Add it to share=, or pass key=…")) == "Add it to --share, or pass --key …"
    assert str(UntrustedOutput("Use group= with devices")) == "Use --group with devices"
    assert "raise --timeout-ms, or" in str(_errors.out_of_time(""))
    assert str(RemoteError("bad seed= here", "Mine")) == "Mine: bad seed= here"


def test_advice_in_a_sandbox_exception_names_flags_under_the_run_command(under_run):
    text = f"share= is mine. {ADVICE['timer']}"
    error = _errors.with_traceback(OSError(text), f"OSError: {text}", {})
    for shown in str(error), str(error.__cause__):
        assert "share= is mine" in shown and "with --timeout-ms, or" in shown


@pytest.mark.parametrize(
    ("forged", "expected"),
    [
        (([None], {5: None}, [], []), "try again with --redundancy quorum"),
        (([None], {0: ("call", FileNotFoundError(44, "gone"), "")}, [], []), "their directory in --share."),
    ],
)
def test_errors_of_failed_calls_name_flags_under_the_run_command(state, under_run, forged, expected):
    state.forged = {"value": {"$bytes": b64encode(dumps(forged)).decode()}}
    with ClusterExecutor() as pool:
        error = pool.submit(int).exception()
    assert expected in json.dumps([str(error), vars(error).get("__notes__")])


@pytest.mark.parametrize(
    ("kinds", "path", "expected", "unexpected"),
    [
        (["open"], "data/a.csv", 'as with share="data"', "for each call"),
        (["list"], "data", 'as with share="data"', "for each call"),
        (["write"], "data/b.csv", 'as with outputs="data"', "for each call"),
        (["write", "append"], "data/b.csv", "use one file for each call", "share=,"),
        (["left", "append"], "b.csv", "use one file for each call", "as with"),
        (["write"], "$(reboot)/b.csv", "outputs=", "as with"),
    ],
)
def test_file_warning_suggests_the_directory_to_share_or_to_write_to(tmp_path, kinds, path, expected, unexpected):
    (tmp_path / "data").mkdir()
    (tmp_path / "data/a.csv").touch()
    events = [(kind, f"{DEVICE_HOME}/{path}") for kind in kinds]
    [(_, text)] = Explainer(Outputs([]), []).sentences(events, tmp_path, [tmp_path])
    assert expected in text and unexpected not in text
