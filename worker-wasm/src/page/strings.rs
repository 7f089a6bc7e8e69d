//! Messages that depend on state. Static text is in `pages/worker.html`.

use shared::cores::{CoreLimit, CoreUse};
use shared::handicap::Handicap;
use shared::pause::PauseCause;
use shared::wire::{ByeReason, RejectionReason};

use super::{format, leaks};
use crate::page::blocked::BlockedReason;
use crate::page::language::{fill, tr};

pub(super) fn blocked_headline(blocked_reason: &BlockedReason) -> &'static str {
    match blocked_reason {
        BlockedReason::NoInvite => tr("An invite is needed"),
        BlockedReason::DeadInvite(why) if [SESSION_OVER, ENDED, ABSENT].contains(&why.as_str()) => {
            tr("A new invite is needed")
        }
        BlockedReason::DeadInvite(why) if why == BANNED => dismissal_headline(&ByeReason::Banned),
        BlockedReason::DeadInvite(_) => dead_invite(),
        BlockedReason::OldBrowser(_) => tr("This browser is too old"),
        BlockedReason::BadKey | BlockedReason::OtherKey => tr("Do not continue here"),
        BlockedReason::KeyChanged => tr("Stopped: the key has changed"),
        BlockedReason::OpenSandbox(open) if !leaks::are_found(open) => {
            tr("The test did not finish")
        }
        BlockedReason::OpenSandbox(_) => tr("This browser cannot take part"),
        BlockedReason::RuntimeBroke => tr("Something broke"),
    }
}

/// Explains why the page is blocked, and what the volunteer can do.
pub(super) fn blocked_reason(blocked_reason: &BlockedReason) -> String {
    match blocked_reason {
        BlockedReason::NoInvite => {
            tr("This page needs an invite. Open the link, or scan the code, that you were given, \
             or type its words here.")
                .into()
        }
        BlockedReason::DeadInvite(why) => unauthorized(why).into(),
BlockedReason::OldBrowser(missing) => fill(tr("It lacks {}. A current version of Chrome, Edge, Firefox or Safari will work."), &[missing]),
        BlockedReason::BadKey => {
            tr("The server's signing key cannot be used, so nothing it sends could be checked. Please \
             tell whoever sent you here.")
                .into()
        }
        BlockedReason::OtherKey => {
            tr("The server signs with a different key from the one in your invite. Do not continue; ask \
             whoever sent you here for a new link.")
                .into()
        }
        BlockedReason::KeyChanged => {
            tr("The server signs with a different key than before, so nothing it sends can be checked, and \
             nothing of it runs. Ask whoever sent you here whether that is intended, and for a new link.")
                .into()
        }
        BlockedReason::OpenSandbox(open) => leaks::explain(open),
        BlockedReason::RuntimeBroke => {
            tr("Reload this page to try again. What is finished is kept by the server.").into()
        }
    }
}

/// Explains an invalid link to a device that can do without it.
pub(super) fn dead_link(why: &str) -> String {
    fill(
        tr("{} This device can still take part with its earlier invite."),
        &[&unauthorized(why)],
    )
}

pub(super) fn dead_invite() -> &'static str {
    tr("This invite does not work")
}

pub(super) fn full() -> &'static str {
    tr("This cluster is full")
}

pub(super) fn full_means() -> &'static str {
    tr("Your device will try again by itself.")
}

pub(super) fn filtered() -> &'static str {
    tr(
        "The server responds, but a filter or proxy blocks the connection for work \
                                   (WebSocket). Try another network or browser. The page keeps trying.",
    )
}

pub(super) fn was_asleep() -> &'static str {
    tr("The browser had put this page to sleep. In a window of its own it stays awake.")
}

/// Explains why an assignment was rejected.
pub(super) fn rejection(reason: RejectionReason) -> &'static str {
    match reason {
        RejectionReason::Malformed => tr("not a valid signed message"),
        RejectionReason::WrongAlgorithm => tr("signed in a way that is not accepted"),
        RejectionReason::WrongType => tr("signed for another purpose"),
        RejectionReason::UnknownKey => tr("signed with an unknown key"),
        RejectionReason::BadSignature => tr("bad signature"),
        RejectionReason::NotInTree => tr("not covered by the signature"),
        RejectionReason::WrongVersion => tr("another version of the protocol"),
        RejectionReason::ForeignWorker => tr("meant for another device"),
        RejectionReason::ForeignSession => tr("meant for another session"),
        RejectionReason::Replayed => tr("sent before (replayed)"),
        RejectionReason::NonceCacheFull => tr("too many to remember"),
        RejectionReason::FromTheFuture => tr("signed in the future"),
        RejectionReason::LifetimeTooLong => tr("valid for longer than allowed"),
        RejectionReason::Expired => tr("expired"),
        RejectionReason::WrongContent => tr("code or data differ from what was signed"),
        RejectionReason::ContentUnavailable => tr("code or data could not be downloaded"),
        RejectionReason::ExpiredInQueue => tr("expired while it waited"),
        RejectionReason::Stopped => tr("stopped here"),
        RejectionReason::TimeUnknown => tr("the time was not known"),
        RejectionReason::Interrupted => tr("interrupted by another piece"),
        RejectionReason::JobRefused => tr("refused on this device"),
        RejectionReason::DataLimit => tr("the daily data limit is reached"),
    }
}

pub(super) fn dismissal_headline(reason: &ByeReason) -> &'static str {
    match reason {
        ByeReason::Unauthorized(why) if why != ENDED => dead_invite(),
        ByeReason::Banned => tr("This device is banned"),
        ByeReason::Full => full(),
        ByeReason::Unauthorized(_)
        | ByeReason::SessionUnknown
        | ByeReason::ForeignWorkerId
        | ByeReason::ProtocolViolation
        | ByeReason::UnsupportedVersion
        | ByeReason::Replaced
        | ByeReason::TooSlow
        | ByeReason::ShuttingDown => tr("Disconnected"),
    }
}

/// Explains why the server dismissed this worker, and what the volunteer can do.
pub(super) fn dismissal(reason: &ByeReason) -> &'static str {
    match reason {
        ByeReason::Unauthorized(why) => unauthorized(why),
        ByeReason::SessionUnknown => unauthorized(SESSION_OVER),
        ByeReason::ForeignWorkerId => {
            tr("Another device uses this device's name. Try again under a new one.")
        }
        ByeReason::ProtocolViolation | ByeReason::UnsupportedVersion => tr(
            "This page and the server do not understand each other. Try again with a fresh page.",
        ),
        ByeReason::Replaced => tr("This device joined again elsewhere, in another tab perhaps."),
        ByeReason::TooSlow => tr("The connection was too slow."),
        ByeReason::Full => full_means(),
        ByeReason::ShuttingDown => tr("The server was shut down. Try again later."),
        ByeReason::Banned => tr(
            "The operator of this cluster has banned it, so nothing runs here. If that is a mistake, \
             ask whoever sent you here: the operator can lift the ban.",
        ),
    }
}

pub(super) fn pause(cause: PauseCause) -> &'static str {
    match cause {
        PauseCause::Hand => tr("You paused it. Running pieces may finish; no new ones start."),
        PauseCause::Unplugged => tr("Not plugged in, and you allow work only then."),
        PauseCause::LowBattery => tr("The battery is low. Work resumes once it has recovered."),
        PauseCause::Hidden => {
            tr("This tab is hidden, and you allow work only while it is visible.")
        }
        PauseCause::Hours => tr("It is outside the hours that you allow."),
        PauseCause::DataCap => {
            tr("Your daily data limit is reached. The count restarts at midnight.")
        }
    }
}

/// Explains why cores are unused, and what the volunteer can do.
pub(super) fn core_use(cores: CoreUse) -> String {
    let why = match cores.limit {
        CoreLimit::Server => tr("The server allows no more. Its operator can raise that limit."),
        CoreLimit::Volunteer => tr("You can allow more under Settings."),
        CoreLimit::Memory => {
            tr("This job fills the memory. You can allow more memory under Settings.")
        }
        CoreLimit::OutOfMemory => tr(
            "This device ran out of memory, so it uses less for a week. You can set the memory under Settings.",
        ),
        CoreLimit::SmallDevice => tr("The rest is kept free, so that this device stays usable."),
        CoreLimit::Network => {
            tr("The connection is slow, or the browser saves data. Another network may help.")
        }
        CoreLimit::Battery => tr("The battery is low. Plug the device in to use more."),
        CoreLimit::Busy => tr(
            "This device is busy with something else, so fewer pieces run at the same time for now.",
        ),
    };
    fill(
        tr("CPU cores for jobs: {} of {}. {}"),
        &[&cores.used, &cores.total, &why],
    )
}

/// Explains that the browser only interprets, and what the volunteer can do.
pub(super) fn no_jit(handicap: Handicap) -> &'static str {
    if handicap == Handicap::NoJitOverHttp {
        tr(
            "This browser runs programs up to 50 times slower here, because it turns off its JIT compiler on pages without HTTPS. Ask the operator for an invite that starts with https, and open it in a new tab.",
        )
    } else {
        tr(
            "This browser runs programs up to 50 times slower here, because its JIT compiler is off. If you use a security mode, such as Lockdown Mode, you can exempt this site. Then open the invite in a new tab.",
        )
    }
}

pub(super) fn data_use(limit_kb: Option<u32>) -> String {
    match limit_kb.map(format::megabytes) {
        Some(limit) => fill(
            tr("Work stops at {} MB a day, which you can change under Settings."),
            &[&limit],
        ),
        None => {
            tr("On this local network there is no daily limit, unless you set one under Settings.")
                .into()
        }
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

pub(super) const BANNED: &str = "banned";
const ABSENT: &str = "expired_session";
/// The reason code for a session that an operator has ended.
pub(super) const ENDED: &str = "ended_session";
/// The reason code for a session that the server no longer knows.
pub(super) const SESSION_OVER: &str = "unknown_session";

fn unauthorized(why: &str) -> &'static str {
    match why {
        "expired_token" => tr("The invite has expired. Ask for a new link."),
        "stale_token" => tr("The invite was replaced by a newer one. Ask for the new link."),
        "no_active_invite" => tr("No invite is active at the moment. Ask for a new link."),
        "revoked_token" => tr("The invite was withdrawn. Ask whoever sent you here."),
        "other_group" => tr(
            "This device is already in another group. To move it, have that invite withdrawn, or clear this site's data in the browser.",
        ),
        "used_up_token" => tr("The invite has been used up. Ask for a new link."),
        "unknown_link" => {
            tr("No invite matches these words or this code. Check them, or ask for a new link.")
        }
        "too_many_links" => {
            tr("Too many invalid links were tried from this network. Try again in a minute.")
        }
        BANNED => dismissal(&ByeReason::Banned),
        ABSENT => tr("This device was away for too long. Ask for a new link."),
        ENDED => tr("The operator has disconnected this device. Ask for a new link."),
        SESSION_OVER => tr("The server no longer knows this device. Ask for a new link."),
        _ => tr("The invite is not valid. Check that the link is complete, or ask for a new one."),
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
            "expired_session",
            "banned",
            "unknown_session",
            "unknown_link",
            "too_many_links",
        ];
        let sentences: std::collections::BTreeSet<_> = reasons.map(unauthorized).into();
        assert_eq!(sentences.len(), reasons.len());
    }
}
