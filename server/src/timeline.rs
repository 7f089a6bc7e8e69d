//! The timeline of a job or session: a bounded record, and the views and the verdict that are computed from it.
//!
//! Each node records its own part (`dispatch/recorder`), and starts a new one after a restart. Readers merge them.

mod bar;
mod fleet_time;
mod part;
#[cfg(test)]
mod tests;
mod trace;
mod verdict;
mod view;

pub(crate) use fleet_time::Load;
pub(crate) use part::{MAX_BARS, Part};
pub(crate) use trace::trace;
pub(crate) use verdict::Present;
pub(crate) use view::view;
