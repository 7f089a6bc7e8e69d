//! The validation of submissions, shared by the server, the CLI and the dashboard.
//!
//! It turns a request into a [`JobSpec`](shared::job::JobSpec), which is valid by construction, so nothing behind the API
//! validates it again.

mod access;
mod command;
mod error;
mod number;
mod program_request;
mod request;
mod requires;
#[cfg(test)]
mod tests;

pub use access::{AccessError, ignored_groups, resembles_group};
pub use command::{CommandError, command_in};
pub use error::JobRequestError;
pub use number::typed_integer;
pub use program_request::{Found, Package, ProgramRequest, ProgramRequestError, Source};
pub use request::{JobLimits, parse_add, parse_run_js};
pub use requires::{MAX_MEMORY_MB, RequiresError};
