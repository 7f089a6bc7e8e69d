//! Batch signing: one Merkle tree over the leaves, one JWS over its root, and an inclusion path per leaf.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64URL;
use serde::{Deserialize, Serialize};

use super::jws;
use super::leaf::Leaf;
use crate::ids::Digest32;
use crate::merkle::{self, Hash, Tree, TreeError};
use crate::time::UnixMillis;
use crate::wire::SignedLeaf;

pub(super) const ROOT_TYPE: &str = "cluster-batch+jws";
const VERSION: u64 = 1;

/// An error in signing leaves.
#[derive(Debug, thiserror::Error)]
pub enum SealError<E: std::error::Error + 'static> {
    #[error(transparent)]
    Tree(#[from] TreeError),
    #[error("cannot sign: {0}")]
    Sign(#[source] E),
}

/// The claims of a root signature. `iat` and `exp` are Unix seconds, rounded outwards to cover every leaf's lifetime.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RootClaims {
    v: u64,
    pub(super) root: String,
    pub(super) size: u32,
    iat: u64,
    exp: u64,
}

impl RootClaims {
    /// Returns the Merkle root; `None` if it is not a hash in base64url.
    pub(super) fn root(&self) -> Option<Hash> {
        Some(Hash(BASE64URL.decode(&self.root).ok()?.try_into().ok()?))
    }

    pub(super) const fn covers(&self, from: UnixMillis, until: UnixMillis) -> bool {
        self.iat.saturating_mul(1000) <= from.0 && until.0 <= self.exp.saturating_mul(1000)
    }

    pub(super) const fn is_known_version(&self) -> bool {
        self.v == VERSION
    }
}

/// Signs all `leaves` (1 to [`crate::limits::MAX_LEAVES_PER_TREE`]) with one signature; the results
/// are in the same order. `sign` is RSASSA-PKCS1-v1_5 with SHA-256 by the key whose id is `kid`.
pub fn seal<E: std::error::Error>(
    leaves: &[Leaf],
    kid: Digest32,
    sign: impl FnOnce(&[u8]) -> Result<Vec<u8>, E>,
) -> Result<Vec<SignedLeaf>, SealError<E>> {
    let encoded: Vec<Vec<u8>> = leaves.iter().map(Leaf::encode).collect();
    let tree = Tree::build(encoded.iter().map(|leaf| merkle::leaf_hash(leaf)).collect())?;
    let lifetimes = || leaves.iter().map(Leaf::lifetime);
    let claims = RootClaims {
        v: VERSION,
        root: BASE64URL.encode(tree.root().0),
        size: u32::try_from(tree.size()).expect("MAX_LEAVES_PER_TREE fits u32"),
        iat: lifetimes()
            .map(|(from, _)| from.0 / 1000)
            .min()
            .unwrap_or(0),
        exp: lifetimes()
            .map(|(_, until)| until.0.div_ceil(1000))
            .max()
            .unwrap_or(0),
    };
    let root = jws::sign(ROOT_TYPE, kid, &claims, sign).map_err(SealError::Sign)?;
    Ok(encoded
        .into_iter()
        .zip(0_u32..)
        .map(|(leaf, index)| SignedLeaf {
            leaf,
            index,
            path: tree.path(index as usize),
            root: root.clone(),
        })
        .collect())
}
