"""The promise of resuming: an unchanged script loses no result in another session, and says why it computes again."""

import os
import shutil
import textwrap

import pytest
from environment import Site
from test_hybrid import run
from test_local_results import resume

#: A library that reads the environment as tqdm, rich and pydantic-settings do.
LIBRARY = """
import os

OPTIONS = {name: value for name, value in os.environ.items() if name.startswith("ACME_")}
AT_IMPORT = dict(os.environ)

def colour():
    return AT_IMPORT.get("PALETTE"), bool(os.environ.get("TERM"))

def setting(name):
    return dict(os.environ).get(name)
"""
#: Calls that use nothing of the session.
INDIFFERENT = "platform.platform(), tempfile.TemporaryDirectory().cleanup(), __import__('acme').colour()"
PROGRAM = "subprocess.check_output(['echo'])"
DEFINITIONS = """
import argparse, platform, subprocess, tempfile
from cluster_client._support import _cores

vars(_cores)["reported"] = int(os.environ["SLURM_CPUS_ON_NODE"])
argparse.ArgumentParser().parse_args()

def work():
    time.sleep(0.06)
    tempfile.tempdir = None
    return {}
"""
BODY = 'with multiprocessing.get_context("fork").Pool(1) as pool: pool.apply(work)'


@pytest.fixture
def directory(state, tmp_path, monkeypatch):
    state.workers = []
    monkeypatch.setenv("CLUSTER_RESUME_DIR", str(tmp_path / "store"))
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "site-packages"), prepend=os.pathsep)
    (project := tmp_path / "project").mkdir()
    return project


@pytest.mark.posix
@pytest.mark.parametrize(
    ("call", "changed", "reused"),
    [
        (f"{INDIFFERENT}, {PROGRAM}", "", 1),
        (INDIFFERENT, "UNKNOWN_SCHEDULER_ID", 1),
        (INDIFFERENT, "ACME_WIDTH", 0),
        (INDIFFERENT, "PALETTE", 0),
        (PROGRAM, "SLURM_ARRAY_TASK_ID", 0),
        (PROGRAM, "ENVIRONMENT", 0),
        ("__import__('acme').setting('SIZE')", "SESSION_ID", 0),  # Such a name may select the data of an experiment.
        ("tempfile.mkdtemp()", "", 0),
        ("subprocess.check_output('echo $SLURM_JOB_ID', shell=True)", "", 0),
        ("__import__('acme').setting('HOSTNAME')", "", 0),
        ("{name.lower(): it for name, it in os.environ.items()}['hostname']", "", 0),
        ("sorted(it for it in os.environ.items() if it[0].startswith('PBS_'))", "", 0),
        ("os.environ['TERM']", "", 0),
        ("os.cpu_count()", "", 0),
    ],
)
def test_variable_of_a_new_session_counts_only_if_calls_may_use_it(directory, monkeypatch, call, changed, reused):
    names = "SLURM_JOB_ID", "SLURM_CPUS_ON_NODE", "PBS_JOBID", "HOSTNAME", "TERM", "DB_SERVICE_HOST", "POD_NAME"
    names += "STARSHIP_SESSION_KEY", "ATUIN_SESSION", "P9K_TTY", "TILIX_ID", "TERMINATOR_UUID", "CI_CONCURRENT_ID"
    names += "JUPYTERHUB_API_TOKEN", "ANY_TTY", "ANY_SOCKET", "ANY_SHELL_PID", "ANY_ACCESS_TOKEN"
    Site(directory.parent / "site-packages").install("acme", {"acme.py": LIBRARY})
    for number in "12":
        (directory.parent / number).mkdir()
        monkeypatch.setenv("TMPDIR", str(directory.parent / number))
        for name in filter(None, [*names, changed]):
            monkeypatch.setenv(name, number)
        _, count, messages = resume(directory, BODY, DEFINITIONS.format(call))
        monkeypatch.setenv("ENVIRONMENT", "BATCH")
    assert count == reused and (reused or changed in messages), messages


@pytest.mark.posix
def test_batch_job_without_a_locale_reuses_the_results_of_a_terminal(directory, monkeypatch):
    body = "with multiprocessing.Pool(1) as pool: pool.apply(pause)"
    reused = []
    for locale in "C.UTF-8", "C":
        monkeypatch.setenv("LC_ALL", locale)
        reused.append(resume(directory, body, "")[1])
    assert reused == [0, 1]


def test_package_that_is_installed_again_is_unchanged(directory):
    site = Site(directory.parent / "site-packages")
    definitions = "import acme\ndef work(): return time.sleep(0.06) or acme.NAME"
    body = "with multiprocessing.Pool(1) as pool: pool.apply(work)"
    reused = []
    for version in "1", "1", "2":
        shutil.rmtree(site.directory, ignore_errors=True)
        site.install("python_acme", {"acme/__init__.py": "NAME = 'acme'"}, version=version)
        reused.append(resume(directory, body, definitions)[1])
    assert reused == [0, 1, 0]


@pytest.mark.slow
def test_grid_search_is_reused_although_its_tasks_carry_ids_and_times(directory):
    pytest.importorskip("sklearn")
    definitions = """
        import datetime, uuid
        from sklearn.dummy import DummyClassifier
        from sklearn.model_selection import GridSearchCV

        def score(model, rows, labels):
            return time.sleep(0.11) or model.score(rows, labels)
    """
    body = """
        grid = {"strategy": ["prior", "most_frequent"]}
        search = GridSearchCV(DummyClassifier(), grid, scoring=score, cv=2, n_jobs=2)
        for labels in [0, 0, 1, 1], [1, 1, 0, 0]:  # The second time, the search has the time of its first refit.
            search.fit([[0]] * 4, labels)
        # Releases without callbacks attach neither of these.
        search.root_uuid, search.init_time = uuid.uuid4(), datetime.datetime.now()
        search.cv_results_["mean_fit_time"] += time.time()
        with multiprocessing.Pool(1) as pool:
            pool.apply(score, [search, [[0]], [0]])
    """
    resume(directory, body, definitions)
    assert "Reused 9 of 9 calls" in resume(directory, body, definitions)[2]


def test_global_generator_in_an_argument_counts_only_if_it_was_seeded(directory):
    """A SciPy distribution holds this generator, and scikit-learn copies it with a search's parameters."""
    pytest.importorskip("numpy")
    definitions = "import copy, numpy as np\ndef work(generator): time.sleep(0.06)"
    body = """
        unseeded = np.random.mtrand._rand
        with multiprocessing.Pool(1) as pool:
            for generator in unseeded, copy.deepcopy(unseeded), np.random.RandomState({0}):
                pool.apply(work, [generator])
            np.random.seed({0} + 10)
            pool.apply(work, [unseeded])
    """
    assert [resume(directory, body.format(seed), definitions, "--ignore-changes")[1] for seed in (1, 1, 2)] == [0, 4, 2]


@pytest.mark.parametrize(
    ("call", "reason"),
    [
        ("pool.map(with_default, [1])", "`with_default.__defaults__` has changed"),
        ("pool.map(with_global, [1])", "`mark` has changed"),
    ],
)
def test_reason_comes_before_the_calls_and_names_what_differs(directory, call, reason):
    definitions = """
        def work(number, label=None, *others):
            sys.stderr.write("computing\\n")
            time.sleep(0.06)

        def with_default(number, label=mark): work(number)
        def with_global(number): work(mark)
    """
    body = f"with multiprocessing.Pool(1) as pool: {call}"
    for mark in "first", "second":
        messages = resume(directory, body, f"mark = {mark!r}\n{textwrap.dedent(definitions)}")[2]
    assert messages.count("computing again") == 1, messages
    assert messages.index(f"note: computing again, because {reason}, and script.py has changed\n") < messages.index(
        "computing\n"
    )


def test_calls_that_an_interrupted_run_did_not_reach_need_no_note(directory):
    body = "with multiprocessing.Pool(1) as pool: [pool.apply(square, [it]) for it in range({})]"
    run(directory, body.format(2), "--hybrid")
    _, reused, messages = resume(directory, body.format(4), "", "--ignore-changes")
    assert reused == 2 and "computing again" not in messages and "they are new, had not succeeded" in messages
