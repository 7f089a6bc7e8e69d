//! Wheels from the user's package index, for declared dependencies that the server does not offer.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::Deserialize;
use serde_json::json;
use tempfile::TempDir;

use crate::local::engine;
use crate::terminal::failure::Failure;

const SCRIPT: &str = include_str!("pip_wheels.py");
/// `PIP_MODULE` is the source of the Python client's module `_pip`, which `pip_wheels.py` imports. `MARKERS` has the
/// values of pip's environment markers (such as `python_version`) on the devices that run jobs.
const PIP_MODULE: &str =
    include_str!("../../../../../../clients/python/src/cluster_client/_packing/_packages/_pip.py");
const MARKERS: &str = include_str!(
    "../../../../../../clients/python/src/cluster_client/_packing/_packages/markers.json"
);

/// Declared dependencies, divided by where they come from.
#[derive(Default, Deserialize)]
pub(super) struct Resolved {
    /// The requirements that the server provides and checks.
    pub(super) requirements: Vec<String>,
    pub(super) wheels: Vec<PathBuf>,
    /// Holds the wheels.
    #[serde(skip)]
    pub(super) directory: Option<TempDir>,
}

/// Downloads what `available` lacks, with its dependencies. Needs no local Python if nothing is lacking.
pub(super) fn resolve(
    requirements: Vec<String>,
    available: &BTreeSet<String>,
) -> Result<Resolved, Failure> {
    let Some(lacking) = requirements
        .iter()
        .find(|it| !available.contains(&name_in(it)))
    else {
        return Ok(Resolved {
            requirements,
            ..Resolved::default()
        });
    };
    let failed = |cause: &dyn std::fmt::Display| {
        Failure::message(format!(
            "The server does not offer '{lacking}', and fetching wheels with pip failed: {cause}\n\
             Note: send a wheel with --package FILE.whl, or remove the dependency"
        ))
    };
    let directory = TempDir::new().map_err(|error| failed(&error))?;
    std::fs::write(directory.path().join("_pip.py"), PIP_MODULE).map_err(|error| failed(&error))?;
    let markers: serde_json::Value =
        serde_json::from_str(MARKERS).map_err(|error| failed(&error))?;
    let request = json!({"requirements": requirements, "available": available, "markers": markers});
    // The working directory is on the module path, so it must not be the user's.
    let mut python = python_with_pip(directory.path()).map_err(|error| failed(&error))?;
    let output = python.args(["-c", SCRIPT, &request.to_string()]).output();
    let output = output.map_err(|error| failed(&error))?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(failed(&errors.trim().lines().last().unwrap_or_default()));
    }
    let resolved: Resolved =
        serde_json::from_slice(&output.stdout).map_err(|error| failed(&error))?;
    Ok(Resolved {
        directory: Some(directory),
        ..resolved
    })
}

/// Returns a command for Python in `directory`. Environments that uv makes have no pip, so then uv provides one.
fn python_with_pip(directory: &Path) -> Result<Command, String> {
    let interpreter = match cfg!(windows) {
        // Conda and the Microsoft Store install no launcher.
        true if engine::on_path(&["py"]).is_empty() => "python",
        true => "py",
        false => "python3",
    };
    let command = |program: &str| {
        let mut command = Command::new(program);
        command.current_dir(directory);
        command
    };
    let problem = match command(interpreter).args(["-c", "import pip"]).output() {
        Ok(output) if output.status.success() => return Ok(command(interpreter)),
        Ok(_) => {
            format!("{interpreter} has no pip. Run `{interpreter} -m ensurepip`, or install uv")
        }
        Err(error) => {
            format!("cannot start {interpreter}: {error}. Install Python with pip, or uv")
        }
    };
    if engine::on_path(&["uv"]).is_empty() {
        return Err(problem);
    }
    let mut uv = command("uv");
    uv.args(["run", "--quiet", "--no-project", "--with=pip", "python"]);
    Ok(uv)
}

/// The normalised name that a requirement starts with.
pub(super) fn name_in(requirement: &str) -> String {
    let mut parts = requirement
        .trim()
        .split(|it: char| !it.is_ascii_alphanumeric() && !"-_.".contains(it));
    parts
        .next()
        .unwrap_or_default()
        .to_lowercase()
        .replace(['_', '.'], "-")
}
