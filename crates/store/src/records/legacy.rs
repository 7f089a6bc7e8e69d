//! Frozen record types of format versions 1 and 2, which are positional postcard.
//!
//! Never edit these types. Field order is the old format; field names are those of version 3 when it was introduced,
//! and the parent module converts by name. Fields that a release appended to a record are read if bytes remain.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::error::{Corrupt, corrupt};

/// Reads consecutive postcard values.
struct Reader<'a>(&'a [u8]);

impl Reader<'_> {
    fn read<T: DeserializeOwned>(&mut self) -> Result<T, Corrupt> {
        let (value, rest) = postcard::take_from_bytes(self.0).map_err(corrupt)?;
        self.0 = rest;
        Ok(value)
    }

    /// Reads a trailing value that earlier releases did not write.
    fn optional<T: DeserializeOwned>(&mut self) -> Result<Option<T>, Corrupt> {
        (!self.0.is_empty()).then(|| self.read()).transpose()
    }
}

pub(super) fn spec(version: u8, body: &[u8]) -> Result<impl Serialize, Corrupt> {
    let mut reader = Reader(body);
    let read_run = |reader: &mut Reader<'_>| {
        let mut run: Run = reader.read()?;
        run.policy = (version >= 2).then(|| reader.read()).transpose()?;
        Ok::<_, Corrupt>(run)
    };
    Ok(match reader.read::<u32>()? {
        0 => Spec::Add {
            a: reader.read()?,
            b: reader.read()?,
        },
        1 => Spec::Script(Box::new(read_run(&mut reader)?)),
        2 => Spec::Program(Box::new(Program {
            run: read_run(&mut reader)?,
            language: reader.read()?,
            data: reader.read()?,
            files: reader.read()?,
            name: reader.read()?,
            check: reader.optional()?.unwrap_or(CheckRule::None),
            check_digits: reader.optional()?.unwrap_or(0),
            known: reader.optional()?.unwrap_or_default(),
        })),
        kind => return Err(corrupt(format!("unknown job kind {kind}"))),
    })
}

/// Decodes a result from `body`, which starts after the status byte.
pub(super) fn result(body: &[u8]) -> Result<impl Serialize, Corrupt> {
    let mut reader = Reader(body);
    let mut result: ShardResult = reader.read()?;
    if let Some(details) = &mut result.details {
        details.attempts = reader.optional()?.unwrap_or(0);
    }
    Ok(result)
}

pub(super) fn state(body: &[u8]) -> Result<impl Serialize, Corrupt> {
    Reader(body).read::<State>()
}

#[derive(Serialize)]
enum Spec {
    Add { a: i64, b: i64 },
    Script(Box<Run>),
    Program(Box<Program>),
}

#[derive(Serialize, Deserialize)]
struct Run {
    code: String,
    args: String,
    timeout_ms: u64,
    sharding: Option<Sharding>,
    reducer: Option<Reducer>,
    seed: u64,
    random: RandomMode,
    allow_downgrade: bool,
    #[serde(skip_deserializing)]
    policy: Option<Policy>,
}

#[derive(Serialize, Deserialize)]
struct Sharding {
    total_units: u64,
    units_per_shard: u64,
}

#[derive(Serialize, Deserialize)]
enum RandomMode {
    Seeded,
    System,
    Deterministic,
}

#[derive(Serialize, Deserialize)]
struct Policy {
    priority: u8,
    on_shard_error: OnShardError,
    speculation: bool,
}

#[derive(Serialize, Deserialize)]
enum OnShardError {
    Fold,
    Fail,
    Skip,
    Record,
}

#[derive(Serialize)]
struct Program {
    run: Run,
    language: Language,
    data: Option<Data>,
    files: BTreeMap<String, File>,
    name: String,
    check: CheckRule,
    check_digits: u8,
    known: Vec<KnownResult>,
}

#[derive(Serialize, Deserialize)]
enum Language {
    Javascript,
    Python,
    Wasm,
}

#[derive(Serialize, Deserialize)]
struct Data {
    #[serde(with = "serde_bytes")]
    dataset: [u8; 16],
    items: u64,
    bytes: u64,
}

#[derive(Serialize, Deserialize)]
struct File {
    #[serde(with = "serde_bytes")]
    hash: [u8; 32],
    bytes: u64,
}

#[derive(Serialize, Deserialize)]
enum CheckRule {
    None,
    Quorum(u8),
    Adaptive(u16),
}

#[derive(Serialize, Deserialize)]
struct KnownResult {
    shard: u64,
    #[serde(serialize_with = "serde_bytes::serialize")]
    digest: [u8; 16],
}

#[derive(Serialize, Deserialize)]
enum Reducer {
    Sum {
        names: Vec<String>,
        all: bool,
    },
    Min {
        field: String,
    },
    Max {
        field: String,
    },
    Collect {
        max_bytes: u64,
    },
    Mean {
        names: Vec<String>,
        all: bool,
    },
    Count(()),
    Histogram {
        field: String,
        from: f64,
        to: f64,
        bins: u32,
    },
}

#[derive(Serialize, Deserialize)]
struct ShardResult {
    #[serde(rename = "t")]
    duration_us: u64,
    #[serde(rename = "v")]
    value: Option<String>,
    details: Option<Details>,
}

#[derive(Serialize, Deserialize)]
struct Details {
    return_type: Option<String>,
    error: Option<Error>,
    notes: Vec<String>,
    logs: Vec<String>,
    dropped_logs: u32,
    #[serde(skip_deserializing)]
    attempts: u32,
}

#[derive(Serialize, Deserialize)]
struct Error {
    message: String,
    stack: Option<String>,
}

#[derive(Serialize, Deserialize)]
enum State {
    Nothing,
    Sums(Totals<ExactSum>),
    Extreme(f64),
    Collected(u64),
    Means(Totals<Average>),
    Counted(u64),
    Bins {
        counts: Vec<u64>,
        below: u64,
        above: u64,
    },
}

#[derive(Serialize, Deserialize)]
struct Totals<T> {
    named: Vec<T>,
    extras: BTreeMap<String, T>,
}

#[derive(Serialize, Deserialize)]
struct Average {
    sum: ExactSum,
    count: u64,
}

#[derive(Serialize, Deserialize)]
struct ExactSum {
    integer: i128,
    wide: Option<Wide>,
}

#[derive(Serialize, Deserialize)]
struct Wide {
    first: u16,
    #[serde(with = "serde_bytes")]
    bytes: Vec<u8>,
}
