//! Jobs for one group, and jobs that one group checks.

use shared::job::CheckRule;

use super::checks::trusted;
use super::*;
use crate::Group;

fn lab() -> Option<Group> {
    Some(Group::named("lab"))
}

impl Bench {
    fn join_lab(&mut self, name: u8) -> WorkerSessionId {
        self.join_as(
            name,
            DeviceIdentity {
                group: lab(),
                ..device(name)
            },
        )
    }

    fn submit_verified(&mut self, shards: u64) -> JobId {
        self.submit_with(1, shards, |it| {
            (it.verifiers, it.redundancy.rule) = (lab(), CheckRule::USUAL)
        })
    }

    fn blocked(&self, job: JobId) -> Option<BlockedReason> {
        self.scheduler.job(job).unwrap().progress.blocked_reason
    }

    /// Returns `value` for every attempt that the session holds. Returns the deltas, which are committed.
    fn answer(
        &mut self,
        session: WorkerSessionId,
        value: impl Fn(Given) -> ShardResult,
    ) -> Vec<Delta> {
        let mut deltas = Vec::new();
        for given in self.held(session) {
            self.step(results_of(session, given, value(given)));
            for delta in self.deltas() {
                self.commit(&delta);
                deltas.push(delta);
            }
        }
        deltas
    }
}

fn right(given: Given) -> ShardResult {
    result(given.shard, ResultStatus::Returned)
}

fn wrong(_: Given) -> ShardResult {
    result(666, ResultStatus::Returned)
}

#[test]
fn member_is_found_behind_many_others_before_it_reports_a_status() {
    let mut bench = Bench::with(SchedulerConfig {
        looks: 4,
        ..SchedulerConfig::default()
    });
    for name in 1..100 {
        bench.join(name, 1);
    }
    let member = bench.join_lab(100);
    bench.submit_with(1, 50, |it| it.group = lab());
    assert!(!bench.given(member).is_empty());
    bench.wait(60_000);
    assert!(bench.assigned.iter().all(|(to, _)| *to == member));
}

#[test]
fn failed_shard_is_retried_in_the_group_although_others_are_idle() {
    let mut bench = Bench::new();
    let (outsider, member) = (bench.join(1, 1), bench.join_lab(2));
    bench.submit_with(1, 1, |it| it.group = lab());
    bench.answer(member, |it| result(it.shard, ResultStatus::Threw));
    assert_eq!(bench.held(member)[0].number, 2);
    assert_eq!(bench.given_ever(outsider), []);
}

#[test]
fn job_waits_for_its_group_after_the_last_member_has_left() {
    let mut bench = Bench::new();
    let (outsider, member) = (bench.join(1, 1), bench.join_lab(2));
    let job = bench.submit_with(1, 5, |it| it.group = lab());
    assert_eq!(bench.blocked(job), None);
    bench.step(Event::WorkerLeft { session: member });
    bench.wait(600_000);
    assert_eq!(bench.blocked(job), Some(BlockedReason::Group));
    assert_eq!(bench.given_ever(outsider), []);
}

#[test]
fn ticket_gives_an_outsider_no_access() {
    let mut bench = Bench::new();
    let member = bench.join_lab(1);
    let job = bench.submit_with(1, 1, |it| it.group = lab());
    let given = bench.held(member);
    bench.resume(1, &given, Stage::Running);
    bench.prove(member, &given);
    assert!(!bench.scheduler.was_given(member, job));
    assert_eq!(bench.revoked(member), [given[0].range()]);
}

#[test]
fn no_number_of_other_devices_replaces_a_verifier() {
    let mut bench = Bench::new();
    let liars: Vec<_> = (1..=20).map(|name| bench.join(name, 1)).collect();
    let job = bench.submit_verified(1);
    for liar in liars.iter().chain(&liars) {
        assert_eq!(bench.answer(*liar, wrong), []);
    }
    bench.wait(600_000);
    assert_eq!(bench.blocked(job), Some(BlockedReason::Verifiers));
    let verifier = bench.join_lab(21);
    let last = bench.answer(verifier, right).pop().unwrap();
    assert_eq!(last.end, Some(JobEnd::Reduced));
    assert_eq!(last.checked.unwrap().refuted, 1);
}

#[test]
fn other_devices_cannot_fail_a_verified_job() {
    let mut bench = Bench::new();
    let job = bench.submit_verified(1);
    for name in 1..=40 {
        let session = bench.join(name, 1);
        if name > 20 {
            bench.answer(session, |it| result(it.shard, ResultStatus::Threw));
        }
        bench.step(Event::WorkerDetached { session });
        bench.wait(700_000);
    }
    assert_eq!(bench.blocked(job), Some(BlockedReason::Verifiers));
    let verifier = bench.join_lab(41);
    let last = bench.answer(verifier, right).pop().unwrap();
    assert_eq!((last.end, last.failed_shards), (Some(JobEnd::Reduced), 0));
}

#[test]
fn device_does_not_outrun_its_checks() {
    for value in [right, |it: Given| result(it.shard, ResultStatus::Threw)] {
        let mut bench = Bench::new();
        let volunteer = bench.join(1, 4);
        bench.submit_verified(10_000);
        for _ in 0..20 {
            bench.answer(volunteer, value);
        }
        assert_eq!(bench.given_ever(volunteer).len(), 10);
    }
}

#[test]
fn verifier_checks_results_from_before_its_device_joined_the_group() {
    let mut bench = Bench::new();
    let volunteer = bench.join(1, 1);
    bench.submit_verified(1);
    bench.answer(volunteer, wrong);
    let verifier = bench.join_as(
        2,
        DeviceIdentity {
            group: lab(),
            ..device(1)
        },
    );
    assert_eq!(
        bench.answer(verifier, right).pop().unwrap().end,
        Some(JobEnd::Reduced)
    );
}

#[test]
fn non_deterministic_program_neither_ends_the_checks_nor_earns_strikes() {
    let mut bench = Bench::new();
    let volunteers: Vec<_> = (1..=8).map(|name| bench.join(name, 1)).collect();
    bench.submit_verified(30);
    for (number, volunteer) in (100..).zip(&volunteers) {
        bench.answer(*volunteer, |_| result(number, ResultStatus::Returned));
    }
    let verifier = bench.join_lab(9);
    let mut deltas = Vec::new();
    for _ in 0..60 {
        deltas.extend(bench.answer(verifier, right));
        for volunteer in &volunteers {
            deltas.extend(bench.answer(*volunteer, wrong));
        }
    }
    let checked = deltas.pop().unwrap().checked.unwrap();
    assert!(
        !checked.is_unrepeatable && checked.refuted == 8,
        "{checked:?}"
    );
    assert!(bench.scheduler.workers().iter().all(|it| it.strikes == 0));
}

/// Runs a verified job on four trusted volunteers of a numeric class. `differs` takes a volunteer and a shard. Returns
/// those whose reputation has suffered, with their strikes.
fn penalised(class: u64, differs: impl Fn(u8, u64) -> bool) -> Vec<(u8, u32)> {
    let mut bench = Bench::new();
    for name in 1..=4 {
        bench.scheduler.remember(trusted(name, class));
        bench.join_as(
            name,
            DeviceIdentity {
                class,
                ..device(name)
            },
        );
    }
    let verifier = bench.join_lab(9);
    bench.submit_with(1, 400, |it| {
        (it.verifiers, it.redundancy.rule) = (lab(), CheckRule::Adaptive(10_000))
    });
    let has_ended = (0..1_000).any(|_| {
        for name in 1..=4 {
            bench.answer(session(name), |it| match differs(name, it.shard) {
                true => wrong(it),
                false => right(it),
            });
        }
        let deltas = bench.answer(verifier, right);
        deltas.iter().any(|it| it.end.is_some())
    });
    assert!(has_ended);
    let trust = &bench.scheduler.trust;
    let strikes = (1..=4).map(|name| (name, trust.strikes(device(name).profile)));
    strikes
        .filter(|(name, strikes)| {
            *strikes > 0 || trust.confirmed(device(*name).profile) < 1_000_000
        })
        .collect()
}

#[test]
fn non_deterministic_program_costs_no_reputation() {
    for class in [0, 7] {
        assert_eq!(penalised(class, |_, _| true), []);
        assert_eq!(penalised(class, |_, shard| shard > 100), []);
    }
}

#[test]
fn only_device_that_differs_from_the_verifiers_loses_its_reputation() {
    assert_eq!(penalised(0, |name, _| name == 2), [(2, 1)]);
    assert_eq!(penalised(7, |name, _| name == 2), [(2, 0)]);
}
