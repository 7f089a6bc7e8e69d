//! Preference for warm workers. Rates and shares over time are tested in `tests/affinity`.

use super::*;
use crate::Environment;

const PYTHON: Environment = Environment(1_000);

fn in_python(outline: &mut JobOutline) {
    outline.environment = PYTHON;
    outline.start_ms = 1_000;
}

fn cold_workers(bench: &mut Bench, count: u8) -> Vec<WorkerSessionId> {
    let join = |name| {
        let session = bench.join(name, 1);
        bench.report(session, |_| {});
        session
    };
    (1..=count).map(join).collect()
}

#[test]
fn consecutive_calls_stay_on_one_warm_worker() {
    let mut bench = Bench::new();
    let workers = cold_workers(&mut bench, 200);
    for session in &workers[150..153] {
        bench.report(*session, |it| it.warm = vec![(PYTHON, 900)]);
    }
    for name in 1..=30 {
        bench.submit_with(name, 1, in_python);
        let given = bench.given(workers[152]);
        assert_eq!(given.len(), 1, "call {name}");
        bench.work(workers[152], &given);
    }
}

#[test]
fn warm_executors_rank_above_cached_files() {
    let mut bench = Bench::new();
    let workers = cold_workers(&mut bench, 4);
    let files = Environment(7);
    for session in [workers[1], workers[2]] {
        bench.report(session, |it| {
            it.files = vec![files];
            it.warm
                .extend((session == workers[1]).then_some((PYTHON, 900)));
        });
    }
    bench.report(workers[3], |it| it.warm = vec![(PYTHON, 900)]);
    bench.submit_with(1, 4, |it| {
        in_python(it);
        it.files = Some(files);
    });
    let order: Vec<WorkerSessionId> = bench.assigned.iter().map(|(to, _)| *to).collect();
    assert_eq!(order, [1, 3, 2, 0].map(|index| workers[index]));
}

#[test]
fn an_idle_warm_worker_takes_over_from_one_that_loads() {
    let mut bench = Bench::new();
    let workers = cold_workers(&mut bench, 2);
    let (cold, warm) = (workers[0], workers[1]);
    bench.report(warm, |it| it.warm = vec![(PYTHON, 900)]);
    bench.submit_with(1, 2, in_python);
    let waiting = bench.given(cold);
    bench.report(cold, |it| it.loading = vec![PYTHON]);
    bench.results(warm, &bench.held(warm));
    assert_eq!(bench.revoked(cold), [waiting[0].range()]);
    assert_eq!(shards(&bench.given(warm)), shards(&waiting));

    bench.submit_with(2, 100, in_python);
    assert_eq!(bench.given(cold), [], "not while it loads");
    bench.report(cold, |it| it.warm = vec![(PYTHON, 900)]);
    assert_ne!(bench.given(cold), []);
}

#[test]
fn loading_does_not_shrink_the_next_batch() {
    let mut bench = Bench::new();
    let alice = cold_workers(&mut bench, 1)[0];
    bench.submit_with(1, 100_000, in_python);
    bench.report(alice, |it| it.loading = vec![PYTHON]);
    bench.wait(5_000);
    bench.report(alice, |it| it.warm = vec![(PYTHON, 5_000)]);
    let next = bench.work(alice, &bench.held(alice));
    assert_eq!(next.len(), 600, "two batches of 300 ms");
}

#[test]
fn a_worker_switches_only_for_more_work_than_a_start_takes() {
    for (shards, should_switch) in [(900, false), (100_000, true)] {
        let mut bench = Bench::new();
        let workers = cold_workers(&mut bench, 4);
        for session in &workers {
            bench.report(*session, |it| it.warm = vec![(PYTHON, 900)]);
        }
        bench.submit_with(1, 100_000, in_python);
        let other = bench.submit_with(2, shards, |it| it.start_ms = 1_000);
        bench.work(workers[0], &bench.held(workers[0]));
        assert!(bench.scheduler.holds(workers[0], other));
        bench.report(workers[0], |it| it.warm = vec![(Environment(2), 1_000)]);
        bench.work(workers[0], &bench.held(workers[0]));
        bench.work(workers[1], &bench.held(workers[1]));
        assert_eq!(bench.scheduler.holds(workers[1], other), should_switch);
    }
}
