//! Job routes: submission, status and control.

mod archive;
mod calls;
mod checking;
mod collected;
mod control;
mod data_limits;
mod events;
mod list;
pub(crate) mod logs;
mod long_integers;
pub(super) mod lookup;
mod missing_inputs;
pub(super) mod misspelt;
mod request;
mod results;
mod reuse;
mod run;
pub(crate) mod shards;
mod show;
mod state;
mod stored_file;
mod stream;
mod submit;

pub(crate) use archive::{remove, retry};
pub(crate) use calls::calls;
pub(crate) use control::{cancel, cancel_all, pause, resume, stop_all};
pub(crate) use events::{Events, events};
pub(crate) use list::list;
pub(crate) use logs::logs;
pub(crate) use request::request;
pub(crate) use results::results;
pub(crate) use run::submit_program;
pub(crate) use shards::shards;
pub(crate) use show::show;
pub(crate) use stream::stream;
pub(crate) use submit::{submit_add, submit_run_js};
