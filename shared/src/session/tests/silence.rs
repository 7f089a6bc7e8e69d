//! Half-open connections, where a network outage notifies neither side.

use super::*;

fn is_given_up(tab: &Tab) -> bool {
    tab.other.contains(&Action::Disconnect)
}

fn questions(tab: &Tab) -> usize {
    let is_question = |message: &&ToServer| matches!(message, ToServer::Sync { .. });
    tab.sent.iter().filter(is_question).count()
}

#[test]
fn silent_connection_is_probed_then_reopened() {
    let mut tab = Tab::joined();
    tab.wait(59_999);
    assert_eq!(questions(&tab), 0);
    tab.wait(1);
    assert_eq!(questions(&tab), 1);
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
        assert_eq!(questions(&tab), asked);
        tab.answer_time();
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
