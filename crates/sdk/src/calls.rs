//! The API client, with one method per route.

use std::fmt;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use http_api::{
    AuthCheck, ClusterMetrics, Controlled, DeviceNaming, DeviceSelection, DevicesPaused, GroupList,
    InviteCreated, InviteList, InviteRequest, InviteRevoked, JobCreated, JobState, KeyCreated,
    KeyList, KeyRequest, KeyRole, MissingFiles, PackageList, RunJsRequest, RunRequest, SessionList,
    SessionView, Stopped, UploadLimits, WorkerControlled, check_server_revision,
};
use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use shared::ids::ClientSessionId;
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
use crate::reply::{Reply, error_hint, error_kind, error_text};
use crate::views::{
    CreatedView, EventPage, InviteView, JobListView, MetricsView, WithJson, WorkerListView,
};

/// A stream that is silent for longer counts as broken, since the server sends keep-alive comments.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(45);

/// The server sends a stream's first event at once. If it takes longer than this, a proxy is buffering the stream.
pub(crate) const FIRST_EVENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Pause before repeating a submission that the server is still processing.
const IN_FLIGHT_PAUSE: Duration = Duration::from_secs(1);
/// The longest `Retry-After` that a single call waits for.
const MAX_PAUSE: Duration = Duration::from_secs(120);

/// A client for one server, with its API key. Clones share a connection pool.
#[derive(Clone)]
pub struct Client {
    pub(crate) http: Http,
    /// The name and value of the header that carries the key.
    key: (&'static str, String),
    on_rate_limit: fn(&Host, Duration),
    /// Set once the server has shown the right API revision.
    limits: Arc<OnceLock<UploadLimits>>,
    /// The most bytes in one request of an upload. A proxy's 413 lowers it.
    pub(crate) max_piece: Arc<AtomicU64>,
}

/// Whether streamed responses reach this client without buffering.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StreamHealth {
    Untried,
    Live,
    /// A proxy buffers the stream, or streaming is turned off.
    Buffered,
}

impl StreamHealth {
    /// Updates the state after an attempt to stream. A stream that has delivered events once stays `Live`.
    pub(crate) const fn learn(&mut self, has_events: bool) {
        *self = match (has_events, *self) {
            (true, _) | (false, Self::Live) => Self::Live,
            (false, Self::Untried | Self::Buffered) => Self::Buffered,
        };
    }
}

/// The outcome of submitting a program.
#[derive(Debug, Clone)]
pub enum Submission {
    Accepted(JobCreated),
    /// The hashes of files that the server lacks. Upload them and submit again.
    Missing(Vec<String>),
}

/// An action of a job's owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobAction {
    /// Stop assigning shards.
    Pause,
    Resume,
    Cancel,
}

/// An operator's action on a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkerAction {
    /// Disconnect after the running shards have finished.
    Drain,
    Disconnect,
    /// Disconnect, and block the device from rejoining.
    Ban,
    Unban,
}

/// Formats the action as its path segment in the API.
impl fmt::Display for JobAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Pause => "pause",
            Self::Resume => "resume",
            Self::Cancel => "cancel",
        })
    }
}

/// Formats the action as its path segment in the API.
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
    /// Creates a client with default options. `key` is a client key, an invite token or a session token.
    pub fn new(host: Host, key: &str) -> Self {
        Self::with(Http::new(host, &HttpOptions::default()), key)
    }

    /// Creates a client on a transport with custom options.
    pub fn with(http: Http, key: &str) -> Self {
        // A proxy login occupies `Authorization`, so the key goes in another header.
        let key = match http.host().login() {
            Some(_) => ("x-client-token", key.to_owned()),
            None => ("authorization", format!("Bearer {key}")),
        };
        Self {
            http,
            key,
            on_rate_limit: |_, _| (),
            limits: Arc::default(),
            max_piece: Arc::new(u64::MAX.into()),
        }
    }

    /// Sets a callback that is called before each pause for a rate limit.
    #[must_use]
    pub fn on_rate_limit(self, on_rate_limit: fn(&Host, Duration)) -> Self {
        Self {
            on_rate_limit,
            ..self
        }
    }

    pub fn host(&self) -> &Host {
        self.http.host()
    }

    pub fn key(&self) -> &str {
        let (_, value) = &self.key;
        value.trim_prefix("Bearer ")
    }

    /// Returns the server's limits, which it asks for once. Fails if the server has another API revision.
    pub fn limits(&self) -> Result<UploadLimits, CallError> {
        if let Some(limits) = self.limits.get() {
            return Ok(*limits);
        }
        let config: Value = self.get("/api/public-config")?;
        // A server of a later revision would reject the request with the same status and text.
        check_server_revision(&config).map_err(|text| CallError::Rejected {
            status: StatusCode::BAD_REQUEST,
            text,
            hint: None,
            kind: None,
            retry_after: None,
        })?;
        let limits = serde_json::from_value(config)
            .map_err(|_| self.response_error(StatusCode::OK, &[], None, None))?;
        Ok(*self.limits.get_or_init(|| limits))
    }

    /// Comes before each request that changes something.
    pub(crate) fn check_revision(&self) -> Result<(), CallError> {
        self.limits().map(drop)
    }

    /// Submits an addition.
    pub fn add(&self, a: i64, b: i64) -> Result<CreatedView, CallError> {
        self.post("/api/jobs", &Operands { a, b })
    }

    /// Submits a script.
    pub fn run_js(&self, request: &RunJsRequest<impl Serialize>) -> Result<CreatedView, CallError> {
        self.post("/api/jobs/run-js", request)
    }

    /// Submits a program. `key` is a random idempotency key: calls with the same one create one job.
    pub fn run(&self, request: &RunRequest, key: &str) -> Result<Submission, CallError> {
        self.run_at("/api/jobs/run", request, key)
    }

    /// As [`Self::run`], for a job whose results [`Self::acknowledge`] deletes.
    pub fn run_acknowledged(
        &self,
        request: &impl serde::Serialize,
        key: &str,
    ) -> Result<Submission, CallError> {
        self.run_at("/api/jobs/run?acknowledge=1", request, key)
    }

    /// Deletes a job's results and their files, up to position `seq` in their order of arrival.
    pub fn acknowledge(&self, job: &str, seq: u64) -> Result<(), CallError> {
        let body = json!({"received": {job: seq}}).to_string();
        let response = self.ask(Method::POST, "/api/calls", Some(body.into()))?;
        match response.status.is_success() {
            true => Ok(()),
            false => self.read::<IgnoredAny>(response).map(drop),
        }
    }

    fn run_at(
        &self,
        path: &str,
        request: &impl serde::Serialize,
        key: &str,
    ) -> Result<Submission, CallError> {
        self.check_revision()?;
        let body = serde_json::to_vec(request).expect("a request has no unserialisable part");
        let headers = [self.authorization(), ("idempotency-key", key)];
        let response = loop {
            let body = Some(body.clone());
            let response = self.http.send(Method::POST, path, &headers, body)?;
            // The server is still processing an earlier request with this key, whose connection broke.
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

    /// Returns the state of a job, with its result.
    pub fn job(&self, job: &str) -> Result<JobState, CallError> {
        self.get(&format!("/api/jobs/{job}"))
    }

    /// Returns the state of a job without its result, which may be large.
    pub fn job_without_result(&self, job: &str) -> Result<JobState, CallError> {
        self.get(&format!("/api/jobs/{job}?result=none"))
    }

    /// Returns the state of a job as the server sends it, for printing.
    pub fn job_json(&self, job: &str) -> Result<Box<RawValue>, CallError> {
        self.get(&format!("/api/jobs/{job}"))
    }

    /// Lists jobs, newest first. `filters` are query parameters, such as `("status", "unfinished")`.
    pub fn jobs(&self, filters: &[(&str, &str)]) -> Result<WithJson<JobListView>, CallError> {
        self.get(&format!("/api/jobs?{}", query(filters)))
    }

    /// Returns the next events of a sharded job after the one numbered `after`. It does not wait for a rate limit.
    pub fn events(&self, job: &str, after: u64) -> Result<EventPage, CallError> {
        let path = format!("/api/jobs/{job}/events?limit=256&after={after}");
        self.read(self.ask(Method::GET, &path, None)?)
    }

    pub fn control_job(&self, job: &str, action: JobAction) -> Result<Controlled, CallError> {
        self.post(&format!("/api/jobs/{job}/{action}"), &json!({}))
    }

    /// Lists the newest scripts.
    pub fn sessions(&self, filters: &[(&str, &str)]) -> Result<SessionList, CallError> {
        self.get(&format!("/api/sessions?{}", query(filters)))
    }

    pub fn session(&self, id: ClientSessionId) -> Result<Option<SessionView>, CallError> {
        if_found(self.get(&format!("/api/sessions/{id}")))
    }

    pub fn cancel_session(&self, id: ClientSessionId) -> Result<Stopped, CallError> {
        self.post(&format!("/api/sessions/{id}/cancel"), &json!({}))
    }

    /// Runs a job's failed shards or items again.
    pub fn retry_job(&self, job: &str) -> Result<CreatedView, CallError> {
        self.post(&format!("/api/jobs/{job}/retry"), &json!({}))
    }

    /// Returns what a job's shards have lacked so far.
    pub fn job_misses(&self, job: &str) -> Result<http_api::JobMisses, CallError> {
        self.get(&format!("/api/jobs/{job}/misses"))
    }

    /// Stores the verdict on a job that has ended.
    pub fn judge_job(&self, job: &str, verdict: &http_api::JobVerdict) -> Result<(), CallError> {
        self.post(&format!("/api/jobs/{job}/verdict"), verdict)
            .map(|IgnoredAny| ())
    }

    /// Deletes an ended job with its results.
    pub fn delete_job(&self, job: &str) -> Result<(), CallError> {
        self.check_revision()?;
        let response = self.ask(Method::DELETE, &format!("/api/jobs/{job}"), None)?;
        match response.status {
            StatusCode::NO_CONTENT => Ok(()),
            _ => self.read(response).map(|IgnoredAny| ()),
        }
    }

    /// Cancels every unfinished job.
    pub fn stop_all(&self) -> Result<Stopped, CallError> {
        self.post("/api/jobs/stop-all", &json!({}))
    }

    /// Creates an invite for workers.
    pub fn invite(&self, request: &InviteRequest) -> Result<InviteCreated, CallError> {
        self.post("/api/invites/worker", request)
    }

    /// Works like [`Self::invite`] for a user's input, which may be out of range: the server adjusts or rejects it.
    pub fn invite_unchecked(&self, request: &impl Serialize) -> Result<InviteView, CallError> {
        self.post("/api/invites/worker", request)
    }

    /// Fails unless the server accepts the key.
    pub fn check_key(&self) -> Result<AuthCheck, CallError> {
        self.get("/api/auth/check")
    }

    /// Lists the named keys, without their secrets.
    pub fn keys(&self) -> Result<WithJson<KeyList>, CallError> {
        self.get("/api/keys")
    }

    /// Creates a named key.
    pub fn add_key(&self, name: &str, role: KeyRole) -> Result<WithJson<KeyCreated>, CallError> {
        let request = KeyRequest {
            name: name.to_owned(),
            role: Some(role),
        };
        self.post("/api/keys", &request)
    }

    /// Revokes a named key.
    pub fn remove_key(&self, name: &str) -> Result<(), CallError> {
        let path = format!("/api/keys/{}", quoted(name));
        self.check_revision()?;
        let response = self.ask(Method::DELETE, &path, None)?;
        match response.status.is_success() {
            true => Ok(()),
            false => {
                let retry_after = response.retry_after();
                Err(self.response_error(
                    response.status,
                    &response.body,
                    response.redirect_target,
                    retry_after,
                ))
            }
        }
    }

    /// Lists invites, newest first.
    pub fn invites(&self) -> Result<WithJson<InviteList>, CallError> {
        self.get("/api/invites")
    }

    /// Lists the device groups.
    pub fn groups(&self) -> Result<GroupList, CallError> {
        self.get("/api/groups")
    }

    /// Revokes an invite and disconnects the workers that used it.
    pub fn revoke_invite(&self, jti: &str) -> Result<InviteRevoked, CallError> {
        self.call(Method::DELETE, &format!("/api/invites/{jti}"), None)
    }

    /// Lists the connected workers.
    pub fn workers(&self) -> Result<WithJson<WorkerListView>, CallError> {
        self.get("/api/workers")
    }

    /// Like [`Self::workers`], with the members that are away and recent refusals.
    pub fn all_workers(&self) -> Result<WithJson<WorkerListView>, CallError> {
        self.get("/api/workers?all=1")
    }

    pub fn pause_devices(&self, devices: &DeviceSelection) -> Result<DevicesPaused, CallError> {
        self.post("/api/workers/pause", devices)
    }

    pub fn resume_devices(&self, devices: &DeviceSelection) -> Result<DevicesPaused, CallError> {
        self.post("/api/workers/resume", devices)
    }

    /// Lists the Python packages that the server offers.
    pub fn packages(&self) -> Result<PackageList, CallError> {
        self.get("/api/packages")
    }

    pub fn control_worker(
        &self,
        worker: &str,
        action: WorkerAction,
    ) -> Result<WorkerControlled, CallError> {
        self.post(&format!("/api/workers/{worker}/{action}"), &json!({}))
    }

    pub fn name_device(
        &self,
        worker: &str,
        naming: &DeviceNaming,
    ) -> Result<DeviceNaming, CallError> {
        self.post(&format!("/api/workers/{worker}/name"), naming)
    }

    /// Returns the statistics of jobs and workers.
    pub fn metrics(&self) -> Result<ClusterMetrics, CallError> {
        self.get("/api/metrics/cluster")
    }

    /// Returns the unfinished and the recent jobs of [`Self::metrics`].
    pub fn job_metrics(&self) -> Result<WithJson<MetricsView>, CallError> {
        self.get("/api/metrics/cluster")
    }

    /// Passes each state of a job to `on_state` until that returns `true`, and returns that state; `None` on timeout.
    ///
    /// `T` is [`JobState`] or a view of it. Streamed states lack the job's result, but the returned state has it.
    ///
    /// Temporary errors, as during a server restart or overload, also go to `on_state` and are then retried. An error
    /// from `on_state` ends the wait.
    pub fn watch<T: DeserializeOwned, E: From<CallError>>(
        &self,
        job: &str,
        poll: PollOptions,
        mut on_state: impl FnMut(Result<&T, &CallError>) -> Result<bool, E>,
    ) -> Result<Option<T>, E> {
        let path = format!("/api/jobs/{job}");
        let mut pauses = poll.pauses();
        let mut health = StreamHealth::Untried;
        loop {
            let response = self.ask(Method::GET, &path, None);
            let seen = response.map_err(Into::into).and_then(|it| self.read(it));
            let mut retry_after = None;
            match seen {
                Ok(state) => {
                    if on_state(Ok(&state))? {
                        return Ok(Some(state));
                    }
                }
                Err(error) if error.is_transient() => {
                    on_state(Err(&error))?;
                    retry_after = error.pause();
                }
                Err(error) if error.is_wrong_base_path() && self.http.search() => continue,
                Err(error) => return Err(error.into()),
            }
            let Some(pause) = pauses.next() else {
                return Ok(None);
            };
            if retry_after.is_none()
                && poll.listens_from.is_some_and(|it| pause >= it)
                && health != StreamHealth::Buffered
                && self.listen::<T, E>(job, pauses.left(), &mut health, &mut on_state)?
            {
                continue;
            }
            let pause = retry_after.map_or(pause, |requested| requested.max(pause));
            thread::sleep(pause.min(pauses.left()));
        }
    }

    /// Passes streamed states to `on_state`, and updates `health`. Returns whether `on_state` accepted one. Returns
    /// `false` if the stream is unavailable, as on a busy server.
    fn listen<T: DeserializeOwned, E>(
        &self,
        job: &str,
        limit: Duration,
        health: &mut StreamHealth,
        on_state: &mut impl FnMut(Result<&T, &CallError>) -> Result<bool, E>,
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
            if on_state(Ok(&state))? {
                return Ok(true);
            }
        }
        health.learn(has_events);
        Ok(false)
    }

    /// Sends an authenticated request with `json` as its body, and returns the response whatever its status.
    pub fn ask(
        &self,
        method: Method,
        path: &str,
        json: Option<Vec<u8>>,
    ) -> Result<Reply, Unreachable> {
        self.http.send(method, path, &[self.authorization()], json)
    }

    /// Returns the header that carries the key.
    pub(crate) fn authorization(&self) -> (&'static str, &str) {
        (self.key.0, &self.key.1)
    }

    /// Reads a route that has no method of its own.
    pub fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, CallError> {
        self.call(Method::GET, path, None)
    }

    fn post<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T, CallError> {
        let body = serde_json::to_vec(body).expect("a request has no unserialisable part");
        self.call(Method::POST, path, Some(body))
    }

    /// Sends a request and parses the response. Waits and retries after `Retry-After`, and searches for the server's
    /// base path if the given one is wrong.
    fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Vec<u8>>,
    ) -> Result<T, CallError> {
        if !method.is_safe() {
            self.check_revision()?;
        }
        loop {
            let response = self.ask(method.clone(), path, body.clone())?;
            let error = match self.read(response) {
                Err(error) => error,
                read => return read,
            };
            match error.pause().filter(|pause| *pause <= MAX_PAUSE) {
                Some(pause) => {
                    (self.on_rate_limit)(self.host(), pause);
                    thread::sleep(pause);
                }
                None if error.is_wrong_base_path() && self.http.search() => {}
                None => return Err(error),
            }
        }
    }

    pub(crate) fn read<T: DeserializeOwned>(&self, response: Reply) -> Result<T, CallError> {
        let read = response.json().filter(|_| response.status.is_success());
        read.ok_or_else(|| {
            let retry_after = response.retry_after();
            self.response_error(
                response.status,
                &response.body,
                response.redirect_target,
                retry_after,
            )
        })
    }

    /// Converts an unexpected response into an error.
    pub(crate) fn response_error(
        &self,
        status: StatusCode,
        body: &[u8],
        redirect_target: Option<String>,
        retry_after: Option<Duration>,
    ) -> CallError {
        match error_text(body).filter(|_| !status.is_success()) {
            Some(text) => CallError::Rejected {
                status,
                text,
                hint: error_hint(body).filter(|_| status != StatusCode::UNAUTHORIZED),
                kind: error_kind(body),
                retry_after,
            },
            None => CallError::InvalidResponse {
                host: self.host().to_string(),
                status,
                redirect_target,
                retry_after,
            },
        }
    }
}

fn if_found<T>(response: Result<T, CallError>) -> Result<Option<T>, CallError> {
    match response {
        Err(CallError::Rejected {
            status: StatusCode::NOT_FOUND,
            ..
        }) => Ok(None),
        other => other.map(Some),
    }
}
