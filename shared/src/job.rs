//! What a client may submit, and its validation: the same for server, command line and dashboard.
//!
//! Lives here: the job as it is stored, the rules of a request, the downgrade and the advice. Not
//! here: what a request looks like (`api::submit`), how shards are cut (`plan`) and folded
//! (`reduce`), and what becomes of a job (scheduler).
//! A [`JobSpec`] is proof of its rules: nothing behind the API checks them again.

mod error;
mod number;
mod program_request;
mod request;
#[cfg(test)]
mod tests;

pub use crate::spec::adjust::{Capacity, FanOut, RAN_AS_A_WHOLE, advice, downgrade};
pub use crate::spec::kinds::{Operands, RunJs};
pub use crate::spec::policy::{OnShardError, Policy, Priority};
pub use crate::spec::program::{
    Data, JobFile, PROGRAM_FILE, Program, RUNTIME_FILE, Runtimes, WHEELS, files_of_items,
    names_files, read_file_list,
};
pub use crate::spec::redundancy::{CheckRule, KnownResult, Redundancy};
pub use crate::spec::text::SharedText;
pub use error::JobRequestError;
pub use number::typed_integer;
pub use program_request::{Found, Package, ProgramRefused, ProgramRequest, Source};
pub use request::{JobLimits, parse_add, parse_run_js};

pub use crate::task::JobSpec;
