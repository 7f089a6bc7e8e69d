//! The parts of an accepted job. `task` builds on them, and `job` exports them.

pub(crate) mod access;
pub(crate) mod adjust;
pub(crate) mod kinds;
pub(crate) mod policy;
pub(crate) mod program;
pub(crate) mod redundancy;
pub(crate) mod resources;
pub(crate) mod text;
