//! Tests of the view for each sequence of events.

use shared::ids::JobId;
use shared::pause::PauseCause;

use super::view::{View, line_of};
use super::*;
use crate::messages::JobView;
use crate::page::format::group_hex;
use crate::page::strings;

fn opened() -> State {
    let mut state = State::default();
    state.apply(Event::Opened {
        has_credential: true,
        is_returning: false,
    });
    state
}

fn ready() -> State {
    let mut state = opened();
    state.apply(Event::KeyKnown {
        fingerprint: "0123456789ab".into(),
    });
    let passed = SelfTestOutcome::Passed { probes: 30 };
    state.apply(Event::Runtime(FromRuntime::SelfTested(passed)));
    state
}

fn status(link: LinkView) -> RuntimeStatus {
    RuntimeStatus {
        link,
        is_time_known: true,
        slots: 2,
        running: 0,
        queued: 0,
        uploading: 0,
        unconfirmed: 0,
        done: 0,
        run_ms: 0,
        uptime_s: 0,
        pause: None,
        is_finishing: false,
        cores: None,
        memory_mb: 0,
        is_loading: false,
        abandoned_load_s: None,
        reached_limit_kb: None,
        has_runaway_code: false,
        has_gpu_overrun: false,
        day: 0,
        day_bytes: 0,
        jobs: Vec::new(),
        ended: None,
    }
}

/// A successful admission check.
const fn entry_checked(is_full: bool) -> Event {
    Event::EntryChecked {
        has_responded: true,
        is_full,
    }
}

const fn waiting(retry_in_ms: u32) -> LinkView {
    LinkView::Waiting {
        retry_in_ms,
        reason: None,
    }
}

fn paused(cause: PauseCause, running: u32) -> View {
    let mut paused = status(LinkView::Joined);
    paused.running = running;
    paused.pause = Some(PauseView {
        cause,
        ends_in_s: None,
    });
    working(paused).view()
}

fn joined() -> FromRuntime {
    FromRuntime::Joined {
        worker: "worker-ab12cd".parse().unwrap(),
        token: "secret".into(),
        signing_key: "key".into(),
    }
}

fn working(status: RuntimeStatus) -> State {
    let mut state = ready();
    state.apply(Event::Started);
    state.apply(Event::Runtime(joined()));
    state.apply(Event::Runtime(FromRuntime::Status(status)));
    state
}

#[test]
fn unknown_key_with_unverified_time_blocks_the_page() {
    let refused = || {
        Event::Runtime(FromRuntime::Rejected {
            reason: RejectionReason::UnknownKey,
            detail: String::new(),
        })
    };
    let status_event = |is_time_known| {
        Event::Runtime(FromRuntime::Status(RuntimeStatus {
            is_time_known,
            ..status(LinkView::Joined)
        }))
    };
    let mut state = working(status(LinkView::Joined));
    for event in [refused(), status_event(true), status_event(false)] {
        state.apply(event);
        assert!(!state.is_blocked(), "an unknown key alone proves nothing");
    }
    state.apply(refused());
    state.apply(status_event(false));
    let view = state.view();
    let again = "Check the key again";
    assert_eq!((view.state, view.again_label), ("blocked", again));
    assert!(!view.can_leave && !view.is_consent_shown);
    assert!(view.rejections.is_empty(), "the headline says it");
}

#[test]
fn start_is_offered_only_after_key_and_self_test() {
    let mut state = opened();
    assert!(!state.can_start());
    state.apply(Event::KeyKnown {
        fingerprint: "00".into(),
    });
    assert!(!state.can_start());
    let passed = SelfTestOutcome::Passed { probes: 30 };
    state.apply(Event::Runtime(FromRuntime::SelfTested(passed)));
    assert!(state.can_start());
    assert_eq!(state.view().fingerprint, "00");
}

#[test]
fn without_an_invite_the_page_asks_for_one() {
    let mut state = State::default();
    state.apply(Event::Opened {
        has_credential: false,
        is_returning: false,
    });
    let view = state.view();
    assert_eq!((view.state, view.can_start), ("blocked", false));
    assert!(view.explanation.contains("invite"));
}

#[test]
fn sandbox_leak_blocks_the_page_and_is_named() {
    let mut state = opened();
    let failed = SelfTestOutcome::Failed(vec!["fetch: open".into()]);
    state.apply(Event::Runtime(FromRuntime::SelfTested(failed)));
    state.apply(Event::KeyKnown {
        fingerprint: "00".into(),
    });
    let view = state.view();
    assert_eq!((view.state, view.can_start), ("blocked", false));
    assert!(view.explanation.contains("the network"));
    assert!(view.explanation.contains("fetch: open"));
}

#[test]
fn only_an_unfinished_self_test_offers_a_retry() {
    let after = |open: &str| {
        let mut state = opened();
        let failed = SelfTestOutcome::Failed(vec![open.into()]);
        state.apply(Event::Runtime(FromRuntime::SelfTested(failed)));
        let view = state.view();
        (view.headline, view.again_label)
    };
    let (headline, again) = after("no answer");
    assert_eq!(
        (headline.as_str(), again),
        ("The test did not finish", "Try again")
    );
    let (headline, again) = after("fetch: open");
    assert!(headline.contains("cannot take part"));
    assert_eq!(again, "", "a retry would find the same leak");
}

#[test]
fn the_first_blocked_reason_is_the_one_that_is_shown() {
    let mut state = opened();
    state.apply(Event::Blocked(BlockedReason::OtherKey));
    state.apply(Event::Blocked(BlockedReason::RuntimeBroke));
    assert!(state.view().explanation.contains("different key"));
}

#[test]
fn unreachable_server_is_shown_until_it_responds() {
    let mut state = opened();
    state.apply(Event::ServerUnreachable);
    assert!(state.view().headline.contains("is not responding"));
    state.apply(Event::KeyKnown {
        fingerprint: "00".into(),
    });
    assert_eq!(state.view().headline, "One moment");
}

#[test]
fn page_mode_follows_the_connection_status() {
    let mut busy = status(LinkView::Joined);
    busy.running = 2;
    let mut untimed = status(LinkView::Joined);
    untimed.is_time_known = false;
    let expired = ByeReason::Unauthorized("expired_token".into());
    for (status, word) in [
        (status(LinkView::Joined), "idle"),
        (busy, "running"),
        (untimed, "checking"),
        (status(LinkView::Connecting), "reconnecting"),
        (status(waiting(10)), "reconnecting"),
        (status(LinkView::Left), "left"),
        (status(LinkView::Dismissed(expired)), "dismissed"),
    ] {
        assert_eq!(working(status).view().state, word);
    }
}

#[test]
fn mode_is_connecting_until_the_first_join() {
    let mut state = ready();
    state.apply(Event::Started);
    assert_eq!(state.view().state, "connecting");
    let waiting = status(waiting(1));
    state.apply(Event::Runtime(FromRuntime::Status(waiting)));
    assert_eq!(state.view().state, "connecting");
}

#[test]
fn first_join_does_not_show_reconnecting() {
    let mut state = ready();
    state.apply(Event::Started);
    let connecting = FromRuntime::Status(status(LinkView::Connecting));
    state.apply(Event::Runtime(connecting));
    assert_eq!(state.view().state, "connecting");
    state.apply(Event::Runtime(joined()));
    assert_eq!(state.view().state, "idle");
}

#[test]
fn pause_and_finish_are_hidden_before_joining() {
    let mut state = ready();
    state.apply(Event::Started);
    let view = state.view();
    assert!(view.can_leave && !view.can_pause && !view.can_finish);
    let lost = working(status(waiting(1))).view();
    assert!(lost.can_pause && lost.can_finish, "running shards continue");
}

#[test]
fn full_server_is_distinguished_from_unreachable_server() {
    let view_of = |state: &State| {
        let view = state.view();
        (view.state, view.headline, view.countdown)
    };
    let full = |state| {
        (
            state,
            strings::full().to_owned(),
            "Next try in 4 s.".to_owned(),
        )
    };
    let mut state = ready();
    state.apply(Event::Started);
    let refused = || Event::Runtime(FromRuntime::Status(status(waiting(4_000))));
    state.apply(refused());
    assert_ne!(view_of(&state).1, strings::full());
    state.apply(entry_checked(true));
    assert_eq!(view_of(&state), full("connecting"));
    let joined = status(LinkView::Joined);
    state.apply(Event::Runtime(FromRuntime::Status(joined)));
    state.apply(refused());
    assert_ne!(
        view_of(&state).1,
        strings::full(),
        "the worker has joined since"
    );
    let sent_away = status(LinkView::Waiting {
        retry_in_ms: 4_000,
        reason: Some(ByeReason::Full),
    });
    let state = working(sent_away);
    assert_eq!(view_of(&state), full("reconnecting"));
    assert!(state.view().explanation.contains("results are kept"));
}

#[test]
fn blocked_websocket_is_distinguished_from_unreachable_server() {
    let refused = || Event::Runtime(FromRuntime::Status(status(waiting(4_000))));
    let mut state = ready();
    state.apply(entry_checked(false));
    state.apply(Event::Started);
    for times in 0..2 {
        assert_ne!(state.view().explanation, strings::filtered(), "{times}");
        state.apply(refused());
        state.apply(entry_checked(false));
    }
    assert_eq!(state.view().explanation, strings::filtered());
    let nothing = Event::EntryChecked {
        has_responded: false,
        is_full: false,
    };
    state.apply(nothing);
    assert!(state.view().explanation.contains("is not responding"));
    (0..3).for_each(|_| state.apply(entry_checked(false)));
    let joined = status(LinkView::Joined);
    state.apply(Event::Runtime(FromRuntime::Status(joined)));
    state.apply(refused());
    assert_ne!(
        state.view().explanation,
        strings::filtered(),
        "a connection has succeeded since"
    );
}

#[test]
fn resumed_page_explains_that_it_was_frozen() {
    let mut state = working(status(LinkView::Joined));
    state.apply(Event::Frozen(false));
    assert_ne!(
        state.view().explanation,
        strings::was_asleep(),
        "it just opened"
    );
    state.apply(Event::Frozen(true));
    state.apply(Event::Frozen(false));
    assert_eq!(state.view().explanation, strings::was_asleep());
}

#[test]
fn phone_is_told_to_keep_the_page_in_front_also_after_it_was_frozen() {
    let mut state = working(status(LinkView::Joined));
    state.apply(Event::WorksOnlyInFront);
    assert!(state.view().explanation.contains("in front"));
    state.apply(Event::Frozen(true));
    state.apply(Event::Frozen(false));
    assert!(state.view().explanation.contains("in front"));
}

#[test]
fn ban_is_shown_in_the_headline() {
    let view = working(status(LinkView::Dismissed(ByeReason::Banned))).view();
    assert!(view.headline.contains("banned"));
    assert_eq!(view.cause, "banned");
    assert!(view.explanation.contains("operator"));
}

#[test]
fn idle_job_is_unlisted_while_paused_or_finishing() {
    let jobs = |change: fn(&mut RuntimeStatus)| {
        let mut status = status(LinkView::Joined);
        status.jobs = vec![JobView {
            job: JobId::from_bytes([1; 16]),
            purpose: None,
            has_steps: false,
            progress: None,
        }];
        change(&mut status);
        working(status).view().jobs.len()
    };
    fn pause(status: &mut RuntimeStatus) {
        status.pause = Some(PauseView {
            cause: PauseCause::Hours,
            ends_in_s: None,
        });
    }
    assert_eq!(jobs(|_| {}), 1, "between two of its pieces");
    assert_eq!(jobs(pause), 0);
    assert_eq!(jobs(|status| status.is_finishing = true), 0);
    let one_runs = |status: &mut RuntimeStatus| {
        pause(status);
        status.running = 1;
    };
    assert_eq!(jobs(one_runs), 1, "it can still be refused");
}

#[test]
fn countdown_does_not_change_screen_reader_text() {
    let at = |retry_in_ms| working(status(waiting(retry_in_ms))).view();
    let (early, late) = (at(4_200), at(1_000));
    assert_eq!(early.countdown, "Next try in 5 s.");
    assert_eq!(late.countdown, "Next try in 1 s.");
    assert_eq!(early.headline, late.headline);
    assert_eq!(early.explanation, late.explanation);
}

#[test]
fn pause_shows_its_cause_and_a_resume_button() {
    let by_hand = paused(PauseCause::Hand, 0);
    assert_eq!((by_hand.state, by_hand.cause), ("paused", "hand"));
    assert_eq!((by_hand.resume_label, by_hand.can_pause), ("Resume", false));
    let by_rule = paused(PauseCause::LowBattery, 0);
    assert_eq!((by_rule.state, by_rule.cause), ("paused", "battery"));
    assert_eq!(by_rule.resume_label, "Compute anyway");
    assert!(by_rule.can_pause, "for when the battery is full again");
    assert_ne!(by_hand.explanation, by_rule.explanation);
}

#[test]
fn stop_button_needs_a_pause_and_running_shards() {
    assert!(paused(PauseCause::Hand, 1).can_stop);
    assert!(!paused(PauseCause::Hand, 0).can_stop);
    let mut busy = status(LinkView::Joined);
    busy.running = 1;
    assert!(!working(busy).view().can_stop);
}

#[test]
fn a_pause_with_an_end_counts_down() {
    let mut timed = status(LinkView::Joined);
    timed.pause = Some(PauseView {
        cause: PauseCause::Hand,
        ends_in_s: Some(65),
    });
    let countdown = working(timed).view().countdown;
    assert_eq!(countdown, "Resumes in 1 min 05 s.");
}

#[test]
fn finishing_offers_only_leave_and_stop() {
    let mut finishing = status(LinkView::Joined);
    finishing.is_finishing = true;
    finishing.running = 1;
    let view = working(finishing).view();
    assert_eq!(view.state, "finishing");
    assert!(view.can_leave && view.can_stop);
    assert!(!view.can_pause && !view.can_finish);
    assert_eq!(view.resume_label, "");
}

#[test]
fn mode_stays_running_with_queued_shards_or_recent_jobs() {
    let mut resting = status(LinkView::Joined);
    resting.queued = 3;
    assert_eq!(working(resting).view().state, "running");
    let mut between = status(LinkView::Joined);
    between.jobs = vec![JobView {
        job: JobId::from_bytes([1; 16]),
        purpose: None,
        has_steps: false,
        progress: None,
    }];
    assert_eq!(working(between).view().state, "running");
}

#[test]
fn reconnecting_page_shows_the_reason() {
    let view_of = |state: &State| state.view().explanation;
    let mut state = working(status(waiting(1)));
    assert!(view_of(&state).starts_with("The connection was lost."));
    state.apply(Event::Online(false));
    assert!(view_of(&state).starts_with("This device is offline."));
    let stopped = working(status(LinkView::Waiting {
        retry_in_ms: 1,
        reason: Some(ByeReason::ShuttingDown),
    }));
    assert!(view_of(&stopped).contains("shut down"));
}

#[test]
fn job_line_shows_purpose_and_progress() {
    let line = |purpose, has_steps| {
        let line = line_of(&JobView {
            job: JobId::from_bytes([0xab; 16]),
            purpose,
            has_steps,
            progress: Some(42),
        });
        [line.text, line.progress]
    };
    assert_eq!(line(None, false), ["Job abababab", "42\u{a0}% done"]);
    assert_eq!(
        line("Malaria".parse().ok(), true),
        ["Malaria", "Current step: 42\u{a0}% done"]
    );
}

#[test]
fn title_of_a_hidden_tab_keeps_changing() {
    let title = |uptime_s, is_hidden| {
        let mut state = working(RuntimeStatus {
            uptime_s,
            ..status(LinkView::Joined)
        });
        state.apply(Event::Hidden(is_hidden));
        state.view().title
    };
    assert_ne!(title(36_000, true), title(36_060, true));
    assert_eq!(title(36_000, false), title(36_060, false));
}

#[test]
fn admin_pause_names_the_admin_and_cannot_be_lifted_on_the_page() {
    let mut state = working(status(LinkView::Joined));
    let pause = AdminPause {
        by: "ada".parse().ok(),
    };
    state.apply(Event::Runtime(FromRuntime::AdminPause(Some(pause))));
    let view = state.view();
    assert_eq!(
        (view.state, view.cause, view.resume_label),
        ("paused", "operator", "")
    );
    assert!(view.explanation.contains("“ada”") && view.can_pause);
    assert!(!state.is_paused(), "the screen stays on");
    state.apply(Event::Runtime(FromRuntime::AdminPause(None)));
    assert_eq!(state.view().state, "idle");
}

#[test]
fn counter_continues_the_stored_total_and_never_falls() {
    let mut state = working(RuntimeStatus {
        done: 3,
        ..status(LinkView::Joined)
    });
    for shards in [530, 528] {
        let mut record = DeviceRecord::default();
        record.totals.shards = shards;
        state.apply(Event::Runtime(FromRuntime::Record(record)));
        assert_eq!(state.view().done, "533");
    }
}

#[test]
fn leave_shows_at_once_and_hides_its_button() {
    let mut state = working(status(LinkView::Joined));
    assert!(state.view().can_leave);
    state.apply(Event::LeaveAsked);
    let view = state.view();
    assert_eq!((view.state, view.can_leave), ("left", false));
}

#[test]
fn invalid_invite_blocks_start_and_asks_for_another() {
    let mut state = ready();
    let reason = BlockedReason::DeadInvite("stale_token".into());
    state.apply(Event::Blocked(reason));
    let view = state.view();
    assert!(!view.can_start && view.is_invite_asked);
    assert!(view.explanation.contains("newer"), "{}", view.explanation);
}

#[test]
fn leaving_or_dismissal_offers_retry_or_invite_input() {
    let shown = |link| working(status(link)).view();
    let ended = |reason| shown(LinkView::Dismissed(reason));
    let left = shown(LinkView::Left);
    assert_eq!(
        (left.again_label, left.is_invite_asked),
        ("Join again", false)
    );
    let full = ended(ByeReason::Full);
    assert_eq!(
        (full.again_label, full.is_invite_asked),
        ("Try again", false)
    );
    let stale = ended(ByeReason::Unauthorized("stale_token".into()));
    assert_eq!((stale.again_label, stale.is_invite_asked), ("", true));
    let joined = shown(LinkView::Joined);
    assert_eq!((joined.again_label, joined.is_invite_asked), ("", false));
}

#[test]
fn statistics_are_hidden_after_leaving_without_results_or_for_another_tab() {
    let after = |done| {
        let mut left = status(LinkView::Left);
        left.done = done;
        working(left).view().is_work_shown
    };
    assert!(!after(0) && after(1));
    let mut state = working(RuntimeStatus {
        done: 1,
        ..status(LinkView::Joined)
    });
    assert!(state.view().is_work_shown);
    state.apply(Event::Displaced);
    assert!(!state.view().is_work_shown, "its counts would be outdated");
}

#[test]
fn rejections_are_counted_by_reason_latest_first() {
    let mut state = working(status(LinkView::Joined));
    for reason in [
        RejectionReason::Expired,
        RejectionReason::BadSignature,
        RejectionReason::Expired,
    ] {
        state.apply(Event::Runtime(FromRuntime::Rejected {
            reason,
            detail: "why".into(),
        }));
    }
    let lines = state.view().rejections;
    assert_eq!(
        lines,
        ["2\u{d7} expired (why)", "1\u{d7} bad signature (why)"]
    );
}

#[test]
fn fingerprints_are_grouped() {
    assert_eq!(group_hex("0123456789ab"), "0123 4567 89ab");
    assert_eq!(group_hex("01234"), "0123 4");
}

#[test]
fn automatic_start_needs_the_key_the_self_test_and_an_accepted_session() {
    let events = [
        Event::Opened {
            has_credential: true,
            is_returning: true,
        },
        Event::AutoStart(AutoStart::Due),
        Event::SessionAccepted,
        Event::KeyKnown {
            fingerprint: "ab".into(),
        },
        Event::Runtime(FromRuntime::SelfTested(SelfTestOutcome::Passed {
            probes: 1,
        })),
    ];
    for missing in 0..=events.len() {
        let mut state = State::default();
        for (_, event) in events.iter().enumerate().filter(|it| it.0 != missing) {
            state.apply(event.clone());
        }
        assert_eq!(state.starts_automatically(), missing == events.len());
        state.apply(Event::AutoStart(AutoStart::BackingOff));
        assert!(!state.starts_automatically());
    }
}

#[test]
fn page_reloads_after_a_fault_but_not_after_a_decision() {
    for (bye, needs_reload) in [
        (ByeReason::UnsupportedVersion, true),
        (ByeReason::Banned, false),
        (ByeReason::Replaced, false),
        (ByeReason::Unauthorized("ended_session".into()), false),
    ] {
        assert_eq!(
            working(status(LinkView::Dismissed(bye))).needs_reload(),
            needs_reload
        );
    }
    for (reason, needs_reload) in [
        (BlockedReason::RuntimeBroke, true),
        (BlockedReason::OpenSandbox(vec!["no answer".into()]), true),
        (
            BlockedReason::OpenSandbox(vec!["import: open".into()]),
            false,
        ),
        (BlockedReason::KeyChanged, false),
    ] {
        let mut state = State::default();
        state.apply(Event::Blocked(reason));
        assert_eq!(state.needs_reload(), needs_reload);
    }
    let mut left = working(status(LinkView::Left));
    assert!(!left.needs_reload());
    left.apply(Event::Upgraded);
    assert!(left.needs_reload());
}

#[test]
fn missing_jit_is_explained_with_its_remedy_until_the_volunteer_leaves() {
    for (handicap, remedy) in [
        (Handicap::NoJitOverHttp, "https"),
        (Handicap::NoJit, "security mode"),
    ] {
        for mut state in [ready(), working(status(LinkView::Joined))] {
            assert_eq!(state.view().no_jit, "");
            state.apply(Event::NoJit(handicap));
            assert!(state.view().no_jit.contains(remedy), "{handicap:?}");
        }
    }
    let mut left = working(status(LinkView::Left));
    left.apply(Event::NoJit(Handicap::NoJit));
    assert_eq!(left.view().no_jit, "");
}

#[test]
fn abandoned_load_is_shown_with_its_limit() {
    let state = working(RuntimeStatus {
        abandoned_load_s: Some(120),
        ..status(LinkView::Joined)
    });
    let notice = state.view().abandoned_load;
    assert!(
        notice.contains("gave up loading a program after 2 min"),
        "{notice}"
    );
}

#[test]
fn page_that_has_left_does_not_claim_that_nothing_runs_if_a_program_may() {
    for (has_runaway_code, start) in [
        (false, "Nothing runs"),
        (true, "This browser may keep running"),
    ] {
        let state = working(RuntimeStatus {
            has_runaway_code,
            ..status(LinkView::Left)
        });
        assert!(state.view().explanation.starts_with(start), "{start}");
    }
}

#[test]
fn dead_link_is_explained_before_and_after_a_start_with_the_earlier_invite() {
    let mut state = ready();
    state.apply(Event::DeadLink("expired_token".into()));
    let view = state.view();
    assert_eq!(view.headline, "This invite does not work");
    assert!(view.explanation.starts_with("The invite has expired."));
    assert!(view.can_start && view.is_invite_asked && view.dead_link.is_empty());
    state.apply(Event::Started);
    assert_eq!(state.view().dead_link, view.explanation);
}

#[test]
fn result_that_is_being_uploaded_counts_as_being_sent() {
    let view = working(RuntimeStatus {
        running: 3,
        uploading: 2,
        unconfirmed: 4,
        ..status(LinkView::Joined)
    })
    .view();
    assert_eq!((&*view.running, &*view.unconfirmed), ("1", "6"));
}

#[test]
fn draining_device_says_so() {
    let mut state = working(status(LinkView::Joined));
    state.apply(Event::Runtime(FromRuntime::Draining));
    let view = state.view();
    assert_eq!(view.state, "finishing");
    assert!(
        view.explanation
            .starts_with("The operator is disconnecting")
    );
    assert!(view.can_leave && !view.can_pause);
}

#[test]
fn displaced_tab_is_needed_again_only_once_the_other_is_closed() {
    let mut state = working(status(LinkView::Joined));
    for event in [Event::OtherTabClosed, Event::Upgraded, Event::Displaced] {
        state.apply(event);
        assert!(!state.needs_reload());
    }
    let view = state.view();
    assert_eq!((view.state, view.cause), ("left", "other-tab"));
    state.apply(Event::OtherTabClosed);
    assert!(state.needs_reload());
}
