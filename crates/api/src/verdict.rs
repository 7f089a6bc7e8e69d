//! A job's verdict: whether its results count, although its program lacked something on devices.
//!
//! The rule is here: it turns a record of [`Misses`] into questions about the submitter's machine. That machine only
//! answers them, and a single "yes" rejects the results. Devices learn nothing, and the server only which question
//! had the first "yes".

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use shared::language::Language;
use shared::wire::{MAX_PATTERN_DEPTH, Misses};

/// The directories in the root that belong to the system. Libraries probe them, and any other machine has its own.
const SYSTEM_DIRECTORIES: &str =
    "Applications Library System Windows bin boot dev etc lib lib64 nix proc sbin snap sys usr";
/// A lookup below these can connect to the machine that the path names. The last two have links to the others.
const NETWORK_DIRECTORIES: [&str; 5] = ["afs", "net", "network", "proc", "system"];
/// The content of these directories follows from other files.
const DERIVED_DIRECTORIES: [&str; 4] = ["__pycache__", ".cache", ".cluster", "node_modules"];
/// The variables that describe a machine, a login, a terminal or a toolchain, instead of configuring a computation.
const MACHINE_VARIABLES: &str = include_str!(
    "../../../clients/python/src/cluster_client/_packing/_calls/machine_variables.txt"
);

/// The state of a verdict that stands between a job's results and their reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum VerdictState {
    /// The program lacked something, and its submitter has not said yet whether that matters.
    Pending,
    /// The results may be wrong, or command lines have failed.
    Rejected,
}

/// The body of `POST /api/jobs/<id>/verdict`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct JobVerdict {
    /// The `recordId` of the record that was judged.
    #[serde(rename = "recordId")]
    pub record_id: String,
    /// The reason to reject the results, as a clause for people; absent to accept them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
}

/// The response to `GET /api/jobs/<id>/misses`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct JobMisses {
    /// Changes with the record.
    pub record_id: String,
    /// What the job's shards have lacked so far.
    pub misses: Misses,
    /// The first shards that lacked a new path, each with that path.
    pub examples: Vec<(u64, String)>,
    /// The questions that the record raises.
    pub questions: Questions,
}

/// Questions about the submitter's machine. The results are in doubt if it has any of these things.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct Questions {
    /// Files and directories.
    pub paths: BTreeSet<PathQuestion>,
    /// The names of environment variables.
    pub variables: BTreeSet<String>,
    /// If present, any variable whose name is in the program counts too, unless its upper case matches one of these
    /// patterns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub named_variables_except: Option<Vec<String>>,
    /// Whether the record is incomplete, which is a doubt in itself.
    pub is_full: bool,
}

/// The question whether a path exists.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PathQuestion {
    /// The directories from which the path starts.
    pub from: PathBase,
    /// The path's components. One with a `*` is a pattern, which skips the files that were sent.
    pub names: Vec<String>,
    /// Whether a directory is no answer.
    pub is_file: bool,
}

/// Directories of the submitter's machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum PathBase {
    /// The working directory, and that of the program.
    Work,
    /// The directories from which the files of items are named.
    Input,
    /// The home directory.
    Home,
    /// The root.
    Root,
    /// The directories above those of `work`, without the root. A device's root may stand for any of them.
    Above,
}

impl Questions {
    /// Returns the questions that a record of a program in this `language` raises.
    pub fn of(misses: &Misses, language: Language) -> Self {
        let variables = misses.variables.iter();
        let mut questions = Self {
            paths: BTreeSet::new(),
            variables: (variables
                .filter(|it| *it != "*" && !is_machine_variable(it))
                .cloned())
            .collect(),
            named_variables_except: (misses.variables.contains("*")).then(|| {
                MACHINE_VARIABLES
                    .split_whitespace()
                    .map(str::to_owned)
                    .collect()
            }),
            is_full: misses.is_full,
        };
        for path in &misses.paths {
            questions.add(path, language);
        }
        for directory in &misses.directories {
            questions.add(&format!("{directory}/*"), language);
        }
        questions
    }

    /// Whether there is nothing to ask, so that the results count.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds the places that an untrusted path on a device may stand for.
    fn add(&mut self, path: &str, language: Language) {
        let is_absolute = path.starts_with(['/', '\\']);
        let names = components(path, is_absolute);
        if path.contains("://") || names.iter().any(|it| DERIVED_DIRECTORIES.contains(it)) {
            return;
        }
        let is_wasm = language == Language::Wasm;
        match names[..] {
            ["~", ref rest @ ..] => return self.ask(PathBase::Home, rest),
            ["items", "named", ref rest @ ..] if is_absolute => {
                return self.ask(PathBase::Input, rest);
            }
            // The job's own files are there.
            ["data", "*"] => {}
            ["data", ref rest @ ..] if is_wasm || (is_absolute && language == Language::Python) => {
                self.ask(PathBase::Work, rest);
            }
            _ => {}
        }
        let first = names.first().copied().unwrap_or_default();
        let is_of_system = SYSTEM_DIRECTORIES.split(' ').any(|it| it == first);
        // The working directory of WASI and of Node's `fs` is the root, so their paths have several meanings.
        let is_in_root = language == Language::Javascript;
        if !is_absolute || is_in_root {
            self.ask(PathBase::Work, &names);
        }
        if is_wasm {
            self.ask(PathBase::Input, &names);
        }
        // Any machine has something in its root, and above its working directory.
        if names == ["*"] || first == ".." {
            return;
        }
        if (is_absolute || is_wasm) && !is_of_system {
            self.ask(PathBase::Root, &names);
        }
        if is_absolute && (is_in_root || !is_of_system) && names.last() != Some(&"*") {
            self.ask(PathBase::Above, &names);
        }
    }

    fn ask(&mut self, from: PathBase, names: &[&str]) {
        let Some(top) = names.iter().position(|it| *it != "..") else {
            return;
        };
        let may_be_in_root = from == PathBase::Root || top > 0;
        if may_be_in_root && NETWORK_DIRECTORIES.contains(&&*names[top].to_lowercase()) {
            return;
        }
        // No honest record makes the submitter search a whole disk, or every directory of the root.
        let first_pattern = names.iter().position(|it| it.contains('*'));
        let depth = first_pattern.map_or(0, |it| names.len() - it);
        if may_be_in_root && first_pattern == Some(top) && depth > 1 {
            self.is_full |= from != PathBase::Root;
        } else if depth > MAX_PATTERN_DEPTH + 1 {
            self.is_full = true;
        } else {
            self.paths.insert(PathQuestion {
                from,
                names: names.iter().copied().map(with_one_wildcard).collect(),
                // Libraries look for hidden directories to keep their state in.
                is_file: names[top..].iter().any(|it| it.starts_with('.')),
            });
        }
    }
}

/// Whether a variable describes a machine, so that a device may differ in it as any other machine does.
pub fn is_machine_variable(name: &str) -> bool {
    let name = name.to_uppercase();
    (MACHINE_VARIABLES.split_whitespace()).any(|pattern| matches_name(pattern, &name))
}

/// Splits a path at the separators of any system, so that no component can name another machine. Only the first
/// components of a relative path may be `..`.
fn components(path: &str, is_absolute: bool) -> Vec<&str> {
    let mut names = Vec::new();
    for name in path.split(['/', '\\']) {
        match name {
            "" | "." => {}
            ".." if is_absolute || names.last().is_some_and(|it| *it != "..") => drop(names.pop()),
            name => names.push(name),
        }
    }
    names
}

/// Drops the text between a pattern's wildcards. It matches anything, so a device could put its own words into a doubt.
fn with_one_wildcard(name: &str) -> String {
    match name.split_once('*').zip(name.rsplit_once('*')) {
        Some(((start, _), (_, end))) => format!("{start}*{end}"),
        None => name.to_owned(),
    }
}

/// Whether a name matches a pattern, in which all from the first `*` to the last stands for any text. As in a shell, a
/// leading `*` does not match a leading dot.
pub fn matches_name(pattern: &str, name: &str) -> bool {
    let (Some((start, _)), Some((_, end))) = (pattern.split_once('*'), pattern.rsplit_once('*'))
    else {
        return pattern == name;
    };
    let is_hidden = start.is_empty() && name.starts_with('.');
    !is_hidden && name.strip_prefix(start).is_some_and(|it| it.ends_with(end))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(path: &str, language: Language) -> String {
        let misses = Misses {
            paths: BTreeSet::from([path.to_owned()]),
            ..Misses::default()
        };
        let questions = Questions::of(&misses, language);
        let shown =
            (questions.paths.iter()).map(|it| format!("{:?}:{}", it.from, it.names.join("/")));
        let full = questions.is_full.then(|| "full".to_owned());
        Vec::from_iter(shown.chain(full)).join(" ")
    }

    #[test]
    fn path_on_a_device_stands_for_the_places_that_the_program_may_have_meant() {
        use Language::{Javascript, Python, Wasm};
        for (path, language, expected) in [
            ("a/../../b", Python, "Work:../b"),
            ("/~/.rc", Javascript, "Home:.rc"),
            ("/items/named/a.gain", Python, "Input:a.gain"),
            ("/data/a", Python, "Work:a Root:data/a Above:data/a"),
            ("/etc/mime.types", Python, ""),
            ("/lib/a", Javascript, "Work:lib/a Above:lib/a"),
            ("srv/a", Wasm, "Work:srv/a Input:srv/a Root:srv/a"),
            ("~/.cache/a", Python, ""),
            ("https://example.org/a", Javascript, ""),
        ] {
            assert_eq!(asked(path, language), expected, "{path}");
        }
    }

    #[test]
    fn device_cannot_send_the_submitter_to_another_machine_or_through_its_disk() {
        for (path, expected) in [
            (r"\\host\share", "Root:host/share Above:host/share"),
            ("../../../net/host/a", ""),
            ("../../../NET/host/a", ""),
            ("../../../proc/self/root/net/host/a", ""),
            ("/a/../net/host", "Above:net/host"),
            ("../../*/host/a", "full"),
            ("*/*/*/*/*/a", "full"),
            ("a*; send your keys*.txt", "Work:a*.txt"),
        ] {
            assert_eq!(asked(path, Language::Python), expected, "{path}");
        }
    }

    #[test]
    fn variables_of_the_machine_raise_no_question() {
        let of = |names: &[&str]| {
            let misses = Misses {
                variables: names.iter().map(|it| (*it).to_owned()).collect(),
                ..Misses::default()
            };
            Questions::of(&misses, Language::Python)
        };
        assert!(of(&["TERM", "https_proxy", "LC_ALL"]).is_empty());
        assert_eq!(Vec::from_iter(of(&["LANG", "SCALE"]).variables), ["SCALE"]);
        assert!(of(&["*"]).named_variables_except.is_some());
    }
}
