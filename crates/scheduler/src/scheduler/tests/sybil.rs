//! Sybil attacks on a job: many names, many devices at one address, and results in a chosen order.

use http_api::Checked;
use shared::job::{CheckRule, KnownResult};

use super::checks::{checked, trusted};
use super::policy::join_narrow;
use super::*;

const ATTACKER: u8 = 9;

impl Bench {
    pub(super) fn join_as(&mut self, name: u8, device: DeviceIdentity) -> WorkerSessionId {
        let session = session(name);
        self.step(Event::WorkerJoined {
            session,
            worker: worker(name),
            device,
            slots: 1,
            credit: 4096,
        });
        session
    }

    /// Rejoins an attacker's worker with a new session and no credit, so that its old session counts as lost.
    fn forget(&mut self, name: u8) {
        self.step(Event::WorkerJoined {
            session: session(100 + name),
            worker: worker(name),
            device: attacker_device(name),
            slots: 1,
            credit: 0,
        });
    }

    fn submit_result(
        &mut self,
        session: WorkerSessionId,
        given: Given,
        result: ShardResult,
    ) -> Vec<Delta> {
        // Slow enough that one batch does not take a whole job of 30 shards.
        self.now += 5;
        self.step(results_of(session, given, result));
        let deltas = self.deltas();
        for delta in &deltas {
            self.commit(delta);
        }
        deltas
    }

    /// Returns `result` for the worker's attempt of `shard`.
    fn return_shard(
        &mut self,
        session: WorkerSessionId,
        shard: u64,
        result: ShardResult,
    ) -> Vec<Delta> {
        let given = self.held(session).into_iter().find(|it| it.shard == shard);
        self.submit_result(session, given.expect("it holds the shard"), result)
    }

    fn checks(&self) -> Checked {
        *self
            .scheduler
            .job(self.job.unwrap())
            .unwrap()
            .checked
            .unwrap()
    }

    fn completed(&self) -> u64 {
        self.scheduler
            .job(self.job.unwrap())
            .unwrap()
            .progress
            .completed
    }
}

/// Returns another device on the attacker's network.
fn attacker_device(name: u8) -> DeviceIdentity {
    DeviceIdentity {
        network: network(ATTACKER),
        ..device(name)
    }
}

fn honest(shard: u64) -> ShardResult {
    result(shard, ResultStatus::Returned)
}

fn lie() -> ShardResult {
    honest(1_000_000)
}

fn uncompiled() -> ShardResult {
    let mut refused = ShardResult::failed(ResultStatus::Threw, 1, "compile: SyntaxError: x".into());
    let error = refused.details.as_mut().and_then(|it| it.error.as_mut());
    error.unwrap().stack = Some("job.js:1:1".into());
    refused.of_kind(shared::wire::FailureKind::Invalid)
}

#[test]
fn compile_error_needs_confirmation_from_another_network() {
    let mut bench = Bench::new();
    bench.submit(1, 100);
    let near = [11, 12, 13, 14].map(|name| bench.join_as(name, attacker_device(name)));
    let far = bench.join(1, 1);
    for session in near {
        let deltas = bench.submit_result(session, bench.held(session)[0], uncompiled());
        assert!(deltas.iter().all(|it| it.end.is_none()));
    }
    let deltas = bench.submit_result(far, bench.held(far)[0], uncompiled());
    assert!(matches!(deltas[0].end, Some(JobEnd::Failed(_))));
}

#[test]
fn compile_error_is_accepted_after_other_devices_leave() {
    let mut bench = Bench::new();
    bench.submit(1, 100);
    let [first, silent] = [1, 2].map(|name| join_narrow(&mut bench, name));
    assert_eq!(bench.return_shard(first, 0, uncompiled()), []);
    bench.wait(6_000);
    assert_eq!(bench.deltas(), []);
    bench.step(Event::WorkerLeft { session: silent });
    bench.wait(6_000);
    let said = "SyntaxError in line 1, column 1: x";
    assert_eq!(bench.delta().end, Some(JobEnd::Failed(said.into())));
}

#[test]
fn outvoted_devices_on_one_network_cannot_stop_checks() {
    let mut bench = Bench::new();
    let near = [11, 12, 13, 14, 15].map(|name| bench.join_as(name, attacker_device(name)));
    let far = [1, 2, 3, 4].map(|name| join_narrow(&mut bench, name));
    bench.submit_with(1, 1_000, checked(CheckRule::Adaptive(200)));
    for session in near {
        bench.submit_result(session, bench.held(session)[0], lie());
    }
    for session in far.repeat(20) {
        let given = bench.held(session)[0];
        bench.submit_result(session, given, honest(given.shard));
    }
    let checks = bench.checks();
    assert_eq!((checks.is_unrepeatable, checks.refuted), (false, 5));
}

#[test]
fn sybil_losses_cannot_fail_job_while_other_networks_remain() {
    let mut bench = Bench::new();
    let far = join_narrow(&mut bench, 1);
    bench.submit(1, 1);
    let busy = bench.held(far);
    bench.submit(2, 1);
    let mut lost = 0;
    for name in 11..30 {
        let near = bench.join_as(name, attacker_device(name));
        lost += bench.held(near).len();
        bench.forget(name);
        assert_eq!(bench.deltas(), []);
    }
    assert_eq!(lost, 10);
    assert_eq!(shards(&bench.work(far, &busy)), [0]);
}

#[test]
fn compile_error_is_ignored_if_another_device_runs_the_program() {
    let mut bench = Bench::new();
    bench.submit_with(1, 100, checked(CheckRule::Quorum(2)));
    let [old, modern] = [1, 2].map(|name| join_narrow(&mut bench, name));
    bench.submit_result(old, bench.held(old)[0], uncompiled());
    let (session, limit) = (modern, 0);
    bench.step(Event::Credit { session, limit });
    bench.wait(6_000);
    assert_eq!(bench.deltas(), []);
    bench.return_shard(modern, 1, honest(1));
    bench.step(Event::WorkerLeft { session });
    bench.wait(6_000);
    assert_eq!(bench.deltas(), []);
}

#[test]
fn same_network_device_confirms_after_sybil_losses() {
    let mut bench = Bench::new();
    let in_class = |name| DeviceIdentity {
        network: network(1),
        ..device(name)
    };
    let first = bench.join_as(1, in_class(1));
    bench.submit_with(1, 1, checked(CheckRule::Quorum(2)));
    let mut near = bench.join_as(11, attacker_device(11));
    let second = bench.join_as(2, in_class(2));
    bench.return_shard(first, 0, honest(0));
    for name in 11..21 {
        assert_eq!(shards(&bench.held(near)), [0]);
        near = bench.join_as(name + 1, attacker_device(name + 1));
        bench.forget(name);
    }
    let deltas = bench.return_shard(second, 0, honest(0));
    assert_eq!(deltas[0].end, Some(JobEnd::Reduced));
}

#[test]
fn votes_are_balanced_across_networks() {
    let mut bench = Bench::new();
    let near = [11, 12, 13, 14, 15].map(|name| bench.join_as(name, attacker_device(name)));
    let far = [1, 2, 3, 4, 5, 6, 7, 8, 21, 22].map(|name| {
        let network = network(name % 2);
        bench.join_as(
            name,
            DeviceIdentity {
                network,
                ..device(name)
            },
        )
    });
    bench.submit_with(1, 1, checked(CheckRule::Quorum(2)));
    let outvoted = loop {
        let mut all = near.into_iter().chain(far);
        let asked = all.find(|it| !bench.held(*it).is_empty()).unwrap();
        let answer = if near.contains(&asked) {
            lie()
        } else {
            honest(0)
        };
        if let Some(last) = bench.return_shard(asked, 0, answer).pop() {
            break last.checked.unwrap().refuted_workers;
        }
    };
    assert!(outvoted.contains(&worker(11)), "{outvoted:?}");
}

#[test]
fn one_network_cannot_win_a_tie_against_two() {
    let mut bench = Bench::new();
    let near = [11, 12, 13, 14].map(|name| bench.join_as(name, attacker_device(name)));
    let class = [1, 2, 3, 4, 5, 6, 7, 8, 21, 22].map(|name| {
        let network = network(1);
        bench.join_as(
            name,
            DeviceIdentity {
                network,
                ..device(name)
            },
        )
    });
    let phone = bench.join(30, 1);
    bench.submit_with(1, 1, checked(CheckRule::Quorum(2)));
    let last = loop {
        let mut all = near.into_iter().chain(class).chain([phone]);
        let asked = all.find(|it| !bench.held(*it).is_empty()).unwrap();
        let answer = if near.contains(&asked) {
            lie()
        } else {
            honest(0)
        };
        if !bench.return_shard(asked, 0, answer).is_empty() {
            break asked;
        }
    };
    assert!(class.contains(&last));
}

#[test]
fn compile_error_waits_for_a_paused_holder() {
    let mut bench = Bench::new();
    bench.submit(1, 100);
    let [old, session] = [1, 2].map(|name| bench.join(name, 1));
    bench.step(Event::Credit { session, limit: 0 });
    for given in bench.held(old) {
        assert_eq!(bench.submit_result(old, given, uncompiled()), []);
    }
}

#[test]
fn dispute_ends_when_no_device_is_left() {
    let mut bench = Bench::new();
    let all = [1, 2, 3, 4, 5, 6, 7, 8].map(|name| bench.join(name, 1));
    bench.submit_with(1, 1, checked(CheckRule::Quorum(2)));
    let ends = [1, 2, 1, 3, 4, 5, 6, 7].map(|value| {
        let asked = all.into_iter().find(|it| !bench.held(*it).is_empty());
        !bench
            .return_shard(asked.unwrap(), 0, honest(value))
            .is_empty()
    });
    assert_eq!(ends.iter().position(|has_ended| *has_ended), Some(7));
}

#[test]
fn compile_error_after_a_success_does_not_end_job() {
    let mut bench = Bench::new();
    bench.submit(1, 100);
    let only = bench.join(1, 1);
    bench.return_shard(only, 0, honest(0));
    assert!(bench.return_shard(only, 1, uncompiled()).is_empty());
}

#[test]
fn checked_failure_needs_confirmation_from_another_network() {
    for is_single in [false, true] {
        let mut bench = Bench::new();
        let near = [11, 12, 13].map(|name| bench.join_as(name, attacker_device(name)));
        bench.submit_with(1, 1, |outline: &mut JobOutline| {
            checked(CheckRule::Quorum(2))(outline);
            if is_single {
                (outline.plan, outline.reducer) = (Plan::Single, None);
            }
        });
        let far = bench.join(1, 1);
        let mut failures = 0;
        while let Some(session) = near.into_iter().find(|it| !bench.held(*it).is_empty()) {
            assert!(
                bench
                    .return_shard(session, 0, result(0, ResultStatus::Threw))
                    .is_empty()
            );
            failures += 1;
        }
        assert_eq!(failures, 3);
        let deltas = bench.return_shard(far, 0, result(0, ResultStatus::Threw));
        assert!(deltas[0].end.is_some(), "nobody else is there");
    }
}

#[test]
fn reassigned_shard_forms_no_quorum_on_one_network() {
    let mut bench = Bench::new();
    let first = bench.join_as(11, attacker_device(11));
    bench.submit_with(1, 1, checked(CheckRule::Quorum(2)));
    let given = bench.held(first);
    let second = bench.join_as(12, attacker_device(12));
    bench.step(Event::Credit {
        session: first,
        limit: 0,
    });
    bench.refuse(first, &given, RejectionReason::Stopped);
    bench.join(1, 1);
    bench.return_shard(second, 0, lie());
    assert!(bench.submit_result(first, given[0], lie()).is_empty());
    assert_eq!(bench.checks().checked, 0);
}

/// Sets up a trusted attacker of numeric `class`, alone with an adaptive job. Shards 5 and 8 will be sampled, because
/// their results are known. Its wrong results for shards 2 to 4 wait unchecked.
fn with_waiting_lies(class: u64) -> (Bench, WorkerSessionId) {
    let mut bench = Bench::new();
    bench.scheduler.remember(trusted(ATTACKER, class));
    bench.submit_with(1, 30, |outline: &mut JobOutline| {
        checked(CheckRule::Adaptive(0))(outline);
        outline.policy.on_shard_error = shared::job::OnShardError::Skip;
        let known = |shard| KnownResult {
            shard,
            digest: outline
                .redundancy
                .digest_of(&serde_json::json!({"hits": shard})),
        };
        outline.known = [0, 1, 5, 8].map(known).into();
    });
    let attacker = bench.join_as(
        ATTACKER,
        DeviceIdentity {
            class,
            ..device(ATTACKER)
        },
    );
    for shard in 0..5 {
        bench.return_shard(
            attacker,
            shard,
            if shard < 2 { honest(shard) } else { lie() },
        );
    }
    assert_eq!((bench.completed(), bench.checks().waiting), (2, 3));
    (bench, attacker)
}

/// Lets an honest device join and return shard 5.
fn outvote(bench: &mut Bench) {
    let session = bench.join(1, 1);
    bench.return_shard(session, 5, honest(5));
}

#[test]
fn undecided_sample_holds_back_unchecked_results() {
    let (mut bench, attacker) = with_waiting_lies(0);
    bench.return_shard(attacker, 5, lie());
    bench.return_shard(attacker, 8, honest(8));
    assert_eq!(bench.completed(), 3);
    outvote(&mut bench);
    assert_eq!((bench.completed(), bench.checks().undone), (4, 3));
}

#[test]
fn other_numeric_class_loses_trust_and_the_job_without_blame() {
    let (mut bench, attacker) = with_waiting_lies(7);
    bench.return_shard(attacker, 5, lie());
    outvote(&mut bench);
    bench.return_shard(attacker, 8, honest(8));
    assert_eq!((bench.completed(), bench.checks().refuted), (3, 0));
    assert_eq!(bench.scheduler.trust.confirmed(device(ATTACKER).profile), 0);
}

#[test]
fn outvoted_device_stays_excluded_under_new_worker_id() {
    let (mut bench, attacker) = with_waiting_lies(0);
    bench.scheduler.remember(trusted(ATTACKER, 7));
    bench.return_shard(attacker, 5, lie());
    outvote(&mut bench);
    assert_eq!(bench.scheduler.trust.confirmed(device(ATTACKER).profile), 0);
    let again = bench.join_as(10, device(ATTACKER));
    let waiting = bench.checks().waiting;
    for given in bench.held(again) {
        bench.submit_result(again, given, lie());
    }
    assert!(!bench.given_ever(again).is_empty() && bench.held(again).is_empty());
    assert_eq!(bench.checks().waiting, waiting);
}

#[test]
fn failing_confirmation_attempts_are_bounded() {
    for failure in [uncompiled(), result(0, ResultStatus::Threw)] {
        let mut bench = Bench::new();
        let modern = bench.join(1, 1);
        bench.submit_with(1, 1, checked(CheckRule::Quorum(2)));
        let old = bench.join(2, 1);
        bench.return_shard(modern, 0, honest(0));
        let mut tries = 0;
        while !bench.held(old).is_empty() {
            bench.return_shard(old, 0, failure.clone());
            tries += 1;
            assert!(tries <= 3, "{failure:?}");
        }
    }
}

#[test]
fn same_network_device_confirms_when_other_network_hangs() {
    let mut bench = Bench::new();
    let first = bench.join_as(11, attacker_device(11));
    bench.submit_with(1, 30, checked(CheckRule::Quorum(2)));
    for shard in 0..30 {
        bench.return_shard(first, shard, honest(shard));
    }
    let far = bench.join(1, 1);
    for _ in 0..29 {
        let given = bench.held(far)[0];
        bench.submit_result(far, given, honest(given.shard));
    }
    let second = bench.join_as(12, attacker_device(12));
    bench.wait(2_000);
    let copy = bench.held(second)[0];
    let deltas = bench.submit_result(second, copy, honest(copy.shard));
    assert_eq!(deltas[0].end, Some(JobEnd::Reduced));
}

#[test]
fn undecided_dispute_blocks_unchecked_results() {
    let (mut bench, attacker) = with_waiting_lies(0);
    bench.return_shard(attacker, 5, lie());
    let other = bench.join(1, 1);
    bench.return_shard(other, 5, honest(7));
    // With a queue, the retry would wait behind other shards.
    let third = bench.join_with_credit(2, 1, 1);
    while bench.completed() == 2 {
        bench.return_shard(third, 5, result(5, ResultStatus::Threw));
    }
    bench.return_shard(attacker, 8, honest(8));
    assert_eq!(bench.completed(), 4);
}
