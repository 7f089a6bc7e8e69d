//! The scheduler's ID of a device group.

use std::num::NonZeroU64;

use shared::group::GroupName;
use shared::ids::Digest32;

/// A hash of a group's name. Only admins choose names, so nobody can search for a collision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Group(NonZeroU64);

impl From<&GroupName> for Group {
    fn from(name: &GroupName) -> Self {
        let digest = Digest32::of(name.as_str().as_bytes());
        let first = digest
            .as_bytes()
            .first_chunk()
            .expect("a SHA-256 has 32 bytes");
        Self(NonZeroU64::MIN | u64::from_le_bytes(*first))
    }
}

#[cfg(test)]
impl Group {
    pub(crate) fn named(name: &str) -> Self {
        Self::from(&name.parse().unwrap())
    }
}
