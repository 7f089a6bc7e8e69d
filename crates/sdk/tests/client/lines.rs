//! Tests of connections that are cut, stalled or refused for a while.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use sdk::{CallError, Client, Http, HttpOptions, Line, PollOptions};
use serde_json::Value;

use crate::routes::{Reply, Request, Routes};

fn client(host: &str) -> Client {
    Client::new(host.parse().unwrap(), "key")
}

fn poll(listens: bool) -> PollOptions {
    PollOptions {
        limit: Duration::from_secs(60),
        pause: Duration::from_millis(20),
        listens_from: listens.then_some(Duration::ZERO),
    }
}

/// Starts a mock server whose response depends on the number of earlier requests.
fn by_request_number(response: impl Fn(usize) -> Reply + Send + Sync + 'static) -> Routes {
    let number = AtomicUsize::new(0);
    Routes::new(move |_| response(number.fetch_add(1, Ordering::Relaxed)))
}

#[test]
fn a_cut_connection_and_a_proxy_that_restarts_do_not_end_a_wait() {
    let server = by_request_number(|number| match number {
        0 => Reply::Cut,
        1 => Reply::Later(502, 0),
        2 => Reply::Later(522, 0),
        _ => Reply::Json(200, r#"{"status":"done"}"#.into()),
    });
    let on_state = |state: Result<&Value, &CallError>| Ok::<_, CallError>(state.is_ok());
    let ended = client(&server.host).watch("j", poll(false), on_state);
    assert_eq!(ended.unwrap().unwrap()["status"], "done");
}

#[test]
fn rate_limited_call_waits_for_retry_after() {
    let server = by_request_number(|number| match number {
        0 => Reply::Later(429, 1),
        _ => Reply::Json(201, r#"{"jobId":"j"}"#.into()),
    });
    let start = Instant::now();
    let added = client(&server.host).add(1, 2).unwrap();
    assert_eq!(added.job_id, "j");
    assert!(start.elapsed() >= Duration::from_secs(1));
    assert_eq!(server.requests("").len(), 2);
}

#[test]
fn timeout_applies_to_inactivity_not_total_time() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let host = format!("http://{}", listener.local_addr().unwrap());
    let served = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let _ = stream.read(&mut [0; 4096]).unwrap();
        stream
            .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 8\r\nconnection: close\r\n\r\n")
            .unwrap();
        for _ in 0..8 {
            std::thread::sleep(Duration::from_millis(200));
            stream.write_all(b"1").unwrap();
        }
        // The second connection gets no response, and stays open until the client has given up.
        listener.accept().unwrap()
    });
    let options = HttpOptions {
        limit: Duration::from_millis(800),
        ..HttpOptions::default()
    };
    let http = Http::new(host.parse().unwrap(), &options);
    assert_eq!(http.get("/", &[]).unwrap().body, b"11111111");
    let error = http.get("/", &[]).unwrap_err();
    assert!(
        format!("{error:?}").to_lowercase().contains("time"),
        "{error:?}"
    );
    served.join().unwrap();
}

/// Mocks a server behind a proxy that buffers whole responses, so that streams never arrive.
fn behind_buffering_proxy(states: &'static [&'static str]) -> Routes {
    let polls = AtomicUsize::new(0);
    Routes::new(move |request: &Request| {
        if request.line.ends_with("/stream") || request.line.contains("follow=1") {
            loop {
                std::thread::park();
            }
        }
        let index = polls.fetch_add(1, Ordering::Relaxed);
        Reply::Json(200, states[index.min(states.len() - 1)].into())
    })
}

#[test]
fn buffered_event_stream_falls_back_to_polling() {
    const STATES: &[&str] = &[
        r#"{"status":"queued"}"#,
        r#"{"status":"running"}"#,
        r#"{"status":"running"}"#,
        r#"{"status":"done"}"#,
    ];
    let server = behind_buffering_proxy(STATES);
    let on_state = |state: Result<&Value, &CallError>| {
        Ok::<_, CallError>(state.is_ok_and(|state| state["status"] == "done"))
    };
    let ended = client(&server.host).watch("j", poll(true), on_state);
    assert_eq!(ended.unwrap().unwrap()["status"], "done");
    assert_eq!(server.requests("get /api/jobs/j/stream").len(), 1);
}

#[test]
fn buffered_results_stream_falls_back_to_polling() {
    let polls = AtomicUsize::new(0);
    let server = Routes::new(move |request: &Request| {
        let line = request.line.as_str();
        let has_ended = polls.load(Ordering::Relaxed) > 2;
        if line == "get /api/jobs/j" {
            polls.fetch_add(1, Ordering::Relaxed);
            let status = if has_ended { "done" } else { "running" };
            return Reply::Json(200, format!(r#"{{"status":"{status}"}}"#));
        }
        if line.contains("follow=1") && !has_ended {
            std::thread::sleep(Duration::from_secs(60));
            return Reply::Cut;
        }
        let from: u64 = line.rsplit('=').next().unwrap().parse().unwrap();
        let all = match has_ended {
            // Result 1 has not finished yet.
            false => vec![0, 2],
            true => vec![0, 1, 2],
        };
        let lines = all.into_iter().filter(|index| *index >= from);
        let lines: String = lines
            .map(|index| format!("{{\"index\":{index},\"value\":1}}\n"))
            .collect();
        let end = r#"{"end":{"status":"done","items":3,"failed":0}}"#;
        Reply::Json(
            200,
            if has_ended {
                format!("{lines}{end}\n")
            } else {
                lines
            },
        )
    });
    let mut received = Vec::new();
    let take = |line: Result<Line<'_>, &CallError>| {
        received.extend(line.ok().and_then(|line| line.result.index));
        Ok::<_, CallError>(())
    };
    let end = client(&server.host).follow_results("j", 0, poll(false), take);
    assert_eq!(end.unwrap().items, 3);
    assert_eq!(received, [0, 1, 2]);
}

#[test]
fn unreadable_line_fails_only_its_item() {
    let lines = [
        r#"{"index":0,"value":[1,}"#,
        r#"{"index":1,"value":2}"#,
        r#"{"end":{"status":"done","items":2,"failed":0}}"#,
    ];
    let server = Routes::new(move |_| Reply::Json(200, lines.join("\n") + "\n"));
    let mut errors = Vec::new();
    let take = |line: Result<Line<'_>, &CallError>| {
        errors.push(line.unwrap().result.error.map(|error| error.kind));
        Ok::<_, CallError>(())
    };
    let end = client(&server.host).follow_results("j", 0, poll(false), take);
    assert_eq!(end.unwrap().items, 2);
    assert_eq!(errors, [Some("InvalidResult".to_owned()), None]);
}

#[test]
fn result_stream_that_keeps_breaking_is_reported() {
    let server = Routes::new(|request| match request.line.contains("/results") {
        true => Reply::Broken("{".into()),
        false => Reply::Json(200, r#"{"status":"done"}"#.into()),
    });
    let take = |line: Result<Line<'_>, &CallError>| {
        Err(Box::<dyn std::error::Error>::from(
            line.unwrap_err().to_string(),
        ))
    };
    let end = client(&server.host).follow_results("j", 0, poll(false), take);
    assert!(end.unwrap_err().to_string().contains("end of file"));
}

#[test]
fn upload_of_an_unreadable_file_is_not_retried() {
    let host = Routes::new(|_| Reply::Cut).host;
    let directory = std::fs::File::open(env!("CARGO_MANIFEST_DIR")).unwrap();
    let digest = sdk::FileDigest::of(&b"content"[..]).unwrap();
    let error = client(&host).store(digest, directory).unwrap_err();
    assert!(!error.is_transient(), "{error}");
}

#[test]
fn rejection_of_a_large_json_body_is_read() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let host = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let _ = stream.read(&mut [0; 4096]).unwrap();
        let response = b"HTTP/1.1 413 X\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
        stream.write_all(response).unwrap();
    });
    let body = Some(vec![b' '; 32 << 20]);
    let response = client(&host).ask("POST".parse().unwrap(), "/api/jobs/run", body);
    assert_eq!(response.unwrap().status, 413);
}
