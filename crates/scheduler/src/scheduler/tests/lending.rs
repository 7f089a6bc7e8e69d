use super::*;
use crate::{Environment, NodeShards, RemoteState, SpareSlots};

/// Two idle slots of another node, on which this job's shards have taken a second.
const SPARE: SpareSlots = SpareSlots {
    slots: 2,
    finish_ms: 1_000,
    is_measured: true,
};

/// Submits a job of which this node owns the first shard, and another node the second.
fn submit(bench: &mut Bench, name: u8, policy: Policy) -> JobId {
    let elsewhere = RemoteState {
        has_servers: true,
        slots: 8,
        open: 1,
        ..RemoteState::default()
    };
    bench.submit_with(name, 2, |outline| {
        (outline.policy, outline.environment) = (policy, Environment(7));
        outline.share = Some(NodeShards {
            open: (0..1).collect(),
            completed: 0,
            elsewhere,
        });
    })
}

/// Announces idle slots of another node, and returns the shards that are released for them.
fn offer(bench: &mut Bench, job: JobId, spare: SpareSlots) -> Vec<u64> {
    bench.deltas();
    bench.step(Event::SpareSlots { job, spare });
    let claims = bench.deltas().into_iter().filter_map(|it| it.claim);
    claims.flat_map(|it| it.gives).collect()
}

#[test]
fn slow_worker_loses_its_shard_to_another_node_and_the_next_one_at_once() {
    let mut bench = Bench::new();
    let phone = bench.join(1, 1);
    let job = submit(&mut bench, 1, Policy::default());
    let held = bench.given(phone);
    bench.wait(1_200);
    assert_eq!(
        offer(&mut bench, job, SPARE),
        [0; 0],
        "it may be about to finish"
    );
    bench.wait(1_000);
    assert_eq!(offer(&mut bench, job, SPARE), [0]);
    assert_eq!(bench.revoked(phone), [held[0].range()]);

    bench.step(Event::JobOver {
        job,
        ending: Ending::Done,
        completed: 2,
        failed: 0,
    });
    bench.wait(5_000);
    let next = submit(&mut bench, 2, Policy::default());
    let spare = SpareSlots {
        is_measured: false,
        ..SPARE
    };
    assert_eq!(offer(&mut bench, next, spare), [0]);
}

#[test]
fn long_shard_is_not_restarted_on_another_node() {
    let mut bench = Bench::new();
    bench.join(1, 1);
    let job = submit(&mut bench, 1, Policy::default());
    bench.wait(15_000);
    assert_eq!(offer(&mut bench, job, SPARE), [0; 0]);
}

#[test]
fn running_shard_stays_on_its_node_without_speculation() {
    let mut bench = Bench::new();
    bench.join(1, 1);
    let policy = Policy {
        speculation: false,
        ..Policy::default()
    };
    let job = submit(&mut bench, 1, policy);
    bench.wait(2_200);
    assert_eq!(offer(&mut bench, job, SPARE), [0; 0]);
}

#[test]
fn node_announces_idle_slots_once_it_knows_their_speed() {
    let mut bench = Bench::new();
    let laptop = bench.join(1, 4);
    let job = submit(&mut bench, 1, Policy::default());
    assert_eq!(bench.scheduler.spare_slots(), []);
    bench.run_us = 1_000_000;
    bench.wait(1_000);
    bench.work(laptop, &bench.held(laptop));
    let [(announced, spare)] = bench.scheduler.spare_slots()[..] else {
        panic!("one job waits for another node");
    };
    assert_eq!((announced, spare.slots, spare.is_measured), (job, 4, true));
    assert!(spare.finish_ms.abs_diff(1_000) <= 1, "{spare:?}");
}
