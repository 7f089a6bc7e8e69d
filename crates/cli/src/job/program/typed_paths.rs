//! The job files that tell a device at which paths a program finds its files (`docs/dev/COMMAND_LINES.md`).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use http_api::RunRequest;
use serde_json::{Value, json};
use shared::ids::Digest32;
use shared::language::Language;

use super::Program;
use crate::job::device_path;
use crate::job::project::GENERATED;
use crate::terminal::failure::Failure;

/// The working directory of a Python function on a device.
const PYTHON_FUNCTION_DIRECTORY: &str = "/home/pyodide";

impl Program {
    /// Gives each `--file` the path as typed beside its name. `files` and the empty `directories` have their names and
    /// local paths.
    pub(super) fn add_typed_paths(
        &mut self,
        files: &[(String, PathBuf)],
        directories: &[(String, PathBuf)],
    ) -> Result<(), Failure> {
        let directory = match self.request.language {
            Some(Language::Python) => PYTHON_FUNCTION_DIRECTORY,
            None | Some(Language::Javascript) if !self.loads_files => return Ok(()),
            None | Some(Language::Javascript | Language::Wasm) => "/",
        };
        let other_paths = |name: &str, local: &Path| {
            let typed = device_path::with_slashes(&local.to_string_lossy());
            let typed = device_path::resolve(directory, &typed);
            let mut all = Vec::from_iter([typed].into_iter().chain(device_path::in_home(local)));
            // With `NAME=PATH`, the user has chosen another name.
            all.retain(|it| {
                it.ends_with(&format!("/{name}")) && *it != device_path::resolve(directory, name)
            });
            all
        };
        let mut paths = BTreeMap::new();
        for (name, local) in files {
            let hash = self.aliased.get(name);
            let stored = hash.map_or_else(|| name.clone(), |it| format!("{GENERATED}/{it}"));
            for path in other_paths(name, local) {
                paths.insert(path, Some(stored.clone()));
            }
        }
        for (name, local) in directories {
            paths.insert(device_path::resolve(directory, name), None);
            paths.extend(other_paths(name, local).into_iter().map(|it| (it, None)));
        }
        match paths.is_empty() {
            true => Ok(()),
            false => self.add_generated("paths.json", &json!(paths)),
        }
    }

    /// Makes the program one whose items are command lines. All of them find `files`, which are keyed by their paths.
    pub(crate) fn add_command_files(
        &mut self,
        settings: &Value,
        files: &BTreeMap<&str, &Path>,
    ) -> Result<(), Failure> {
        let mut paths = BTreeMap::new();
        for (path, local) in files {
            let hash = self.named_file(local)?;
            let name = format!("{GENERATED}/{hash}");
            self.request.files.insert(name.clone(), hash);
            paths.insert(path, name);
        }
        self.add_generated("paths.json", &json!(paths))?;
        self.add_generated("command.json", settings)
    }

    /// Returns the request without the job files that describe this machine's files, which the command lines may change.
    pub(crate) fn command_request(&self) -> RunRequest {
        let mut request = self.request.clone();
        request.files.retain(|name, _| match name.split_once('/') {
            Some((GENERATED, "paths.json" | "command.json")) => false,
            Some((GENERATED, rest)) => rest.parse::<Digest32>().is_err(),
            Some(_) | None => true,
        });
        request
    }

    fn add_generated(&mut self, name: &str, value: &Value) -> Result<(), Failure> {
        let hash = self.named_text(&value.to_string())?;
        self.request
            .files
            .insert(format!("{GENERATED}/{name}"), hash);
        Ok(())
    }
}
