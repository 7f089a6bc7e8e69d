//! Validation of a `POST /api/jobs/run` body into a [`Program`]. It has two steps, between which the server
//! looks up the objects that the request names.
//!
//! Unlike the older routes it rejects unknown fields, which may be misspellings.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use shared::features::FeatureSet;
use shared::ids::{DatasetId, Digest32, JobId};
use shared::job::{
    CheckRule, Data, InlineItems, JobFile, KnownResult, OnShardError, PROGRAM_FILE, Program,
    Redundancy, WHEELS, files_of_items, is_locale_tag, is_zone_name,
};
use shared::language::Language;
use shared::limits::MAX_SAFE_INTEGER;
use shared::plan::{Plan, RandomMode, Sharding};
use shared::reduce::Reducer;

use super::command::{self, CommandError};
use super::error::JobRequestError;
use super::request::{self, Fields, JobLimits, given};
use super::requires::{self, RequiresError};
use crate::submit::RunJsRequest;
use crate::{CommandFields, RedundancyName, Reuse};

/// Every field that a request may have.
const FIELDS: [&str; 42] = [
    "allowDowngrade",
    "args",
    "argv",
    "argv0",
    "checkRate",
    "code",
    "collect",
    "deterministic",
    "env",
    "executionModel",
    "files",
    "items",
    "knownResults",
    "language",
    "locale",
    "maxFailures",
    "name",
    "okExit",
    "onShardError",
    "packages",
    "priority",
    "private",
    "program",
    "purpose",
    "quorum",
    "random",
    "redundancy",
    "reducer",
    "requires",
    "reuse",
    "seed",
    "seedByItem",
    "session",
    "shardConfig",
    "speculation",
    "stdin",
    "timeZone",
    "timeoutMs",
    "tolerance",
    "units",
    "unitsPerShard",
    "verifyOn",
];

/// Default number of matching results for a quorum.
const DEFAULT_QUORUM: f64 = 2.0;
/// Default number of shards for a job that gives only its units.
const DEFAULT_SHARDS: u64 = 1000;
/// Maximum files, and maximum packages, in a request.
const MAX_FILES: usize = 1000;
/// Maximum known-answer results in a request.
const MAX_KNOWN: usize = 100;
/// Maximum characters in a file name and in a job name.
const MAX_FILE_NAME: usize = 200;
const MAX_NAME: usize = 120;
/// Maximum characters in a session name.
const MAX_SESSION: usize = 64;

const UNNAMED: &str = "program";

/// A validation error, whose message is shown to clients.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProgramRequestError {
    #[error(transparent)]
    Job(#[from] JobRequestError),
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error("There is no field '{name}'{}", nearest.map_or_else(|| ".".to_owned(), |it| format!("; did you mean '{it}'?")))]
    UnknownField {
        name: String,
        /// The most similar known field.
        nearest: Option<&'static str>,
    },
    #[error(
        "Give the program in exactly one of 'code' (source text) and 'program' (the hash of an uploaded file)."
    )]
    OneProgram,
    #[error("language must be 'javascript', 'python' or 'wasm'.")]
    Language,
    #[error(
        "A compiled program is not accepted in 'code': upload it with POST /api/files, and pass its hash as 'program'."
    )]
    CompiledText,
    #[error(
        "packages requires language 'python', and must be a list of names from GET /api/packages or hashes of uploaded wheels."
    )]
    Packages,
    #[error("{0} must be the SHA-256 of a stored file: 64 hex digits.")]
    Hash(String),
    #[error("files must be an object that maps at most {MAX_FILES} file names to hashes.")]
    Files,
    #[error(
        "'{0}' is not a valid file name: use a relative path of letters, digits and . _ - / without '..'."
    )]
    FileName(String),
    #[error("items must be a dataset id, as returned by POST /api/datasets.")]
    Items,
    #[error("Give only one of 'items', 'units' and 'shardConfig'.")]
    OnePlan,
    #[error("{0} must be a positive integer.")]
    Units(&'static str),
    #[error("name must be a string of at most {MAX_NAME} characters.")]
    Name,
    #[error("redundancy must be 'none', 'quorum' or 'adaptive'.")]
    Redundancy,
    #[error("verifyOn checks results, so redundancy cannot be 'none'. Omit one of them.")]
    Unverified,
    #[error(
        "quorum must be an integer from 2 to 5 (the matching results needed), and requires redundancy 'quorum'."
    )]
    Quorum,
    #[error("checkRate must be a number from 0 to 1, and requires redundancy 'adaptive'.")]
    CheckRate,
    #[error("tolerance must be a relative difference from 1e-15 to 0.1, such as 1e-9.")]
    Tolerance,
    #[error("deterministic must be true or false; true requires random 'seeded'.")]
    Deterministic,
    #[error("seedByItem must be true or false; true requires items and random 'seeded'.")]
    SeedByItem,
    #[error(
        "reuse must be like {{\"job\": \"ID\", \"ranges\": \"HASH\"}}, and requires a dataset and the reducer 'collect'."
    )]
    Reuse,
    #[error(
        "knownResults must be a list of up to {MAX_KNOWN} rows such as {{\"index\": 0, \"value\": 42}}, each with a different index."
    )]
    Known,
    #[error(
        "knownResults has index {index}, but the job has {total} items or shards, counted from 0."
    )]
    KnownIndex {
        index: u64,
        /// The job's number of items or shards.
        total: u64,
    },
    #[error(
        "With redundancy, random must be 'seeded': other devices must get the same random numbers."
    )]
    Unrepeatable,
    #[error("session must be 1 to {MAX_SESSION} characters of A-Z a-z 0-9 . _ -")]
    Session,
    #[error("timeZone must be an IANA name, such as Europe/Berlin.")]
    TimeZone,
    #[error("locale must be a language tag, such as en-US or de-DE.")]
    Locale,
    #[error(transparent)]
    Requires(#[from] RequiresError),
    #[error("onShardError must be 'record', 'fold', 'fail' or 'skip'.")]
    OnShardError,
}

impl ProgramRequestError {
    /// See [`JobRequestError::hint`].
    pub const fn hint(&self) -> Option<&'static str> {
        let Self::Job(error) = self else {
            return None;
        };
        error.hint()
    }
}

/// A package for a Python program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Package {
    /// A package that the server provides, by name or requirement specifier.
    Named(String),
    /// A stored wheel.
    Stored(Digest32),
}

/// The location of a program's code.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// In the request.
    Code(String),
    /// In a stored file.
    File(Digest32),
}

/// A request that has passed all validation that needs no lookup.
#[derive(Debug, Clone)]
pub struct ProgramRequest {
    pub source: Source,
    /// Stored files by the names under which job code sees them.
    pub files: BTreeMap<String, Digest32>,
    pub packages: Vec<Package>,
    pub items: Option<DatasetId>,
    /// The earlier jobs, and the stored file with the ranges of their results to take over.
    pub reuse: Option<(Vec<JobId>, Digest32)>,
    pub language: Language,
    command: CommandFields,
    name: String,
    redundancy: Redundancy,
    known: Vec<KnownResult>,
    session: Option<String>,
    time_zone: Option<String>,
    locale: Option<String>,
    memory_mb: Option<u32>,
    features: FeatureSet,
    inline_items: Option<InlineItems>,
    parsed: RunJsRequest<Reducer>,
}

/// The objects that a request references, as looked up by the server.
#[derive(Debug, Clone, Default)]
pub struct Found {
    /// The program's source, if it is a stored file and not WebAssembly.
    pub code: Option<String>,
    /// The size of each stored file, in bytes.
    pub files: BTreeMap<Digest32, u64>,
    /// The hashes of the packages' wheels, by file name.
    pub packages: BTreeMap<String, Digest32>,
    /// The dataset's item count and size in bytes.
    pub data: Option<(u64, u64)>,
}

impl ProgramRequest {
    /// Validates a request body.
    pub fn read(body: &Value, limits: &JobLimits) -> Result<Self, ProgramRequestError> {
        Self::read_with_items(body, None, limits)
    }

    /// Validates a request body whose items were extracted into `inline_items`.
    pub fn read_with_items(
        body: &Value,
        inline_items: Option<InlineItems>,
        limits: &JobLimits,
    ) -> Result<Self, ProgramRequestError> {
        let fields = body.as_object().ok_or(JobRequestError::NotAnObject)?;
        super::access::reject_misspelt(fields).map_err(JobRequestError::from)?;
        reject_unknown(fields)?;
        let language = request::choice(fields, "language", ProgramRequestError::Language)?;
        let language = language.unwrap_or_default();
        let packages = read_packages(fields)?;
        if language != Language::Python && !packages.is_empty() {
            return Err(ProgramRequestError::Packages);
        }
        let source = read_source(fields, limits)?;
        if matches!((language, &source), (Language::Wasm, Source::Code(_))) {
            return Err(ProgramRequestError::CompiledText);
        }
        let items = read_items(fields)?;
        let has_items = items.is_some() || inline_items.is_some();
        let units = read_units(fields)?;
        let on_shard_error =
            request::choice(fields, "onShardError", ProgramRequestError::OnShardError)?;
        let reducer = given(fields, "reducer");
        let mut parsed = request::read_with(String::new(), fields, limits, |plan| {
            let collect = Value::from_iter([("type", "collect")]);
            let (reducer, max_bytes) = match (has_items, units.map(Plan::Sharded).or(plan)) {
                // The storage quota limits these results, so there is no limit per job.
                (true, _) => (Some(reducer.unwrap_or(&collect)), u64::MAX),
                (false, Some(Plan::Sharded(_))) => (reducer, limits.max_collect_bytes),
                (false, Some(Plan::Single) | None) => return Ok(None),
            };
            Ok(Some(Reducer::read(reducer, max_bytes)?))
        })?;
        let is_sharded = matches!(parsed.plan, Some(Plan::Sharded(_)));
        if u8::from(has_items) + u8::from(units.is_some()) + u8::from(is_sharded) > 1 {
            return Err(ProgramRequestError::OnePlan);
        }
        parsed.plan = units.map(Plan::Sharded).or(parsed.plan);
        parsed.on_shard_error = on_shard_error.or(has_items.then_some(OnShardError::Record));
        // This route never downgrades a sharded job to a single run.
        parsed.allow_downgrade = Some(false);
        parsed.random = read_random(fields, parsed.random, has_items)?;
        let keeps_rows = parsed.reducer.as_ref().is_some_and(Reducer::keeps_rows);
        let redundancy = read_redundancy(fields)?;
        if redundancy.rule != CheckRule::None && parsed.random == Some(RandomMode::System) {
            return Err(ProgramRequestError::Unrepeatable);
        }
        let (memory_mb, features) = requires::read(given(fields, "requires"), language)?;
        Ok(Self {
            source,
            files: read_files(fields)?,
            packages,
            items,
            reuse: read_reuse(fields, items.is_some() && keeps_rows)?,
            language,
            command: command::read(fields, language, limits)?,
            name: read_name(fields)?,
            known: read_known(fields, redundancy)?,
            redundancy,
            session: read_session(fields)?,
            time_zone: read_time_zone(fields)?,
            locale: read_locale(fields)?,
            memory_mb,
            features,
            inline_items,
            parsed,
        })
    }

    /// Returns the hashes of all stored files that the request references.
    pub fn hashes(&self) -> BTreeSet<Digest32> {
        let program = match self.source {
            Source::Code(_) => None,
            Source::File(hash) => Some(hash),
        };
        let wheels = self.packages.iter().filter_map(|package| match package {
            Package::Stored(hash) => Some(*hash),
            Package::Named(_) => None,
        });
        let files = self.files.values().copied();
        let of_items = self
            .inline_items
            .iter()
            .flat_map(|it| files_of_items(&it.0));
        let ranges = self.reuse.as_ref().map(|(_, ranges)| *ranges);
        let single = program.into_iter().chain(ranges);
        files.chain(wheels).chain(single).chain(of_items).collect()
    }

    /// Builds the job from the request and the objects in `found`. `seed` is used if the request has none.
    pub fn into_program(
        self,
        found: Found,
        limits: &JobLimits,
        seed: u64,
    ) -> Result<Program, ProgramRequestError> {
        let mut parsed = self.parsed;
        let mut files = self.files;
        parsed.code = match self.source {
            Source::Code(code) => code,
            Source::File(hash) if self.language == Language::Wasm => {
                files.insert(PROGRAM_FILE.into(), hash);
                command::code_of(hash, &self.command)
            }
            Source::File(_) => found.code.unwrap_or_default(),
        };
        let wheels = found.packages.into_iter();
        files.extend(wheels.map(|(name, hash)| (format!("{WHEELS}{name}"), hash)));
        let data = self.items.zip(found.data);
        let data = data.map(|(dataset, (items, bytes))| Data {
            dataset,
            items,
            bytes,
        });
        let inline_count = self.inline_items.as_ref().map(InlineItems::count);
        if let Some(count) = data.map(|data| data.items).or(inline_count) {
            let sharding = Sharding::new(count, 1).expect("there are items, fewer than 2^53");
            parsed.plan = Some(Plan::Sharded(sharding));
        }
        let file = |(name, hash): (String, Digest32)| {
            let bytes = found.files.get(&hash).copied().unwrap_or_default();
            (name, JobFile { hash, bytes })
        };
        let run = request::with_defaults(parsed, limits, seed);
        let total = run.plan.total_shards();
        if let Some(beyond) = self.known.iter().find(|it| it.shard >= total) {
            let index = beyond.shard;
            return Err(ProgramRequestError::KnownIndex { index, total });
        }
        Ok(Program {
            run,
            language: self.language,
            data,
            files: files.into_iter().map(file).collect(),
            name: self.name,
            redundancy: self.redundancy,
            known: self.known,
            session: self.session,
            time_zone: self.time_zone,
            locale: self.locale,
            memory_mb: self.memory_mb,
            features: self.features,
            inline_items: self.inline_items,
        })
    }
}

fn reject_unknown(fields: &Fields) -> Result<(), ProgramRequestError> {
    let Some(name) = fields.keys().find(|name| !FIELDS.contains(&name.as_str())) else {
        return Ok(());
    };
    let name: String = name.chars().take(MAX_NAME).collect();
    Err(ProgramRequestError::UnknownField {
        nearest: request::nearest(&name, &FIELDS, 0.7),
        name,
    })
}

fn read_source(fields: &Fields, limits: &JobLimits) -> Result<Source, ProgramRequestError> {
    match (given(fields, "code"), given(fields, "program")) {
        (Some(_), None) => Ok(Source::Code(request::parse_code(fields, limits)?)),
        (None, Some(hash)) => Ok(Source::File(read_hash(hash, "program")?)),
        (Some(_), Some(_)) | (None, None) => Err(ProgramRequestError::OneProgram),
    }
}

fn read_hash(value: &Value, what: &str) -> Result<Digest32, ProgramRequestError> {
    let hash = value.as_str().and_then(|hash| hash.parse().ok());
    hash.ok_or_else(|| ProgramRequestError::Hash(what.to_owned()))
}

fn read_files(fields: &Fields) -> Result<BTreeMap<String, Digest32>, ProgramRequestError> {
    let Some(files) = given(fields, "files") else {
        return Ok(BTreeMap::new());
    };
    let files = files.as_object().filter(|files| files.len() <= MAX_FILES);
    let files = files.ok_or(ProgramRequestError::Files)?.iter();
    files
        .map(|(name, hash)| {
            if !is_file_name(name) {
                return Err(ProgramRequestError::FileName(name.clone()));
            }
            Ok((name.clone(), read_hash(hash, &format!("files['{name}']"))?))
        })
        .collect()
}

fn read_packages(fields: &Fields) -> Result<Vec<Package>, ProgramRequestError> {
    let Some(packages) = given(fields, "packages") else {
        return Ok(Vec::new());
    };
    let packages = packages.as_array().filter(|it| it.len() <= MAX_FILES);
    let packages = packages.ok_or(ProgramRequestError::Packages)?.iter();
    let package = |package: &Value| {
        let package = package.as_str().ok_or(ProgramRequestError::Packages)?;
        // The characters of a requirement such as `numpy>=2; os_name == 'posix'`, which the server parses.
        let is_name = |it: u8| it.is_ascii_alphanumeric() || b"._-<>=!~*+,;()[]'\" ".contains(&it);
        match package.parse() {
            Ok(hash) => Ok(Package::Stored(hash)),
            Err(_) if package.len() <= MAX_FILE_NAME && package.bytes().all(is_name) => {
                Ok(Package::Named(package.to_owned()))
            }
            Err(_) => Err(ProgramRequestError::Packages),
        }
    };
    packages.map(package).collect()
}

fn is_file_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/".contains(&byte);
    name.len() <= MAX_FILE_NAME
        && name.bytes().all(is_plain)
        && name.split('/').all(|part| !matches!(part, "" | "." | ".."))
}

/// Combines `random` with the flags `deterministic` and `seedByItem`.
fn read_random(
    fields: &Fields,
    random: Option<RandomMode>,
    has_items: bool,
) -> Result<Option<RandomMode>, ProgramRequestError> {
    let is_seeded = random != Some(RandomMode::System);
    let flag = |name, is_allowed: bool, error: ProgramRequestError| {
        let is_set = request::flag(fields, name, error.clone())? == Some(true);
        (is_allowed || !is_set).then_some(is_set).ok_or(error)
    };
    let is_deterministic = flag(
        "deterministic",
        is_seeded,
        ProgramRequestError::Deterministic,
    )?;
    let is_by_item = flag(
        "seedByItem",
        is_seeded && has_items,
        ProgramRequestError::SeedByItem,
    )?;
    Ok(match (is_deterministic, is_by_item) {
        (false, false) => random,
        (false, true) => Some(RandomMode::SeededByItem),
        (true, false) => Some(RandomMode::Deterministic),
        (true, true) => Some(RandomMode::DeterministicByItem),
    })
}

fn read_reuse(
    fields: &Fields,
    is_allowed: bool,
) -> Result<Option<(Vec<JobId>, Digest32)>, ProgramRequestError> {
    let read = |value: &Value| {
        let reuse: Reuse = serde_json::from_value(value.clone()).ok()?;
        let is_allowed = is_allowed && reuse.other_jobs.len() <= Reuse::MAX_OTHER_JOBS;
        let jobs = [reuse.job].into_iter().chain(reuse.other_jobs);
        let jobs = jobs.map(|it| it.parse().ok()).collect::<Option<_>>()?;
        is_allowed.then_some((jobs, reuse.ranges.parse().ok()?))
    };
    let reuse = given(fields, "reuse").map(|it| read(it).ok_or(ProgramRequestError::Reuse));
    reuse.transpose()
}

fn read_session(fields: &Fields) -> Result<Option<String>, ProgramRequestError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let is_valid =
        |name: &&str| (1..=MAX_SESSION).contains(&name.len()) && name.bytes().all(is_allowed);
    let read = |value: &Value| {
        value
            .as_str()
            .filter(is_valid)
            .map(str::to_owned)
            .ok_or(ProgramRequestError::Session)
    };
    given(fields, "session").map(read).transpose()
}

fn read_time_zone(fields: &Fields) -> Result<Option<String>, ProgramRequestError> {
    let read = |value: &Value| {
        let name = value.as_str().filter(|it| is_zone_name(it));
        name.map(str::to_owned).ok_or(ProgramRequestError::TimeZone)
    };
    given(fields, "timeZone").map(read).transpose()
}

fn read_locale(fields: &Fields) -> Result<Option<String>, ProgramRequestError> {
    let read = |value: &Value| {
        let tag = value.as_str().filter(|it| is_locale_tag(it));
        tag.map(str::to_owned).ok_or(ProgramRequestError::Locale)
    };
    given(fields, "locale").map(read).transpose()
}

fn read_items(fields: &Fields) -> Result<Option<DatasetId>, ProgramRequestError> {
    let items = given(fields, "items");
    items
        .map(|id| {
            id.as_str()
                .and_then(|id| id.parse().ok())
                .ok_or(ProgramRequestError::Items)
        })
        .transpose()
}

fn read_units(fields: &Fields) -> Result<Option<Sharding>, ProgramRequestError> {
    let number = |name| {
        let value = given(fields, name);
        let units = value.map(|units| {
            let units = units
                .as_u64()
                .filter(|units| (1..=MAX_SAFE_INTEGER).contains(units));
            units.ok_or(ProgramRequestError::Units(name))
        });
        units.transpose()
    };
    let (units, per_shard) = (number("units")?, number("unitsPerShard")?);
    let Some(units) = units else {
        return match per_shard {
            Some(_) => Err(ProgramRequestError::Units("units")),
            None => Ok(None),
        };
    };
    let per_shard = per_shard.unwrap_or_else(|| units.div_ceil(DEFAULT_SHARDS));
    Ok(Some(
        Sharding::new(units, per_shard).expect("both are positive safe integers"),
    ))
}

fn read_redundancy(fields: &Fields) -> Result<Redundancy, ProgramRequestError> {
    let name = request::choice(fields, "redundancy", ProgramRequestError::Redundancy)?;
    let name = match (name, given(fields, "verifyOn")) {
        (Some(RedundancyName::None), Some(_)) => return Err(ProgramRequestError::Unverified),
        (None, Some(_)) => RedundancyName::Adaptive,
        (name, _) => name.unwrap_or_default(),
    };
    let number = |name, otherwise| match given(fields, name) {
        None => Ok(None),
        Some(value) => value.as_f64().map(Some).ok_or(otherwise),
    };
    let quorum = number("quorum", ProgramRequestError::Quorum)?;
    let rate = number("checkRate", ProgramRequestError::CheckRate)?;
    let rule = match (name, quorum, rate) {
        (RedundancyName::None, None, None) => CheckRule::None,
        (RedundancyName::Quorum, equal, None) => match equal.unwrap_or(DEFAULT_QUORUM) {
            equal if (2.0..=5.0).contains(&equal) && equal.fract() == 0.0 => {
                CheckRule::Quorum(equal as u8)
            }
            _ => return Err(ProgramRequestError::Quorum),
        },
        (RedundancyName::Adaptive, None, None) => CheckRule::USUAL,
        (RedundancyName::Adaptive, None, Some(rate)) if (0.0..=1.0).contains(&rate) => {
            CheckRule::Adaptive((rate * 10_000.0) as u16)
        }
        (_, Some(_), _) => return Err(ProgramRequestError::Quorum),
        (_, None, Some(_)) => return Err(ProgramRequestError::CheckRate),
    };
    let digits = match number("tolerance", ProgramRequestError::Tolerance)? {
        None | Some(0.0) => 0,
        Some(tolerance) if (1e-15..=0.1).contains(&tolerance) => -tolerance.log10().round() as u8,
        Some(_) => return Err(ProgramRequestError::Tolerance),
    };
    Ok(Redundancy { rule, digits })
}

fn read_known(
    fields: &Fields,
    redundancy: Redundancy,
) -> Result<Vec<KnownResult>, ProgramRequestError> {
    let Some(rows) = given(fields, "knownResults") else {
        return Ok(Vec::new());
    };
    let rows = rows.as_array().filter(|rows| rows.len() <= MAX_KNOWN);
    let known = rows.ok_or(ProgramRequestError::Known)?.iter().map(|row| {
        Some(KnownResult {
            shard: row.get("index")?.as_u64()?,
            digest: redundancy.digest_of(row.get("value")?),
        })
    });
    let known: Vec<_> = known
        .collect::<Option<_>>()
        .ok_or(ProgramRequestError::Known)?;
    let shards: BTreeSet<u64> = known.iter().map(|it| it.shard).collect();
    if shards.len() < known.len() {
        return Err(ProgramRequestError::Known);
    }
    Ok(known)
}

fn read_name(fields: &Fields) -> Result<String, ProgramRequestError> {
    let Some(name) = given(fields, "name") else {
        return Ok(UNNAMED.to_owned());
    };
    let name = name
        .as_str()
        .filter(|name| name.chars().count() <= MAX_NAME);
    let name = name.ok_or(ProgramRequestError::Name)?;
    // Names are shown on one line, so drop control characters.
    let line: String = name.chars().filter(|char| !char.is_control()).collect();
    Ok(if line.trim().is_empty() {
        UNNAMED.to_owned()
    } else {
        line
    })
}

#[cfg(test)]
mod tests;
