//! The state machine for pausing, resuming, and leaving once the last result is confirmed.
//!
//! Pure: the driver calls [`Governor::next_action`] after every change, and at least every second. The pause rules are
//! in `rules`.

use shared::pause::PauseCause;
use shared::time::{Reading, UnixMillis};

use crate::messages::PauseView;
use crate::rules::{Conditions, Rules};
use crate::settings::Settings;

/// Running shards are stopped this long after a rule has paused the worker, since nobody may be there to stop them.
const GRACE_MS: u64 = 60_000;
const MINUTE_MS: u64 = 60_000;
pub(super) const MINUTES_A_DAY: u16 = 24 * 60;

/// A command for the session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum GovernorAction {
    /// Start no new shards, and hand back the queued ones.
    Pause,
    Resume,
    /// Hand back the running shards.
    StopRunning,
    /// Disconnect, now that all results are confirmed.
    Leave,
}

/// The session's unfinished work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct InFlight {
    pub(super) running: usize,
    /// Results that the server has not confirmed.
    pub(super) undisposed: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lifecycle {
    Open,
    Finishing,
    Over,
}

#[derive(Debug)]
pub(super) struct Governor {
    pub(super) settings: Settings,
    rules: Rules,
    /// The manual pause and its end time; `Some(None)` if it is indefinite.
    manual_pause: Option<Option<UnixMillis>>,
    cause: Option<PauseCause>,
    /// When the current pause ends by itself, if known.
    ends_at: Option<UnixMillis>,
    /// When the session was paused.
    paused: Option<shared::time::Millis>,
    is_stop_asked: bool,
    /// The browser is freezing the page, for an unknown time.
    pub(super) is_frozen: bool,
    lifecycle: Lifecycle,
}

impl Governor {
    pub(super) fn new() -> Self {
        Self {
            settings: Settings::default(),
            rules: Rules::default(),
            manual_pause: None,
            cause: None,
            ends_at: None,
            paused: None,
            is_stop_asked: false,
            is_frozen: false,
            lifecycle: Lifecycle::Open,
        }
    }

    /// Pauses manually, until `until` or indefinitely.
    pub(super) const fn pause(&mut self, until: Option<UnixMillis>) {
        self.manual_pause = Some(until);
    }

    /// Ends a manual pause, or overrides the rule that causes the current one.
    pub(super) fn resume(&mut self) {
        self.manual_pause = None;
        if let Some(cause) = self.cause {
            self.rules.override_once(cause);
        }
    }

    /// Requests that the running shards be handed back. Only applies during a pause.
    pub(super) const fn stop(&mut self) {
        self.is_stop_asked = true;
    }

    /// Starts no new shards, and leaves once all results are confirmed.
    pub(super) const fn finish(&mut self) {
        self.lifecycle = Lifecycle::Finishing;
    }

    /// Returns the next command. Call it until it returns `None`, with up-to-date `held` counts each time.
    pub(super) fn next_action(
        &mut self,
        now: Reading,
        conditions: &Conditions,
        held: InFlight,
    ) -> Option<GovernorAction> {
        self.cause = self.cause_at(now, conditions);
        self.ends_at = match self.cause {
            Some(PauseCause::Hours) => Some(self.hours_begin(now, conditions)),
            Some(_) | None => self.manual_pause.flatten(),
        };
        let is_to_pause =
            self.is_frozen || self.cause.is_some() || self.lifecycle != Lifecycle::Open;
        match self.paused {
            None if is_to_pause => {
                self.paused = Some(now.mono);
                return Some(GovernorAction::Pause);
            }
            Some(_) if !is_to_pause => {
                self.paused = None;
                return Some(GovernorAction::Resume);
            }
            None | Some(_) => {}
        }
        let is_stop_asked = std::mem::take(&mut self.is_stop_asked) || self.is_frozen;
        if held.running > 0 && self.paused.is_some() {
            return (is_stop_asked || self.is_overdue(now)).then_some(GovernorAction::StopRunning);
        }
        if self.lifecycle == Lifecycle::Finishing && held.undisposed == 0 {
            self.lifecycle = Lifecycle::Over;
            return Some(GovernorAction::Leave);
        }
        None
    }

    pub(super) fn pause_view(&self, now: Reading) -> Option<PauseView> {
        let cause = self.cause?;
        Some(PauseView {
            cause,
            ends_in_s: self.ends_at.map(|until| {
                let left = until.since(now.wall).div_ceil(1_000);
                u32::try_from(left).unwrap_or(u32::MAX)
            }),
        })
    }

    /// Whether the volunteer has chosen to compute despite this rule.
    #[cfg(target_family = "wasm")]
    pub(super) fn is_overridden(&self, cause: PauseCause) -> bool {
        self.rules.is_overridden(cause)
    }

    pub(super) fn is_finishing(&self) -> bool {
        self.lifecycle != Lifecycle::Open
    }

    fn cause_at(&mut self, now: Reading, conditions: &Conditions) -> Option<PauseCause> {
        if self
            .manual_pause
            .flatten()
            .is_some_and(|until| until <= now.wall)
        {
            self.manual_pause = None;
        }
        let by_rule = self.rules.check(&self.settings, conditions);
        self.manual_pause.map(|_| PauseCause::Hand).or(by_rule)
    }

    /// Returns when the allowed hours next begin.
    fn hours_begin(&self, now: Reading, conditions: &Conditions) -> UnixMillis {
        let minutes = (self.settings.from + MINUTES_A_DAY - conditions.minute) % MINUTES_A_DAY;
        UnixMillis((now.wall.0 / MINUTE_MS + u64::from(minutes)) * MINUTE_MS)
    }

    fn is_overdue(&self, now: Reading) -> bool {
        let is_by_rule = self.cause.is_some_and(|cause| cause != PauseCause::Hand);
        let since = self.paused.unwrap_or(now.mono);
        is_by_rule && now.mono.since(since) >= GRACE_MS
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shared::time::Millis;

    const IDLE: InFlight = held(0, 0);

    const fn held(running: usize, undisposed: usize) -> InFlight {
        InFlight {
            running,
            undisposed,
        }
    }

    fn at(ms: u64) -> Reading {
        Reading {
            wall: UnixMillis(1_000_000 + ms),
            mono: Millis(ms),
        }
    }

    /// Returns the action at time `ms`, and asserts that no second one follows.
    fn action_at(
        governor: &mut Governor,
        ms: u64,
        conditions: &Conditions,
        held: InFlight,
    ) -> Option<GovernorAction> {
        let action = governor.next_action(at(ms), conditions, held);
        if action != Some(GovernorAction::StopRunning) {
            let next = governor.next_action(at(ms), conditions, held);
            assert!(action.is_none() || next.is_none(), "{action:?}, {next:?}");
        }
        action
    }

    fn hidden() -> Conditions {
        Conditions {
            is_hidden: true,
            ..Conditions::default()
        }
    }

    fn hiding() -> Governor {
        let mut governor = Governor::new();
        governor.settings.is_visible_only = true;
        governor
    }

    #[test]
    fn manual_pause_ends_at_its_deadline_or_on_resume() {
        let here = Conditions::default();
        let mut governor = Governor::new();
        assert_eq!(action_at(&mut governor, 0, &here, IDLE), None);
        governor.pause(Some(at(600_000).wall));
        assert_eq!(
            action_at(&mut governor, 0, &here, IDLE),
            Some(GovernorAction::Pause)
        );
        let view = governor.pause_view(at(1)).unwrap();
        assert_eq!((view.cause, view.ends_in_s), (PauseCause::Hand, Some(600)));
        assert_eq!(action_at(&mut governor, 599_999, &here, IDLE), None);
        let ended = action_at(&mut governor, 600_000, &here, IDLE);
        assert_eq!(ended, Some(GovernorAction::Resume));
        governor.pause(None);
        let paused = action_at(&mut governor, 700_000, &here, IDLE);
        assert_eq!(paused, Some(GovernorAction::Pause));
        assert_eq!(governor.pause_view(at(0)).unwrap().ends_in_s, None);
        governor.resume();
        let resumed = action_at(&mut governor, 700_000, &here, IDLE);
        assert_eq!(resumed, Some(GovernorAction::Resume));
    }

    #[test]
    fn manual_pause_lets_running_shards_finish_unless_stopped() {
        let here = Conditions::default();
        let mut governor = Governor::new();
        governor.pause(None);
        action_at(&mut governor, 0, &here, held(1, 0));
        let later = action_at(&mut governor, 3_600_000, &here, held(1, 0));
        assert_eq!(later, None);
        governor.stop();
        let stopped = action_at(&mut governor, 3_600_000, &here, held(1, 0));
        assert_eq!(stopped, Some(GovernorAction::StopRunning));
    }

    #[test]
    fn rule_pause_stops_running_shards_after_a_minute() {
        let mut governor = hiding();
        let paused = action_at(&mut governor, 0, &hidden(), held(1, 0));
        assert_eq!(paused, Some(GovernorAction::Pause));
        assert_eq!(
            action_at(&mut governor, 59_999, &hidden(), held(1, 0)),
            None
        );
        let stopped = action_at(&mut governor, 60_000, &hidden(), held(1, 0));
        assert_eq!(stopped, Some(GovernorAction::StopRunning));
    }

    #[test]
    fn frozen_page_hands_back_shards_and_resumes_later() {
        let here = Conditions::default();
        let mut governor = Governor::new();
        governor.is_frozen = true;
        let mut next = || governor.next_action(at(0), &here, held(1, 0));
        assert_eq!(
            [next(), next()],
            [
                Some(GovernorAction::Pause),
                Some(GovernorAction::StopRunning)
            ]
        );
        governor.is_frozen = false;
        let resumed = action_at(&mut governor, 9_000_000, &here, IDLE);
        assert_eq!(resumed, Some(GovernorAction::Resume));
    }

    #[test]
    fn resume_overrides_a_rule_until_its_condition_ends() {
        let mut governor = hiding();
        action_at(&mut governor, 0, &hidden(), IDLE);
        governor.resume();
        let resumed = action_at(&mut governor, 1, &hidden(), IDLE);
        assert_eq!(resumed, Some(GovernorAction::Resume));
        assert_eq!(
            action_at(&mut governor, 2, &Conditions::default(), IDLE),
            None
        );
        let again = action_at(&mut governor, 3, &hidden(), IDLE);
        assert_eq!(again, Some(GovernorAction::Pause));
    }

    #[test]
    fn pause_outside_allowed_hours_reports_its_end() {
        let mut governor = Governor::new();
        (governor.settings.from, governor.settings.to) = (480, 1_080);
        // `at` begins in the 40th second of a minute.
        for (minute, ends_in_s) in [(479, 20), (1_080, 14 * 3_600 - 40)] {
            let late = Conditions {
                minute,
                ..Conditions::default()
            };
            governor.next_action(at(0), &late, IDLE);
            let view = governor.pause_view(at(0)).unwrap();
            assert_eq!(view.cause, PauseCause::Hours);
            assert_eq!(view.ends_in_s, Some(ends_in_s));
        }
    }

    #[test]
    fn ending_a_manual_pause_does_not_override_rules() {
        let mut governor = hiding();
        governor.pause(None);
        action_at(&mut governor, 0, &hidden(), IDLE);
        governor.resume();
        assert_eq!(action_at(&mut governor, 1, &hidden(), IDLE), None);
        let view = governor.pause_view(at(1)).unwrap();
        assert_eq!(view.cause, PauseCause::Hidden);
    }

    #[test]
    fn finish_leaves_after_the_last_result_is_confirmed() {
        let here = Conditions::default();
        let mut governor = Governor::new();
        governor.finish();
        let paused = action_at(&mut governor, 0, &here, held(1, 0));
        assert_eq!(paused, Some(GovernorAction::Pause));
        assert_eq!(action_at(&mut governor, 1, &here, held(1, 0)), None);
        assert_eq!(action_at(&mut governor, 2, &here, held(0, 1)), None);
        assert!(governor.is_finishing());
        assert_eq!(
            action_at(&mut governor, 3, &here, IDLE),
            Some(GovernorAction::Leave)
        );
        assert_eq!(action_at(&mut governor, 4, &here, IDLE), None);
    }

    #[test]
    fn stop_request_outside_a_pause_is_discarded() {
        let here = Conditions::default();
        let mut governor = Governor::new();
        governor.stop();
        action_at(&mut governor, 0, &here, held(1, 0));
        governor.pause(None);
        assert_eq!(
            action_at(&mut governor, 1, &here, IDLE),
            Some(GovernorAction::Pause)
        );
        assert_eq!(action_at(&mut governor, 2, &here, held(1, 0)), None);
    }
}
