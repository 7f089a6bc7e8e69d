//! Job submission and its validation, shared by the server, the CLI and the dashboard.
//!
//! This module validates requests and re-exports the parts of an accepted job from `spec`. Request bodies are
//! in `api::submit`, sharding in `plan`, folding in `reduce`, and execution in the scheduler. A [`JobSpec`]
//! is valid by construction, so nothing behind the API validates it again.

mod access;
mod command;
mod error;
mod number;
mod program_request;
mod request;
mod requires;
#[cfg(test)]
mod tests;

pub use crate::features::FeatureSet;
pub use crate::spec::access::Access;
pub use crate::spec::adjust::{Capacity, DOWNGRADED_HINT, FanOut, advice, downgrade};
pub use crate::spec::kinds::{Operands, RunJs};
pub use crate::spec::policy::{OnShardError, Policy, Priority};
pub use crate::spec::program::{
    Data, InlineItems, JobFile, PROGRAM_FILE, Program, RUNTIME_FILE, Runtimes, WHEELS,
    files_of_items, is_locale_tag, is_zone_name, names_files, read_file_list,
};
pub use crate::spec::redundancy::{CheckRule, KnownResult, Redundancy};
pub use crate::spec::resources::SCRIPT_MEMORY_MB;
pub use crate::spec::text::SharedText;
pub use access::{AccessError, ignored_groups, resembles_group};
pub use command::{CommandError, command_in};
pub use error::JobRequestError;
pub use number::typed_integer;
pub use program_request::{Found, Package, ProgramRequest, ProgramRequestError, Source};
pub use request::{JobLimits, parse_add, parse_run_js};
pub use requires::{MAX_MEMORY_MB, RequiresError};

pub use crate::task::{JobSpec, TaskContext, environment_id, file_list_id};
