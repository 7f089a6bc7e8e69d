//! The page's state. It is pure: `apply` takes an event, and `view` describes what `dom` renders.

mod auto_start;
mod mode;
#[cfg(test)]
mod tests;
pub(super) mod view;

use shared::handicap::Handicap;
use shared::ids::WorkerId;
use shared::wire::{AdminPause, ByeReason, DeviceRecord, RejectionReason};

use super::chart::Chart;
use super::source::Source;
use crate::messages::{FromRuntime, LinkView, PauseView, RuntimeStatus, SelfTestOutcome};
use crate::page::blocked::BlockedReason;

pub(super) use auto_start::AutoStart;
use mode::Mode;

/// The number of distinct rejection reasons that are listed, latest first.
const MAX_REJECTIONS: usize = 8;
/// After this many successful admission checks in a row without a connection, a proxy is assumed to block it. The first
/// check precedes any connection attempt.
const FILTERED: u32 = 3;

#[derive(Debug, Clone)]
pub(super) enum Event {
    Opened {
        /// There is an invite or a stored session.
        has_credential: bool,
        /// The device has worked here before.
        is_returning: bool,
    },
    /// The device is a phone or tablet, which suspends a page that is not in front.
    WorksOnlyInFront,
    /// The browser only interprets.
    NoJit(Handicap),
    /// The server's signing key was fetched and is trusted.
    KeyKnown {
        fingerprint: String,
    },
    /// The request for the signing key failed, and will be retried.
    ServerUnreachable,
    Blocked(BlockedReason),
    /// The followed link is invalid for this reason, but the device has a session from an earlier invite.
    DeadLink(String),
    AutoStart(AutoStart),
    /// The admission check has found nothing against the device's stored session.
    SessionAccepted,
    /// The server has new pages, so this one finishes its work.
    Upgraded,
    /// The volunteer pressed Start, or the page started automatically.
    Started,
    /// The volunteer pressed Leave.
    LeaveAsked,
    /// Another tab has started, so this one leaves.
    Displaced,
    /// The tab that was working has been closed.
    OtherTabClosed,
    Runtime(FromRuntime),
    /// The value of `navigator.onLine`.
    Online(bool),
    /// The result of an admission check.
    EntryChecked {
        has_responded: bool,
        /// The server has reached its limit of workers.
        is_full: bool,
    },
    /// The browser is freezing the page (`true`), or has resumed it.
    Frozen(bool),
    /// Whether the tab is in the background.
    Hidden(bool),
    /// The volunteer asked for the untruncated source.
    SourceWanted,
    SourceClosed,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Rejection {
    reason: RejectionReason,
    detail: String,
    times: u32,
}

#[derive(Debug, Default)]
pub(super) struct State {
    blocked_reason: Option<BlockedReason>,
    dead_link: Option<String>,
    /// An assignment was signed with an unknown key, and the server's time has not been verified since.
    is_key_unknown: bool,
    has_credential: bool,
    is_returning: bool,
    is_server_unreachable: bool,
    fingerprint: Option<String>,
    probes: Option<u16>,
    auto_start: AutoStart,
    is_session_accepted: bool,
    is_upgraded: bool,
    is_started: bool,
    is_leaving: bool,
    is_displaced: bool,
    /// The tab that has displaced this one is closed.
    is_needed_again: bool,
    is_draining: bool,
    worker: Option<WorkerId>,
    has_joined: bool,
    is_offline: bool,
    is_full: bool,
    /// Successful admission checks in a row while the worker was not connected.
    checks_without_connection: u32,
    is_frozen: bool,
    was_asleep: bool,
    works_only_in_front: bool,
    no_jit: Option<Handicap>,
    is_hidden: bool,
    /// The server's record, without the work of this visit.
    record: DeviceRecord,
    admin_pause: Option<AdminPause>,
    status: Option<RuntimeStatus>,
    chart: Chart,
    source: Option<Source>,
    rejections: Vec<Rejection>,
}

impl State {
    /// Bytes transferred today.
    #[cfg(target_family = "wasm")]
    pub(super) fn day_bytes(&self) -> u64 {
        self.status.as_ref().map_or(0, |status| status.day_bytes)
    }

    pub(super) fn apply(&mut self, event: Event) {
        match event {
            Event::Opened {
                has_credential,
                is_returning,
            } => {
                self.has_credential = has_credential;
                self.is_returning = is_returning;
                if !has_credential {
                    self.block(BlockedReason::NoInvite);
                }
            }
            Event::WorksOnlyInFront => self.works_only_in_front = true,
            Event::NoJit(handicap) => self.no_jit = Some(handicap),
            Event::KeyKnown { fingerprint } => {
                self.is_server_unreachable = false;
                self.fingerprint = Some(fingerprint);
            }
            Event::ServerUnreachable => self.is_server_unreachable = true,
            Event::Blocked(blocked_reason) => self.block(blocked_reason),
            Event::DeadLink(reason) => self.dead_link = Some(reason),
            Event::AutoStart(auto_start) => self.auto_start = auto_start,
            Event::SessionAccepted => self.is_session_accepted = true,
            Event::Upgraded => self.is_upgraded = true,
            Event::Started => self.is_started = true,
            Event::LeaveAsked => self.is_leaving = true,
            Event::Displaced => (self.is_leaving, self.is_displaced) = (true, true),
            Event::OtherTabClosed => self.is_needed_again = self.is_displaced,
            Event::Runtime(message) => self.on_runtime_message(message),
            Event::Online(is_online) => self.is_offline = !is_online,
            Event::EntryChecked {
                has_responded,
                is_full,
            } => {
                self.is_full = is_full;
                self.checks_without_connection = if has_responded {
                    self.checks_without_connection + 1
                } else {
                    0
                };
            }
            Event::Frozen(is_frozen) => {
                self.was_asleep |= self.is_frozen;
                self.is_frozen = is_frozen;
            }
            Event::Hidden(is_hidden) => self.is_hidden = is_hidden,
            Event::SourceWanted => {
                if let Some(source) = &mut self.source {
                    source.show_all();
                }
            }
            Event::SourceClosed => self.source = None,
        }
    }

    /// Whether Start is enabled: there is a credential, the signing key is known, and the self-test has passed.
    pub(super) fn can_start(&self) -> bool {
        self.mode() == Mode::Ready
    }

    pub(super) fn starts_automatically(&self) -> bool {
        self.auto_start == AutoStart::Due && self.can_start()
    }

    pub(super) fn awaits_auto_start(&self) -> bool {
        self.auto_start != AutoStart::Off && matches!(self.mode(), Mode::Preparing | Mode::Ready)
    }

    /// Whether time alone ends the current pause.
    pub(super) fn resumes_by_the_clock(&self) -> bool {
        use shared::pause::PauseCause::{DataCap, Hours};
        self.pause()
            .is_some_and(|it| it.ends_in_s.is_some() || matches!(it.cause, Hours | DataCap))
    }

    pub(super) fn is_backing_off(&self) -> bool {
        self.auto_start == AutoStart::BackingOff
    }

    /// Whether the page has stopped, and a reload would let it go on.
    pub(super) fn needs_reload(&self) -> bool {
        self.is_needed_again
            || (self.is_upgraded && !self.is_displaced && self.mode() == Mode::Left)
            || auto_start::is_transient(self.blocked_reason.as_ref(), self.bye())
    }

    fn block(&mut self, blocked_reason: BlockedReason) {
        self.blocked_reason.get_or_insert(blocked_reason);
    }

    fn on_runtime_message(&mut self, message: FromRuntime) {
        match message {
            FromRuntime::Booted | FromRuntime::NeedFrame | FromRuntime::NoJit => {}
            FromRuntime::SelfTested(SelfTestOutcome::Passed { probes }) => {
                self.probes = Some(probes);
            }
            FromRuntime::SelfTested(SelfTestOutcome::Failed(open)) => {
                self.block(BlockedReason::OpenSandbox(open));
            }
            FromRuntime::Joined { worker, .. } => {
                self.has_joined = true;
                // The server repeats a drain after each welcome.
                self.is_draining = false;
                self.worker = Some(worker);
                // The last status predates the join, and would be shown as a lost connection.
                if let Some(status) = &mut self.status {
                    status.link = LinkView::Joined;
                }
            }
            FromRuntime::Rejected { reason, detail } => {
                self.is_key_unknown |= reason == RejectionReason::UnknownKey;
                self.note_rejection(reason, detail);
            }
            FromRuntime::Status(status) => {
                self.chart.observe(status.uptime_s, status.done);
                self.detect_key_change(&status);
                if status.link == LinkView::Joined {
                    (self.is_full, self.checks_without_connection) = (false, 0);
                }
                self.status = Some(status);
            }
            FromRuntime::Record(record) => {
                self.record.name = record.name;
                self.record.totals.catch_up(record.totals);
            }
            FromRuntime::AdminPause(pause) => self.admin_pause = pause,
            FromRuntime::Draining => self.is_draining = true,
            FromRuntime::Source { job, texts } => self.source = Some(Source::new(job, texts)),
        }
    }

    /// Blocks the page if the server's signing key has changed. One message with an unknown key may come from an
    /// attacker, so that is concluded only if the server's signed time cannot be verified either.
    fn detect_key_change(&mut self, status: &RuntimeStatus) {
        self.is_key_unknown &= !status.is_time_known;
        if self.is_key_unknown && status.link == LinkView::Joined {
            self.block(BlockedReason::KeyChanged);
        }
    }

    pub(super) const fn is_blocked(&self) -> bool {
        self.blocked_reason.is_some()
    }

    fn note_rejection(&mut self, reason: RejectionReason, detail: String) {
        let known = self.rejections.iter().position(|it| it.reason == reason);
        let times = known.map_or(0, |index| self.rejections.remove(index).times);
        self.rejections.truncate(MAX_REJECTIONS - 1);
        let times = times + 1;
        self.rejections.insert(
            0,
            Rejection {
                reason,
                detail,
                times,
            },
        );
    }

    fn mode(&self) -> Mode {
        if self.blocked_reason.is_some() {
            return Mode::Blocked;
        }
        if !self.is_started {
            // The page must not promise to wait for Start while it may still start by itself.
            let is_undecided = self.auto_start != AutoStart::Off && !self.is_session_accepted;
            let is_ready = !is_undecided
                && self.has_credential
                && self.fingerprint.is_some()
                && self.probes.is_some();
            return if is_ready {
                Mode::Ready
            } else {
                Mode::Preparing
            };
        }
        if self.is_leaving {
            return Mode::Left;
        }
        let Some(status) = &self.status else {
            return Mode::Connecting;
        };
        match &status.link {
            LinkView::Connecting | LinkView::Waiting { .. } if self.has_joined => {
                Mode::Reconnecting
            }
            LinkView::Connecting | LinkView::Waiting { .. } => Mode::Connecting,
            LinkView::Joined if !status.is_time_known => Mode::Checking,
            LinkView::Joined if status.is_finishing || self.is_draining => Mode::Finishing,
            LinkView::Joined if status.pause.is_some() || self.admin_pause.is_some() => {
                Mode::Paused
            }
            // Queued shards and recent jobs count too, so that the mode does not flicker during rests and between short
            // jobs.
            LinkView::Joined if status.running + status.queued > 0 || !status.jobs.is_empty() => {
                Mode::Running
            }
            LinkView::Joined => Mode::Idle,
            LinkView::Left => Mode::Left,
            LinkView::Dismissed(_) => Mode::Dismissed,
        }
    }

    /// Whether the volunteer or one of their rules has paused the device. An admin's pause does not count, since the device
    /// must stay awake to be resumed.
    pub(super) fn is_paused(&self) -> bool {
        self.pause().is_some()
    }

    fn pause(&self) -> Option<PauseView> {
        self.status.as_ref()?.pause
    }

    /// Whether the admission check or the last disconnect said that the server is full.
    fn is_full(&self) -> bool {
        let link = self.status.as_ref().map(|status| &status.link);
        let is_sent_away = matches!(
            link,
            Some(LinkView::Waiting {
                reason: Some(ByeReason::Full),
                ..
            })
        );
        self.is_full || is_sent_away
    }

    /// Whether HTTP requests succeed while the connection for work keeps failing, which points to a filtering proxy.
    const fn is_filtered(&self) -> bool {
        self.checks_without_connection >= FILTERED
    }

    /// Returns the reason if the server has dismissed this worker.
    fn bye(&self) -> Option<&ByeReason> {
        match self.status.as_ref().map(|status| &status.link) {
            Some(LinkView::Dismissed(reason)) => Some(reason),
            Some(
                LinkView::Connecting | LinkView::Joined | LinkView::Waiting { .. } | LinkView::Left,
            )
            | None => None,
        }
    }
}
