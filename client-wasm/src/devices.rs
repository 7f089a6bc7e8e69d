//! The contents of the Devices view's tables, computed from API responses. `pages::devices` renders them.

pub mod absent;
pub mod nodes;
mod row;
#[cfg(test)]
mod tests;
pub mod workers;

pub use row::{Action, Piece, Row};
