"""The notebooks in `examples/`, in a real kernel. Each compares its result with the local one."""

import os
from pathlib import Path

import pytest

nbclient = pytest.importorskip("nbclient")
nbformat = pytest.importorskip("nbformat")

EXAMPLES = Path(__file__).parent.parent / "examples"


def executed(book, account, directory, monkeypatch):
    from jupyter_client import AsyncKernelManager

    monkeypatch.setenv("CLUSTER_HOST", account["url"])
    monkeypatch.setenv("CLIENT_API_KEY", account["key"])
    kernel = AsyncKernelManager(**{} if os.name == "nt" else {"transport": "ipc", "ip": str(directory / "kernel")})
    return nbclient.NotebookClient(book, km=kernel, timeout=600).execute(cleanup_kc=True)


def printed(cell):
    """A kernel splits output where its timer fires, and a slow map also draws a progress bar."""
    return "".join(it.text for it in cell.outputs if it.get("name") == "stdout")


@pytest.mark.full
@pytest.mark.usefixtures("science")
@pytest.mark.parametrize("name", ["bootstrap", "grid_search", "optimiser"])
def test_an_example_gives_the_local_result(name, account, tmp_path, monkeypatch):
    book = executed(nbformat.read(EXAMPLES / f"{name}.ipynb", 4), account, tmp_path, monkeypatch)
    assert printed(book.cells[-1]) == "equal to the local result\n"
    assert "RanLocally" not in nbformat.writes(book)


@pytest.mark.slow
def test_output_appears_under_the_cell_that_made_the_call(state, tmp_path, monkeypatch):
    cells = [
        "from cluster_client import ClusterExecutor\npool = ClusterExecutor()\npool.submit(print, 'first').result()",
        "pool.submit(print, 'second').result()",
        "%time list(pool.map(lambda n: print(n), ['third']));",
    ]
    book = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell) for cell in cells])
    executed(book, {"url": state.url, "key": os.environ["CLIENT_API_KEY"]}, tmp_path, monkeypatch)
    assert [printed(cell).split()[0] for cell in book.cells] == ["first", "second", "third"]
