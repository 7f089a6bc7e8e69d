//! Checked jobs on honest devices that compute different results.

use http_api::Checked;
use shared::job::CheckRule;

use super::checks::checked;
use super::*;

const RULES: [CheckRule; 2] = [CheckRule::Quorum(2), CheckRule::USUAL];
const ROUND_MS: u64 = 250;

/// Workers that are named by their position, each with its numeric class.
struct Fleet {
    bench: Bench,
    classes: Vec<u64>,
    end: Option<Delta>,
}

impl Fleet {
    fn of(classes: &[u64], shards: u64, rule: CheckRule) -> Self {
        let mut fleet = Self {
            bench: Bench::new(),
            classes: Vec::new(),
            end: None,
        };
        classes.iter().for_each(|class| fleet.join(*class));
        fleet.bench.submit_with(1, shards, checked(rule));
        fleet
    }

    fn join(&mut self, class: u64) {
        let name = self.classes.len() as u8;
        let identity = DeviceIdentity {
            class,
            browser: format!("Chromium {}", 100 + class).parse().ok(),
            ..device(name)
        };
        self.bench.join_as(name, identity);
        self.classes.push(class);
    }

    /// Lets each worker return one shard a round. `digit` takes a class and a shard, and gives the end of a long value.
    fn run(&mut self, ms: u64, digit: impl Fn(u64, u64) -> u64) {
        self.run_with_values(ms, |class, shard| {
            let (start, digit) = ("0.25,".repeat(50), digit(class, shard));
            format!(r#"{{"hits":1,"x":[{start}0.1{digit},2]}}"#)
        });
    }

    fn run_with_values(&mut self, ms: u64, value: impl Fn(u64, u64) -> String) {
        let until = self.bench.now + ms;
        while self.end.is_none() && self.bench.now < until {
            self.bench.wait(ROUND_MS);
            self.commit();
            for (name, class) in (0..).zip(self.classes.clone()) {
                if self.bench.scheduler.sessions.contains_key(&session(name))
                    && let Some(given) = self.bench.held(session(name)).first().copied()
                {
                    let returned = ShardResult {
                        value: Some(value(class, given.shard)),
                        ..result(0, ResultStatus::Returned)
                    };
                    self.bench.step(results_of(session(name), given, returned));
                    self.commit();
                }
            }
        }
    }

    fn commit(&mut self) {
        for delta in self.bench.deltas() {
            self.bench.commit(&delta);
            self.end = self.end.take().or(delta.end.is_some().then_some(delta));
        }
    }

    fn view(&self) -> crate::JobView {
        self.bench.scheduler.job(self.bench.job.unwrap()).unwrap()
    }

    /// Returns the checks of a job that has ended well, and without blame.
    fn finished(&self) -> Checked {
        let end = self.end.as_ref().expect("the job has ended");
        let checks = *end.checked.clone().unwrap();
        assert_eq!((&end.end, end.failed_shards), (&Some(JobEnd::Reduced), 0));
        assert_eq!((checks.refuted, &checks.refuted_workers), (0, &vec![]));
        let workers = self.bench.scheduler.workers();
        assert!(workers.iter().all(|it| it.strikes == 0));
        checks
    }
}

const fn by_class(class: u64, _shard: u64) -> u64 {
    class
}

#[test]
fn two_engines_report_both_values_while_they_still_compute() {
    for rule in RULES {
        let mut fleet = Fleet::of(&[1, 2], 100, rule);
        fleet.run(10_000, by_class);
        let view = fleet.view();
        assert!(view.progress.in_flight > 0);
        assert_eq!(
            view.progress.blocked_reason,
            Some(BlockedReason::Disagreement)
        );
        let example = view.checked.unwrap().browser_difference.unwrap();
        for value in ["…0.11… (Chromium 101)", "…0.12… (Chromium 102)"] {
            assert!(example.contains(value), "{example}");
        }
        fleet.join(2);
        assert_eq!(fleet.view().progress.blocked_reason, None);
        fleet.run(600_000, by_class);
        assert!(!fleet.finished().is_unrepeatable);
    }
}

#[test]
fn a_difference_shows_no_binary_data() {
    const BINARY: &str = "two values whose binary data differs (Chromium 10";
    let long = "AAAA".repeat(100);
    for (template, expected) in [
        (r#"{"$bytes":"AAA#"}"#.to_owned(), BINARY),
        (format!(r#"{{"$bytes":"{long}AAA#"}}"#), BINARY),
        (format!(r#"{{"$file":"{}#"}}"#, "A".repeat(63)), BINARY),
        (format!(r#"[{{"$bytes":"{long}"}},"nan#"]"#), r#"…"nan1"…"#),
    ] {
        let mut fleet = Fleet::of(&[1, 2], 1, CheckRule::Quorum(2));
        fleet.run_with_values(10_000, |class, _| {
            let value = template.replace('#', &class.to_string());
            format!(r#"{{"hits":1,"x":{value}}}"#)
        });
        let example = fleet.view().checked.unwrap().browser_difference.unwrap();
        assert!(example.contains(expected), "{example}");
        assert!(!example.contains("AAA"), "{example}");
    }
}

#[test]
fn workers_that_claim_one_class_get_no_strike_for_another_browser() {
    let mut fleet = Fleet::of(&[1, 1, 2], 60, CheckRule::Quorum(2));
    for name in 0..3 {
        let (session, class) = (session(name), 7);
        fleet
            .bench
            .step(Event::NumericClassReported { session, class });
    }
    fleet.run(600_000, by_class);
    assert!(fleet.finished().browser_difference.is_some());
}

#[test]
fn three_engines_finish_if_any_two_agree_on_each_shard() {
    for rule in RULES {
        let mut fleet = Fleet::of(&[0, 1, 2], 60, rule);
        fleet.run(600_000, |class, shard| u64::from(shard % 3 == class));
        assert!(!fleet.finished().is_unrepeatable);
    }
}

#[test]
fn three_engines_that_never_agree_do_not_stop_the_checks() {
    let mut fleet = Fleet::of(&[0, 1, 2], 60, CheckRule::USUAL);
    fleet.run(60_000, by_class);
    let progress = fleet.view().progress;
    assert_eq!(
        (progress.completed, progress.blocked_reason),
        (0, Some(BlockedReason::Disagreement))
    );
}

#[test]
fn an_outvoted_device_takes_part_only_while_the_job_needs_it() {
    let mut fleet = Fleet::of(&[1, 1, 2], 400, CheckRule::Quorum(2));
    let digit = |class, shard| {
        if shard == 0 {
            0
        } else {
            class * u64::from(shard < 20)
        }
    };
    let is_excluded = |fleet: &Fleet| {
        let scheduler = &fleet.bench.scheduler;
        let job = &scheduler.jobs[&fleet.bench.job.unwrap()];
        !scheduler.is_eligible(&scheduler.sessions[&session(2)], job)
    };
    fleet.run(20_000, digit);
    assert!(is_excluded(&fleet));
    fleet.bench.step(Event::WorkerLeft {
        session: session(0),
    });
    fleet.run(5_000, digit);
    assert!(!is_excluded(&fleet));
    fleet.join(1);
    fleet.run(2_000, digit);
    assert!(is_excluded(&fleet));
    fleet.run(600_000, digit);
    fleet.finished();
}
