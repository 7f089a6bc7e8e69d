//! The job files that tell a device at which paths a program finds its files (`docs/dev/COMMAND_LINES.md`).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use http_api::RunRequest;
use serde_json::{Value, json};
use shared::ids::Digest32;
use shared::language::Language;

use super::Program;
use super::python::CALLER_FILE;
use crate::job::device_path;
use crate::job::project::GENERATED;
use crate::terminal::failure::Failure;

impl Program {
    /// Gives each `--file` the path as typed beside its name, if the program has a file system with its root as the
    /// working directory. `files` have their names and local paths.
    pub(super) fn add_typed_paths(&mut self, files: &[(String, PathBuf)]) -> Result<(), Failure> {
        let uses_fs = self.project.as_ref().is_some_and(|it| it.uses_fs);
        let mut paths = BTreeMap::new();
        for (name, local) in files {
            let typed = device_path::with_slashes(&local.to_string_lossy());
            let path = device_path::resolve("/", &typed);
            // With `NAME=PATH`, the user has chosen another name.
            if path
                .strip_suffix(name.as_str())
                .is_some_and(|it| it.len() > 1 && it.ends_with('/'))
            {
                let stored = self
                    .aliased
                    .get(name)
                    .map(|hash| format!("{GENERATED}/{hash}"));
                paths.insert(path, stored.unwrap_or_else(|| name.clone()));
            }
        }
        match !paths.is_empty() && (uses_fs || self.request.language == Some(Language::Wasm)) {
            true => self.add_generated("paths.json", &json!(paths)),
            false => Ok(()),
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
            Some(_) | None => name != CALLER_FILE,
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
