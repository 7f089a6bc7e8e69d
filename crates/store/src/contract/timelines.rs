use scheduler::{Delta, JobEnd};
use shared::ids::ClientSessionId;
use shared::time::UnixMillis;

use super::samples::{StoreLocation, delta, job_id, persist, sharded_job};
use crate::{MAX_TIMELINE_PARTS, NewReport, TimelineKey, TimelineSubject, Viewer};

fn id(number: u8) -> ClientSessionId {
    ClientSessionId::from_bytes([number; 16])
}

fn report(session: u8, client: &str, is_private: bool) -> NewReport {
    NewReport {
        session: id(session),
        client: client.into(),
        owner: "ada".into(),
        is_private,
        data: client.into(),
    }
}

fn part(subject: TimelineSubject, part: u8, data: &str) -> (TimelineKey, Vec<u8>) {
    (
        TimelineKey {
            subject,
            part: [part; 16],
            owner: "ada".into(),
            is_private: true,
        },
        data.into(),
    )
}

pub(crate) async fn timeline_is_replaced_and_deleted_with_its_job(location: &dyn StoreLocation) {
    let store = location.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    let [known, unknown] = [1, 2].map(|it| TimelineSubject::Job(job_id(it)));
    for data in ["a", "b"] {
        store
            .save_timelines(vec![part(known, 1, data), part(unknown, 1, data)])
            .await
            .unwrap();
    }
    assert_eq!(store.timeline(known).await, Ok(vec!["b".into()]));
    assert_eq!(store.timeline(unknown).await, Ok(Vec::new()));
    let end = Delta {
        end: Some(JobEnd::Cancelled),
        ..delta(job_id(1), 1, 0..=0)
    };
    persist(&*store, end).await.unwrap();
    store.remove_job(job_id(1)).await.unwrap();
    assert_eq!(store.timeline(known).await, Ok(Vec::new()));
}

pub(crate) async fn sessions_are_paged_hidden_cancelled_and_expired(location: &dyn StoreLocation) {
    let store = location.open();
    for (session, is_private) in [(1, false), (2, true), (2, false), (3, false)] {
        assert_eq!(
            store.report_session(report(session, "a", is_private)).await,
            Ok(false)
        );
    }
    let subject = TimelineSubject::Session(id(3));
    store
        .save_timelines((0..70).map(|it| part(subject, it, "")).collect())
        .await
        .unwrap();
    let listed = async |key: &str, after| {
        let sessions = store
            .sessions(Viewer::Key(key.into()), after, 2)
            .await
            .unwrap();
        Vec::from_iter(sessions.iter().map(|it| (it.created_at, it.id)))
    };
    let newest = listed("ada", None).await;
    assert_eq!([newest[0].1, newest[1].1], [id(3), id(2)]);
    let rest = listed("ada", Some(newest[1])).await;
    assert_eq!((rest.len(), &rest), (1, &listed("ben", None).await));
    assert_eq!(
        store.session(Viewer::Key("ben".into()), id(3)).await,
        Ok(None)
    );

    store.cancel_session(id(1)).await.unwrap();
    assert_eq!(store.report_session(report(1, "a", false)).await, Ok(true));
    assert_eq!(
        store.report_session(report(1, "later", false)).await,
        Ok(false)
    );

    store.expire_sessions(UnixMillis(0)).await.unwrap();
    assert_eq!(
        store.timeline(subject).await.unwrap().len(),
        MAX_TIMELINE_PARTS
    );
    store.expire_sessions(UnixMillis(u64::MAX)).await.unwrap();
    assert_eq!(
        (listed("ada", None).await, store.timeline(subject).await),
        (Vec::new(), Ok(Vec::new()))
    );
}
