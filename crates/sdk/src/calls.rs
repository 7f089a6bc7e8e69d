//! The API client, with one method per route.

use std::fmt;
use std::thread;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use shared::api::{KeyRole, KeyWish, MissingFiles, RunJsRequest, RunRequest};
use shared::job::Operands;
use ureq::http::header::RETRY_AFTER;
use ureq::http::{Method, StatusCode};

use crate::changes::Changes;
use crate::endpoint::HttpOptions;
use crate::error::{CallError, Unreachable};
use crate::host::Host;
use crate::http::Http;
use crate::poll::PollOptions;
use crate::query::{query, quoted};
use crate::reply::{Reply, error_text};

/// A stream that is silent for longer is as good as broken: the server sends comments meanwhile.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(45);

/// The server tells how a job stands at once. Where that does not arrive by then, a proxy holds it back.
pub(crate) const FIRST_EVENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Between two looks at a submission that is being answered.
const IN_FLIGHT_PAUSE: Duration = Duration::from_secs(1);
/// Who asks for a longer pause is not waited for by a single call.
const MAX_PAUSE: Duration = Duration::from_secs(120);

/// A server and the key to it. Clones share their connections.
#[derive(Clone)]
pub struct Client {
    pub(crate) http: Http,
    /// The header that shows the key.
    key: (&'static str, String),
    told: fn(&Host, Duration),
}

/// Whether what the server tells by itself gets here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StreamHealth {
    /// Not known yet.
    Untried,
    /// It does.
    Live,
    /// Something on the way holds it back, or it is not wanted.
    Buffered,
}

impl StreamHealth {
    /// After a while of listening. Who was heard once is only silent.
    pub(crate) const fn learn(&mut self, has_events: bool) {
        *self = match (has_events, *self) {
            (true, _) | (false, Self::Live) => Self::Live,
            (false, Self::Untried | Self::Buffered) => Self::Buffered,
        };
    }
}

/// What became of a program that was submitted.
#[derive(Debug, Clone)]
pub enum Submission<T> {
    /// The server has taken it.
    Accepted(T),
    /// It names files that the server does not have: send those with these hashes, and submit it again.
    Missing(Vec<String>),
}

/// What the owner of a job may tell it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobAction {
    /// Hand out no more shards.
    Pause,
    /// Hand them out again.
    Resume,
    /// End without a result.
    Cancel,
    /// Try the failed shards or items again.
    Retry,
}

/// What an operator may tell a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkerAction {
    /// Leave after what it runs.
    Drain,
    /// Leave at once.
    Disconnect,
    /// Leave, and never come back.
    Ban,
    /// Be let in again.
    Unban,
}

/// As the API names it.
impl fmt::Display for JobAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Pause => "pause",
            Self::Resume => "resume",
            Self::Cancel => "cancel",
            Self::Retry => "retry",
        })
    }
}

/// As the API names it.
impl fmt::Display for WorkerAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Drain => "drain",
            Self::Disconnect => "disconnect",
            Self::Ban => "ban",
            Self::Unban => "unban",
        })
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("host", self.host())
            .finish_non_exhaustive()
    }
}

impl Client {
    /// A client for everyday calls. `key` is the client key, or an invite or session token for who has only that.
    pub fn new(host: Host, key: &str) -> Self {
        Self::with(Http::new(host, &HttpOptions::default()), key)
    }

    /// A client that asks in a manner of its own.
    pub fn with(http: Http, key: &str) -> Self {
        // Where a proxy wants a login, that stands where the key would be.
        let key = match http.host().login() {
            Some(_) => ("x-client-token", key.to_owned()),
            None => ("authorization", format!("Bearer {key}")),
        };
        Self {
            http,
            key,
            told: |_, _| (),
        }
    }

    /// Tells of each pause that the server asks for because this address is rate limited.
    #[must_use]
    pub fn telling(self, told: fn(&Host, Duration)) -> Self {
        Self { told, ..self }
    }

    /// Who is asked.
    pub fn host(&self) -> &Host {
        self.http.host()
    }

    /// Submits an addition (`AddCreated`).
    ///
    /// # Errors
    /// [`CallError`], as of every call.
    pub fn add<T: DeserializeOwned>(&self, a: i64, b: i64) -> Result<T, CallError> {
        self.post("/api/jobs", &Operands { a, b })
    }

    /// Submits a script (`JobCreated`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn run_js<T: DeserializeOwned>(
        &self,
        request: &RunJsRequest<impl Serialize>,
    ) -> Result<T, CallError> {
        self.post("/api/jobs/run-js", request)
    }

    /// Submits a program with its data (`JobCreated`). With the same `key`, which should be random, it is submitted
    /// once however often this is called.
    ///
    /// # Errors
    /// [`CallError`]
    pub fn run<T: DeserializeOwned>(
        &self,
        request: &RunRequest,
        key: &str,
    ) -> Result<Submission<T>, CallError> {
        let body = serde_json::to_vec(request).expect("a request has no unserialisable part");
        let headers = [self.authorization(), ("idempotency-key", key)];
        let response = loop {
            let body = Some(body.clone());
            let response = self
                .http
                .send(Method::POST, "/api/jobs/run", &headers, body)?;
            // The server still works at what it was asked before the line broke.
            let is_in_flight = response.status == StatusCode::CONFLICT
                && response.headers.contains_key(RETRY_AFTER);
            if !is_in_flight {
                break response;
            }
            thread::sleep(IN_FLIGHT_PAUSE);
        };
        if response.status == StatusCode::CONFLICT
            && let Some(MissingFiles { missing }) = response.json()
        {
            return Ok(Submission::Missing(missing));
        }
        self.read(response).map(Submission::Accepted)
    }

    /// The state of a job, with its result (`JobState`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn job<T: DeserializeOwned>(&self, job: &str) -> Result<T, CallError> {
        self.get(&format!("/api/jobs/{job}"))
    }

    /// Jobs, the newest first (`JobList`). `filters` are those of the API, such as `("status", "unfinished")`.
    ///
    /// # Errors
    /// [`CallError`]
    pub fn jobs<T: DeserializeOwned>(&self, filters: &[(&str, &str)]) -> Result<T, CallError> {
        self.get(&format!("/api/jobs?{}", query(filters)))
    }

    /// Tells a job something (`Controlled`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn control_job<T: DeserializeOwned>(
        &self,
        job: &str,
        order: JobAction,
    ) -> Result<T, CallError> {
        self.post(&format!("/api/jobs/{job}/{order}"), &json!({}))
    }

    /// Cancels every job that has not ended (`Stopped`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn stop_all<T: DeserializeOwned>(&self) -> Result<T, CallError> {
        self.post("/api/jobs/stop-all", &json!({}))
    }

    /// Makes an invite for workers (`InviteCreated`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn invite<T: DeserializeOwned>(&self, wishes: &impl Serialize) -> Result<T, CallError> {
        self.post("/api/invites/worker", wishes)
    }

    /// Whether the server accepts the key (`AuthCheck`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn check_key<T: DeserializeOwned>(&self) -> Result<T, CallError> {
        self.get("/api/auth/check")
    }

    /// The named keys, without the keys themselves (`KeyList`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn keys<T: DeserializeOwned>(&self) -> Result<T, CallError> {
        self.get("/api/keys")
    }

    /// Makes a key (`KeyCreated`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn add_key<T: DeserializeOwned>(&self, name: &str, role: KeyRole) -> Result<T, CallError> {
        let wish = KeyWish {
            name: name.to_owned(),
            role: Some(role),
        };
        self.post("/api/keys", &wish)
    }

    /// Makes a key good for nothing.
    ///
    /// # Errors
    /// [`CallError`]
    pub fn remove_key(&self, name: &str) -> Result<(), CallError> {
        let path = format!("/api/keys/{}", quoted(name));
        let response = self.ask(Method::DELETE, &path, None)?;
        match response.status.is_success() {
            true => Ok(()),
            false => {
                let again = response.again();
                Err(self.refusal(response.status, &response.body, response.leads_to, again))
            }
        }
    }

    /// The invites that the server remembers, the newest first (`InviteList`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn invites<T: DeserializeOwned>(&self) -> Result<T, CallError> {
        self.get("/api/invites")
    }

    /// Withdraws an invite and disconnects who came by it (`InviteRevoked`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn revoke_invite<T: DeserializeOwned>(&self, jti: &str) -> Result<T, CallError> {
        self.call(Method::DELETE, &format!("/api/invites/{jti}"), None)
    }

    /// The workers that are connected (`WorkerList`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn workers<T: DeserializeOwned>(&self) -> Result<T, CallError> {
        self.get("/api/workers")
    }

    /// The Python packages that the server offers (`PackageList`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn packages<T: DeserializeOwned>(&self) -> Result<T, CallError> {
        self.get("/api/packages")
    }

    /// Tells a worker something (`WorkerOrdered`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn control_worker<T: DeserializeOwned>(
        &self,
        worker: &str,
        order: WorkerAction,
    ) -> Result<T, CallError> {
        self.post(&format!("/api/workers/{worker}/{order}"), &json!({}))
    }

    /// Jobs and workers with all that is counted of them (`ClusterMetrics`).
    ///
    /// # Errors
    /// [`CallError`]
    pub fn metrics<T: DeserializeOwned>(&self) -> Result<T, CallError> {
        self.get("/api/metrics/cluster")
    }

    /// Looks at a job until `look` says that this is what was waited for; `None` if it was not in time.
    ///
    /// Where it listens, `look` is shown states without a result in between, but the state that is returned has it.
    ///
    /// A job outlives the server that has it: while that starts again, has too much to do, or is behind a proxy that
    /// does, `look` is shown why there is no state. It ends the wait by failing.
    ///
    /// # Errors
    /// Those of `look`, and calls that are refused.
    pub fn watch<T: DeserializeOwned, E: From<CallError>>(
        &self,
        job: &str,
        poll: PollOptions,
        mut look: impl FnMut(Result<&T, &CallError>) -> Result<bool, E>,
    ) -> Result<Option<T>, E> {
        let path = format!("/api/jobs/{job}");
        let mut pauses = poll.pauses();
        let mut health = if poll.listens {
            StreamHealth::Untried
        } else {
            StreamHealth::Buffered
        };
        loop {
            let response = self.ask(Method::GET, &path, None);
            let seen = response.map_err(Into::into).and_then(|it| self.read(it));
            let mut asked_pause = None;
            match seen {
                Ok(state) => {
                    if look(Ok(&state))? {
                        return Ok(Some(state));
                    }
                }
                Err(error) if error.is_passing() => {
                    look(Err(&error))?;
                    asked_pause = error.pause();
                }
                Err(error) if error.is_misplaced() && self.http.search() => continue,
                Err(error) => return Err(error.into()),
            }
            let Some(pause) = pauses.next() else {
                return Ok(None);
            };
            if asked_pause.is_none()
                && health != StreamHealth::Buffered
                && self.listen::<T, E>(job, pauses.left(), &mut health, &mut look)?
            {
                continue;
            }
            let pause = asked_pause.map_or(pause, |asked| asked.max(pause));
            thread::sleep(pause.min(pauses.left()));
        }
    }

    /// Shows the states that the server tells of; whether one of them is what was waited for. Older servers tell of
    /// none, and busy ones have no room for another listener. `health` is found out.
    fn listen<T: DeserializeOwned, E>(
        &self,
        job: &str,
        limit: Duration,
        health: &mut StreamHealth,
        look: &mut impl FnMut(Result<&T, &CallError>) -> Result<bool, E>,
    ) -> Result<bool, E> {
        let path = format!("/api/jobs/{job}/stream");
        let headers = [self.authorization()];
        let silence = match health {
            StreamHealth::Live => IDLE_TIMEOUT,
            StreamHealth::Untried | StreamHealth::Buffered => FIRST_EVENT_TIMEOUT,
        };
        let stream = match self.http.open(&path, &headers, limit, silence) {
            Ok(stream) if stream.status() == 200 => stream,
            Err(error) if matches!(error.cause, ureq::Error::Timeout(_)) => {
                health.learn(false);
                return Ok(false);
            }
            Ok(_) | Err(_) => return Ok(false),
        };
        let mut has_events = false;
        for state in Changes::new(stream.into_body().into_reader()) {
            has_events = true;
            if look(Ok(&state))? {
                return Ok(true);
            }
        }
        health.learn(has_events);
        Ok(false)
    }

    /// The answer to any request, also if it is a refusal. `json` is the body.
    ///
    /// # Errors
    /// Nothing answers.
    pub fn ask(
        &self,
        method: Method,
        path: &str,
        json: Option<Vec<u8>>,
    ) -> Result<Reply, Unreachable> {
        self.http.send(method, path, &[self.authorization()], json)
    }

    /// The header that shows the key.
    pub(crate) fn authorization(&self) -> (&'static str, &str) {
        (self.key.0, &self.key.1)
    }

    pub(crate) fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, CallError> {
        self.call(Method::GET, path, None)
    }

    fn post<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T, CallError> {
        let body = serde_json::to_vec(body).expect("a request has no unserialisable part");
        self.call(Method::POST, path, Some(body))
    }

    /// What was asked for, if not at once: a refusal for having asked too often says when to come back, and who named
    /// another path than the server's is led there.
    fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Vec<u8>>,
    ) -> Result<T, CallError> {
        loop {
            let response = self.ask(method.clone(), path, body.clone())?;
            let error = match self.read(response) {
                Err(error) => error,
                read => return read,
            };
            match error.pause().filter(|pause| *pause <= MAX_PAUSE) {
                Some(pause) => {
                    (self.told)(self.host(), pause);
                    thread::sleep(pause);
                }
                None if error.is_misplaced() && self.http.search() => {}
                None => return Err(error),
            }
        }
    }

    pub(crate) fn read<T: DeserializeOwned>(&self, response: Reply) -> Result<T, CallError> {
        let read = response.json().filter(|_| response.status.is_success());
        read.ok_or_else(|| {
            let again = response.again();
            self.refusal(response.status, &response.body, response.leads_to, again)
        })
    }

    /// Why an answer is none that was asked for.
    pub(crate) fn refusal(
        &self,
        status: StatusCode,
        body: &[u8],
        leads_to: Option<String>,
        again: Option<Duration>,
    ) -> CallError {
        match error_text(body).filter(|_| !status.is_success()) {
            Some(text) => CallError::Refused {
                status,
                text,
                again,
            },
            None => CallError::NotUnderstood {
                host: self.host().to_string(),
                status,
                leads_to,
                again,
            },
        }
    }
}
