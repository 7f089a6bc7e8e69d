//! Tests of executors that the jobs of a session share.

use shared::ids::Digest32;

use shared::limits::REVOKED_GRACE_MS;

use super::super::executor::KEEP_SESSION_MS;
use super::super::idle_watch::PING_MS;
use super::super::warm::{MAX_EXECUTORS, WARM_PER_SLOT};
use super::*;

impl Tab {
    /// Gives one shard of a Python job, and returns its executor.
    fn give_in_session(&mut self, job: u8, session: u8, number: u32) -> ExecutorId {
        let mut work = self.work(JobId::from_bytes([job; 16]), 1, 1_000, number);
        let payload = Rc::make_mut(&mut work.payload);
        (payload.language, payload.is_program, payload.memory_mb) = (Language::Python, true, 150);
        payload.environment_digest = Some(Digest32::of(&[session]));
        self.pool.give(Millis(self.now), work);
        self.collect();
        self.target
    }

    /// Runs one shard of a Python job to its end. Loading takes a second.
    fn run_in_session(&mut self, job: u8, session: u8) -> ExecutorId {
        let id = self.give_in_session(job, session, 1);
        self.now += 1_000;
        self.ready(id, &[]);
        self.report_last(1);
        id
    }

    fn report(&mut self, id: ExecutorId, report: Report) {
        self.pool.reported(Millis(self.now), id, report);
        self.collect();
    }

    fn revoke_last(&mut self) {
        self.pool
            .stop(Millis(self.now), &[attempt(self.next_attempt - 1)]);
        self.collect();
    }
}

#[test]
fn only_jobs_of_one_session_share_an_executor() {
    let mut tab = Tab::new(1);
    let first = tab.run_in_session(1, 1);
    assert_ne!(tab.run_in_session(2, 2), first);
    assert_eq!(tab.run_in_session(3, 1), first);
    assert_ne!(tab.give_python(JobId::from_bytes([4; 16]), 0), first);
}

#[test]
fn an_ended_script_loses_only_its_idle_executors() {
    let mut tab = Tab::new(2);
    let [ended, _other] = [1, 2].map(|it| tab.run_in_session(it, it));
    let _busy = tab.give_in_session(3, 3, 1);
    for job in [1, 3] {
        tab.pool.drop_idle(JobId::from_bytes([job; 16]).script());
    }
    tab.collect();
    assert_eq!(tab.killed, [ended]);
}

#[test]
fn the_longest_idle_executor_is_evicted() {
    let mut tab = Tab::new(1);
    let ids: Vec<_> = (0..=WARM_PER_SLOT as u8)
        .map(|it| tab.run_in_session(it, it))
        .collect();
    assert_eq!(tab.killed, ids[..1]);
}

#[test]
fn many_slots_keep_no_more_executors_than_the_address_space_allows() {
    let mut tab = Tab::new(32);
    let ids: Vec<_> = (0..=MAX_EXECUTORS as u8)
        .map(|session| tab.run_in_session(session, session))
        .collect();
    assert_eq!(tab.killed, ids[..1]);

    let mut tab = Tab::new(256);
    for _ in 0..MAX_EXECUTORS {
        assert!(tab.pool.has_memory_for(first_attempts_of(ONE), 150));
        tab.give_python(ONE, 0);
    }
    assert!(!tab.pool.has_memory_for(first_attempts_of(ONE), 150));
    assert_eq!(tab.pool.fitting_executors(), Some(MAX_EXECUTORS as u16));
}

#[test]
fn a_quiet_executor_is_kept_for_ten_minutes() {
    let mut tab = Tab::new(1);
    let id = tab.run_in_session(1, 1);
    for _ in 1..KEEP_SESSION_MS / PING_MS {
        tab.wait(PING_MS);
        assert_eq!(tab.pinged.pop(), Some(id));
        tab.report(id, Report::Pong { wakeups: 0 });
    }
    assert!(tab.killed.is_empty());
    tab.wait(PING_MS);
    assert_eq!(tab.killed, [id]);
}

#[test]
fn an_idle_executor_that_misses_a_ping_is_terminated() {
    let mut tab = Tab::new(1);
    let id = tab.run_in_session(1, 1);
    tab.wait(PING_MS);
    tab.wait(PING_MS);
    assert_eq!(tab.killed, [id]);
}

#[test]
fn an_idle_executor_that_keeps_waking_is_terminated() {
    let mut tab = Tab::new(1);
    let id = tab.run_in_session(1, 1);
    for killed in [vec![], vec![id]] {
        tab.wait(PING_MS);
        tab.report(id, Report::Pong { wakeups: 3 });
        assert_eq!(tab.killed, killed);
    }
}

#[test]
fn an_executor_that_outgrows_the_memory_is_replaced() {
    let mut tab = Tab::new(1);
    tab.pool.set_memory(500);
    let id = tab.run_in_session(1, 1);
    tab.give_in_session(2, 1, 1);
    tab.ready(id, &[]);
    tab.report(id, Report::Memory(600));
    tab.report_last(1);
    assert_eq!((tab.finished.len(), tab.killed), (2, vec![id]));
}

#[test]
fn loading_has_a_time_limit_of_its_own() {
    let mut tab = Tab::new(2);
    let id = tab.give_in_session(1, 1, 1);
    tab.wait(LOAD_TIMEOUT_MS - 1);
    assert!(tab.finished.is_empty() && tab.pool.is_loading(Millis(tab.now)));
    tab.wait(1);
    assert_eq!(
        (tab.finished, tab.killed),
        (vec![(0, ResultStatus::TimedOut)], vec![id])
    );
}

#[test]
fn an_abandoned_load_is_reported_also_for_a_batch_of_shards() {
    let mut tab = Tab::new(2);
    let mut work = tab.work(JobId::from_bytes([1; 16]), 3, 1_000, 1);
    Rc::make_mut(&mut work.payload).is_program = true;
    tab.pool.give(Millis(tab.now), work);
    tab.collect();
    tab.wait(LOAD_TIMEOUT_MS);
    assert_eq!(tab.finished, [(0, ResultStatus::TimedOut)]);
    assert_eq!(tab.pool.abandoned_load_ms(), Some(LOAD_TIMEOUT_MS));
    tab.run_in_session(2, 1);
    assert_eq!(tab.pool.abandoned_load_ms(), None);
}

#[test]
fn loading_goes_on_when_its_shard_is_revoked() {
    let mut tab = Tab::new(1);
    let id = tab.give_in_session(1, 1, 1);
    tab.revoke_last();
    tab.wait(5_000);
    tab.ready(id, &[]);
    assert!(tab.posts.is_empty() && tab.killed.is_empty());
    let status = tab.pool.status(Millis(tab.now));
    assert_eq!(
        (status.warm.len(), status.warm[0].1, status.loading.len()),
        (1, 5_000, 0)
    );
}

#[test]
fn a_revoked_shard_runs_on_for_as_long_as_a_restart_takes() {
    let mut tab = Tab::new(2);
    let id = tab.run_in_session(1, 1);
    let mut work = tab.work(JobId::from_bytes([1; 16]), 1, 0, 1);
    Rc::make_mut(&mut work.payload).environment_digest = Some(Digest32::of(&[1]));
    tab.pool.give(Millis(tab.now), work);
    tab.revoke_last();
    tab.wait(REVOKED_GRACE_MS + 1_000 - 1);
    assert!(tab.killed.is_empty());
    tab.wait(1);
    assert_eq!(tab.killed, [id]);
}

#[test]
fn a_warm_executor_takes_the_work_that_waits_for_a_cold_one() {
    let mut tab = Tab::new(2);
    let warm = tab.run_in_session(1, 1);
    tab.give_in_session(1, 1, 1);
    let cold = tab.give_in_session(1, 1, 1);
    assert_ne!(cold, warm);
    tab.report_last(1);
    assert_eq!(tab.posts.last().unwrap().0, warm);
    tab.report_last(1);
    tab.ready(cold, &[]);
    assert_eq!((tab.posts.len(), tab.finished.len()), (3, 3));
}

#[test]
fn a_speculative_copy_uses_the_warm_executor() {
    let mut tab = Tab::new(1);
    let id = tab.run_in_session(1, 1);
    assert_eq!(tab.give_in_session(2, 1, 2), id);
}

#[test]
fn only_an_executor_that_is_starting_a_runtime_can_drop_its_language() {
    let unsupported = || Report::Unsupported("CompileError".into());
    let mut tab = Tab::new(1);
    let used = tab.run_in_session(1, 1);
    tab.report(used, unsupported());
    assert_eq!(tab.dropped, []);

    let fresh = tab.give_in_session(2, 2, 1);
    tab.report(fresh, unsupported());
    assert_eq!(tab.dropped, [Language::Python]);
    assert_eq!(
        tab.finished.last(),
        Some(&(1, ResultStatus::ExecutorFailed))
    );
    assert_eq!(tab.killed, [used, fresh]);
}
