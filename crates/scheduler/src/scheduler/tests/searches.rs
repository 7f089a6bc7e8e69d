use shared::reduce::First;

use super::*;

#[test]
fn hit_stops_later_shards_at_once_and_waits_for_earlier_ones() {
    let mut bench = Bench::new();
    let job = bench.submit_with(1, 1 << 40, |outline| {
        outline.reducer = Some(Reducer::First(First))
    });
    let worker = bench.join(1, 4);
    let given = bench.given(worker);
    bench.results(worker, &given[1..2]);
    let hit = bench.delta();
    assert_eq!(hit.end, None);
    bench.commit(&hit);
    assert_eq!(shards(&bench.held(worker)), [0]);
    assert!(!bench.revoked(worker).is_empty());

    bench.results(worker, &given[..1]);
    let last = bench.delta();
    assert_eq!(
        last.reducer_state.as_ref().unwrap().selected()[0].shard(),
        0
    );
    bench.commit(&last);
    assert!(bench.has_ended(job));
}
