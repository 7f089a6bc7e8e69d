//! Rotated API keys that stay valid until a deadline.

use http_api::IsoTime;
use setup::mnemonic::ClientKey;
use shared::ids::Digest32;
use shared::time::UnixMillis;

use crate::settings::MIN_SECRET_BYTES;

/// A rotated key with its expiry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreviousKey {
    pub(crate) key: ClientKey,
    pub(crate) until: UnixMillis,
}

impl PreviousKey {
    /// Parses `CLIENT_API_KEY_PREVIOUS`: digests as `cluster-server deploy` writes them on rotation, or the keys
    /// themselves.
    pub(crate) fn parse_list(text: &str) -> Option<Vec<Self>> {
        let entries = text
            .split(',')
            .map(str::trim)
            .filter(|entry| !entry.is_empty());
        entries
            .map(|entry| {
                let (digests, until) = entry.rsplit_once('@')?;
                let IsoTime(until) = until.parse().ok()?;
                let key = match digests.strip_prefix("key:") {
                    Some(key) => Some(key)
                        .filter(|it| it.len() >= MIN_SECRET_BYTES)
                        .map(ClientKey::new)?,
                    None => ClientKey::from_digests(digests)?,
                };
                Some(Self { key, until })
            })
            .collect()
    }

    /// Returns the digest of the key's text.
    pub(crate) const fn digest(&self) -> Digest32 {
        Digest32::from_bytes(self.key.digest())
    }
}
