//! Parquet file metadata, with limits on its size and on the schema.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};

use parquet::file::metadata::{ParquetMetaData, ParquetMetaDataOptions, ParquetMetaDataReader};

use super::thrift::{self, Value};
use crate::error::DatasetError;

const MAX_FOOTER_BYTES: u32 = 16 << 20;
const MAX_SCHEMA_ELEMENTS: u64 = 20_000;
/// Maximum schema nesting, because the `parquet` crate builds the schema recursively.
const MAX_DEPTH: usize = 32;
/// Limit on all column paths together: the `parquet` crate copies every ancestor's name into each path.
const MAX_PATH_BYTES: u64 = 16 << 20;

pub(super) fn read(mut file: &File) -> Result<ParquetMetaData, DatasetError> {
    let missing = || DatasetError::parquet("the footer is missing");
    let end = file.metadata()?.len().checked_sub(8).ok_or_else(missing)?;
    let mut tail = [0; 8];
    file.seek(SeekFrom::Start(end))?;
    file.read_exact(&mut tail)?;
    let [a, b, c, d, b'P', b'A', b'R', b'1'] = tail else {
        return Err(missing());
    };
    let length = u32::from_le_bytes([a, b, c, d]);
    if length > MAX_FOOTER_BYTES {
        return Err(DatasetError::ParquetTooLarge("16 MiB of metadata"));
    }
    file.seek(SeekFrom::Start(
        end.checked_sub(length.into()).ok_or_else(missing)?,
    ))?;
    let mut footer = vec![0; length as usize];
    file.read_exact(&mut footer)?;
    check_schema(&footer)?;
    // With the schema given, the crate skips any second one later in the footer.
    let options =
        ParquetMetaDataOptions::new().with_schema(ParquetMetaDataReader::decode_schema(&footer)?);
    Ok(ParquetMetaDataReader::decode_metadata_with_options(
        &footer,
        Some(&options),
    )?)
}

fn check_schema(footer: &[u8]) -> Result<(), DatasetError> {
    // Field 1 is the version, field 2 the list of schema elements in depth-first order.
    let [0x15, ..0x80, 0x19, list, rest @ ..] = footer else {
        return Err(DatasetError::parquet("the footer has no schema"));
    };
    let mut input = rest;
    let elements = match list >> 4 {
        15 => thrift::varint(&mut input)?,
        short => short.into(),
    };
    if elements > MAX_SCHEMA_ELEMENTS {
        return Err(DatasetError::ParquetTooLarge("20,000 columns"));
    }
    // For each open group: the children still to come, and the length of its path.
    let mut groups: Vec<(u64, u64)> = Vec::new();
    let mut path_bytes = 0;
    for _ in 0..elements {
        let (name, children) = element(&mut input)?;
        let path = groups.last_mut().map_or(name, |(remaining, path)| {
            *remaining -= 1;
            *path + name
        });
        path_bytes += path;
        if children > 0 {
            groups.push((children, path));
        }
        if groups.len() > MAX_DEPTH {
            return Err(DatasetError::ParquetTooLarge("32 levels of nesting"));
        }
        if path_bytes > MAX_PATH_BYTES {
            return Err(DatasetError::ParquetTooLarge("16 MiB of column names"));
        }
        while groups.pop_if(|(remaining, _)| *remaining == 0).is_some() {}
    }
    match groups.is_empty() {
        true => Ok(()),
        false => Err(DatasetError::parquet("the schema is incomplete")),
    }
}

/// Returns the length of an element's name, and its number of children.
///
/// The crate reads a known field as the type it expects, whatever the file declares. Only fields with the expected type
/// are accepted here, so that both see the same schema.
fn element(input: &mut &[u8]) -> Result<(u64, u64), DatasetError> {
    let (mut name, mut children) = (0, 0);
    thrift::scan(input, &mut Vec::new(), &mut |path, value| {
        match (path, value) {
            ([4], Value::Binary(length)) => name = length.min(MAX_PATH_BYTES + 1),
            ([5], Value::Integer(count @ 0..=0x7fff_ffff)) => children = count.cast_unsigned(),
            ([1..=3 | 6..=9] | [10, 5, 1 | 2] | [10, 18, 2], Value::Integer(_))
            // Field 10 is the logical type: 5 is decimal, 7 and 8 are time and timestamp, 10 is integer, 16 is
            // variant, and 17 and 18 are geometry and geography.
            | ([10] | [10, _] | [10, 7 | 8, 2] | [10, 7 | 8, 2, _], Value::Struct)
            | ([10, 7 | 8, 1] | [10, 10, 2], Value::Bool(_))
            | ([10, 17 | 18, 1], Value::Binary(_))
            | ([10, 10 | 16, 1], Value::Byte) => {}
            _ => return Err(DatasetError::ParquetUnsupported("an unknown column type".into())),
        }
        Ok(())
    })?;
    Ok((name, children))
}
