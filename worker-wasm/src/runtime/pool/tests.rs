//! Tests of the pool, which play the executors themselves.

use std::rc::Rc;

use shared::envelope::Tries;
use shared::ids::Nonce;
use shared::language::Language;
use shared::wire::ResultStatus;

use super::crashes::{FIRST_ISOLATION, MAX_BLAMED, MAX_UNBLAMED};
use super::current::CURRENT_MS;
use super::executor::{LOAD_TIMEOUT_MS, MAX_ROWS};
use super::*;
use crate::runtime::report::Outcome;
use crate::runtime::work::Shard;

mod running_out;
mod sessions;
mod shortage;

const ONE: JobId = JobId::from_bytes([1; 16]);
const TWO: JobId = JobId::from_bytes([2; 16]);

struct Tab {
    pool: Pool,
    now: u64,
    next_attempt: u32,
    posts: Vec<(ExecutorId, Vec<u64>)>,
    spawned: Vec<ExecutorId>,
    killed: Vec<ExecutorId>,
    finished: Vec<(u32, ResultStatus)>,
    interrupted: Vec<u32>,
    refused: Vec<JobId>,
    dropped: Vec<Language>,
    rebuilds: usize,
    pinged: Vec<ExecutorId>,
    /// The executor that received the latest message.
    target: ExecutorId,
}

impl Tab {
    fn new(slots: u16) -> Self {
        let mut tab = Self {
            pool: Pool::new(slots),
            now: 0,
            next_attempt: 0,
            posts: Vec::new(),
            spawned: Vec::new(),
            killed: Vec::new(),
            finished: Vec::new(),
            interrupted: Vec::new(),
            refused: Vec::new(),
            dropped: Vec::new(),
            rebuilds: 0,
            pinged: Vec::new(),
            target: ExecutorId(0),
        };
        tab.pool.frame_opened(Millis(0));
        tab.collect();
        tab
    }

    fn collect(&mut self) {
        while let Some(command) = self.pool.next_command() {
            match command {
                Command::Spawn(id) => {
                    self.spawned.push(id);
                    let ready = Report::Ready(ReadyReport::default());
                    self.pool.reported(Millis(self.now), id, ready);
                }
                Command::Kill(id) => self.killed.push(id),
                Command::Post(executor, Message { rows, .. }) => {
                    let ids = rows
                        .chunks(super::super::work::COLUMNS)
                        .map(|row| row[0] as u64);
                    self.target = executor;
                    if !rows.is_empty() {
                        self.posts.push((executor, ids.collect()));
                    }
                }
                Command::Ping(id) => self.pinged.push(id),
                Command::RebuildFrame => self.rebuilds += 1,
                Command::Finished(results) => {
                    let results = results.into_iter();
                    self.finished
                        .extend(results.map(|(attempt, it)| (attempt.index, it.status)));
                }
                Command::Interrupted(attempts) | Command::Skipped(attempts) => {
                    self.interrupted
                        .extend(attempts.iter().map(|attempt| attempt.index));
                }
                Command::RefuseJob(job) => self.refused.push(job),
                Command::DropLanguage(language) => self.dropped.push(language),
            }
        }
    }

    fn work(&mut self, job: JobId, shards: usize, timeout_ms: u64, number: u32) -> Work {
        let shards = (0..shards).map(|_| {
            let attempt = attempt(self.next_attempt);
            self.next_attempt += 1;
            Shard {
                attempt,
                shard: 0,
                units: 1,
                offset: 0,
                number,
                random: [1; 4],
            }
        });
        Work {
            job,
            payload: Rc::new(JobPayload {
                code: "return 1".into(),
                args: "{}".into(),
                parent_job_id: None,
                total_shards: 1,
                total_units: 1,
                seed: 0,
                is_seeded: true,
                is_seeded_by_item: false,
                hides_time: false,
                budget: 4096,
                is_program: false,
                language: Language::Javascript,
                files: None,
                environment_digest: None,
                memory_mb: 20,
                max_output_bytes: 0,
                has_items: false,
                needs_gpu: false,
            }),
            timeout_ms,
            shards: shards.collect(),
            items: None,
            tries: if number > 1 {
                Tries::Later
            } else {
                Tries::First
            },
            is_alone: false,
        }
    }

    /// Returns the pool's capacity for first attempts.
    fn capacity_for(&self, job: JobId) -> Option<usize> {
        self.pool.capacity_for(first_attempts_of(job), 0)
    }

    /// Gives second attempts, and returns their executor.
    fn give_again(&mut self, shards: usize, is_alone: bool) -> ExecutorId {
        let mut work = self.work(ONE, shards, 0, 2);
        work.is_alone = is_alone;
        self.pool.give(Millis(self.now), work);
        self.collect();
        self.posts.last().expect("it was posted").0
    }

    /// Reports results for all rows of the last `count` posts.
    fn report_last(&mut self, count: usize) {
        for index in self.posts.len() - count..self.posts.len() {
            let rows = self.posts[index].1.clone();
            self.report_rows(index, &rows);
        }
    }

    fn give(&mut self, job: JobId, shards: usize, timeout_ms: u64) {
        assert!(self.capacity_for(job).is_some(), "no capacity");
        let work = self.work(job, shards, timeout_ms, 1);
        self.pool.give(Millis(self.now), work);
        self.collect();
    }

    /// Gives a shard in Python, and returns its executor, which has not loaded anything.
    fn give_python(&mut self, job: JobId, timeout_ms: u64) -> ExecutorId {
        self.try_python(job, timeout_ms, 1)
    }

    /// Like `give_python`, for attempt `number`.
    fn try_python(&mut self, job: JobId, timeout_ms: u64, number: u32) -> ExecutorId {
        let mut work = self.work(job, 1, timeout_ms, number);
        let payload = Rc::make_mut(&mut work.payload);
        (payload.language, payload.is_program, payload.memory_mb) = (Language::Python, true, 150);
        self.pool.give(Millis(self.now), work);
        self.collect();
        self.target
    }

    fn ready(&mut self, id: ExecutorId, left: &[&str]) {
        let report = ReadyReport {
            left: left.iter().map(|name| (*name).into()).collect(),
            probes: Vec::new(),
        };
        self.pool
            .reported(Millis(self.now), id, Report::Ready(report));
        self.collect();
    }

    fn wait(&mut self, ms: u64) {
        self.now += ms;
        self.pool.tick(Millis(self.now));
        self.collect();
    }

    /// Reports results for `rows` from the executor of post `index`.
    fn report_rows(&mut self, index: usize, rows: &[u64]) {
        let (id, _) = self.posts[index];
        let outcomes = rows.iter().map(|id| Outcome {
            id: *id,
            buffers: None,
            result: ShardResult {
                status: ResultStatus::Returned,
                duration_us: 10,
                value: Some("1".into()),
                details: None,
            },
        });
        let report = Report::Outcomes(outcomes.collect());
        self.pool.reported(Millis(self.now), id, report);
        self.collect();
    }

    /// Teaches the pool that shards of `job` are short, and leaves it idle.
    fn warm_up(&mut self, job: JobId) {
        self.give(job, 1, 0);
        let index = self.posts.len() - 1;
        let rows = self.posts[index].1.clone();
        self.report_rows(index, &rows);
        self.finished.clear();
    }

    fn die(&mut self, id: ExecutorId) {
        self.pool.died(Millis(self.now), id, "it crashed");
        self.collect();
    }
}

fn first_attempts_of(job: JobId) -> Purpose {
    Purpose {
        job,
        environment_digest: None,
        checks: false,
    }
}

fn attempt(index: u32) -> AttemptId {
    AttemptId {
        nonce: Nonce::from_bytes([9; 16]),
        index,
    }
}

#[test]
fn interpreter_loading_does_not_count_towards_shard_timeout() {
    let mut tab = Tab::new(2);
    let id = tab.give_python(ONE, 100);
    tab.wait(30_000);
    assert!(tab.finished.is_empty() && tab.killed.is_empty());
    tab.ready(id, &[]);
    tab.wait(90);
    assert!(tab.finished.is_empty());
    tab.wait(60);
    assert_eq!(tab.finished, [(0, ResultStatus::TimedOut)]);
}

#[test]
fn failed_interpreter_start_blames_no_shard() {
    let mut tab = Tab::new(2);
    // The first failure is no crash: the next attempts run alone.
    for _ in 0..=MAX_UNBLAMED {
        let id = tab.give_python(ONE, 0);
        tab.ready(id, &["RangeError: out of memory"]);
    }
    assert_eq!(tab.interrupted, [0, 1, 2, 3]);
    assert!(tab.finished.is_empty());
    assert_eq!(tab.refused, [ONE], "other devices may have enough memory");
}

#[test]
fn interpreters_are_limited_by_memory() {
    let mut tab = Tab::new(4);
    tab.pool.set_memory(250);
    let first = tab.give_python(ONE, 0);
    tab.ready(first, &[]);
    assert!(!tab.pool.has_memory_for(first_attempts_of(TWO), 150));
    assert!(
        tab.pool.has_memory_for(first_attempts_of(TWO), 20),
        "for other languages"
    );
    tab.report_rows(0, &[0]);
    assert!(tab.pool.has_memory_for(first_attempts_of(TWO), 150));
    tab.give_python(TWO, 0);
    assert_eq!(tab.killed, [first]);
}

#[test]
fn cool_down_terminates_only_idle_executors() {
    let mut tab = Tab::new(2);
    tab.warm_up(ONE);
    tab.give(TWO, 1, 0);
    tab.pool.cool_down();
    tab.wait(0);
    assert_eq!(tab.killed, [tab.posts[0].0]);
}

#[test]
fn a_spare_is_ready_before_any_work_and_is_replaced_when_taken() {
    let mut tab = Tab::new(2);
    assert_eq!(tab.spawned, [ExecutorId(1)]);
    tab.give(ONE, 1, 0);
    assert_eq!(tab.posts[0].0, ExecutorId(1));
    assert_eq!(tab.spawned, [ExecutorId(1), ExecutorId(2)]);
}

#[test]
fn spares_follow_the_slots_that_a_recent_job_used() {
    let mut tab = Tab::new(2);
    let spares = |tab: &Tab| {
        tab.pool
            .executors
            .values()
            .filter(|it| it.job().is_none())
            .count()
    };
    tab.give(ONE, 1, 0);
    tab.give(ONE, 1, 0);
    assert_eq!(spares(&tab), 1);
    tab.wait(1_000);
    assert_eq!(spares(&tab), 2);
    for index in [0, 1] {
        tab.report_rows(index, &[0]);
    }
    tab.pool.forget_job(ONE);
    tab.wait(1_000);
    assert_eq!(spares(&tab), 1);
}

#[test]
fn job_of_unknown_speed_gets_one_shard_per_slot() {
    let mut tab = Tab::new(2);
    assert_eq!(tab.capacity_for(ONE), Some(1));
    tab.give(ONE, 1, 0);
    tab.give(ONE, 1, 0);
    assert_ne!(tab.posts[0].0, tab.posts[1].0);
    assert_eq!(tab.capacity_for(ONE), None);
}

#[test]
fn short_shards_are_batched_with_one_message_queued() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    assert_eq!(tab.capacity_for(ONE), Some(100));
    tab.give(ONE, 100, 0);
    tab.give(ONE, 100, 0);
    assert_eq!(tab.posts[1].0, tab.posts[2].0);
    assert_eq!(tab.capacity_for(ONE), None, "two messages are enough");
}

#[test]
fn jobs_without_a_session_never_share_an_executor() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    tab.give(TWO, 1, 0);
    assert_ne!(tab.posts[0].0, tab.posts[1].0);
    assert!(tab.killed.is_empty(), "both are kept warm");
}

#[test]
fn repeated_attempts_share_a_separate_executor() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    let used = tab.posts[0].0;
    let fresh = tab.give_again(2, false);
    assert_ne!(fresh, used);
    assert_eq!(tab.capacity_for(ONE), None, "there is one slot");
    tab.report_last(2);

    tab.give(ONE, 1, 0);
    assert_eq!(tab.posts.last().unwrap().0, used);
    tab.report_last(1);
    assert_eq!(tab.give_again(1, false), fresh);
    assert!(tab.killed.is_empty(), "each is started once");
}

#[test]
fn lone_retried_shard_gets_a_fresh_executor() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    let first = tab.give_again(1, false);
    tab.report_last(1);
    let second = tab.give_again(1, true);
    assert_ne!(first, second);
    assert_eq!(tab.killed, [first]);
}

#[test]
fn a_warm_executor_is_used_again_and_dropped_when_idle_for_long() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    tab.warm_up(ONE);
    assert_eq!(tab.posts[0].0, tab.posts[1].0);
    tab.wait(KEEP_IDLE_MS);
    assert_eq!(tab.killed, [tab.posts[0].0]);
}

#[test]
fn a_lone_shard_that_exceeds_its_time_is_blamed() {
    let mut tab = Tab::new(2);
    tab.give(ONE, 1, 1_000);
    tab.wait(1_010);
    assert!(tab.killed.is_empty());
    tab.wait(10);
    assert_eq!(tab.killed, [tab.posts[0].0]);
    assert_eq!(tab.finished, [(0, ResultStatus::TimedOut)]);
    assert!(tab.refused.is_empty(), "a timeout is not a crash");
}

#[test]
fn timeout_result_has_the_limit_and_standard_message() {
    let result = Failure::TimedOut.blamed(250);
    assert_eq!(result.duration_us, 250_000);
    let error = result.details.unwrap().error.unwrap();
    assert_eq!(error.message, "Execution timeout exceeded");
}

#[test]
fn batch_timeout_interrupts_shards_without_blame_or_rerun() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    tab.give(ONE, 3, 1_000);
    tab.report_rows(1, &[1]);
    tab.wait(1_100);
    assert_eq!(tab.finished, [(1, ResultStatus::Returned)]);
    assert_eq!(tab.interrupted, [2, 3]);
    assert_eq!(tab.posts.len(), 2, "nothing was posted again");
}

#[test]
fn each_report_restarts_the_shard_timeout() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    tab.give(ONE, 3, 220);
    for row in 1..=3 {
        tab.wait(200);
        tab.report_rows(1, &[row]);
    }
    assert_eq!(tab.finished.len(), 3);
    assert!(tab.killed.is_empty());
}

#[test]
fn shard_queued_behind_a_timeout_is_not_blamed() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    tab.give(ONE, 1, 1_000);
    tab.give(ONE, 1, 1_000);
    tab.wait(1_020);
    assert_eq!(tab.finished, [(1, ResultStatus::TimedOut)]);
    assert_eq!(tab.interrupted, [2]);
}

#[test]
fn retried_shards_are_posted_to_the_executor_one_by_one() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    let work = tab.work(ONE, 3, 1_000, 2);
    tab.pool.give(Millis(0), work);
    tab.collect();
    assert_eq!(tab.posts.len(), 4);
    tab.wait(1_020);
    assert_eq!(tab.finished, [(1, ResultStatus::TimedOut)]);
    assert_eq!(tab.interrupted, [2, 3]);
}

#[test]
fn device_sleep_restarts_the_shard_timeout() {
    let mut tab = Tab::new(1);
    tab.give(ONE, 1, 1_000);
    tab.wait(3_600_000);
    assert!(tab.finished.is_empty());
    tab.wait(1_020);
    assert_eq!(tab.finished, [(0, ResultStatus::TimedOut)]);
}

#[test]
fn a_killed_slot_counts_as_used_while_it_may_spin() {
    let mut tab = Tab::new(2);
    tab.give(ONE, 1, 1_000);
    tab.give(ONE, 1, 0);
    tab.wait(1_020);
    assert_eq!(tab.capacity_for(ONE), None);
    tab.wait(SPIN_AFTER_KILL_MS);
    assert_eq!(tab.capacity_for(ONE), Some(1));
}

#[test]
fn when_all_slots_spin_the_frame_is_rebuilt() {
    let mut tab = Tab::new(2);
    tab.give(ONE, 1, 1_000);
    tab.give(ONE, 1, 1_000);
    tab.wait(1_020);
    assert_eq!(tab.finished.len(), 2);
    assert_eq!(tab.rebuilds, 1);
    assert_eq!(tab.capacity_for(ONE), None, "there is no frame");
    tab.pool.frame_opened(Millis(tab.now));
    assert_eq!(tab.capacity_for(ONE), Some(1));
}

#[test]
fn frame_that_does_not_open_is_rebuilt_again() {
    let mut tab = Tab::new(1);
    tab.give(ONE, 1, 1_000);
    tab.wait(1_020);
    tab.wait(START_TIMEOUT_MS);
    assert_eq!(tab.rebuilds, 2);
}

#[test]
fn executor_crash_fails_its_running_shard() {
    let mut tab = Tab::new(1);
    tab.give(ONE, 1, 0);
    tab.die(ExecutorId(1));
    assert_eq!(tab.finished, [(0, ResultStatus::ExecutorFailed)]);
}

#[test]
fn a_job_is_refused_only_if_it_does_nothing_but_crash() {
    let mut tab = Tab::new(2);
    let crash = |tab: &mut Tab, times| {
        for _ in 0..times {
            tab.give(ONE, 1, 0);
            tab.die(tab.target);
        }
    };
    crash(&mut tab, MAX_BLAMED - 1);
    tab.warm_up(ONE);
    crash(&mut tab, MAX_BLAMED - 1);
    assert_eq!(tab.refused, []);
    crash(&mut tab, 1);
    assert_eq!(tab.refused, [ONE]);
}

#[test]
fn isolation_ends_after_enough_results_and_doubles_with_each_crash() {
    let mut tab = Tab::new(2);
    for results in [FIRST_ISOLATION, 2 * FIRST_ISOLATION] {
        tab.give(ONE, 1, 0);
        tab.die(tab.target);
        for _ in 0..results {
            assert_eq!(tab.capacity_for(ONE), Some(1));
            tab.warm_up(ONE);
        }
        assert!(tab.capacity_for(ONE) > Some(1));
    }
}

#[test]
fn a_suspect_job_runs_one_shard_with_nothing_beside_it() {
    let mut tab = Tab::new(4);
    tab.give(ONE, 1, 0);
    tab.die(ExecutorId(1));
    tab.give(TWO, 1, 0);
    assert_eq!(tab.capacity_for(ONE), None, "another job runs");
    tab.report_rows(1, &[0]);
    assert_eq!(tab.capacity_for(ONE), Some(1));
    tab.give(ONE, 1, 0);
    assert_eq!(tab.capacity_for(ONE), None);
    assert_eq!(tab.capacity_for(TWO), None);
}

#[test]
fn a_lost_frame_blames_only_a_shard_that_ran_alone() {
    let mut tab = Tab::new(2);
    tab.give(ONE, 1, 0);
    tab.give(TWO, 1, 0);
    tab.pool.frame_lost(Millis(0));
    tab.collect();
    assert_eq!(tab.interrupted, [0, 1]);
    assert_eq!(tab.rebuilds, 1);

    let mut tab = Tab::new(2);
    tab.give(ONE, 1, 0);
    tab.give(ONE, 1, 0);
    tab.pool.frame_lost(Millis(0));
    tab.collect();
    assert_eq!(tab.interrupted, [0, 1]);
    assert_eq!(tab.finished, []);

    tab.pool.frame_opened(Millis(0));
    tab.give(ONE, 1, 0);
    tab.pool.frame_lost(Millis(0));
    tab.collect();
    assert_eq!(tab.finished, [(2, ResultStatus::ExecutorFailed)]);
}

#[test]
fn executor_reporting_an_unexpected_row_is_killed() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    tab.give(ONE, 2, 0);
    tab.report_rows(1, &[2]);
    assert!(tab.finished.is_empty());
    assert_eq!(tab.interrupted, [1, 2]);
    assert_eq!(tab.killed, [tab.posts[1].0]);
}

#[test]
fn an_executor_that_could_not_be_sealed_gets_no_work() {
    let mut tab = Tab::new(1);
    let open = ReadyReport {
        left: vec!["fetch".into()],
        probes: Vec::new(),
    };
    tab.pool
        .reported(Millis(0), ExecutorId(1), Report::Ready(open));
    tab.collect();
    assert_eq!(tab.killed, [ExecutorId(1)]);
    tab.give(ONE, 1, 0);
    assert_eq!(tab.posts[0].0, ExecutorId(2));
}

#[test]
fn stopping_the_shard_that_runs_frees_its_slot() {
    let mut tab = Tab::new(2);
    tab.give(ONE, 1, 0);
    tab.pool.stop(Millis(0), &[attempt(0)]);
    tab.collect();
    assert_eq!(tab.killed, [ExecutorId(1)]);
    assert!(tab.finished.is_empty() && tab.interrupted.is_empty());
}

#[test]
fn stopping_one_shard_of_a_batch_only_drops_its_result() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    tab.give(ONE, 3, 0);
    tab.pool.stop(Millis(0), &[attempt(2)]);
    tab.report_rows(1, &[1, 2, 3]);
    assert!(tab.killed.is_empty());
    let finished: Vec<u32> = tab.finished.iter().map(|(index, _)| *index).collect();
    assert_eq!(finished, [1, 3]);
}

#[test]
fn executors_that_never_start_are_blamed_on_the_frame() {
    let mut tab = Tab::new(1);
    tab.pool = Pool::new(1);
    tab.pool.frame_opened(Millis(0));
    for id in 1..=3 {
        tab.pool.died(Millis(0), ExecutorId(id), "no worker");
    }
    let rebuilds = std::iter::from_fn(|| tab.pool.next_command())
        .filter(|command| *command == Command::RebuildFrame);
    assert_eq!(rebuilds.count(), 1);
}

#[test]
fn executor_is_replaced_after_max_rows() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    let worn = tab.posts[0].0;
    let mut sent = 1;
    while sent < MAX_ROWS {
        tab.give(ONE, 100, 0);
        let index = tab.posts.len() - 1;
        let rows = tab.posts[index].1.clone();
        tab.report_rows(index, &rows);
        sent += 100;
    }
    assert_eq!(tab.killed, [worn]);
}

#[test]
fn duty_cycle_rest_is_proportional_to_work() {
    for (duty, rest_ms) in [(100, 0), (50, 600), (25, 1_800), (10, 5_400)] {
        let mut tab = Tab::new(1);
        tab.pool.set_duty(duty);
        tab.give(ONE, 1, 0);
        tab.wait(600);
        tab.report_rows(0, &[0]);
        if rest_ms > 0 {
            tab.wait(rest_ms - 1);
            assert_eq!(tab.capacity_for(ONE), None, "{duty} %");
            assert_eq!(tab.pool.next_deadline(), Some(Millis(tab.now + 1)));
            tab.wait(1);
        }
        assert_eq!(tab.capacity_for(ONE), Some(1), "{duty} %");
    }
}

#[test]
fn sub_millisecond_rests_accumulate() {
    let mut tab = Tab::new(1);
    tab.pool.set_duty(80);
    for index in 0..4 {
        tab.give(ONE, 1, 0);
        tab.wait(1);
        let row = tab.posts[index].1[0];
        tab.report_rows(index, &[row]);
    }
    assert_eq!(
        tab.capacity_for(ONE),
        None,
        "a millisecond of rest for four"
    );
}

#[test]
fn one_slot_rests_while_the_other_works() {
    let mut tab = Tab::new(2);
    tab.pool.set_duty(50);
    tab.give(ONE, 1, 0);
    tab.give(ONE, 1, 0);
    tab.wait(100);
    tab.report_rows(0, &[0]);
    assert_eq!(tab.capacity_for(ONE), None, "one is busy, one rests");
    tab.wait(100);
    assert_eq!(tab.capacity_for(ONE), Some(1));
}

#[test]
fn duty_cycle_disables_queueing_in_executors() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    tab.pool.set_duty(50);
    tab.give(ONE, 3, 0);
    assert_eq!(tab.capacity_for(ONE), None);
}

#[test]
fn raising_the_duty_cycle_ends_a_rest() {
    let mut tab = Tab::new(1);
    tab.pool.set_duty(10);
    tab.give(ONE, 1, 0);
    tab.wait(60_000);
    tab.report_rows(0, &[0]);
    assert_eq!(tab.capacity_for(ONE), None);
    tab.pool.set_duty(100);
    assert_eq!(tab.capacity_for(ONE), Some(1));
}

#[test]
fn timed_out_shard_counts_towards_the_duty_cycle() {
    let mut tab = Tab::new(1);
    tab.pool.set_duty(10);
    tab.give(ONE, 1, 1_000);
    tab.wait(1_020);
    tab.pool.frame_opened(Millis(tab.now));
    tab.wait(SPIN_AFTER_KILL_MS);
    assert_eq!(tab.capacity_for(ONE), None, "nine seconds of rest");
}

#[test]
fn script_is_one_entry_and_its_preparation_none() {
    let mut tab = Tab::new(3);
    let mut preparation = tab.work(TWO, 1, 0, 1);
    Rc::get_mut(&mut preparation.payload).unwrap().args = "".into();
    let later = TWO.in_script(ONE.script());
    for work in [
        preparation,
        tab.work(ONE, 1, 0, 1),
        tab.work(later, 1, 0, 1),
    ] {
        tab.pool.give(Millis(0), work);
    }
    assert_eq!(listed(&tab), [(ONE, true)]);
    assert_eq!(
        Vec::from_iter(tab.pool.running_in_script(ONE)),
        [ONE, later]
    );
}

fn listed(tab: &Tab) -> Vec<(JobId, bool)> {
    tab.pool
        .current(Millis(tab.now))
        .map(|it| (it.first, it.has_steps))
        .collect()
}

#[test]
fn a_job_is_current_while_it_runs_and_shortly_after() {
    let mut tab = Tab::new(1);
    let work = tab.work(ONE, 1, 0, 1);
    tab.pool.give(Millis(0), work);
    tab.collect();
    assert_eq!(listed(&tab), [(ONE, false)]);
    let payload = tab.pool.payload_of(ONE).unwrap();
    assert_eq!(&*payload.code, "return 1");
    tab.report_rows(0, &[0]);
    assert_eq!(listed(&tab), [(ONE, false)]);
    tab.wait(CURRENT_MS);
    assert_eq!(listed(&tab), []);
    assert_eq!(tab.pool.payload_of(TWO), None);
}

#[test]
fn forgetting_a_job_drops_its_executor_and_payload() {
    let mut tab = Tab::new(1);
    tab.warm_up(ONE);
    tab.pool.forget_job(ONE);
    tab.collect();
    assert_eq!(tab.killed, [tab.posts[0].0]);
    assert_eq!(tab.pool.payload_of(ONE), None);
}

#[test]
fn fresh_interpreters_for_retries_are_rate_limited() {
    let mut tab = Tab::new(1);
    let used = tab.give_python(ONE, 0);
    tab.ready(used, &[]);
    tab.report_rows(0, &[0]);
    let fresh = tab.try_python(ONE, 0, 2);
    assert_ne!(fresh, used);
    assert_eq!(tab.killed, [used]);
    tab.ready(fresh, &[]);
    for index in 1..3 {
        let rows = tab.posts[index].1.clone();
        tab.report_rows(index, &rows);
        assert_eq!(tab.try_python(ONE, 0, 2), fresh);
    }
}

#[test]
fn slow_interpreter_start_lengthens_the_renewal_interval() {
    let mut tab = Tab::new(1);
    let used = tab.give_python(ONE, 0);
    tab.wait(4_000);
    tab.ready(used, &[]);
    tab.report_rows(0, &[0]);
    let fresh = tab.try_python(ONE, 0, 2);
    assert_ne!(fresh, used);
    tab.wait(4_000);
    tab.ready(fresh, &[]);
    let mut checks = 1;
    loop {
        let rows = tab.posts[checks].1.clone();
        tab.report_rows(checks, &rows);
        tab.wait(20_000);
        if tab.try_python(ONE, 0, 2) != fresh {
            break;
        }
        checks += 1;
    }
    assert_eq!(checks, 5, "after 25 times as long");
}

#[test]
fn idle_pool_has_no_deadline() {
    let tab = Tab::new(2);
    assert_eq!(tab.pool.next_deadline(), None);
}

#[test]
fn spent_executor_is_replaced_and_its_other_shards_go_back_unblamed() {
    let mut tab = Tab::new(1);
    for round in 0..=MAX_UNBLAMED {
        tab.give(ONE, 3, 0);
        let post = tab.posts.len() - 1;
        let (id, rows) = tab.posts[post].clone();
        assert!(!tab.killed.contains(&id));
        let spent = crate::runtime::report::parse("spent", 0).unwrap();
        tab.pool.reported(Millis(tab.now), id, spent);
        tab.report_rows(post, &rows[..1]);
        assert_eq!(tab.killed.last(), Some(&id));
        let first = 3 * round;
        assert_eq!(tab.finished.last(), Some(&(first, ResultStatus::Returned)));
        assert!(tab.interrupted.ends_with(&[first + 1, first + 2]));
    }
    assert_eq!((tab.refused.len(), tab.rebuilds), (0, 0));
}

#[test]
fn rest_of_an_overrunning_message_goes_back_and_the_executor_stays() {
    let mut tab = Tab::new(1);
    tab.give(ONE, 4, 0);
    let (id, rows) = tab.posts[0].clone();
    tab.pool.stop(Millis(tab.now), &[attempt(3)]);
    tab.now += 600;
    tab.report_rows(0, &rows[..1]);
    let overrun = crate::runtime::report::parse("overrun", 0).unwrap();
    tab.pool.reported(Millis(tab.now), id, overrun);
    tab.collect();
    assert_eq!(tab.interrupted, [1, 2], "not the revoked one");
    assert_eq!(tab.killed, []);
    assert_eq!(tab.capacity_for(ONE), Some(1));
}

#[test]
fn executor_that_skips_a_whole_message_is_terminated() {
    let mut tab = Tab::new(1);
    tab.give(ONE, 3, 0);
    let id = tab.posts[0].0;
    tab.pool.reported(Millis(tab.now), id, Report::Overrun);
    tab.collect();
    assert_eq!(tab.killed, [id]);
}

#[test]
fn rows_behind_a_slow_shard_go_back_while_it_runs() {
    let mut tab = Tab::new(1);
    tab.give(ONE, 3, 0);
    tab.wait(executor::BLOCKED_MS - 1);
    assert!(tab.interrupted.is_empty());
    tab.wait(1);
    assert_eq!(tab.interrupted, [1, 2]);

    let (id, rows) = tab.posts[0].clone();
    tab.report_rows(0, &rows[..1]);
    tab.pool.reported(Millis(tab.now), id, Report::Overrun);
    tab.collect();
    assert_eq!(tab.finished, [(0, ResultStatus::Returned)]);
    assert_eq!((tab.interrupted.len(), tab.killed.len()), (2, 0));
}
