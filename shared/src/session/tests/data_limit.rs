//! Frames under a daily data limit.

use super::*;

fn finish_with(tab: &mut Tab, attempts: &[AttemptId], bytes: usize) {
    let large = ShardResult {
        value: Some("1".repeat(bytes)),
        ..result()
    };
    let results = attempts.iter().map(|it| (*it, large.clone()));
    tab.input(Input::Finished(results.collect()));
    tab.wait(100);
}

fn sent_rows(tab: &Tab) -> usize {
    tab.results().iter().map(|it| it.rows.len()).sum()
}

fn over_limit(range: AttemptRange) -> Rejected {
    Rejected {
        range: Some(range),
        reason: RejectionReason::DataLimit,
    }
}

#[test]
fn results_that_do_not_fit_are_returned_with_the_rest_of_their_job() {
    let mut tab = Tab::joined();
    tab.assign(tab.leaf(50, 6));
    let running = tab.run(4);
    tab.session.set_data_left(Some(1_200_000));
    finish_with(&mut tab, &running, 650_000);
    assert_eq!(sent_rows(&tab), 2);
    assert_eq!(tab.rejections(), [over_limit(range(50, 2, 4))]);
    assert_eq!((tab.status().queued, tab.status().undisposed), (0, 2));
}

#[test]
fn repeat_after_a_reconnect_must_fit_too() {
    let mut tab = Tab::joined();
    tab.assign(tab.leaf(50, 1));
    let running = tab.run(1);
    finish_with(&mut tab, &running, 650_000);
    assert_eq!(sent_rows(&tab), 1);
    tab.input(Input::Closed);
    tab.wait(10_000);
    tab.session.set_data_left(Some(100_000));
    tab.join(WorkerSessionId::from_bytes([1; 16]), &[]);
    assert_eq!(sent_rows(&tab), 1);
    assert_eq!(tab.rejections(), [over_limit(range(50, 0, 1))]);
}

#[test]
fn small_result_of_a_running_shard_is_sent_at_the_limit() {
    let mut tab = Tab::joined();
    tab.assign(tab.leaf(50, 1));
    let running = tab.run(1);
    tab.session.set_data_left(Some(0));
    finish_with(&mut tab, &running, 1_000);
    assert_eq!((sent_rows(&tab), tab.rejections()), (1, vec![]));
}

#[test]
fn credit_shrinks_to_the_assignments_that_fit() {
    let mut tab = Tab::joined();
    tab.session.set_data_left(Some(2_000_000));
    let contents = vec![CODE.to_owned(), "{}".to_owned(), "1".repeat(99_000)];
    tab.assign_signed(sealed(Leaf::Assign(tab.leaf(50, 2))), contents);
    assert!(tab.sent.contains(&ToServer::Credit { limit: 10 }));
}

#[test]
fn margin_beyond_the_limit_is_given_only_once() {
    let mut tab = Tab::joined();
    tab.assign(tab.leaf(50, 2));
    for attempt in tab.run(2) {
        tab.session.set_data_left(Some(0));
        finish_with(&mut tab, &[attempt], 200_000);
    }
    assert_eq!(sent_rows(&tab), 1);
    assert_eq!(tab.rejections(), [over_limit(range(50, 1, 1))]);
}

#[test]
fn results_wait_for_an_echo_so_a_lowered_limit_stops_them() {
    let mut tab = Tab::new();
    tab.session = tab.session.with_flow_control();
    tab.join(WorkerSessionId::from_bytes([1; 16]), &[]);
    let echo = |tab: &mut Tab| {
        let probe = tab.sent.iter().rev().find_map(|message| match message {
            ToServer::Probe(number) => Some(*number),
            _ => None,
        });
        tab.frame(&ToWorker::Echo(probe.unwrap()));
    };
    tab.assign(tab.leaf(50, 4));
    let running = tab.run(4);
    finish_with(&mut tab, &running, 650_000);
    assert_eq!(sent_rows(&tab), 1);
    assert!(tab.session.next_deadline() > Some(tab.now().mono));
    echo(&mut tab);
    assert_eq!(sent_rows(&tab), 2);
    tab.session.set_data_left(Some(0));
    echo(&mut tab);
    assert_eq!(sent_rows(&tab), 2);
    assert_eq!(tab.rejections(), [over_limit(range(50, 2, 2))]);
}

fn set_dormant(tab: &mut Tab, is_dormant: bool) {
    tab.input(Input::Status(WorkerStatus {
        is_dormant,
        ..WorkerStatus::default()
    }));
}

#[test]
fn dormant_worker_only_asks_for_the_time_once_an_hour() {
    let mut tab = Tab::joined();
    set_dormant(&mut tab, true);
    tab.sent.clear();
    for _ in 0..90 {
        assert_eq!(tab.sent, []);
        tab.wait(40_000);
        tab.frame(&ToWorker::KEEP_ALIVE);
    }
    assert!(matches!(tab.sent[..], [ToServer::Sync { .. }]));
}

#[test]
fn dormant_worker_rarely_tries_to_reconnect_until_it_wakes() {
    let mut tab = Tab::joined();
    set_dormant(&mut tab, true);
    let mut tries = 0;
    while tab.mono < 86_400_000 {
        tab.draws %= 200;
        tab.input(Input::Closed);
        tab.wait(tab.session.next_deadline().unwrap().0 - tab.mono);
        tries += 1;
    }
    assert!(tries < 100, "{tries}");
    tab.input(Input::Closed);
    tab.other.clear();
    set_dormant(&mut tab, false);
    assert_eq!(tab.other, [Action::Connect]);
}
