//! Admin actions on invites and workers: revoke, drain, end and ban.

use shared::ids::{Digest32, SessionId, WorkerId};
use shared::time::UnixMillis;

use crate::error::StoreFuture;

/// Revocations that are remembered, and orders about sessions.
pub const MAX_ADMIN_ACTIONS: usize = 100_000;
/// Where so many revocations are remembered, only invites that are known can be revoked.
pub(crate) const MAX_UNKNOWN_REVOKED: usize = MAX_ADMIN_ACTIONS / 2;

/// Names that are kept of a banned secret: more than any one invite with a limit lets in.
pub(super) const MAX_BANNED_NAMES: u64 = 10_000;

/// What a store does for operators.
pub trait AdminActionStore {
    /// From here on an invite lets nobody in, nor do the session tokens of those who came by it. Of
    /// more than [`MAX_ADMIN_ACTIONS`] revocations those are forgotten that need not hold for longest, as
    /// `until` and the end of the invite say. One that is not known may still hold: it is revoked as
    /// well, unless [`MAX_UNKNOWN_REVOKED`] are remembered already, so that made-up ones push out none.
    /// False where it is not.
    fn revoke_invite(&self, jti: String, until: UnixMillis) -> StoreFuture<bool>;

    /// Remembers what an operator wants of a session, bounded as revocations are. One that is to end
    /// stays so, whatever is ordered later.
    fn set_session_action(
        &self,
        session: SessionId,
        order: SessionAction,
        until: UnixMillis,
    ) -> StoreFuture<()>;

    /// Bans a worker, and every other worker of its secret; `None` for one that is not known.
    fn ban_worker(&self, worker: WorkerId) -> StoreFuture<Option<Profile>>;

    /// The opposite. What others have refuted of its device is forgotten.
    fn unban_worker(&self, worker: WorkerId) -> StoreFuture<Option<Profile>>;

    /// The devices that were banned last, up to `most`.
    fn banned_devices(&self, most: usize) -> StoreFuture<Vec<BannedDevice>>;

    /// Everything that operators have ordered.
    fn admin_actions(&self) -> StoreFuture<StoredAdminActions>;
}

/// What an operator wants of a session; what is later in this list holds against what is earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SessionAction {
    /// It may finish what it runs.
    Drain,
    /// It is over.
    End,
}

/// Workers of one browser profile, or of one native program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Profile {
    /// Greater than those of all changes that were stored before.
    pub serial: u64,
    /// Of their secret.
    pub secret: Digest32,
    /// Those that are known, in order of their names.
    pub workers: Vec<WorkerId>,
}

/// A browser profile, or a native program, that is let in no more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BannedDevice {
    /// As which it was here last.
    pub worker: WorkerId,
    /// By the wall clock.
    pub since: UnixMillis,
    /// Jobs in which others have refuted it.
    pub strikes: u32,
}

/// What operators have ordered.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredAdminActions {
    /// Invites that let nobody in, by their ids, each with the time until which it has to.
    pub revoked: Vec<(String, UnixMillis)>,
    /// What is wanted of sessions, each with the time until which it has to hold.
    pub sessions: Vec<(SessionId, SessionAction, UnixMillis)>,
    /// Workers that are banned, and the digests of their secrets.
    pub banned: Vec<(WorkerId, Digest32)>,
}
