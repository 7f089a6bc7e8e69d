//! One leaf column of a Parquet file: its levels and values for the current row, and their JSON form.

use std::fmt::{self, Display};
use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http_api::{Column as ColumnView, ColumnType};
use parquet::basic::{ConvertedType, LogicalType, TimeUnit, Type as Physical};
use parquet::column::reader::{ColumnReader, ColumnReaderImpl, get_column_reader};
use parquet::data_type::DataType;
use parquet::schema::types::{ColumnDescPtr, ColumnDescriptor};
use time::UtcDateTime;

use super::pages::Pages;
use crate::error::DatasetError;
use crate::items::{INFINITY, NEGATIVE_INFINITY};
use crate::string::write_text;

const NANOS_PER_DAY: i128 = 86_400 * 1_000_000_000;
/// The Julian day of 1970-01-01. INT96 timestamps count Julian days.
const JULIAN_EPOCH: i128 = 2_440_588;
/// The most digits that 128 bits hold.
const MAX_SCALE: usize = 38;

/// The meaning of a column's physical values. Time units are in nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Plain,
    Unsigned,
    Decimal {
        scale: usize,
    },
    Text,
    Uuid,
    Half,
    Date,
    Time {
        unit: i128,
    },
    Timestamp {
        unit: i128,
        is_utc: bool,
    },
    /// A type without a JSON form, by name.
    Unsupported(&'static str),
}

impl Kind {
    fn of(column: &ColumnDescriptor, is_int96_utc: bool) -> Self {
        use ConvertedType as C;
        const MILLI: i128 = 1_000_000;
        const MICRO: i128 = 1_000;
        let nanos = |unit: &TimeUnit| match unit {
            TimeUnit::MILLIS => MILLI,
            TimeUnit::MICROS => MICRO,
            TimeUnit::NANOS => 1,
        };
        match (column.logical_type_ref(), column.converted_type()) {
            (Some(LogicalType::Timestamp(it)), _) => Self::Timestamp {
                unit: nanos(&it.unit),
                is_utc: it.is_adjusted_to_u_t_c,
            },
            (Some(LogicalType::Time(it)), _) => Self::Time {
                unit: nanos(&it.unit),
            },
            (Some(LogicalType::Uuid), _) => Self::Uuid,
            (Some(LogicalType::Float16), _) => Self::Half,
            (_, C::INTERVAL) => Self::Unsupported("the type INTERVAL"),
            (_, C::UTF8 | C::ENUM | C::JSON) => Self::Text,
            (_, C::UINT_8 | C::UINT_16 | C::UINT_32 | C::UINT_64) => Self::Unsigned,
            (_, C::DECIMAL) => match usize::try_from(column.type_scale()) {
                Ok(scale @ ..=MAX_SCALE) => Self::Decimal { scale },
                _ => Self::Unsupported("more than 38 decimal places"),
            },
            (_, C::DATE) => Self::Date,
            (_, C::TIME_MILLIS) => Self::Time { unit: MILLI },
            (_, C::TIME_MICROS) => Self::Time { unit: MICRO },
            (_, C::TIMESTAMP_MILLIS) => Self::Timestamp {
                unit: MILLI,
                is_utc: true,
            },
            (_, C::TIMESTAMP_MICROS) => Self::Timestamp {
                unit: MICRO,
                is_utc: true,
            },
            _ if column.physical_type() == Physical::INT96 => Self::Timestamp {
                unit: 1,
                is_utc: is_int96_utc,
            },
            _ => Self::Plain,
        }
    }
}

/// Returns the name and type of a top-level scalar column; `None` for any other.
pub(super) fn view(column: &ColumnDescriptor) -> Option<ColumnView> {
    let kind = match (Kind::of(column, false), column.physical_type()) {
        _ if column.max_rep_level() > 0 || column.path().parts().len() > 1 => return None,
        (Kind::Text | Kind::Uuid | Kind::Time { .. }, _) => ColumnType::Text,
        (Kind::Date | Kind::Timestamp { .. }, _) => ColumnType::Date,
        (Kind::Plain, Physical::BOOLEAN) => ColumnType::Boolean,
        (Kind::Plain, Physical::BYTE_ARRAY | Physical::FIXED_LEN_BYTE_ARRAY) => return None,
        _ => ColumnType::Number,
    };
    Some(ColumnView {
        is_empty: false,
        name: column.name().to_owned(),
        kind,
    })
}

enum Value {
    Bool(bool),
    Integer(i128),
    Float(f32),
    Double(f64),
    /// A byte array that shares the memory of its page or dictionary.
    Bytes(parquet::data_type::ByteArray),
}

/// The entries of one row. Each has two levels, and a value if its definition level is the column's maximum.
#[derive(Default)]
struct Entries {
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    /// The values in reverse order, so that `pop` returns the next one.
    values: Vec<Value>,
    count: usize,
    next: usize,
}

impl Entries {
    fn read<T: DataType>(
        reader: &mut ColumnReaderImpl<T>,
        convert: impl Fn(T::T) -> Value,
    ) -> Result<Self, DatasetError> {
        let (mut entries, mut values) = (Self::default(), Vec::new());
        // The last list of a column is not counted as a row if an empty page follows it, so count its entries.
        let (_, _, count) = reader.read_records(
            1,
            Some(&mut entries.definitions),
            Some(&mut entries.repetitions),
            &mut values,
        )?;
        if count == 0 {
            return Err(DatasetError::parquet("a column has too few rows"));
        }
        entries.count = count;
        entries.values = values.into_iter().rev().map(convert).collect();
        Ok(entries)
    }
}

pub(super) struct Column {
    descriptor: ColumnDescPtr,
    kind: Kind,
    reader: ColumnReader,
    entries: Entries,
    /// Count of NaN values so far, which JSON cannot express.
    pub(super) nans: u64,
}

impl Column {
    pub(super) fn new(descriptor: ColumnDescPtr, pages: Pages, is_int96_utc: bool) -> Self {
        Self {
            kind: Kind::of(&descriptor, is_int96_utc),
            reader: get_column_reader(descriptor.clone(), Box::new(pages)),
            descriptor,
            entries: Entries::default(),
            nans: 0,
        }
    }

    pub(super) fn next_row(&mut self) -> Result<(), DatasetError> {
        let is_unsigned = self.kind == Kind::Unsigned;
        self.entries = Entries::default();
        self.entries = match &mut self.reader {
            ColumnReader::BoolColumnReader(it) => Entries::read(it, Value::Bool),
            ColumnReader::Int32ColumnReader(it) => Entries::read(it, |n| {
                Value::Integer(if is_unsigned {
                    n.cast_unsigned().into()
                } else {
                    n.into()
                })
            }),
            ColumnReader::Int64ColumnReader(it) => Entries::read(it, |n| {
                Value::Integer(if is_unsigned {
                    n.cast_unsigned().into()
                } else {
                    n.into()
                })
            }),
            ColumnReader::Int96ColumnReader(it) => Entries::read(it, |time| {
                let word = |at: usize| i128::from(time.data()[at]);
                Value::Integer((word(2) - JULIAN_EPOCH) * NANOS_PER_DAY + (word(1) << 32 | word(0)))
            }),
            ColumnReader::FloatColumnReader(it) => Entries::read(it, Value::Float),
            ColumnReader::DoubleColumnReader(it) => Entries::read(it, Value::Double),
            ColumnReader::ByteArrayColumnReader(it) => Entries::read(it, Value::Bytes),
            ColumnReader::FixedLenByteArrayColumnReader(it) => {
                Entries::read(it, |bytes| match (self.kind, bytes.data()) {
                    (Kind::Half, &[low, high]) => {
                        Value::Float(half::f16::from_le_bytes([low, high]).into())
                    }
                    _ => Value::Bytes(bytes.into()),
                })
            }
        }?;
        Ok(())
    }

    /// Returns the next entry's definition level: how many of its optional and repeated ancestors are present.
    pub(super) fn definition(&self) -> i16 {
        self.entries
            .definitions
            .get(self.entries.next)
            .copied()
            .unwrap_or(0)
    }

    /// Returns the next entry's repetition level: which enclosing list it continues, or 0 at the end of the row.
    pub(super) fn repetition(&self) -> i16 {
        self.entries
            .repetitions
            .get(self.entries.next)
            .copied()
            .unwrap_or(0)
    }

    pub(super) fn skip(&mut self) -> Result<(), DatasetError> {
        self.entries.next += 1;
        match self.entries.next <= self.entries.count {
            true => Ok(()),
            false => Err(DatasetError::parquet("nested columns do not line up")),
        }
    }

    /// Appends the next value. For one over `max_bytes`, appends padding instead, which leaves `json` over that limit.
    pub(super) fn write(
        &mut self,
        json: &mut Vec<u8>,
        max_bytes: usize,
    ) -> Result<(), DatasetError> {
        self.skip()?;
        let value = self
            .entries
            .values
            .pop()
            .ok_or_else(|| DatasetError::parquet("a value is missing"))?;
        let written = match value {
            Value::Bytes(bytes) if bytes.len() > max_bytes => {
                json.resize(json.len() + max_bytes + 1, b' ');
                Some(())
            }
            Value::Bytes(bytes) => write_bytes(bytes.data(), self.kind, json),
            Value::Integer(number) => write_integer(number, self.kind, json),
            Value::Bool(value) => write!(json, "{value}").ok(),
            Value::Float(f32::INFINITY) | Value::Double(f64::INFINITY) => {
                json.write_all(INFINITY.as_bytes()).ok()
            }
            Value::Float(f32::NEG_INFINITY) | Value::Double(f64::NEG_INFINITY) => {
                json.write_all(NEGATIVE_INFINITY.as_bytes()).ok()
            }
            // serde_json writes the shortest digits for each width, and null for NaN.
            Value::Float(number) => {
                self.nans += u64::from(number.is_nan());
                serde_json::to_writer(json, &number).ok()
            }
            Value::Double(number) => {
                self.nans += u64::from(number.is_nan());
                serde_json::to_writer(json, &number).ok()
            }
        };
        written.ok_or_else(|| DatasetError::ParquetColumn {
            name: self.descriptor.path().string(),
            found: match self.kind {
                Kind::Unsupported(found) => found,
                Kind::Text => "text that is not UTF-8",
                Kind::Plain
                | Kind::Unsigned
                | Kind::Decimal { .. }
                | Kind::Uuid
                | Kind::Half
                | Kind::Date
                | Kind::Time { .. }
                | Kind::Timestamp { .. } => "a value outside its type's range",
            },
        })
    }
}

/// Formats a time of day with as many groups of three decimals as it needs.
fn time_of_day(time: UtcDateTime) -> impl Display {
    let (hour, minute, second, nanos) = time.as_hms_nano();
    fmt::from_fn(move |f| {
        write!(f, "{hour:02}:{minute:02}:{second:02}")?;
        match nanos {
            0 => Ok(()),
            _ if nanos.is_multiple_of(1_000_000) => write!(f, ".{:03}", nanos / 1_000_000),
            _ if nanos.is_multiple_of(1_000) => write!(f, ".{:06}", nanos / 1_000),
            _ => write!(f, ".{nanos:09}"),
        }
    })
}

fn write_integer(number: i128, kind: Kind, json: &mut Vec<u8>) -> Option<()> {
    let time = |unit: i128| UtcDateTime::from_unix_timestamp_nanos(number.checked_mul(unit)?).ok();
    match kind {
        Kind::Plain | Kind::Unsigned | Kind::Decimal { scale: 0 } => write!(json, "{number}"),
        Kind::Decimal { scale } => {
            let digits = format!("{:01$}", number.unsigned_abs(), scale + 1);
            let (whole, fraction) = digits.split_at(digits.len() - scale);
            write!(
                json,
                "{}{whole}.{fraction}",
                if number < 0 { "-" } else { "" }
            )
        }
        Kind::Date => write!(json, "\"{}\"", time(NANOS_PER_DAY)?.date()),
        // fastparquet stores durations as times of day, which would wrap around.
        Kind::Time { unit } if !(0..=NANOS_PER_DAY).contains(&number.checked_mul(unit)?) => {
            return None;
        }
        Kind::Time { unit } => write!(json, "\"{}\"", time_of_day(time(unit)?)),
        Kind::Timestamp { unit, is_utc } => {
            let (time, zone) = (time(unit)?, if is_utc { "Z" } else { "" });
            write!(json, "\"{}T{}{zone}\"", time.date(), time_of_day(time))
        }
        Kind::Text | Kind::Uuid | Kind::Half | Kind::Unsupported(_) => return None,
    }
    .ok()
}

fn write_bytes(bytes: &[u8], kind: Kind, json: &mut Vec<u8>) -> Option<()> {
    match kind {
        Kind::Text => str::from_utf8(bytes).ok().map(|_| write_text(bytes, json)),
        Kind::Plain => write!(json, r#"{{"$bytes":"{}"}}"#, BASE64.encode(bytes)).ok(),
        Kind::Uuid => {
            let hex = format!("{:032x}", u128::from_be_bytes(bytes.try_into().ok()?));
            let groups = [
                &hex[..8],
                &hex[8..12],
                &hex[12..16],
                &hex[16..20],
                &hex[20..],
            ];
            write!(json, "\"{}\"", groups.join("-")).ok()
        }
        Kind::Decimal { .. } => {
            // Big-endian two's complement of any length.
            let sign = -i128::from(bytes.first()? >> 7);
            let number = bytes.iter().try_fold(sign, |number, byte| {
                number.checked_mul(256)?.checked_add((*byte).into())
            });
            write_integer(number?, kind, json)
        }
        Kind::Unsigned
        | Kind::Half
        | Kind::Date
        | Kind::Time { .. }
        | Kind::Timestamp { .. }
        | Kind::Unsupported(_) => None,
    }
}
