//! The rule that decides whether an invite admits a new worker. Token checks, listings and use counts all call it.

use shared::time::UnixMillis;

/// What is known of an invite. What is not known does not speak against it.
#[derive(Debug, Clone, Copy, Default)]
pub struct InviteValidity {
    /// See [`is_over`].
    pub has_expired: bool,
    /// An operator has withdrawn it.
    pub is_revoked: bool,
    pub rank: Rank,
    pub places: InviteUses,
}

/// What an invite is beside the newest one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Rank {
    /// It is the newest, or all count.
    #[default]
    Counts,
    /// Only the newest counts, and this is another.
    Replaced,
    /// Only the newest counts, and there is none.
    NoneMade,
}

/// How many workers an invite may still let in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum InviteUses {
    /// Any number, or it is not asked yet.
    #[default]
    Free,
    /// It is for so many.
    Limited { taken: u64, most: u32 },
    /// It is for so many, and nobody knows how many it has let in.
    Lost,
}

/// Why an invite lets no newcomer in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Closed {
    /// Too old.
    Expired,
    /// Withdrawn by an operator.
    Revoked,
    /// Only the newest counts, and there is none.
    NoActive,
    /// Only the newest counts, and this is another.
    Stale,
    /// It has let in as many workers as it may.
    UsedUp,
}

impl InviteValidity {
    /// Why it lets no newcomer in, if so; of several reasons the first.
    pub const fn objection(self) -> Option<Closed> {
        if self.has_expired {
            return Some(Closed::Expired);
        }
        if self.is_revoked {
            return Some(Closed::Revoked);
        }
        match (self.rank, self.places) {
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
    /// The word that clients see.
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

/// Whether the time of an invite is over that holds until then, in Unix seconds.
pub const fn is_over(expires_at_sec: u64, now: UnixMillis) -> bool {
    expires_at_sec < now.0 / 1000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invite_lets_in_whoever_nothing_speaks_against() {
        let open = InviteValidity::default();
        let ranked = |rank| InviteValidity { rank, ..open };
        let placed = |places| InviteValidity { places, ..open };
        let limited = |taken, most| placed(InviteUses::Limited { taken, most });
        for (standing, objection) in [
            (open, None),
            (limited(1, 2), None),
            (limited(2, 2), Some(Closed::UsedUp)),
            (placed(InviteUses::Lost), Some(Closed::UsedUp)),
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
            assert_eq!(standing.objection(), objection, "{standing:?}");
        }
    }

    #[test]
    fn an_invite_holds_through_its_last_second() {
        let at = |ms| is_over(60, UnixMillis(ms));
        assert_eq!([at(59_000), at(60_999), at(61_000)], [false, false, true]);
    }
}
