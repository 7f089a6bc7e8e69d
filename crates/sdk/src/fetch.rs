//! Downloads from hosts other than a Cluster server, such as a package CDN or a model hub.
//!
//! They use the environment's proxy and the same CAs as API calls, follow redirects, retry, and resume.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::net::IpAddr;
use std::thread;
use std::time::{Duration, Instant};

use ureq::Body;
use ureq::http::{Response, StatusCode};

use crate::endpoint::{Endpoint, HttpOptions, origin_of, resolved};
use crate::error::tls_error;
use crate::host::Host;

const MAX_REDIRECTS: usize = 5;
/// The backoff after each failed attempt but the last. An attempt that gets further than all before it does not count.
const BACKOFF: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(2)];
const MAX_ATTEMPTS: usize = 20;
const CHUNK_BYTES: usize = 256 << 10;

/// A download and its limits.
#[derive(Debug, Clone, Copy)]
pub struct Fetch<'a> {
    pub url: &'a str,
    pub max_bytes: u64,
    /// Timeout for the response head, and for each read of the body.
    pub silence: Duration,
    /// Timeout for all attempts together.
    pub limit: Duration,
    /// A host that asks for a longer pause is not tried again.
    pub max_pause: Duration,
}

#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// `peer` is the host that responded, after redirects, and its proxy.
    #[error("{peer} answered with HTTP status {status}{}", asked_pause(*pause))]
    Status {
        peer: String,
        status: StatusCode,
        pause: Option<Duration>,
    },
    #[error("no response from {peer} ({cause})")]
    Unreachable { peer: String, cause: ureq::Error },
    #[error("the transfer broke off ({0})")]
    BrokenOff(io::Error),
    #[error("it redirects more than {MAX_REDIRECTS} times")]
    RedirectLoop,
    #[error("it redirects to {0:.200}, which is not allowed")]
    Redirect(String),
    #[error("it is not a web address")]
    NoAddress,
    #[error("the file exceeds {0} bytes")]
    TooLarge(u64),
    #[error("the file cannot be written ({0})")]
    Disk(#[from] io::Error),
}

fn asked_pause(pause: Option<Duration>) -> String {
    pause.map_or_else(String::new, |it| {
        format!(", and asks to wait {} s", it.as_secs())
    })
}

impl FetchError {
    /// Returns the pause that the host asks for, or zero; `None` if another attempt would fail too.
    fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Status { status, pause, .. } => {
                let is_transient = status.is_server_error() || matches!(status.as_u16(), 408 | 429);
                is_transient.then(|| pause.unwrap_or_default())
            }
            Self::Unreachable { cause, .. } => tls_error(cause).is_none().then_some(Duration::ZERO),
            Self::BrokenOff(_) => Some(Duration::ZERO),
            Self::RedirectLoop
            | Self::Redirect(_)
            | Self::NoAddress
            | Self::TooLarge(_)
            | Self::Disk(_) => None,
        }
    }
}

/// The identity of a file's content. A download resumes only while it stays the same.
struct Version {
    etag: Option<String>,
    bytes: u64,
}

impl Fetch<'_> {
    /// Writes the response body into the empty `file`, and rewinds it. `on_retry` gets each error that is retried, and
    /// the pause before that.
    pub fn save(
        &self,
        file: &mut File,
        mut on_retry: impl FnMut(&FetchError, Duration),
    ) -> Result<(), FetchError> {
        let deadline = Instant::now() + self.limit;
        let (mut version, mut furthest) = (None, 0);
        let (mut backoff, mut attempts) = (BACKOFF.iter(), 0);
        while let Err(error) = self.attempt(file, &mut version, deadline) {
            attempts += 1;
            let reached = file.stream_position()?;
            if reached > furthest {
                (furthest, backoff) = (reached, BACKOFF.iter());
            }
            let pause = error.retry_after().zip(backoff.next());
            let pause = pause.map(|(asked, own)| asked.max(*own));
            let is_in_time =
                |it: &Duration| *it <= self.max_pause && Instant::now() + *it < deadline;
            let Some(pause) = pause.filter(|it| attempts < MAX_ATTEMPTS && is_in_time(it)) else {
                return Err(error);
            };
            on_retry(&error, pause);
            thread::sleep(pause);
        }
        Ok(file.rewind()?)
    }

    fn attempt(
        &self,
        file: &mut File,
        version: &mut Option<Version>,
        deadline: Instant,
    ) -> Result<(), FetchError> {
        let mut length = file.stream_position()?;
        let known = version
            .as_ref()
            .filter(|it| 0 < length && length < it.bytes);
        let mut response = self.open(known.map(|_| length), deadline)?;
        let etag = |it: &Response<Body>| header(it, "etag").map(str::to_owned);
        let is_rest = known.is_some_and(|it| {
            let rest = format!("bytes {length}-{}/{}", it.bytes - 1, it.bytes);
            header(&response, "content-range") == Some(&rest) && etag(&response) == it.etag
        });
        if !is_rest {
            if response.status() == StatusCode::PARTIAL_CONTENT {
                response = self.open(None, deadline)?;
            }
            file.set_len(0)?;
            file.rewind()?;
            length = 0;
            // Offsets into a compressed response are not those of the file.
            let is_plain = header(&response, "content-encoding").is_none();
            let bytes = response.body().content_length().filter(|_| is_plain);
            let etag = etag(&response);
            *version = bytes.map(|bytes| Version { etag, bytes });
        }
        let too_large = FetchError::TooLarge(self.max_bytes);
        if version.as_ref().is_some_and(|it| it.bytes > self.max_bytes) {
            return Err(too_large);
        }
        let (mut body, mut chunk) = (response.into_body().into_reader(), vec![0; CHUNK_BYTES]);
        loop {
            let read = body.read(&mut chunk).map_err(FetchError::BrokenOff)?;
            if read == 0 {
                return Ok(());
            }
            length += read as u64;
            if length > self.max_bytes {
                return Err(too_large);
            }
            file.write_all(&chunk[..read])?;
        }
    }

    /// Returns the response after redirects: the whole file, or a part if `from` is given.
    fn open(&self, from: Option<u64>, deadline: Instant) -> Result<Response<Body>, FetchError> {
        let options = HttpOptions {
            limit: self.silence,
            ..HttpOptions::default()
        };
        let mut url = self.url.to_owned();
        let mut host = host_of(&url).ok_or(FetchError::NoAddress)?;
        for _ in 0..=MAX_REDIRECTS {
            let Endpoint { agent, via, .. } = Endpoint::new(host.clone(), &options);
            let via = via.map(|it| format!(" through the proxy {it} of {}", it.variable));
            let peer = format!("{}{}", host.authority(), via.unwrap_or_default());
            let mut request = agent.get(&url).header("accept-encoding", "identity");
            if let Some(from) = from {
                request = request.header("range", format!("bytes={from}-"));
            }
            let left = deadline.saturating_duration_since(Instant::now());
            let request = request.config().timeout_resolve(Some(self.silence));
            let response = match request.timeout_global(Some(left)).build().call() {
                Ok(response) => response,
                Err(cause) => return Err(FetchError::Unreachable { peer, cause }),
            };
            let status = response.status();
            if status == 200 || (status == 206 && from.is_some()) {
                return Ok(response);
            }
            let Some(location) = header(&response, "location").filter(|_| status.is_redirection())
            else {
                let pause = requested_pause(&response);
                return Err(FetchError::Status {
                    peer,
                    status,
                    pause,
                });
            };
            url = resolved(&url, location);
            let target = host_of(&url).filter(|target| may_redirect(&host, target));
            host = target.ok_or_else(|| FetchError::Redirect(origin_of(&url).to_owned()))?;
        }
        Err(FetchError::RedirectLoop)
    }
}

fn host_of(url: &str) -> Option<Host> {
    origin_of(url).parse().ok()
}

/// A redirect may not drop TLS, and an outside host may not reach this machine or a cloud's metadata service.
fn may_redirect(from: &Host, to: &Host) -> bool {
    let is_local = |host: &Host| {
        let address = host.name().parse().map(|it: IpAddr| it.to_canonical());
        host.is_here() || matches!(address, Ok(IpAddr::V4(it)) if it.is_link_local())
    };
    (from.is_plain() || !to.is_plain()) && (is_local(from) || !is_local(to))
}

fn header<'r>(response: &'r Response<Body>, name: &str) -> Option<&'r str> {
    response.headers().get(name)?.to_str().ok()
}

/// Reads `Retry-After`, or after a 429 the seconds `t` in `RateLimit: "resolvers";r=0;t=42`, as Hugging Face sends it.
fn requested_pause(response: &Response<Body>) -> Option<Duration> {
    let limit = header(response, "ratelimit").filter(|_| response.status() == 429);
    let mut parameters = limit.unwrap_or_default().split([';', ',']);
    let reset = parameters.find_map(|it| it.trim().strip_prefix("t="));
    let seconds = header(response, "retry-after").or(reset)?;
    seconds.trim().parse().ok().map(Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::net::TcpListener;
    use std::sync::mpsc;

    use super::*;

    /// Fetches from a host that sends these responses in order. Returns the content or the error, the `Range` of each
    /// request, and the seconds of each pause.
    fn fetch(responses: &'static [&'static str]) -> (String, Vec<String>, Vec<u64>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (sender, ranges) = mpsc::channel();
        thread::spawn(move || {
            for (response, stream) in responses.iter().zip(listener.incoming().flatten()) {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head = lines.take_while(|line| !line.is_empty());
                let range = head.filter_map(|it| Some(it.strip_prefix("range: ")?.to_owned()));
                sender.send(range.collect()).unwrap();
                let response = format!("HTTP/1.1 {}", response.replace('\n', "\r\n"));
                (&stream).write_all(response.as_bytes()).unwrap();
            }
        });
        let fetch = Fetch {
            url: &format!("http://{address}/a"),
            max_bytes: 8,
            silence: Duration::from_secs(60),
            limit: Duration::from_secs(600),
            max_pause: Duration::from_secs(10),
        };
        let name = format!("fetch-{}-{}", std::process::id(), address.replace(':', "-"));
        let path = std::env::temp_dir().join(name);
        let (mut file, mut pauses) = (File::create_new(&path).unwrap(), Vec::new());
        std::fs::remove_file(path).unwrap();
        let outcome = match fetch.save(&mut file, |_, pause| pauses.push(pause.as_secs())) {
            Ok(()) => io::read_to_string(file).unwrap(),
            Err(error) => error.to_string().replace(&address, "HOST"),
        };
        (outcome, ranges.try_iter().collect(), pauses)
    }

    const WHOLE: &str = "200 X\ncontent-length: 4\netag: \"1\"\n\nabcd";
    const HALF: &str = "200 X\ncontent-length: 4\netag: \"1\"\n\nab";

    #[test]
    fn transient_errors_get_three_attempts() {
        let (outcome, _, pauses) = fetch(&["503 X\n\n", "", "502 X\n\n", WHOLE]);
        assert_eq!(outcome, "HOST answered with HTTP status 502 Bad Gateway");
        assert_eq!(pauses, [1, 2]);
    }

    #[test]
    fn rate_limit_sets_the_pause() {
        let (outcome, _, pauses) = fetch(&["429 X\nratelimit: \"resolvers\";r=0;t=2\n\n", WHOLE]);
        assert_eq!((&*outcome, &*pauses), ("abcd", &[2][..]));
    }

    #[test]
    fn lasting_errors_are_not_retried() {
        for (responses, expected) in [
            (&["404 X\n\n"][..], "status 404 Not Found"),
            (&["403 X\n\n"], "status 403 Forbidden"),
            (&["429 X\nretry-after: 11\n\n"], "asks to wait 11 s"),
            (&["200 X\ncontent-length: 9\n\n"], "exceeds 8 bytes"),
            (&["200 X\n\n123456789"], "exceeds 8 bytes"),
            (
                &["302 X\nlocation: ftp://a/b\n\n"],
                "ftp://a, which is not allowed",
            ),
        ] {
            let (outcome, _, pauses) = fetch(responses);
            assert!(
                outcome.ends_with(expected) && pauses.is_empty(),
                "{outcome}"
            );
        }
    }

    #[test]
    fn broken_transfer_resumes() {
        let (outcome, ranges, _) = fetch(&[
            HALF,
            "302 X\nlocation: /b?from=http://a\n\n",
            "206 X\ncontent-length: 2\ncontent-range: bytes 2-3/4\netag: \"1\"\n\ncd",
        ]);
        assert_eq!(outcome, "abcd");
        assert_eq!(ranges, ["", "bytes=2-", "bytes=2-"]);
    }

    #[test]
    fn ignored_range_or_changed_file_starts_over() {
        assert_eq!(fetch(&[HALF, WHOLE]).0, "abcd");
        let (outcome, ..) = fetch(&[
            HALF,
            "206 X\ncontent-length: 2\ncontent-range: bytes 2-3/4\netag: \"2\"\n\nyz",
            "200 X\ncontent-length: 4\netag: \"2\"\n\nwxyz",
        ]);
        assert_eq!(outcome, "wxyz");
    }

    #[test]
    fn redirects_neither_drop_tls_nor_turn_inwards() {
        for (from, to, expected) in [
            ("https://a.test", "https://b.test:444", true),
            ("http://a.test", "https://b.test", true),
            ("http://127.0.0.1:1", "http://localhost:2", true),
            ("https://a.test", "http://a.test", false),
            ("http://a.test", "http://[::1]", false),
            ("http://a.test", "http://169.254.0.1", false),
        ] {
            let [one, other] = [from, to].map(|it| host_of(it).unwrap());
            assert_eq!(may_redirect(&one, &other), expected, "{from} {to}");
        }
    }
}
