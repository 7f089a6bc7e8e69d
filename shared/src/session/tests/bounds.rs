//! A worker's memory stays bounded, whatever its server sends.

use super::*;
use crate::ids::JobId;
use crate::limits::MAX_UNDISPOSED_BYTES;
use crate::session::assignments::{MAX_PARKED, MAX_REVOKED_EARLY};

fn revoked(count: usize) -> ToWorker {
    ToWorker::Revoke(vec![range(99, 0, 1); count])
}

/// Returns a tab that has joined but does not know the time yet.
fn without_time() -> Tab {
    let mut tab = Tab::new();
    tab.input(Input::Opened);
    tab.welcome(WorkerSessionId::from_bytes([1; 16]), &[]);
    tab
}

#[test]
fn assignments_deferred_for_clock_sync_are_bounded() {
    let mut tab = without_time();
    for number in 0..=MAX_PARKED as u8 {
        let leaf = tab.leaf(50 + number, 1);
        tab.assign(leaf);
    }
    let refused = Rejected {
        range: Some(range(50 + MAX_PARKED as u8, 0, 1)),
        reason: RejectionReason::TimeUnknown,
    };
    assert_eq!(tab.rejections(), [refused]);
    tab.send_time();
    assert_eq!(tab.status().queued, MAX_PARKED);
}

#[test]
fn deferred_revocations_are_bounded() {
    let mut tab = without_time();
    let leaf = tab.leaf(50, 2);
    tab.assign(leaf);
    tab.frame(&ToWorker::Revoke(vec![range(50, 0, 1)]));
    for _ in 0..2 {
        tab.frame(&revoked(MAX_REVOKED_EARLY - 2));
    }
    assert_eq!(tab.session.revoked_early.len(), MAX_REVOKED_EARLY);
    tab.send_time();
    assert_eq!(
        tab.run(9),
        attempts(50, 1..2),
        "the earliest revocations still apply"
    );
}

#[test]
fn full_job_blocklist_drops_oldest_entry() {
    let mut tab = Tab::joined();
    let first = tab.leaf(50, 1);
    let refused = first.jobs[0].job;
    tab.input(Input::RefuseJob(refused));
    for number in 1..MAX_REFUSED_JOBS as u8 {
        tab.input(Input::RefuseJob(JobId::from_random([100 + number; 16])));
    }
    tab.assign(first);
    assert_eq!(tab.run(1), []);
    tab.input(Input::RefuseJob(JobId::from_random([255; 16])));
    assert_eq!(tab.session.refused_jobs.len(), MAX_REFUSED_JOBS);
    let second = tab.leaf(51, 1);
    tab.assign(second);
    assert_eq!(tab.run(1), attempts(51, 0..1));
}

#[test]
fn large_undisposed_results_zero_the_credit() {
    const LARGE: usize = 1 << 20;
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 20);
    tab.assign(leaf);
    let running = tab.run(20);
    let most = (MAX_UNDISPOSED_BYTES / LARGE) as u32;
    for attempt in &running[..most as usize] {
        assert_ne!(tab.session.credit(), 0);
        let large = ShardResult {
            value: Some("1".repeat(LARGE)),
            ..result()
        };
        tab.input(Input::Finished(vec![(*attempt, large)]));
    }
    assert_eq!(tab.sent.last(), Some(&ToServer::Credit { limit: 0 }));
    tab.frame(&ToWorker::Disposed(vec![Disposed {
        range: range(50, 0, 1),
        disposition: Disposition::Durable,
    }]));
    assert_ne!(tab.session.credit(), 0);
}

#[test]
fn unneeded_contents_are_evicted_above_cache_limit() {
    let mut contents = ContentCache::default();
    let half = "x".repeat(contents::KEEP_BYTES / 2);
    contents.offer(&[half.clone(), half.replace('x', "y")]);
    contents.shrink(|_| false);
    assert_eq!(contents.known().bytes(), contents::KEEP_BYTES);
    let needed = Digest32::of(b"needed");
    contents.offer(&["needed".to_owned()]);
    contents.shrink(|hash| hash == needed);
    assert_eq!(contents.known().bytes(), "needed".len());
}

#[test]
fn oversized_frame_closes_the_socket() {
    let mut tab = Tab::joined();
    let (got, max) = (MAX_FRAME_BYTES + 1, MAX_FRAME_BYTES);
    tab.input(Input::Frame(vec![0; got]));
    let notice = Notice::BadFrame(WireError::TooLong { got, max });
    let end = [Action::Notice(notice), Action::Disconnect];
    assert!(tab.other.ends_with(&end), "{:?}", tab.other);
}
