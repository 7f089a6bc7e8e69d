//! Workers that stop responding while their connection stays open.

use super::*;

/// `alice` runs shard 0 and holds shard 1, and falls silent. Copies of slow shards are off.
fn silent() -> (Bench, WorkerSessionId, Vec<Given>) {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit_with(1, 4, |it| it.policy.speculation = false);
    let held = bench.given(alice);
    assert_eq!(shards(&held), [0, 1]);
    bench.step(Event::WorkerSilent { session: alice });
    assert_eq!((bench.revoked(alice), bench.given(alice)), (vec![], vec![]));
    (bench, alice, held)
}

#[test]
fn others_get_the_shards_of_a_silent_worker_first() {
    let (mut bench, ..) = silent();
    let bob = bench.join(2, 1);
    assert_eq!(shards(&bench.given(bob)), [0, 1]);
}

#[test]
fn false_alarm_costs_a_lone_worker_nothing() {
    let (mut bench, alice, held) = silent();
    bench.step(Event::WorkerResponsive { session: alice });
    assert_eq!((bench.held(alice), bench.revoked(alice)), (held, vec![]));
}

#[test]
fn late_results_count_if_they_are_first() {
    let (mut bench, alice, held) = silent();
    bench.join(2, 1);
    bench.step(Event::WorkerResponsive { session: alice });
    bench.results(alice, &held);
    assert_eq!(Vec::from_iter(bench.delta().completed), [0, 1]);
}

#[test]
fn returning_worker_stops_what_others_have_finished() {
    let (mut bench, alice, held) = silent();
    let bob = bench.join(2, 4);
    bench.work(bob, &bench.held(bob));
    bench.step(Event::WorkerResponsive { session: alice });
    assert_eq!(
        bench.revoked(alice),
        [AttemptRange {
            count: 2,
            ..held[0].range()
        }]
    );
}

#[test]
fn arriving_bytes_renew_leases_in_place_of_a_heartbeat() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit_with(1, 2, |it| it.policy.speculation = false);
    let half_a_lease = shared::limits::LEASE_MS / 2;
    for _ in 0..4 {
        bench.wait(half_a_lease);
        bench.step(Event::WorkerSending { session: alice });
    }
    assert_eq!(bench.revoked(alice), []);
    bench.wait(3 * half_a_lease);
    assert_ne!(bench.revoked(alice), []);
}
