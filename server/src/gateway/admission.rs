//! Worker admission: authentication and worker id assignment.
//!
//! Invites and session tokens are the credentials. Worker ids belong to a device's secret, and each tab gets its own. A
//! session token opens its own id. While that id is in use, another id counts as another use of the invite; if no use
//! is left, the token takes its id over. So no holder of a shared invite can exceed the invite's limit. Tokens are in
//! `auth::invites` and `auth::session_token`, bans and revocations in `auth::admin_actions`.

use shared::group::LOCAL_GROUP;
use shared::ids::{Digest32, WorkerId, WorkerSessionId};
use shared::time::UnixMillis;
use shared::wire::{ByeReason, Credential, Hello, ProtocolVersion};
use store::invite_state::Closed;
use store::{Admission, Entry, EntryInvite, SessionAction, StoreError, random};

use super::presence::Claim;
use super::sockets::Gateway;
use crate::auth::session_token::SessionClaims;
use crate::cluster::rpc::RpcRequest;

/// Attempts to generate a fresh worker id; one fails only if the id is taken.
const MAX_ID_ATTEMPTS: usize = 8;
const NAME_LETTERS: &[u8] = b"abcdefghijklmnopqrstuvwxyz0123456789";
const NAME_LENGTH: usize = 6;

/// A worker that may join.
#[derive(Debug)]
pub(super) struct Admitted {
    /// The worker's id, which may differ from the requested one, its session, and its original invite.
    pub(super) claims: SessionClaims,
    /// The worker resumes an existing session.
    pub(super) resumes: bool,
    /// The token that resumes the session.
    pub(super) token: String,
    /// Digest of the device's secret.
    pub(super) secret: Digest32,
    /// Reserves the worker id until dropped.
    pub(super) _claim: Claim,
}

/// The permissions of a credential.
struct Allowed {
    /// The invite that an additional worker id counts against.
    invite: EntryInvite,
    by: CredentialKind,
}

enum CredentialKind {
    Invite,
    /// A session token, which is valid for one worker id only.
    Token {
        resume: Option<WorkerSessionId>,
        generation: UnixMillis,
    },
}

impl Allowed {
    const fn resume(&self) -> Option<WorkerSessionId> {
        match self.by {
            CredentialKind::Invite => None,
            CredentialKind::Token { resume, .. } => resume,
        }
    }

    const fn is_bound_to_id(&self) -> bool {
        match self.by {
            CredentialKind::Invite => false,
            CredentialKind::Token { .. } => true,
        }
    }

    /// Returns the invite that the requested worker id counts against.
    fn invite_for_requested_id(&self) -> Option<EntryInvite> {
        match self.by {
            CredentialKind::Invite => Some(self.invite.clone()),
            CredentialKind::Token { .. } => None,
        }
    }
}

impl Gateway {
    pub(super) async fn admit(
        &self,
        hello: &Hello,
        connection: u64,
        is_visitor: bool,
    ) -> Result<Admitted, ByeReason> {
        if hello.version != ProtocolVersion::CURRENT {
            return Err(ByeReason::UnsupportedVersion);
        }
        let secret = hello.secret.digest();
        if self.admin_actions.is_banned(secret) {
            return Err(ByeReason::Banned);
        }
        let allowed = self.check_credential(hello).await?;
        let group = allowed.invite.group.as_ref();
        // The jobs of this group must stay on this machine, even if one of its tokens has left it.
        if is_visitor && group.is_some_and(|name| name.as_str() == LOCAL_GROUP) {
            return Err(ByeReason::Unauthorized("local_group".into()));
        }
        let named = self.take_name(hello, &allowed, connection).await?;
        self.prolong_drain(named.session).await?;
        let loaded = self.devices.load(&named.worker).await;
        loaded.map_err(|error| store_failed(&error))?;
        let resumes = allowed.resume() == Some(named.session);
        let generation = match allowed.by {
            // If the worker presented a session token, the new token gets the same generation (the version number by
            // which tokens are revoked). A revocation that happens while the worker is being admitted then covers both
            // tokens.
            CredentialKind::Token { generation, .. } if named.worker == hello.worker => generation,
            CredentialKind::Invite | CredentialKind::Token { .. } => {
                self.admin_actions.token_generation(&named.worker)
            }
        };
        let claims = SessionClaims {
            generation,
            worker: named.worker,
            session: named.session,
            invite: allowed.invite.jti,
            group: allowed.invite.group,
        };
        Ok(Admitted {
            resumes,
            token: self.issue(&claims, secret),
            claims,
            secret,
            _claim: named.claim,
        })
    }

    /// Issues a session token with a later expiry; `None` if the session is draining or ended.
    pub(super) fn renew(&self, me: &Admitted) -> Option<String> {
        let is_to_end = self.admin_actions.about(me.claims.session).is_some();
        (!is_to_end).then(|| self.issue(&me.claims, me.secret))
    }

    fn issue(&self, claims: &SessionClaims, secret: Digest32) -> String {
        self.tokens
            .issue(claims.clone(), secret, self.clock.running())
    }

    /// Extends a drain when its session gets a new token, which the drain must outlive.
    async fn prolong_drain(&self, session: WorkerSessionId) -> Result<(), ByeReason> {
        if self.admin_actions.about(session) != Some(SessionAction::Drain) {
            return Ok(());
        }
        let prolonged = self
            .admin_actions
            .apply(session, SessionAction::Drain)
            .await;
        prolonged.map_err(|error| store_failed(&error))
    }

    /// Claims the requested worker id, or a fresh one if that is unavailable. Assignments are signed for one id, so a
    /// fresh id also gets a new session.
    async fn take_name(
        &self,
        hello: &Hello,
        allowed: &Allowed,
        connection: u64,
    ) -> Result<Named, ByeReason> {
        let session = allowed.resume().unwrap_or_else(random_session_id);
        let entry = Entry {
            worker: hello.worker.clone(),
            secret: hello.secret.digest(),
            invite: allowed.invite_for_requested_id(),
        };
        // Another tab of the same browser may be using the id on another node.
        let is_further_tab = allowed.is_bound_to_id() && allowed.resume().is_none();
        let request = RpcRequest::IsTaken(entry.worker.clone());
        let outcome = match is_further_tab && self.node_client.ask(&request).await.contains(&true) {
            true => self.check_id(&entry).await?.unwrap_or(NameOutcome::Live),
            false => self.claim(entry.clone(), session, connection).await?,
        };
        let is_live = match outcome {
            NameOutcome::Granted(named) => return Ok(named),
            NameOutcome::UsedUp => return Err(used_up()),
            NameOutcome::OtherGroup => return Err(other_group()),
            NameOutcome::Foreign if allowed.is_bound_to_id() => {
                return Err(ByeReason::ForeignWorkerId);
            }
            NameOutcome::Foreign => false,
            NameOutcome::Live => true,
        };
        let further = Entry {
            invite: Some(allowed.invite.clone()),
            ..entry
        };
        match self.claim_fresh(&further, connection).await? {
            Some(named) => Ok(named),
            None if is_live && allowed.is_bound_to_id() => {
                Ok(self.take_over(further.worker, connection))
            }
            None => Err(used_up()),
        }
    }

    /// Takes over a worker id that is in use. Its current session ends when the new one begins.
    fn take_over(&self, worker: WorkerId, connection: u64) -> Named {
        let session = random_session_id();
        let claim = self.presence.take_over(&worker, session, connection);
        Named {
            worker,
            session,
            claim,
        }
    }

    async fn check_credential(&self, hello: &Hello) -> Result<Allowed, ByeReason> {
        match &hello.credential {
            Credential::Invite(token) => {
                let claims = self
                    .invites
                    .check_anywhere(token, self.clock.wall())
                    .await
                    .map_err(|error| ByeReason::Unauthorized(error.reason().into()))?;
                Ok(Allowed {
                    invite: EntryInvite {
                        jti: claims.jti,
                        is_limited: claims.max_uses.is_some(),
                        group: claims.group,
                    },
                    by: CredentialKind::Invite,
                })
            }
            Credential::Session { token, resume } => {
                let claims = self
                    .session_of(token, Some(hello.secret.digest()), &hello.worker)
                    .filter(|claims| *resume || self.admin_actions.about(claims.session).is_none())
                    .ok_or(ByeReason::SessionUnknown)?;
                // The token does not say whether its invite is limited, so an invite that is no longer stored
                // admits no new ids.
                Ok(Allowed {
                    invite: EntryInvite {
                        jti: claims.invite,
                        is_limited: true,
                        group: claims.group,
                    },
                    by: CredentialKind::Token {
                        resume: resume.then_some(claims.session),
                        generation: claims.generation,
                    },
                })
            }
        }
    }

    fn session_of(
        &self,
        token: &str,
        secret: Option<Digest32>,
        worker: &WorkerId,
    ) -> Option<SessionClaims> {
        let claims = self.tokens.check(token, secret, self.clock.running())?;
        let is_allowed = claims.worker == *worker && self.admin_actions.allow(&claims);
        is_allowed.then_some(claims)
    }

    /// Returns the claims of the session token in an HTTP header, if it would open a new session after a page reload.
    pub(crate) fn reopened_claims(&self, header: &str, worker: &WorkerId) -> Option<SessionClaims> {
        let (token, secret) = shared::group::split_proof(header);
        let claims = self.session_of(token, secret, worker);
        claims.filter(|claims| self.admin_actions.about(claims.session).is_none())
    }

    /// Explains why [`Self::reopened_claims`] rejects a token; `None` unless this server issued it to the worker.
    pub(crate) fn end_of_membership(
        &self,
        header: &str,
        worker: &WorkerId,
    ) -> Option<&'static str> {
        let (token, secret) = shared::group::split_proof(header);
        let claims = self.tokens.check(token, secret, UnixMillis(0));
        let claims = claims.filter(|it| it.worker == *worker)?;
        Some(if self.admin_actions.is_worker_banned(worker) {
            "banned"
        } else if self.admin_actions.is_revoked(&claims.invite) {
            Closed::Revoked.reason()
        } else if self.admin_actions.about(claims.session).is_some()
            || !self.admin_actions.allow(&claims)
        {
            "ended_session"
        } else {
            "expired_session"
        })
    }

    /// Claims a worker id that is not in use. The id is stored only after the admission check and the claim have
    /// succeeded.
    async fn claim(
        &self,
        entry: Entry,
        session: WorkerSessionId,
        connection: u64,
    ) -> Result<NameOutcome, ByeReason> {
        let outlook = self.store.check_entry(entry.clone()).await;
        let outlook = outlook.map_err(|error| store_failed(&error))?;
        if let Some(rejection) = NameOutcome::rejection(outlook) {
            return Ok(rejection);
        }
        let worker = entry.worker.clone();
        let Some(claim) = self.presence.claim(&worker, session, connection).await else {
            return Ok(NameOutcome::Live);
        };
        if outlook == Admission::Open {
            let admitted = self.store.admit_worker(entry).await;
            let admitted = admitted.map_err(|error| store_failed(&error))?;
            if let Some(rejection) = NameOutcome::rejection(admitted) {
                return Ok(rejection);
            }
        }
        Ok(NameOutcome::Granted(Named {
            worker,
            session,
            claim,
        }))
    }

    /// Returns the reason why the database would reject this worker id, whether or not it is in use.
    async fn check_id(&self, entry: &Entry) -> Result<Option<NameOutcome>, ByeReason> {
        let outlook = self.store.check_entry(entry.clone()).await;
        outlook
            .map(NameOutcome::rejection)
            .map_err(|error| store_failed(&error))
    }

    /// Claims a random unused worker id. Returns `None` if the invite is used up.
    async fn claim_fresh(
        &self,
        entry: &Entry,
        connection: u64,
    ) -> Result<Option<Named>, ByeReason> {
        for _ in 0..MAX_ID_ATTEMPTS {
            let entry = Entry {
                worker: random_worker_id(),
                ..entry.clone()
            };
            match self.claim(entry, random_session_id(), connection).await? {
                NameOutcome::Granted(named) => return Ok(Some(named)),
                NameOutcome::UsedUp => return Ok(None),
                NameOutcome::OtherGroup => return Err(other_group()),
                NameOutcome::Foreign | NameOutcome::Live => {}
            }
        }
        Err(ByeReason::Full)
    }
}

/// A worker id claimed for a session.
struct Named {
    worker: WorkerId,
    session: WorkerSessionId,
    claim: Claim,
}

/// The outcome of requesting a worker id.
enum NameOutcome {
    Granted(Named),
    /// The id belongs to another device's secret.
    Foreign,
    /// Another session is connected under the id.
    Live,
    /// The invite has no uses left.
    UsedUp,
    /// The device is in another group than the invite's.
    OtherGroup,
}

impl NameOutcome {
    const fn rejection(admission: Admission) -> Option<Self> {
        match admission {
            Admission::Noted | Admission::Open => None,
            Admission::Foreign => Some(Self::Foreign),
            Admission::OtherGroup => Some(Self::OtherGroup),
            Admission::UsedUp | Admission::Unknown => Some(Self::UsedUp),
        }
    }
}

fn other_group() -> ByeReason {
    ByeReason::Unauthorized("other_group".into())
}

fn used_up() -> ByeReason {
    ByeReason::Unauthorized(Closed::UsedUp.reason().into())
}

/// Rejects a worker whose id cannot be stored, with a reason that lets it retry later.
fn store_failed(error: &StoreError) -> ByeReason {
    tracing::warn!("cannot admit a worker: {error}");
    ByeReason::Full
}

fn random_worker_id() -> WorkerId {
    let letters = (0..NAME_LENGTH).map(|_| {
        let index = random::below(NAME_LETTERS.len() as u64) as usize;
        char::from(NAME_LETTERS[index])
    });
    let name = format!("worker-{}", letters.collect::<String>());
    name.parse()
        .expect("letters, digits and a dash are allowed")
}

fn random_session_id() -> WorkerSessionId {
    WorkerSessionId::from_bytes(random::bytes())
}
