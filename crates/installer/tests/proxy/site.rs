//! Test fixture: a domain's site as visitors see it, including the server's path.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use crate::files;
use crate::upstream::Upstream;

pub(crate) const DOMAIN: &str = "grid.example";
pub(crate) const PAGE: &str = "the shop is open\n";
pub(crate) const CERTIFICATE: &str = "/etc/ssl/grid.pem";
pub(crate) const KEY: &str = "/etc/ssl/grid.key";

const TIMEOUT: Duration = Duration::from_secs(20);

/// A site on this machine.
#[derive(Clone)]
pub(crate) struct Site {
    address: SocketAddr,
    tls: Option<Arc<ClientConfig>>,
    /// The client address that the web server sees.
    visitor: &'static str,
    /// The `Host` header that visitors send.
    name: &'static str,
}

pub(crate) struct Response {
    pub(crate) status: u16,
    /// Status line and headers in lower case.
    pub(crate) head: String,
    pub(crate) body: String,
}

trait Stream: Read + Write + Send {}
impl<T: Read + Write + Send> Stream for T {}

impl Site {
    pub(crate) fn plain(address: SocketAddr) -> Self {
        Self {
            address,
            tls: None,
            visitor: "127.0.0.1",
            name: DOMAIN,
        }
    }

    /// Returns an HTTPS site, and writes a self-signed certificate for it.
    pub(crate) fn with_tls() -> Self {
        let made = rcgen::generate_simple_self_signed([DOMAIN.to_owned()]).unwrap();
        files::write(CERTIFICATE, &made.cert.pem());
        files::write(KEY, &made.signing_key.serialize_pem());
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).unwrap();
        let provider = sdk::crypto_provider();
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        Self {
            address: (Ipv4Addr::LOCALHOST, 443).into(),
            tls: Some(Arc::new(config)),
            visitor: "127.0.0.1",
            name: DOMAIN,
        }
    }

    pub(crate) fn seen_as(self, visitor: &'static str) -> Self {
        Self { visitor, ..self }
    }

    pub(crate) fn called(self, name: &'static str) -> Self {
        Self { name, ..self }
    }

    fn connect(&self) -> std::io::Result<Box<dyn Stream>> {
        let stream = TcpStream::connect(self.address)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let Some(config) = &self.tls else {
            return Ok(Box::new(stream));
        };
        let name = ServerName::try_from(DOMAIN).unwrap();
        let connection = ClientConnection::new(Arc::clone(config), name).unwrap();
        Ok(Box::new(StreamOwned::new(connection, stream)))
    }

    /// Sends a request and reads the head of the response.
    fn open(&self, request: &str) -> std::io::Result<(String, BufReader<Box<dyn Stream>>)> {
        let mut stream = self.connect()?;
        stream.write_all(request.as_bytes())?;
        let mut stream = BufReader::new(stream);
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head)? > 0 {}
        Ok((head.to_ascii_lowercase(), stream))
    }

    /// Sends a request. Each line in `headers` must end with CRLF.
    fn send(
        &self,
        method: &str,
        path: &str,
        headers: &str,
        body: &str,
    ) -> std::io::Result<Response> {
        let (name, length) = (self.name, body.len());
        let request = format!(
            "{method} {path} HTTP/1.1\r\nhost: {name}\r\nconnection: close\r\ncontent-length: {length}\r\n\
             {headers}\r\n{body}"
        );
        let (head, mut stream) = self.open(&request)?;
        let length = head
            .lines()
            .find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
        stream.read_exact(&mut body)?;
        let status = head
            .split(' ')
            .nth(1)
            .and_then(|status| status.parse().ok());
        Ok(Response {
            status: status.unwrap_or_default(),
            head,
            body: String::from_utf8(body).unwrap(),
        })
    }

    pub(crate) fn get(&self, path: &str) -> Response {
        self.send("GET", path, "", "").unwrap()
    }

    /// Polls a path until the response is as expected, because web servers reload asynchronously.
    pub(crate) fn wait_for(&self, path: &str, is_expected: impl Fn(&Response) -> bool) {
        let start = Instant::now();
        loop {
            let response = self.send("GET", path, "", "");
            if response.as_ref().is_ok_and(&is_expected) {
                return;
            }
            assert!(
                start.elapsed() < TIMEOUT,
                "{path}: {:?}",
                response.map(|it| it.head)
            );
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// Requests the home page continuously until the visit ends. With `can_cut`, a failed request is retried once, as
    /// browsers do: a Caddy reload may drop connections that it has not accepted yet.
    pub(crate) fn visit(&self, can_cut: bool) -> Visit {
        let site = self.clone();
        site.wait_for("/", |response| response.body == PAGE);
        let is_over = Arc::new(AtomicBool::new(false));
        let ended = Arc::clone(&is_over);
        let thread = thread::spawn(move || {
            let mut count = 0;
            while !ended.load(Ordering::Relaxed) {
                let response = match site.send("GET", "/", "", "") {
                    Err(_) if can_cut => site.get("/"),
                    response => response.unwrap(),
                };
                assert_eq!((response.status, &*response.body), (200, PAGE));
                count += 1;
            }
            count
        });
        Visit { is_over, thread }
    }

    /// Asserts that the proxy forwards requests, responses, events and WebSockets intact.
    pub(crate) fn check_proxying(&self, upstream: &Upstream) {
        self.wait_for("/cluster/", |response| {
            response.head.contains("-policy: ours")
        });
        self.check_request();
        self.check_responses();
        self.check_events(upstream);
        self.check_socket();
    }

    fn check_request(&self) {
        let spoofed = "x-forwarded-for: 203.0.113.7\r\nx-forwarded-host: evil\r\nx-forwarded-proto: gopher\r\n";
        let path = "/cluster/a%2Fb?invite=SECRET&c=%20";
        let seen = self.send("GET", path, spoofed, "").unwrap().body;
        let seen = seen.to_ascii_lowercase();
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        assert!(
            seen.starts_with(&format!("get {} http/1.1\r\n", path.to_ascii_lowercase())),
            "{seen}"
        );
        for (name, value) in [
            ("x-forwarded-for", self.visitor),
            ("x-forwarded-host", DOMAIN),
            ("x-forwarded-proto", scheme),
            ("host", DOMAIN),
        ] {
            let lines = seen.lines().filter_map(|line| line.split_once(": "));
            let values: Vec<&str> = lines
                .filter(|line| line.0 == name)
                .map(|line| line.1)
                .collect();
            assert_eq!(values, [value], "{name}: {seen}");
        }
        let large = self
            .send("POST", "/cluster/", "", &"x".repeat(3 << 20))
            .unwrap();
        assert!(
            large.body.ends_with(&format!("{} bytes", 3 << 20)),
            "{}",
            large.head
        );
    }

    fn check_responses(&self) {
        for (path, status) in [("/cluster/style.css", 200), ("/cluster/busy", 503)] {
            let response = self.get(path);
            assert_eq!(response.status, status, "{path}");
            assert!(
                response.body.ends_with("0 bytes"),
                "{path}: {}",
                response.body
            );
            // A policy of the site's would forbid workers what they need.
            let policies = response
                .head
                .lines()
                .filter_map(|line| line.strip_prefix("content-security-policy: "));
            let policies: Vec<&str> = policies
                .filter(|policy| !policy.trim().is_empty())
                .collect();
            assert_eq!(policies, ["ours"], "{path}");
            // Nor may it say how long they are kept.
            assert!(
                !response.head.contains("max-age"),
                "{path}: {}",
                response.head
            );
        }
        let root = self.get("/cluster");
        let is_redirected = root.status == 301 && root.head.contains("/cluster/\r\n");
        assert!(
            is_redirected || root.body.starts_with("GET /cluster HTTP"),
            "{}",
            root.head
        );
        assert!(!self.get("/clusters").head.contains("ours"));
    }

    /// An event arrives before the next one is sent.
    fn check_events(&self, upstream: &Upstream) {
        let request = format!("GET /cluster/events HTTP/1.1\r\nhost: {DOMAIN}\r\n\r\n");
        let (head, stream) = self.open(&request).unwrap();
        assert!(head.contains("200 ok"), "{head}");
        let mut lines = stream.lines().map(Result::unwrap);
        for _ in 0..2 {
            assert!(lines.any(|line| line == "data: event"));
            upstream.next_event.send(()).unwrap();
        }
    }

    fn check_socket(&self) {
        let request = format!(
            "GET /cluster/socket HTTP/1.1\r\nhost: {DOMAIN}\r\nconnection: Upgrade\r\nupgrade: websocket\r\n\r\n"
        );
        let (head, mut stream) = self.open(&request).unwrap();
        assert!(head.starts_with("http/1.1 101"), "{head}");
        for text in [b"ping", b"pong"] {
            stream.get_mut().write_all(text).unwrap();
            let mut back = [0; 4];
            stream.read_exact(&mut back).unwrap();
            assert_eq!(&back, text);
        }
    }
}

/// Visitors who must never meet anything but the site.
pub(crate) struct Visit {
    is_over: Arc<AtomicBool>,
    thread: JoinHandle<usize>,
}

impl Visit {
    pub(crate) fn end(self) {
        self.is_over.store(true, Ordering::Relaxed);
        let count = self.thread.join().expect("the site stayed available");
        assert!(count > 0);
    }
}
