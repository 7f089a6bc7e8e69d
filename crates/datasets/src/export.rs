//! The other direction: JSON values as the rows of a table file.

mod cells;
pub mod csv;
pub mod parquet;
mod result_file;
mod stored_json;
pub mod xlsx;

pub use cells::{Cell, Columns, Fields};
pub use result_file::{TableError, TableFormat, in_named_format, is_ndjson};
pub use stored_json::{InlineFiles, JsonKind, RowReader, StoredJson};
