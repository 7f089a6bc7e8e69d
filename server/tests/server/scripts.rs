//! Tests of the routes for scripts and timelines.

use serde_json::{Value, json};

use crate::keys::holder;
use crate::support::{Client, Process, TestServer, Worker, returned};

/// Returns the session's path.
pub(crate) async fn report(client: &Client, fields: Value) -> String {
    let mut body = json!({
        "session": "a", "client": "1", "name": "fit.py",
        "functions": [{"name": "fit()", "calls": {"submitted": 9, "done": 5, "raised": 1}}],
    });
    body.as_object_mut()
        .unwrap()
        .extend(fields.as_object().unwrap().clone());
    let response = client.post("/api/sessions", &body).await;
    format!(
        "/api/sessions/{}",
        response.json()["id"].as_str().expect(&response.text)
    )
}

fn calls(is_private: bool) -> Value {
    json!({"job": {"code": "return 1", "name": "fit()", "session": "a", "items": [1], "private": is_private}})
}

/// Runs one call, and returns its job.
async fn call(client: &Client, worker: &mut Worker, is_private: bool) -> String {
    let body = calls(is_private);
    let work = async {
        let assigned = worker.assigned().await;
        worker.finish(&assigned, |_| returned("1")).await;
        assigned.leaf.jobs[0].job.to_string()
    };
    tokio::join!(client.post("/api/calls", &body), work).1
}

#[tokio::test]
async fn counts_and_traces_survive_a_crash_and_the_deletion_of_jobs() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let client = &server.client;
    let mut worker = Worker::join(&server.url, &client.invite().await).await;
    let job = call(client, &mut worker, false).await;
    let exception = json!({"function": "fit()", "type": "KeyError", "message": "\u{1b}[2Ja", "count": 1, "jobs": [job]});
    let session = report(client, json!({"exceptions": [exception]})).await;
    report(client, json!({"client": "2"})).await;
    let shards = client.get(&format!("/api/jobs/{job}/shards")).await.json();
    assert_eq!(shards["exceptions"][0]["message"], "[2Ja");
    assert_eq!(
        client.get("/api/jobs?session=none").await.json()["jobs"],
        json!([])
    );
    let paths = [
        format!("/api/jobs/{job}/trace"),
        format!("{session}/trace"),
        session,
    ];
    let mut before = Vec::new();
    for path in &paths {
        before.push(client.get(path).await.json());
    }
    assert_eq!(
        before[1]["traceEvents"].as_array().unwrap().last().unwrap()["name"],
        "fit()"
    );
    assert_eq!(
        before[2]["calls"],
        json!({"submitted": 18, "running": 0, "done": 10, "raised": 2, "cancelled": 0})
    );

    server.kill();
    let server = Process::start(directory.path(), &[]);
    for (path, before) in paths.iter().zip(before) {
        assert_eq!(server.client.get(path).await.json(), before, "{path}");
        server
            .client
            .post("/api/calls", &json!({"release": [job]}))
            .await;
    }
    assert_eq!(server.client.get(&paths[0]).await.status, 404);
}

#[tokio::test]
async fn private_job_hides_its_session_even_if_the_client_does_not() {
    let server = TestServer::start().await;
    let other = holder(&server, "ben", "read").await;
    let session = report(&server.client, json!({})).await;
    assert_eq!(other.get(&session).await.status, 200);
    call(&server.client, &mut server.worker().await, true).await;
    assert_eq!(other.get(&format!("{session}/trace")).await.status, 404);
    assert_eq!(
        other.get("/api/sessions").await.json()["sessions"],
        json!([])
    );
}

#[tokio::test]
async fn cancelling_a_script_stops_only_its_jobs() {
    let server = TestServer::start().await;
    let (client, body) = (&server.client, calls(false));
    let (mut worker, session) = (server.worker().await, report(client, json!({})).await);
    let (response, other) = tokio::join!(client.post("/api/calls", &body), async {
        worker.assigned().await;
        let other = client
            .submit("/api/jobs/run", &json!({"code": "return 1"}))
            .await;
        assert_eq!(
            client
                .send("DELETE", &session, &[], Vec::new())
                .await
                .status,
            409
        );
        assert_eq!(
            client
                .post(&format!("{session}/cancel"), &json!({}))
                .await
                .json()["stopped"],
            1
        );
        other
    });
    assert!(response.text.contains(r#""status":"cancelled""#));
    assert_eq!(client.job(&other).await["controlState"], "running");
    assert_eq!(client.get(&session).await.json()["calls"]["cancelled"], 3);
    assert_eq!(
        client
            .send("DELETE", &session, &[], Vec::new())
            .await
            .status,
        204
    );
    assert_eq!(client.get(&session).await.status, 404);
}

#[tokio::test]
async fn search_finds_jobs_and_scripts_by_the_name_of_their_key() {
    let server = TestServer::start().await;
    let grace = holder(&server, "grace", "submit").await;
    for client in [&server.client, &grace] {
        client.submit("/api/jobs/run", &json!({"code": "1"})).await;
        report(client, json!({})).await;
    }
    for list in ["jobs", "sessions"] {
        let found = server
            .client
            .get(&format!("/api/{list}?q=RACE"))
            .await
            .json();
        let keys = found[list].as_array().unwrap().iter().map(|it| &it["key"]);
        assert_eq!(Vec::from_iter(keys), ["grace"], "{found}");
    }
}

#[tokio::test]
async fn pages_list_each_script_once() {
    let server = TestServer::start().await;
    for number in 0..3 {
        report(&server.client, json!({"session": format!("run-{number}")})).await;
    }
    let first = server
        .client
        .get("/api/sessions?limit=2&status=failed&q=FIT")
        .await
        .json();
    let path = format!("/api/sessions?after={}", first["next"].as_str().unwrap());
    let (rest, all) = (
        server.client.get(&path).await.json(),
        server.client.get("/api/sessions").await.json(),
    );
    assert_eq!(
        rest,
        json!({"sessions": [all["sessions"][2]], "next": null})
    );
    assert_eq!(server.client.get("/api/sessions?after=x").await.status, 400);
    // `cluster jobs` passes its filter to both lists.
    let with_errors = server.client.get("/api/sessions?limit=2&status=errors");
    assert_eq!(with_errors.await.json()["sessions"], first["sessions"]);
}

#[tokio::test]
async fn script_with_an_unfinished_job_is_running_whatever_its_client_reports() {
    let server = TestServer::start().await;
    let (client, body) = (&server.client, calls(false));
    let mut worker = server.worker().await;
    tokio::join!(client.post("/api/calls", &body), async {
        worker.assigned().await;
        let mut session = String::new();
        for ending in ["interrupted", "closed"] {
            session = report(client, json!({ending: true, "functions": []})).await;
            let listed = client.get("/api/sessions?status=unfinished").await.json();
            assert_eq!(listed["sessions"][0]["status"], "running", "{ending}");
        }
        assert_eq!(client.delete(&session).await.status, 409);
        client.post(&format!("{session}/cancel"), &json!({})).await;
        assert_eq!(client.get(&session).await.json()["status"], "cancelled");
    });
}

#[tokio::test]
async fn list_entry_and_page_of_a_script_agree() {
    let server = TestServer::start().await;
    // The function `g` reports more calls as done than were submitted. In the totals, that excess must not cancel out
    // the unfinished calls of the function `f`.
    let functions = json!([
        {"name": "f", "calls": {"submitted": 5, "running": 2}},
        {"name": "g", "calls": {"submitted": 1, "done": 6}},
    ]);
    let jobs = Vec::from_iter((0..100).map(|number| number.to_string()));
    let exception = json!({"function": "f", "type": "E", "message": "", "count": 1, "jobs": jobs});
    let session = report(
        &server.client,
        json!({"functions": functions, "exceptions": [exception]}),
    )
    .await;
    let mut page = server.client.get(&session).await.json();
    assert_eq!(page["status"], "running");
    assert_eq!(page["exceptions"][0]["jobs"], json!(jobs[..8]));
    let fields = page.as_object_mut().unwrap();
    fields.retain(|name, _| name != "functions" && name != "exceptions");
    assert_eq!(
        server.client.get("/api/sessions").await.json()["sessions"],
        json!([page])
    );
}

#[tokio::test]
async fn reports_count_against_the_storage_quota_of_their_api_key_across_restarts() {
    const QUOTA: &[(&str, &str)] = &[("STORAGE_MAX_BYTES", "1mb")];
    let server = TestServer::with(QUOTA).await;
    let ada = holder(&server, "ada", "submit").await;
    let exception = json!({"function": "f", "type": "E", "message": "💻".repeat(300), "count": 1});
    let large = |number: usize| {
        json!({
            "session": "a", "client": number.to_string(), "name": "fit.py", "closed": true, "functions": [],
            "exceptions": vec![&exception; 50],
        })
    };
    let mut stored = 0;
    while ada.post("/api/sessions", &large(stored)).await.status == 200 {
        stored += 1;
        assert!(stored < 60, "reports are not limited");
    }

    let server = TestServer::on(server.stop().await, QUOTA).await;
    let ada = ada.at(&server.url);
    let keys = server.client.get("/api/keys").await.json();
    assert!(
        keys["storage"][1]["usedBytes"].as_u64().unwrap() > 800_000,
        "{keys}"
    );
    let rejected = ada.post("/api/sessions", &large(stored)).await.error(507);
    assert!(rejected.contains("scripts of this key"), "{rejected}");
    let upload = ada.send("POST", "/api/files", &[], vec![0; 100_000]).await;
    assert!(upload.error(507).contains("of this key"));
    report(&server.client, json!({})).await;

    // Although the storage quota is full, a progress report can be replaced by one of the same size. Deleting its
    // session then frees space for another.
    let session = report(&ada, large(0)).await;
    assert_eq!(ada.delete(&session).await.status, 204);
    report(&ada, large(stored)).await;
}

#[tokio::test]
async fn lists_read_neither_whole_reports_nor_the_jobs_that_a_filter_rejects() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let client = &server.client;
    let named = |name| json!({"code": "return 1", "name": name});
    let wanted = client.submit("/api/jobs/run", &named("Größe")).await;
    let other = client.submit("/api/jobs/run", &named("other")).await;
    client
        .post(&format!("/api/jobs/{other}/cancel"), &json!({}))
        .await;
    report(client, json!({})).await;

    // Corrupt one job and all full progress reports in the database, so that the test notices if a list request reads
    // them: reading the job would fail, and a corrupt report would be listed without its name.
    let database = rusqlite::Connection::open(directory.path().join("data/cluster.db")).unwrap();
    let damage = format!(
        "UPDATE jobs SET spec = x'ff' WHERE id = x'{}'; UPDATE session_reports SET data = x'ff'",
        other.replace('-', "")
    );
    database.execute_batch(&damage).unwrap();
    for filter in [
        "status=unfinished",
        "q=GR%C3%96",
        &format!("q={}", &wanted[..13]),
    ] {
        let listed = client.get(&format!("/api/jobs?{filter}")).await.json();
        assert_eq!(listed["jobs"][0]["jobId"], wanted, "{filter}: {listed}");
    }
    for filter in ["status=done", "status=errors", "session=other"] {
        let listed = client.get(&format!("/api/jobs?{filter}")).await.json();
        assert_eq!(listed["jobs"], json!([]), "{filter}: {listed}");
    }
    let listed = client.get("/api/sessions").await.json();
    assert_eq!(listed["sessions"][0]["name"], "fit.py");
}

#[tokio::test]
async fn running_script_has_a_time_left_once_it_has_made_progress() {
    let server = TestServer::start().await;
    let time_left = async |done: u64| {
        let calls = json!({"submitted": 1_000_000, "done": done});
        let session = report(
            &server.client,
            json!({"functions": [{"name": "fit()", "calls": calls}]}),
        )
        .await;
        server.client.get(&session).await.json()["timeLeftMs"].as_u64()
    };
    assert_eq!(time_left(0).await, None);
    assert_eq!(time_left(1).await, None);
    tokio::time::sleep(std::time::Duration::from_millis(2_100)).await;
    assert!(time_left(1_000).await > Some(999 * 1_000));
    assert_eq!(time_left(1_000_000).await, None);
}
