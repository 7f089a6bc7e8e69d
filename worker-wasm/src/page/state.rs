//! The page's state. It is pure: `apply` takes an event, and `view` describes what `dom` renders.

mod mode;
#[cfg(test)]
mod tests;
pub(super) mod view;

use shared::ids::WorkerId;
use shared::wire::{ByeReason, RefusalReason};

use super::chart::Chart;
use super::source::Source;
use crate::messages::{FromRuntime, LinkView, PauseView, RuntimeStatus, SelfTestOutcome};
use crate::page::blocked::BlockedReason;

use mode::Mode;

/// Kinds of refusals that are listed, the latest first.
const MAX_REFUSALS: usize = 8;
/// Answers of the server without a connection, in a row, that are no chance: the first comes before any try.
const FILTERED: u32 = 3;

/// What happened.
#[derive(Debug, Clone)]
pub(super) enum Event {
    /// What this page was opened with: something to join with, or nothing.
    Opened {
        /// An invite or a session of old.
        has_credential: bool,
        /// The device has worked here before.
        is_returning: bool,
    },
    /// The server told its signing key; its fingerprint.
    KeyKnown { fingerprint: String },
    /// The server could not be asked; it is asked again.
    ServerUnreachable,
    /// Nothing can be done here.
    Blocked(BlockedReason),
    /// The volunteer pressed Start.
    Started,
    /// The volunteer pressed Leave.
    LeaveAsked,
    /// The runtime said something.
    Runtime(FromRuntime),
    /// Whether the browser believes that there is a network.
    Online(bool),
    /// The server was asked whether it would let this device in.
    Asked {
        /// It answered.
        is_there: bool,
        /// It has no room, as it said.
        is_full: bool,
    },
    /// The browser puts the page to sleep, or has woken it up.
    Frozen(bool),
    /// What runs is to be shown to its end.
    SourceWanted,
    /// It is not to be shown any more.
    SourceClosed,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Refusal {
    reason: RefusalReason,
    detail: String,
    times: u32,
}

/// What the page knows.
#[derive(Debug, Default)]
pub(super) struct State {
    blocked_reason: Option<BlockedReason>,
    /// Something came under a key that is not the server's, and the time is not known since.
    is_key_unknown: bool,
    has_credential: bool,
    is_returning: bool,
    is_server_unreachable: bool,
    fingerprint: Option<String>,
    probes: Option<u16>,
    is_started: bool,
    is_leaving: bool,
    worker: Option<WorkerId>,
    has_joined: bool,
    is_offline: bool,
    is_full: bool,
    /// Answers of the server, in a row, while no connection for work came about.
    unheard: u32,
    is_frozen: bool,
    was_asleep: bool,
    status: Option<RuntimeStatus>,
    chart: Chart,
    source: Option<Source>,
    refusals: Vec<Refusal>,
}

impl State {
    /// Bytes transferred today.
    #[cfg(target_family = "wasm")]
    pub(super) fn day_bytes(&self) -> u64 {
        self.status.as_ref().map_or(0, |status| status.day_bytes)
    }

    /// Takes in what happened.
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
            Event::KeyKnown { fingerprint } => {
                self.is_server_unreachable = false;
                self.fingerprint = Some(fingerprint);
            }
            Event::ServerUnreachable => self.is_server_unreachable = true,
            Event::Blocked(blocked_reason) => self.block(blocked_reason),
            Event::Started => self.is_started = true,
            Event::LeaveAsked => self.is_leaving = true,
            Event::Runtime(message) => self.on_runtime_message(message),
            Event::Online(is_online) => self.is_offline = !is_online,
            Event::Asked { is_there, is_full } => {
                self.is_full = is_full;
                self.unheard = if is_there { self.unheard + 1 } else { 0 };
            }
            Event::Frozen(is_frozen) => {
                self.was_asleep |= self.is_frozen;
                self.is_frozen = is_frozen;
            }
            Event::SourceWanted => {
                if let Some(source) = &mut self.source {
                    source.show_all();
                }
            }
            Event::SourceClosed => self.source = None,
        }
    }

    /// Whether Start may be pressed: there is something to join with, the key is known, and the
    /// sandbox has proved itself.
    pub(super) fn can_start(&self) -> bool {
        self.mode() == Mode::Ready
    }

    fn block(&mut self, blocked_reason: BlockedReason) {
        self.blocked_reason.get_or_insert(blocked_reason);
    }

    fn on_runtime_message(&mut self, message: FromRuntime) {
        match message {
            FromRuntime::Booted | FromRuntime::NeedFrame => {}
            FromRuntime::SelfTested(SelfTestOutcome::Passed { probes }) => {
                self.probes = Some(probes);
            }
            FromRuntime::SelfTested(SelfTestOutcome::Failed(open)) => {
                self.block(BlockedReason::OpenSandbox(open));
            }
            FromRuntime::Joined { worker, .. } => {
                self.has_joined = true;
                self.worker = Some(worker);
                // The last status is from before; taken for news, it would tell of a lost connection.
                if let Some(status) = &mut self.status {
                    status.link = LinkView::Joined;
                }
            }
            FromRuntime::Refused { reason, detail } => {
                self.is_key_unknown |= reason == RefusalReason::UnknownKey;
                self.note_refusal(reason, detail);
            }
            FromRuntime::Status(status) => {
                self.chart.observe(status.uptime_s, status.done);
                self.judge_key(&status);
                if status.link == LinkView::Joined {
                    (self.is_full, self.unheard) = (false, 0);
                }
                self.status = Some(status);
            }
            FromRuntime::Source { job, texts } => self.source = Some(Source::new(job, texts)),
        }
    }

    /// An unknown key alone may be a stranger's doing. A server that cannot prove the time either has
    /// another key than the one that was checked here.
    fn judge_key(&mut self, status: &RuntimeStatus) {
        self.is_key_unknown &= !status.is_time_known;
        if self.is_key_unknown && status.link == LinkView::Joined {
            self.block(BlockedReason::KeyChanged);
        }
    }

    /// Whether nothing may run here any more.
    pub(super) const fn is_blocked(&self) -> bool {
        self.blocked_reason.is_some()
    }

    fn note_refusal(&mut self, reason: RefusalReason, detail: String) {
        let known = self.refusals.iter().position(|it| it.reason == reason);
        let times = known.map_or(0, |place| self.refusals.remove(place).times);
        self.refusals.truncate(MAX_REFUSALS - 1);
        let times = times + 1;
        self.refusals.insert(
            0,
            Refusal {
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
            let is_ready =
                self.has_credential && self.fingerprint.is_some() && self.probes.is_some();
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
            LinkView::Joined if status.is_finishing => Mode::Finishing,
            LinkView::Joined if status.pause.is_some() => Mode::Paused,
            // What waits is held up by a rest at most, and between short jobs there is a moment.
            LinkView::Joined if status.running + status.queued > 0 || !status.jobs.is_empty() => {
                Mode::Running
            }
            LinkView::Joined => Mode::Idle,
            LinkView::Left => Mode::Left,
            LinkView::Dismissed(_) => Mode::Dismissed,
        }
    }

    /// Whether nothing starts for a reason of this device's own.
    pub(super) fn is_paused(&self) -> bool {
        self.pause().is_some()
    }

    fn pause(&self) -> Option<PauseView> {
        self.status.as_ref()?.pause
    }

    /// Whether the server has no room, as it said of itself or when it closed the connection.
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

    /// Whether the server can be asked but gives no work: something on the way lets only short answers
    /// through.
    const fn is_filtered(&self) -> bool {
        self.unheard >= FILTERED
    }

    /// Why the server does not want this device any more.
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
