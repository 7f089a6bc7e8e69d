//! Worker ids, their secrets, and the rules of admission.

use std::sync::Arc;

use shared::ids::{Digest32, WorkerId};
use shared::time::UnixMillis;

use crate::error::StoreFuture;
use crate::invite_state::{InviteUses, InviteValidity};

/// Names that are kept beside those that are banned.
pub(super) const MAX_WORKERS: u64 = 100_000;
/// Names of workers that are here that are passed over for one that is forgotten.
pub(super) const MAX_SKIPPED: usize = 1024;
/// Accuracy with which it is known when a worker was here last, in milliseconds.
const VISIT_MS: u64 = 3600 * 1000;

/// What a store does for workers.
pub trait WorkerStore {
    /// What [`Self::admit_worker`] would answer, or [`Admission::Open`] where it would store
    /// something.
    fn check_entry(&self, entry: Entry) -> StoreFuture<Admission>;

    /// Lets a worker in under a name, which belongs to its secret from here on, and counts the use of
    /// its invite: each name counts once. Who is refused leaves nothing. Of very many names those are
    /// forgotten that stay away longest, but none that is banned, and none of who is here.
    fn admit_worker(&self, entry: Entry) -> StoreFuture<Admission>;

    /// Remembers that workers are here.
    fn note_visits(&self, workers: Vec<WorkerId>) -> StoreFuture<()>;

    /// Whether a name belongs to anybody.
    fn knows_worker(&self, worker: WorkerId) -> StoreFuture<bool>;
}

/// Tells whether a worker is connected.
pub type IsHere = Arc<dyn Fn(&WorkerId) -> bool + Send + Sync>;

/// For stores that nobody is connected to.
pub fn nobody() -> IsHere {
    Arc::new(|_| false)
}

/// A worker that wants to be let in under a name.
#[derive(Debug, Clone)]
pub struct Entry {
    /// The name.
    pub worker: WorkerId,
    /// Digest of the secret that it shows.
    pub secret: Digest32,
    /// The invite that this is a use of; `None` for one that needs none.
    pub invite: Option<EntryInvite>,
}

/// The invite of an [`Entry`].
#[derive(Debug, Clone)]
pub struct EntryInvite {
    /// Its id.
    pub jti: String,
    /// Where it is not known, it lets nobody in.
    pub is_limited: bool,
}

/// What becomes of an [`Entry`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// It is let in, and that is stored.
    Noted,
    /// It would be let in.
    Open,
    /// The name belongs to another secret.
    Foreign,
    /// The invite has let in as many others as it may.
    UsedUp,
    /// The invite is not known, or no longer.
    Unknown,
}

/// What is known of the name of an [`Entry`].
#[derive(Debug, Clone, Copy)]
pub(super) struct KnownWorker {
    /// It belongs to the secret that is shown.
    pub is_own: bool,
    pub last_seen: UnixMillis,
}

/// What would become of an [`Entry`].
#[derive(Debug, Clone, Copy)]
pub(super) struct AdmissionCheck {
    pub admission: Admission,
    pub known: Option<KnownWorker>,
    /// A use of the invite is to be noted.
    pub is_use: bool,
}

impl AdmissionCheck {
    /// `places` are those of the invite of which the worker would take one, if it would.
    pub(super) fn new(known: Option<KnownWorker>, places: Option<InviteUses>) -> Self {
        // What else speaks against the invite is known where its token is checked.
        let standing = InviteValidity {
            places: places.unwrap_or_default(),
            ..InviteValidity::default()
        };
        let admission = if known.is_some_and(|known| !known.is_own) {
            Admission::Foreign
        } else if places == Some(InviteUses::Lost) && standing.objection().is_some() {
            Admission::Unknown
        } else if standing.objection().is_some() {
            Admission::UsedUp
        } else if places.is_none() && known.is_some() {
            Admission::Noted
        } else {
            Admission::Open
        };
        Self {
            admission,
            known,
            is_use: places.is_some(),
        }
    }

    pub(super) const fn is_refusal(&self) -> bool {
        match self.admission {
            Admission::Noted | Admission::Open => false,
            Admission::Foreign | Admission::UsedUp | Admission::Unknown => true,
        }
    }

    /// Nothing is to be stored but that the worker is here at `now`, by the running time, as that was noted long ago.
    pub(super) fn is_visit(&self, now: UnixMillis) -> bool {
        let is_old = |known: KnownWorker| now.since(known.last_seen) > VISIT_MS;
        self.admission == Admission::Noted && self.known.is_some_and(is_old)
    }
}
