//! Tests of who sees a job: a `submit` key finds no trace of another key's, nor a `read` key of a private one.

use serde_json::{Value, json};

use crate::groups::{as_worker, credential, invite_to};
use crate::keys::holder;
use crate::support::{Client, TestServer, Worker, returned};

const NAME: &str = "secret-study";

/// Returns the method and path of every route that takes a job id, from the server's own description.
async fn routes_of(client: &Client, job: &str) -> Vec<(String, String)> {
    let document = client.get("/api/openapi.json").await.json();
    let paths = document["paths"].as_object().unwrap().iter();
    let of_jobs = paths.filter(|(path, _)| path.contains("{job}"));
    let routes = of_jobs.flat_map(|(path, operations)| {
        let methods = operations
            .as_object()
            .unwrap()
            .keys()
            .filter(|it| *it != "parameters");
        methods.map(move |method| (method.to_uppercase(), path.replace("{job}", job)))
    });
    routes.collect()
}

async fn assert_hidden(client: &Client, job: &str) {
    let routes = routes_of(client, job).await;
    assert!(routes.len() >= 12, "{routes:?}");
    for (method, path) in routes {
        for query in ["", "?follow=1", "?format=zip"] {
            let headers = [("accept", "text/event-stream")];
            let response = client
                .send(&method, &format!("{path}{query}"), &headers, Vec::new())
                .await;
            let is_control = ["/pause", "/resume", "/cancel"]
                .iter()
                .any(|it| path.ends_with(it));
            assert_eq!(
                response.status,
                if is_control { 400 } else { 404 },
                "{method} {path}{query}: {}",
                response.text
            );
        }
    }
    let search = format!("/api/jobs?q={NAME}");
    for path in [
        "/api/jobs",
        "/api/jobs?limit=1",
        &search,
        "/api/workers",
        "/api/metrics/cluster",
        "/api/metrics/cluster?limit=1",
    ] {
        let text = client.get(path).await.text;
        assert!(
            !text.contains(job) && !text.contains(NAME),
            "{path}: {text}"
        );
    }
    let followed = client
        .post("/api/calls", &json!({"follow": {job: 0}}))
        .await;
    assert_eq!(
        followed.json(),
        json!({"jobId": job, "end": {"status": "unknown"}})
    );
}

async fn first_metrics_event(client: &Client) -> (String, impl Sized + use<>) {
    let mut stream = client.events("/api/metrics/cluster?limit=50").await;
    (stream.next().await.unwrap().1.to_string(), stream)
}

#[tokio::test]
async fn job_is_absent_for_other_keys_while_it_runs_and_after_a_restart() {
    for restriction in [
        json!({}),
        json!({"private": true}),
        json!({"requires": {"group": "lab"}}),
    ] {
        let is_private = restriction != json!({});
        let server = TestServer::start().await;
        let (ada, ben) = (
            holder(&server, "ada", "submit").await,
            holder(&server, "ben", "submit").await,
        );
        let reader = holder(&server, "reader", "read").await;
        let mut worker = Worker::join(&server.url, &invite_to(&server.client, "lab").await).await;
        let upload = async |client: &Client| {
            client
                .send("POST", "/api/files", &[], b"input".to_vec())
                .await
        };
        let input = upload(&ada).await.json();
        let dataset = ada
            .send("POST", "/api/datasets?format=ndjson", &[], b"1".to_vec())
            .await
            .json();
        let over_items = json!({"code": "return 1", "items": dataset["dataset"]});
        let mut body: Value = restriction;
        (body["code"], body["name"]) = ("return 1".into(), NAME.into());
        (body["items"], body["files"]) = (dataset["dataset"].clone(), json!({"in": input["hash"]}));
        let job = ada.submit("/api/jobs/run", &body).await;
        let assigned = worker.assigned().await;

        // The first feeds stay open, so a later key would join one if it could.
        let (for_admin, admin_feed) = first_metrics_event(&server.client).await;
        let (for_owner, owner_feed) = first_metrics_event(&ada).await;
        assert!(for_admin.contains(NAME) && for_owner.contains(NAME));
        let (for_reader, reader_feed) = first_metrics_event(&reader).await;
        assert_eq!(for_reader.contains(&job), !is_private);
        assert!(!first_metrics_event(&ben).await.0.contains(&job));
        assert!(ada.get("/api/workers").await.text.contains(&job));
        assert_hidden(&ben, &job).await;
        let of_reader = if is_private { 404 } else { 200 };
        assert_eq!(
            reader.get(&format!("/api/jobs/{job}")).await.status,
            of_reader
        );
        assert!(
            ben.post("/api/jobs/run", &over_items)
                .await
                .error(400)
                .contains("was not found")
        );
        // Uploading the same bytes does not tell that they exist, or that a job uses them.
        assert_eq!(upload(&ben).await.status, 201);
        let row = &ben.get("/api/files").await.json()["files"][0];
        assert!(row["jobs"] == 0 && row["expiresAt"].is_string(), "{row}");

        let path = format!("/api/content/results/{job}?shard=0");
        let output = as_worker(&server, &credential(&worker, 1), "POST", &path, b"output")
            .await
            .json();
        worker
            .finish(&assigned, |_| {
                returned(&json!({"$file": output["hash"]}).to_string())
            })
            .await;
        worker.all_disposed(1).await;
        drop((worker, admin_feed, owner_feed, reader_feed));

        let server = TestServer::on(server.stop().await, &[]).await;
        let (ada, ben) = (ada.at(&server.url), ben.at(&server.url));
        assert_hidden(&ben, &job).await;
        let output = format!("/api/files/{}", output["hash"].as_str().unwrap());
        ben.get(&output).await.error(404);
        assert_eq!(reader.at(&server.url).get(&output).await.status, of_reader);
        for client in [&ada, &server.client] {
            assert_eq!(client.get(&output).await.text, "output");
            assert_eq!(
                client.job(&job).await["task"]["private"] == true,
                is_private
            );
            for path in ["/api/jobs", "/api/metrics/cluster"] {
                assert!(client.get(path).await.text.contains(&job), "{path}");
            }
        }
    }
}
