//! Worker ids, their secrets, and the rules of admission.

use std::sync::Arc;

use shared::group::GroupName;
use shared::ids::{Digest32, WorkerId};
use shared::time::UnixMillis;

use crate::error::StoreFuture;
use crate::invite_state::{InviteUses, InviteValidity};

/// The limit on stored worker ids, not counting banned ones.
pub(super) const MAX_WORKERS: u64 = 100_000;
/// The most ids of connected workers that one eviction skips.
pub(super) const MAX_SKIPPED: usize = 1024;
/// The resolution of a worker's stored last-seen time.
const VISIT_MS: u64 = 3600 * 1000;

pub trait WorkerStore {
    /// Predicts the result of [`Self::admit_worker`], but returns [`Admission::Open`] where that would store something.
    fn check_entry(&self, entry: Entry) -> StoreFuture<Admission>;

    /// Admits a worker, binds its id to its secret, and counts one use of its invite per id. A rejection stores
    /// nothing. Above the limit, the least recently seen ids are evicted, except banned and connected ones.
    fn admit_worker(&self, entry: Entry) -> StoreFuture<Admission>;

    /// Updates the last-seen time of `workers`.
    fn note_visits(&self, workers: Vec<WorkerId>) -> StoreFuture<()>;

    /// Returns whether a worker id is stored.
    fn knows_worker(&self, worker: WorkerId) -> StoreFuture<bool>;
}

/// A predicate for whether a worker is connected.
pub type IsHere = Arc<dyn Fn(&WorkerId) -> bool + Send + Sync>;

/// Returns an [`IsHere`] for a store without connected workers.
pub fn nobody() -> IsHere {
    Arc::new(|_| false)
}

/// A worker's request for admission.
#[derive(Debug, Clone)]
pub struct Entry {
    pub worker: WorkerId,
    /// The digest of the secret that the worker presents.
    pub secret: Digest32,
    /// The invite that the worker uses; `None` if it needs none.
    pub invite: Option<EntryInvite>,
}

/// The invite of an [`Entry`].
#[derive(Debug, Clone)]
pub struct EntryInvite {
    /// The id of the invite's token.
    pub jti: String,
    /// Whether the invite has a use limit. A limited invite that is no longer stored admits nobody.
    pub is_limited: bool,
    /// The group that the invite grants. A device can be in only one.
    pub group: Option<GroupName>,
}

/// The decision on an [`Entry`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// The worker is admitted, and that is stored.
    Noted,
    /// The worker would be admitted, but nothing is stored yet.
    Open,
    /// The worker id belongs to another secret.
    Foreign,
    /// The invite has reached its use limit.
    UsedUp,
    /// The invite is limited, and not stored.
    Unknown,
    /// The device is in another group than the invite's.
    OtherGroup,
}

/// The stored facts about the worker id of an [`Entry`].
#[derive(Debug, Clone, Copy)]
pub(super) struct KnownWorker {
    /// Whether the id belongs to the presented secret.
    pub is_own: bool,
    pub last_seen: UnixMillis,
}

/// The decision on an [`Entry`], before anything is written.
#[derive(Debug, Clone, Copy)]
pub(super) struct AdmissionCheck {
    pub admission: Admission,
    pub known: Option<KnownWorker>,
    /// Whether admission counts as a use of the invite.
    pub is_use: bool,
}

impl AdmissionCheck {
    /// Decides on an entry. `uses` is `None` if admitting the worker would not count as a use of an invite.
    pub(super) fn new(known: Option<KnownWorker>, uses: Option<InviteUses>) -> Self {
        // Expiry, revocation and rank are checked with the invite's token.
        let validity = InviteValidity {
            uses: uses.unwrap_or_default(),
            ..InviteValidity::default()
        };
        let admission = if known.is_some_and(|known| !known.is_own) {
            Admission::Foreign
        } else if uses == Some(InviteUses::Lost) && validity.closed_reason().is_some() {
            Admission::Unknown
        } else if validity.closed_reason().is_some() {
            Admission::UsedUp
        } else if uses.is_none() && known.is_some() {
            Admission::Noted
        } else {
            Admission::Open
        };
        Self {
            admission,
            known,
            is_use: uses.is_some(),
        }
    }

    pub(super) const fn is_rejection(&self) -> bool {
        match self.admission {
            Admission::Noted | Admission::Open => false,
            Admission::Foreign | Admission::UsedUp | Admission::Unknown | Admission::OtherGroup => {
                true
            }
        }
    }

    /// Returns whether the worker is already admitted, but its last-seen time is stale. `now` is running time.
    pub(super) fn is_visit(&self, now: UnixMillis) -> bool {
        let is_old = |known: KnownWorker| now.since(known.last_seen) > VISIT_MS;
        self.admission == Admission::Noted && self.known.is_some_and(is_old)
    }
}
