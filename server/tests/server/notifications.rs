//! The lines that reach `NOTIFY_URL`.

use std::time::Duration;

use axum::http::{HeaderMap, StatusCode, Uri};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use crate::conditions::thrown;
use crate::keys::holder;
use crate::scripts::report;
use crate::support::{TestServer, returned};

/// A receiver that responds with one status, and a server for which one second is long.
struct Notified {
    server: TestServer,
    lines: mpsc::UnboundedReceiver<String>,
}

impl Notified {
    async fn start(status: StatusCode) -> Self {
        let (sender, lines) = mpsc::unbounded_channel();
        let receive = move |uri: Uri, headers: HeaderMap, line: String| async move {
            assert_eq!(uri, "/topic?priority=4");
            assert_eq!(headers["authorization"], "Basic YTpi");
            assert_eq!(headers["content-type"], "text/plain; charset=utf-8");
            let _ = sender.send(line);
            status
        };
        let router = axum::Router::new().fallback(axum::routing::post(receive));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!(
            "http://a:b@{}/topic?priority=4",
            listener.local_addr().unwrap()
        );
        tokio::spawn(axum::serve(listener, router).into_future());
        let settings = [
            ("NOTIFY_URL", url.as_str()),
            ("NOTIFY_LONG_SEC", "1"),
            ("NOTIFY_NO_DEVICE_SEC", "1"),
        ];
        let server = TestServer::with(&settings).await;
        Self { server, lines }
    }

    async fn submit(&self, name: &str, is_private: bool) -> String {
        let job = json!({"code": "return 1", "name": name, "private": is_private});
        self.server.client.submit("/api/jobs/run", &job).await
    }

    async fn next(&mut self) -> String {
        let line = tokio::time::timeout(Duration::from_secs(60), self.lines.recv());
        line.await.unwrap().unwrap()
    }
}

#[tokio::test]
async fn work_without_a_device_and_its_end_are_announced_once_without_secrets() {
    let mut notified = Notified::start(StatusCode::OK).await;
    notified.submit("hunt", false).await;
    let waiting = "has had no device for 1 s: 0 of 1 shards completed, 0 failed.";
    assert_eq!(notified.next().await, format!("Job \"hunt\" {waiting}"));
    let private = notified.submit("merger", true).await;
    let title = format!("Job {}", &private[..8]);
    assert_eq!(notified.next().await, format!("{title} {waiting}"));

    let cancel = format!("/api/jobs/{private}/cancel");
    notified.server.client.post(&cancel, &json!({})).await;
    let line = notified.next().await;
    assert!(
        line.starts_with(&format!("{title} was cancelled after ")),
        "{line}"
    );
    let mut worker = notified.server.worker().await;
    let assigned = worker.assigned().await;
    worker.finish(&assigned, |_| returned("31337")).await;
    let line = notified.next().await;
    let (start, end) = (
        "Job \"hunt\" is done after ",
        " s: 1 of 1 shards completed, 0 failed.",
    );
    assert!(line.starts_with(start) && line.ends_with(end), "{line}");

    notified.server.stop().await;
    assert!(notified.lines.try_recv().is_err());
}

#[tokio::test]
async fn the_end_of_a_job_is_announced_with_its_outcome_and_its_key() {
    let mut notified = Notified::start(StatusCode::OK).await;
    let ada = holder(&notified.server, "ada", "submit").await;
    let mut worker = notified.server.worker().await;
    let single = json!({"code": "return 1", "name": "a"});
    let search = json!({"code": "return 1", "name": "a", "units": 1, "reducer": {"type": "first"}});
    for (job, result, ending) in [
        (single, thrown(), "has failed"),
        (search, returned("null"), "has found nothing"),
    ] {
        ada.submit("/api/jobs/run", &job).await;
        let assigned = worker.assigned().await;
        tokio::time::sleep(Duration::from_millis(1500)).await;
        worker.finish(&assigned, |_| result.clone()).await;
        let line = notified.next().await;
        assert!(
            line.starts_with(&format!("Job \"a\" by ada {ending} after ")),
            "{line}"
        );
    }
}

#[tokio::test]
async fn a_script_that_ends_just_before_the_server_is_announced_unless_it_was_short() {
    let mut notified = Notified::start(StatusCode::OK).await;
    let client = &notified.server.client;
    let closed = |session: &str| -> Value {
        let calls = json!({"submitted": 9, "done": 8, "raised": 1});
        json!({"session": session, "closed": true, "functions": [{"name": "fit()", "calls": calls}]})
    };
    report(client, json!({"session": "long"})).await;
    tokio::time::sleep(Duration::from_millis(1500)).await;
    report(client, closed("short")).await;
    report(client, closed("long")).await;
    notified.server.stop().await;
    let line = notified.lines.try_recv().unwrap();
    let (start, end) = (
        "Script \"fit.py\" has partly failed after ",
        " s: 8 of 9 calls done, 1 raised.",
    );
    assert!(line.starts_with(start) && line.ends_with(end), "{line}");
    assert!(notified.lines.try_recv().is_err());
}

#[tokio::test]
async fn a_failing_receiver_is_tried_again_and_holds_up_neither_jobs_nor_the_shutdown() {
    let mut notified = Notified::start(StatusCode::SERVICE_UNAVAILABLE).await;
    let job = notified.submit("hunt", false).await;
    assert_eq!(notified.next().await, notified.next().await);
    let mut worker = notified.server.worker().await;
    let assigned = worker.assigned().await;
    worker.finish(&assigned, |_| returned("1")).await;
    worker.all_disposed(1).await;
    assert_eq!(notified.server.client.job(&job).await["status"], "done");
    notified.server.stop().await;
    assert!(
        notified.lines.try_recv().is_err(),
        "the third attempt is still to come"
    );
}
