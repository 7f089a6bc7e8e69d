//! Test dependencies and linters of the Python and JavaScript clients, and of the worker's scripts.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use devenv::artifacts::python_client_directory;

use crate::tools;

/// Installs both clients' linters and test runners from npm and PyPI if they are missing or outdated.
pub(crate) fn ensure() -> Result<()> {
    tools::ensure_node_modules(&directory("js"))?;
    tools::ensure_node_modules(&worker_scripts())?;
    let environment = python_client_directory(&tools::target_dir()?);
    let own = ["--editable", ".[test]"];
    let pip = tools::ensure_python_program(&environment, "pip", &own, &directory("python"))?;
    // A copy of the project file records which requirements are installed.
    let project = fs::read(directory("python").join("pyproject.toml"))?;
    let installed = environment.join("installed.toml");
    if !fs::read(&installed).is_ok_and(|it| it == project) {
        let mut pip = Command::new(pip);
        pip.args(["install", "--quiet"]).args(own);
        tools::run(pip.current_dir(directory("python")))?;
        fs::write(installed, project)?;
    }
    Ok(())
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
