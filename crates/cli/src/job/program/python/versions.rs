//! The check that devices have the same major versions of a program's packages as this machine's Python.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use http_api::PackageView;
use pep440_rs::{Version, VersionSpecifiers};
use serde_json::json;

use super::pip;
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// The Python client's rule, which `RUN_RULE` gets as its first argument.
const RULE: &str = include_str!(
    "../../../../../../clients/python/src/cluster_client/_packing/_packages/_majors.py"
);
/// It runs in the user's directory, which selects the version under pyenv, but must not import from there.
const RUN_RULE: &str = "import sys; sys.path = [it for it in sys.path if it]; import json; exec(sys.argv[1]); \
                        print(json.dumps(other_majors(*json.loads(sys.argv[2]))))";

/// The version of each package that devices can get, by its normalised name.
pub(super) struct OnDevices(BTreeMap<String, String>);

impl OnDevices {
    /// A wheel that the user has `given` is their own choice, so it is left out.
    pub(super) fn new(offered: &[PackageView], fetched: &[PathBuf], given: &[String]) -> Self {
        let offered = offered
            .iter()
            .map(|it| (pip::name_in(&it.name), it.version.clone()));
        let mut versions = BTreeMap::from_iter(offered);
        versions.extend(fetched.iter().filter_map(name_and_version));
        for (name, _) in given.iter().filter_map(name_and_version) {
            versions.remove(&name);
        }
        Self(versions)
    }

    /// Refuses a program whose `requirements` have another major version here, unless one excludes that version.
    pub(super) fn check(&self, requirements: &[String]) -> Result<(), Failure> {
        let used = Vec::from_iter(requirements.iter().map(|it| pip::name_in(it)));
        let Some((python, mut installed)) = self.ask_python(&used) else {
            return Ok(());
        };
        installed.retain(|name, here| !requirements.iter().any(|it| excludes(it, name, here)));
        let (mut differences, mut pins) = (Vec::new(), Vec::new());
        for (name, here) in &installed {
            let Some(there) = self.0.get(name) else {
                continue;
            };
            differences.push(format!(
                "{name} is {here} on this machine and {there} on devices"
            ));
            pins.push(format!("{name}=={there}"));
        }
        if pins.is_empty() {
            return Ok(());
        }
        let lines = [
            format!(
                "{}, and another major version may give other results",
                differences.join("; ")
            ),
            format!(
                "Note: to test your program with the devices' version, run `{python} -m pip install {}`",
                pins.join(" ")
            ),
            format!(
                "Note: if it works with that version, add --package {}",
                pins.join(" --package ")
            ),
        ];
        Err(Failure::message(
            lines.map(|it| output::one_line(&it)).join("\n"),
        ))
    }

    /// Returns the first Python on the `PATH` that works, with its versions that differ. Without one, the program has
    /// no results here from which those of devices could differ.
    fn ask_python(&self, used: &[String]) -> Option<(&'static str, BTreeMap<String, String>)> {
        let request = json!([used, self.0]).to_string();
        // On Windows, only `python` is in a virtual environment.
        let names = match cfg!(windows) {
            true => ["python", "py"],
            false => ["python3", "python"],
        };
        let mut names = names.into_iter().filter(|_| !used.is_empty());
        names.find_map(|python| {
            let mut command = Command::new(python);
            command.args(["-c", RUN_RULE, RULE, &request]);
            let stdout = command.stdin(Stdio::null()).output().ok()?.stdout;
            // A `sitecustomize` may print too.
            let answer = stdout.trim_ascii().rsplit(|it| *it == b'\n').next()?;
            Some((python, serde_json::from_slice(answer).ok()?))
        })
    }
}

fn name_and_version(wheel: impl AsRef<Path>) -> Option<(String, String)> {
    let name = wheel.as_ref().file_name()?.to_str()?.strip_suffix(".whl")?;
    let mut parts = name.split('-');
    Some((pip::name_in(parts.next()?), parts.next()?.to_owned()))
}

/// Returns whether a requirement is for the package `name`, and does not allow `version`.
fn excludes(requirement: &str, name: &str, version: &str) -> bool {
    let unmarked = requirement.split(';').next().unwrap_or_default();
    let start = unmarked.find(['<', '>', '=', '!', '~']);
    let specifiers = start.map(|at| unmarked[at..].trim_end_matches([')', ' ']));
    match (
        specifiers.map(str::parse::<VersionSpecifiers>),
        version.parse::<Version>(),
    ) {
        (Some(Ok(allowed)), Ok(version)) => {
            pip::name_in(requirement) == name && !allowed.contains(&version)
        }
        _ => false,
    }
}
