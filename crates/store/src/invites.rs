//! Invites and their short links.

use shared::group::GroupName;

use crate::error::StoreFuture;

pub trait InviteStore {
    /// Stores an invite as the newest, with the first candidate code and phrase that no other invite has.
    fn record_invite(&self, invite: NewInvite) -> StoreFuture<RecordedInvite>;

    /// Returns the newest ordinary and long-lived invite of each group and of the public, with their serial numbers,
    /// oldest first.
    fn newest_invites(&self) -> StoreFuture<Vec<(u64, InviteRecord)>>;

    /// Returns the groups that have an invite which is not revoked, sorted.
    fn groups(&self) -> StoreFuture<Vec<GroupName>>;

    /// Returns the invite behind a short link, which may have expired, or `None` if the link is unknown.
    fn linked_invite(&self, link: InviteLink) -> StoreFuture<Option<LinkedInvite>>;

    /// Returns the `most` newest invites, newest first. Older ones follow if they still grant a group, because an
    /// operator must be able to revoke them, or if they are the latest of their group or of the public.
    fn invites(&self, most: usize) -> StoreFuture<Vec<ListedInvite>>;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InviteRecord {
    /// The id of the invite's token.
    pub jti: String,
    /// Unix time in seconds.
    pub issued_at_sec: u64,
    /// Unix time in seconds.
    pub expires_at_sec: u64,
    /// A description given by the invite's creator.
    pub label: Option<String>,
    /// The number of workers that the invite may admit; `None` for unlimited.
    pub max_uses: Option<u32>,
    /// The group that its devices join.
    pub group: Option<GroupName>,
    /// Long-lived invites and ordinary ones do not replace each other.
    pub is_long_lived: bool,
}

/// An invite with its current status and short links.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedInvite {
    pub record: InviteRecord,
    /// The number of workers admitted so far.
    pub uses: u64,
    pub is_revoked: bool,
    pub code: Option<String>,
    /// Words joined by `-`.
    pub phrase: Option<String>,
}

#[derive(Debug, Clone)]
pub struct NewInvite {
    pub record: InviteRecord,
    /// The token that the short links resolve to.
    pub token: InviteToken,
    /// Candidate short codes, in lower case.
    pub codes: Vec<String>,
    /// Candidate phrases, in lower case, with words joined by `-`.
    pub phrases: Vec<String>,
    /// The limit on stored invites, including this one. Expired ones are deleted first, then the oldest.
    pub max_kept: u64,
}

/// The serial number and short links assigned to a [`NewInvite`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedInvite {
    /// A number that increases with each invite.
    pub serial: u64,
    /// `None` if all candidates were taken.
    pub code: Option<String>,
    /// `None` if all candidates were taken.
    pub phrase: Option<String>,
}

/// The identifying part of a short link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InviteLink {
    Code(String),
    /// Words joined by `-`.
    Phrase(String),
}

/// The invite that a short link resolves to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkedInvite {
    pub token: InviteToken,
    /// Unix time in seconds.
    pub expires_at_sec: u64,
}

/// A bearer token that admits workers.
#[derive(Clone, PartialEq, Eq)]
pub struct InviteToken(pub String);

impl std::fmt::Debug for InviteToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("InviteToken([redacted])")
    }
}
