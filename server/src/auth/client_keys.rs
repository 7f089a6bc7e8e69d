//! Client API keys: `CLIENT_API_KEY`, rotated keys in their grace period, and named keys.

use std::sync::{PoisonError, RwLock};

use http_api::KeyRole;
use quota::Claim;
use setup::mnemonic::{ClientKey, PresentedKey};
use shared::time::UnixMillis;
use store::StoredKey;
use tokio::sync::Mutex;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::limits::RequestQueues;
use crate::secrets::previous_key::PreviousKey;

/// All accepted client keys.
#[derive(Debug)]
pub(crate) struct ClientKeys {
    current: ClientKey,
    previous: Vec<PreviousKey>,
    named: RwLock<Vec<Named>>,
    /// Held while changing the stored keys and reloading them.
    pub(crate) changes: Mutex<()>,
    /// Per-key request queues.
    pub(crate) queues: RequestQueues,
}

#[derive(Debug)]
struct Named {
    stored: StoredKey,
    /// Cancels its token when the key is removed.
    removal: DropGuard,
}

impl From<StoredKey> for Named {
    fn from(stored: StoredKey) -> Self {
        let removal = CancellationToken::new().drop_guard();
        Self { stored, removal }
    }
}

/// The identity behind a valid key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Holder {
    /// As [`StoredKey::owner`]; empty for `CLIENT_API_KEY`.
    pub(crate) owner: String,
    pub(crate) role: KeyRole,
    /// The expiry of a rotated key.
    pub(crate) until: Option<UnixMillis>,
}

impl ClientKeys {
    pub(crate) fn new(current: &str, previous: Vec<PreviousKey>, named: Vec<StoredKey>) -> Self {
        Self {
            current: ClientKey::new(current),
            previous,
            named: RwLock::new(named.into_iter().map(Named::from).collect()),
            changes: Mutex::default(),
            queues: RequestQueues::default(),
        }
    }

    /// Replaces the named keys.
    pub(crate) fn replace(&self, named: Vec<StoredKey>) {
        let mut known = self.named.write().unwrap_or_else(PoisonError::into_inner);
        let mut before = std::mem::take(&mut *known);
        for stored in named {
            let kept = before.iter().position(|it| it.stored.owner == stored.owner);
            known.push(kept.map_or_else(|| stored.into(), |index| before.remove(index)));
        }
    }

    /// Whether `owner` belongs to a named key that no longer exists.
    pub(crate) fn is_removed(&self, owner: &str) -> bool {
        let named = self.named.read().unwrap_or_else(PoisonError::into_inner);
        !owner.is_empty() && named.iter().all(|it| it.stored.owner != owner)
    }

    /// Returns a token that is cancelled when the named key is removed; never for the unnamed key.
    pub(crate) fn removal_of(&self, owner: &str) -> CancellationToken {
        let named = self.named.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(key) = named.iter().find(|it| it.stored.owner == owner) {
            return key.removal.token().clone();
        }
        let token = CancellationToken::new();
        if !owner.is_empty() {
            token.cancel();
        }
        token
    }

    /// Returns a key's claim on resources that all keys share.
    pub(crate) fn claim_to_read(&self, key: String) -> Claim {
        self.claim(key, |_| true)
    }

    /// Returns a key's claim on resources that only submitting keys share.
    pub(crate) fn claim_to_submit(&self, key: String) -> Claim {
        self.claim(key, |named| named.role != KeyRole::Read)
    }

    /// Builds a claim. `CLIENT_API_KEY` always exists, so one matching named key is enough for there to be rivals.
    fn claim(&self, key: String, is_rival: impl Fn(&StoredKey) -> bool) -> Claim {
        let named = self.named.read().unwrap_or_else(PoisonError::into_inner);
        let is_contended = named.iter().any(|it| is_rival(&it.stored));
        Claim { key, is_contended }
    }

    /// Looks up the key `given`. All keys are compared, so that timing reveals nothing.
    pub(crate) fn holder(&self, given: &str, now: UnixMillis) -> Option<Holder> {
        let shown = PresentedKey::new(given);
        let previous = self.previous.iter();
        let previous = previous.filter(|it| it.key.is(&shown) & (now < it.until));
        let (until, is_current) = (previous.map(|it| it.until).max(), self.current.is(&shown));
        let mut holder = (is_current | until.is_some()).then(|| Holder {
            owner: String::new(),
            role: KeyRole::Admin,
            until: until.filter(|_| !is_current),
        });
        let named = self.named.read().unwrap_or_else(PoisonError::into_inner);
        for key in named.iter().map(|it| &it.stored) {
            if key.key.is(&shown) && holder.is_none() {
                holder = Some(Holder {
                    owner: key.owner.clone(),
                    role: key.role,
                    until: None,
                });
            }
        }
        holder
    }
}

impl store::blobs::Keys for ClientKeys {
    fn claim(&self, owner: &str) -> Claim {
        self.claim_to_submit(owner.to_owned())
    }

    fn is_revoked(&self, owner: &str) -> bool {
        self.is_removed(owner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_key_is_valid_until_it_expires() {
        let list = ["the key of before", "the key before that"]
            .map(|key| ClientKey::new(key).to_digests())
            .join("@2026-01-01T00:00:00.000Z, ")
            + "@2025-01-01T00:00:00.000Z";
        let end = UnixMillis(1_767_225_600_000);
        let previous = PreviousKey::parse_list(&list).unwrap();
        let keys = ClientKeys::new("the key of today", previous, Vec::new());
        for (key, now, is_good) in [
            ("the key of today", end, true),
            ("the key of before", UnixMillis(end.0 - 1), true),
            ("the key of before", end, false),
            ("the key before that", UnixMillis(end.0 - 1), false),
            ("", end, false),
        ] {
            assert_eq!(keys.holder(key, now).is_some(), is_good, "{key}");
        }
    }

    #[test]
    fn named_key_has_its_role_until_removed() {
        let now = UnixMillis(0);
        let named = StoredKey {
            name: "room-3".into(),
            owner: "room-3#1".into(),
            role: KeyRole::Read,
            key: ClientKey::new("the key of room 3"),
            created_at: now,
        };
        let keys = ClientKeys::new("the first key", Vec::new(), vec![named]);
        let role = |key| {
            keys.holder(key, now)
                .map(|holder| (holder.owner, holder.role))
        };
        let read = Some(("room-3#1".to_owned(), KeyRole::Read));
        assert_eq!(role("the key of room 3"), read);
        assert_eq!(role("the first key"), Some((String::new(), KeyRole::Admin)));
        keys.replace(Vec::new());
        assert_eq!(role("the key of room 3"), None);
    }

    #[test]
    fn malformed_previous_key_list_is_rejected() {
        assert_eq!(PreviousKey::parse_list(""), Some(Vec::new()));
        let digests = ClientKey::new("the key of before").to_digests();
        for text in [
            "a key",
            "a key@2026-01-01T00:00:00.000Z",
            &digests,
            &format!("{digests}@soon"),
        ] {
            assert_eq!(PreviousKey::parse_list(text), None, "{text}");
        }
    }
}
