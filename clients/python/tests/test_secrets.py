"""Tests that the API key is never uploaded with code or data, and other secrets only if the user allows them."""

import base64
import collections
import dataclasses
import io
import json
import os
import pickle
import re
import sys
import threading
import types
import warnings
import zipfile
from pathlib import Path

import pytest
import server

from cluster_client import Cluster, ClusterExecutor, DeviceDiffers, SecretUpload
from cluster_client._packing._files import _attachments
from cluster_client._packing._packages._wheels import write_wheel
from cluster_client._transport import _columns, _storage
from cluster_client._transport._named_secrets import named_secrets
from cluster_client._transport._secret_scanner import Scanner
from cluster_client._transport._secrets import UNPUBLISHED_WHEEL, Secrets

MASK = "*" * len(server.KEY)
# A fake secret. It is computed, so that the source of the functions below does not contain it.
TOKEN = "ghp_" + "5f1c9a7e" * 3
CONFIG = {}
DB_PASSWORD = None
VECTORS = json.loads((Path(__file__).parents[2] / "testdata/secrets.json").read_text("utf-8"))
Login = collections.namedtuple("Login", "user password")


@dataclasses.dataclass
class Settings:
    password: str


def stored(state):
    """Returns all content that the server has received for devices, including decoded base64 and unpacked wheels."""
    contents = [*state.files.values(), json.dumps([[job.fields for job in state.jobs], state.datasets]).encode()]
    for content in list(contents):
        if content.startswith(b"PK"):
            with zipfile.ZipFile(io.BytesIO(content)) as wheel:
                contents += map(wheel.read, wheel.namelist())
        strings = re.findall(rb'"([A-Za-z0-9+/]{8,}={0,2})"', content)
        contents += [base64.b64decode(text) for text in strings if len(text) % 4 == 0]
    return b"\n".join(contents)


def echo(value):
    return value


def read_config(name):
    return CONFIG[name]


accepts_asterisks = pytest.mark.filterwarnings("ignore::cluster_client.DeviceDiffers")


@pytest.mark.parametrize("client", [ClusterExecutor, Cluster])
def test_a_call_with_the_key_is_refused(state, client):
    with client(progress=False) as pool, pytest.raises(SecretUpload, match="contains your API key"):
        pool.submit(echo, {"key": server.KEY}).result()
    assert (state.jobs, state.files) == ([], {})


@accepts_asterisks
@pytest.mark.parametrize("client", [ClusterExecutor, Cluster])
def test_the_key_is_masked_in_globals_and_arguments_and_the_rest_arrives(state, monkeypatch, client):
    monkeypatch.setitem(globals(), "CONFIG", {"scale": 3, "key": server.KEY})
    # These lengths cover the three alignments of base64, and values that travel inline or as files.
    paddings = ["", "a", "ab", "a" * 20_000, "a" * 300_000]
    with client(progress=False) as pool:
        assert list(pool.map(read_config, ["scale", "key"])) == [3, MASK]
        values = [[f"{padding}{server.KEY}!", f"{padding}{server.KEY}".encode()] for padding in paddings]
        expected = [[f"{padding}{MASK}!", f"{padding}{MASK}".encode()] for padding in paddings]
        assert list(pool.map(echo, values)) == expected
        nested = ["a" * 300_000, server.KEY.encode()]
        assert pool.submit(echo, value=nested).result() == [nested[0], MASK.encode()]
        monkeypatch.setitem(CONFIG, "large", "a" * 100_000)
        assert pool.submit(read_config, "key").result() == MASK
    assert server.KEY.encode() not in stored(state)


@accepts_asterisks
def test_the_key_is_masked_in_settings_initializers_source_code_and_files(state, tmp_path_factory):
    def look(directory):
        files = [Path(directory, name).read_text() for name in ("given.txt", "settings.env")]
        return os.environ["CLIENT_API_KEY"], CONFIG["key"], "a key of the tests", *files

    def prepare(key):
        CONFIG["key"] = key

    (file := tmp_path_factory.mktemp("caller") / "settings.env").write_text(f"KEY={server.KEY}\nSCALE=3\n")
    files = {"given.txt": server.KEY.encode(), "settings.env": file}
    with ClusterExecutor(1, None, prepare, [server.KEY], env=["CLIENT_API_KEY"], files=files) as pool:
        assert pool.submit(look, str(state.directory)).result() == (MASK,) * 4 + (f"KEY={MASK}\nSCALE=3\n",)
    assert server.KEY.encode() not in stored(state)


@accepts_asterisks
def test_the_key_is_masked_in_a_shared_file(state, tmp_path_factory):
    (file := tmp_path_factory.mktemp("caller").resolve() / ".env").write_text(f"KEY={server.KEY}\nSCALE=3\n")
    state.forged = {"error": {"type": "Error", "message": "only the upload matters"}}
    with ClusterExecutor(share=file) as pool:
        assert "only the upload" in str(pool.submit(echo, file).exception())
    assert f"KEY={MASK}{os.linesep}SCALE=3{os.linesep}".encode() in state.files.values()
    assert server.KEY.encode() not in stored(state)


@accepts_asterisks
def test_the_key_is_masked_in_the_modules_of_a_wheel(state, tmp_path_factory):
    wheel = tmp_path_factory.mktemp("caller") / "settings-1-py3-none-any.whl"
    write_wheel(wheel, [("settings.py", f"KEY = {server.KEY!r}\n".encode())])
    with ClusterExecutor(files={wheel.name: wheel}) as pool:
        assert pool.submit(echo, 1).result() == 1
    assert f"KEY = {MASK!r}".encode() in stored(state)
    assert server.KEY.encode() not in stored(state)


@accepts_asterisks
def test_the_key_is_masked_in_datasets_also_across_their_parts(state, tmp_path_factory, monkeypatch):
    monkeypatch.setattr(_storage, "PART_BYTES", 100)
    items = [f"{number} {server.KEY}" for number in range(40)]
    (file := tmp_path_factory.mktemp("caller") / "items.ndjson").write_text("\n".join(map(json.dumps, items)))
    with Cluster() as cluster:
        cluster.dataset(file)
        cluster.dataset([*items, server.KEY.encode()])
    masked = [f"{number} {MASK}" for number in range(40)]
    assert state.datasets == [masked, [*masked, {"$bytes": base64.b64encode(MASK.encode()).decode()}]]


@pytest.mark.parametrize("key", ['"quoted\\key with/signs"', "0123456789abcdef"])
def test_a_masked_key_leaves_json_and_pickles_valid(key):
    secrets = Secrets(key)
    [text] = json.loads(secrets.scan(json.dumps([f"<{key}>"]).encode()).content)
    assert re.fullmatch(r"<\*+>", text)
    assert pickle.loads(secrets.scan(pickle.dumps([key, 1])).content) == ["*" * len(key), 1]
    assert secrets.scan(f"<{key}>".encode("utf-32-le")).content.decode("utf-32-le") == f"<{'*' * len(key)}>"


@pytest.mark.parametrize("client", [ClusterExecutor, Cluster])
def test_a_secret_is_refused_without_showing_its_value(state, monkeypatch, client):
    with client(progress=False) as pool:
        assert pool.submit(echo, TOKEN).result() == TOKEN
        monkeypatch.setenv("GITHUB_TOKEN", TOKEN)
        [text] = {str(pool.submit(echo, {"token": TOKEN}).exception()) for _ in range(2)}
    assert "environment variable GITHUB_TOKEN" in text and TOKEN not in text and len(state.jobs) == 1
    assert text.endswith('env=["GITHUB_TOKEN"]')


@pytest.mark.parametrize("encoding", ["utf-8", "utf-32-le"])
def test_a_secret_in_a_shared_file_is_refused(state, monkeypatch, tmp_path_factory, encoding):
    monkeypatch.setenv("GITHUB_TOKEN", TOKEN)
    (file := tmp_path_factory.mktemp("caller").resolve() / "settings").write_text(f"token: {TOKEN}", encoding)
    with ClusterExecutor(share=file) as pool, pytest.raises(SecretUpload, match=r"settings contains .* GITHUB_TOKEN"):
        pool.submit(echo, file).result()
    assert (state.jobs, state.files) == ([], {})


@pytest.mark.parametrize("padding", [0, 1, 2, 100_000])
def test_a_secret_is_not_sent_despite_any_filter(state, monkeypatch, padding):
    monkeypatch.setattr(sys, "argv", ["train.py", "--token", TOKEN])
    with ClusterExecutor() as pool, warnings.catch_warnings():
        warnings.simplefilter("ignore", SecretUpload)
        warnings.simplefilter("ignore", DeviceDiffers)
        for _ in range(2):
            with pytest.raises(SecretUpload, match=r'option --token.*env=\["sys.argv"\]'):
                pool.submit(echo, "a" * padding + TOKEN).result()
    assert (state.jobs, state.files) == ([], {})


@pytest.mark.parametrize("env", [["GITHUB_TOKEN"], ["sys.argv"], {"OTHER": TOKEN}])
def test_a_secret_listed_in_the_env_option_is_sent(state, monkeypatch, env):
    monkeypatch.setenv("GITHUB_TOKEN", TOKEN)
    monkeypatch.setattr(sys, "argv", ["train.py", f"--token={TOKEN}"])
    with ClusterExecutor(env=env) as pool:
        assert pool.submit(echo, TOKEN).result() == TOKEN


@pytest.mark.parametrize(("name", "value", "sent", "is_found"), VECTORS["variables"])
@pytest.mark.parametrize("place", ["variable", "option", "assignment"])
def test_names_and_values_decide_what_counts_as_a_secret(monkeypatch, place, name, value, sent, is_found):
    if place == "variable":
        monkeypatch.setenv(name, value)
    else:
        arguments = [f"--{name.replace('_', '-')}", value] if place == "option" else [f"{name}={value}"]
        monkeypatch.setattr(sys, "argv", ["train.py", *arguments])
    secrets = Secrets(server.KEY)
    for content in pickle.dumps([sent], 5), json.dumps([sent], ensure_ascii=False).encode():
        assert bool(secrets.scan(content).secrets) == is_found


def names_of(findings):
    return sorted({it.name for it in findings})


def test_the_secrets_of_the_vectors_are_found():
    for text, names in VECTORS["files"]:
        inline = json.dumps([base64.b64encode(text.encode()).decode()]).encode()
        for content in text.encode(), text.encode("utf-16"), json.dumps(f"\n{text}\n").encode(), inline:
            assert names_of(named_secrets(content, has_base64=True)) == names, text
    for file_name, text, names in VECTORS["named"]:
        assert names_of(named_secrets(text.encode(), file_name=f"C:\\lab/{file_name}")) == names, text
    for text, names in VECTORS["rows"]:
        scanner, content = Scanner(is_rows=True), text.center(1500, "\n").encode()
        for start in range(0, len(content), 7):
            scanner.push(content[start : start + 7])
        scanner.finish()
        assert names_of(scanner.findings()) == names, text


@pytest.mark.parametrize(
    "holder",
    [
        lambda it: {"database": {"user": "lab", "password": it}},
        lambda it: [it, {"password": ""}, {"password": it}],
        lambda it: {"padding": "a" * 100_000, "password": it.encode()},
        lambda it: collections.OrderedDict(password=it),
        lambda it: types.SimpleNamespace(password=it),
        lambda it: Settings(it),
        lambda it: Login("lab", it),
        lambda it: f"host=db password={it}",
    ],
)
def test_a_named_secret_in_an_argument_or_a_global_is_sent_only_on_purpose(state, monkeypatch, holder):
    value = holder(TOKEN)
    monkeypatch.setitem(CONFIG, "value", value)
    with ClusterExecutor() as pool:
        for call in (echo, value), (read_config, "value"):
            error = pool.submit(*call).exception()
            assert isinstance(error, SecretUpload) and str(error).endswith("CLUSTER_ALLOW_SECRETS=password")
            assert TOKEN not in str(error)
        assert (state.jobs, state.files) == ([], {})
        monkeypatch.setenv("CLUSTER_ALLOW_SECRETS", "other,password")
        assert pool.submit(echo, value).result() == value


def test_a_secret_is_found_by_the_name_of_a_global_a_closure_or_a_parameter(state, monkeypatch):
    monkeypatch.setitem(globals(), "DB_PASSWORD", api_key := TOKEN)
    with ClusterExecutor() as pool:
        assert "for DB_PASSWORD" in str(pool.submit(lambda: DB_PASSWORD).exception())
        assert "for api_key" in str(pool.submit(lambda: api_key).exception())
        assert "for token" in str(pool.submit(dict, token=TOKEN).exception())
    assert (state.jobs, state.files) == ([], {})


@pytest.mark.parametrize("client", [ClusterExecutor, Cluster])
@pytest.mark.parametrize(
    "value",
    [{"db": [{"password": TOKEN}]}, Settings(TOKEN), Login("lab", TOKEN), f"ftp://lab:{TOKEN}@db"],
    ids=["mapping", "object", "tuple", "url"],
)
def test_a_refusal_names_the_global_that_holds_the_secret(state, monkeypatch, client, value):
    monkeypatch.setitem(globals(), "DB_PASSWORD", None)
    monkeypatch.setitem(globals(), "CONFIG", value)
    with client(progress=False) as pool:
        error = pool.submit(lambda: (MASK, DB_PASSWORD, CONFIG)).exception()
    assert "password in the variable CONFIG, which" in str(error)


def test_a_named_secret_is_refused_in_json_calls_files_and_datasets(state, tmp_path_factory):
    (file := tmp_path_factory.mktemp("caller").resolve() / "settings.yaml").write_text(f"password: {TOKEN}")
    with ClusterExecutor(share=file) as pool, pytest.raises(SecretUpload, match=r"settings\.yaml contains a value for"):
        pool.submit(echo, file).result()
    with Cluster() as cluster:
        assert isinstance(cluster.submit(echo, {"password": TOKEN}).exception(), SecretUpload)
        with pytest.raises(SecretUpload, match="A dataset contains a value for password"):
            cluster.dataset([{"n": n, "password": TOKEN} for n in range(3)])
    assert (state.jobs, state.files, state.datasets) == ([], {}, [])


@pytest.mark.parametrize("max_separate", [0, 256])
def test_the_name_of_a_file_shows_that_its_password_is_no_code(state, monkeypatch, tmp_path_factory, max_separate):
    monkeypatch.setattr(_attachments, "_MAX_SEPARATE", max_separate)
    (file := tmp_path_factory.mktemp("caller").resolve() / "db.ini").write_text("password = blue.whale\n")
    for options in {"share": file}, {"files": {"db": file}}, {"files": {"db.ini": file.read_bytes()}}:
        with ClusterExecutor(**options) as pool, pytest.raises(SecretUpload, match=r"db\.ini contains a value for"):
            pool.submit(echo, file).result()
    assert (state.jobs, state.files) == ([], {})


@pytest.mark.parametrize("client", [ClusterExecutor, Cluster])
def test_names_of_columns_and_lists_of_names_are_no_secrets(state, client):
    rows = [{"token": f"{TOKEN}{n}", "password": f"hunter{n}"} for n in range(12)]
    with client(progress=False) as pool:
        assert list(pool.map(echo, rows, chunksize=1, buffersize=1)) == rows
        assert pool.submit(echo, ["password", "username"]).result() == ["password", "username"]


@pytest.mark.parametrize(
    ("client", "holder"),
    [(Cluster, lambda it: {"token": it}), (ClusterExecutor, lambda it: Login("lab", it)), (ClusterExecutor, Settings)],
)
def test_a_loop_of_calls_shows_a_column_also_if_its_first_call_is_a_job(state, monkeypatch, client, holder):
    is_judged, has_cell = threading.Event(), _columns.Columns.has_cell
    monkeypatch.setattr(_columns.Columns, "has_cell", lambda *it: is_judged.set() or has_cell(*it))
    monkeypatch.setattr(_columns, "_NEXT_CALL_SECONDS", 60)
    rows = [holder(f"{TOKEN}{n}") for n in range(12)]
    with client(progress=False) as pool:
        first = pool.submit(echo, rows[0])
        assert is_judged.wait(60)
        futures = [first, *(pool.submit(echo, it) for it in rows[1:])]
        assert [it.result() for it in futures] == rows


@pytest.mark.parametrize(("origin", "names"), [(b"", []), (UNPUBLISHED_WHEEL, ["password"])])
def test_only_unpublished_packages_are_searched_by_names(tmp_path, origin, names):
    files = [("a.py", f"password = {TOKEN!r}".encode()), ("a-1.dist-info/WHEEL", origin)]
    write_wheel(wheel := tmp_path / "a-1-py3-none-any.whl", files)
    assert names_of(Secrets(server.KEY).scan_wheel(wheel.read_bytes()).findings) == names
