//! The HTTP layer: sends requests and follows redirects, without interpreting responses.
//!
//! Timeouts apply to inactivity, so a response may take any time while data keeps arriving.

use std::io::{self, Read, Seek};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use ureq::SendBody;
use ureq::http::header::{AUTHORIZATION, LOCATION};
use ureq::http::request::Builder;
use ureq::http::{Method, Request, Response, StatusCode};

use crate::endpoint::{Endpoint, HttpOptions, origin_of, resolved};
use crate::error::{Unreachable, UnreadableBody};
use crate::host::Host;
use crate::proxy::Proxy;
use crate::reply::Reply;

/// Redirects in a row that are followed.
const MAX_REDIRECTS: usize = 5;
/// A JSON body of this size is sent only once the server wants it. A server that rejects a large body closes the
/// connection, which would look like an outage.
const MIN_EXPECT_BYTES: usize = 1 << 20;
/// Where the installer puts a server unless it is told otherwise.
const INSTALLED_AT: &str = "/cluster";

/// A server and how it is asked. Clones share its connections.
#[derive(Debug, Clone)]
pub struct Http {
    given: Endpoint,
    found: Arc<Found>,
    options: HttpOptions,
}

/// Where a server turned out to be.
#[derive(Debug, Default)]
struct Found {
    /// A redirect led there.
    redirected: OnceLock<Endpoint>,
    /// It was looked for from there, and was below another path.
    searched: OnceLock<Endpoint>,
}

/// A body that can be sent anew.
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

/// Sends a request to an address of a place.
type Send<'s> = dyn FnMut(&Endpoint, &str) -> Result<Response<ureq::Body>, ureq::Error> + 's;

/// What came.
pub(crate) struct Arrived {
    pub(crate) response: Response<ureq::Body>,
    /// From where.
    endpoint: Endpoint,
    /// The server that it sends us to and that was not followed.
    pub(crate) leads_to: Option<String>,
}

impl Http {
    /// Nothing is asked yet.
    pub fn new(host: Host, options: &HttpOptions) -> Self {
        Self {
            given: Endpoint::new(host, options),
            found: Arc::default(),
            options: options.clone(),
        }
    }

    /// Who is asked: as it was given, until it turns out to be elsewhere on the same machine.
    pub fn host(&self) -> &Host {
        &self.endpoint().host
    }

    /// The proxy that this machine's environment names for it.
    pub fn via(&self) -> Option<&Proxy> {
        self.endpoint().via.as_ref()
    }

    fn endpoint(&self) -> &Endpoint {
        let found = self.found.searched.get().or(self.found.redirected.get());
        found.unwrap_or(&self.given)
    }

    /// The answer to a GET of `path`, which is below the server's base path.
    ///
    /// # Errors
    /// Nothing answers.
    pub fn get(&self, path: &str, headers: &[(&str, &str)]) -> Result<Reply, Unreachable> {
        self.send(Method::GET, path, headers, None)
    }

    /// As [`Self::get`], of any address.
    ///
    /// # Errors
    /// Nothing answers.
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
        here.whole(|| {
            here.redirected(url.to_owned(), "", &mut |endpoint, url| {
                let request = endpoint.request(Method::GET, url, headers);
                endpoint.agent.run(request.body(())?)
            })
        })
    }

    /// The answer to any request to `path`, with a body in JSON.
    ///
    /// # Errors
    /// Nothing answers.
    pub fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        json: Option<Vec<u8>>,
    ) -> Result<Reply, Unreachable> {
        self.whole(|| {
            self.led_to(path, &mut |endpoint, url| {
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

    /// The answer to a GET of `path` as it arrives, until `limit`. It breaks where nothing comes for `silence`.
    ///
    /// # Errors
    /// Nothing answers.
    pub fn open(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        limit: Duration,
        silence: Duration,
    ) -> Result<Response<ureq::Body>, Unreachable> {
        let opened = self.open_redirected(path, headers, limit, silence);
        opened.map(|arrived| arrived.response)
    }

    /// As [`Self::open`], with where it leads.
    pub(crate) fn open_redirected(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        limit: Duration,
        silence: Duration,
    ) -> Result<Arrived, Unreachable> {
        self.led_to(path, &mut |endpoint, url| {
            let request = endpoint.request(Method::GET, url, headers).body(())?;
            let request = endpoint.agent.configure_request(request);
            let request = request
                .timeout_global(Some(limit))
                .timeout_recv_response(Some(silence))
                .timeout_per_read(Some(silence));
            endpoint.agent.run(request.build())
        })
    }

    /// The answer to a request whose body of `length` bytes is read while it is sent. That may take as long as it
    /// moves; after it the answer has to begin within `limit`. What `content` lacks is filled up with zeros.
    ///
    /// # Errors
    /// Nothing answers, or `content` cannot be read.
    pub(crate) fn upload(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        length: u64,
        content: &mut dyn Content,
        limit: Duration,
    ) -> Result<Reply, Unreachable> {
        self.whole(|| {
            self.led_to(path, &mut |endpoint, url| {
                content.rewind()?;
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

    /// What `send` gets from the server, wherever on its machine that leads.
    fn led_to(&self, path: &str, send: &mut Send<'_>) -> Result<Arrived, Unreachable> {
        self.redirected(format!("{}{path}", self.host()), path, send)
    }

    /// As [`Self::led_to`], beginning at `url`. Method, key and body stay what they are: this is no browser that goes
    /// from page to page, but a program that was sent to the server's other address.
    fn redirected(
        &self,
        mut url: String,
        path: &str,
        send: &mut Send<'_>,
    ) -> Result<Arrived, Unreachable> {
        let mut endpoint = self.endpoint().clone();
        let mut redirects = 0;
        loop {
            let response = send(&endpoint, &url).map_err(|cause| endpoint.unreachable(cause))?;
            let next = location(&url, &response);
            let to = next
                .as_deref()
                .and_then(|next| endpoint.sent_to(next, path));
            let is_followed = self.options.follows_redirects && redirects < MAX_REDIRECTS;
            let (Some(next), Some(to), true) = (&next, to, is_followed) else {
                let leads_to = next.map(|next| next.strip_suffix(path).unwrap_or(&next).to_owned());
                return Ok(Arrived {
                    response,
                    endpoint,
                    leads_to,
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
                // Another thread may have found it just now.
                let _ = self.found.redirected.set(endpoint.clone());
            }
            url = next;
        }
    }

    /// Looks for the server elsewhere on its machine: where the root leads, and where installers put it. Whether it was
    /// found only now.
    pub(crate) fn search(&self) -> bool {
        if self.found.searched.get().is_some() || !self.options.follows_redirects {
            return false;
        }
        let host = self.host();
        let places = [
            self.root_leads_to(),
            host.below(INSTALLED_AT),
            host.below(""),
        ];
        let mut places = places.into_iter().flatten();
        let found = places.find_map(|to| {
            let is_other = to.base_path() != host.base_path();
            let endpoint = self.endpoint().moved_to(to, &self.options);
            (is_other && endpoint.has_server()).then_some(endpoint)
        });
        found.is_some_and(|endpoint| self.found.searched.set(endpoint).is_ok())
    }

    fn root_leads_to(&self) -> Option<Host> {
        let endpoint = self.endpoint();
        let root = format!("{}/", endpoint.host.below("")?);
        let request = endpoint.request(Method::GET, &root, &[]).body(()).ok()?;
        let response = endpoint.agent.run(request).ok()?;
        let location = response.headers().get(LOCATION)?.to_str().ok()?;
        let to = Host::typed(&resolved(&root, location)).ok()?;
        let to = endpoint.host.moved_to(to.as_str())?;
        endpoint.host.may_lead_to(&to).then_some(to)
    }

    /// What `send` gets, with its body.
    fn whole(
        &self,
        send: impl FnOnce() -> Result<Arrived, Unreachable>,
    ) -> Result<Reply, Unreachable> {
        let (began, at) = (Instant::now(), SystemTime::now());
        let arrived = send()?;
        let took = began.elapsed();
        let Arrived {
            response,
            endpoint,
            leads_to,
        } = arrived;
        let (head, body) = response.into_parts();
        let body = body.into_with_config().limit(self.options.max_bytes);
        let body = body
            .read_to_vec()
            .map_err(|cause| endpoint.unreachable(cause))?;
        Ok(Reply {
            status: head.status,
            headers: head.headers,
            body,
            leads_to,
            midway: at + took / 2,
            took,
        })
    }

    pub(crate) fn unreachable(&self, cause: ureq::Error) -> Unreachable {
        self.endpoint().unreachable(cause)
    }
}

/// Where an answer to a request for `url` sends whoever asked. A login page (303) is not where the same is to be asked.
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
    /// The server on this machine to which an address leads that was asked for `path`; `None` for any other.
    fn sent_to(&self, next: &str, path: &str) -> Option<Host> {
        // What people type is read with more goodwill than an address that is asked: in `a?@b` they would see other hosts.
        if next.split('/').take(3).any(|it| it.contains('@')) {
            return None;
        }
        let base = next.strip_suffix(path).unwrap_or(origin_of(next));
        let to = self.host.moved_to(base);
        let to = to.or_else(|| self.host.moved_to(origin_of(next)))?;
        self.host.may_lead_to(&to).then_some(to)
    }

    fn request(&self, method: Method, url: &str, headers: &[(&str, &str)]) -> Builder {
        let request = Request::builder().method(method).uri(url);
        let request = headers.iter().fold(request, |request, (name, value)| {
            request.header(*name, *value)
        });
        let is_shown = |(name, _): &(&str, &str)| name.eq_ignore_ascii_case(AUTHORIZATION.as_str());
        match &self.login {
            Some(login) if !headers.iter().any(is_shown) => request.header(AUTHORIZATION, login),
            Some(_) | None => request,
        }
    }
}
