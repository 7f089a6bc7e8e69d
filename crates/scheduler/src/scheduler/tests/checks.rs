use std::cell::RefCell;
use std::collections::BTreeMap;

use http_api::Checked;
use serde_json::json;
use shared::job::{CheckRule, KnownResult};

use super::*;
use crate::{Reputation, TrustEvidence, TrustScope};

const LIAR: u8 = 4;

pub(super) fn checked(rule: CheckRule) -> impl Fn(&mut JobOutline) {
    move |outline| outline.redundancy = Redundancy { rule, digits: 0 }
}

impl Bench {
    /// Lets the workers return one shard after another until the job ends. Returns the final check statistics and the
    /// strikes.
    fn run_checked(
        &mut self,
        job: JobId,
        answer: impl Fn(u8, u64) -> u64,
    ) -> (Checked, Vec<(WorkerId, u32)>) {
        let (mut checks, mut struck) = (None, Vec::new());
        for turn in 0..100_000 {
            let name = (turn % 5 + 1) as u8;
            let session = session(name);
            if !self.scheduler.sessions.contains_key(&session) {
                continue;
            }
            let Some(given) = self.held(session).first().copied() else {
                continue;
            };
            let returned = ShardResult {
                value: Some(format!("{{\"hits\":{}}}", answer(name, given.shard))),
                ..result(given.shard, ResultStatus::Returned)
            };
            self.now += 1;
            self.step(results_of(session, given, returned));
            let mut waiting = vec![std::mem::take(&mut self.effects)];
            while let Some(effects) = waiting.pop() {
                for effect in effects {
                    if let Effect::Struck { worker, strikes } = effect {
                        struck.push((worker, strikes));
                    } else if let Effect::Persist(delta) = effect {
                        checks = delta.checked.clone().or(checks);
                        self.commit(&delta);
                        waiting.push(std::mem::take(&mut self.effects));
                    } else if let Effect::JobEnded { .. } = effect {
                        return (*checks.unwrap(), struck);
                    }
                }
            }
        }
        panic!("it does not end: {:?}", self.scheduler.job(job))
    }
}

#[test]
fn outvoted_device_gets_single_shards_during_probation() {
    let mut bench = Bench::new();
    let workers = [1, 2, 3, LIAR, 5].map(|name| bench.join(name, 4));
    let held = |bench: &Bench| workers.map(|worker| bench.held(worker).len());
    let quorum = checked(CheckRule::Quorum(2));
    let job = bench.submit_with(1, 60, &quorum);
    assert!(held(&bench).iter().all(|held| *held > 1));
    let lie = |name: u8, shard| if name == LIAR { 1_000 } else { shard };
    let (checks, struck) = bench.run_checked(job, lie);
    assert_eq!(struck, [(worker(LIAR), 1)], "once a job");
    assert_eq!(checks.refuted_workers, [worker(LIAR)]);

    let job = bench.submit_with(2, 60, &quorum);
    assert_eq!(held(&bench)[3], 1);
    assert!(held(&bench)[0] > 1);
    let (_, struck) = bench.run_checked(job, |_, shard| shard);
    assert_eq!(struck, []);
    bench.submit_with(3, 60, &quorum);
    assert!(held(&bench).iter().all(|held| *held > 1));
}

#[test]
fn nondeterministic_program_causes_no_strikes() {
    let mut bench = Bench::new();
    for name in 1..=5 {
        bench.join(name, 1);
    }
    let job = bench.submit_with(1, 60, checked(CheckRule::Adaptive(200)));
    let (checks, struck) = bench.run_checked(job, |name, shard| 100 * shard + u64::from(name));
    assert!(checks.is_unrepeatable && checks.wrong.is_none());
    assert_eq!(struck, []);
    let workers = bench.scheduler.workers();
    assert!(workers.iter().all(|worker| worker.strikes == 0));
}

#[test]
fn frequent_and_widespread_differences_cost_no_trust_under_a_quorum() {
    let mut bench = Bench::new();
    for name in 1..=5 {
        bench.scheduler.remember(trusted(name, 0));
        bench.join(name, 1);
    }
    let job = bench.submit_with(1, 4, checked(CheckRule::Quorum(2)));
    let (checks, struck) = bench.run_checked(job, |name, _| u64::from(name.max(2)));
    assert_eq!((checks.refuted, struck), (3, vec![]));
    let workers = bench.scheduler.workers();
    assert!(workers.iter().all(|it| it.confirmed >= 1_000_000));
}

#[test]
fn one_dispute_after_many_agreements_does_not_stop_checks() {
    let mut bench = Bench::new();
    for name in 1..=5 {
        bench.join(name, 1);
    }
    let job = bench.submit_with(1, 200, checked(CheckRule::Adaptive(10_000)));
    let answer = |name, shard| if shard == 150 { u64::from(name) } else { shard };
    let (checks, _) = bench.run_checked(job, answer);
    assert_eq!(
        (checks.is_unrepeatable, checks.checked, checks.differing),
        (false, 200, 1)
    );
}

#[test]
fn three_devices_detect_a_nondeterministic_program() {
    let mut bench = Bench::new();
    for name in 1..=3 {
        bench.join(name, 1);
    }
    let job = bench.submit_with(1, 60, checked(CheckRule::Adaptive(200)));
    let (checks, _) = bench.run_checked(job, |name, shard| 100 * shard + u64::from(name));
    assert!(checks.is_unrepeatable && checks.difference.is_some());
}

/// Returns a reputation so high that the device is practically never sampled.
pub(super) fn trusted(name: u8, class: u64) -> Reputation {
    let trust_scope = TrustScope {
        profile: device(name).profile,
        class,
        language: Language::Javascript,
    };
    let proof = TrustEvidence {
        results: 1_000_000,
        work_us: u64::MAX >> 8,
    };
    Reputation {
        proofs: BTreeMap::from([(trust_scope, proof)]),
        ..Reputation::default()
    }
}

#[test]
fn results_beyond_the_unchecked_limit_are_sampled() {
    const WAITING: u64 = 1_000;
    let mut bench = Bench::new();
    bench.scheduler.remember(trusted(1, 0));
    let job = bench.submit_with(1, 3_000, checked(CheckRule::Adaptive(0)));
    let worker = bench.join(1, 1);
    // The typical run time is known after the first results.
    let first = bench.held(worker);
    let mut next = bench.work(worker, &first);
    let mut answered = first.len() as u64;
    while answered < 1_500 {
        answered += next.len() as u64;
        next = bench.work(worker, &next);
    }
    let checks = bench.scheduler.job(job).unwrap().checked.unwrap();
    assert_eq!((checks.waiting, checks.checked), (answered, 0));

    let other = bench.join(2, 1);
    let asked = bench.held(other);
    let begin = first.len() as u64 + WAITING;
    let is_asked = |given: &Given| given.shard < first.len() as u64 || given.shard >= begin;
    assert!(asked.iter().all(is_asked), "{:?}", shards(&asked));
}

/// Runs 60 shards, of which the first ten have a known result. Returns each shard's run count and the check statistics.
fn run_with_known(
    known: impl Fn(u64) -> u64,
    answer: impl Fn(u8, u64) -> u64,
) -> (Vec<u32>, Checked) {
    let mut bench = Bench::new();
    for name in 1..=5 {
        bench.join(name, 1);
    }
    let job = bench.submit_with(1, 60, |outline: &mut JobOutline| {
        checked(CheckRule::Quorum(2))(outline);
        let result = |shard| KnownResult {
            shard,
            digest: outline.redundancy.digest_of(&json!({"hits": known(shard)})),
        };
        outline.known = (0..10).map(result).collect();
    });
    let runs = RefCell::new(vec![0; 60]);
    let (checks, struck) = bench.run_checked(job, |name, shard| {
        runs.borrow_mut()[shard as usize] += 1;
        answer(name, shard)
    });
    assert_eq!(struck.len(), checks.refuted_workers.len());
    (runs.into_inner(), checks)
}

#[test]
fn known_result_needs_no_second_device() {
    let (runs, checks) = run_with_known(|shard| shard, |_, shard| shard);
    assert_eq!(runs[..10], [1; 10]);
    assert_eq!(runs[10..], [2; 50]);
    assert_eq!((checks.checked, checks.refuted), (60, 0));

    let lie = |name, shard| if name == LIAR { 1_000 } else { shard };
    let (_, checks) = run_with_known(|shard| shard, lie);
    assert_eq!(checks.refuted_workers, [worker(LIAR)]);
}

#[test]
fn wrong_known_result_outvotes_no_device() {
    let (_, checks) = run_with_known(|_| 1_000, |_, shard| shard);
    assert_eq!((checks.checked, checks.refuted), (60, 0));
}
