//! Test dependencies and linters of the Python and JavaScript clients, and of the worker's scripts.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use devenv::artifacts::{
    NEWEST_PYTHON, OLDEST_PYTHON, RECOMMENDED_PYTHON, newest_python_client_directory,
    oldest_python_client_directory, python_client_directory, venv_program,
};

use crate::{interpreters, tools};

#[derive(Debug, clap::Args)]
pub(crate) struct PytestArgs {
    /// Arguments of pytest, which runs in clients/python, such as `tests/test_pool.py` or `-k imap`.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

/// Runs the Python client's tests with pytest. Unless `CLUSTER_HOST` names a real server, a local Python process takes
/// the place of the browser workers.
pub(crate) fn pytest(args: &PytestArgs) -> Result<()> {
    let mut pytest = Command::new(venv_program(&ensure_python()?, "pytest"));
    tools::exec(
        pytest
            .args(&args.arguments)
            .current_dir(directory("python")),
    )
}

/// Installs both clients' linters and test runners from npm and PyPI if they are missing or outdated.
pub(crate) fn ensure() -> Result<()> {
    tools::ensure_node_modules(&directory("js"))?;
    tools::ensure_node_modules(&worker_scripts())?;
    ensure_python().map(drop)
}

/// Installs the Python client and its test tools into a virtual environment, and returns its path. It uses the
/// recommended version of Python if that is available, and otherwise the machine's own.
pub(crate) fn ensure_python() -> Result<PathBuf> {
    let python = interpreters::ensure(RECOMMENDED_PYTHON).unwrap_or_else(|error| {
        println!("The Python client is tested on this machine's Python, because {error:#}.");
        tools::PYTHON.into()
    });
    let environment = python_client_directory(&tools::target_dir()?);
    ensure_environment(&python, &environment)?;
    Ok(environment)
}

/// Installs the Python client and its test dependencies on the oldest Python that it supports.
pub(crate) fn ensure_oldest_python() -> Result<()> {
    let environment = oldest_python_client_directory(&tools::target_dir()?);
    ensure_environment(&interpreters::ensure(OLDEST_PYTHON)?, &environment)
}

/// Installs the Python client on the newest Python, and upgrades its test dependencies to their newest releases. Their
/// pinned versions are those of the devices, which a user's fresh installation does not have.
pub(crate) fn ensure_newest_python() -> Result<()> {
    let python = interpreters::ensure(NEWEST_PYTHON)?;
    let environment = newest_python_client_directory(&tools::target_dir()?);
    tools::ensure_directory(&environment, &format!("{python:?} {environment:?}"), || {
        tools::run(Command::new(&python).args(["-m", "venv"]).arg(&environment))
    })?;
    let project = python_requirements()?;
    let mut pip = Command::new(venv_program(&environment, "pip"));
    pip.args(tools::PIP_INSTALL)
        .args(["--upgrade", "--upgrade-strategy=eager", "--editable", "."])
        .args(test_dependency_names(&project)?);
    tools::run(pip.current_dir(directory("python")))
}

/// Returns the packages in the extra `test` of a `pyproject.toml`, without their versions.
fn test_dependency_names(project: &str) -> Result<Vec<&str>> {
    let (_, list) = project
        .split_once("\ntest = [\n")
        .context("pyproject.toml has no extra named test")?;
    let requirements = list.lines().map_while(|it| it.trim().strip_prefix('"'));
    Ok(requirements
        .filter_map(|it| it.split(['"', '<', '>', '=', ';']).next())
        .collect())
}

/// Creates a virtual environment with the test dependencies, and an editable install of this checkout's
/// `cluster_client`.
fn ensure_environment(python: &Path, environment: &Path) -> Result<()> {
    let client = directory("python");
    let install = |arguments: &[&str]| {
        let mut pip = Command::new(venv_program(environment, "pip"));
        pip.args(tools::PIP_INSTALL).args(arguments);
        tools::run(pip.current_dir(&client))
    };
    let requirements = python_requirements()?;
    // A marker file records which checkout the virtual environment imports the client from, because several checkouts
    // share one target directory in CI.
    let (clone_marker, clone) = (environment.join("clone"), client.display().to_string());
    let inputs = format!("{python:?} {environment:?} {requirements}");
    tools::ensure_directory(environment, &inputs, || {
        tools::run(Command::new(python).args(["-m", "venv"]).arg(environment))?;
        install(&["--editable", ".[test]"])?;
        Ok(fs::write(&clone_marker, &clone)?)
    })?;
    if fs::read_to_string(&clone_marker)? != clone {
        fs::write(&clone_marker, "")?;
        install(&["--no-deps", "--editable", "."])?;
        fs::write(&clone_marker, &clone)?;
    }
    // Compile the client to bytecode now. If PYTHONDONTWRITEBYTECODE is set, every process that a test starts would
    // otherwise compile it again.
    let mut compile = Command::new(venv_program(environment, "python"));
    compile.args(["-m", "compileall", "-q", "src"]);
    tools::run(compile.current_dir(&client))
}

/// The part of `pyproject.toml` that decides what an environment contains.
pub(crate) fn python_requirements() -> Result<String> {
    let project = fs::read_to_string(directory("python").join("pyproject.toml"))?;
    Ok(project.split("\n[tool.").take(1).collect())
}

/// Runs the linters and type checkers of all Python and JavaScript.
pub(crate) fn lint() -> Result<()> {
    ensure()?;
    let mut npm = Command::new("npm");
    tools::run(npm.args(["run", "lint"]).current_dir(directory("js")))?;
    for script in ["lint", "types"] {
        let mut npm = Command::new("npm");
        tools::run(npm.args(["run", script]).current_dir(worker_scripts()))?;
    }
    // The dashboard's scripts have JSDoc types.
    let mut types = Command::new(directory("js").join("node_modules/.bin/tsc"));
    tools::run(
        types
            .args(["--project", "client-wasm"])
            .current_dir(tools::root()),
    )?;
    let tools_directory = python_client_directory(&tools::target_dir()?).join("bin");
    let others = [
        "worker-wasm/languages/python",
        "crates/cli/src/job/program/python",
        "dev/real-programs/python",
    ];
    let others = others.map(|path| tools::root().join(path));
    for project in [directory("python")].into_iter().chain(others) {
        for (program, arguments) in [("ruff", &["check", "--no-cache"][..]), ("mypy", &[])] {
            let mut command = Command::new(tools_directory.join(program));
            let command = command.args(arguments).current_dir(&project);
            tools::run(command).with_context(|| program.to_owned())?;
        }
    }
    let mut layers = Command::new(tools_directory.join("lint-imports"));
    tools::run(layers.arg("--no-cache").current_dir(directory("python")))?;
    // The jobs that test the Python runtime have no type annotations, so mypy does not apply.
    let mut ruff = Command::new(tools_directory.join("ruff"));
    ruff.args(["check", "--no-cache"]);
    tools::run(ruff.current_dir(tools::root().join("dev/e2e/python")))?;
    Ok(())
}

fn worker_scripts() -> PathBuf {
    tools::root().join("worker-wasm")
}

pub(crate) fn directory(client: &str) -> PathBuf {
    tools::root().join(Path::new("clients").join(client))
}
