//! The rule that decides whether an invite admits a new worker. Token checks, listings and use counts all call it.

use shared::time::UnixMillis;

/// The known facts about an invite. Each field's default admits the worker.
#[derive(Debug, Clone, Copy, Default)]
pub struct InviteValidity {
    /// See [`is_over`].
    pub has_expired: bool,
    pub is_revoked: bool,
    pub rank: Rank,
    pub uses: InviteUses,
}

/// The status of an invite under the option that only the newest one is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Rank {
    /// The invite is the newest, or the option is off.
    #[default]
    Counts,
    /// A newer invite exists.
    Replaced,
    /// No invite has been created.
    NoneMade,
}

/// The use limit of an invite.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum InviteUses {
    /// Unlimited, or not looked up yet.
    #[default]
    Free,
    /// The invite has admitted `taken` of at most `most` workers.
    Limited { taken: u64, most: u32 },
    /// The invite is limited, but its use count is no longer stored.
    Lost,
}

/// The reason why an invite admits no new worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Closed {
    Expired,
    Revoked,
    /// Only the newest invite is valid, and none has been created.
    NoActive,
    /// Only the newest invite is valid, and this is an older one.
    Stale,
    /// The invite has reached its use limit.
    UsedUp,
}

impl InviteValidity {
    /// Returns the first reason why the invite admits no new worker, if there is one.
    pub const fn closed_reason(self) -> Option<Closed> {
        if self.has_expired {
            return Some(Closed::Expired);
        }
        if self.is_revoked {
            return Some(Closed::Revoked);
        }
        match (self.rank, self.uses) {
            (Rank::NoneMade, _) => Some(Closed::NoActive),
            (Rank::Replaced, _) => Some(Closed::Stale),
            (Rank::Counts, InviteUses::Lost) => Some(Closed::UsedUp),
            (Rank::Counts, InviteUses::Limited { taken, most }) if taken >= most as u64 => {
                Some(Closed::UsedUp)
            }
            (Rank::Counts, InviteUses::Limited { .. } | InviteUses::Free) => None,
        }
    }
}

impl Closed {
    /// Returns the error code that clients see.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Expired => "expired_token",
            Self::Revoked => "revoked_token",
            Self::NoActive => "no_active_invite",
            Self::Stale => "stale_token",
            Self::UsedUp => "used_up_token",
        }
    }
}

/// Returns whether an invite has expired. It is valid through the whole Unix second `expires_at_sec`.
pub const fn is_over(expires_at_sec: u64, now: UnixMillis) -> bool {
    expires_at_sec < now.0 / 1000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invite_validity_reports_first_rejection_reason() {
        let open = InviteValidity::default();
        let ranked = |rank| InviteValidity { rank, ..open };
        let with_uses = |uses| InviteValidity { uses, ..open };
        let limited = |taken, most| with_uses(InviteUses::Limited { taken, most });
        for (validity, closed_reason) in [
            (open, None),
            (limited(1, 2), None),
            (limited(2, 2), Some(Closed::UsedUp)),
            (with_uses(InviteUses::Lost), Some(Closed::UsedUp)),
            (ranked(Rank::Replaced), Some(Closed::Stale)),
            (ranked(Rank::NoneMade), Some(Closed::NoActive)),
            (
                InviteValidity {
                    is_revoked: true,
                    ..ranked(Rank::Replaced)
                },
                Some(Closed::Revoked),
            ),
            (
                InviteValidity {
                    has_expired: true,
                    is_revoked: true,
                    ..limited(2, 2)
                },
                Some(Closed::Expired),
            ),
        ] {
            assert_eq!(validity.closed_reason(), closed_reason, "{validity:?}");
        }
    }

    #[test]
    fn invite_is_valid_through_its_last_second() {
        let at = |ms| is_over(60, UnixMillis(ms));
        assert_eq!([at(59_000), at(60_999), at(61_000)], [false, false, true]);
    }
}
