//! Tests of a browser that cannot stop WebAssembly.

use super::super::running_out::RUN_OUT_MS;
use super::*;

fn webkit() -> Tab {
    let mut tab = Tab::new(2);
    tab.pool.set_stops_wasm(false);
    tab
}

fn cancel(tab: &mut Tab) {
    tab.pool
        .stop(Millis(tab.now), &[attempt(tab.next_attempt - 1)]);
    tab.collect();
}

fn state(tab: &Tab) -> (u16, bool) {
    (tab.pool.occupied_slots(), tab.pool.has_runaway_code())
}

#[test]
fn a_cancelled_call_occupies_its_slot_only_until_it_ends() {
    for (ms, is_reported) in [(5_000, false), (100 * RUN_OUT_MS, true)] {
        let mut tab = webkit();
        let id = tab.give_python(ONE, 0);
        tab.ready(id, &[]);
        cancel(&mut tab);
        tab.wait(ms);
        assert_eq!(
            (state(&tab), tab.killed.contains(&id)),
            ((1, is_reported), false)
        );
        tab.report_last(1);
        assert_eq!((state(&tab), tab.killed.contains(&id)), ((0, false), true));
        assert_eq!((tab.finished.len(), tab.rebuilds), (0, 0));
    }
}

#[test]
fn only_webkit_may_keep_running_a_call_after_the_volunteer_has_left() {
    for (mut tab, may_run_on) in [(webkit(), true), (Tab::new(2), false)] {
        assert!(!tab.pool.may_outlive_frame());
        let id = tab.give_python(ONE, 0);
        tab.ready(id, &[]);
        assert_eq!(tab.pool.may_outlive_frame(), may_run_on);
        cancel(&mut tab);
        assert_eq!(tab.pool.may_outlive_frame(), may_run_on);
    }
}

#[test]
fn a_cancel_during_the_load_starts_no_shard() {
    let mut tab = webkit();
    let id = tab.give_python(ONE, 0);
    cancel(&mut tab);
    assert_eq!(state(&tab), (1, false));
    tab.ready(id, &[]);
    assert_eq!(
        (state(&tab), tab.posts.len(), tab.killed),
        ((0, false), 0, vec![id])
    );
}

#[test]
fn javascript_is_terminated_at_once_unless_it_may_be_in_webassembly() {
    let mut tab = webkit();
    tab.give(ONE, 1, 1_000);
    tab.wait(1_020);
    assert_eq!((state(&tab), tab.killed.len()), ((0, false), 1));
    let mut work = tab.work(TWO, 1, 1_000, 1);
    Rc::make_mut(&mut work.payload).code = "new WebAssembly.Module(args)".into();
    tab.pool.give(Millis(tab.now), work);
    tab.collect();
    tab.wait(1_020);
    assert_eq!((tab.finished.len(), state(&tab)), (2, (1, true)));
    assert!(!tab.killed.contains(&tab.target));
    tab.wait(RUN_OUT_MS);
    assert_eq!(
        (state(&tab), tab.killed.contains(&tab.target)),
        ((1, true), true)
    );
}

#[test]
fn a_pause_terminates_only_a_call_that_has_run_out_for_too_long() {
    let mut tab = webkit();
    let id = tab.give_python(ONE, 0);
    tab.ready(id, &[]);
    cancel(&mut tab);
    for is_killed in [false, true] {
        tab.pool.cool_down();
        tab.wait(RUN_OUT_MS);
        assert_eq!(tab.killed.contains(&id), is_killed);
    }
}

#[test]
fn other_browsers_terminate_webassembly_at_no_cost() {
    let mut tab = Tab::new(2);
    let id = tab.give_python(ONE, 0);
    cancel(&mut tab);
    assert_eq!((state(&tab), tab.killed), ((0, false), vec![id]));
}
