//! The signed envelope, with one code path for creating and verifying it.
//!
//! `Unverified -> Verified -> Fresh -> Assignment -> Run`: each step consumes the previous type, and only
//! this module can construct a later one. A verifier hashes the received bytes before it decodes them, so no
//! canonical form is needed.
//!
//! It covers Merkle leaves, the signed tree, keys, freshness and authenticated time. The server passes in the
//! RSA signing function and owns the sockets.

mod assignment;
mod clock;
mod freshness;
mod jws;
mod keys;
mod leaf;
mod rotation;
mod seal;
#[cfg(any(test, feature = "vectors"))]
pub mod vectors;

pub use assignment::{Assignment, Brain, Contents, NamedFile, Run, ShardRun, StartError, Tries};
pub use clock::{TimeError, TrustedClock};
pub use freshness::{Identity, NonceCache};
pub use jws::JwsError;
#[cfg(feature = "insecure-test-keys")]
pub use keys::insecure_test_signature;
pub use keys::{KeyError, KeyRing, VerifyingKey};
pub use leaf::{AssignLeaf, Leaf, LeafError, LeafJob, TimeLeaf};
pub use rotation::announce_key;
pub use seal::{SealError, seal};

pub use crate::task::{RunJsTask, RunKind, Task};

use crate::limits::{MAX_JWS_BYTES, MAX_LEAF_BYTES};
use crate::merkle;
use crate::time::UnixMillis;
use crate::wire::{AttemptRange, ProtocolVersion, RejectionReason, SignedLeaf};

/// The reason for rejecting an envelope.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EnvelopeError {
    #[error("leaf of {0} bytes exceeds the limit of {MAX_LEAF_BYTES}")]
    LeafTooLong(usize),
    #[error(transparent)]
    Root(#[from] JwsError),
    #[error("leaf is not in the signed tree")]
    NotInTree,
    #[error(transparent)]
    Leaf(#[from] LeafError),
    #[error("leaf is valid outside the lifetime of its signature")]
    OutsideSignature,
    #[error("not the kind of leaf that was expected")]
    WrongKind,
    #[error("protocol version {0:?} is not supported")]
    WrongVersion(ProtocolVersion),
    #[error("assigned to another worker")]
    ForeignWorker,
    #[error("assigned to another session")]
    ForeignSession,
    #[error("signed {ahead_ms} ms in the future")]
    FromTheFuture { ahead_ms: u64 },
    #[error("expired {late_ms} ms ago")]
    Expired { late_ms: u64 },
    #[error("valid for {0} ms, longer than allowed")]
    LifetimeTooLong(u64),
    #[error("seen before")]
    Replayed,
    #[error("the nonce cache is full")]
    NonceCacheFull,
}

impl EnvelopeError {
    /// Returns the reason as a worker reports it.
    pub fn reason(&self) -> RejectionReason {
        match self {
            Self::Root(error) => error.reason(),
            Self::LeafTooLong(_) | Self::Leaf(_) | Self::WrongKind => RejectionReason::Malformed,
            Self::NotInTree => RejectionReason::NotInTree,
            Self::OutsideSignature => RejectionReason::LifetimeTooLong,
            Self::WrongVersion(_) => RejectionReason::WrongVersion,
            Self::ForeignWorker => RejectionReason::ForeignWorker,
            Self::ForeignSession => RejectionReason::ForeignSession,
            Self::FromTheFuture { .. } => RejectionReason::FromTheFuture,
            Self::Expired { .. } => RejectionReason::Expired,
            Self::LifetimeTooLong(_) => RejectionReason::LifetimeTooLong,
            Self::Replayed => RejectionReason::Replayed,
            Self::NonceCacheFull => RejectionReason::NonceCacheFull,
        }
    }
}

/// A signed leaf, with its verification state as a type parameter.
#[derive(Debug, Clone)]
pub struct Envelope<State> {
    signed: SignedLeaf,
    state: State,
}

/// As received, with nothing verified.
#[derive(Debug, Clone, Copy)]
pub struct Unverified(());

/// Signed by a known key, and well formed. It may be old, foreign or replayed.
#[derive(Debug, Clone)]
pub struct Verified {
    leaf: Leaf,
}

/// Verified, addressed to this worker and session, not a replay, and not expired.
#[derive(Debug, Clone)]
pub struct Fresh {
    leaf: AssignLeaf,
}

impl Envelope<Unverified> {
    pub const fn new(signed: SignedLeaf) -> Self {
        Self {
            signed,
            state: Unverified(()),
        }
    }

    /// Returns the attempts that the unverified leaf claims to assign. Use them only to report a rejection.
    pub fn claimed_attempts(&self) -> Option<AttemptRange> {
        match Leaf::decode(&self.signed.leaf) {
            Ok(Leaf::Assign(leaf)) => Some(AttemptRange {
                nonce: leaf.nonce,
                first: 0,
                count: u32::try_from(leaf.attempts()).ok()?,
            }),
            Ok(Leaf::Time(_)) | Err(_) => None,
        }
    }

    /// Checks the root signature, the inclusion path, and that the leaf is well formed. One RSA
    /// verification and at most 13 hashes.
    pub fn verify(self, keys: &KeyRing) -> Result<Envelope<Verified>, EnvelopeError> {
        let SignedLeaf {
            leaf,
            index,
            path,
            root,
        } = &self.signed;
        if leaf.len() > MAX_LEAF_BYTES {
            return Err(EnvelopeError::LeafTooLong(leaf.len()));
        }
        if root.len() > MAX_JWS_BYTES {
            return Err(JwsError::Malformed.into());
        }
        let claims: seal::RootClaims = jws::open(root, seal::ROOT_TYPE, keys)?;
        let signed_root = claims.root().ok_or(JwsError::Malformed)?;
        if !claims.is_known_version() {
            return Err(JwsError::WrongType.into());
        }
        let proved = merkle::root_from_path(merkle::leaf_hash(leaf), *index, claims.size, path);
        if proved.is_none_or(|root| root != signed_root) {
            return Err(EnvelopeError::NotInTree);
        }
        let leaf = Leaf::decode(leaf)?;
        let (from, until) = leaf.lifetime();
        if !claims.covers(from, until) {
            return Err(EnvelopeError::OutsideSignature);
        }
        Ok(Envelope {
            signed: self.signed,
            state: Verified { leaf },
        })
    }
}

impl Envelope<Verified> {
    /// Returns the signed assignment, for a server that checks a ticket. It cannot be run from here.
    pub fn ticket(&self) -> Result<&AssignLeaf, EnvelopeError> {
        match &self.state.leaf {
            Leaf::Assign(leaf) => Ok(leaf),
            Leaf::Time(_) => Err(EnvelopeError::WrongKind),
        }
    }

    /// Returns the signed server time, with the challenge that it responds to.
    pub fn time(&self) -> Result<TimeLeaf, EnvelopeError> {
        match &self.state.leaf {
            Leaf::Time(leaf) => Ok(*leaf),
            Leaf::Assign(_) => Err(EnvelopeError::WrongKind),
        }
    }

    /// Checks that the assignment is for `me`, unexpired at `now` and not a replay, and records its nonce.
    ///
    /// The nonce is recorded only if all checks pass.
    pub fn check_fresh(
        self,
        now: UnixMillis,
        me: &Identity,
        seen: &mut NonceCache,
    ) -> Result<Envelope<Fresh>, EnvelopeError> {
        let Leaf::Assign(leaf) = self.state.leaf else {
            return Err(EnvelopeError::WrongKind);
        };
        freshness::check(&leaf, now, me)?;
        seen.remember(leaf.nonce, leaf.expires_at, now)?;
        Ok(Envelope {
            signed: self.signed,
            state: Fresh { leaf },
        })
    }
}

impl Envelope<Fresh> {
    pub fn into_assignment(self) -> Assignment {
        Assignment::new(self.state.leaf, self.signed)
    }
}

#[cfg(test)]
pub(crate) mod test_signers;
#[cfg(test)]
mod tests;
