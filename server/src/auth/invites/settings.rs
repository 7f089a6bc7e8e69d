//! What invites are like.

use crate::settings::{flag, int, settings};

settings! {
    /// How long invites hold, and how their links look.
    #[derive(Debug, Clone)]
    pub struct InviteSettings: "Invites";

    /// Lifetime of an invite that does not say its own, in seconds.
    WORKER_INVITE_TTL_SEC = "3600", int(60, 86_400) => ttl_sec: u64;
    /// Only the newest invite lets workers in.
    WORKER_INVITE_REQUIRE_LATEST = "true", flag() => require_latest: bool;
    /// Words of an invite's phrase.
    WORKER_INVITE_PHRASE_WORDS = "8", int(3, 8) => phrase_words: usize;
    /// Characters of an invite's short code.
    SHORT_INVITE_CODE_LENGTH = "7", int(4, 16) => code_length: usize;
    /// Invites whose codes and phrases are kept; the oldest go first.
    SHORT_INVITE_MAX_ACTIVE = "50000", int(100, 500_000) => max_kept: u64;
}
