//! Messages that depend on state. Static text is in `pages/worker.html`.

use shared::wire::{ByeReason, RejectionReason};

use super::leaks;
use crate::page::blocked::BlockedReason;
use crate::rules::PauseCause;

pub(super) fn blocked_headline(blocked_reason: &BlockedReason) -> &'static str {
    match blocked_reason {
        BlockedReason::NoInvite => "An invite is needed",
        BlockedReason::DeadInvite(why) if why == SESSION_OVER => "A new invite is needed",
        BlockedReason::DeadInvite(_) => DEAD_INVITE,
        BlockedReason::OldBrowser(_) => "This browser is too old",
        BlockedReason::BadKey | BlockedReason::OtherKey => "Do not continue here",
        BlockedReason::KeyChanged => "Stopped: the key has changed",
        BlockedReason::OpenSandbox(open) if !leaks::are_found(open) => "The test did not finish",
        BlockedReason::OpenSandbox(_) => "This browser cannot take part",
        BlockedReason::RuntimeBroke => "Something broke",
    }
}

/// Explains why the page is blocked, and what the volunteer can do.
pub(super) fn blocked_reason(blocked_reason: &BlockedReason) -> String {
    match blocked_reason {
        BlockedReason::NoInvite => {
            "This page needs an invite. Open the link, or scan the code, that you were given, \
             or type its words here."
                .into()
        }
        BlockedReason::DeadInvite(why) => unauthorized(why).into(),
        BlockedReason::OldBrowser(missing) => [
            "It lacks ",
            missing,
            ". A current version of Chrome, Edge, Firefox or Safari will work.",
        ]
        .concat(),
        BlockedReason::BadKey => {
            "The server's signing key cannot be used, so nothing it sends could be checked. Please \
             tell whoever sent you here."
                .into()
        }
        BlockedReason::OtherKey => {
            "The server signs with a different key from the one in your invite. Do not continue; ask \
             whoever sent you here for a new link."
                .into()
        }
        BlockedReason::KeyChanged => {
            "The server signs with a different key than before, so nothing it sends can be checked, and \
             nothing of it runs. Ask whoever sent you here whether that is intended, and for a new link."
                .into()
        }
        BlockedReason::OpenSandbox(open) => leaks::explain(open),
        BlockedReason::RuntimeBroke => {
            "Reload this page to try again. What is finished is kept by the server.".into()
        }
    }
}

const DEAD_INVITE: &str = "This invite does not work";
pub(super) const FULL: &str = "This cluster is full";
pub(super) const FULL_MEANS: &str = "Your device will try again by itself.";

pub(super) const FILTERED: &str = "The server responds, but a filter or proxy blocks the connection for work \
                                   (WebSocket). Try another network or browser. The page keeps trying.";
pub(super) const WAS_ASLEEP: &str =
    "The browser had put this page to sleep. In a window of its own it stays awake.";

/// Explains why an assignment was rejected.
pub(super) const fn rejection(reason: RejectionReason) -> &'static str {
    match reason {
        RejectionReason::Malformed => "not a valid signed message",
        RejectionReason::WrongAlgorithm => "signed in a way that is not accepted",
        RejectionReason::WrongType => "signed for another purpose",
        RejectionReason::UnknownKey => "signed with an unknown key",
        RejectionReason::BadSignature => "bad signature",
        RejectionReason::NotInTree => "not covered by the signature",
        RejectionReason::WrongVersion => "another version of the protocol",
        RejectionReason::ForeignWorker => "meant for another device",
        RejectionReason::ForeignSession => "meant for another session",
        RejectionReason::Replayed => "sent before (replayed)",
        RejectionReason::NonceCacheFull => "too many to remember",
        RejectionReason::FromTheFuture => "signed in the future",
        RejectionReason::LifetimeTooLong => "valid for longer than allowed",
        RejectionReason::Expired => "expired",
        RejectionReason::WrongContent => "code or data differ from what was signed",
        RejectionReason::ContentUnavailable => "code or data could not be downloaded",
        RejectionReason::ExpiredInQueue => "expired while it waited",
        RejectionReason::Stopped => "stopped here",
        RejectionReason::TimeUnknown => "the time was not known",
        RejectionReason::Interrupted => "interrupted by another piece",
        RejectionReason::JobRefused => "refused on this device",
        RejectionReason::DataLimit => "the daily data limit is reached",
    }
}

pub(super) fn dismissal_headline(reason: &ByeReason) -> &'static str {
    match reason {
        ByeReason::Unauthorized(why) if why != ENDED => DEAD_INVITE,
        ByeReason::Banned => "This device is banned",
        ByeReason::Full => FULL,
        ByeReason::Unauthorized(_)
        | ByeReason::SessionUnknown
        | ByeReason::ForeignWorkerId
        | ByeReason::ProtocolViolation
        | ByeReason::UnsupportedVersion
        | ByeReason::Replaced
        | ByeReason::TooSlow
        | ByeReason::ShuttingDown => "Disconnected",
    }
}

/// Explains why the server dismissed this worker, and what the volunteer can do.
pub(super) fn dismissal(reason: &ByeReason) -> &'static str {
    match reason {
        ByeReason::Unauthorized(why) => unauthorized(why),
        ByeReason::SessionUnknown => unauthorized(SESSION_OVER),
        ByeReason::ForeignWorkerId => {
            "Another device uses this device's name. Try again under a new one."
        }
        ByeReason::ProtocolViolation | ByeReason::UnsupportedVersion => {
            "This page and the server do not understand each other. Try again with a fresh page."
        }
        ByeReason::Replaced => "This device joined again elsewhere, in another tab perhaps.",
        ByeReason::TooSlow => "The connection was too slow.",
        ByeReason::Full => FULL_MEANS,
        ByeReason::ShuttingDown => "The server was shut down. Try again later.",
        ByeReason::Banned => {
            "The operator of this cluster has banned it, so nothing runs here. If that is a mistake, \
             ask whoever sent you here: the operator can lift the ban."
        }
    }
}

pub(super) const fn pause(cause: PauseCause) -> &'static str {
    match cause {
        PauseCause::Hand => "You paused it. Running pieces may finish; no new ones start.",
        PauseCause::Unplugged => "Not plugged in, and you allow work only then.",
        PauseCause::LowBattery => "The battery is low. Work resumes once it has recovered.",
        PauseCause::Hidden => "This tab is hidden, and you allow work only while it is visible.",
        PauseCause::Hours => "It is outside the hours that you allow.",
        PauseCause::DataCap => "Your daily data limit is reached. Work resumes tomorrow.",
    }
}

/// Returns the value of the page's `data-cause` attribute.
pub(super) const fn pause_word(cause: PauseCause) -> &'static str {
    match cause {
        PauseCause::Hand => "hand",
        PauseCause::Unplugged => "unplugged",
        PauseCause::LowBattery => "battery",
        PauseCause::Hidden => "hidden",
        PauseCause::Hours => "hours",
        PauseCause::DataCap => "data",
    }
}

/// Whether the worker needs a new invite to rejoin.
pub(super) const fn needs_invite(reason: &ByeReason) -> bool {
    match reason {
        ByeReason::Unauthorized(_) | ByeReason::SessionUnknown => true,
        ByeReason::ForeignWorkerId
        | ByeReason::ProtocolViolation
        | ByeReason::UnsupportedVersion
        | ByeReason::Replaced
        | ByeReason::TooSlow
        | ByeReason::Full
        | ByeReason::ShuttingDown
        | ByeReason::Banned => false,
    }
}

/// The reason code for a session that an operator has ended.
const ENDED: &str = "ended_session";
/// The reason code for a session that the server no longer knows.
pub(super) const SESSION_OVER: &str = "unknown_session";

fn unauthorized(why: &str) -> &'static str {
    match why {
        "expired_token" => "The invite has expired. Ask for a new link.",
        "stale_token" => "The invite was replaced by a newer one. Ask for the new link.",
        "no_active_invite" => "No invite is active at the moment. Ask for a new link.",
        "revoked_token" => "The invite was withdrawn. Ask whoever sent you here.",
        "other_group" => {
            "This device is already in another group. To move it, have that invite withdrawn, or clear this site's data in the browser."
        }
        "used_up_token" => "The invite has been used up. Ask for a new link.",
        "unknown_link" => {
            "No invite matches these words or this code. Check them, or ask for a new link."
        }
        "too_many_links" => {
            "Too many invalid links were tried from this network. Try again in a minute."
        }
        ENDED => "The operator has disconnected this device. Ask for a new link.",
        SESSION_OVER => "The server no longer knows this device. Ask for a new link.",
        _ => "The invite is not valid. Check that the link is complete, or ask for a new one.",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_invite_error_has_a_distinct_message() {
        let reasons = [
            "expired_token",
            "stale_token",
            "no_active_invite",
            "invalid_signature",
            "revoked_token",
            "used_up_token",
            "ended_session",
            "unknown_session",
            "unknown_link",
            "too_many_links",
        ];
        let sentences: std::collections::BTreeSet<_> = reasons.map(unauthorized).into();
        assert_eq!(sentences.len(), reasons.len());
    }
}
