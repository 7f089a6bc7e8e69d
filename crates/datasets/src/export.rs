//! The other direction: JSON values as the rows of a table file.

mod cells;
pub mod parquet;
pub mod xlsx;

pub use cells::{Cell, Columns, Fields};
