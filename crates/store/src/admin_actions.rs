//! Admin actions on invites and workers: revoke, drain, end, ban and pause.

use shared::caption::DeviceName;
use shared::ids::{Digest32, WorkerId, WorkerSessionId};
use shared::time::UnixMillis;
use shared::wire::AdminPause;

use crate::error::StoreFuture;

/// The maximum number of stored entries in each of three lists: revoked invites, drained or ended worker sessions, and
/// workers whose session tokens were revoked.
pub const MAX_ADMIN_ACTIONS: usize = 100_000;
/// Once this many revocations are stored, only known invites can be revoked.
pub(crate) const MAX_UNKNOWN_REVOKED: usize = MAX_ADMIN_ACTIONS / 2;

/// Worker ids kept per banned secret: more than any limited invite admits.
pub(super) const MAX_BANNED_NAMES: u64 = 10_000;

pub trait AdminActionStore {
    /// Revokes an invite, and the session tokens of the workers that it admitted. Above [`MAX_ADMIN_ACTIONS`], the
    /// revocations that expire first are deleted; each lasts until `until` or the invite's expiry, whichever is later.
    ///
    /// An unknown invite may still be valid, so it is revoked too, unless [`MAX_UNKNOWN_REVOKED`] revocations are
    /// stored. That keeps made-up ids from evicting real ones. Returns false in that case.
    fn revoke_invite(&self, jti: String, until: UnixMillis) -> StoreFuture<bool>;

    /// Stores an admin action on a session, with the same limit as revocations. A later `Drain` never replaces `End`.
    fn set_session_action(
        &self,
        session: WorkerSessionId,
        action: SessionAction,
        until: UnixMillis,
    ) -> StoreFuture<()>;

    /// Revokes the session tokens of `worker` whose generation (a version number in each token) is below `generation`.
    ///
    /// A generation is a timestamp, and also serves as the expiry time of this revocation. At most
    /// [`MAX_ADMIN_ACTIONS`] such revocations are stored.
    fn revoke_tokens(&self, worker: WorkerId, generation: UnixMillis) -> StoreFuture<()>;

    /// Bans a worker, and every other worker with the same secret. Returns `None` for an unknown worker.
    fn ban_worker(&self, worker: WorkerId) -> StoreFuture<Option<Profile>>;

    /// Reverses [`Self::ban_worker`], and clears the device's strikes.
    fn unban_worker(&self, worker: WorkerId) -> StoreFuture<Option<Profile>>;

    /// Returns up to `most` banned devices, the most recently banned first.
    fn banned_devices(&self, most: usize) -> StoreFuture<Vec<BannedDevice>>;

    /// Pauses the devices of `workers`, or resumes them if `pause` is `None`. Unknown workers are skipped.
    fn set_pause(&self, workers: Vec<WorkerId>, pause: Option<AdminPause>) -> StoreFuture<()>;

    /// Returns the paused devices, each as the digest of its secret.
    fn pauses(&self) -> StoreFuture<Vec<(Digest32, AdminPause)>>;

    /// Returns all stored revocations, session actions and bans.
    fn admin_actions(&self) -> StoreFuture<StoredAdminActions>;
}

/// An admin action on a worker's session. Later variants override earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SessionAction {
    /// The worker may finish its running shards.
    Drain,
    /// The session ends at once.
    End,
}

/// Workers of one browser profile, or of one native program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Profile {
    /// A sequence number that increases with each ban or unban on this node.
    pub serial: u64,
    /// The digest of the secret that the workers share.
    pub secret: Digest32,
    /// The known worker ids, sorted.
    pub workers: Vec<WorkerId>,
}

/// A banned browser profile or native program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BannedDevice {
    /// The worker id that the device used last.
    pub worker: WorkerId,
    /// An admin's name for the device, or else the volunteer's.
    pub name: Option<DeviceName>,
    /// Wall time of the ban.
    pub since: UnixMillis,
    /// The number of jobs in which the device was outvoted.
    pub strikes: u32,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredAdminActions {
    /// The ids of revoked invites, each with the expiry of its revocation.
    pub revoked: Vec<(String, UnixMillis)>,
    /// Session actions, each with its expiry.
    pub sessions: Vec<(WorkerSessionId, SessionAction, UnixMillis)>,
    /// The workers whose session tokens were revoked, each with the lowest token generation (a version number in each
    /// token) that is still valid.
    pub token_generations: Vec<(WorkerId, UnixMillis)>,
    /// Banned workers, each with the digest of its secret.
    pub banned: Vec<(WorkerId, Digest32)>,
}
