//! Form contents and the requests that they produce.

mod audience;
mod command;
mod draft;
mod example;
mod field;
mod job;
mod key;
mod request;

pub use audience::audience;
pub use draft::Draft;
pub use field::{Field, FieldError, is_starter, item_example};
pub use job::PROGRAMS;
pub use key::typed_key;
pub use request::{LoadedRequest, Source};
