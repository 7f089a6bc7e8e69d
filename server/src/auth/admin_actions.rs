//! Admin actions on invites and workers (revoke, drain, disconnect, ban, pause), cached in memory so that every hello
//! and worker request is checked against them.
//!
//! An action is stored before it takes effect, and is kept longer than any affected token is valid. Time alone never
//! removes one, because a clock that is set back could make such a token valid again; expired actions are evicted only
//! when there are very many. Bans are kept forever, and pauses as long as the device's record. `dispatch` ends or
//! pauses the live sessions.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use shared::ids::{Digest32, WorkerId, WorkerSessionId};
use shared::time::UnixMillis;
use shared::wire::AdminPause;
use store::clock::Clock;
use store::{MAX_ADMIN_ACTIONS, Profile, SessionAction, Store, StoreError, StoredAdminActions};

use crate::auth::session_token::{FIRST_GENERATION, MAX_ABSENCE_DAYS, SessionClaims};

/// Time for which an action must be kept: no affected session token is issued after it, and none lives longer. Includes
/// an hour of margin.
const KEPT_MS: u64 = (MAX_ABSENCE_DAYS * 86_400 + 3600) * 1000;

/// The admin actions in effect.
#[derive(Debug)]
pub(crate) struct AdminActions {
    clock: Clock,
    store: Arc<dyn Store>,
    known: Mutex<Known>,
    /// By the digest of the device's secret.
    pauses: Mutex<HashMap<Digest32, AdminPause>>,
    /// Held while `pauses` is reloaded, so that an older reading never replaces a newer one.
    reloading_pauses: tokio::sync::Mutex<()>,
}

/// Admin actions that this node had not seen.
#[derive(Debug)]
pub(crate) struct NewAdminActions {
    /// The sessions to end.
    pub(crate) dismissed: Vec<Dismissed>,
    /// The sessions to drain.
    pub(crate) draining: Vec<WorkerSessionId>,
}

#[derive(Debug, Default)]
struct Known {
    revoked: HashMap<String, UnixMillis>,
    sessions: HashMap<WorkerSessionId, (SessionAction, UnixMillis)>,
    /// For each worker whose session tokens were revoked, the lowest generation (a version number in each token) that
    /// is still valid.
    token_generations: HashMap<WorkerId, UnixMillis>,
    banned_workers: HashSet<WorkerId>,
    banned_secrets: HashSet<Digest32>,
    /// Serial number of each device's latest ban or unban since startup, because database replies can arrive out of
    /// commit order.
    bans: HashMap<Digest32, u64>,
}

impl AdminActions {
    pub(crate) async fn load(store: Arc<dyn Store>, clock: Clock) -> Result<Self, StoreError> {
        let known = store.admin_actions().await?.into();
        let pauses = store.pauses().await?.into_iter().collect();
        Ok(Self {
            clock,
            store,
            known: Mutex::new(known),
            pauses: Mutex::new(pauses),
            reloading_pauses: tokio::sync::Mutex::default(),
        })
    }

    /// Reloads the stored actions, which another node may have added to, and returns the new ones.
    pub(crate) async fn reload(&self) -> Result<NewAdminActions, StoreError> {
        self.reload_pauses().await?;
        let stored: Known = self.store.admin_actions().await?.into();
        let mut known = self.known();
        let secrets = stored.banned_secrets.difference(&known.banned_secrets);
        let invites = stored
            .revoked
            .keys()
            .filter(|it| !known.revoked.contains_key(*it));
        let mut added = NewAdminActions {
            dismissed: secrets
                .map(|secret| Dismissed::Profile(*secret))
                .chain(invites.map(|invite| Dismissed::Invite(invite.clone())))
                .collect(),
            draining: Vec::new(),
        };
        for (session, (action, _)) in &stored.sessions {
            if known
                .sessions
                .get(session)
                .is_some_and(|(known, _)| known >= action)
            {
                continue;
            }
            match action {
                SessionAction::End => added.dismissed.push(Dismissed::Session(*session)),
                SessionAction::Drain => added.draining.push(*session),
            }
        }
        *known = stored;
        Ok(added)
    }

    pub(crate) fn is_revoked(&self, jti: &str) -> bool {
        self.known().revoked.contains_key(jti)
    }

    pub(crate) fn is_banned(&self, secret: Digest32) -> bool {
        self.known().banned_secrets.contains(&secret)
    }

    pub(crate) fn is_worker_banned(&self, worker: &WorkerId) -> bool {
        self.known().banned_workers.contains(worker)
    }

    pub(crate) fn has_bans(&self) -> bool {
        !self.known().banned_secrets.is_empty()
    }

    /// Returns the admin action on a session, if any.
    pub(crate) fn about(&self, session: WorkerSessionId) -> Option<SessionAction> {
        self.known()
            .sessions
            .get(&session)
            .map(|(action, _)| *action)
    }

    /// Returns the generation to put into a new session token for `worker`. A generation is a version number, and the
    /// worker's tokens with a lower one are revoked.
    pub(crate) fn token_generation(&self, worker: &WorkerId) -> UnixMillis {
        self.known().token_generation(worker)
    }

    /// Whether a session token with these claims is still allowed.
    pub(crate) fn allow(&self, claims: &SessionClaims) -> bool {
        let known = self.known();
        let is_current = match known.sessions.get(&claims.session) {
            Some((SessionAction::End, _)) => false,
            // A worker that was told to finish its running shards and leave (a drain) still needs its token until then.
            Some((SessionAction::Drain, _)) => true,
            None => claims.generation >= known.token_generation(&claims.worker),
        };
        let is_revoked = known.revoked.contains_key(&claims.invite);
        is_current && !is_revoked && !known.banned_workers.contains(&claims.worker)
    }

    /// Revokes an invite, and the session tokens of the workers that used it. Returns false for an unknown invite if
    /// too many of those are already revoked. After an error, the revocation may still take effect at the next start.
    pub(crate) async fn revoke(&self, jti: &str) -> Result<bool, StoreError> {
        let until = self.end();
        let is_revoked = self.store.revoke_invite(jti.to_owned(), until).await?;
        if is_revoked {
            self.known().revoke(jti, until);
        }
        Ok(is_revoked)
    }

    /// Applies an admin action to a session.
    pub(crate) async fn apply(
        &self,
        session: WorkerSessionId,
        action: SessionAction,
    ) -> Result<(), StoreError> {
        let until = self.end();
        self.store
            .set_session_action(session, action, until)
            .await?;
        self.known().note(session, action, until);
        Ok(())
    }

    /// Drains or ends a worker's session, as `action` says. Also revokes the session tokens that the worker got
    /// earlier, with which it could otherwise open a new session.
    pub(crate) async fn dismiss(
        &self,
        worker: &WorkerId,
        session: WorkerSessionId,
        action: SessionAction,
    ) -> Result<(), StoreError> {
        self.apply(session, action).await?;
        // Revoke the worker's tokens by raising the minimum generation (a version number in each token). Comparing
        // times of issue would be unsafe: after a crash, or on another node's clock, an existing token may be dated in
        // the future.
        let generation = self.end().max(self.token_generation(worker).plus(1));
        self.store.revoke_tokens(worker.clone(), generation).await?;
        self.known().revoke_tokens(worker, generation);
        Ok(())
    }

    /// Records that a draining session has ended. That takes effect at once, and the future waits for the store. If the
    /// store fails, the session is drained again when it returns after a restart.
    pub(crate) fn drained(&self, session: WorkerSessionId) -> impl Future<Output = ()> + use<> {
        let until = self.end();
        self.known().note(session, SessionAction::End, until);
        let stored = self
            .store
            .set_session_action(session, SessionAction::End, until);
        async move {
            if let Err(error) = stored.await {
                tracing::debug!("cannot store the end of a session: {error}");
            }
        }
    }

    /// Bans a worker and all others with the same device secret. Returns `None` for an unknown worker.
    pub(crate) async fn ban(&self, worker: WorkerId) -> Result<Option<Profile>, StoreError> {
        let banned = self.store.ban_worker(worker).await?;
        if let Some(profile) = &banned {
            self.known().ban(profile);
        }
        Ok(banned)
    }

    pub(crate) async fn unban(&self, worker: WorkerId) -> Result<Option<Profile>, StoreError> {
        let allowed = self.store.unban_worker(worker).await?;
        if let Some(profile) = &allowed {
            self.known().unban(profile);
        }
        Ok(allowed)
    }

    pub(crate) fn pause_of(&self, secret: Digest32) -> Option<AdminPause> {
        self.pauses().get(&secret).cloned()
    }

    /// Pauses the devices of `workers`, or resumes them if `pause` is `None`.
    pub(crate) async fn set_pause(
        &self,
        workers: Vec<WorkerId>,
        pause: Option<AdminPause>,
    ) -> Result<(), StoreError> {
        self.store.set_pause(workers, pause).await?;
        self.reload_pauses().await
    }

    pub(crate) async fn reload_pauses(&self) -> Result<(), StoreError> {
        let _reloading = self.reloading_pauses.lock().await;
        let stored = self.store.pauses().await?.into_iter().collect();
        *self.pauses() = stored;
        Ok(())
    }

    fn pauses(&self) -> MutexGuard<'_, HashMap<Digest32, AdminPause>> {
        self.pauses.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn end(&self) -> UnixMillis {
        self.clock.running().plus(KEPT_MS)
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Evicts the action that expires first if there are too many, as the database does.
fn forget_excess<K: Clone + Eq + Hash, V>(
    admin_actions: &mut HashMap<K, V>,
    end: fn(&V) -> UnixMillis,
) {
    if admin_actions.len() <= MAX_ADMIN_ACTIONS {
        return;
    }
    let first = admin_actions.iter().min_by_key(|(_, action)| end(action));
    if let Some(first) = first.map(|(key, _)| key.clone()) {
        admin_actions.remove(&first);
    }
}

impl Known {
    fn revoke(&mut self, jti: &str, until: UnixMillis) {
        self.revoked.insert(jti.to_owned(), until);
        forget_excess(&mut self.revoked, |until| *until);
    }

    fn token_generation(&self, worker: &WorkerId) -> UnixMillis {
        self.token_generations
            .get(worker)
            .copied()
            .unwrap_or(FIRST_GENERATION)
    }

    fn revoke_tokens(&mut self, worker: &WorkerId, generation: UnixMillis) {
        let generation = generation.max(self.token_generation(worker));
        self.token_generations.insert(worker.clone(), generation);
        forget_excess(&mut self.token_generations, |until| *until);
    }

    fn ban(&mut self, profile: &Profile) {
        if self.is_last_ban(profile) {
            self.banned_secrets.insert(profile.secret);
            self.banned_workers.extend(profile.workers.iter().cloned());
        }
    }

    fn unban(&mut self, profile: &Profile) {
        if self.is_last_ban(profile) {
            self.banned_secrets.remove(&profile.secret);
            for worker in &profile.workers {
                self.banned_workers.remove(worker);
            }
        }
    }

    fn is_last_ban(&mut self, profile: &Profile) -> bool {
        let last = self.bans.entry(profile.secret).or_default();
        let is_last = profile.serial > *last;
        *last = profile.serial.max(*last);
        is_last
    }

    fn note(&mut self, session: WorkerSessionId, action: SessionAction, until: UnixMillis) {
        let known = self.sessions.entry(session).or_insert((action, until));
        *known = (known.0.max(action), known.1.max(until));
        forget_excess(&mut self.sessions, |(_, until)| *until);
    }
}

impl From<StoredAdminActions> for Known {
    fn from(stored: StoredAdminActions) -> Self {
        let sessions = stored.sessions.into_iter();
        Self {
            revoked: stored.revoked.into_iter().collect(),
            sessions: sessions
                .map(|(session, action, until)| (session, (action, until)))
                .collect(),
            token_generations: stored.token_generations.into_iter().collect(),
            banned_secrets: stored.banned.iter().map(|(_, secret)| *secret).collect(),
            banned_workers: stored
                .banned
                .into_iter()
                .map(|(worker, _)| worker)
                .collect(),
            bans: HashMap::new(),
        }
    }
}

/// The sessions that an operator has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Dismissed {
    Session(WorkerSessionId),
    /// All sessions that joined with this invite.
    Invite(String),
    /// All sessions of a device, identified by the hash of its secret.
    Profile(Digest32),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn session(number: usize) -> WorkerSessionId {
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&(number as u64).to_le_bytes());
        WorkerSessionId::from_bytes(bytes)
    }

    #[test]
    fn last_committed_ban_or_unban_wins() {
        let worker: WorkerId = "worker-a".parse().unwrap();
        let profile = |serial| Profile {
            serial,
            secret: Digest32::of(b"own"),
            workers: vec![worker.clone()],
        };
        let mut known = Known::default();
        known.ban(&profile(1));
        known.unban(&profile(3));
        known.ban(&profile(2));
        assert!(known.banned_secrets.is_empty() && known.banned_workers.is_empty());
        known.ban(&profile(4));
        assert_eq!(known.banned_workers, HashSet::from([worker]));
    }

    #[test]
    fn excess_admin_actions_evict_the_earliest_expiry() {
        let mut known = Known::default();
        let end = |number: usize| UnixMillis(number as u64);
        for number in 0..MAX_ADMIN_ACTIONS {
            known.revoke(&format!("invite-{number}"), end(number));
            known.note(session(number), SessionAction::End, end(number));
        }
        // Repeating an action does not add an entry.
        known.revoke("invite-1", end(MAX_ADMIN_ACTIONS));
        known.note(session(1), SessionAction::End, end(MAX_ADMIN_ACTIONS));
        assert_eq!(known.revoked.len(), MAX_ADMIN_ACTIONS);
        assert_eq!(known.sessions.len(), MAX_ADMIN_ACTIONS);

        known.note(
            session(MAX_ADMIN_ACTIONS),
            SessionAction::End,
            end(MAX_ADMIN_ACTIONS),
        );
        assert_eq!(
            known.revoked.len(),
            MAX_ADMIN_ACTIONS,
            "revocations are limited separately"
        );
        let is_known =
            [0, 1, 2, MAX_ADMIN_ACTIONS].map(|it| known.sessions.contains_key(&session(it)));
        assert_eq!(is_known, [false, true, true, true]);

        known.revoke("another", end(MAX_ADMIN_ACTIONS));
        let is_known = ["invite-0", "invite-1", "invite-2", "another"]
            .map(|jti| known.revoked.contains_key(jti));
        assert_eq!(is_known, [false, true, true, true]);
    }
}
