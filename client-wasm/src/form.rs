//! What was typed into the forms, and the requests it means.

mod draft;
mod field;
mod job;
mod key;
mod request;

pub use draft::{Draft, is_example};
pub use field::{Field, FieldError, item_example};
pub use job::PROGRAMS;
pub use key::typed_key;
pub use request::{LoadedRequest, Source};
