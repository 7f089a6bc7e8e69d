//! The stored form of a job spec.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use shared::caption::JobPurpose;
use shared::group::GroupName;
use shared::ids::{DatasetId, Digest32};
use shared::job::{self, JobSpec};
use shared::reduce::Reducer;
use shared::{language, plan};

use crate::error::{Corrupt, corrupt};

#[derive(Serialize, Deserialize)]
pub(super) enum SpecRecord {
    Add { a: i64, b: i64 },
    Script(Box<Run>),
    Program(Box<Program>),
}

#[derive(Serialize, Deserialize)]
pub(super) struct Run {
    code: String,
    args: String,
    timeout_ms: u64,
    sharding: Option<Sharding>,
    reducer: Option<Reducer>,
    seed: u64,
    random: RandomMode,
    allow_downgrade: bool,
    policy: Option<Policy>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group: Option<GroupName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    verify_on: Option<GroupName>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    private: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    purpose: Option<JobPurpose>,
}

#[derive(Serialize, Deserialize)]
struct Sharding {
    total_units: u64,
    units_per_shard: u64,
}

#[derive(Serialize, Deserialize)]
struct Policy {
    priority: u8,
    on_shard_error: OnShardError,
    speculation: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    max_failures: Option<u64>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Program {
    run: Run,
    language: Language,
    data: Option<Data>,
    files: BTreeMap<String, File>,
    name: String,
    check: CheckRule,
    check_digits: u8,
    known: Vec<KnownResult>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    session: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    time_zone: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    locale: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    memory_mb: Option<u32>,
    /// Bit 0 is the GPU, followed by the WebAssembly features in their order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    features: Option<u16>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    inline_items: Option<String>,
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
struct KnownResult {
    shard: u64,
    #[serde(with = "serde_bytes")]
    digest: [u8; 16],
}

/// Declares the stored counterpart of an enum, with conversions in both directions.
macro_rules! stored_enum {
    ($module:ident::$name:ident: $($variant:ident $(($value:ident: $type:ty))?),+) => {
        #[derive(Serialize, Deserialize)]
        enum $name {
            $($variant $(($type))?),+
        }

        impl From<$module::$name> for $name {
            fn from(value: $module::$name) -> Self {
                match value {
                    $($module::$name::$variant $(($value))? => Self::$variant $(($value))?),+
                }
            }
        }

        impl From<$name> for $module::$name {
            fn from(value: $name) -> Self {
                match value {
                    $($name::$variant $(($value))? => Self::$variant $(($value))?),+
                }
            }
        }
    };
}

stored_enum!(language::Language: Javascript, Python, Wasm);
stored_enum!(plan::RandomMode: Seeded, System, Deterministic, SeededByItem, DeterministicByItem);
stored_enum!(job::OnShardError: Fold, Fail, Skip, Record);
stored_enum!(job::CheckRule: None, Quorum(devices: u8), Adaptive(rate: u16));

impl From<&JobSpec> for SpecRecord {
    fn from(spec: &JobSpec) -> Self {
        match spec {
            &JobSpec::Add(job::Operands { a, b }) => Self::Add { a, b },
            JobSpec::RunJs(run) => Self::Script(Box::new(Run::from(&**run))),
            JobSpec::Program(program) => Self::Program(Box::new(Program::from(&**program))),
        }
    }
}

impl TryFrom<SpecRecord> for JobSpec {
    type Error = Corrupt;

    fn try_from(record: SpecRecord) -> Result<Self, Corrupt> {
        Ok(match record {
            SpecRecord::Add { a, b } => Self::Add(job::Operands { a, b }),
            SpecRecord::Script(run) => Self::RunJs(Box::new((*run).try_into()?)),
            SpecRecord::Program(program) => Self::Program(Box::new((*program).try_into()?)),
        })
    }
}

impl From<&job::RunJs> for Run {
    fn from(run: &job::RunJs) -> Self {
        Self {
            code: run.code.as_str().into(),
            args: run.args.as_str().into(),
            timeout_ms: run.timeout_ms,
            sharding: run.sharding().map(|sharding| Sharding {
                total_units: sharding.total_units(),
                units_per_shard: sharding.units_per_shard(),
            }),
            reducer: run.reducer.clone(),
            seed: run.seed,
            random: run.random.into(),
            allow_downgrade: run.allow_downgrade,
            policy: Some(Policy {
                priority: run.policy.priority.weight(),
                on_shard_error: run.policy.on_shard_error.into(),
                speculation: run.policy.speculation,
                max_failures: run.policy.max_failures,
            }),
            group: run.access.group.clone(),
            verify_on: run.access.verify_on.clone(),
            private: run.access.is_private,
            purpose: run.purpose.clone(),
        }
    }
}

impl TryFrom<Run> for job::RunJs {
    type Error = Corrupt;

    fn try_from(run: Run) -> Result<Self, Corrupt> {
        let plan = match run.sharding {
            None => plan::Plan::Single,
            Some(it) => plan::Plan::Sharded(
                plan::Sharding::new(it.total_units, it.units_per_shard).map_err(corrupt)?,
            ),
        };
        let policy = match run.policy {
            None => job::Policy::default(),
            Some(it) => job::Policy {
                priority: job::Priority::new(it.priority)
                    .ok_or_else(|| corrupt(format!("invalid priority {}", it.priority)))?,
                on_shard_error: it.on_shard_error.into(),
                speculation: it.speculation,
                max_failures: it.max_failures,
            },
        };
        Ok(Self {
            code: run.code.into(),
            args: run.args.into(),
            timeout_ms: run.timeout_ms,
            plan,
            reducer: run.reducer,
            seed: run.seed,
            random: run.random.into(),
            allow_downgrade: run.allow_downgrade,
            policy,
            purpose: run.purpose,
            access: job::Access {
                group: run.group,
                verify_on: run.verify_on,
                is_private: run.private,
            },
        })
    }
}

impl From<&job::Program> for Program {
    fn from(program: &job::Program) -> Self {
        let files = program.files.iter().map(|(name, file)| {
            let (hash, bytes) = (*file.hash.as_bytes(), file.bytes);
            (name.clone(), File { hash, bytes })
        });
        let known = program.known.iter().map(|known| KnownResult {
            shard: known.shard,
            digest: known.digest,
        });
        Self {
            run: Run::from(&program.run),
            language: program.language.into(),
            data: program.data.map(|data| Data {
                dataset: *data.dataset.as_bytes(),
                items: data.items,
                bytes: data.bytes,
            }),
            files: files.collect(),
            name: program.name.clone(),
            check: program.redundancy.rule.into(),
            check_digits: program.redundancy.digits,
            known: known.collect(),
            session: program.session.clone(),
            time_zone: program.time_zone.clone(),
            locale: program.locale.clone(),
            memory_mb: program.memory_mb,
            features: Some(program.features.0).filter(|bits| *bits != 0),
            inline_items: program.inline_items.as_ref().map(|it| it.0.as_str().into()),
        }
    }
}

impl TryFrom<Program> for job::Program {
    type Error = Corrupt;

    fn try_from(program: Program) -> Result<Self, Corrupt> {
        let files = program.files.into_iter().map(|(name, file)| {
            let (hash, bytes) = (Digest32::from_bytes(file.hash), file.bytes);
            (name, job::JobFile { hash, bytes })
        });
        let known = program.known.iter().map(|known| job::KnownResult {
            shard: known.shard,
            digest: known.digest,
        });
        Ok(Self {
            run: program.run.try_into()?,
            language: program.language.into(),
            data: program.data.map(|data| job::Data {
                dataset: DatasetId::from_bytes(data.dataset),
                items: data.items,
                bytes: data.bytes,
            }),
            files: files.collect(),
            name: program.name,
            redundancy: job::Redundancy {
                rule: program.check.into(),
                digits: program.check_digits,
            },
            known: known.collect(),
            session: program.session,
            time_zone: program.time_zone,
            locale: program.locale,
            memory_mb: program.memory_mb,
            features: shared::features::FeatureSet(program.features.unwrap_or(0)),
            inline_items: program.inline_items.map(|it| job::InlineItems(it.into())),
        })
    }
}
