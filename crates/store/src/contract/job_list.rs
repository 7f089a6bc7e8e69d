//! Tests of listing jobs, which both database backends must pass.

use scheduler::{Delta, Ending, JobEnd};
use shared::ids::ClientSessionId;
use shared::job::JobSpec;

use super::samples::{StoreLocation, call_job, delta, job_id, persist, sharded_job};
use super::scripts::report;
use crate::{JobHeader, ListScope, Viewer};

pub(crate) async fn headers_are_paged_and_limited_to_their_scope(location: &dyn StoreLocation) {
    let store = location.open();
    let mut calls = call_job(1, "return 1");
    if let JobSpec::Program(program) = &mut calls.spec {
        (program.name, program.session) = ("Größe\0".into(), Some("a".into()));
    }
    let session = ClientSessionId::of("", "a");
    for job in [calls, sharded_job(2), sharded_job(3), sharded_job(4)] {
        store.insert_job(job).await.unwrap();
    }
    for number in [3, 4] {
        let end = Delta {
            end: Some(JobEnd::Cancelled),
            ..delta(job_id(number), 1, 0..=0)
        };
        persist(&*store, end).await.unwrap();
    }
    store.remove_job(job_id(4)).await.unwrap();
    let page = async |scope, after: Option<u8>| {
        let headers = store.job_headers(Viewer::Reader, scope, after.map(job_id), 2);
        headers.await.unwrap()
    };
    let jobs = |headers: Vec<JobHeader>| {
        Vec::from_iter(headers.iter().map(|header| (header.job, header.ending)))
    };
    assert_eq!(
        jobs(page(ListScope::All, None).await),
        [(job_id(3), Some(Ending::Cancelled)), (job_id(2), None)]
    );
    assert_eq!(
        jobs(page(ListScope::Unfinished, None).await),
        [(job_id(2), None), (job_id(1), None)]
    );
    assert_eq!(page(ListScope::All, Some(9)).await, []);

    // `is_in_listed_script` must be true only after the job's client session has sent a progress report, and only while
    // that report is not private to another API key.
    for (is_private, is_in_listed_script) in
        [(None, false), (Some(false), true), (Some(true), false)]
    {
        if let Some(is_private) = is_private {
            store
                .report_session(report(session, "a", is_private))
                .await
                .unwrap();
        }
        let expected = JobHeader {
            owner: String::new(),
            job: job_id(1),
            name: "Größe\0".into(),
            session: Some(session),
            is_in_listed_script,
            ending: None,
            failed_shards: 0,
        };
        assert_eq!(page(ListScope::All, Some(2)).await, [expected]);
    }
}
