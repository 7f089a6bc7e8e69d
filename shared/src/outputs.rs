//! Results as files: the tagged forms of a stored value, and the names that its files get.
//!
//! The CLI's output directory and the server's ZIP archive share this layout. Values come from untrusted devices.

mod item;
mod layout;
mod names;
mod template;
mod value;

pub use layout::{Layout, MAX_RESULT_BYTES, OutputFile, Placement};
pub use template::NameTemplate;
pub use value::{Piece, RowCursor, json_file, json_pieces, names_files, rows};
