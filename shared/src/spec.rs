//! The parts of an accepted job. `task` and `api` build on them, and `job` validates requests into them and
//! re-exports them.

pub(crate) mod access;
pub(crate) mod adjust;
pub(crate) mod kinds;
pub(crate) mod policy;
pub(crate) mod program;
pub(crate) mod redundancy;
pub(crate) mod resources;
pub(crate) mod text;
