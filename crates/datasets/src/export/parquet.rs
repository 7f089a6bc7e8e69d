//! A Parquet writer that buffers one row group at a time.
//!
//! A column is BOOLEAN, INT64 or DOUBLE if all its values fit that type, and otherwise a string, with nested values
//! as JSON.

use std::fmt;
use std::sync::Arc;

use parquet::basic::{Compression, LogicalType, Repetition, Type as Physical};
use parquet::column::writer::ColumnWriter;
use parquet::data_type::ByteArray;
use parquet::errors::ParquetError;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::Type;
use shared::limits::MAX_SAFE_INTEGER;

use super::cells::{Cell, exact_double};
use crate::items::{INFINITY, NEGATIVE_INFINITY};

/// Memory for the buffered values of one row group.
const GROUP_BYTES: usize = 32 << 20;

/// The types that can hold a value exactly, as bits. A string always can.
const BOOLEAN: u8 = 1;
const INTEGER: u8 = 2;
const DOUBLE: u8 = 4;
const ANY: u8 = BOOLEAN | INTEGER | DOUBLE;

fn types_of(cell: &Cell<'_>) -> u8 {
    match cell {
        Cell::Empty | Cell::Json("null") => ANY,
        Cell::Json("true" | "false") => BOOLEAN,
        Cell::Json(INFINITY | NEGATIVE_INFINITY) => DOUBLE,
        Cell::Error(_) => 0,
        Cell::Json(json) => match json.parse::<i64>() {
            Ok(number) if number.unsigned_abs() <= MAX_SAFE_INTEGER => INTEGER | DOUBLE,
            Ok(_) => INTEGER,
            Err(_) if json.contains(['.', 'e', 'E']) && exact_double(json).is_some() => DOUBLE,
            Err(_) => 0,
        },
    }
}

enum Values {
    Boolean(Vec<bool>),
    Integer(Vec<i64>),
    Double(Vec<f64>),
    Text(Vec<ByteArray>),
}

/// One column of the row group that is being collected.
struct Column {
    values: Values,
    /// 1 for each value, 0 for each null.
    definitions: Vec<i16>,
}

impl Column {
    fn new(types: u8) -> Self {
        let values = match types {
            BOOLEAN => Values::Boolean(Vec::new()),
            DOUBLE => Values::Double(Vec::new()),
            0 | ANY => Values::Text(Vec::new()),
            _ => Values::Integer(Vec::new()),
        };
        Self {
            values,
            definitions: Vec::new(),
        }
    }

    fn field(&self, name: &str) -> Result<Arc<Type>, ParquetError> {
        let (physical, logical) = match self.values {
            Values::Boolean(_) => (Physical::BOOLEAN, None),
            Values::Integer(_) => (Physical::INT64, None),
            Values::Double(_) => (Physical::DOUBLE, None),
            Values::Text(_) => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
        };
        let field = Type::primitive_type_builder(name, physical).with_logical_type(logical);
        field
            .with_repetition(Repetition::OPTIONAL)
            .build()
            .map(Arc::new)
    }

    /// Returns the approximate memory that the cell takes.
    fn push(&mut self, cell: &Cell<'_>) -> Result<usize, ParquetError> {
        let text = match cell {
            Cell::Empty | Cell::Json("null") => {
                self.definitions.push(0);
                return Ok(size_of::<i16>());
            }
            Cell::Json(json) => *json,
            Cell::Error(message) => message,
        };
        self.definitions.push(1);
        match &mut self.values {
            Values::Boolean(values) => values.push(text == "true"),
            Values::Integer(values) => values.push(text.parse().map_err(external)?),
            Values::Double(values) => values.push(text.parse().map_err(external)?),
            Values::Text(values) => values.push(cell.text().into_owned().into_bytes().into()),
        }
        Ok(size_of::<ByteArray>() + text.len())
    }

    fn flush(&mut self, writer: &mut ColumnWriter<'_>) -> Result<usize, ParquetError> {
        use std::mem::take;
        let definitions = take(&mut self.definitions);
        let levels = Some(definitions.as_slice());
        match (&mut self.values, writer) {
            (Values::Boolean(values), ColumnWriter::BoolColumnWriter(to)) => {
                to.write_batch(&take(values), levels, None)
            }
            (Values::Integer(values), ColumnWriter::Int64ColumnWriter(to)) => {
                to.write_batch(&take(values), levels, None)
            }
            (Values::Double(values), ColumnWriter::DoubleColumnWriter(to)) => {
                to.write_batch(&take(values), levels, None)
            }
            (Values::Text(values), ColumnWriter::ByteArrayColumnWriter(to)) => {
                to.write_batch(&take(values), levels, None)
            }
            _ => Err(ParquetError::General(
                "a column does not match its schema".into(),
            )),
        }
    }
}

/// For each column, the types that can hold all its values so far.
#[derive(Debug)]
pub struct ColumnTypes(Vec<u8>);

impl ColumnTypes {
    /// Starts with every type for each column.
    pub fn new(columns: usize) -> Self {
        Self(vec![ANY; columns])
    }

    /// Excludes the types that cannot hold a row's cells.
    pub fn narrow(&mut self, cells: &[Cell<'_>]) {
        for (types, cell) in self.0.iter_mut().zip(cells) {
            *types &= types_of(cell);
        }
    }
}

/// Writes a file into memory, from where [`Writer::take_bytes`] can stream it.
pub struct Writer {
    columns: Vec<Column>,
    buffered_bytes: usize,
    file: SerializedFileWriter<Vec<u8>>,
}

impl fmt::Debug for Writer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Writer").finish_non_exhaustive()
    }
}

impl Writer {
    /// Begins a file. `types` must have seen every row that follows.
    pub fn new(names: &[String], types: ColumnTypes) -> Result<Self, ParquetError> {
        let columns: Vec<Column> = types.0.into_iter().map(Column::new).collect();
        let fields = columns
            .iter()
            .zip(names)
            .map(|(column, name)| column.field(name));
        let schema = Type::group_type_builder("results")
            .with_fields(fields.collect::<Result<_, _>>()?)
            .build()?;
        let properties = WriterProperties::builder()
            .set_compression(Compression::SNAPPY)
            .build();
        Ok(Self {
            columns,
            buffered_bytes: 0,
            file: SerializedFileWriter::new(Vec::new(), schema.into(), properties.into())?,
        })
    }

    /// Buffers a row, and writes the row group once it is full.
    pub fn push(&mut self, cells: &[Cell<'_>]) -> Result<(), ParquetError> {
        for (column, cell) in self.columns.iter_mut().zip(cells) {
            self.buffered_bytes += column.push(cell)?;
        }
        if self.buffered_bytes >= GROUP_BYTES {
            self.write_group()?;
            self.file.flush()?;
        }
        Ok(())
    }

    /// Writes the last row group and the footer.
    pub fn finish(&mut self) -> Result<(), ParquetError> {
        self.write_group()?;
        self.file.finish()?;
        Ok(self.file.flush()?)
    }

    /// Returns the bytes that were written since the last call.
    pub fn take_bytes(&mut self) -> Vec<u8> {
        std::mem::take(self.file.inner_mut())
    }

    fn write_group(&mut self) -> Result<(), ParquetError> {
        if std::mem::take(&mut self.buffered_bytes) > 0 {
            let mut group = self.file.next_row_group()?;
            let mut columns = self.columns.iter_mut();
            while let (Some(column), Some(mut writer)) = (columns.next(), group.next_column()?) {
                column.flush(writer.untyped())?;
                writer.close()?;
            }
            group.close()?;
        }
        Ok(())
    }
}

fn external(error: impl std::error::Error + Send + Sync + 'static) -> ParquetError {
    ParquetError::External(Box::new(error))
}
