//! Worker invites: issuing, validation, tracking the newest one, and resolving links.
//!
//! Their formats are in `token`, `urls` and `links`. See also `gateway::admission` (joining), `api::invites` (routes),
//! `session_token` (tokens that outlive an invite) and `admin_actions` (revocation).

pub(crate) mod links;
pub(crate) mod settings;
mod token;
mod urls;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use http_api::InviteState;
use scheduler::Network;
use shared::group::GroupName;
use shared::ids::Digest32;
use shared::time::UnixMillis;
use store::invite_state::{Closed, InviteUses, InviteValidity, Rank, is_over};
use store::{
    InviteLink, InviteRecord, InviteToken, ListedInvite, NewInvite, Store, StoreError, random,
};

use crate::auth::admin_actions::AdminActions;
use crate::net::address::is_public;
pub(crate) use token::{InviteClaims, InviteError, InviteKey, is_invite};
pub(crate) use urls::{Issued, WORKER_PAGE};

const MAX_LISTED: usize = 1_000;

/// Parameters of a new invite.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct InviteTerms {
    pub ttl_sec: u64,
    pub is_long_lived: bool,
    pub label: Option<String>,
    /// Maximum workers that may join; `None` if unlimited.
    pub max_uses: Option<u32>,
    pub group: Option<GroupName>,
    /// The invite gets no short code and no phrase, which the list of invites would show.
    pub omits_links: bool,
}

/// The operator's invite policy.
#[derive(Debug, Clone, Copy)]
pub(crate) struct InviteRules {
    /// Only the [`Newest`] invites admit workers.
    pub require_latest: bool,
    /// Length of a short code, in characters.
    pub code_length: usize,
    pub phrase_words: usize,
    /// Number of invites whose short links are kept.
    pub max_kept: u64,
}

/// The target of an invite link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Destination {
    Invite(InviteToken),
    Expired,
    Unknown,
}

/// The newest invite of each series, with its serial number.
type Newest = BTreeMap<Series, (u64, InviteRecord)>;

/// The invites that replace each other: their group, and whether they are long-lived.
type Series = (Option<GroupName>, bool);

pub(crate) fn series_of(invite: &InviteRecord) -> Series {
    (invite.group.clone(), invite.is_long_lived)
}

fn newest_of<'n>(
    newest: &'n Newest,
    group: &Option<GroupName>,
) -> impl Iterator<Item = &'n InviteRecord> {
    let both = newest.range((group.clone(), false)..=(group.clone(), true));
    both.map(|(_, (_, invite))| invite)
}

async fn load_newest(store: &dyn Store) -> Result<Newest, StoreError> {
    let invites = store.newest_invites().await?.into_iter();
    Ok(invites.map(|it| (series_of(&it.1), it)).collect())
}

/// Issues and validates invites.
pub(crate) struct Invites {
    key: InviteKey,
    /// Id of the server's signing key, included in each invite.
    kid: String,
    rules: InviteRules,
    newest: Mutex<Newest>,
    /// Held while issuing or reloading, so that concurrent `issue_if_none` calls create only one invite.
    making: tokio::sync::Mutex<()>,
    /// A worker has joined from a public address since startup.
    has_public_workers: AtomicBool,
    admin_actions: Arc<AdminActions>,
    store: Arc<dyn Store>,
}

impl std::fmt::Debug for Invites {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Invites([redacted])")
    }
}

impl Invites {
    /// Creates the registry, loading the newest invites from the database.
    pub(crate) async fn load(
        store: Arc<dyn Store>,
        admin_actions: Arc<AdminActions>,
        key: InviteKey,
        kid: Digest32,
        rules: InviteRules,
    ) -> Result<Self, StoreError> {
        Ok(Self {
            key,
            kid: kid.to_string(),
            rules,
            newest: Mutex::new(load_newest(&*store).await?),
            making: tokio::sync::Mutex::default(),
            has_public_workers: AtomicBool::new(false),
            admin_actions,
            store,
        })
    }

    /// Reloads the newest invites, which another node may have issued.
    pub(crate) async fn reload(&self) -> Result<(), StoreError> {
        let _making = self.making.lock().await;
        let newest = load_newest(&*self.store).await?;
        *self.newest() = newest;
        Ok(())
    }

    /// Issues an invite, which becomes the newest once stored.
    pub(crate) async fn issue(
        &self,
        now: UnixMillis,
        terms: InviteTerms,
    ) -> Result<Issued, StoreError> {
        let _making = self.making.lock().await;
        self.make(now, terms).await
    }

    /// Like [`Self::issue`], unless a usable invite of the same series exists, which the new one might replace.
    pub(crate) async fn issue_if_none(
        &self,
        now: UnixMillis,
        terms: InviteTerms,
    ) -> Result<Option<Issued>, StoreError> {
        let _making = self.making.lock().await;
        let known = self.list().await?;
        let is_open = |it: &ListedInvite| {
            it.record.group == terms.group
                && it.record.is_long_lived == terms.is_long_lived
                && self.state(it, now) == InviteState::Open
        };
        if known.iter().any(is_open) {
            return Ok(None);
        }
        self.make(now, terms).await.map(Some)
    }

    /// Returns the usable invite of the same group that lasts longest, with its record. Issues one if there is none, and
    /// then returns no record.
    pub(crate) async fn reuse_or_issue(
        &self,
        now: UnixMillis,
        terms: InviteTerms,
    ) -> Result<(Issued, Option<InviteRecord>), StoreError> {
        let _making = self.making.lock().await;
        let usable = self.list().await?.into_iter().filter(|it| {
            // The token of a group's invite without links was for its creator alone.
            let is_withheld = it.record.group.is_some() && it.code.is_none();
            it.record.group == terms.group
                && !is_withheld
                && self.state(it, now) == InviteState::Open
        });
        let Some(it) = usable.min_by_key(|it| Reverse(it.record.expires_at_sec)) else {
            return Ok((self.make(now, terms).await?, None));
        };
        let issued = Issued {
            token: self.key.token(&it.record, &self.kid),
            code: it.code,
            phrase: it.phrase,
            expires_at: UnixMillis(it.record.expires_at_sec * 1000),
        };
        Ok((issued, Some(it.record)))
    }

    async fn make(&self, now: UnixMillis, terms: InviteTerms) -> Result<Issued, StoreError> {
        let issued_at_sec = now.0 / 1000;
        let record = InviteRecord {
            jti: uuid::Builder::from_random_bytes(random::bytes())
                .into_uuid()
                .to_string(),
            issued_at_sec,
            expires_at_sec: issued_at_sec + terms.ttl_sec,
            label: terms.label,
            max_uses: terms.max_uses,
            group: terms.group,
            is_long_lived: terms.is_long_lived,
        };
        let token = self.key.token(&record, &self.kid);
        let expires_at = UnixMillis(record.expires_at_sec * 1000);
        let (codes, phrases) = match terms.omits_links {
            true => Default::default(),
            false => (
                links::codes(self.rules.code_length),
                links::phrases(self.rules.phrase_words),
            ),
        };
        let recorded = self
            .store
            .record_invite(NewInvite {
                record: record.clone(),
                token: token.clone(),
                codes,
                phrases,
                max_kept: self.rules.max_kept,
            })
            .await?;
        let mut newest = self.newest();
        if newest
            .get(&series_of(&record))
            .is_none_or(|(known, _)| *known < recorded.serial)
        {
            newest.insert(series_of(&record), (recorded.serial, record));
        }
        Ok(Issued {
            token,
            code: recorded.code,
            phrase: recorded.phrase,
            expires_at,
        })
    }

    /// Whether an invite stays valid when a newer one is issued.
    pub(crate) const fn keeps_earlier(&self) -> bool {
        !self.rules.require_latest
    }

    /// Whether any invite is known, even one that has expired.
    pub(crate) fn any_issued(&self) -> bool {
        !self.newest().is_empty()
    }

    /// Records that a worker was admitted.
    pub(crate) fn note_arrival(&self, from: Network) {
        if is_public(from) {
            self.has_public_workers.store(true, Ordering::Relaxed);
        }
    }

    /// Whether anyone may join: a newest invite without a group has no use limit.
    fn are_unlimited(&self) -> bool {
        let newest = self.newest();
        newest_of(&newest, &None).any(|it| it.max_uses.is_none())
    }

    /// Whether anyone may join, and some workers have come over the internet.
    pub(crate) fn admit_public_workers(&self) -> bool {
        self.has_public_workers.load(Ordering::Relaxed) && self.are_unlimited()
    }

    /// Lists the most recent invites, newest first.
    pub(crate) async fn list(&self) -> Result<Vec<ListedInvite>, StoreError> {
        self.store.invites(MAX_LISTED).await
    }

    /// Whether a listed invite admits new workers at `now`.
    pub(crate) fn state(&self, invite: &ListedInvite, now: UnixMillis) -> InviteState {
        // Revoked takes precedence over expired.
        if invite.is_revoked {
            return InviteState::Revoked;
        }
        let record = &invite.record;
        let taken = invite.uses;
        let limited = |most| InviteUses::Limited { taken, most };
        let validity = InviteValidity {
            has_expired: is_over(record.expires_at_sec, now),
            is_revoked: invite.is_revoked,
            rank: self.rank(&record.group, &record.jti, record.issued_at_sec),
            uses: record.max_uses.map_or(InviteUses::Free, limited),
        };
        match validity.closed_reason() {
            None => InviteState::Open,
            Some(Closed::Expired) => InviteState::Expired,
            Some(Closed::Revoked) => InviteState::Revoked,
            Some(Closed::NoActive | Closed::Stale) => InviteState::Replaced,
            Some(Closed::UsedUp) => InviteState::UsedUp,
        }
    }

    /// Resolves a link. A replaced invite is still found; its validity is checked when a worker presents it.
    pub(crate) async fn follow(
        &self,
        link: InviteLink,
        now: UnixMillis,
    ) -> Result<Destination, StoreError> {
        Ok(match self.store.linked_invite(link).await? {
            None => Destination::Unknown,
            Some(invite) if is_over(invite.expires_at_sec, now) => Destination::Expired,
            Some(invite) => Destination::Invite(invite.token),
        })
    }

    /// Validates an invite and returns its claims. The use limit is checked later, when a worker id is claimed.
    pub(crate) fn check(&self, token: &str, now: UnixMillis) -> Result<InviteClaims, InviteError> {
        let claims = self.key.read(token)?;
        let validity = InviteValidity {
            has_expired: claims.exp.is_none_or(|exp| is_over(exp, now)),
            is_revoked: self.admin_actions.is_revoked(&claims.jti),
            rank: self.rank(&claims.group, &claims.jti, claims.iat),
            uses: InviteUses::Free,
        };
        match validity.closed_reason() {
            None => Ok(claims),
            Some(why) => Err(InviteError::Closed(why)),
        }
    }

    /// Like [`Self::check`], but also accepts an invite that another node has just issued.
    pub(crate) async fn check_anywhere(
        &self,
        token: &str,
        now: UnixMillis,
    ) -> Result<InviteClaims, InviteError> {
        let checked = self.check(token, now);
        let may_be_new = matches!(
            checked,
            Err(InviteError::Closed(Closed::NoActive | Closed::Stale))
        );
        if may_be_new && self.store.may_be_shared() && self.reload().await.is_ok() {
            return self.check(token, now);
        }
        checked
    }

    fn rank(&self, group: &Option<GroupName>, jti: &str, issued_at_sec: u64) -> Rank {
        if !self.rules.require_latest {
            return Rank::Counts;
        }
        let newest = self.newest();
        if newest_of(&newest, group).any(|it| it.jti == jti && it.issued_at_sec <= issued_at_sec) {
            Rank::Counts
        } else if newest_of(&newest, group).count() > 0 {
            Rank::Replaced
        } else {
            Rank::NoneMade
        }
    }

    fn newest(&self) -> MutexGuard<'_, Newest> {
        self.newest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
