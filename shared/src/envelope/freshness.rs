//! Freshness check: a leaf is addressed to this worker, has not expired, and is not a replay.

use std::collections::BTreeMap;

use super::EnvelopeError;
use super::leaf::AssignLeaf;
use crate::ids::{Nonce, WorkerId, WorkerSessionId};
use crate::limits::{MAX_FUTURE_SKEW_MS, MAX_SIGNED_TTL_MS};
use crate::time::UnixMillis;
use crate::wire::ProtocolVersion;

/// The identity that a leaf must be addressed to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub worker: WorkerId,
    pub session: WorkerSessionId,
}

pub(super) fn check(
    leaf: &AssignLeaf,
    now: UnixMillis,
    me: &Identity,
) -> Result<(), EnvelopeError> {
    if leaf.version != ProtocolVersion::CURRENT {
        return Err(EnvelopeError::WrongVersion(leaf.version));
    }
    if leaf.worker != me.worker {
        return Err(EnvelopeError::ForeignWorker);
    }
    if leaf.session != me.session {
        return Err(EnvelopeError::ForeignSession);
    }
    let lifetime = leaf.expires_at.since(leaf.issued_at);
    if lifetime > MAX_SIGNED_TTL_MS {
        return Err(EnvelopeError::LifetimeTooLong(lifetime));
    }
    let ahead_ms = leaf.issued_at.since(now);
    if ahead_ms > MAX_FUTURE_SKEW_MS {
        return Err(EnvelopeError::FromTheFuture { ahead_ms });
    }
    check_in_time(leaf, now)
}

pub(super) const fn check_in_time(leaf: &AssignLeaf, now: UnixMillis) -> Result<(), EnvelopeError> {
    if now.0 >= leaf.expires_at.0 {
        return Err(EnvelopeError::Expired {
            late_ms: now.since(leaf.expires_at),
        });
    }
    Ok(())
}

/// Cache size at the first sweep for expired nonces.
const FIRST_SWEEP: usize = 64;

/// Replay protection: the nonces of all unexpired leaves. It evicts only expired nonces, and rejects new ones
/// when full.
#[derive(Debug, Clone)]
pub struct NonceCache {
    capacity: usize,
    expiry_of: BTreeMap<Nonce, UnixMillis>,
    /// Cache size that triggers the next sweep for expired nonces. Doubling it keeps the amortised cost per nonce
    /// constant.
    sweep_at: usize,
    /// The latest expiry among evicted nonces. A leaf that expires no later counts as expired, so setting the clock
    /// back cannot enable a replay.
    evicted_until: UnixMillis,
}

impl NonceCache {
    pub fn new(capacity: usize) -> Self {
        Self {
            capacity,
            expiry_of: BTreeMap::new(),
            sweep_at: capacity.min(FIRST_SWEEP),
            evicted_until: UnixMillis(0),
        }
    }

    /// Returns the number of cached nonces, including expired ones that await a sweep.
    pub fn len(&self) -> usize {
        self.expiry_of.len()
    }

    pub fn is_empty(&self) -> bool {
        self.expiry_of.is_empty()
    }

    /// Records `nonce` until at least `expires_at`. Fails if the nonce is a replay, if it may already have been
    /// evicted, or if the cache is full.
    pub fn remember(
        &mut self,
        nonce: Nonce,
        expires_at: UnixMillis,
        now: UnixMillis,
    ) -> Result<(), EnvelopeError> {
        if self.len() >= self.sweep_at {
            self.evict_expired(now);
        }
        if self.expiry_of.contains_key(&nonce) {
            return Err(EnvelopeError::Replayed);
        }
        if expires_at <= self.evicted_until {
            return Err(EnvelopeError::Expired {
                late_ms: self.evicted_until.since(expires_at),
            });
        }
        if self.len() >= self.capacity {
            return Err(EnvelopeError::NonceCacheFull);
        }
        self.expiry_of.insert(nonce, expires_at);
        Ok(())
    }

    fn evict_expired(&mut self, now: UnixMillis) {
        let evicted_until = &mut self.evicted_until;
        self.expiry_of.retain(|_, expires_at| {
            let is_alive = *expires_at > now;
            if !is_alive {
                *evicted_until = (*evicted_until).max(*expires_at);
            }
            is_alive
        });
        self.sweep_at = self.capacity.min((2 * self.len()).max(FIRST_SWEEP));
    }
}
