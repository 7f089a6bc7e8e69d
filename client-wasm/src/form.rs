//! Form contents and the requests that they produce.

mod audience;
mod command;
mod draft;
mod field;
mod job;
mod key;
mod request;

pub use audience::audience;
pub use draft::{Draft, is_example};
pub use field::{Field, FieldError, item_example};
pub use job::PROGRAMS;
pub use key::typed_key;
pub use request::{LoadedRequest, Source};
