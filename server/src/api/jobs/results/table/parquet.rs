//! Parquet output, streamed one row group at a time.
//!
//! A column is BOOLEAN, INT64 or DOUBLE if all its values fit that type, and otherwise a string, with nested values
//! as JSON.

use std::sync::Arc;

use axum::body::Bytes;
use parquet::basic::{Compression, LogicalType, Repetition, Type as Physical};
use parquet::column::writer::ColumnWriter;
use parquet::data_type::ByteArray;
use parquet::errors::ParquetError;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::Type;
use shared::limits::MAX_SAFE_INTEGER;

use super::{Cell, Page, Table, blocking};
use crate::http::problem::ApiError;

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
        Cell::Error(_) => 0,
        Cell::Json(json) => match json.parse::<i64>() {
            Ok(number) if number.unsigned_abs() <= MAX_SAFE_INTEGER => INTEGER | DOUBLE,
            Ok(_) => INTEGER,
            Err(_) if json.contains(['.', 'e', 'E']) && json.parse().is_ok_and(f64::is_finite) => {
                DOUBLE
            }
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
    fn push(&mut self, cell: &Cell<'_>) -> Result<usize, ApiError> {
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
            Values::Integer(values) => values.push(text.parse().map_err(internal)?),
            Values::Double(values) => values.push(text.parse().map_err(internal)?),
            Values::Text(values) => {
                let string =
                    serde_json::from_str::<String>(text).unwrap_or_else(|_| text.to_owned());
                values.push(string.into_bytes().into());
            }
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

pub(in super::super) struct Writer {
    table: Table,
    columns: Vec<Column>,
    buffered_bytes: usize,
    file: SerializedFileWriter<Vec<u8>>,
    is_finished: bool,
}

impl Writer {
    /// Reads the table once to choose the column types.
    pub(in super::super) async fn new(mut table: Table) -> Result<Self, ApiError> {
        let mut types = vec![ANY; table.columns.len()];
        while let Some(page) = table.next().await? {
            for cells in table.cells(&page) {
                types
                    .iter_mut()
                    .zip(&cells)
                    .for_each(|(types, cell)| *types &= types_of(cell));
            }
        }
        table.rewind();
        let columns: Vec<Column> = types.into_iter().map(Column::new).collect();
        let fields = columns
            .iter()
            .zip(&table.columns)
            .map(|(column, name)| column.field(name));
        let fields = fields.collect::<Result<_, _>>().map_err(internal)?;
        let schema = Type::group_type_builder("results")
            .with_fields(fields)
            .build()
            .map_err(internal)?;
        let properties = WriterProperties::builder()
            .set_compression(Compression::SNAPPY)
            .build();
        let file = SerializedFileWriter::new(Vec::new(), schema.into(), properties.into())
            .map_err(internal)?;
        Ok(Self {
            table,
            columns,
            buffered_bytes: 0,
            file,
            is_finished: false,
        })
    }

    /// Returns the next row group, with the footer after the last one, and then `None`.
    pub(in super::super) async fn chunk(mut self) -> Result<Option<(Bytes, Self)>, ApiError> {
        while !self.is_finished {
            let page = self.table.next().await?;
            self = blocking(move || self.add(page.as_ref()).map(|()| self)).await?;
            let bytes = std::mem::take(self.file.inner_mut());
            if !bytes.is_empty() {
                return Ok(Some((bytes.into(), self)));
            }
        }
        Ok(None)
    }

    /// Buffers a page of rows. `None` finishes the file.
    fn add(&mut self, page: Option<&Page>) -> Result<(), ApiError> {
        for cells in page.iter().flat_map(|page| self.table.cells(page)) {
            for (column, cell) in self.columns.iter_mut().zip(&cells) {
                self.buffered_bytes += column.push(cell)?;
            }
        }
        self.is_finished = page.is_none();
        if self.is_finished || self.buffered_bytes >= GROUP_BYTES {
            self.flush().map_err(internal)?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), ParquetError> {
        if std::mem::take(&mut self.buffered_bytes) > 0 {
            let mut group = self.file.next_row_group()?;
            let mut columns = self.columns.iter_mut();
            while let (Some(column), Some(mut writer)) = (columns.next(), group.next_column()?) {
                column.flush(writer.untyped())?;
                writer.close()?;
            }
            group.close()?;
        }
        if self.is_finished {
            self.file.finish()?;
        }
        Ok(self.file.flush()?)
    }
}

fn internal(error: impl std::fmt::Display) -> ApiError {
    tracing::error!(%error, "cannot write Parquet results");
    ApiError::Internal
}
