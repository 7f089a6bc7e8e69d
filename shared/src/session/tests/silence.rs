//! Half-open connections, where a network outage notifies neither side.

use super::*;

fn is_given_up(tab: &Tab) -> bool {
    tab.other.contains(&Action::Disconnect)
}

fn time_requests(tab: &Tab) -> usize {
    let is_time_request = |message: &&ToServer| matches!(message, ToServer::Sync { .. });
    tab.sent.iter().filter(is_time_request).count()
}

#[test]
fn silent_connection_is_probed_then_reopened() {
    let mut tab = Tab::joined();
    tab.wait(59_999);
    assert_eq!(time_requests(&tab), 0);
    tab.wait(1);
    assert_eq!(time_requests(&tab), 1);
    tab.wait(29_999);
    assert!(!is_given_up(&tab));
    tab.wait(1);
    assert!(is_given_up(&tab));
    tab.input(Input::Closed);
    tab.wait(10_000);
    assert_eq!(tab.other.last(), Some(&Action::Connect));
}

#[test]
fn idle_connection_stays_open_while_server_responds() {
    let mut tab = Tab::joined();
    for asked in 1..=9 {
        tab.wait(60_000);
        assert_eq!(time_requests(&tab), asked);
        tab.send_time();
    }
    assert!(!is_given_up(&tab));
}

#[test]
fn long_sleep_drops_connection_immediately() {
    let mut tab = Tab::joined();
    tab.wall += 3_600_000;
    tab.input(Input::Tick);
    assert!(is_given_up(&tab));
}
