//! Tests of the recovery from failed allocations.

use super::super::shortage::{MAX_FAILURES_ALONE, RELEASE_MS, VALUES_PER_SLOT};
use super::*;

const NO_MEMORY: &str = "RangeError: Array buffer allocation failed";

impl Tab {
    /// Starts a shard as the driver does. Returns the index of its post; `None` if it has to wait.
    fn start(&mut self, job: JobId, shard: u64, number: u32) -> Option<usize> {
        let mut work = self.work(job, 1, 0, number);
        work.shards[0].shard = shard;
        let (now, purpose) = (Millis(self.now), work.purpose());
        let may_start = self
            .pool
            .prepare_for(now, purpose, (shard, work.tries))
            .is_some()
            && self.pool.capacity_for(purpose, 0).is_some()
            && self.pool.has_memory_for(purpose, 20);
        if may_start {
            self.pool.give(now, work);
        }
        self.collect();
        may_start.then(|| self.posts.len() - 1)
    }

    fn finish(&mut self, post: usize) {
        let rows = self.posts[post].1.clone();
        self.now += 1_000;
        self.report_rows(post, &rows);
    }

    fn run_out_of_memory(&mut self, post: usize) {
        let (id, rows) = self.posts[post].clone();
        let outcome = Outcome {
            id: rows[0],
            buffers: None,
            result: ShardResult::failed(ResultStatus::Threw, 10, NO_MEMORY.into()),
        };
        self.now += 1_000;
        self.pool
            .reported(Millis(self.now), id, Report::Outcomes(vec![outcome]));
        self.collect();
    }

    /// Starts first attempts until no more fit, and finishes them. Returns how many executors ran at once.
    fn run_wave(&mut self) -> usize {
        let posts: Vec<usize> = std::iter::from_fn(|| self.start(ONE, 99, 1)).collect();
        let busy = self.pool.busy();
        posts.into_iter().for_each(|post| self.finish(post));
        busy
    }

    fn failures(&self) -> usize {
        let finished = self.finished.iter();
        finished
            .filter(|(_, it)| *it == ResultStatus::Threw)
            .count()
    }
}

#[test]
fn a_shard_that_lacks_memory_runs_again_alone_and_its_job_gets_fewer_slots() {
    let mut tab = Tab::new(4);
    let posts = [0, 1, 2, 3].map(|shard| tab.start(ONE, shard, 1).unwrap());
    tab.run_out_of_memory(posts[3]);
    assert_eq!((tab.failures(), &tab.interrupted[..]), (0, &[3][..]));
    tab.wait(RELEASE_MS);
    for post in &posts[..3] {
        assert_eq!(tab.start(ONE, 3, 2), None);
        tab.finish(*post);
    }
    assert_eq!(
        tab.start(ONE, 3, 2),
        None,
        "the others' memory is not free yet"
    );
    assert_eq!(tab.pool.used_memory_mb(), 0);
    tab.wait(RELEASE_MS);
    let alone = tab.start(ONE, 3, 2).unwrap();
    assert_eq!(tab.start(TWO, 0, 1), None);
    tab.finish(alone);
    assert_eq!(tab.run_wave(), 2);
    let later = (0..VALUES_PER_SLOT).map(|_| tab.run_wave()).max();
    assert_eq!((later, tab.failures()), (Some(4), 0));
}

#[test]
fn a_shard_that_lacks_memory_alone_fails_and_costs_no_slots() {
    let mut tab = Tab::new(4);
    let posts = [0, 1, 2, 3].map(|shard| tab.start(ONE, shard, 1).unwrap());
    tab.run_out_of_memory(posts[0]);
    posts[1..].iter().for_each(|post| tab.finish(*post));
    tab.start(ONE, 0, 2);
    tab.wait(RELEASE_MS);
    let alone = tab.start(ONE, 0, 2).unwrap();
    tab.run_out_of_memory(alone);
    assert_eq!((tab.failures(), tab.interrupted.len()), (1, 1));
    assert_eq!(tab.run_wave(), 4);
}

#[test]
fn a_program_that_never_fits_stops_displacing_others() {
    let mut tab = Tab::new(2);
    for number in 1..=1 + MAX_FAILURES_ALONE {
        let post = tab.start(ONE, 0, number).unwrap();
        tab.run_out_of_memory(post);
        tab.wait(RELEASE_MS);
    }
    tab.warm_up(TWO);
    let (other, _) = *tab.posts.last().unwrap();
    let post = tab.start(ONE, 1, 1).unwrap();
    tab.run_out_of_memory(post);
    assert_eq!((tab.failures(), tab.interrupted.len()), (1, 1));
    assert!(!tab.killed.contains(&other));
}

#[test]
fn an_interpreter_without_memory_evicts_other_programs_and_is_no_crash() {
    let mut tab = Tab::new(1);
    tab.warm_up(TWO);
    let (idle, _) = tab.posts[0];
    let id = tab.give_python(ONE, 0);
    tab.ready(
        id,
        &["RangeError: WebAssembly.Memory(): could not allocate memory"],
    );
    assert_eq!(
        (&tab.killed[..], &tab.interrupted[..]),
        (&[idle, id][..], &[1][..])
    );
    assert!(!tab.pool.is_suspect(ONE));
}
