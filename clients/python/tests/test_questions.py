"""The answers to the server's questions about what a program has lacked."""

import json
import os
from pathlib import Path

from cluster_client._transport._verdict import Origin

VECTORS = Path(__file__).parents[3] / "shared/testdata/questions.json"


def test_answers_are_those_of_the_shared_vectors(tmp_path, monkeypatch):
    vectors = json.loads(VECTORS.read_text())
    for name in vectors["files"]:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    monkeypatch.chdir(tmp_path / "project/work")
    home = dict.fromkeys(["HOME", "USERPROFILE"], str(tmp_path / "home"))
    monkeypatch.setattr(os, "environ", dict.fromkeys(vectors["variables"], "1") | home)
    for case in vectors["cases"]:
        Path("program").write_text(case.get("code", ""))
        doubt = Origin(Path("program"), [tmp_path / it for it in vectors["sent"]]).doubt(case["questions"])
        assert case["names"] in (doubt or "") if "names" in case else doubt is None, (case, doubt)
        assert str(tmp_path) not in (doubt or "")
