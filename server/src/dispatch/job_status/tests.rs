//! Tests of the conditions for given progress.

use super::*;

const RUNNING: JobProgress = JobProgress {
    total: 10,
    completed: 2,
    failed: 0,
    in_flight: 3,
    waiting: 5,
    withheld: 0,
    loading: 0,
    blocked_reason: None,
    is_paused: false,
    started: true,
};

fn on_devices(progress: JobProgress, has_slot: bool) -> JobCondition {
    let facts = Circumstances {
        has_workers: true,
        has_slot,
        ..Circumstances::default()
    };
    condition(&progress, facts)
}

fn blocked(reason: BlockedReason) -> JobProgress {
    JobProgress {
        blocked_reason: Some(reason),
        ..RUNNING
    }
}

#[test]
fn devices_work_on_a_job_whose_shard_awaits_agreement() {
    let disputed = blocked(BlockedReason::Disagreement);
    let busy = on_devices(disputed, true);
    assert_eq!(busy.waits_for, Some(WaitReason::Agreement));
    assert!(busy.working && !busy.lacks_device());
    assert!(on_devices(disputed, false).lacks_device());
}

#[test]
fn paused_job_works_until_its_shards_end() {
    let paused = JobProgress {
        is_paused: true,
        ..RUNNING
    };
    for has_slot in [false, true] {
        let found = on_devices(paused, has_slot);
        assert_eq!(
            (found.working, found.waits_for),
            (has_slot, Some(WaitReason::Resume))
        );
    }
    assert!(!condition(&paused, Circumstances::default()).lacks_device());
}

#[test]
fn job_waits_for_a_slot_unless_it_is_between_two_shards() {
    assert_eq!(on_devices(RUNNING, true).waits_for, None);
    assert_eq!(on_devices(RUNNING, false).waits_for, Some(WaitReason::Slot));
    let between = Circumstances {
        has_workers: true,
        has_fresh_result: true,
        ..Circumstances::default()
    };
    assert_eq!(condition(&RUNNING, between).waits_for, None);
}

#[test]
fn lack_of_devices_yields_only_to_reasons_that_say_more() {
    let reason = |it| condition(&blocked(it), Circumstances::default()).waits_for;
    assert_eq!(reason(BlockedReason::NoWorkers), Some(WaitReason::Device));
    assert_eq!(reason(BlockedReason::Group), Some(WaitReason::Group));
    assert_eq!(reason(BlockedReason::Store), Some(WaitReason::Database));
}

#[test]
fn outcome_tells_the_ways_of_being_done_apart() {
    for (counts, has_hit, expected) in [
        ((9, 0), None, JobOutcome::Result),
        ((9, 1), None, JobOutcome::PartlyFailed),
        ((1, 1), None, JobOutcome::Error),
        ((3, 1), Some(true), JobOutcome::Hit),
        ((9, 0), Some(false), JobOutcome::NoHit),
        ((9, 1), Some(false), JobOutcome::PartlyFailed),
    ] {
        assert_eq!(outcome(Ending::Done, counts, has_hit), expected);
    }
}

#[test]
fn script_waits_only_if_none_of_its_jobs_runs() {
    let (running, queued) = (on_devices(RUNNING, true), on_devices(RUNNING, false));
    let full = on_devices(blocked(BlockedReason::StorageQuota), false);
    let endless = JobCondition {
        stalled: true,
        ..queued
    };
    assert_eq!(combined(running, full), running);
    assert_eq!(combined(full, queued), full);
    let both = combined(endless, running);
    assert!(both.stalled && both.working);
}
