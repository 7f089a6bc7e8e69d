//! Named keys: `/api/keys`.

use serde::{Deserialize, Serialize};
use shared::variant_names;

use super::IsoTime;

/// Permissions of an API key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum KeyRole {
    /// Read everything, change nothing.
    Read,
    /// Also submit jobs and manage one's own.
    Submit,
    /// Everything, including invites, workers and keys.
    Admin,
}

variant_names!(
    KeyRole,
    "read, submit, admin",
    Read = "read",
    Submit = "submit",
    Admin = "admin"
);

/// A key as it is listed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct KeyRow {
    /// The key's name.
    pub name: String,
    /// The key's role.
    pub role: KeyRole,
    /// Creation time.
    pub created_at: IsoTime,
}

/// The body of `POST /api/keys`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schema", schemars(rename = "KeyWish"))]
pub struct KeyRequest {
    /// 1 to 64 letters of any script, digits, spaces and `. _ @ - + , ' ( )`, beginning with a letter or digit.
    pub name: String,
    /// Defaults to `submit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<KeyRole>,
}

/// Response to `GET /api/keys`, sorted by name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct KeyList {
    /// The keys. `CLIENT_API_KEY` is not among them.
    pub keys: Vec<KeyRow>,
    /// The storage of `CLIENT_API_KEY`, of each key that may submit, and then of each revoked key that still has some.
    #[serde(default)]
    pub storage: Vec<KeyStorage>,
    /// The keys whose shards are running now.
    #[serde(default)]
    pub slots: Vec<KeySlots>,
}

impl KeyList {
    /// The most keys that a server has, because it compares the key of each request with all of them.
    pub const MAX_KEYS: usize = 1000;

    /// Returns the number of slots that the existing key `name` holds. `None` stands for `CLIENT_API_KEY`.
    pub fn slots_of(&self, name: Option<&str>) -> u64 {
        let mut existing = self.slots.iter().filter(|it| !it.revoked);
        let found = existing.find(|it| it.name.as_deref() == name);
        found.map_or(0, |it| it.held)
    }
}

/// A key's use of the devices.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct KeySlots {
    /// The key's name; null for `CLIENT_API_KEY`.
    pub name: Option<String>,
    /// The slots in which its shards run. Shards that wait on a device for a slot do not count.
    pub held: u64,
    /// Whether the key was revoked, which does not end its jobs; omitted if false. A newer key may have the same name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub revoked: bool,
}

/// A key's use of the storage quota.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct KeyStorage {
    /// The key's name; null for `CLIENT_API_KEY`.
    pub name: Option<String>,
    /// Files, datasets, jobs and results.
    pub used_bytes: u64,
    /// The key's share of the space that other keys leave free now; 0 for a revoked key.
    pub quota_bytes: u64,
    /// Whether the key was revoked, which does not delete its jobs; omitted if false. A newer key may have the same name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub revoked: bool,
}

/// Response to `POST /api/keys`: the only time that the key itself is shown.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct KeyCreated {
    /// The key's name, role and creation time.
    #[serde(flatten)]
    pub row: KeyRow,
    /// The key.
    pub key: String,
}

impl std::fmt::Debug for KeyCreated {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeyCreated")
            .field("row", &self.row)
            .finish_non_exhaustive()
    }
}
