//! The steps of a job: reading its program and input, submitting it, waiting, and writing its results.

pub(crate) mod advice;
mod blocked;
mod completeness;
pub(crate) mod delivery;
pub(crate) mod discovery;
pub(crate) mod incremental;
pub(crate) mod input;
pub(crate) mod job_options;
mod job_status;
pub(crate) mod json_arg;
pub(crate) mod late_files;
pub(crate) mod limits;
pub(crate) mod live_output;
mod logged_notes;
mod node_only;
pub(crate) mod outcome;
pub(crate) mod polling;
pub(crate) mod program;
mod project;
pub(crate) mod resume;
mod run_notes;
pub(crate) mod selection;
pub(crate) mod text_file;
pub(crate) mod trial;
mod verification;
pub(crate) mod waiting;
