//! The other direction: JSON values as the rows of a table file.

mod cells;
pub mod parquet;
mod result_file;
pub mod xlsx;

pub use cells::{Cell, Columns, Fields};
pub use result_file::in_named_format;
