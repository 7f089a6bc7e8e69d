//! Invites and their short links.

use crate::error::StoreFuture;

/// What a store does for invites.
pub trait InviteStore {
    /// Remembers an invite as the newest, with the first code and phrase that no other invite has.
    fn record_invite(&self, invite: NewInvite) -> StoreFuture<RecordedInvite>;

    /// The newest invite and its place in the order.
    fn newest_invite(&self) -> StoreFuture<Option<(u64, InviteRecord)>>;

    /// The invite that a link leads to; `None` for one that is not known. One that has expired may
    /// still be found.
    fn linked_invite(&self, link: InviteLink) -> StoreFuture<Option<LinkedInvite>>;

    /// The newest invites, these in front; `most` of them.
    fn invites(&self, most: usize) -> StoreFuture<Vec<ListedInvite>>;
}

/// What is kept of an invite.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InviteRecord {
    /// Its id.
    pub jti: String,
    /// When it was made, in Unix seconds.
    pub issued_at_sec: u64,
    /// Until when it holds, in Unix seconds.
    pub expires_at_sec: u64,
    /// What its maker called it.
    pub label: Option<String>,
    /// How many workers it lets in; `None` for any number.
    pub max_uses: Option<u32>,
}

/// An invite, and what became of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedInvite {
    /// What is kept of it.
    pub record: InviteRecord,
    /// Workers that it has let in.
    pub uses: u64,
    /// It lets nobody in any more.
    pub is_revoked: bool,
    /// Its short code.
    pub code: Option<String>,
    /// Its phrase, the words joined by `-`.
    pub phrase: Option<String>,
}

/// An invite that was just made.
#[derive(Debug, Clone)]
pub struct NewInvite {
    /// What is kept of it.
    pub record: InviteRecord,
    /// The token that links lead to.
    pub token: InviteToken,
    /// Short codes to choose from, in lower case.
    pub codes: Vec<String>,
    /// Phrases to choose from, in lower case, their words joined by `-`.
    pub phrases: Vec<String>,
    /// Invites that may be kept with this one; the oldest go first.
    pub max_kept: u64,
}

/// What a store made of a [`NewInvite`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedInvite {
    /// Its place in the order of invites.
    pub serial: u64,
    /// Its short code; `None` if all were taken.
    pub code: Option<String>,
    /// Its phrase; `None` if all were taken.
    pub phrase: Option<String>,
}

/// What a short link names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InviteLink {
    /// The short code.
    Code(String),
    /// The phrase, its words joined by `-`.
    Phrase(String),
}

/// Where a short link leads to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkedInvite {
    /// The invite.
    pub token: InviteToken,
    /// Until when it holds, in Unix seconds.
    pub expires_at_sec: u64,
}

/// An invite token, which lets its bearer in.
#[derive(Clone, PartialEq, Eq)]
pub struct InviteToken(pub String);

impl std::fmt::Debug for InviteToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("InviteToken([redacted])")
    }
}
