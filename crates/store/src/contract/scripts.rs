//! Tests of storing the progress reports that clients send about users' running scripts. Both database backends must
//! pass them.

use scheduler::{Delta, JobEnd};
use serde_json::json;
use shared::ids::ClientSessionId;
use shared::time::UnixMillis;

use super::samples::{StoreLocation, delta, job_id, persist, sharded_job};
use super::timelines::part;
use crate::{
    ListScope, MAX_TIMELINE_PARTS, NewJob, NewReport, ReportDetail, TimelineSubject, Viewer,
};

fn id(number: u8) -> ClientSessionId {
    ClientSessionId::from_bytes([number; 16])
}

/// Builds a client's progress report that lists 50 functions, and belongs to the API key named "ada".
pub(crate) fn report(session: ClientSessionId, client: &str, is_private: bool) -> NewReport {
    let function = json!({"name": "f".repeat(120), "calls": {"submitted": 2, "done": 1}});
    let report = json!({
        "session": "a", "client": client, "name": "fit.py", "private": is_private, "functions": vec![function; 50],
    });
    NewReport::new(
        session,
        "ada".into(),
        &serde_json::from_value(report).unwrap(),
    )
}

pub(crate) async fn sessions_are_paged_hidden_cancelled_and_expired(location: &dyn StoreLocation) {
    let store = location.open();
    for (session, is_private) in [(1, false), (2, true), (2, false), (3, false)] {
        assert_eq!(
            store
                .report_session(report(id(session), "a", is_private))
                .await,
            Ok(false)
        );
    }
    let subject = TimelineSubject::Session(id(3));
    store
        .save_timelines((0..70).map(|it| part(subject, it, "")).collect())
        .await
        .unwrap();
    let listed = async |viewer, after| {
        let sessions = store
            .sessions(viewer, ListScope::All, after, 2)
            .await
            .unwrap();
        Vec::from_iter(sessions.iter().map(|it| (it.created_at, it.id)))
    };
    let newest = listed(Viewer::Owner("ada".into()), None).await;
    assert_eq!([newest[0].1, newest[1].1], [id(3), id(2)]);
    let rest = listed(Viewer::Owner("ada".into()), Some(newest[1])).await;
    assert_eq!(
        (rest.len(), &rest),
        (1, &listed(Viewer::Reader, None).await)
    );
    assert_eq!(listed(Viewer::Owner("ben".into()), None).await, []);
    assert_eq!(
        store
            .session(Viewer::Reader, id(3), ReportDetail::Whole)
            .await,
        Ok(None)
    );

    store.cancel_session(id(1)).await.unwrap();
    assert_eq!(
        store.report_session(report(id(1), "a", false)).await,
        Ok(true)
    );
    assert_eq!(
        store.report_session(report(id(1), "later", false)).await,
        Ok(false)
    );

    store.expire_sessions(UnixMillis(0)).await.unwrap();
    assert_eq!(
        store.timeline(subject).await.unwrap().len(),
        MAX_TIMELINE_PARTS
    );
    store.expire_sessions(UnixMillis(u64::MAX)).await.unwrap();
    assert_eq!(
        (
            listed(Viewer::Owner("ada".into()), None).await,
            store.timeline(subject).await
        ),
        (Vec::new(), Ok(Vec::new()))
    );
}

pub(crate) async fn only_the_latest_clients_of_a_script_are_kept(location: &dyn StoreLocation) {
    let store = location.open();
    let mut kept = 0;
    for client in 0..66 {
        let report = report(id(1), &client.to_string(), client == 0);
        store.report_session(report).await.unwrap();
    }
    for client in 0..66 {
        kept += u64::from(store.report_bytes(id(1), client.to_string()).await.unwrap() > 0);
    }
    assert_eq!(kept, 64);
    assert_ne!(store.report_bytes(id(1), "65".into()).await, Ok(0));
    let listed = store.sessions(Viewer::Admin, ListScope::All, None, 1);
    let script = listed.await.unwrap().remove(0);
    assert!(
        script.is_private,
        "a script stays private without the client that said so"
    );
    assert!(
        script
            .reports
            .iter()
            .all(|summary| summary.data.len() < 1024)
    );
}

pub(crate) async fn script_knows_whether_it_has_an_unfinished_job(location: &dyn StoreLocation) {
    let store = location.open();
    let job = job_id(9).in_script(id(1).script());
    store
        .insert_job(NewJob {
            job,
            ..sharded_job(9)
        })
        .await
        .unwrap();
    for number in [1, 2] {
        store
            .report_session(report(id(number), "a", false))
            .await
            .unwrap();
    }
    let busy_scripts = async || {
        let listed = store.sessions(Viewer::Admin, ListScope::Unfinished, None, 10);
        let busy = listed
            .await
            .unwrap()
            .into_iter()
            .filter(|script| script.has_unfinished_job);
        Vec::from_iter(busy.map(|script| script.id))
    };
    assert_eq!(busy_scripts().await, [id(1)]);
    let end = Delta {
        end: Some(JobEnd::Cancelled),
        ..delta(job, 1, 0..=0)
    };
    persist(&*store, end).await.unwrap();
    assert_eq!(busy_scripts().await, []);
}
