//! Tests of API calls against a mock server.

use std::time::Duration;

use http_api::{Health, JobStatus};
use sdk::{CallError, Client, Host, Http, HttpOptions, Line, PollOptions};
use serde_json::{Value, json};

use crate::support::Server;

fn client(server: &Server) -> Client {
    Client::new(server.host.parse().unwrap(), "key")
}

fn poll(limit_ms: u64) -> PollOptions {
    PollOptions {
        limit: Duration::from_millis(limit_ms),
        pause: Duration::from_millis(5),
        listens_from: None,
    }
}

#[test]
fn response_is_parsed_as_the_requested_type() {
    let health = r#"{"ok":true,"now":"2026-01-01T00:00:00.000Z"}"#;
    let server = Server::responding(&[(200, health), (200, health), (200, "[1]"), (200, "{}")]);
    let http = Http::new(server.host.parse().unwrap(), &HttpOptions::default());
    let response = http.get("/health", &[]).unwrap();
    assert!(response.json::<Health>().unwrap().ok);
    let response = http.get("/health", &[]).unwrap();
    assert_eq!(response.json::<Value>().unwrap()["ok"], json!(true));
    let client = client(&server);
    assert_eq!(client.get::<Value>("/api/workers").unwrap(), json!([1]));
    let other = client.workers().unwrap_err();
    assert!(
        matches!(other, CallError::InvalidResponse { .. }),
        "{other:?}"
    );
}

#[test]
fn rejection_has_the_servers_message_and_status() {
    let server = Server::responding(&[(404, r#"{"error":"Job not found."}"#), (404, "<html>")]);
    let client = client(&server);
    let rejected = client.job("x").unwrap_err();
    assert_eq!(rejected.to_string(), "Job not found.");
    let CallError::Rejected { status, .. } = rejected else {
        panic!("{rejected:?}");
    };
    assert_eq!(status, 404);
    let invalid_response = client.job("x").unwrap_err().to_string();
    let message = format!(
        "{} answered with status 404 Not Found, but not",
        server.host
    );
    assert!(invalid_response.starts_with(&message), "{invalid_response}");
}

#[test]
fn watch_survives_temporary_server_errors() {
    let server = Server::responding(&[
        (200, r#"{"status":"running"}"#),
        (502, "<html>"),
        (503, r#"{"error":"Too busy."}"#),
        (200, r#"{"status":"done"}"#),
    ]);
    let mut missed = Vec::new();
    let ended = client(&server).watch("j", poll(10_000), |state: Result<&Value, &CallError>| {
        missed.extend(state.err().map(ToString::to_string));
        let status = state.ok().map(|state| state["status"].clone());
        let status = status.and_then(|status| serde_json::from_value(status).ok());
        Ok::<_, CallError>(status.is_some_and(JobStatus::is_final))
    });
    assert_eq!(ended.unwrap().unwrap(), json!({"status": "done"}));
    assert_eq!((missed.len(), missed[1].as_str()), (2, "Too busy."));
}

#[test]
fn watch_streams_changes_and_then_fetches_the_result() {
    let events = "event: snapshot\ndata: {\"status\":\"running\"}\n\nevent: change\ndata: {\"status\":\"done\"}\n\n";
    let server = Server::responding(&[
        (200, r#"{"status":"queued","result":null}"#),
        (200, events),
        (200, r#"{"status":"done","result":7}"#),
    ]);
    let poll = PollOptions {
        listens_from: Some(Duration::ZERO),
        ..poll(10_000)
    };
    let mut seen = Vec::new();
    let ended = client(&server).watch("j", poll, |state: Result<&Value, &CallError>| {
        let status = state.unwrap()["status"].clone();
        seen.push(status.clone());
        Ok::<_, CallError>(status == "done")
    });
    assert_eq!(ended.unwrap().unwrap()["result"], 7);
    assert_eq!(seen, ["queued", "running", "done", "done"]);
    assert!(server.requests()[1].starts_with("GET /api/jobs/j/stream HTTP/1.1"));
}

#[test]
fn following_results_resumes_across_connections() {
    let server = Server::responding(&[
        (200, "{\"index\":3,\"value\":1.0}\n\n{\"index\":4,\"va"),
        (502, "<html>"),
        (200, "{\"index\":4,\"value\":null}\n"),
        (
            200,
            "{\"end\":{\"status\":\"done\",\"items\":5,\"failed\":0}}\n",
        ),
        (200, "<html>\n"),
    ]);
    let client = client(&server);
    let (mut received, mut missed) = (String::new(), 0);
    let mut follow = || {
        client.follow_results(
            "j",
            3,
            poll(10_000),
            |line: Result<Line<'_>, &CallError>| {
                match line {
                    Ok(line) => received += std::str::from_utf8(line.text).unwrap(),
                    Err(_) => missed += 1,
                }
                Ok::<_, CallError>(())
            },
        )
    };
    assert_eq!(follow().unwrap().items, 5);
    assert!(matches!(follow(), Err(CallError::InvalidResponse { .. })));
    assert_eq!(
        received,
        "{\"index\":3,\"value\":1.0}\n{\"index\":4,\"value\":null}\n"
    );
    assert_eq!(missed, 1);
    let requests = server.requests();
    for (request, from) in requests.iter().zip([3, 4, 4, 5]) {
        let line = format!("GET /api/jobs/j/results?follow=1&from={from} HTTP/1.1");
        assert!(request.starts_with(&line), "{request}");
    }
}

#[test]
fn watch_survives_an_error_on_the_first_poll() {
    let server = Server::responding(&[
        (503, r#"{"error":"Too busy."}"#),
        (200, r#"{"status":"done"}"#),
    ]);
    let mut missed = 0;
    let on_state = |state: Result<&Value, &CallError>| {
        missed += u32::from(state.is_err());
        Ok::<_, CallError>(state.is_ok())
    };
    let ended = client(&server).watch("j", poll(10_000), on_state);
    assert_eq!(ended.unwrap().unwrap(), json!({"status": "done"}));
    assert_eq!(missed, 1);
}

#[test]
fn fixed_address_overrides_name_resolution() {
    let server = Server::responding(&[(302, "{}")]);
    let options = HttpOptions {
        address: Some(
            server
                .host
                .strip_prefix("http://")
                .unwrap()
                .parse()
                .unwrap(),
        ),
        follows_redirects: false,
        ..HttpOptions::default()
    };
    let public: Host = "http://cluster.invalid/base".parse().unwrap();
    let response = Http::new(public, &options).get("/readyz", &[]).unwrap();
    assert_eq!(response.status, 302);
    assert!(server.requests()[0].starts_with("GET /base/readyz HTTP/1.1"));
}
