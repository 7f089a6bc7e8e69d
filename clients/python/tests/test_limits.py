"""What the server is certain to refuse is refused before it is read or uploaded."""

import pytest

from cluster_client import Cluster, ClusterExecutor, Refused
from cluster_client._transport._api import error_of


@pytest.fixture
def sparse(tmp_path):
    def create(name, size):
        with (tmp_path / name).open("wb") as file:
            file.truncate(size)
        return tmp_path / name

    return create


def test_oversized_parts_of_a_job_are_refused_before_its_items_are_uploaded(state, sparse):
    program, film = sparse("small.js", 1), sparse("film", 11 << 30)
    with Cluster() as cluster:
        for path, options, words in (
            (program, {"files": {"film": film}}, "film has 11,811,160,064 bytes.*UPLOAD_MAX_BYTES"),
            (sparse("long.js", 5 << 20), {}, "the limit for a program is 4,194,304"),
            (program, {"args": "x" * 32767}, "32,769 bytes.*CUSTOM_JOB_MAX_ARGS_BYTES"),
        ):
            with pytest.raises(Refused, match=words):
                cluster.run(path, items=[1], **options)
        with pytest.raises(Refused, match="STORAGE_MAX_BYTES"):
            cluster.dataset(film)
    assert not state.datasets and not state.files


def test_oversized_file_of_an_executor_is_not_hashed(state, sparse, monkeypatch):
    monkeypatch.setattr("cluster_client._transport._storage._digest", None)
    with ClusterExecutor(files={"film": sparse("film", 257 << 20)}) as pool, pytest.raises(Refused, match="UPLOAD_MAX"):
        pool.submit(len, "").result()


def test_rejected_size_names_its_setting():
    error = error_of("", 400, b'{"error": "code exceeds max size (1024 bytes).", "hint": "CUSTOM_JOB_MAX_CODE_BYTES"}')
    assert "CUSTOM_JOB_MAX_CODE_BYTES" in str(error)
