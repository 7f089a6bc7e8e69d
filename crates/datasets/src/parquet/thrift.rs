//! A scanner for Thrift's compact protocol, in which Parquet writes its footer and page headers.
//!
//! The `parquet` crate does not expose these structures before it has allocated what they ask for.

use std::io::{self, Read};

use crate::error::DatasetError;

const MAX_DEPTH: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Value {
    Bool(bool),
    Byte,
    Integer(i64),
    /// The length of a binary field, whose content is skipped.
    Binary(u64),
    Struct,
}

pub(super) type Visit<'v> = dyn FnMut(&[i16], Value) -> Result<(), DatasetError> + 'v;

/// Reads one struct, and passes each field to `visit` with the field ids that lead to it. Lists are rejected: neither
/// a schema element nor a page header has one.
pub(super) fn scan(
    input: &mut impl Read,
    path: &mut Vec<i16>,
    visit: &mut Visit<'_>,
) -> Result<(), DatasetError> {
    if path.len() > MAX_DEPTH {
        return Err(DatasetError::parquet("metadata is nested too deeply"));
    }
    let mut id: i16 = 0;
    loop {
        let header = byte(input)?;
        if header == 0 {
            return Ok(());
        }
        id = match header >> 4 {
            0 => i16::try_from(integer(input)?).map_err(DatasetError::parquet)?,
            delta => id.saturating_add(delta.into()),
        };
        let value = match header & 15 {
            kind @ (1 | 2) => Value::Bool(kind == 1),
            3 => byte(input).map(|_| Value::Byte)?,
            4..=6 => Value::Integer(integer(input)?),
            8 => {
                let length = varint(input)?;
                io::copy(&mut input.take(length), &mut io::sink())?;
                Value::Binary(length)
            }
            12 => Value::Struct,
            _ => return Err(DatasetError::parquet("unexpected field type in metadata")),
        };
        path.push(id);
        visit(path, value)?;
        if value == Value::Struct {
            scan(input, path, visit)?;
        }
        path.pop();
    }
}

pub(super) fn byte(input: &mut impl Read) -> Result<u8, DatasetError> {
    let mut byte = [0];
    match input.read(&mut byte)? {
        0 => Err(DatasetError::parquet("metadata ends early")),
        _ => Ok(byte[0]),
    }
}

pub(super) fn varint(input: &mut impl Read) -> Result<u64, DatasetError> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let byte = byte(input)?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(value);
        }
    }
    Err(DatasetError::parquet("an integer is too long"))
}

fn integer(input: &mut impl Read) -> Result<i64, DatasetError> {
    let zigzag = varint(input)?;
    Ok((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
}
