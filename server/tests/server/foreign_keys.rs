//! Every operation of the API, called by a key that knows the ids and hashes of another key's job, and the little
//! that a job which is not private lets a `read` key see.

use http_api::PIECES_CONTENT_TYPE;
use serde_json::{Value, json};
use shared::ids::{Digest32, JobId};

use crate::groups::{as_worker, credential, invite_to};
use crate::keys::holder;
use crate::scripts::report;
use crate::support::{Client, TestServer, Worker, returned};

/// Part of all the private content.
const SECRET: &str = "confidential";

/// The identifiers that a request can name.
struct Names {
    job: String,
    session: String,
    dataset: String,
    hash: String,
}

impl Names {
    fn unknown() -> Self {
        Self {
            job: JobId::from_random([7; 16]).to_string(),
            session: "8".repeat(32),
            dataset: "7".repeat(32),
            hash: Digest32::of(b"unknown").to_string(),
        }
    }

    fn placeholders(&self) -> [(&str, &str); 4] {
        [
            ("{job}", &self.job),
            ("{session}", &self.session),
            ("{dataset}", &self.dataset),
            ("{hash}", &self.hash),
        ]
    }

    fn fill(&self, text: &str) -> String {
        let pairs = self.placeholders().into_iter();
        pairs.fold(text.into(), |text, (name, value)| text.replace(name, value))
    }

    fn mask(&self, text: &str) -> String {
        let pairs = self.placeholders().into_iter();
        pairs.fold(text.into(), |text, (name, value)| text.replace(value, name))
    }
}

/// A request with placeholders, and the status that a `submit` key gets for it.
struct Probe {
    status: u16,
    query: &'static str,
    header: (&'static str, &'static str),
    body: String,
}

fn bare(status: u16) -> Probe {
    Probe {
        status,
        query: "",
        header: ("content-type", "application/json"),
        body: String::new(),
    }
}

fn with(status: u16, body: &Value) -> Probe {
    Probe {
        body: body.to_string(),
        ..bare(status)
    }
}

/// Returns a request for each way in which an operation can name a job, a dataset or a file.
fn probes(method: &str, path: &str) -> Vec<Probe> {
    let programs = [
        json!({"program": "{hash}"}),
        json!({"language": "wasm", "program": "{hash}"}),
        json!({"code": "return 1", "files": {"a": "{hash}"}}),
        json!({"language": "python", "code": "def run(): pass", "packages": ["{hash}"]}),
    ];
    let item = json!({"$file": "{hash}"});
    match format!("{method} {}", path.trim_start_matches("/api")).as_str() {
        "POST /jobs/run" => {
            let over_items = json!({"code": "return 1", "items": "{dataset}"});
            let mut reusing = over_items.clone();
            reusing["reuse"] = json!({"job": "{job}", "ranges": "{hash}"});
            let others = [with(400, &over_items), with(409, &reusing)];
            programs
                .iter()
                .map(|it| with(409, it))
                .chain(others)
                .collect()
        }
        "POST /calls" => {
            let jobs = programs.into_iter().map(|mut job| {
                job["items"] = json!([1]);
                with(409, &json!({"job": job}))
            });
            let others = [
                with(409, &json!({"job": {"code": "return 1", "items": [item]}})),
                with(200, &json!({"follow": {"{job}": 0}})),
                with(
                    200,
                    &json!({"release": ["{job}"], "received": {"{job}": 9}}),
                ),
            ];
            jobs.chain(others).collect()
        }
        "POST /datasets" => vec![
            Probe {
                header: ("content-type", PIECES_CONTENT_TYPE),
                ..with(409, &json!({"files": ["{hash}"]}))
            },
            Probe {
                query: "?format=ndjson",
                ..with(409, &item)
            },
        ],
        "PUT /files/{hash}" => vec![Probe {
            header: ("expect", "100-continue"),
            ..with(400, &json!("other bytes"))
        }],
        "GET /files/{hash}" => vec![
            bare(404),
            Probe {
                header: ("if-none-match", "*"),
                ..bare(404)
            },
        ],
        "GET /jobs/{job}/results" => ["", "?follow=1", "?format=csv", "?format=zip"]
            .map(|query| Probe { query, ..bare(404) })
            .into(),
        "GET /datasets/{dataset}"
        | "GET /datasets/{dataset}/items"
        | "DELETE /datasets/{dataset}" => ["", "?job={job}"]
            .map(|query| Probe { query, ..bare(404) })
            .into(),
        "GET /jobs/{job}"
        | "DELETE /jobs/{job}"
        | "GET /jobs/{job}/request"
        | "POST /jobs/{job}/retry"
        | "GET /jobs/{job}/misses"
        | "POST /jobs/{job}/verdict"
        | "GET /jobs/{job}/stream"
        | "GET /jobs/{job}/shards"
        | "GET /jobs/{job}/logs"
        | "GET /jobs/{job}/events"
        | "GET /jobs/{job}/timeline"
        | "GET /jobs/{job}/trace"
        | "GET /sessions/{session}"
        | "DELETE /sessions/{session}"
        | "POST /sessions/{session}/cancel"
        | "GET /sessions/{session}/timeline"
        | "GET /sessions/{session}/trace"
        | "DELETE /files/{hash}" => vec![bare(404)],
        "POST /jobs/{job}/pause" | "POST /jobs/{job}/resume" | "POST /jobs/{job}/cancel" => {
            vec![bare(400)]
        }
        "POST /jobs" => vec![with(201, &json!({"a": 1, "b": 2}))],
        "POST /jobs/run-js" => vec![with(201, &json!({"code": "return 1"}))],
        "POST /sessions" => vec![with(
            200,
            &json!({"session": "a", "client": "1", "name": "", "functions": []}),
        )],
        "POST /files" => vec![with(201, &json!("other bytes"))],
        "POST /invites/worker"
        | "GET /invites"
        | "DELETE /invites/{jti}"
        | "POST /workers/pause"
        | "POST /workers/resume"
        | "POST /workers/{worker}/drain"
        | "POST /workers/{worker}/disconnect"
        | "POST /workers/{worker}/ban"
        | "POST /workers/{worker}/unban"
        | "POST /workers/{worker}/name"
        | "GET /keys"
        | "POST /keys"
        | "DELETE /keys/{name}" => vec![bare(403)],
        "GET /jobs"
        | "POST /jobs/stop-all"
        | "GET /sessions"
        | "GET /files"
        | "GET /packages"
        | "GET /datasets"
        | "GET /groups"
        | "GET /workers"
        | "GET /metrics/cluster"
        | "GET /nodes"
        | "GET /auth/check"
        | "GET /public-config"
        | "GET /connection"
        | "GET /connection/stream"
        | "GET /openapi.json"
        | "GET /docs"
        | "GET /health"
        | "GET /healthz"
        | "GET /readyz" => vec![bare(200)],
        new => panic!("{new} is new: add a probe for each id or hash that it takes"),
    }
}

impl Probe {
    async fn send(
        &self,
        client: &Client,
        (method, path): (&str, &str),
        names: &Names,
    ) -> (u16, String) {
        let path = names.fill(path).replace(['{', '}'], "") + &names.fill(self.query);
        let body = names.fill(&self.body).into_bytes();
        let response = client.send(method, &path, &[self.header], body).await;
        (response.status, response.text)
    }

    /// Asserts that `client` cannot tell the private names from unknown ones. Returns the status.
    async fn check(&self, client: &Client, operation: (&str, &str), private: &[Names]) -> u16 {
        let request = format!("{operation:?}{} {}", self.query, self.body);
        let unknown = Names::unknown();
        let (status, text) = self.send(client, operation, &unknown).await;
        for names in private {
            assert!(
                !text.contains(SECRET) && names.mask(&text) == text,
                "{request}: {text}"
            );
            if names.fill(&request) != request {
                let known = self.send(client, operation, names).await;
                assert_eq!(
                    (known.0, names.mask(&known.1)),
                    (status, unknown.mask(&text)),
                    "{request}"
                );
            }
        }
        status
    }
}

/// Makes a finished and a running job, with a job's file, an item's file and a result's file.
async fn jobs(
    server: &TestServer,
    owner: &Client,
    worker: &mut Worker,
    is_private: bool,
) -> [Names; 3] {
    let create = async |path: &str, body: String, field: &str| {
        let created = owner.send("POST", path, &[], body.into()).await.json();
        created[field].as_str().unwrap().to_owned()
    };
    let of_job = create("/api/files", format!("{SECRET} table"), "hash").await;
    let of_item = create("/api/files", format!("{SECRET} item"), "hash").await;
    let item = json!({"name": SECRET, "file": {"$file": of_item}}).to_string();
    let dataset = create("/api/datasets?format=ndjson", item, "dataset").await;
    let body = json!({
        "code": "return 1", "name": SECRET, "items": dataset, "files": {"a": of_job}, "private": is_private,
    });
    let finished = owner.submit("/api/jobs/run", &body).await;
    let assigned = worker.assigned().await;
    let path = format!("/api/content/results/{finished}?shard=0");
    as_worker(
        server,
        &credential(worker, 1),
        "POST",
        &path,
        SECRET.as_bytes(),
    )
    .await;
    let of_result = Digest32::of(SECRET.as_bytes()).to_string();
    let result = json!({"$file": of_result}).to_string();
    worker.finish(&assigned, |_| returned(&result)).await;
    worker.all_disposed(1).await;
    let running = owner.submit("/api/jobs/run", &body).await;
    worker.assigned().await;
    let session = report(owner, json!({"name": SECRET, "private": is_private})).await;
    [
        (&running, of_job),
        (&running, of_item),
        (&finished, of_result),
    ]
    .map(|(job, hash)| Names {
        job: job.clone(),
        session: session.replace("/api/sessions/", ""),
        dataset: dataset.clone(),
        hash,
    })
}

#[tokio::test]
async fn no_operation_reveals_or_changes_the_private_data_of_another_key() {
    probe_every_operation(true).await;
}

#[tokio::test]
async fn no_operation_shows_a_submit_key_the_data_of_another_key() {
    probe_every_operation(false).await;
}

async fn probe_every_operation(is_private: bool) {
    let server = TestServer::start().await;
    let owner = holder(&server, "ada", "submit").await;
    let submitter = holder(&server, "ben", "submit").await;
    let reader = holder(&server, "eve", "read").await;
    let mut worker = Worker::join(&server.url, &invite_to(&server.client, "lab").await).await;
    let private = jobs(&server, &owner, &mut worker, is_private).await;
    let hidden_from_reader: &[Names] = if is_private { &private } else { &[] };

    let document = reader.get("/api/openapi.json").await.json();
    for (path, methods) in document["paths"].as_object().unwrap() {
        let methods = methods.as_object().unwrap().keys();
        for method in methods.filter(|it| *it != "parameters") {
            let method = method.to_uppercase();
            for probe in probes(&method, path) {
                let statuses = tokio::join!(
                    probe.check(&submitter, (&method, path), &private),
                    probe.check(&reader, (&method, path), hidden_from_reader),
                );
                let of_reader = if method == "GET" { probe.status } else { 403 };
                assert_eq!(
                    statuses,
                    (probe.status, of_reader),
                    "{method} {path} {}",
                    probe.body
                );
            }
        }
    }

    let joining = probes("POST", "/api/datasets").remove(0);
    for names in &private {
        assert_eq!(owner.job(&names.job).await["controlState"], "running");
        for path in ["/api/files/{hash}", "/api/datasets/{dataset}/items"] {
            assert!(owner.get(&names.fill(path)).await.text.contains(SECRET));
        }
        let (status, text) = joining.send(&owner, ("POST", "/api/datasets"), names).await;
        assert!(status == 201 && text.contains(SECRET), "{text}");
    }
}

#[tokio::test]
async fn visible_job_reveals_its_items_but_no_file_and_no_other_dataset() {
    let server = TestServer::start().await;
    let owner = holder(&server, "ada", "submit").await;
    let submitter = holder(&server, "ben", "submit").await;
    let reader = holder(&server, "eve", "read").await;
    let mut worker = Worker::join(&server.url, &invite_to(&server.client, "lab").await).await;
    let [private, of_item, _] = jobs(&server, &owner, &mut worker, true).await;
    let item = json!({"fruit": "quince", "file": {"$file": of_item.hash}});
    let created = owner.send(
        "POST",
        "/api/datasets?format=ndjson",
        &[],
        item.to_string().into(),
    );
    let dataset = created.await.json()["dataset"].as_str().unwrap().to_owned();
    let body = json!({"code": "return 1", "items": dataset});
    let job = owner.submit("/api/jobs/run", &body).await;

    let (view, items) = (
        format!("/api/datasets/{dataset}"),
        format!("/api/datasets/{dataset}/items"),
    );
    submitter
        .get(&format!("{items}?job={job}"))
        .await
        .error(404);
    for client in [&reader, &server.client] {
        assert_eq!(
            client.get(&format!("{items}?job={job}")).await.json()["items"],
            json!([item])
        );
        assert_eq!(
            client.get(&format!("{view}?job={job}")).await.json()["items"],
            1
        );
        for path in [
            view.clone(),
            items.clone(),
            format!("{items}?job={}", private.job),
            format!("{items}?job=last"),
            format!("/api/datasets/{}?job={job}", private.dataset),
            format!("/api/datasets/{}/items?job={job}", private.dataset),
            format!("/api/files/{}?job={job}", of_item.hash),
        ] {
            assert_eq!(client.get(&path).await.status, 404, "{path}");
        }
    }
    let of_private_job = private.fill("/api/datasets/{dataset}/items?job={job}");
    assert!(
        server
            .client
            .get(&of_private_job)
            .await
            .text
            .contains(SECRET)
    );

    // An admin's job may run over another key's dataset, which does not become its own by that.
    submitter.post("/api/jobs/run", &body).await.error(400);
    let copy = server.client.submit("/api/jobs/run", &body).await;
    assert_eq!(reader.get(&format!("{items}?job={copy}")).await.status, 200);
    assert_eq!(
        server
            .client
            .delete(&format!("{view}?job={job}"))
            .await
            .status,
        404
    );

    owner
        .post(&format!("/api/jobs/{job}/cancel"), &json!({}))
        .await;
    assert_eq!(reader.get(&format!("{items}?job={job}")).await.status, 200);
    assert!(owner.delete(&format!("/api/jobs/{job}")).await.status < 300);
    assert_eq!(reader.get(&format!("{items}?job={job}")).await.status, 404);
}
