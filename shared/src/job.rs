//! An accepted job and its parts, which `http_api::validation` makes of a request.
//!
//! Sharding is in `plan`, folding in `reduce`, and execution in the scheduler.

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
pub use crate::task::{JobSpec, TaskContext, environment_id, file_list_id};
