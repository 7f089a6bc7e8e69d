//! The view model that is derived from the state.

use shared::ids::JobId;
use shared::pause::PauseCause;
use shared::wire::ByeReason;

use super::{Mode, Rejection, State};
use crate::messages::{JobView, LinkView, RuntimeStatus};
use crate::page::blocked::BlockedReason;
use crate::page::language::{fill, tr};
use crate::page::source::{Source, SourceView};
use crate::page::{format, leaks, strings};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::page) struct View {
    pub(in crate::page) state: &'static str,
    /// The cause of a pause, `dead-link` before Start, `other-tab` after leaving for one, or `banned`, which ends `cluster join`; else empty.
    pub(in crate::page) cause: &'static str,
    /// The status in a few words. Screen readers announce changes.
    pub(in crate::page) headline: String,
    /// Details or advice for the headline. Screen readers announce changes.
    pub(in crate::page) explanation: String,
    /// Separate from `explanation`, because it changes too often to be announced.
    pub(in crate::page) countdown: String,
    pub(in crate::page) self_test: String,
    pub(in crate::page) fingerprint: String,
    pub(in crate::page) start_label: &'static str,
    pub(in crate::page) can_start: bool,
    pub(in crate::page) is_consent_shown: bool,
    pub(in crate::page) can_leave: bool,
    pub(in crate::page) can_pause: bool,
    pub(in crate::page) can_finish: bool,
    /// Whether the button that hands back the running shards is shown.
    pub(in crate::page) can_stop: bool,
    /// The label of the button that ends a pause; empty hides it.
    pub(in crate::page) resume_label: &'static str,
    pub(in crate::page) are_settings_shown: bool,
    /// Why cores are unused; empty if none are.
    pub(in crate::page) cores: String,
    /// The notice that the browser only interprets; empty for none.
    pub(in crate::page) no_jit: &'static str,
    /// The notice that the followed link is invalid, once the headline says something else; empty for none.
    pub(in crate::page) dead_link: String,
    /// The notice that a program took too long to load; empty for none.
    pub(in crate::page) abandoned_load: String,
    pub(in crate::page) has_runaway_code: bool,
    pub(in crate::page) has_gpu_overrun: bool,
    /// The notice that the daily data limit is reached; empty for none.
    pub(in crate::page) data_limit: String,
    /// Whether the work statistics are shown.
    pub(in crate::page) is_work_shown: bool,
    /// Whether the input for an invite is shown.
    pub(in crate::page) is_invite_asked: bool,
    /// The label of the button that reloads the page; empty hides it.
    pub(in crate::page) again_label: &'static str,
    pub(in crate::page) done: String,
    pub(in crate::page) running: String,
    pub(in crate::page) waiting: String,
    pub(in crate::page) unconfirmed: String,
    pub(in crate::page) slots: String,
    pub(in crate::page) title: String,
    /// The totals of earlier visits, until Start; empty if there are none.
    pub(in crate::page) thanks: String,
    /// The notice that an admin has named the device; empty for none.
    pub(in crate::page) given_name: String,
    pub(in crate::page) computing_time: String,
    pub(in crate::page) uptime: String,
    pub(in crate::page) traffic: String,
    pub(in crate::page) chart: String,
    pub(in crate::page) chart_text: String,
    pub(in crate::page) jobs: Vec<JobLine>,
    /// The notice that a job which ran here has ended; empty for none.
    pub(in crate::page) ended: &'static str,
    /// The purpose or the short id of that job.
    pub(in crate::page) ended_job: String,
    pub(in crate::page) source: Option<SourceView>,
    pub(in crate::page) device: String,
    pub(in crate::page) rejections: Vec<String>,
}

/// An entry in the list of current jobs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::page) struct JobLine {
    pub(in crate::page) job: JobId,
    pub(in crate::page) text: String,
    pub(in crate::page) progress: String,
}

impl State {
    pub(in crate::page) fn view(&self) -> View {
        let mode = self.mode();
        let (headline, mut explanation) = self.words(mode);
        let status = self.status.as_ref();
        let count = |pick: fn(&RuntimeStatus) -> u64| format::grouped(status.map_or(0, pick));
        let can_leave = !matches!(
            mode,
            Mode::Preparing | Mode::Blocked | Mode::Ready | Mode::Left | Mode::Dismissed
        );
        let has_runaway_code = status.is_some_and(|it| it.has_runaway_code);
        if has_runaway_code && !can_leave {
            let request = tr(
                "This browser may keep running a program until you close this tab, so please close it.",
            );
            explanation = match mode == Mode::Left {
                true => request.into(),
                false => format!("{explanation} {request}"),
            };
        }
        let is_lending = can_leave || matches!(mode, Mode::Preparing | Mode::Ready);
        let pause = self.pause().filter(|_| can_leave);
        let is_manual = pause.is_some_and(|it| it.cause == PauseCause::Hand);
        let is_finishing = status.is_some_and(|it| it.is_finishing);
        // A job without running shards stays listed only if more of them may start.
        let is_open = pause.is_none() && !is_finishing;
        // There is nothing to pause or finish before the worker has joined.
        let can_pause = can_leave && mode != Mode::Connecting && !is_finishing && !self.is_draining;
        let ended = status.and_then(|it| it.ended.as_ref());
        let earlier = self.record.totals;
        let done = format::grouped(
            earlier
                .shards
                .saturating_add(status.map_or(0, |it| it.done)),
        );
        let computing_time =
            format::duration((earlier.compute_us / 1000 + status.map_or(0, |it| it.run_ms)) / 1000);
        View {
            state: mode.word(),
            cause: match self.is_banned() {
                true => "banned",
                false if mode == Mode::Ready && self.dead_link.is_some() => "dead-link",
                false if self.is_displaced => "other-tab",
                false if mode == Mode::Paused && pause.is_none() => "operator",
                false => pause.map_or("", |it| strings::pause_word(it.cause)),
            },
            title: self.title(headline),
            thanks: match earlier.shards {
                0 => String::new(),
                _ => fill(
                    tr("Thank you! Computing time so far: {}. Pieces done: {}."),
                    &[&computing_time, &done],
                ),
            },
            given_name: self.record.name.as_ref().map_or_else(String::new, |name| {
                fill(
                    tr("The operator has named this device “{}”."),
                    &[&name.as_str()],
                )
            }),
            headline: headline.into(),
            explanation,
            countdown: self.countdown(),
            self_test: self.self_test(),
            fingerprint: self
                .fingerprint
                .as_deref()
                .map_or_else(String::new, format::group_hex),
            start_label: if self.is_returning {
                tr("Start again")
            } else {
                tr("Start")
            },
            can_start: mode == Mode::Ready,
            is_consent_shown: !self.is_started,
            can_leave,
            can_pause: can_pause && !is_manual,
            can_finish: can_pause,
            can_stop: (pause.is_some() || is_finishing)
                && can_leave
                && status.is_some_and(|it| it.running > 0),
            resume_label: match pause {
                Some(_) if is_finishing => "",
                Some(_) if is_manual => tr("Resume"),
                Some(_) => tr("Compute anyway"),
                None => "",
            },
            are_settings_shown: is_lending || self.is_displaced,
            cores: status
                .and_then(|it| it.cores)
                .filter(|_| can_leave)
                .map_or_else(String::new, strings::core_use),
            no_jit: self
                .no_jit
                .filter(|_| is_lending)
                .map_or("", strings::no_jit),
            dead_link: self
                .dead_link
                .as_deref()
                .filter(|_| can_leave)
                .map_or_else(String::new, strings::dead_link),
            abandoned_load: match status.and_then(|it| it.abandoned_load_s) {
                Some(seconds) if can_leave => fill(
                    tr(
                        "This device gave up loading a program after {}, and may be asked to try again.",
                    ),
                    &[&format::duration(seconds)],
                ),
                Some(_) | None => String::new(),
            },
            has_runaway_code: has_runaway_code && can_leave,
            has_gpu_overrun: status.is_some_and(|it| it.has_gpu_overrun),
            data_limit: match status
                .and_then(|it| it.reached_limit_kb)
                .filter(|_| can_leave)
                .map(format::megabytes)
            {
                Some(limit) if pause.is_some() => {
                    fill(tr("Today's data limit of {} MB is reached."), &[&limit])
                }
                Some(limit) => fill(
                    tr(
                        "Today's data limit of {} MB holds back work that needs more data. Other work goes on.",
                    ),
                    &[&limit],
                ),
                None => String::new(),
            },
            is_work_shown: match mode {
                Mode::Preparing | Mode::Blocked | Mode::Ready => false,
                // The counts go on in the tab that has taken over.
                Mode::Left | Mode::Dismissed => {
                    !self.is_displaced && status.is_some_and(|status| status.done > 0)
                }
                Mode::Connecting
                | Mode::Checking
                | Mode::Idle
                | Mode::Running
                | Mode::Paused
                | Mode::Finishing
                | Mode::Reconnecting => true,
            },
            is_invite_asked: self.needs_invite(mode),
            again_label: self.again_label(mode),
            done,
            running: count(|status| status.running.saturating_sub(status.uploading).into()),
            waiting: count(|status| status.queued.into()),
            unconfirmed: count(|status| (status.unconfirmed + status.uploading).into()),
            slots: count(|status| status.slots.into()),
            computing_time,
            uptime: format::duration(status.map_or(0, |status| status.uptime_s.into())),
            traffic: format::bytes(status.map_or(0, |status| status.day_bytes)),
            chart: self.chart.points(),
            chart_text: self.chart.words(),
            jobs: status
                .filter(|status| can_leave && (status.running > 0 || is_open))
                .map_or_else(Vec::new, |status| status.jobs.iter().map(line_of).collect()),
            ended: match ended {
                Some(job) if job.has_steps => {
                    tr("The latest step of this job has ended. Thank you for your help!")
                }
                Some(_) => tr("This job has ended. Thank you for your help!"),
                None => "",
            },
            ended_job: ended.map_or_else(String::new, |it| line_of(it).text),
            source: self.source.as_ref().filter(|_| can_leave).map(Source::view),
            device: self
                .worker
                .as_ref()
                .map_or_else(String::new, ToString::to_string),
            rejections: self.rejection_lines(),
        }
    }

    /// Chrome's Memory Saver discards a hidden tab after some hours, unless its title has changed in the background. Locks
    /// and CPU use do not count, so a hidden tab shows its uptime.
    fn title(&self, headline: &str) -> String {
        let minutes = self
            .status
            .as_ref()
            .filter(|_| self.is_hidden)
            .map(|it| it.uptime_s / 60);
        let uptime = minutes.map_or_else(String::new, |it| format!(" {}:{:02}", it / 60, it % 60));
        format!("{headline}{uptime} \u{b7} {}", tr("Lend computing time"))
    }

    fn is_banned(&self) -> bool {
        self.bye() == Some(&ByeReason::Banned)
            || matches!(&self.blocked_reason, Some(BlockedReason::DeadInvite(why)) if why == strings::BANNED)
    }

    /// Whether the volunteer needs a new invite to continue, or has just tried one in vain.
    fn needs_invite(&self, mode: Mode) -> bool {
        match mode {
            Mode::Blocked => match &self.blocked_reason {
                Some(BlockedReason::DeadInvite(why)) => why != strings::BANNED,
                other => *other == Some(BlockedReason::NoInvite),
            },
            Mode::Dismissed => self.bye().is_some_and(strings::needs_invite),
            Mode::Ready => self.dead_link.is_some(),
            Mode::Preparing
            | Mode::Connecting
            | Mode::Checking
            | Mode::Idle
            | Mode::Running
            | Mode::Paused
            | Mode::Finishing
            | Mode::Reconnecting
            | Mode::Left => false,
        }
    }

    fn again_label(&self, mode: Mode) -> &'static str {
        match mode {
            Mode::Left if self.is_displaced => tr("Use this tab instead"),
            Mode::Left => tr("Join again"),
            Mode::Blocked if self.is_banned() => tr("Try again"),
            Mode::Dismissed if !self.needs_invite(mode) => tr("Try again"),
            Mode::Blocked => match &self.blocked_reason {
                Some(BlockedReason::RuntimeBroke) => tr("Reload"),
                Some(BlockedReason::KeyChanged) => tr("Check the key again"),
                Some(BlockedReason::OpenSandbox(open)) if !leaks::are_found(open) => {
                    tr("Try again")
                }
                Some(_) | None => "",
            },
            Mode::Preparing
            | Mode::Ready
            | Mode::Connecting
            | Mode::Checking
            | Mode::Idle
            | Mode::Running
            | Mode::Paused
            | Mode::Finishing
            | Mode::Reconnecting
            | Mode::Dismissed => "",
        }
    }

    fn words(&self, mode: Mode) -> (&'static str, String) {
        if let Some(why) = self.dead_link.as_deref().filter(|_| mode == Mode::Ready) {
            return (strings::dead_invite(), strings::dead_link(why));
        }
        match mode {
            Mode::Preparing if self.is_server_unreachable => (
                tr("The server is not responding"),
                tr("Check the connection of this device. The page keeps trying.").into(),
            ),
            Mode::Preparing => (tr("One moment"), tr("Checking this browser and the server.").into()),
            Mode::Blocked => self.blocked_reason.as_ref().map_or_else(
                || ("", String::new()),
                |blocked_reason| {
                    (
                        strings::blocked_headline(blocked_reason),
                        strings::blocked_reason(blocked_reason),
                    )
                },
            ),
            Mode::Ready if self.is_backing_off() => (
                tr("Welcome back"),
                tr("This page has crashed several times, so it waits before it starts automatically.").into(),
            ),
            Mode::Ready if self.is_returning => (
                tr("Welcome back"),
                tr("Nothing runs until you press Start again.").into(),
            ),
            Mode::Ready => (
                tr("Ready when you are"),
                tr("Nothing runs until you press Start.").into(),
            ),
            Mode::Connecting if self.is_full() => (strings::full(), strings::full_means().into()),
            Mode::Connecting => match self.status.as_ref().map(|status| &status.link) {
                Some(LinkView::Waiting {
                    reason: Some(reason),
                    ..
                }) => (tr("Not admitted yet"), strings::dismissal(reason).into()),
                Some(_) if self.is_filtered() => (tr("Connecting"), strings::filtered().into()),
                Some(LinkView::Waiting { reason: None, .. }) => (
                    tr("Connecting"),
                    tr("The server is not responding. The page keeps trying.").into(),
                ),
                Some(
                    LinkView::Connecting
                    | LinkView::Joined
                    | LinkView::Left
                    | LinkView::Dismissed(_),
                )
                | None => (tr("Connecting"), tr("Joining the cluster.").into()),
            },
            Mode::Checking => (tr("Verifying"), tr("Asking the server for the exact time.").into()),
            Mode::Idle | Mode::Running if self.status.as_ref().is_some_and(|it| it.is_loading) => (
                tr("Loading"),
                tr("Getting a program and its libraries ready. This can take a minute the first time.")
                    .into(),
            ),
            Mode::Idle => (
                tr("Waiting for work"),
                if self.works_only_in_front {
                    tr("Connected. Work starts by itself as long as this page is in front.")
                } else if self.was_asleep {
                    strings::was_asleep()
                } else {
                    tr("Connected. Work starts by itself as long as this page is open.")
                }
                .into(),
            ),
            Mode::Running => (
                tr("Computing"),
                if self.works_only_in_front {
                    tr("Keep this page in front. Computing stops when you switch apps or the screen goes dark.")
                } else if self.was_asleep {
                    strings::was_asleep()
                } else {
                    tr("Keep this page open. You can use this device as always.")
                }
                .into(),
            ),
            Mode::Paused => (tr("Paused"), self.why_paused()),
            Mode::Finishing if self.is_draining => (
                tr("Finishing"),
                tr("The operator is disconnecting this device. Running pieces finish first.").into(),
            ),
            Mode::Finishing => (
                tr("Finishing"),
                tr("Nothing more starts. The page leaves once the server has every result.").into(),
            ),
            Mode::Reconnecting => (
                if self.is_full() {
                    strings::full()
                } else {
                    tr("Reconnecting")
                },
                fill(tr("{} Finished results are kept and sent again."), &[&self.why_lost()]
                ),
            ),
            Mode::Left if self.is_displaced => (
                tr("Another tab has taken over"),
                tr("A device works in one tab at a time, so nothing runs in this one. You can close it.").into(),
            ),
            Mode::Left => (
                tr("You have left"),
                tr("Nothing runs here any more. Thank you. You can close this page.").into(),
            ),
            Mode::Dismissed => self.bye().map_or_else(
                || ("", String::new()),
                |bye| {
                    (
                        strings::dismissal_headline(bye),
                        strings::dismissal(bye).into(),
                    )
                },
            ),
        }
    }

    fn why_paused(&self) -> String {
        let own = self.pause().map(|it| strings::pause(it.cause).to_owned());
        let admin = self.admin_pause.as_ref().map(|pause| match &pause.by {
            Some(name) => fill(
                tr("The operator “{}” has paused this device. Keep this page open, so that they can resume it."),
                &[&name.as_str()],
            ),
            None => tr("The operator has paused this device. Keep this page open, so that they can resume it.").into(),
        });
        Vec::from_iter(own.into_iter().chain(admin)).join(" ")
    }

    fn why_lost(&self) -> &'static str {
        match self.status.as_ref().map(|status| &status.link) {
            Some(LinkView::Waiting {
                reason: Some(reason),
                ..
            }) => strings::dismissal(reason),
            Some(_) | None if self.is_full => strings::full_means(),
            Some(_) | None if self.is_offline => tr("This device is offline."),
            Some(_) | None if self.is_filtered() => strings::filtered(),
            Some(_) | None => tr("The connection was lost."),
        }
    }

    fn countdown(&self) -> String {
        let ends_in_s = self.pause().and_then(|it| it.ends_in_s);
        if let Some(seconds) = ends_in_s.filter(|_| self.mode() == Mode::Paused) {
            return fill(tr("Resumes in {}."), &[&format::duration(seconds.into())]);
        }
        match self.status.as_ref().map(|status| &status.link) {
            Some(LinkView::Waiting { retry_in_ms, .. }) if !self.is_leaving => {
                let seconds = u64::from(retry_in_ms.div_ceil(1000));
                fill(tr("Next try in {}."), &[&format::duration(seconds)])
            }
            Some(
                LinkView::Waiting { .. }
                | LinkView::Connecting
                | LinkView::Joined
                | LinkView::Left
                | LinkView::Dismissed(_),
            )
            | None => String::new(),
        }
    }

    fn self_test(&self) -> String {
        let Some(probes) = self.probes else {
            return tr("Testing the sandbox on this device.").into();
        };
        fill(
            tr("Sandbox tested on this device: all {} attempts to get out were blocked."),
            &[&probes],
        )
    }

    /// Lists the rejected assignments, unless the headline already reports a changed key.
    fn rejection_lines(&self) -> Vec<String> {
        if self.blocked_reason == Some(BlockedReason::KeyChanged) {
            return Vec::new();
        }
        let line = |rejection: &Rejection| {
            let words = strings::rejection(rejection.reason);
            let times = format::grouped(rejection.times.into());
            format!("{times}\u{d7} {words} ({})", rejection.detail)
        };
        self.rejections.iter().map(line).collect()
    }
}

pub(super) fn line_of(job: &JobView) -> JobLine {
    let text = match &job.purpose {
        Some(purpose) => purpose.as_str().into(),
        None => fill(
            tr("Job {}"),
            &[&job.job.to_string().get(..8).unwrap_or_default()],
        ),
    };
    let progress = match job.progress {
        Some(percent) if job.has_steps => fill(tr("Current step: {}\u{a0}% done"), &[&percent]),
        Some(percent) => fill(tr("{}\u{a0}% done"), &[&percent]),
        None => String::new(),
    };
    JobLine {
        job: job.job,
        text,
        progress,
    }
}
