use super::*;
use crate::session::MAX_CLOSED;
use shared::limits::{LEASE_MS, RESUME_GRACE_MS};
use shared::wire::Held;

#[test]
fn expired_lease_is_revoked_and_reassigned() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    let given = bench.given(alice);
    let bob = bench.join(2, 1);
    bench.wait(LEASE_MS);
    assert_eq!(bench.revoked(alice), [given[0].range()]);
    let again = bench.given(bob);
    assert_eq!((shards(&again), again[0].number), (vec![0], 2));
}

#[test]
fn heartbeat_renews_only_listed_attempts() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 2);
    bench.submit(1, 2);
    let given = bench.given(alice);
    bench.wait(LEASE_MS / 2);
    bench.beat(alice, &given[..1], Stage::Running);
    bench.wait(LEASE_MS / 2);
    assert_eq!(bench.revoked(alice), [given[1].range()]);
    bench.wait(LEASE_MS / 2);
    assert_eq!(bench.revoked(alice), [given[0].range()]);
}

#[test]
fn the_first_result_wins_whoever_it_is_from() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 2);
    let job = bench.submit_with(1, 2, |job| job.policy.speculation = false);
    let late = bench.given(alice);
    let bob = bench.join(2, 2);
    bench.wait(LEASE_MS);
    let again = bench.given(bob);
    assert_eq!(shards(&again), [0]);

    bench.results(alice, &late[..1]);
    let delta = bench.delta();
    assert!(delta.completed.contains(0));
    assert_eq!(bench.revoked(bob), [], "the delta may yet be lost");
    bench.commit(&delta);
    assert_eq!(
        bench.disposed(alice),
        [(late[0].range(), Disposition::Durable)]
    );
    assert_eq!(bench.revoked(bob), [again[0].range()]);

    bench.results(bob, &again[..1]);
    assert_eq!(bench.deltas(), [], "no shard is folded twice");
    assert_eq!(bench.disposed(bob).len(), 1);
    assert_eq!(bench.scheduler.job(job).unwrap().progress.completed, 1);
}

#[test]
fn duplicate_disposition_waits_for_the_first_commit() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 2);
    bench.submit(1, 2);
    let late = bench.given(alice);
    let bob = bench.join(2, 2);
    bench.wait(LEASE_MS);
    let again = bench.given(bob);
    bench.results(alice, &late[..1]);
    let delta = bench.delta();
    bench.results(bob, &again[..1]);
    assert_eq!(bench.disposed(bob), []);
    bench.commit(&delta);
    assert_eq!(
        bench.disposed(bob),
        [(again[0].range(), Disposition::Duplicate)]
    );
    assert_eq!(bench.revoked(bob), [], "it has nothing left to revoke");
}

#[test]
fn late_result_cancels_the_pending_retry() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    let job = bench.submit(1, 1);
    let late = bench.given(alice);
    bench.step(Event::Credit {
        session: alice,
        limit: 0,
    });
    bench.wait(LEASE_MS);
    bench.results(alice, &late);
    let delta = bench.delta();
    assert_eq!(delta.end, Some(JobEnd::Reduced));
    let bob = bench.join(2, 1);
    assert_eq!(bench.given(bob), []);
    bench.commit(&delta);
    assert!(bench.has_ended(job));
}

#[test]
fn result_of_unassigned_attempt_is_refused() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    let given = bench.given(alice)[0];
    let bob = bench.join(2, 1);
    let beyond = Given { index: 5, ..given };
    let unknown = Given {
        nonce: Nonce::from_bytes([9; 16]),
        ..given
    };
    bench.results(alice, &[beyond]);
    assert_eq!(
        bench.disposed(alice),
        [(beyond.range(), Disposition::Rejected)]
    );
    for forged in [given, unknown] {
        bench.results(bob, &[forged]);
        assert_eq!(
            bench.disposed(bob),
            [(forged.range(), Disposition::Rejected)]
        );
        assert_eq!(bench.deltas(), []);
    }
}

#[test]
fn repeated_uncommitted_result_gets_one_disposition() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 2);
    bench.submit(1, 2);
    let given = bench.given(alice);
    bench.results(alice, &[given[0], given[0]]);
    let delta = bench.delta();
    bench.results(alice, &given[..1]);
    assert_eq!(bench.effects, []);
    bench.commit(&delta);
    assert_eq!(
        bench.disposed(alice),
        [(given[0].range(), Disposition::Durable)]
    );
    bench.results(alice, &given[..1]);
    assert_eq!(
        bench.disposed(alice),
        [(given[0].range(), Disposition::Duplicate)],
        "the first answer may have been lost with a connection"
    );
}

#[test]
fn reconnect_within_grace_period_keeps_attempts() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 2);
    bench.submit(1, 2);
    let given = bench.given(alice);
    let bob = bench.join(2, 2);
    bench.step(Event::WorkerDetached { session: alice });
    bench.wait(1_999);
    assert_eq!(bench.given(bob), []);
    bench.wait(RESUME_GRACE_MS - 2_000);
    assert_eq!(shards(&bench.given(bob)), [0, 1], "copies");
    bench.resume(1, &given, Stage::Running);
    assert_eq!(bench.held(alice), given);
    assert!(bench.effects.contains(&Effect::Welcome {
        session: alice,
        unknown: vec![]
    }));
    bench.wait(RESUME_GRACE_MS);
    assert_eq!(bench.given(bob), []);
    bench.results(alice, &given);
    assert_eq!(bench.delta().end, Some(JobEnd::Reduced));
}

#[test]
fn too_many_disconnected_sessions_end_the_oldest() {
    let mut bench = Bench::with(SchedulerConfig {
        max_away: 2,
        ..SchedulerConfig::default()
    });
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    let given = bench.given(alice);
    let others = [2, 3].map(|name| bench.join(name, 1));
    bench.step(Event::WorkerDetached { session: alice });
    bench.step(Event::WorkerDetached { session: others[0] });
    assert_eq!(bench.scheduler.workers().len(), 3);
    bench.step(Event::WorkerDetached { session: others[1] });
    let ended = Effect::SessionEnded { session: alice };
    assert!(bench.effects.contains(&ended));
    assert_eq!(bench.scheduler.workers().len(), 2);

    bench.resume(1, &given, Stage::Running);
    bench.prove(alice, &given);
    assert_eq!(bench.held(alice), given);
    bench.results(alice, &given);
    assert_eq!(bench.delta().end, Some(JobEnd::Reduced));
}

#[test]
fn shards_are_reassigned_after_the_grace_period() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 2);
    bench.submit(1, 2);
    bench.step(Event::WorkerDetached { session: alice });
    bench.wait(RESUME_GRACE_MS);
    assert!(
        bench
            .effects
            .contains(&Effect::SessionEnded { session: alice })
    );
    let bob = bench.join(2, 2);
    assert_eq!(shards(&bench.given(bob)), [0]);
    assert_eq!(bench.scheduler.workers().len(), 1);
}

#[test]
fn attempts_unlisted_on_resume_are_reassigned() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 2);
    bench.submit(1, 2);
    let given = bench.given(alice);
    let bob = bench.join(2, 2);
    bench.step(Event::WorkerDetached { session: alice });
    bench.resume(1, &given[..1], Stage::Running);
    assert_eq!(shards(&bench.given(bob)), [1]);
    assert_eq!(bench.revoked(alice), []);
}

#[test]
fn new_session_requeues_attempts_of_the_old_one() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 2);
    bench.submit(1, 2);
    let reloaded = session(77);
    bench.step(Event::WorkerJoined {
        session: reloaded,
        worker: worker(1),
        device: device(1),
        slots: 2,
        credit: 10,
    });
    assert_eq!(
        bench.effects[..2],
        [
            Effect::SessionEnded { session: alice },
            Effect::Welcome {
                session: reloaded,
                unknown: vec![]
            }
        ]
    );
    assert_eq!(shards(&bench.given(reloaded)), [0]);
}

#[test]
fn leaving_worker_has_its_shards_reassigned() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 2);
    bench.submit(1, 2);
    let bob = bench.join(2, 2);
    bench.step(Event::WorkerLeft { session: alice });
    assert_eq!(shards(&bench.given(bob)), [0, 1]);
    assert!(
        bench
            .effects
            .contains(&Effect::SessionEnded { session: alice })
    );
}

#[test]
fn resumed_running_attempt_revokes_unstarted_replacement() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 4);
    let given = bench.given(alice);
    bench.step(Event::WorkerSilent { session: alice });
    let bob = bench.join(2, 1);
    let replacements = bench.given(bob);
    assert_eq!(shards(&replacements), [0, 1]);
    bench.step(Event::WorkerDetached { session: alice });
    bench.resume(1, &given, Stage::Running);
    assert_eq!(bench.revoked(bob), [replacements[1].range()]);
    assert_eq!(bench.revoked(alice), []);
    assert_eq!(bench.held(bob), replacements[..1]);
    assert_eq!(bench.held(alice)[..2], given);
    bench.results(alice, &given);
    assert_eq!(Vec::from_iter(bench.delta().completed), [0, 1]);
}

#[test]
fn expired_attempt_stays_revoked_when_a_heartbeat_lists_it() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit_with(1, 1, |job| job.policy.speculation = false);
    let given = bench.given(alice);
    let bob = bench.join(2, 1);
    bench.wait(LEASE_MS);
    let replacement = bench.given(bob);
    for stage in [Stage::Queued, Stage::Running] {
        bench.beat(alice, &given, stage);
        assert_eq!(bench.revoked(alice), [given[0].range()]);
        assert_eq!(bench.held(bob), replacement);
    }
}

#[test]
fn unknown_attempts_in_a_heartbeat_are_revoked() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    let held = Held {
        range: AttemptRange {
            nonce: Nonce::from_bytes([3; 16]),
            first: 4,
            count: u32::MAX,
        },
        stage: Stage::Running,
    };
    bench.step(Event::Beat {
        session: alice,
        held: vec![held],
    });
    let expected = AttemptRange {
        count: 1024,
        ..held.range
    };
    assert_eq!(bench.revoked(alice), [expected]);
}

#[test]
fn attempts_of_ended_job_are_revoked_on_resume() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 2);
    let job = bench.submit(1, 2);
    let given = bench.given(alice);
    let mut bad = result(0, ResultStatus::Returned);
    bad.value = None;
    bench.step(results_of(alice, given[0], bad));
    let end = bench.delta();
    bench.step(Event::WorkerDetached { session: alice });
    bench.commit(&end);
    assert!(bench.has_ended(job));
    assert_eq!(bench.revoked(alice), [], "it would not hear it");
    bench.resume(1, &given[1..], Stage::Running);
    assert_eq!(bench.revoked(alice), [given[1].range()]);
}

#[test]
fn remembered_revoked_attempts_are_bounded() {
    let mut bench = Bench::new();
    bench.run_us = 1;
    let alice = bench.join(1, 1);
    bench.submit(1, 1_000_000);
    let mut given = bench.given(alice);
    for _ in 0..4 {
        bench.now += 1;
        given = bench.work(alice, &given);
    }
    let oldest = given[0];
    for _ in 0..4 {
        bench.refuse(alice, &given, RejectionReason::ExpiredInQueue);
        given = bench.given(alice);
        let taken = bench.scheduler.sessions[&alice].taken();
        assert!(taken <= 4096, "{taken}");
    }
    bench.results(alice, &[oldest]);
    assert_eq!(
        bench.disposed(alice),
        [(oldest.range(), Disposition::Stale)]
    );
}

#[test]
fn remembered_finished_batches_are_bounded() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1_000_000);
    let first = bench.given(alice);
    let mut given = first.clone();
    while bench.assigned.len() <= MAX_CLOSED {
        given = bench.work(alice, &given);
    }
    bench.results(alice, &first[..1]);
    let range = first[0].range();
    assert_eq!(bench.disposed(alice), [(range, Disposition::Duplicate)]);
    while bench.assigned.len() <= 2 * MAX_CLOSED {
        given = bench.work(alice, &given);
    }
    bench.results(alice, &first[..1]);
    assert_eq!(bench.disposed(alice), [(range, Disposition::Rejected)]);
}

#[test]
fn failure_resent_with_a_ticket_counts_once() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    let failed = bench.given(alice);
    bench.results_with_status(alice, &failed, ResultStatus::Threw);
    for _ in 0..3 {
        bench.step(Event::WorkerDetached { session: alice });
        bench.wait(LEASE_MS);
        bench.resume(1, &failed, Stage::Finished);
        bench.prove(alice, &failed);
        bench.results_with_status(alice, &failed, ResultStatus::Threw);
        assert_eq!(bench.deltas(), [], "it was tried once");
    }
}

/// The server stalls for a whole lease period. The worker's heartbeat is read only after another event.
#[test]
fn server_stall_defers_lease_expiry() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit_with(1, 1, |job| job.policy.speculation = false);
    let given = bench.given(alice);
    bench.wait(60_000);
    bench.beat(alice, &given, Stage::Running);
    bench.now += LEASE_MS + 7_000;
    let bob = bench.join(2, 1);
    assert_eq!(bench.given(bob), []);
    assert_eq!(bench.revoked(alice), []);
    bench.beat(alice, &given, Stage::Running);
    bench.wait(LEASE_MS - 1);
    assert_eq!(bench.held(alice), given);
    bench.wait(LEASE_MS);
    assert_eq!(
        bench.revoked(alice),
        [given[0].range()],
        "silent for a lease"
    );
}

#[test]
fn server_stall_extends_the_grace_period() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    let given = bench.given(alice);
    bench.step(Event::WorkerDetached { session: alice });
    bench.now += RESUME_GRACE_MS + 20_000;
    bench.step(Event::Tick);
    bench.resume(1, &given, Stage::Running);
    bench.wait(30_000);
    assert_eq!(bench.held(alice), given);
}
