//! The HTTP layer: sends requests and follows redirects, without interpreting responses.
//!
//! Timeouts apply to inactivity, so a response may take any time while data keeps arriving.

use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use http_api::{API_REVISION, API_REVISION_HEADER};
use ureq::SendBody;
use ureq::http::header::{AUTHORIZATION, LOCATION};
use ureq::http::request::Builder;
use ureq::http::{Method, Request, Response, StatusCode};

use crate::endpoint::{Endpoint, HttpOptions, origin_of, resolved};
use crate::error::{Unreachable, UnreadableBody};
use crate::host::Host;
use crate::proxy::Proxy;
use crate::reply::Reply;

const MAX_REDIRECTS: usize = 5;
/// A JSON body of this size is sent only once the server wants it. A server that rejects a large body closes the
/// connection, which would look like an outage.
const MIN_EXPECT_BYTES: usize = 1 << 20;
/// The installer's default base path.
const INSTALLED_AT: &str = "/cluster";

/// An HTTP transport to one server. Clones share its connection pool.
#[derive(Debug, Clone)]
pub struct Http {
    given: Endpoint,
    found: Arc<Found>,
    options: HttpOptions,
}

/// The server's actual address, if it differs from the given one.
#[derive(Debug, Default)]
struct Found {
    /// The target of a followed redirect.
    redirected: OnceLock<Endpoint>,
    /// The base path that [`Http::search`] found. Takes precedence over `redirected`.
    searched: OnceLock<Endpoint>,
}

/// A request body that can be rewound and sent again.
pub(crate) trait Content: Read + Seek {}
impl<T: Read + Seek> Content for T {}

/// Marks the errors of a request's body as [`UnreadableBody`].
struct LocalBody<R>(R);

impl<R: Read> Read for LocalBody<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.0.read(buffer);
        read.map_err(|error| io::Error::new(error.kind(), UnreadableBody(error)))
    }
}

/// A function that sends a request for a URL through an endpoint.
type Send<'s> = dyn FnMut(&Endpoint, &str) -> Result<Response<ureq::Body>, ureq::Error> + 's;

/// A response after redirects, whose body has not been read.
pub(crate) struct OpenResponse {
    pub(crate) response: Response<ureq::Body>,
    /// The endpoint that sent the response.
    endpoint: Endpoint,
    /// The server address in a redirect that was not followed.
    pub(crate) redirect_target: Option<String>,
}

impl Http {
    /// Creates the transport without connecting.
    pub fn new(host: Host, options: &HttpOptions) -> Self {
        Self {
            given: Endpoint::new(host, options),
            found: Arc::default(),
            options: options.clone(),
        }
    }

    /// Returns the server address, updated by any followed redirect or base path search.
    pub fn host(&self) -> &Host {
        &self.endpoint().host
    }

    /// Returns the forward proxy that the environment selects for the server.
    pub fn via(&self) -> Option<&Proxy> {
        self.endpoint().via.as_ref()
    }

    fn endpoint(&self) -> &Endpoint {
        let found = self.found.searched.get().or(self.found.redirected.get());
        found.unwrap_or(&self.given)
    }

    /// Sends a GET request for `path`, relative to the server's base path.
    pub fn get(&self, path: &str, headers: &[(&str, &str)]) -> Result<Reply, Unreachable> {
        self.send(Method::GET, path, headers, None)
    }

    /// Sends a GET request for an absolute URL.
    pub fn get_url(&self, url: &str, headers: &[(&str, &str)]) -> Result<Reply, Unreachable> {
        let origin = origin_of(url);
        let elsewhere = origin.parse().ok().filter(|host: &Host| {
            host.origin() != self.host().origin() && self.options.address.is_none()
        });
        let endpoint = match elsewhere {
            Some(host) => Endpoint::new(host, &self.options),
            None => self.endpoint().clone(),
        };
        let here = Self {
            given: endpoint,
            found: Arc::default(),
            options: self.options.clone(),
        };
        here.read_whole(|| {
            here.redirected(url.to_owned(), "", &mut |endpoint, url| {
                let request = endpoint.request(Method::GET, url, headers);
                endpoint.agent.run(request.body(())?)
            })
        })
    }

    /// Sends a request for `path`, with an optional JSON body, and reads the whole response.
    pub fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        json: Option<Vec<u8>>,
    ) -> Result<Reply, Unreachable> {
        self.read_whole(|| {
            self.send_to_path(path, &mut |endpoint, url| {
                let request = endpoint.request(method.clone(), url, headers);
                match &json {
                    Some(json) => {
                        let mut request = request.header("content-type", "application/json");
                        if json.len() >= MIN_EXPECT_BYTES {
                            request = request.header("expect", "100-continue");
                        }
                        endpoint.agent.run(request.body(json.as_slice())?)
                    }
                    None => endpoint.agent.run(request.body(())?),
                }
            })
        })
    }

    /// Sends a GET request for `path`, and returns the response with a streamed body. `limit` is the total timeout, and
    /// `silence` the inactivity timeout.
    pub fn open(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        limit: Duration,
        silence: Duration,
    ) -> Result<Response<ureq::Body>, Unreachable> {
        let opened = self.open_redirected(path, headers, limit, silence);
        opened.map(|opened| opened.response)
    }

    /// Works like [`Self::open`], but also returns the target of a redirect that was not followed.
    pub(crate) fn open_redirected(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        limit: Duration,
        silence: Duration,
    ) -> Result<OpenResponse, Unreachable> {
        self.send_to_path(path, &mut |endpoint, url| {
            let request = endpoint.request(Method::GET, url, headers).body(())?;
            let request = endpoint.agent.configure_request(request);
            let request = request
                .timeout_global(Some(limit))
                .timeout_recv_response(Some(silence))
                .timeout_per_read(Some(silence));
            endpoint.agent.run(request.build())
        })
    }

    /// Streams a range of `content` as the request body, padded with zeros if it ends earlier. The upload may take any
    /// time while it makes progress; the response must then start within `limit`.
    pub(crate) fn upload(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        range: Range<u64>,
        content: &mut dyn Content,
        limit: Duration,
    ) -> Result<Reply, Unreachable> {
        self.read_whole(|| {
            self.send_to_path(path, &mut |endpoint, url| {
                content.seek(SeekFrom::Start(range.start))?;
                let length = range.end - range.start;
                let mut content = LocalBody(&mut *content).chain(io::repeat(0)).take(length);
                let request = endpoint.request(method.clone(), url, headers);
                let request = request.header("content-length", length);
                let request = request.body(SendBody::from_reader(&mut content))?;
                let request = endpoint.agent.configure_request(request);
                let request = request
                    .timeout_recv_response(Some(limit))
                    .timeout_per_read(Some(limit));
                endpoint.agent.run(request.build())
            })
        })
    }

    /// Calls `send` for `path`, following redirects on the same host.
    fn send_to_path(&self, path: &str, send: &mut Send<'_>) -> Result<OpenResponse, Unreachable> {
        self.redirected(format!("{}{path}", self.host()), path, send)
    }

    /// Calls `send` for `url`, following redirects on the same host. Unlike a browser, keeps the method, key and body,
    /// since a redirect here means that the API has another address.
    fn redirected(
        &self,
        mut url: String,
        path: &str,
        send: &mut Send<'_>,
    ) -> Result<OpenResponse, Unreachable> {
        let mut endpoint = self.endpoint().clone();
        let mut redirects = 0;
        loop {
            let response = send(&endpoint, &url).map_err(|cause| endpoint.unreachable(cause))?;
            let next = location(&url, &response);
            let to = next
                .as_deref()
                .and_then(|next| endpoint.redirect_host(next, path));
            let is_followed = self.options.follows_redirects && redirects < MAX_REDIRECTS;
            let (Some(next), Some(to), true) = (&next, to, is_followed) else {
                let redirect_target = next.map(|next| next.trim_suffix(path).to_owned());
                return Ok(OpenResponse {
                    response,
                    endpoint,
                    redirect_target,
                });
            };
            let next = next.clone();
            redirects += 1;
            if to.origin() == endpoint.host.origin() {
                endpoint.host = to;
            } else {
                endpoint = Endpoint::new(to, &self.options);
            }
            if !path.is_empty() && next == format!("{}{path}", endpoint.host) {
                // Setting fails only if another thread has just followed the same redirect.
                let _ = self.found.redirected.set(endpoint.clone());
            }
            url = next;
        }
    }

    /// Searches the host for the server's base path: the root's redirect target, the installer's default, and the root.
    /// Returns whether this call found a new one.
    pub(crate) fn search(&self) -> bool {
        if self.found.searched.get().is_some() || !self.options.follows_redirects {
            return false;
        }
        let host = self.host();
        let candidates = [
            self.root_redirect(),
            host.below(INSTALLED_AT),
            host.below(""),
        ];
        let mut candidates = candidates.into_iter().flatten();
        let found = candidates.find_map(|to| {
            let is_other = to.base_path() != host.base_path();
            let endpoint = self.endpoint().moved_to(to, &self.options);
            (is_other && endpoint.has_server()).then_some(endpoint)
        });
        found.is_some_and(|endpoint| self.found.searched.set(endpoint).is_ok())
    }

    fn root_redirect(&self) -> Option<Host> {
        let endpoint = self.endpoint();
        let root = format!("{}/", endpoint.host.below("")?);
        let request = endpoint.request(Method::GET, &root, &[]).body(()).ok()?;
        let response = endpoint.agent.run(request).ok()?;
        let location = response.headers().get(LOCATION)?.to_str().ok()?;
        let to = Host::typed(&resolved(&root, location)).ok()?;
        let to = endpoint.host.moved_to(to.as_str())?;
        endpoint.host.may_redirect_to(&to).then_some(to)
    }

    /// Calls `send`, and reads the whole response body.
    fn read_whole(
        &self,
        send: impl FnOnce() -> Result<OpenResponse, Unreachable>,
    ) -> Result<Reply, Unreachable> {
        let (began, at) = (Instant::now(), SystemTime::now());
        let opened = send()?;
        let took = began.elapsed();
        let OpenResponse {
            response,
            endpoint,
            redirect_target,
        } = opened;
        let (head, body) = response.into_parts();
        let body = body.into_with_config().limit(self.options.max_bytes);
        let body = body
            .read_to_vec()
            .map_err(|cause| endpoint.unreachable(cause))?;
        Ok(Reply {
            status: head.status,
            headers: head.headers,
            body,
            redirect_target,
            midway: at + took / 2,
            took,
        })
    }

    pub(crate) fn unreachable(&self, cause: ureq::Error) -> Unreachable {
        self.endpoint().unreachable(cause)
    }
}

/// Returns the resolved `Location` of a redirect. Ignores 303, which leads to another resource such as a login page.
fn location(url: &str, response: &Response<ureq::Body>) -> Option<String> {
    const OTHER_PATHS: [StatusCode; 4] = [
        StatusCode::MOVED_PERMANENTLY,
        StatusCode::FOUND,
        StatusCode::TEMPORARY_REDIRECT,
        StatusCode::PERMANENT_REDIRECT,
    ];
    let location = response.headers().get(LOCATION);
    let location = location.filter(|_| OTHER_PATHS.contains(&response.status()))?;
    Some(resolved(url, location.to_str().ok()?))
}

impl Endpoint {
    /// Returns the server address in `next`, the redirect target of a request for `path`; `None` if credentials must
    /// not go there.
    fn redirect_host(&self, next: &str, path: &str) -> Option<Host> {
        // `Host` parses more leniently than the HTTP client, so the two would see different hosts in `a?@b`.
        if next.split('/').take(3).any(|it| it.contains('@')) {
            return None;
        }
        let base = next.strip_suffix(path).unwrap_or(origin_of(next));
        let to = self.host.moved_to(base);
        let to = to.or_else(|| self.host.moved_to(origin_of(next)))?;
        self.host.may_redirect_to(&to).then_some(to)
    }

    fn request(&self, method: Method, url: &str, headers: &[(&str, &str)]) -> Builder {
        let request = Request::builder().method(method).uri(url);
        let request = headers.iter().fold(request, |request, (name, value)| {
            request.header(*name, *value)
        });
        let request = request.header(API_REVISION_HEADER, API_REVISION);
        let is_authorization =
            |(name, _): &(&str, &str)| name.eq_ignore_ascii_case(AUTHORIZATION.as_str());
        match &self.login {
            Some(login) if !headers.iter().any(is_authorization) => {
                request.header(AUTHORIZATION, login)
            }
            Some(_) | None => request,
        }
    }
}
