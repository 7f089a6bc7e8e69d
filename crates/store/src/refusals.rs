//! The bounded list of browsers that the worker page turned away.

use http_api::{Refusal, RefusalReason};
use shared::browser::Browser;
use shared::caption::RefusalDetail;
use shared::group::GroupName;
use shared::ids::WorkerId;
use shared::time::UnixMillis;

use crate::error::StoreFuture;

pub(crate) const MAX_REFUSALS: usize = 200;
/// Keeps the holders of one invite from evicting the refusals of all others.
pub(crate) const MAX_REFUSALS_PER_INVITE: usize = 50;

pub trait RefusalStore {
    /// Stores a report, or merges it into one with the same invite, worker, browser and reason. Above the limits, the
    /// oldest refusals are deleted.
    fn add_refusal(&self, refusal: NewRefusal) -> StoreFuture<()>;

    /// Returns the refusals since this wall time, newest first.
    fn refusals(&self, since: UnixMillis) -> StoreFuture<Vec<Refusal>>;
}

#[derive(Debug, Clone)]
pub struct NewRefusal {
    /// The id of the invite that the device holds, or with which it first joined.
    pub invite: String,
    pub group: Option<GroupName>,
    /// `None` unless the device is a member.
    pub worker: Option<WorkerId>,
    pub browser: Option<Browser>,
    pub reason: RefusalReason,
    pub detail: RefusalDetail,
    /// The wall time of the report.
    pub at: UnixMillis,
}
