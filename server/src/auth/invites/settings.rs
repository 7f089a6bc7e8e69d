//! Invite settings.

use crate::auth::session_token::MAX_ABSENCE_DAYS;
use crate::settings::{flag, int, settings};

settings! {
    /// Invite lifetime and link format.
    #[derive(Debug, Clone)]
    pub struct InviteSettings: "Invites";

    /// Default lifetime of an invite, in seconds.
    WORKER_INVITE_TTL_SEC = "3600", int(60, 86_400) => ttl_sec: u64;
    /// Accept only the newest invite of each group, and its newest long-lived one.
    WORKER_INVITE_REQUIRE_LATEST = "true", flag() => require_latest: bool;
    /// Days for which a device may stay away, and return with its group and totals without a new invite.
    DEVICE_ABSENCE_DAYS = "30", int(1, MAX_ABSENCE_DAYS) => absence_days: u64;
    /// Number of words in an invite phrase.
    WORKER_INVITE_PHRASE_WORDS = "8", int(3, 8) => phrase_words: usize;
    /// Number of characters in an invite's short code.
    SHORT_INVITE_CODE_LENGTH = "7", int(4, 16) => code_length: usize;
    /// Maximum number of invites whose codes and phrases are kept; the oldest are dropped first.
    SHORT_INVITE_MAX_ACTIVE = "50000", int(100, 500_000) => max_kept: u64;
}
