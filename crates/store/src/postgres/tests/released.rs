//! Tests that PostgreSQL dumps written by earlier releases of the server migrate without loss of data.
//!
//! Each release was given the same work, and then killed with `kill -9`. The API key "ada" ran a job that collects the
//! results of 20 shards, with an idempotency key, and a job of one function call in the session "a". It also uploaded a
//! file and a dataset, and cancelled a third job. A job that sums 1,000 shards, submitted with `CLIENT_API_KEY`, was
//! still running.

use std::path::Path;

use http_api::SessionReport;
use shared::ids::{ClientSessionId, Digest32, ShardIndex};
use testkit::postgres::Postgres;

use super::TestNode;
use crate::contract::StoreLocation;
use crate::contract::samples::{all_jobs, only_unfinished, usage};
use crate::{
    DeviceScope, IdempotencyKey, ListScope, Outcome, Page, ReportDetail, Store, TimelineSubject,
    Viewer,
};

/// For each PostgreSQL dump of an earlier release, its schema version and the Git commit of the server that wrote it.
const DUMPS: &[(u32, &str)] = &[
    (4, "16d254f"),
    (6, "7f26087"),
    (8, "6d065a5"),
    (9, "3b9cbd2"),
];
/// Each database dump contains an unfinished job that sums its shards' indices. This many of its shards have completed.
const COMPLETED: u64 = 4;

#[tokio::test]
async fn dumps_of_released_schemas_migrate_without_data_loss() {
    let postgres = Postgres::start();
    let dumps = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../server/tests/released/postgres");
    for &(schema, commit) in DUMPS {
        let dump = std::fs::read_to_string(dumps.join(format!("{commit}.sql"))).unwrap();
        println!("schema {schema}");
        assert!(dump.contains(&format!("cluster.schema_version VALUES ({schema})")));
        let node = TestNode::with(&postgres, &dump);
        let store = &*node.open();
        let ada = store.keys().await.unwrap().remove(0);
        assert_eq!(ada.name, "ada");
        assert_sum_continues(store).await;
        assert_ended_jobs(store, &ada.owner).await;
        assert_uploads(store, &ada.owner).await;
        let invites = store.invites(10).await.unwrap();
        assert_eq!(invites.last().unwrap().uses, 1);
        let members = store.list_devices(DeviceScope::Members, 10).await.unwrap();
        assert_eq!(
            members[0].last_visit.invite,
            invites.last().unwrap().record.jti
        );
        if schema >= 6 {
            assert_eq!(invites[0].record.group, "lab".parse().ok());
            let cancelled = all_jobs(store).await[0].job;
            let ownership = store.ownership(cancelled).await.unwrap().unwrap();
            assert!(ownership.is_private && *ownership.owner == *ada.owner);
        }
        if schema >= 8 {
            assert_script(store, &ada.owner).await;
        }
        assert_deletion_frees_quota(store, &ada.owner).await;
    }
}

fn idempotency_key(owner: &str) -> IdempotencyKey {
    IdempotencyKey {
        owner: owner.into(),
        route: "POST /api/jobs/run-js".into(),
        key: "one".into(),
    }
}

async fn assert_sum_continues(store: &dyn Store) {
    let sum = only_unfinished(store).await;
    assert_eq!(Vec::from_iter(sum.completed.ranges()), [0..=COMPLETED - 1]);
    let elsewhere = sum.own.unwrap().share.elsewhere;
    let reducer = sum.stored.spec.reducer().unwrap();
    let total = reducer.aggregate(&elsewhere.reducer_state).fields[0].nearest;
    let expected = (0..COMPLETED).sum::<u64>() as f64;
    assert_eq!((elsewhere.free, total), (1_000 - COMPLETED, Some(expected)));
}

async fn assert_ended_jobs(store: &dyn Store, owner: &str) {
    let [cancelled, _, calls, collecting] = &all_jobs(store).await[..] else {
        panic!("the dump has four jobs");
    };
    assert_eq!(cancelled.outcome, Some(Outcome::Cancelled));
    assert_eq!(calls.spec.script().unwrap().code.as_str(), "return 1");
    assert_eq!(collecting.outcome, Some(Outcome::Reduced));
    let rows = store.rows(collecting.job, ShardIndex(0)).await.unwrap();
    assert_eq!(rows.len(), 20);
    assert!(rows[19].1.value.as_ref().unwrap().contains(r#""hits":19"#));

    let headers = store.job_headers(Viewer::Admin, ListScope::All, None, 10);
    let listed = Vec::from_iter(
        headers
            .await
            .unwrap()
            .into_iter()
            .map(|job| (job.name, job.session)),
    );
    let session = Some(ClientSessionId::of(owner, "a"));
    let expected = [
        ("cancelled", None),
        ("", None),
        ("fit()", session),
        ("", None),
    ];
    assert_eq!(
        listed,
        expected.map(|(name, session)| (name.to_owned(), session))
    );

    let replayed = store.stored_response(idempotency_key(owner));
    let response = replayed.await.unwrap().unwrap();
    assert!(response.body.contains(&collecting.job.to_string()));
}

async fn assert_uploads(store: &dyn Store, owner: &str) {
    let file = store.use_file(Digest32::of(b"a file"), owner.into());
    assert_eq!(file.await, Ok(Some(6)));
    let page = Page {
        before: 100,
        limit: 10,
    };
    let datasets = store.datasets(owner.into(), page).await.unwrap();
    assert_eq!(datasets[0].summary.sample[1].get(), r#"{"a":3,"b":4}"#);
}

async fn assert_script(store: &dyn Store, owner: &str) {
    let id = ClientSessionId::of(owner, "a");
    let report = async |detail| {
        let script = store.session(Viewer::Reader, id, detail);
        let data = &script.await.unwrap().unwrap().reports[0].data;
        serde_json::from_slice::<SessionReport>(data).unwrap()
    };
    let whole = report(ReportDetail::Whole).await;
    assert_eq!(whole.exceptions[0].kind.as_str(), "KeyError");
    assert_eq!(report(ReportDetail::Summary).await, whole.summary());
    let timeline = store.timeline(TimelineSubject::Session(id)).await;
    assert_eq!(timeline.unwrap().len(), 1);
}

/// Deletes the jobs and the client session of the API key `owner`, and asserts that only its idempotency record still
/// counts against its storage quota.
///
/// The delete triggers subtract each row's size, so this holds only if the migrations have counted every existing row.
async fn assert_deletion_frees_quota(store: &dyn Store, owner: &str) {
    for job in all_jobs(store)
        .await
        .iter()
        .filter(|job| job.owner == owner)
    {
        store.remove_job(job.job).await.unwrap();
    }
    store
        .remove_session(ClientSessionId::of(owner, "a"))
        .await
        .unwrap();
    let record = store
        .stored_response(idempotency_key(owner))
        .await
        .unwrap()
        .unwrap();
    assert_eq!(usage(store, owner).await, 256 + record.body.len() as u64);
}
