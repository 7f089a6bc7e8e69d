//! Matching of jobs to the memory, features and GPU of workers.

use shared::features::{Feature, FeatureSet};

use super::*;

#[test]
fn the_only_suitable_worker_is_found_behind_many_others() {
    let mut bench = Bench::with(SchedulerConfig {
        looks: 4,
        ..SchedulerConfig::default()
    });
    let required = FeatureSet::new(true, [Feature::Gc]);
    for name in 1..=100 {
        let session = bench.join(name, 1);
        bench.report(session, |it| {
            it.features = if name == 100 {
                required
            } else {
                FeatureSet::GPU
            }
        });
    }
    bench.submit_with(1, 1, |it| it.features = required);
    assert_eq!(shards(&bench.given(session(100))), [0]);
}

#[test]
fn a_worker_gets_one_gpu_shard_at_a_time_and_other_work_beside_it() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 4);
    bench.report(alice, |it| it.features = FeatureSet::GPU);
    for name in [1, 2] {
        bench.submit_with(name, 10, |it| it.features = FeatureSet::GPU);
    }
    let first = bench.held(alice);
    assert_eq!(first.len(), 1);
    assert_eq!(bench.work(alice, &first).len(), 1);
    bench.submit(3, 10);
    assert_eq!(bench.held(alice).len(), 4);
}

#[test]
fn a_job_that_nobody_can_run_counts_each_device_under_one_cause() {
    let mut bench = Bench::new();
    let required = FeatureSet::new(true, [Feature::Simd]);
    let devices = [
        (FeatureSet::NONE, 100),
        (FeatureSet::NONE, 900),
        (FeatureSet::GPU, 100),
        (required, 100),
    ];
    for (name, (features, memory_mb)) in (1..).zip(devices) {
        let session = bench.join(name, 1);
        bench.report(session, |it| {
            (it.features, it.memory_mb) = (features, memory_mb)
        });
    }
    let job = bench.submit_with(1, 1, |it| (it.features, it.memory_mb) = (required, 600));
    let unfit = BlockedReason::Unfit {
        devices: 4,
        data_limit: 0,
        language: (Language::Javascript, 0),
        gpu: 2,
        features: 1,
        memory: 1,
        refused: 0,
    };
    assert_eq!(
        bench.scheduler.job(job).unwrap().progress.blocked_reason,
        Some(unfit)
    );
}
