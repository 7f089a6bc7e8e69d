//! A program's files: `--file`, a project's bundle, and aliases for names that a job file cannot have.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use http_api::RunRequest;
use indicatif::HumanCount;
use sdk::FileDigest;
use tempfile::NamedTempFile;

use super::packs::is_listable;
use super::{Program, ProgramArgs};
use crate::connection::secret_search::{self, SecretSearch};
use crate::connection::upload::unreadable;
use crate::job::input::{empty_directories_in, expand, files_in, name_in};
use crate::job::project::{GENERATED, Project};
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// Every executor builds an index of a job's files before its first shard.
const MAX_FILES: usize = 20_000;

impl ProgramArgs {
    /// Builds arguments from only the flags that decide which files a job has.
    pub(crate) fn of(program: String, args_json: Option<String>, file: Vec<String>) -> Self {
        Self {
            program: Some(program),
            args_json,
            file,
            ..Self::default()
        }
    }
}

impl Program {
    /// Bundles a JavaScript program if it needs that. Returns the code to submit.
    pub(super) fn bundled(&mut self, path: &str, code: String) -> Result<String, Failure> {
        if self.request.language.is_some() {
            return Ok(code);
        }
        let Some((project, files)) = Project::build(path, &code, self.script_directory.as_deref())?
        else {
            return Ok(code);
        };
        for (name, text) in files {
            if name == project.bundle_name {
                for path in &project.own_sources {
                    // The stand-ins for Node's modules are gone by now.
                    let source = fs::read(path).unwrap_or_default();
                    secret_search::check_bundled(&source, path.display(), &text)?;
                }
            }
            let hash = self.named_text_with(&text, &self.secrets.of_library())?;
            self.request.files.insert(name, hash);
        }
        for (name, path) in &project.imported {
            let hash = self.named_library_file(path)?;
            self.request.files.insert(name.clone(), hash);
        }
        let code = match project.unbundled {
            Some(_) => code,
            None => format!("export default {};\n", project.main_function()),
        };
        self.project = Some(project);
        Ok(code)
    }

    /// Stores a text in a temporary file, and returns its hash.
    pub(crate) fn named_text(&mut self, text: &str) -> Result<String, Failure> {
        self.named_text_with(text, &self.secrets.clone())
    }

    fn named_text_with(&mut self, text: &str, secrets: &SecretSearch) -> Result<String, Failure> {
        let unkept = |error| {
            Failure::message(format!(
                "Cannot write the program to a temporary file: {error}"
            ))
        };
        let mut file = NamedTempFile::new().map_err(unkept)?;
        file.write_all(text.as_bytes()).map_err(unkept)?;
        let hash = self.named_file_of(file.path(), &"The program", secrets)?;
        self.temporary.push(file);
        Ok(hash)
    }

    pub(super) fn add_file(&mut self, name: String, path: &Path) -> Result<(), Failure> {
        let hash = self.named_file(path)?;
        let is_aliased = self.request.language.is_none() && !is_listable(&name);
        let names = if is_aliased {
            &mut self.aliased
        } else {
            &mut self.request.files
        };
        match names.insert(name.clone(), hash) {
            None => Ok(()),
            Some(_) => Err(Failure::usage(format!(
                "Two files are called {name}; give one another name, like --file other.json=PATH"
            ))),
        }
    }

    /// Returns the request with the aliased files and the library files in `more`, which are keyed by address. Files
    /// that it cannot list are in packs.
    pub(crate) fn with_files(
        &mut self,
        more: &BTreeMap<String, (PathBuf, FileDigest)>,
    ) -> Result<RunRequest, Failure> {
        let mut request = self.request.clone();
        let mut aliased = self.aliased.clone();
        for (address, file) in more
            .iter()
            .filter(|(it, _)| !request.files.contains_key(*it))
        {
            let hash = file.1.hash.to_string();
            if self.files.insert(hash.clone(), file.clone()).is_none() {
                let path = &file.0;
                let skim = |file: &mut dyn Read| io::copy(file, &mut io::sink());
                let searched = self
                    .secrets
                    .of_library()
                    .read_file(path, &path.display(), skim)?;
                searched.map_err(|error| unreadable(path, &error))?;
            }
            aliased.entry(address.clone()).or_insert(hash);
        }
        let mut addresses = BTreeMap::new();
        for (address, hash) in aliased {
            let name = format!("{GENERATED}/{hash}");
            request.files.insert(name.clone(), hash);
            addresses.insert(address, name);
        }
        if !addresses.is_empty() {
            let hash = self.named_text(&serde_json::json!(addresses).to_string())?;
            request
                .files
                .insert(format!("{GENERATED}/addresses.json"), hash);
        }
        self.pack_files(&mut request)?;
        Ok(request)
    }

    /// Returns the hashes of the `--file` files by name, until library files are added.
    pub(crate) fn own_files(&self) -> BTreeMap<&String, &String> {
        let files = self.request.files.iter().chain(&self.aliased);
        files
            .filter(|(name, _)| name.split('/').next() != Some(GENERATED))
            .collect()
    }

    /// Returns the path of the file with this hash, and whether it is temporary.
    pub(crate) fn local_file(&self, hash: &str) -> Option<(&Path, bool)> {
        let (path, _) = self.files.get(hash)?;
        Some((path, self.temporary.iter().any(|it| it.path() == path)))
    }
}

/// Names on a device, each with its local path.
type Named = Vec<(String, PathBuf)>;

/// Returns the files of all `--file` flags, without reading any, and the empty directories among them.
pub(super) fn listed(flags: &[String]) -> Result<(Named, Named), Failure> {
    let mut files = Vec::new();
    for typed in flags {
        files.extend(files_of_flag(typed)?);
        if files.len() > MAX_FILES {
            return Err(Failure::usage(output::one_line(&format!(
                "--file {typed} brings the job to {} files, and the limit is {}; name only the directories that the \
                 program needs, or pass data with --input",
                HumanCount(files.len() as u64),
                HumanCount(MAX_FILES as u64)
            ))));
        }
    }
    Ok(files.into_iter().partition(|(_, path)| !path.is_dir()))
}

/// Returns the names and paths of a `--file`: `NAME=PATH`, or a path or glob pattern whose last part is the name.
fn files_of_flag(typed: &str) -> Result<Vec<(String, PathBuf)>, Failure> {
    if let Some((name, path)) = typed.split_once('=') {
        return files_at(name, Path::new(path), typed);
    }
    let mut files = Vec::new();
    for path in expand(typed) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        files.extend(files_at(&name, &path, typed)?);
    }
    Ok(files)
}

/// A directory's files and empty directories are named `NAME/RELATIVE_PATH`.
fn files_at(name: &str, path: &Path, typed: &str) -> Result<Vec<(String, PathBuf)>, Failure> {
    if !path.is_dir() {
        if name.is_empty() {
            return Err(Failure::usage(format!("--file {typed} has no file name")));
        }
        return Ok(vec![(name.to_owned(), path.to_owned())]);
    }
    let mut unreadable = None;
    let files = files_in(path, Path::new(""), |path, error| {
        unreadable = Some(error.describe(path))
    });
    if let Some(error) = unreadable {
        return Err(Failure::message(error));
    }
    if files.is_empty() {
        return Err(Failure::usage(format!(
            "--file {typed}: the directory has no files"
        )));
    }
    let named = |file: PathBuf| match name.trim_end_matches('/') {
        "" | "." => (name_in(path, &file), file),
        prefix => (format!("{prefix}/{}", name_in(path, &file)), file),
    };
    let all = files.into_iter().chain(empty_directories_in(path));
    Ok(all.map(named).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pattern_that_no_shell_expanded_selects_files() {
        let directory = tempfile::tempdir().unwrap();
        for name in ["a.csv", "b.csv", "c.txt"] {
            std::fs::write(directory.path().join(name), "").unwrap();
        }
        let files = files_of_flag(&format!("{}/*.csv", directory.path().display())).unwrap();
        assert_eq!(
            Vec::from_iter(files.iter().map(|it| &it.0)),
            ["a.csv", "b.csv"]
        );
    }
}
