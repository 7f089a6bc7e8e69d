//! Validation of request bodies into [`JobSpec`]s: first parsing, then interpretation for this server.
//!
//! A `null` field counts as absent, except `args`, where it is a value. Unknown fields are ignored. Fields
//! that ask for an unsupported feature are rejected, or the client would assume that it was applied.

use serde::de::value::StrDeserializer;
use serde::de::{DeserializeOwned, IntoDeserializer};
use serde_json::{Map, Value};
use shared::caption::JobPurpose;
use shared::job::{Access, Operands, Policy, Priority, RunJs};
use shared::limits::MAX_ADD_OPERAND;
use shared::plan::{Plan, RandomMode, Sharding};
use shared::reduce::Reducer;
use shared::task::JobSpec;

use super::access::{self, AccessError};
use super::error::JobRequestError;
use super::number;
use crate::submit::{Args, ExecutionModel, RunJsRequest};

/// The fields of a JSON object.
pub(super) type Fields = Map<String, Value>;

/// The operator's limits for scripts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JobLimits {
    /// `CUSTOM_JOB_MAX_CODE_BYTES`.
    pub max_code_bytes: usize,
    /// Maximum size of the args as compact JSON (`CUSTOM_JOB_MAX_ARGS_BYTES`).
    pub max_args_bytes: usize,
    /// Time limit for requests that set none (`CUSTOM_JOB_DEFAULT_TIMEOUT_MS`).
    pub default_timeout_ms: u64,
    /// Maximum size of the rows that a `collect` job keeps (`JOB_MAX_COLLECT_BYTES`).
    pub max_collect_bytes: u64,
}

/// Reads the body of `POST /api/jobs`.
pub fn parse_add(body: &Value) -> Result<JobSpec, JobRequestError> {
    let fields = body.as_object().ok_or(JobRequestError::AddNotAnObject)?;
    if access::read(fields)? != Access::default() {
        return Err(AccessError::Route("A group or private job").into());
    }
    let operand = |name| match fields.get(name) {
        Some(Value::Number(number)) => number::from_number(number)
            .filter(|operand| operand.abs() <= MAX_ADD_OPERAND)
            .ok_or(JobRequestError::AddOperands),
        _ => Err(JobRequestError::AddOperands),
    };
    Ok(JobSpec::Add(Operands {
        a: operand("a")?,
        b: operand("b")?,
    }))
}

/// Reads the body of `POST /api/jobs/run-js`. `seed` is used where the request has none.
pub fn parse_run_js(
    body: &Value,
    limits: &JobLimits,
    seed: u64,
) -> Result<JobSpec, JobRequestError> {
    let fields = body.as_object().ok_or(JobRequestError::NotAnObject)?;
    let parsed = read(fields, limits)?;
    if parsed.access.verify_on.is_some() {
        return Err(AccessError::Route("verifyOn").into());
    }
    Ok(JobSpec::RunJs(Box::new(with_defaults(
        parsed, limits, seed,
    ))))
}

/// Parses the request's fields.
fn read(fields: &Fields, limits: &JobLimits) -> Result<RunJsRequest<Reducer>, JobRequestError> {
    let code = parse_code(fields, limits)?;
    read_with(code, fields, limits, |plan| {
        let reducer = match plan {
            None | Some(Plan::Single) => None,
            Some(Plan::Sharded(_)) => {
                let reducer = given(fields, "reducer");
                Some(Reducer::read(reducer, limits.max_collect_bytes)?)
            }
        };
        reject_unsupported(fields)?;
        Ok(reducer)
    })
}

/// Parses the fields other than the code. With several errors, the first in the order of these lines is
/// reported.
pub(super) fn read_with(
    code: String,
    fields: &Fields,
    limits: &JobLimits,
    reducer: impl FnOnce(Option<Plan>) -> Result<Option<Reducer>, JobRequestError>,
) -> Result<RunJsRequest<Reducer>, JobRequestError> {
    let args = parse_args(fields, limits)?;
    let timeout_ms = parse_timeout(fields)?;
    let plan = parse_plan(fields)?;
    let reducer = reducer(plan)?;
    Ok(RunJsRequest {
        code,
        args,
        timeout_ms,
        plan,
        reducer,
        seed: parse_seed(fields)?,
        random: parse_random(fields)?,
        allow_downgrade: flag(fields, "allowDowngrade", JobRequestError::AllowDowngrade)?,
        priority: parse_priority(fields)?,
        on_shard_error: choice(fields, "onShardError", JobRequestError::OnShardError)?,
        speculation: flag(fields, "speculation", JobRequestError::Speculation)?,
        max_failures: parse_max_failures(fields)?,
        access: access::read(fields)?,
        purpose: given(fields, "purpose").map_or(Ok(None), JobPurpose::from_json)?,
    })
}

/// Applies defaults to a parsed request.
pub(super) fn with_defaults(
    parsed: RunJsRequest<Reducer>,
    limits: &JobLimits,
    default_seed: u64,
) -> RunJs {
    let RunJsRequest {
        code,
        args,
        timeout_ms,
        plan,
        reducer,
        allow_downgrade,
        seed,
        random,
        priority,
        on_shard_error,
        speculation,
        max_failures,
        access,
        purpose,
    } = parsed;
    let defaults = Policy::default();
    let plan = plan.unwrap_or(Plan::Single);
    RunJs {
        code: code.into(),
        args: args.map_or_else(|| "{}".into(), |args| String::from(args).into()),
        timeout_ms: timeout_ms.unwrap_or(limits.default_timeout_ms),
        plan,
        reducer,
        seed: seed.unwrap_or(default_seed),
        random: random.unwrap_or_default(),
        allow_downgrade: plan == Plan::Single || allow_downgrade.unwrap_or(true),
        policy: Policy {
            priority: priority.unwrap_or(defaults.priority),
            on_shard_error: on_shard_error.unwrap_or(defaults.on_shard_error),
            speculation: speculation.unwrap_or(defaults.speculation),
            max_failures,
        },
        access,
        purpose,
    }
}

/// Returns a field that is present and not `null`.
pub(super) fn given<'a>(fields: &'a Fields, name: &str) -> Option<&'a Value> {
    fields.get(name).filter(|value| !value.is_null())
}

pub(super) fn parse_code(fields: &Fields, limits: &JobLimits) -> Result<String, JobRequestError> {
    let code = fields
        .get("code")
        .and_then(Value::as_str)
        .filter(|code| !code.is_empty())
        .ok_or(JobRequestError::CodeMissing)?;
    let max = limits.max_code_bytes;
    if code.len() > max {
        return Err(JobRequestError::CodeTooLong { max });
    }
    Ok(code.to_owned())
}

fn parse_args(fields: &Fields, limits: &JobLimits) -> Result<Option<Args>, JobRequestError> {
    let args = fields.get("args").map(Args::from);
    let max = limits.max_args_bytes;
    match &args {
        Some(args) if args.text().len() > max => Err(JobRequestError::ArgsTooLong { max }),
        Some(_) | None => Ok(args),
    }
}

fn parse_timeout(fields: &Fields) -> Result<Option<u64>, JobRequestError> {
    let Some(timeout) = given(fields, "timeoutMs") else {
        return Ok(None);
    };
    let timeout = number::from_number_or_text(timeout).ok_or(JobRequestError::TimeoutNotInteger)?;
    u64::try_from(timeout)
        .map(Some)
        .map_err(|_| JobRequestError::TimeoutNegative)
}

fn parse_plan(fields: &Fields) -> Result<Option<Plan>, JobRequestError> {
    let model = choice(fields, "executionModel", JobRequestError::ExecutionModel)?;
    Ok(match model {
        None => None,
        Some(ExecutionModel::Single) => Some(Plan::Single),
        Some(ExecutionModel::Sharded) => {
            Some(Plan::Sharded(parse_sharding(given(fields, "shardConfig"))?))
        }
    })
}

fn parse_sharding(config: Option<&Value>) -> Result<Sharding, JobRequestError> {
    let config = config
        .and_then(Value::as_object)
        .ok_or(JobRequestError::ShardConfigMissing)?;
    let units = |name| {
        config
            .get(name)
            .and_then(number::from_number_or_text)
            .and_then(|units| u64::try_from(units).ok())
            .filter(|&units| units > 0)
            .ok_or(JobRequestError::ShardConfig(name))
    };
    let total_units = units("totalUnits")?;
    let units_per_shard = units("unitsPerShard")?;
    Ok(Sharding::new(total_units, units_per_shard)
        .expect("both numbers are positive safe integers"))
}

fn parse_seed(fields: &Fields) -> Result<Option<u64>, JobRequestError> {
    let seed = match given(fields, "seed") {
        None => return Ok(None),
        Some(Value::Number(number)) => {
            number::from_number(number).and_then(|seed| u64::try_from(seed).ok())
        }
        Some(Value::String(text)) if text.bytes().all(|byte| byte.is_ascii_digit()) => {
            text.parse().ok()
        }
        Some(_) => None,
    };
    seed.map(Some).ok_or(JobRequestError::Seed)
}

fn parse_random(fields: &Fields) -> Result<Option<RandomMode>, JobRequestError> {
    match choice(fields, "random", JobRequestError::Random)? {
        random @ (None | Some(RandomMode::Seeded | RandomMode::System)) => Ok(random),
        // The other modes are requested with fields of their own.
        Some(_) => Err(JobRequestError::Random),
    }
}

fn parse_priority(fields: &Fields) -> Result<Option<Priority>, JobRequestError> {
    let Some(value) = given(fields, "priority") else {
        return Ok(None);
    };
    let weight = value.as_number().and_then(number::from_number);
    weight
        .and_then(|weight| Priority::new(u8::try_from(weight).ok()?))
        .map(Some)
        .ok_or(JobRequestError::Priority)
}

fn parse_max_failures(fields: &Fields) -> Result<Option<u64>, JobRequestError> {
    let Some(value) = given(fields, "maxFailures") else {
        return Ok(None);
    };
    let count = value
        .as_number()
        .and_then(number::from_number)
        .filter(|count| *count > 0);
    count
        .map(|count| Some(count.unsigned_abs()))
        .ok_or(JobRequestError::MaxFailures)
}

pub(super) fn flag<E>(fields: &Fields, name: &str, otherwise: E) -> Result<Option<bool>, E> {
    let value = given(fields, name);
    value
        .map(|value| value.as_bool().ok_or(otherwise))
        .transpose()
}

/// Parses a field as a variant name of the enum `T`, ignoring case.
pub(super) fn choice<T: DeserializeOwned, E>(
    fields: &Fields,
    name: &str,
    otherwise: E,
) -> Result<Option<T>, E> {
    let Some(value) = given(fields, name) else {
        return Ok(None);
    };
    let chosen = value.as_str().and_then(|text| {
        let text = text.to_ascii_lowercase();
        let names: StrDeserializer<'_, serde::de::value::Error> = text.as_str().into_deserializer();
        T::deserialize(names).ok()
    });
    chosen.map(Some).ok_or(otherwise)
}

type IsDefault = fn(&Value) -> bool;

/// Fields that only `POST /api/jobs/run` supports, each with a test for its default value.
const UNSUPPORTED: [(&str, IsDefault); 2] = [
    ("redundancy", |value| is_text(value, "none")),
    ("tolerance", |value| value.as_f64() == Some(0.0)),
];

fn is_text(value: &Value, text: &str) -> bool {
    value
        .as_str()
        .is_some_and(|given| given.eq_ignore_ascii_case(text))
}

/// Returns the field most similar to `name`, if its similarity is at least `likeness`; 1 is identical.
pub(super) fn nearest(
    name: &str,
    fields: &[&'static str],
    min_similarity: f64,
) -> Option<&'static str> {
    let scored = fields
        .iter()
        .map(|field| (strsim::jaro_winkler(field, name), *field));
    let best = scored.max_by(|(one, _), (other, _)| one.total_cmp(other));
    best.filter(|(score, _)| *score > min_similarity)
        .map(|(_, field)| field)
}

fn reject_unsupported(fields: &Fields) -> Result<(), JobRequestError> {
    let unsupported = UNSUPPORTED
        .iter()
        .find(|(name, is_default)| given(fields, name).is_some_and(|value| !is_default(value)));
    match unsupported {
        Some((name, _)) => Err(JobRequestError::NotSupported(name)),
        None => Ok(()),
    }
}
