//! Device groups: their names, and the part of a session token that names one.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{Digest32, WorkerSecret};

const MAX_NAME_CHARS: usize = 64;
/// Separates a session token from the digest of the device's secret. No token contains it.
const PROOF_SEPARATOR: char = '~';

/// The name of the device group that contains the browser which `cluster up` starts on the server's own machine.
pub const LOCAL_GROUP: &str = "local";

/// The name of a device group: 1 to 64 characters of `a-z 0-9 . _ -`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(try_from = "String", into = "String")]
pub struct GroupName(Arc<str>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("must be 1 to {MAX_NAME_CHARS} characters of a-z 0-9 . _ -")]
pub struct InvalidGroupName;

impl GroupName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for GroupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for GroupName {
    type Err = InvalidGroupName;

    fn from_str(text: &str) -> Result<Self, InvalidGroupName> {
        let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'-');
        let is_valid = (1..=MAX_NAME_CHARS).contains(&text.len()) && text.bytes().all(is_allowed);
        is_valid.then(|| Self(text.into())).ok_or(InvalidGroupName)
    }
}

impl TryFrom<String> for GroupName {
    type Error = InvalidGroupName;

    fn try_from(text: String) -> Result<Self, InvalidGroupName> {
        text.parse()
    }
}

impl From<GroupName> for String {
    fn from(name: GroupName) -> Self {
        name.as_str().to_owned()
    }
}

/// Returns the group that a session token names after its third dot. Only the server can verify it.
pub fn of_token(token: &str) -> Option<&str> {
    token.splitn(4, '.').nth(3)
}

/// Returns a session token as HTTP requests carry it. A group's token is valid only together with its device's secret,
/// which a `Hello` has in a field of its own.
pub fn with_proof(token: &str, secret: &WorkerSecret) -> String {
    match of_token(token) {
        Some(_) => append_proof(token, secret),
        None => token.to_owned(),
    }
}

/// Appends the proof to any token, also an invite.
pub fn append_proof(token: &str, secret: &WorkerSecret) -> String {
    format!("{token}{PROOF_SEPARATOR}{}", secret.digest())
}

/// Reverses [`with_proof`].
pub fn split_proof(header: &str) -> (&str, Option<Digest32>) {
    match header.split_once(PROOF_SEPARATOR) {
        Some((token, proof)) => (token, proof.parse().ok()),
        None => (header, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_short_and_lower_case() {
        for name in ["lab", "a", "room-3.west_1", &"x".repeat(64)] {
            assert_eq!(name.parse::<GroupName>().unwrap().as_str(), name);
        }
        for name in ["", "Lab", "lab ", "a/b", "a~b", "läb", &"x".repeat(65)] {
            assert_eq!(name.parse::<GroupName>(), Err(InvalidGroupName), "{name}");
        }
    }

    #[test]
    fn only_tokens_of_a_group_carry_a_proof() {
        let secret = WorkerSecret::from_bytes([1; 16]);
        assert_eq!(with_proof("s1.a.b", &secret), "s1.a.b");
        let token = "s1.a.b.room.3";
        assert_eq!(of_token(token), Some("room.3"));
        let header = with_proof(token, &secret);
        assert_eq!(split_proof(&header), (token, Some(secret.digest())));
    }
}
