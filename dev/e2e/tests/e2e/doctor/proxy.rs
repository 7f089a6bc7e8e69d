//! A reverse proxy that breaks one thing.
//!
//! One request per connection and no keep-alive, which is enough for one server and one well-behaved client.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;

/// The first line and headers of a request or response.
#[derive(Debug, Clone)]
pub(super) struct Head {
    pub(super) first: String,
    pub(super) headers: Vec<(String, String)>,
}

impl Head {
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let named = |(known, _): &&(String, String)| known.eq_ignore_ascii_case(name);
        self.headers
            .iter()
            .find(named)
            .map(|(_, value)| value.as_str())
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.headers
            .retain(|(known, _)| !known.eq_ignore_ascii_case(name));
    }

    pub(super) fn set(&mut self, name: &str, value: &str) {
        self.remove(name);
        self.headers.push((name.into(), value.into()));
    }

    /// Appends to a comma-separated header, as proxies do.
    pub(super) fn append(&mut self, name: &str, value: &str) {
        let line = match self.get(name) {
            Some(before) => format!("{before}, {value}"),
            None => value.into(),
        };
        self.set(name, &line);
    }

    fn read(reader: &mut impl BufRead) -> Option<Self> {
        let mut lines = Vec::new();
        loop {
            let mut line = String::new();
            reader.read_line(&mut line).ok().filter(|read| *read > 0)?;
            match line.trim_end() {
                "" => break,
                line => lines.push(line.to_owned()),
            }
        }
        let mut lines = lines.into_iter();
        let first = lines.next()?;
        let pair = |line: String| {
            let (name, value) = line.split_once(':')?;
            Some((name.to_owned(), value.trim().to_owned()))
        };
        Some(Self {
            first,
            headers: lines.filter_map(pair).collect(),
        })
    }

    fn to_bytes(&self) -> Vec<u8> {
        let mut text = format!("{}\r\n", self.first);
        for (name, value) in &self.headers {
            text.push_str(&format!("{name}: {value}\r\n"));
        }
        text.push_str("\r\n");
        text.into_bytes()
    }
}

/// Modifies a request, or returns a raw response to send instead of forwarding it.
type RequestRule = dyn Fn(&mut Head) -> Option<String> + Send + Sync;

/// Modifies a response's head and body.
type ResponseRule = dyn Fn(&mut Head, &mut Vec<u8>) + Send + Sync;

/// The changes that the proxy makes to traffic.
#[derive(Clone)]
pub(super) struct Rules {
    pub(super) request: Arc<RequestRule>,
    pub(super) response: Arc<ResponseRule>,
    /// Whether WebSocket frames are relayed after an upgrade.
    pub(super) passes_frames: bool,
}

impl Rules {
    /// Returns rules that change nothing.
    pub(super) fn none() -> Self {
        Self {
            request: Arc::new(|_| None),
            response: Arc::new(|_, _| {}),
            passes_frames: true,
        }
    }

    /// Returns rules that modify requests.
    pub(super) fn of_requests(change: impl Fn(&mut Head) + Send + Sync + 'static) -> Self {
        let request = move |head: &mut Head| {
            change(head);
            None
        };
        Self {
            request: Arc::new(request),
            ..Self::none()
        }
    }

    /// Returns rules that respond to some paths without forwarding.
    pub(super) fn responding(
        response: impl Fn(&str) -> Option<String> + Send + Sync + 'static,
    ) -> Self {
        let request = move |head: &mut Head| response(head.first.split(' ').nth(1)?);
        Self {
            request: Arc::new(request),
            ..Self::none()
        }
    }

    /// Returns rules that modify responses.
    pub(super) fn of_responses(
        change: impl Fn(&mut Head, &mut Vec<u8>) + Send + Sync + 'static,
    ) -> Self {
        Self {
            response: Arc::new(change),
            ..Self::none()
        }
    }
}

/// Starts a proxy in front of the `http://` URL `upstream`, and returns its own URL with the same path. It runs until
/// the test process exits.
pub(super) fn start(upstream: &str, rules: Rules) -> std::io::Result<String> {
    let rest = upstream.trim_start_matches("http://");
    let (authority, path) = rest.split_once('/').map_or((rest, ""), |(a, p)| (a, p));
    let listener = TcpListener::bind(("127.0.0.1", 0))?;
    let port = listener.local_addr()?.port();
    let authority = authority.to_owned();
    std::thread::spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            let (authority, rules) = (authority.clone(), rules.clone());
            std::thread::spawn(move || pass(client, &authority, &rules));
        }
    });
    let slash = if path.is_empty() { "" } else { "/" };
    Ok(format!("http://127.0.0.1:{port}{slash}{path}"))
}

/// Proxies one connection. Returns `None` if either side disconnects.
fn pass(client: TcpStream, authority: &str, rules: &Rules) -> Option<()> {
    let mut from_client = BufReader::new(client.try_clone().ok()?);
    let mut client = client;
    let mut request = Head::read(&mut from_client)?;
    if let Some(response) = (rules.request)(&mut request) {
        return client.write_all(response.as_bytes()).ok();
    }
    if request.get("upgrade").is_none() {
        request.set("Connection", "close");
    }
    let mut server = TcpStream::connect(authority).ok()?;
    server.write_all(&request.to_bytes()).ok()?;
    let mut from_server = BufReader::new(server.try_clone().ok()?);
    let mut response = Head::read(&mut from_server)?;
    let is_upgraded = response.first.contains(" 101 ");
    if !is_upgraded && response.get("content-length").is_none() {
        // A streaming response, which ends when its connection closes.
        client.write_all(&response.to_bytes()).ok()?;
        splice(from_server, client);
        return Some(());
    }
    let mut body = Vec::new();
    if !is_upgraded {
        // Read by length, because the server keeps the connection open after a rejected handshake.
        let length = response.get("content-length")?.parse().ok()?;
        let mut rest = from_server.by_ref().take(length);
        rest.read_to_end(&mut body).ok()?;
    }
    (rules.response)(&mut response, &mut body);
    if !is_upgraded {
        response.set("Content-Length", &body.len().to_string());
        response.set("Connection", "close");
    }
    client.write_all(&response.to_bytes()).ok()?;
    client.write_all(&body).ok()?;
    if is_upgraded && rules.passes_frames {
        let back = client.try_clone().ok()?;
        std::thread::spawn(move || splice(from_server, back));
        splice(from_client, server);
    }
    Some(())
}

fn splice(mut from: impl Read, mut to: TcpStream) {
    // When either side disconnects, close the other.
    let _ = std::io::copy(&mut from, &mut to);
    let _ = to.shutdown(Shutdown::Both);
}
