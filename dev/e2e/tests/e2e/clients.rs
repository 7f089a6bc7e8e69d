//! Test suites of the Python and JavaScript clients, against the real server with two real tabs, and the unit tests of
//! the worker's scripts.
//!
//! The Python suite is split among the test tiers by the markers in `clients/python/pyproject.toml`.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use testkit::{PackageMirror, WorkerTab, artifacts};

use crate::cluster::{Cluster, KEY, text};
use crate::groups::invite_to;
use crate::wine::Wine;

/// The start of pytest's line for a skipped test.
const SKIPPED: &str = "SKIPPED [";
/// The pytest marker expression (`-m`) that selects the Python tests for a default test run.
const MAIN_PATHS: &str = "not (scientific or slow or full or faults or interpreters or platform)";
/// The arguments of pytest-xdist: a process for each of the three slots that `.config/nextest.toml` gives such a test.
const IN_PARALLEL: [&str; 2] = ["--numprocesses=3", "--dist=worksteal"];

#[tokio::test(flavor = "multi_thread")]
async fn javascript_client_suite_passes() -> Result<()> {
    pass_with_workers(npm_test("clients/js"), None, "NOT TESTED").await
}

#[test]
fn worker_script_unit_tests_pass() -> Result<()> {
    pass(npm_test("worker-wasm"), "# SKIP")
}

#[tokio::test(flavor = "multi_thread")]
async fn python_tests_that_need_a_browser_pass() -> Result<()> {
    let tests = pytest(&format!("{MAIN_PATHS} and browser"))?;
    pass_with_workers(tests, None, forbidden_skips()?).await
}

#[test]
fn python_tests_that_need_no_browser_pass() -> Result<()> {
    pass(pytest_without_a_browser(MAIN_PATHS)?, forbidden_skips()?)
}

/// Skipped tests normally count as a failure. They are allowed if the environment has the oldest supported Python, on
/// which the tests of newer features and packages cannot run.
fn forbidden_skips() -> Result<Option<&'static str>> {
    let environment = artifacts::python_client_directory(&artifacts::target_dir()?);
    let is_oldest = environment
        .join(format!("lib/python{}", artifacts::OLDEST_PYTHON))
        .exists();
    Ok((!is_oldest).then_some(SKIPPED))
}

mod oldest_python {
    use super::*;

    #[test]
    fn python_tests_that_need_no_device_pass() -> Result<()> {
        pass_without_a_browser("not device")
    }

    mod side_paths {
        use super::*;

        /// Runs the Python client's tests with a local Python process in place of browser workers. Tests that need a
        /// real browser are skipped.
        #[test]
        fn python_tests_pass_with_a_process_as_the_device() -> Result<()> {
            pass_without_a_browser("device")
        }
    }

    fn pass_without_a_browser(markers: &str) -> Result<()> {
        let environment = artifacts::oldest_python_client_directory(&artifacts::target_dir()?);
        let mut pytest = Command::new(environment.join("bin/pytest"));
        pytest
            .args(["-m", &format!("{MAIN_PATHS} and {markers}")])
            .args(IN_PARALLEL)
            .env_remove("CLUSTER_HOST")
            .current_dir(artifacts::root().join("clients/python"));
        pass(pytest, None)
    }
}

/// The newest Python with the newest libraries, as a new user has them.
mod newest_python {
    use super::*;

    /// A local Python process is the device, so both sides have the same libraries. Tests that need a real browser are
    /// skipped.
    #[test]
    fn python_tests_pass_with_a_process_as_the_device() -> Result<()> {
        let mut tests = Command::new(environment()?.join("bin/pytest"));
        tests
            .args([
                "-m",
                "not (slow or full or faults or interpreters or platform)",
            ])
            .args(IN_PARALLEL)
            .env_remove("CLUSTER_HOST")
            .current_dir(artifacts::root().join("clients/python"));
        pass(tests, None)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn python_tests_that_need_a_browser_pass() -> Result<()> {
        let tests = pytest_of(&environment()?, &format!("{MAIN_PATHS} and browser"))?;
        pass_with_workers(tests, None, SKIPPED).await
    }

    fn environment() -> Result<PathBuf> {
        let target = artifacts::target_dir()?;
        Ok(artifacts::newest_python_client_directory(&target))
    }
}

mod scientific {
    use super::*;

    const EXTENDED: &str =
        "(scientific or slow) and not (full or faults or interpreters or platform)";

    #[tokio::test(flavor = "multi_thread")]
    async fn python_tests_that_need_a_browser_pass() -> Result<()> {
        let tests = pytest(&format!("{EXTENDED} and browser"))?;
        pass_with_workers(tests, Some(PackageMirror::scientific()?), SKIPPED).await
    }

    #[test]
    fn python_tests_that_need_no_browser_pass() -> Result<()> {
        pass(pytest_without_a_browser(EXTENDED)?, SKIPPED)
    }

    mod side_paths {
        use super::*;

        #[tokio::test(flavor = "multi_thread")]
        async fn python_client_suite_passes() -> Result<()> {
            pass_with_workers(pytest("full")?, Some(PackageMirror::scientific()?), SKIPPED).await
        }
    }
}

mod windows_python {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn short_python_tests_pass_under_wine() -> Result<()> {
        let wine = Wine::new()?;
        let mut tests = pytest_in(wine.python(None)?, "platform");
        // Importing the other files would take half a minute.
        let files = ["platform", "windows_caller", "file_guards"];
        tests.args(files.map(|name| format!("tests/test_{name}.py")));
        pass_with_workers(tests, Some(PackageMirror::scientific()?), SKIPPED).await
    }

    mod side_paths {
        use super::*;

        /// The tests that need POSIX are skipped. Some wheels are written in Rust.
        #[tokio::test(flavor = "multi_thread")]
        async fn python_client_suite_passes_under_wine() -> Result<()> {
            let wine = Wine::for_rust_programs()?;
            let programs = artifacts::windows_program("cluster")?.with_file_name("");
            let mut tests = pytest_in(
                wine.python(Some(programs))?,
                "not (platform or faults or interpreters)",
            );
            // Each seed starts a dozen processes, which takes half a minute.
            tests.env("DIFFERENTIAL_SEEDS", "6");
            pass_with_workers(tests, Some(PackageMirror::scientific()?), None).await
        }
    }

    fn pytest_in(mut python: Command, markers: &str) -> Command {
        python
            .args(["-m", "pytest", "-m", markers])
            .current_dir(artifacts::root().join("clients/python"));
        python
    }
}

mod javascriptcore {
    use super::*;

    #[test]
    fn time_zone_tests_pass() -> Result<()> {
        let mut npm = Command::new("npm");
        npm.args(["run", "test:jsc"])
            .current_dir(artifacts::root().join("worker-wasm"));
        pass(npm, "# SKIP")
    }
}

#[test]
fn worker_page_needs_nothing_that_an_old_browser_lacks() -> Result<()> {
    let mut npm = Command::new("npm");
    npm.args(["run", "test:browsers"])
        .current_dir(artifacts::root().join("worker-wasm"));
    pass(npm, "# SKIP")
}

mod slow {
    use super::*;

    #[test]
    fn python_calls_survive_faults() -> Result<()> {
        pass(pytest("faults")?, SKIPPED)
    }
}

mod interpreters {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn values_round_trip_in_oldest_and_newest_python() -> Result<()> {
        pass_with_workers(pytest("interpreters")?, None, SKIPPED).await
    }
}

fn npm_test(package: &str) -> Command {
    let mut npm = Command::new("npm");
    npm.arg("test").current_dir(artifacts::root().join(package));
    npm
}

fn pytest(markers: &str) -> Result<Command> {
    let environment = artifacts::python_client_directory(&artifacts::target_dir()?);
    pytest_of(&environment, markers)
}

fn pytest_of(environment: &Path, markers: &str) -> Result<Command> {
    let target = artifacts::target_dir()?;
    let mut pytest = Command::new(environment.join("bin/pytest"));
    pytest
        .args(["-m", markers])
        .current_dir(artifacts::root().join("clients/python"));
    // `LocalCluster` and the round trips search the PATH.
    let programs = artifacts::program("cluster")?.with_file_name("");
    let inherited = env::var_os("PATH").unwrap_or_default();
    let fetched = artifacts::PYTHON_VERSIONS
        .map(|version| artifacts::python_interpreter_directory(&target, version).join("bin"));
    let fetched = fetched
        .into_iter()
        .filter(|it| markers == "interpreters" && it.exists());
    let path = fetched
        .chain([programs])
        .chain(env::split_paths(&inherited));
    pytest.env("PATH", env::join_paths(path)?);
    Ok(pytest)
}

fn pytest_without_a_browser(markers: &str) -> Result<Command> {
    let mut tests = pytest(&format!("{markers} and not browser"))?;
    tests.args(IN_PARALLEL).env_remove("CLUSTER_HOST");
    Ok(tests)
}

pub(crate) async fn pass_with_workers(
    mut tests: Command,
    mirror: Option<PackageMirror>,
    skip_mark: impl Into<Option<&'static str>>,
) -> Result<()> {
    let skip_mark = skip_mark.into();
    let net = Cluster::start_with(|setup| match &mirror {
        Some(mirror) => mirror.used_by(setup),
        None => setup,
    })
    .await?;
    // One tab is in a group, with the name that it would have in `cluster up`.
    let invite = invite_to(&net.api(), "local")?;
    WorkerTab::join(&net.browser, text(&invite, "inviteUrl")?).await?;
    net.join().await?;
    net.api().joined(2, Duration::from_secs(30)).await?;
    tests.env("CLUSTER_HOST", net.server.base());
    tests.env("CLIENT_API_KEY", KEY);
    tokio::task::spawn_blocking(move || pass(tests, skip_mark)).await??;
    net.close().await
}

/// Runs the command `tests`, and fails if it does. If `skip_mark` is given, it is the text by which the test runner
/// reports a skipped test, and output that contains it is a failure too.
#[expect(
    clippy::print_stdout,
    reason = "long reports are cut, and the server's log precedes the error"
)]
fn pass(mut tests: Command, skip_mark: impl Into<Option<&'static str>>) -> Result<()> {
    let output = tests.output()?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    let is_summary = |line: &&str| {
        ["FAILED ", "ERROR ", "E  "]
            .iter()
            .any(|it| line.starts_with(it))
    };
    let node_failure = stdout.lines().skip_while(|it| !it.contains("not ok "));
    for line in stdout
        .lines()
        .filter(is_summary)
        .chain(node_failure)
        .take(30)
    {
        println!("{line:.300}");
    }
    ensure!(output.status.success(), "{stdout}\n{stderr}");
    let has_skipped = skip_mark.into().is_some_and(|mark| stdout.contains(mark));
    ensure!(!has_skipped, "tests were skipped: {stdout}");
    Ok(())
}
