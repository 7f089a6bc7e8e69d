use scheduler::{Delta, JobEnd};

use super::samples::{StoreLocation, delta, job_id, persist, sharded_job};
use crate::{TimelineKey, TimelineSubject};

pub(crate) fn part(subject: TimelineSubject, part: u8, data: &str) -> (TimelineKey, Vec<u8>) {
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
