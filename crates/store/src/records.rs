//! Binary formats of stored job specs, results and reducer states.
//!
//! A record is a version byte followed by CBOR with named fields. Specs and results are converted to types that only
//! this module uses, so a change to a protocol or API type never changes what is stored.
//!
//! To add a field, give it `#[serde(default)]` and omit it while it has that default. Unknown fields are ignored, so a
//! field that older releases must not ignore also needs a new schema version in both databases. So does a new variant
//! of an enum, which they cannot read.

// CBOR is a standard that stores the 128-bit integers of exact sums compactly. Only the newest format is written:
// writing two would allow a rolling upgrade, but keep the old encoder alive.

mod legacy;
mod result;
mod spec;

use serde::Serialize;
use serde::de::DeserializeOwned;
use shared::job::JobSpec;
use shared::reduce::ReducerState;
use shared::wire::ShardResult;

use crate::error::{Corrupt, corrupt};
use result::ResultRecord;
use spec::SpecRecord;

/// Versions 1 and 2 are in [`legacy`].
const VERSION: u8 = 3;

pub(crate) fn encode_spec(spec: &JobSpec) -> Vec<u8> {
    to_cbor(vec![VERSION], &SpecRecord::from(spec))
}

pub(crate) fn decode_spec(bytes: &[u8]) -> Result<JobSpec, Corrupt> {
    let record: SpecRecord = match bytes {
        [VERSION, body @ ..] => from_cbor(body)?,
        [version @ (1 | 2), body @ ..] => upgrade(&legacy::spec(*version, body)?)?,
        _ => return Err(unknown_version("job", bytes)),
    };
    record.try_into()
}

/// In every version the second byte is the status, 0 for success. SQL relies on that to find failed shards.
pub(crate) fn encode_result(result: &ShardResult) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(result.row_bytes() as usize);
    bytes.extend([VERSION, result::status_code(result.status)]);
    to_cbor(bytes, &ResultRecord::from(result))
}

pub(crate) fn decode_result(bytes: &[u8]) -> Result<ShardResult, Corrupt> {
    match bytes {
        [VERSION, status, body @ ..] => from_cbor::<ResultRecord>(body)?.into_result(*status),
        [1, status, body @ ..] => {
            upgrade::<ResultRecord>(&legacy::result(body)?)?.into_result(*status)
        }
        _ => Err(unknown_version("result", bytes)),
    }
}

/// Reducers and their states are opaque and never sent to workers or clients in this form, so they serialise themselves.
pub(crate) fn encode_state(state: &ReducerState) -> Vec<u8> {
    to_cbor(vec![VERSION], state)
}

pub(crate) fn decode_state(bytes: &[u8]) -> Result<ReducerState, Corrupt> {
    match bytes {
        [VERSION, body @ ..] => from_cbor(body),
        [1, body @ ..] => upgrade(&legacy::state(body)?),
        _ => Err(unknown_version("reducer state", bytes)),
    }
}

fn to_cbor(mut bytes: Vec<u8>, value: &impl Serialize) -> Vec<u8> {
    ciborium::into_writer(value, &mut bytes).expect("records are serialisable");
    bytes
}

fn from_cbor<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Corrupt> {
    ciborium::from_reader(bytes).map_err(corrupt)
}

/// Converts a legacy record by field name, exactly as if it had been written in version 3.
fn upgrade<T: DeserializeOwned>(legacy: &impl Serialize) -> Result<T, Corrupt> {
    from_cbor(&to_cbor(Vec::new(), legacy))
}

fn unknown_version(kind: &str, bytes: &[u8]) -> Corrupt {
    let header = &bytes[..bytes.len().min(2)];
    corrupt(format!("stored {kind} has an unknown header {header:?}"))
}

#[cfg(test)]
mod tests;
