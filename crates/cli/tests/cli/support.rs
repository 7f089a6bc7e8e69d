//! A scripted server.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc;

use http_api::API_REVISION;
use serde_json::{Value, json};

/// Returns the public configuration of a server with this build's API revision, and limits that no test reaches.
pub(crate) fn public_config() -> Value {
    json!({
        "apiRevision": API_REVISION, "maxFileBytes": u64::MAX, "maxStorageBytes": u64::MAX,
        "customJobLimits": {
            "maxCodeBytes": u32::MAX, "maxArgsBytes": u32::MAX, "maxResultBytes": u32::MAX,
            "minTimeoutMs": 0, "maxTimeoutMs": 0, "defaultTimeoutMs": 0,
        },
    })
}

/// A mock server that sends scripted responses in order, one per request, and records the requests. The check of its API
/// revision is outside the script.
pub(crate) struct Server {
    pub(crate) host: String,
    pub(crate) requests: mpsc::Receiver<String>,
}

impl Server {
    pub(crate) fn responding(responses: &[(u16, &str)]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let host = format!("http://{}", listener.local_addr().unwrap());
        let (sender, requests) = mpsc::channel();
        let responses: Vec<(u16, String)> = responses
            .iter()
            .map(|(status, body)| (*status, (*body).to_owned()))
            .collect();
        std::thread::spawn(move || {
            let mut responses = responses.into_iter();
            while responses.len() > 0 {
                let (stream, _) = listener.accept().unwrap();
                let mut reader = BufReader::new(stream);
                let request = read_request(&mut reader);
                let (status, body) = if request.contains("/api/public-config HTTP/") {
                    (200, public_config().to_string())
                } else {
                    sender.send(request).unwrap();
                    responses.next().unwrap()
                };
                write!(
                    reader.get_mut(),
                    "HTTP/1.1 {status} X\r\ncontent-type: application/json\r\n\
                     content-length: {}\r\nconnection: close\r\n\r\n{body}",
                    body.len()
                )
                .unwrap();
            }
        });
        Self { host, requests }
    }

    pub(crate) fn requests(&self) -> Vec<String> {
        self.requests.try_iter().collect()
    }
}

/// Reads a request, and returns its request line, Authorization header and body, joined by ` | `.
fn read_request(reader: &mut impl BufRead) -> String {
    let mut kept = Vec::new();
    let mut length = 0;
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).unwrap();
        let line = line.trim_end();
        if line.is_empty() {
            break;
        }
        let lower = line.to_lowercase();
        if let Some(text) = lower.strip_prefix("content-length: ") {
            length = text.parse().unwrap();
        }
        if kept.is_empty() || lower.starts_with("authorization") {
            kept.push(line.to_owned());
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).unwrap();
    kept.push(String::from_utf8(body).unwrap());
    kept.join(" | ")
}
