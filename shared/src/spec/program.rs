//! A program with its data, as submitted to `POST /api/jobs/run`.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::access::Access;
use super::redundancy::{CheckRule, KnownResult, Redundancy};
use super::text::SharedText;
use crate::features::FeatureSet;
use crate::ids::{DatasetId, Digest32};
use crate::language::Language;
use crate::spec::kinds::RunJs;

/// A program and everything that its run depends on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// The fields common to all scripts.
    pub run: RunJs,
    pub language: Language,
    /// The dataset whose items are its shards.
    pub data: Option<Data>,
    /// Files by the names under which job code sees them.
    pub files: BTreeMap<String, JobFile>,
    /// The job's display name.
    pub name: String,
    /// The cross-checking settings.
    pub redundancy: Redundancy,
    /// Known-answer results, which need no second device.
    pub known: Vec<KnownResult>,
    /// The client's name for the jobs that may share executors.
    pub session: Option<String>,
    /// The IANA name of the zone of local time; `None` for each device's own.
    pub time_zone: Option<String>,
    /// The BCP 47 tag of a JavaScript program's default locale; `None` for `en-US`.
    pub locale: Option<String>,
    /// The memory that a device must have for one shard, in MB.
    pub memory_mb: Option<u32>,
    /// The features that a device must have.
    pub features: FeatureSet,
    /// The items of a job from `POST /api/calls`, which has no dataset.
    pub inline_items: Option<InlineItems>,
}

/// Items that are stored with their job: one JSON text per line, without a trailing newline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InlineItems(pub SharedText);

impl InlineItems {
    /// Returns the number of items, at least 1.
    pub fn count(&self) -> u64 {
        self.0.split('\n').count() as u64
    }
}

/// The dataset of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Data {
    pub dataset: DatasetId,
    /// Number of items, each of which is a shard.
    pub items: u64,
    /// Total size of the items.
    pub bytes: u64,
}

/// A stored file that job code may read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobFile {
    /// SHA-256 of the content.
    pub hash: Digest32,
    pub bytes: u64,
}

/// The language runtime, always first in the file list.
///
/// Internal file names begin with a colon, which user file names cannot contain.
pub const RUNTIME_FILE: &str = ":runtime";
/// The program itself, if it is compiled.
pub const PROGRAM_FILE: &str = ":program";
/// Name prefix of a Python program's wheels.
pub const WHEELS: &str = ":wheels/";

/// This server's runtime bundles for languages other than JavaScript.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Runtimes {
    /// The Python runtime; `None` if the server was built without it.
    pub python: Option<JobFile>,
    /// The runtime for compiled programs.
    pub wasm: Option<JobFile>,
}

impl Runtimes {
    /// Returns the runtime bundle of a language; `None` if it is missing or the language is JavaScript.
    pub const fn of(&self, language: Language) -> Option<JobFile> {
        match language {
            Language::Javascript => None,
            Language::Python => self.python,
            Language::Wasm => self.wasm,
        }
    }
}

impl Program {
    /// Returns the number of items and their total size in bytes; `None` if the job has no items.
    pub fn item_totals(&self) -> Option<(u64, u64)> {
        let inline = self
            .inline_items
            .as_ref()
            .map(|it| (it.count(), it.0.len() as u64));
        self.data.map(|data| (data.items, data.bytes)).or(inline)
    }

    /// Returns the stored files that the program reads, apart from those of a dataset.
    pub fn needed_files(&self) -> BTreeSet<Digest32> {
        let of_items = self
            .inline_items
            .iter()
            .flat_map(|it| files_of_items(&it.0));
        self.files
            .values()
            .map(|file| file.hash)
            .chain(of_items)
            .collect()
    }

    /// Returns the ID of the environment (warm executors) that the job shares with other jobs of `owner`; `None` if it
    /// shares none.
    ///
    /// Results that are compared between devices must not depend on earlier jobs, and a hidden clock cannot be restored.
    pub fn environment_digest(&self, owner: &str, runtime: Option<JobFile>) -> Option<Digest32> {
        let session = self.session.as_ref().filter(|_| !self.is_reproducible())?;
        let wheels = self
            .files
            .iter()
            .filter(|(name, _)| name.starts_with(WHEELS));
        let wheels: Vec<_> = wheels.map(|(_, file)| file.hash).collect();
        let has_gpu = self.features.has_gpu();
        let identity = (owner, session, self.language, runtime, wheels, has_gpu);
        let mut identity = postcard::to_vec(&identity).expect("strings and hashes serialise");
        // An executor keeps data of earlier jobs, which a job that more keys or devices see must not find.
        if self.run.access != Access::default() {
            identity.extend(postcard::to_vec(&self.run.access).expect("names serialise"));
        }
        identity.extend(self.settings().bytes());
        Some(Digest32::of(&identity))
    }

    /// Formats the file list for workers: one `HASH BYTES NAME` line per file, with `runtime` first, and then
    /// the lines of `settings`. Returns `None` if it is empty.
    pub fn file_list(&self, runtime: Option<JobFile>) -> Option<SharedText> {
        let runtime = runtime.iter().map(|file| (RUNTIME_FILE, file));
        let own = self.files.iter().map(|(name, file)| (name.as_str(), file));
        let lines = runtime
            .chain(own)
            .map(|(name, file)| format!("{} {} {name}\n", file.hash, file.bytes));
        let list: String = lines.chain([self.settings()]).collect();
        (!list.is_empty()).then(|| list.into())
    }

    /// Whether a shard must give the same result whenever and wherever it runs.
    fn is_reproducible(&self) -> bool {
        self.redundancy.rule != CheckRule::None || self.run.random.is_deterministic()
    }

    /// Formats what an executor applies once, before any job code runs: the lines `zone NAME`, `locale TAG` and
    /// `math libm`, as far as the job has them.
    fn settings(&self) -> String {
        let has_portable_math = self.language == Language::Javascript && self.is_reproducible();
        let settings = [
            ("zone", self.time_zone.as_deref()),
            ("locale", self.locale.as_deref()),
            ("math", has_portable_math.then_some("libm")),
        ];
        let lines = settings.into_iter();
        lines
            .filter_map(|(name, value)| Some(format!("{name} {}\n", value?)))
            .collect()
    }
}

/// Whether `name` has the form of an IANA time zone. The server asks no more, because clients send their
/// machine's zone by default, and an unknown one fails only the programs that use local time.
pub fn is_zone_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/_+-:".contains(&byte);
    (1..=64).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// Whether `tag` has the form of a BCP 47 language tag, such as `de-DE`. Only devices know whether it exists.
pub fn is_locale_tag(tag: &str) -> bool {
    let mut subtags = tag.split('-');
    let language = subtags.next().unwrap_or_default();
    let is_subtag = |it: &str| {
        (1..=8).contains(&it.len()) && it.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    tag.len() <= 64
        && (2..=3).contains(&language.len())
        && language.bytes().all(|byte| byte.is_ascii_alphabetic())
        && subtags.all(is_subtag)
}

/// Returns the files in the output of [`Program::file_list`], skipping other lines.
pub fn read_file_list(list: &str) -> impl Iterator<Item = (&str, JobFile)> {
    list.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ' ');
        let (hash, bytes) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        Some((parts.next()?, JobFile { hash, bytes }))
    })
}

/// The key with which an item references a stored file: `{"$file":"<hash>"}`.
const FILE_KEY: &str = "\"$file\"";

/// Returns whether items may reference files. The check is cheap, and has false positives.
pub fn names_files(items: &str) -> bool {
    items.contains(FILE_KEY)
}

/// Returns the hashes of the stored files that the JSON text of items references, in order.
pub fn files_of_items(items: &str) -> impl Iterator<Item = Digest32> {
    items.split(FILE_KEY).skip(1).filter_map(|rest| {
        let value = rest.trim_start().strip_prefix(':')?.trim_start();
        value.strip_prefix('"')?.split('"').next()?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_references_are_keys_not_string_contents() {
        let (a, b) = (Digest32::of(b"a"), Digest32::of(b"b"));
        let item = format!(
            r#"{{"p":{{"$file":"{a}"}},"q":[{{ "$file" : "{b}" }}],"r":"\\"$file\\":\\"{a}\\"","s":["$file","{a}"]}}"#
        );
        assert!(names_files(&item));
        assert_eq!(files_of_items(&item).collect::<Vec<_>>(), [a, b]);
        assert_eq!(files_of_items(r#"{"$file":"x"}"#).count(), 0);
        assert!(!names_files(r#"{"file":1}"#));
    }
}
