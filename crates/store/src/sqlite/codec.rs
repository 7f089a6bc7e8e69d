//! Values in columns, as SQLite's errors tell of them. Not here: the values (`store::codec`).

use rusqlite::Error;
use rusqlite::types::Type;
use serde::de::DeserializeOwned;
use shared::job::JobSpec;
use shared::wire::ShardResult;

use crate::codec;
use crate::codec::Damaged;

pub(super) use crate::codec::{encode, encode_row, encode_spec};

impl From<Damaged> for Error {
    fn from(damaged: Damaged) -> Self {
        Self::FromSqlConversionFailure(0, Type::Blob, damaged.into())
    }
}

/// The error for a column that does not hold what it should.
pub(super) fn damaged(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    codec::damaged(cause).into()
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> rusqlite::Result<T> {
    Ok(codec::decode(bytes)?)
}

pub(super) fn decode_row(bytes: &[u8]) -> rusqlite::Result<ShardResult> {
    Ok(codec::decode_row(bytes)?)
}

pub(super) fn decode_spec(bytes: &[u8]) -> rusqlite::Result<JobSpec> {
    Ok(codec::decode_spec(bytes)?)
}
