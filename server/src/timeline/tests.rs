//! The bounds of a part, its stored form, and the merging of parts.

use http_api::{JobCondition, JobOutcome, LossCause, SpanKind, WaitReason};
use scheduler::SlotUse;
use shared::handicap::Handicap;
use shared::ids::JobId;
use shared::time::UnixMillis;

use super::*;

/// Every slot of every device runs `rounds` attempts of a second.
fn part(started_at: u64, (devices, slots): (u64, u32), rounds: u64) -> Part {
    let mut part = Part::new(UnixMillis(started_at), true);
    let mut load = Load {
        jobs: 1,
        peak_shards: u64::MAX,
        ..Load::default()
    };
    (load.demand.slots, load.demand.shards) = (devices * u64::from(slots), u64::MAX);
    let name = part.intern(&format!("f{started_at}"));
    let workers: Vec<_> = (0..devices)
        .map(|it| format!("worker-{it}").parse().unwrap())
        .collect();
    for round in 1..=rounds {
        part.extend(round * 1_000_000, &load);
        for worker in workers.iter().cloned() {
            let used = SlotUse {
                job: JobId::from_random([0; 16]),
                worker,
                slots,
                first_shard: round * load.demand.slots,
                attempts: 1,
                kind: SpanKind::Computing,
                is_preempted: false,
                elapsed_us: 1_000_000,
                loading_us: 0,
                run_us: 950_000,
            };
            (0..slots).for_each(|_| part.add(&used, name, None, MAX_BARS));
        }
    }
    part
}

#[test]
fn million_shards_on_a_thousand_devices_fit_two_megabytes_and_keep_their_totals() {
    let mut part = part(0, (1_000, 8), 125);
    part.name_devices(|_| Some("💻".repeat(40)));
    assert!(part.clone().encode().len() < 2_000_000 && part.bars() <= MAX_BARS);
    let timeline = view(&part, true, None);
    assert!(timeline.note.unwrap().ends_with("are summarised."));
    let spans = timeline.devices.iter().flat_map(|it| &it.slots).flatten();
    let computing = spans.filter(|it| it.kind == SpanKind::Computing);
    let sums = computing.fold((0, 0), |sum, it| {
        (sum.0 + it.attempts, sum.1 + it.ms as u64)
    });
    assert_eq!(sums, (1_000_000, 950_000_000));
}

#[test]
fn devices_beyond_the_limit_still_count_in_the_verdict() {
    let timeline = view(&part(0, (3_000, 1), 1), false, None);
    assert_eq!(timeline.devices.len(), 2_000);
    assert!(timeline.note.unwrap().contains("left out"));
    assert!(timeline.verdict.text.starts_with("Used 95 % of 3000 slots"));
}

#[test]
fn merged_parts_keep_their_times_and_names_and_the_gap_is_the_callers() {
    let parts = vec![part(9_000, (1, 1), 1), part(0, (1, 1), 1)];
    let timeline = view(&Part::merged(parts, true).unwrap(), true, None);
    let last = timeline.devices[0].slots[0].last().unwrap();
    assert_eq!(
        (last.at as u64, &*timeline.names[usize::from(last.name)]),
        (9_050, "f9000")
    );
    assert_eq!(timeline.verdict.losses[0].cause, LossCause::Caller);
}

#[test]
fn preempted_attempts_are_stored_shown_and_charged_to_other_jobs() {
    let mut part = part(0, (3, 1), 1);
    let mut load = Load {
        jobs: 1,
        peak_shards: 3,
        has_other_jobs: true,
        ..Load::default()
    };
    (load.demand.slots, load.demand.shards) = (3, 3);
    part.extend(31_000_000, &load);
    for (worker, is_preempted) in [("worker-1", true), ("worker-2", false)] {
        let stopped = SlotUse {
            job: JobId::from_random([0; 16]),
            worker: worker.parse().unwrap(),
            slots: 1,
            first_shard: 7,
            attempts: 1,
            kind: SpanKind::Overtaken,
            is_preempted,
            elapsed_us: 1_000_000 + 29_000_000 * u64::from(is_preempted),
            loading_us: 0,
            run_us: 1_000_000 + 29_000_000 * u64::from(is_preempted),
        };
        part.add(&stopped, 0, None, MAX_BARS);
    }
    let stored = Part::decode(&part.clone().encode()).unwrap();
    assert_eq!(stored, part);

    let timeline = view(&stored, true, None);
    let last = |device: &http_api::TimelineDevice| device.slots[0].last().unwrap().use_name();
    let uses: Vec<_> = timeline.devices.iter().map(last).collect();
    assert_eq!(uses, ["computing", "preempted", "overtaken"]);
    assert_eq!(timeline.devices[1].preempted_ms, 30_000.0);
    assert_eq!(timeline.verdict.losses[0].cause, LossCause::OtherJobs);
}

/// Returns a job on four slots, with one attempt after another of this kind, length in seconds, and number of shards left.
fn in_sequence(peak_shards: u64, attempts: &[(Option<SpanKind>, u64, u64)]) -> Part {
    let mut part = Part::new(UnixMillis(0), false);
    part.intern("f");
    let mut at_us = 0;
    for &(kind, seconds, shards) in attempts {
        let mut load = Load {
            jobs: 1,
            peak_shards,
            ..Load::default()
        };
        (load.demand.slots, load.demand.shards) = (4, shards);
        let run_us = seconds * 1_000_000;
        at_us += run_us;
        part.extend(at_us, &load);
        let used = kind.map(|kind| SlotUse {
            job: JobId::from_random([0; 16]),
            worker: "worker-a".parse().unwrap(),
            slots: 4,
            first_shard: 0,
            attempts: 1,
            kind,
            is_preempted: kind == SpanKind::Overtaken,
            elapsed_us: run_us,
            loading_us: 0,
            run_us,
        });
        used.iter().for_each(|it| part.add(it, 0, None, MAX_BARS));
    }
    part
}

#[test]
fn verdict_on_a_map_speaks_of_items() {
    let mut part = part(0, (2, 1), 1);
    (part.is_calls, part.has_items) = (false, true);
    let verdict = view(&part, false, Some(Present::WithoutResult)).verdict;
    assert!(
        verdict.text.contains("item") && !verdict.text.contains("shard"),
        "{}",
        verdict.text
    );
}

#[test]
fn search_that_stopped_at_its_hit_does_not_lack_shards() {
    let part = in_sequence(1_000, &[(Some(SpanKind::Computing), 8, 1)]);
    let verdict = view(&part, false, Some(Present::Hit)).verdict;
    assert!(
        verdict.text.contains("the end of the search"),
        "{verdict:?}"
    );
    assert!(
        verdict
            .losses
            .iter()
            .all(|it| it.cause != LossCause::TooFewCalls)
    );
}

#[test]
fn verdict_names_a_condition_that_no_tuning_would_help() {
    let part = in_sequence(1, &[(Some(SpanKind::Computing), 8, 1)]);
    let condition = |waits_for, key_removed, outcome| JobCondition {
        waits_for,
        key_removed,
        outcome,
        ..JobCondition::default()
    };
    for (condition, expected) in [
        (
            condition(Some(WaitReason::Resume), false, None),
            "waits for somebody to resume it",
        ),
        (
            condition(Some(WaitReason::Device), false, None),
            "waits for a device",
        ),
        (
            condition(Some(WaitReason::Slot), true, None),
            "key was removed",
        ),
        (
            condition(None, false, Some(JobOutcome::Error)),
            "has failed",
        ),
        (
            condition(None, true, Some(JobOutcome::Result)),
            "too few shards",
        ),
    ] {
        let text = view(&part, false, Present::of(condition, None))
            .verdict
            .text;
        assert!(text.contains(expected), "{condition:?}: {text}");
    }
}

#[test]
fn straggler_without_a_jit_compiler_gets_that_remedy() {
    let attempts = [
        (Some(SpanKind::Computing), 1, 1),
        (Some(SpanKind::Computing), 30, 1),
    ];
    let mut part = in_sequence(1_000, &attempts);
    let text = |part: &Part| view(part, false, None).verdict.text;
    assert!(text(&part).contains("split it"), "{}", text(&part));
    part.note_interpreters(|_| Some(Handicap::NoJitOverHttp));
    assert!(
        text(&part).contains("that device has no JIT"),
        "{}",
        text(&part)
    );
}

#[test]
fn delay_by_preemption_is_not_blamed_on_too_few_shards() {
    let attempts = [
        (Some(SpanKind::Overtaken), 30, 1),
        (None, 5, 1),
        (Some(SpanKind::Computing), 35, 1),
    ];
    let timeline = view(&in_sequence(1, &attempts), false, None);
    assert!(
        timeline.verdict.text.contains("were preempted"),
        "{timeline:?}"
    );
    assert_eq!(timeline.waited_ms, 5_000);
}

#[test]
fn stored_format_is_unchanged() {
    use base64::prelude::{BASE64_STANDARD, Engine};
    let (part, stored) = (
        part(5, (1, 1), 1),
        "AQXAhD0AAcCEPQAAAAAAAADAhD0AANCGA/D9OQAAAAABAAECZjUBCHdvcmtlci0wAAEBAMCEPQDQhgPw/TkAAAAAAQEAANCGA/D9OQAAAAABAQHw/TkB8P05AgEAAAABAQ==",
    );
    assert_eq!(BASE64_STANDARD.encode(part.clone().encode()), stored);
    assert_eq!(
        Part::decode(&BASE64_STANDARD.decode(stored).unwrap()),
        Some(part)
    );
}
