//! A busy worker that stops answering pings.

use serde_json::json;
use shared::wire::Disposition;

use crate::support::TestServer;

#[tokio::test]
async fn shard_of_a_silent_worker_goes_to_another_and_its_late_result_counts() {
    let server = TestServer::with(&[("WORKER_SILENCE_MS", "500")]).await;
    let mut silent = server.worker().await;
    let body = json!({"code": "return 1", "speculation": false});
    let id = server.client.submit("/api/jobs/run-js", &body).await;
    let first = silent.assigned().await;

    let mut other = server.worker().await;
    let second = other.assigned().await;
    assert_eq!(second.leaf.jobs[0].job, first.leaf.jobs[0].job);
    let list = server.client.get("/api/workers").await.json();
    let mut rows = list["workers"].as_array().unwrap().iter();
    let row = rows.find(|it| it["workerId"] == first.leaf.worker.as_str());
    assert_eq!(row.unwrap()["silent"], true);

    silent.compute(&first).await;
    assert_eq!(silent.disposed().await[0].disposition, Disposition::Durable);
    assert_eq!(server.client.job(&id).await["status"], "done");
}
