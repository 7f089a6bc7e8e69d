//! The place from which a job was submitted, which answers the questions that its record of misses raises.
//!
//! A device chooses the paths in those questions, so they are only looked up, never opened, and never made into an
//! option that is ready to paste. An origin stays on this machine, in the user's cache directory, where a
//! later `cluster results` finds it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs};

use http_api::{PathBase, PathQuestion, Questions, is_machine_variable, matches_name};
use serde::{Deserialize, Serialize};

use crate::job::input::normalised;

/// Longer than a job runs and is then kept.
const KEPT_FOR: Duration = Duration::from_hours(90 * 24);
/// The directory entries that the patterns of one record may be compared with.
const MAX_ENTRIES: usize = 5_000_000;
/// A shorter name occurs in any compiled program by chance, so it counts only in quotes.
const MIN_BARE_NAME_BYTES: usize = 4;
const TOO_MANY: &str =
    "looked for more missing files than can be checked; let it look for fewer, or split the job";
const CAUTION: &str =
    "a device has reported this name. If the program needs it and volunteers may read it, use";

/// Tells whether a local path is no news to the program. The flag is set if a pattern has found it.
pub(crate) type IsKnown<'k> = &'k dyn Fn(&Path, bool) -> bool;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Origin {
    /// The working directory, and then that of the program. All paths here are absolute.
    work: Vec<PathBuf>,
    pub(crate) inputs: Vec<PathBuf>,
    home: Option<PathBuf>,
    sent: BTreeSet<PathBuf>,
    /// The names of the environment variables that are set, and not passed on.
    variables: BTreeSet<String>,
    /// The members of `variables` that the program names.
    named: BTreeSet<String>,
    /// Whether the program takes `--env`.
    pub(crate) takes_env: bool,
}

impl Origin {
    pub(crate) fn here() -> Self {
        let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
        Self {
            work: vec![normalised(Path::new("."))],
            home: env::home_dir(),
            variables: names.filter(|it| !is_machine_variable(it)).collect(),
            ..Self::default()
        }
    }

    /// Adds the directory of a function, which cannot tell it from the working directory on a device.
    pub(crate) fn add_program_directory(&mut self, program: &Path) {
        self.work
            .extend(normalised(program).parent().map(Path::to_owned));
        self.work.dedup();
    }

    pub(crate) fn add_sent(&mut self, path: &Path) {
        (self.sent).extend(normalised(path).ancestors().map(Path::to_owned));
    }

    /// Notes the variables whose names, or their start up to the first `_`, are in a part of the program.
    pub(crate) fn add_code(&mut self, code: &str) {
        let has_quoted = |word| {
            ['"', '\'']
                .iter()
                .any(|it| code.contains(&format!("{it}{word}{it}")))
        };
        let is_named = |name: &&String| {
            let start = name.split_inclusive('_').next().unwrap_or_default();
            (name.len() >= MIN_BARE_NAME_BYTES && code.contains(*name))
                || (start != "_" && has_quoted(start.to_owned()))
        };
        let named = Vec::from_iter(self.variables.iter().filter(is_named).cloned());
        self.named.extend(named);
    }

    pub(crate) fn pass_variables<'n>(&mut self, names: impl IntoIterator<Item = &'n String>) {
        for name in names {
            self.variables.remove(name);
            self.named.remove(name);
        }
    }

    /// Keeps the origin for later commands. Without it, those judge from where they run.
    pub(crate) fn save(&self, job: &str) {
        let (Some(directory), Ok(json)) = (directory(), serde_json::to_vec(self)) else {
            return;
        };
        for entry in fs::read_dir(&directory).into_iter().flatten().flatten() {
            let age = entry.metadata().and_then(|it| it.modified());
            if age.is_ok_and(|it| it.elapsed().is_ok_and(|it| it > KEPT_FOR)) {
                let _ = fs::remove_file(entry.path());
            }
        }
        let _ = fs::create_dir_all(&directory).and_then(|()| fs::write(directory.join(job), json));
    }

    pub(crate) fn load(job: &str) -> Option<Self> {
        serde_json::from_slice(&fs::read(directory()?.join(job)).ok()?).ok()
    }

    pub(crate) fn forget(job: &str) {
        let _ = directory().map(|it| fs::remove_file(it.join(job)));
    }

    /// Returns what the program lacked and this machine has, with the remedy, as the predicate of a sentence.
    pub(crate) fn doubt(&self, questions: &Questions, is_known: IsKnown<'_>) -> Option<String> {
        let mut budget = MAX_ENTRIES;
        let is_known = |path: &Path, is_match| {
            let path = normalised(path);
            (is_match && self.sent.contains(&path)) || is_known(&path, is_match)
        };
        for question in &questions.paths {
            for base in self.bases(question.from) {
                if exists(base, &question.names, question, &is_known, &mut budget) {
                    return Some(explain(question));
                }
            }
        }
        let is_any = questions.named_variables_except.is_some();
        let mut variables = self.variables.intersection(&questions.variables);
        if let Some(name) = variables.next().or(self.named.first().filter(|_| is_any)) {
            let option = if self.takes_env { "--env" } else { "--arg" };
            return Some(format!(
                "read the environment variable {name}, which devices lack; {CAUTION} {option}, or else unset it"
            ));
        }
        (questions.is_full || budget == 0).then(|| TOO_MANY.to_owned())
    }

    fn bases(&self, from: PathBase) -> Vec<&Path> {
        let work = self.work.iter().map(PathBuf::as_path);
        match from {
            PathBase::Work => work.collect(),
            PathBase::Input => self.inputs.iter().map(PathBuf::as_path).collect(),
            PathBase::Home => self.home.as_deref().into_iter().collect(),
            PathBase::Root => work.take(1).flat_map(|it| it.ancestors().last()).collect(),
            PathBase::Above => (work.flat_map(|it| it.ancestors().skip(1)))
                .filter(|it| it.parent().is_some())
                .collect(),
        }
    }
}

/// Names a path only as the device did, so that the server, which stores this text, gets no name from this machine.
fn explain(question: &PathQuestion) -> String {
    let start = match question.from {
        PathBase::Work | PathBase::Input => "",
        PathBase::Home => "~/",
        PathBase::Root => "/",
        PathBase::Above => ".../",
    };
    let path = format!("{start}{}", question.names.join("/"));
    let option = match question.from {
        PathBase::Input => "--file-column",
        PathBase::Work | PathBase::Home | PathBase::Root | PathBase::Above => "--file",
    };
    format!("looked for {path}, which was not sent; {CAUTION} {option}")
}

fn directory() -> Option<PathBuf> {
    Some(dirs::cache_dir()?.join("cluster").join("origins"))
}

/// Whether a path below `base` has these `names`, and answers the question.
fn exists(
    base: &Path,
    names: &[String],
    question: &PathQuestion,
    is_known: IsKnown<'_>,
    budget: &mut usize,
) -> bool {
    let Some((name, rest)) = names.split_first() else {
        let is_match = question.names.iter().any(|it| it.contains('*'));
        let counts = |it: fs::Metadata| it.is_file() || (it.is_dir() && !question.is_file);
        return fs::metadata(base).is_ok_and(counts) && !is_known(base, is_match);
    };
    if !name.contains('*') {
        return exists(&base.join(name), rest, question, is_known, budget);
    }
    for entry in fs::read_dir(base).into_iter().flatten().flatten() {
        if *budget == 0 {
            break;
        }
        *budget -= 1;
        if matches_name(name, &entry.file_name().to_string_lossy())
            && exists(&entry.path(), rest, question, is_known, budget)
        {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn answers_are_those_of_the_shared_vectors() {
        let json = include_str!("../../../../shared/testdata/questions.json");
        let vectors: Value = serde_json::from_str(json).unwrap();
        let strings =
            |name: &str| -> Vec<String> { serde_json::from_value(vectors[name].clone()).unwrap() };
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        for file in strings("files") {
            fs::create_dir_all(root.join(&file).parent().unwrap()).unwrap();
            fs::write(root.join(file), "").unwrap();
        }
        let mut origin = Origin {
            work: vec![root.join("project/work")],
            home: Some(root.join("home")),
            variables: strings("variables")
                .into_iter()
                .filter(|it| !is_machine_variable(it))
                .collect(),
            ..Origin::default()
        };
        for file in strings("sent") {
            origin.add_sent(&root.join(file));
        }
        for case in vectors["cases"].as_array().unwrap() {
            let mut origin = origin.clone();
            origin.add_code(case["code"].as_str().unwrap_or_default());
            let questions = serde_json::from_value(case["questions"].clone()).unwrap();
            let doubt = origin.doubt(&questions, &|_, _| false);
            assert_eq!(
                doubt.is_some(),
                case["names"].is_string(),
                "{case}: {doubt:?}"
            );
            let name = case["names"].as_str().unwrap_or_default();
            let doubt = doubt.unwrap_or_default();
            assert!(doubt.contains(name), "{case}: {doubt}");
            assert!(!doubt.contains(root.to_str().unwrap()), "{doubt}");
        }
    }
}
