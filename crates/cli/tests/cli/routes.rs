//! A mock server whose responses come from a function.

#![allow(dead_code, reason = "each test needs a part of it")]

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use crate::support::public_config;

#[derive(Debug, Clone)]
pub(crate) struct Request {
    /// Method, path and query.
    pub(crate) line: String,
    /// The values of `Authorization` and `X-Client-Token`, in lower case like `line`.
    pub(crate) authorization: String,
    pub(crate) client_token: String,
    /// The start of a `Range` header.
    pub(crate) range_start: Option<usize>,
    pub(crate) body: Vec<u8>,
}

pub(crate) enum Reply {
    Json(u16, String),
    /// A redirect.
    Moved(u16, String),
    /// An error status, with `Retry-After` in seconds.
    Later(u16, u64),
    /// Closes the connection without a response.
    Cut,
    /// A 200 response that is cut off after this part of its body.
    Broken(String),
}

pub(crate) struct Routes {
    pub(crate) host: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Routes {
    /// Starts a server that responds to the check of its API revision by itself, and does not record that request.
    pub(crate) fn new(response: impl Fn(&Request) -> Reply + Send + Sync + 'static) -> Self {
        Self::start(Some(public_config().to_string()), response)
    }

    /// Starts a server that passes every request to `response`.
    pub(crate) fn bare(response: impl Fn(&Request) -> Reply + Send + Sync + 'static) -> Self {
        Self::start(None, response)
    }

    fn start(
        config: Option<String>,
        response: impl Fn(&Request) -> Reply + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let host = format!("http://{}", listener.local_addr().unwrap());
        let requests = Arc::new(Mutex::new(Vec::new()));
        let (response, seen) = (Arc::new(response), Arc::clone(&requests));
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let (response, seen) = (Arc::clone(&response), Arc::clone(&seen));
                let config = config.clone();
                std::thread::spawn(move || {
                    let mut stream = BufReader::new(stream.unwrap());
                    let request = read(&mut stream);
                    if let Some(config) =
                        config.filter(|_| request.line == "get /api/public-config")
                    {
                        return write(stream.into_inner(), Reply::Json(200, config));
                    }
                    seen.lock().unwrap().push(request.clone());
                    write(stream.into_inner(), response(&request));
                });
            }
        });
        Self { host, requests }
    }

    /// Returns the requests whose request line starts with `line`.
    pub(crate) fn requests(&self, line: &str) -> Vec<Request> {
        let requests = self.requests.lock().unwrap();
        let those = requests
            .iter()
            .filter(|request| request.line.starts_with(line));
        those.cloned().collect()
    }
}

fn read(stream: &mut impl BufRead) -> Request {
    let (mut line, mut length) = (String::new(), 0);
    let (mut authorization, mut client_token) = (String::new(), String::new());
    let mut range_start = None;
    loop {
        let mut header = String::new();
        stream.read_line(&mut header).unwrap();
        let header = header.trim_end().to_lowercase();
        if header.is_empty() {
            break;
        }
        if line.is_empty() {
            line = header.trim_end_matches(" http/1.1").to_owned();
        } else if let Some(text) = header.strip_prefix("content-length: ") {
            length = text.parse().unwrap();
        } else if let Some(text) = header.strip_prefix("range: bytes=") {
            range_start = text.trim_end_matches('-').parse().ok();
        } else if let Some(text) = header.strip_prefix("authorization: ") {
            text.clone_into(&mut authorization);
        } else if let Some(text) = header.strip_prefix("x-client-token: ") {
            text.clone_into(&mut client_token);
        }
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).unwrap();
    Request {
        line,
        authorization,
        client_token,
        range_start,
        body,
    }
}

/// Writes the response. Errors are ignored, since the client may have disconnected.
fn write(mut stream: TcpStream, reply: Reply) {
    let _ = match reply {
        Reply::Json(status, body) => write!(
            stream,
            "HTTP/1.1 {status} X\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\
             connection: close\r\n\r\n{body}",
            body.len()
        ),
        Reply::Moved(status, to) => write!(
            stream,
            "HTTP/1.1 {status} X\r\nlocation: {to}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
        ),
        Reply::Later(status, seconds) => write!(
            stream,
            "HTTP/1.1 {status} X\r\nretry-after: {seconds}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
        ),
        Reply::Cut => Ok(()),
        Reply::Broken(body) => write!(
            stream,
            "HTTP/1.1 200 X\r\ntransfer-encoding: chunked\r\nconnection: close\r\n\r\n{:x}\r\n{body}\r\n",
            body.len()
        ),
    };
}
