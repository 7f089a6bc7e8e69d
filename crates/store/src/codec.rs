//! Values in columns: a version byte, then postcard.
//!
//! A type that changes gets another version, and `decode` goes on reading the earlier ones.

use serde::Serialize;
use serde::de::DeserializeOwned;
use shared::job::{JobSpec, KnownResult, Policy, Redundancy};
use shared::wire::ShardResult;

/// A stored value is not what was written.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Damaged(Box<dyn std::error::Error + Send + Sync>);

/// The error for a column that does not hold what it should.
pub(super) fn damaged(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Damaged {
    Damaged(cause.into())
}

const VERSION: u8 = 1;

/// From this version on, the encoding of a script ends with its policy.
const SPEC_VERSION: u8 = 2;

pub(super) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_extend(value, vec![VERSION]).expect("stored values have no unserialisable part")
}

/// Reads a value that `encode` wrote.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Damaged> {
    match bytes.split_first() {
        Some((&VERSION, rest)) => postcard::from_bytes(rest).map_err(damaged),
        Some(_) | None => Err(damaged("unknown version of a stored value")),
    }
}

/// What a shard returned, then how often it was tried where that was counted.
pub(super) fn encode_row(result: &ShardResult) -> Vec<u8> {
    let encoded = encode(result);
    match result
        .details
        .as_ref()
        .map_or(0, |details| details.attempts)
    {
        0 => encoded,
        attempts => postcard::to_extend(&attempts, encoded).expect("a number can be written"),
    }
}

/// Reads a row that `encode_row` wrote, or `encode` before there were attempts.
pub(super) fn decode_row(bytes: &[u8]) -> Result<ShardResult, Damaged> {
    let Some((&VERSION, rest)) = bytes.split_first() else {
        return Err(damaged("unknown version of a stored result"));
    };
    let (mut result, rest): (ShardResult, _) = postcard::take_from_bytes(rest).map_err(damaged)?;
    if !rest.is_empty()
        && let Some(details) = &mut result.details
    {
        details.attempts = postcard::from_bytes(rest).map_err(damaged)?;
    }
    Ok(result)
}

pub(super) fn encode_spec(spec: &JobSpec) -> Vec<u8> {
    postcard::to_extend(spec, vec![SPEC_VERSION]).expect("a spec has no unserialisable part")
}

/// Reads a spec of any version.
pub(super) fn decode_spec(bytes: &[u8]) -> Result<JobSpec, Damaged> {
    match bytes.split_first() {
        Some((&SPEC_VERSION, rest)) => {
            // Programs of before their answers were compared end without what is said of that, or without known results;
            // others are read to their own end.
            let nothing = (Redundancy::default(), Vec::<KnownResult>::new());
            let whole = postcard::to_extend(&nothing, rest.to_vec());
            postcard::from_bytes(&whole.map_err(damaged)?).map_err(damaged)
        }
        Some((&VERSION, rest)) => {
            let with_policy = postcard::to_extend(&Policy::default(), rest.to_vec());
            postcard::from_bytes(&with_policy.map_err(damaged)?).map_err(damaged)
        }
        Some(_) | None => Err(damaged("unknown version of a stored job")),
    }
}

#[cfg(test)]
mod tests {
    use shared::api::Language;
    use shared::job::{JobLimits, Program, parse_add, parse_run_js};

    use shared::wire::ResultStatus;

    use super::*;

    #[test]
    fn a_row_keeps_how_often_a_shard_was_tried() {
        let mut result = ShardResult::failed(ResultStatus::Threw, 1, "no".into());
        assert_eq!(decode_row(&encode(&result)).unwrap(), result);
        result.details.as_mut().unwrap().attempts = 300;
        assert_eq!(decode_row(&encode_row(&result)).unwrap(), result);
        assert_eq!(encode_row(&result)[..2], encode(&result)[..2]);
    }

    #[test]
    fn a_spec_of_before_policies_has_the_usual_one() {
        let limits = JobLimits {
            max_code_bytes: 100,
            max_args_bytes: 100,
            default_timeout_ms: 5,
            max_collect_bytes: 1,
        };
        let script = serde_json::json!({"code": "return 1"});
        let script = parse_run_js(&script, &limits, 7).unwrap();
        // What the first version wrote of the same script: tag, code, args, time limit, plan, no
        // reducer, seed, random, downgrade.
        let old = b"\x01\x01\x08return 1\x02{}\x05\x00\x00\x07\x00\x01";
        assert_eq!(decode_spec(old).unwrap(), script);
        assert_eq!(decode_spec(&encode_spec(&script)).unwrap(), script);

        let JobSpec::RunJs(run) = &script else {
            panic!("a script");
        };
        let program = JobSpec::Program(Box::new(Program {
            run: (**run).clone(),
            language: Language::Python,
            data: None,
            files: Default::default(),
            name: "a.py".into(),
            redundancy: Redundancy::default(),
            known: Vec::new(),
        }));
        let encoded = encode_spec(&program);
        // Rule and digits are a byte each, and so is the length of a list.
        for missing in [0, 1, 3] {
            let of_before = &encoded[..encoded.len() - missing];
            assert_eq!(decode_spec(of_before).unwrap(), program);
        }

        let add = parse_add(&serde_json::json!({"a": 2, "b": -1})).unwrap();
        assert_eq!(decode_spec(b"\x01\x00\x04\x01").unwrap(), add);
        assert_eq!(decode_spec(&encode_spec(&add)).unwrap(), add);
    }
}
