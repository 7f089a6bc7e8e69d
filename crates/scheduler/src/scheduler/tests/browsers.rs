//! Fleets of different browsers, with programs that run on only some of them, and devices that lie.

use shared::features::FeatureSet;
use shared::job::{CheckRule, OnShardError};

use super::checks::checked;
use super::*;
use crate::model::rng::Rng;
use crate::model::setting;

const OLD: &str = "Firefox 115";
const NEW: &str = "Chromium 150";
const ROUND_MS: u64 = 250;
const HOUR_MS: u64 = 3_600_000;

/// A device's response to a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Act {
    Return,
    Throw,
    FailToCompile,
    RunOutOfMemory,
    TimeOut,
    Hold,
}

const fn returns_if(condition: bool) -> Act {
    if condition { Act::Return } else { Act::Throw }
}

/// Workers that are named by their position, on one network, and the job's last delta once it has ended.
struct Fleet {
    bench: Bench,
    attempts: Vec<u64>,
    end: Option<Delta>,
}

impl Fleet {
    fn of(browsers: &[&str]) -> Self {
        let mut fleet = Self {
            bench: Bench::new(),
            attempts: Vec::new(),
            end: None,
        };
        for browser in browsers {
            fleet.join(browser);
        }
        fleet
    }

    fn join(&mut self, browser: &str) {
        let name = self.attempts.len() as u8;
        let identity = DeviceIdentity {
            browser: browser.parse().ok(),
            network: network(0),
            ..device(name)
        };
        self.bench.join_as(name, identity);
        self.attempts.push(0);
    }

    /// Submits a sharded job, or a single run for 0 shards.
    fn submit(&mut self, shards: u64, change: impl FnOnce(&mut JobOutline)) {
        self.bench.submit_with(1, shards.max(1), |outline| {
            outline.policy.on_shard_error = OnShardError::Skip;
            if shards == 0 {
                (outline.plan, outline.reducer) = (Plan::Single, None);
            }
            change(outline);
        });
    }

    fn commit(&mut self) {
        let is_strike = |it: &Effect| matches!(it, Effect::Struck { .. });
        assert!(!self.bench.effects.iter().any(is_strike));
        for delta in self.bench.deltas() {
            self.bench.commit(&delta);
            if delta.end.is_some() {
                self.end = Some(delta);
            }
        }
    }

    /// Lets each worker act on one shard a round, until the job ends or `ms` have passed.
    fn run(&mut self, ms: u64, mut act: impl FnMut(usize, u64) -> Act) {
        let until = self.bench.now + ms;
        while self.end.is_none() && self.bench.now < until {
            self.bench.wait(ROUND_MS);
            self.commit();
            for name in 0..self.attempts.len() {
                let session = session(name as u8);
                if self.bench.scheduler.sessions.contains_key(&session)
                    && let held @ [first, ..] = &self.bench.held(session)[..]
                {
                    match outcome(act(name, first.shard), name, first.shard) {
                        Some(result) => {
                            self.attempts[name] += 1;
                            self.bench.step(results_of(session, *first, result));
                        }
                        None => self.bench.beat(session, held, Stage::Running),
                    }
                    self.commit();
                }
            }
        }
    }

    fn last_delta(&self) -> &Delta {
        self.end.as_ref().expect("the job has ended")
    }

    fn failed(&self) -> u64 {
        let delta = self.last_delta();
        assert!(!matches!(delta.end, Some(JobEnd::Failed(_))), "{delta:?}");
        delta.failed_shards
    }

    fn notes(&self) -> Vec<String> {
        self.last_delta()
            .incompatible
            .iter()
            .map(ToString::to_string)
            .collect()
    }

    fn blocked(&self) -> Option<BlockedReason> {
        let view = self.bench.scheduler.job(self.bench.job.unwrap());
        view.expect("the job is running").progress.blocked_reason
    }
}

fn outcome(act: Act, name: usize, shard: u64) -> Option<ShardResult> {
    let mut failure = ShardResult::failed(ResultStatus::Threw, 1, format!("on {name}"));
    match act {
        Act::Return => return Some(result(shard, ResultStatus::Returned)),
        Act::Hold => return None,
        Act::Throw => {}
        Act::TimeOut => failure.status = ResultStatus::TimedOut,
        Act::RunOutOfMemory => {
            failure.details.as_mut()?.error.as_mut()?.message = "MemoryError".into()
        }
        Act::FailToCompile => {
            failure.details.as_mut()?.error.as_mut()?.stack = Some("job.js:".into());
            failure = failure.of_kind(shared::wire::FailureKind::Invalid);
        }
    }
    Some(failure)
}

#[test]
fn a_job_goes_to_the_browser_that_runs_it_and_names_the_others() {
    for failure in [Act::Throw, Act::FailToCompile] {
        let mut fleet = Fleet::of(&[OLD, OLD, OLD, OLD, NEW]);
        fleet.submit(300, |_| {});
        fleet.run(
            HOUR_MS,
            |name, _| if name == 4 { Act::Return } else { failure },
        );
        assert_eq!(fleet.failed(), 0);
        let [note] = fleet.notes().try_into().unwrap();
        assert!(
            note.starts_with("4 devices with Firefox 115 cannot run this program: Error: on "),
            "{note}"
        );
        let wasted: u64 = fleet.attempts[..4].iter().sum();
        assert!(wasted < 200, "{wasted} attempts on old browsers");
    }
}

#[test]
fn a_single_run_moves_in_either_direction() {
    for pair in [
        [OLD, NEW],
        [NEW, OLD],
        [NEW, "Chromium 90"],
        ["unknown", NEW],
    ] {
        let mut fleet = Fleet::of(&pair);
        fleet.submit(0, |_| {});
        fleet.run(HOUR_MS, |name, _| returns_if(name == 1));
        assert_eq!((fleet.failed(), fleet.notes().len()), (0, 1), "{pair:?}");
    }
}

#[test]
fn a_browser_that_fails_only_some_rows_keeps_the_others() {
    let mut fleet = Fleet::of(&[OLD, OLD, OLD, NEW]);
    fleet.submit(200, |_| {});
    fleet.run(HOUR_MS, |name, shard| {
        returns_if(name == 3 || shard % 10 != 9)
    });
    assert_eq!(fleet.failed(), 0);
    assert!(fleet.notes()[0].contains("on some inputs"));
    assert!(fleet.attempts[3] < 100, "{:?}", fleet.attempts);
}

#[test]
fn the_failed_copy_of_a_long_run_does_not_end_it() {
    let mut fleet = Fleet::of(&[NEW, OLD]);
    fleet.submit(0, |_| {});
    fleet.run(HOUR_MS, |name, _| [Act::Hold, Act::Throw][name]);
    fleet.run(ROUND_MS, |_, _| Act::Return);
    assert_eq!((fleet.failed(), &fleet.attempts[..]), (0, &[1, 1][..]));
}

#[test]
fn a_run_that_fails_everywhere_has_the_error_of_the_newest_browser() {
    let mut fleet = Fleet::of(&[
        NEW,
        NEW,
        OLD,
        OLD,
        "Firefox 102",
        "Chromium 90",
        "Chromium 120",
    ]);
    fleet.submit(0, |_| {});
    fleet.run(ROUND_MS, |_, _| Act::Throw);
    assert_eq!(fleet.attempts, [1, 0, 1, 0, 0, 0, 0]);
    assert_eq!(
        fleet.last_delta().end,
        outcome(Act::Throw, 0, 0).map(JobEnd::Single)
    );
    assert!(fleet.notes().is_empty());
}

#[test]
fn a_job_that_fails_everywhere_takes_few_more_attempts_than_on_one_browser() {
    for (failure, most) in [(Act::Throw, 4 * 50), (Act::FailToCompile, 5)] {
        let mut fleet = Fleet::of(&[OLD, OLD, OLD, OLD, NEW]);
        fleet.submit(50, |_| {});
        fleet.run(60 * ROUND_MS, |_, _| failure);
        assert!(fleet.notes().is_empty());
        assert!(
            fleet.attempts.iter().sum::<u64>() <= most,
            "{:?}",
            fleet.attempts
        );
    }
}

#[test]
fn a_job_waits_for_the_only_able_browser_to_come_back() {
    let mut fleet = Fleet::of(&[OLD, OLD, OLD, NEW]);
    fleet.submit(50, |_| {});
    let act = |name, _| returns_if(name >= 3);
    fleet.run(5_000, act);
    fleet.bench.step(Event::WorkerLeft {
        session: session(3),
    });
    fleet.run(HOUR_MS / 4, act);
    assert_eq!(fleet.blocked(), Some(BlockedReason::Browser));
    fleet.join("Safari 26");
    fleet.run(HOUR_MS, act);
    assert_eq!(fleet.failed(), 0);
}

#[test]
fn a_failure_waits_for_a_silent_worker_but_not_for_one_that_has_left() {
    let mut fleet = Fleet::of(&[OLD, NEW]);
    fleet.bench.step(Event::WorkerSilent {
        session: session(1),
    });
    fleet.submit(0, |_| {});
    fleet.run(10_000, |_, _| Act::Throw);
    assert_eq!(fleet.blocked(), Some(BlockedReason::Browser));
    fleet.bench.step(Event::WorkerLeft {
        session: session(1),
    });
    fleet.run(2_000, |_, _| Act::Throw);
    assert_eq!((fleet.failed(), &fleet.attempts[..]), (1, &[1, 0][..]));
}

#[test]
fn old_browsers_cannot_fail_a_result_that_lacks_a_second_vote() {
    let mut fleet = Fleet::of(&[NEW, OLD, OLD, OLD]);
    fleet.submit(5, checked(CheckRule::Quorum(2)));
    let act = |name, _| returns_if(name % 4 == 0);
    fleet.run(60_000, act);
    assert_eq!(fleet.blocked(), Some(BlockedReason::Browser));
    fleet.join(NEW);
    fleet.run(60_000, act);
    assert_eq!(fleet.failed(), 0);
}

#[test]
fn a_liar_that_withholds_its_opinion_delays_a_failure_for_a_limited_time() {
    for (honest, claim, timeout_ms, limit_ms) in [
        (NEW, OLD, 0, 7_000),
        (NEW, "Chromium 999", 0, 602_000),
        (OLD, NEW, 1_000, 35_000),
    ] {
        let mut fleet = Fleet::of(&[honest, claim]);
        fleet.submit(0, |it| it.timeout_ms = timeout_ms);
        fleet.run(limit_ms, |name, _| [Act::Throw, Act::Hold][name]);
        assert_eq!(fleet.failed(), 1, "{claim}");
    }
}

#[test]
fn a_liar_that_withholds_its_opinion_loses_the_shard_to_an_able_device() {
    let mut fleet = Fleet::of(&[OLD, "Chromium 999", NEW]);
    fleet.submit(0, |_| {});
    fleet.run(60_000, |name, _| [Act::Throw, Act::Hold, Act::Return][name]);
    assert_eq!(fleet.failed(), 0);
}

#[test]
fn a_device_that_never_answers_holds_a_bad_row_only_for_the_hold_limit() {
    for browsers in [
        &[NEW, OLD][..],
        &[NEW, OLD, OLD],
        &[NEW, OLD, OLD, OLD],
        &[OLD, OLD, OLD],
    ] {
        let mut fleet = Fleet::of(browsers);
        fleet.submit(20, |_| {});
        fleet.run(30_000, |name, shard| match name {
            0 => Act::Hold,
            _ => returns_if(shard != 13),
        });
        assert_eq!(fleet.failed(), 1, "{browsers:?}");
    }
}

#[test]
fn a_job_shows_its_error_while_a_newer_browser_may_have_a_long_shard() {
    let mut fleet = Fleet::of(&[OLD, OLD, NEW]);
    fleet.submit(20, |_| {});
    let act = |name, shard| match (name, shard) {
        (2, 3) => Act::Hold,
        _ => returns_if(shard != 3),
    };
    fleet.run(15_000, act);
    assert_eq!(fleet.blocked(), Some(BlockedReason::Attempt));
    let view = fleet.bench.scheduler.job(fleet.bench.job.unwrap()).unwrap();
    assert!(view.open_error.unwrap().starts_with("Error: on "));
    fleet.run(HOUR_MS / 5, act);
    assert_eq!(fleet.failed(), 1);
}

#[test]
fn a_timeout_on_a_newer_browser_does_not_hide_the_programs_error() {
    for pair in [[OLD, NEW], [NEW, OLD]] {
        let mut fleet = Fleet::of(&pair);
        fleet.submit(0, |_| {});
        fleet.run(10_000, |name, _| {
            if pair[name] == NEW {
                Act::TimeOut
            } else {
                Act::Throw
            }
        });
        let Some(JobEnd::Single(result)) = &fleet.last_delta().end else {
            panic!("{pair:?}")
        };
        assert_eq!(result.status, ResultStatus::Threw);
        let notes = &result.details.as_ref().unwrap().notes;
        assert!(
            notes[0].starts_with("It also failed on Chromium 150: Timeout"),
            "{notes:?}"
        );
    }
}

#[test]
fn a_shard_that_lacks_memory_goes_to_a_larger_device() {
    for (shards, needed_mb) in [(0, 8_000), (30, 8_000), (30, 9_000)] {
        let sizes = [1_024, 1_024, 1_024, 1_024, 2_048, 8_192];
        let mut fleet = Fleet::of(&[NEW; 6]);
        for (name, size) in (0..).zip(sizes) {
            fleet.bench.report(session(name), |it| it.memory_mb = size);
        }
        fleet.submit(shards, |_| {});
        fleet.run(60_000, |name, _| match sizes[name] < needed_mb {
            true => Act::RunOutOfMemory,
            false => Act::Return,
        });
        assert_eq!(fleet.failed(), if needed_mb > 8_192 { shards } else { 0 });
    }
}

#[test]
fn a_liar_that_fails_everything_does_not_speak_for_the_browser_that_it_claims() {
    for claim in [NEW, "Chromium 999"] {
        let mut fleet = Fleet::of(&[claim, OLD, OLD, NEW]);
        fleet.submit(50, |_| {});
        fleet.run(HOUR_MS, |name, _| returns_if(name == 3));
        assert_eq!(fleet.failed(), 0, "{claim}");
    }
}

#[test]
fn a_liar_does_not_capture_a_job_by_returning_values_for_its_bad_rows() {
    let mut fleet = Fleet::of(&[NEW, "Chromium 999"]);
    fleet.submit(600, |_| {});
    fleet.run(HOUR_MS, |name, shard| returns_if(name == 1 || shard >= 20));
    assert!(fleet.attempts[0] > 250, "{:?}", fleet.attempts);
}

#[test]
fn a_runtime_that_does_not_start_fails_no_shard() {
    let mut fleet = Fleet::of(&["Chromium 90"]);
    fleet.bench.report(session(0), |_| {});
    fleet.submit(0, |it| it.language = Language::Python);
    fleet.bench.report(session(0), |it| {
        it.features = FeatureSet::NONE.without_language(Language::Python)
    });
    fleet.run(ROUND_MS, |_, _| Act::Throw);
    let job = fleet.bench.job.unwrap();
    assert!(
        fleet.bench.effects.contains(&Effect::JobChanged { job }),
        "followers learn why it waits"
    );
    fleet.run(60_000, |_, _| Act::Throw);
    assert!(matches!(
        fleet.blocked(),
        Some(BlockedReason::Unfit {
            language: (Language::Python, 1),
            ..
        })
    ));
    fleet.join(NEW);
    fleet.run(ROUND_MS, |_, _| Act::Return);
    assert_eq!((fleet.failed(), &fleet.attempts[..]), (0, &[1, 1][..]));
    assert_eq!(
        fleet.notes(),
        ["1 device with Chromium 90 cannot run this program: Error: on 0"]
    );
}

/// In each random fleet, at least two devices have the newest browser of one engine. The program needs that browser for
/// some or all shards, and a few shards fail everywhere. Exactly those must fail, while devices come and go.
#[test]
fn random_fleets_give_whole_results() {
    let first = setting("MODEL_FIRST_SEED", 1);
    for seed in first..first + setting("MODEL_SCHEDULES", 200) {
        let mut rng = Rng::new(seed);
        let able = rng.pick(&[NEW, "Firefox 146", "Safari 26"]);
        let others = [
            OLD,
            OLD,
            "Firefox 128",
            "Chromium 90",
            "Chromium 141",
            "Safari 15",
            "unknown",
        ];
        let mut browsers: Vec<_> = (0..rng.in_range(1, 9)).map(|_| rng.pick(&others)).collect();
        for _ in 0..2 {
            browsers.insert(rng.below(browsers.len() as u64 + 1) as usize, able);
        }
        let shards = rng.pick(&[0, 1, 7, 40]);
        let (failure, step) =
            rng.pick(&[(Act::FailToCompile, 1), (Act::Throw, 1), (Act::Throw, 3)]);
        let broken = rng.below(30);
        let is_broken = |shard: &u64| shard % 15 == broken;
        let rule = rng.pick(&[
            CheckRule::None,
            CheckRule::None,
            CheckRule::Quorum(2),
            CheckRule::Adaptive(100),
        ]);
        let mut fleet = Fleet::of(&browsers);
        fleet.submit(shards, checked(rule));
        while fleet.end.is_none() {
            assert!(
                fleet.bench.now < HOUR_MS / 10,
                "seed {seed}: {:?}",
                fleet.blocked()
            );
            let name = rng.below(browsers.len() as u64) as u8;
            fleet.bench.step(Event::WorkerSilent {
                session: session(name),
            });
            fleet.run(rng.below(2_000), |other, shard| {
                match browsers[other] == able {
                    _ if other == usize::from(name) || rng.percent(30) => Act::Hold,
                    false if shard % step == 0 => failure,
                    true | false => returns_if(!is_broken(&shard)),
                }
            });
            fleet.bench.step(Event::WorkerResponsive {
                session: session(name),
            });
            if browsers[usize::from(name)] != able && rng.percent(10) {
                fleet.bench.step(Event::WorkerLeft {
                    session: session(name),
                });
                browsers.push(rng.pick(&others));
                fleet.join(browsers[browsers.len() - 1]);
            }
        }
        let Delta {
            end,
            failed_shards,
            incompatible,
            ..
        } = fleet.last_delta();
        assert!(
            !matches!(end, Some(JobEnd::Failed(_))),
            "seed {seed}: {end:?}"
        );
        assert_eq!(
            *failed_shards,
            (0..shards.max(1)).filter(is_broken).count() as u64,
            "seed {seed}"
        );
        assert!(
            incompatible
                .iter()
                .all(|it| it.browser != able.parse().ok()),
            "seed {seed}"
        );
    }
}
