use scheduler::{Delta, JobEnd, Profile};

use super::samples::{StoreLocation, delta, job_id, persist, sharded_job};
use crate::{CheckpointKey, MAX_JOB_LOG_LINES, NewLines};

pub(crate) async fn latest_checkpoint_is_kept_while_job_runs(location: &dyn StoreLocation) {
    let store = location.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    let job = job_id(1);
    let key = |shard, device| CheckpointKey { job, shard, device };
    let (shared, own, other) = (key(0, None), key(0, Some(Profile(0))), key(1, None));
    for (key, data, is_new) in [
        (shared, "a", true),
        (shared, "bb", true),
        (shared, "bb", false),
        (own, "c", true),
        (other, "ddd", true),
    ] {
        assert_eq!(
            store.put_checkpoint(key, data.into()).await,
            Ok(is_new),
            "{data}"
        );
    }
    drop(store);

    let store = location.open();
    assert_eq!(store.checkpoint(shared).await, Ok(Some("bb".into())));
    assert_eq!(store.checkpoint(own).await, Ok(Some("c".into())));
    store.remove_checkpoints(vec![(job, 0)]).await.unwrap();
    assert_eq!(store.checkpoint(own).await, Ok(None));
    let listed = async || {
        let all = store.checkpoints().await.unwrap();
        Vec::from_iter(all.iter().map(|it| (it.shard, it.has_job_ended)))
    };
    assert_eq!(listed().await, [(1, false)]);

    let end = Delta {
        end: Some(JobEnd::Cancelled),
        ..delta(job, 1, 0..=0)
    };
    persist(&*store, end).await.unwrap();
    assert_eq!(store.put_checkpoint(shared, "late".into()).await, Ok(false));
    assert_eq!(listed().await, [(1, true)]);
}

pub(crate) async fn job_log_keeps_newest_lines_with_sequence_numbers(location: &dyn StoreLocation) {
    let store = location.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    let (job, unknown) = (job_id(1), job_id(2));
    let append = async |dropped, lines: &[&str]| {
        let lines = lines.iter().map(|it| (7, (*it).to_owned())).collect();
        let new = NewLines { dropped, lines };
        store
            .append_logs([(job, new.clone()), (unknown, new)].into())
            .await
            .unwrap();
    };
    let read = async |after| {
        let lines = store.logs(job, after).await.unwrap().into_iter();
        Vec::from_iter(lines.map(|it| format!("{} {} {}", it.seq, it.shard, it.line)))
    };
    append(0, &["a", "b\0"]).await;
    append(2, &["c"]).await;
    assert_eq!(read(0).await, ["1 7 a", "2 7 b\0", "5 7 c"]);
    assert_eq!(read(1).await, ["2 7 b\0", "5 7 c"]);
    assert_eq!(store.logs(unknown, 0).await, Ok(Vec::new()));
    append(0, &vec!["d"; MAX_JOB_LOG_LINES - 1]).await;
    let kept = read(0).await;
    assert_eq!((kept.len(), &*kept[0]), (MAX_JOB_LOG_LINES, "5 7 c"));
}
