//! The HTTP client of all tests and benchmarks: blocking, with plain JSON in and out.
//!
//! It is untyped on purpose: a test that used the product's own types would not notice a renamed field. It follows no
//! redirect, and an error status is not an `Err`.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use http_api::RunJsRequest;
use sdk::PollOptions;
use serde_json::{Value, json};
use ureq::http::{self, HeaderMap};

/// The timeout of a request. It is long because some routes respond only after a timeout of their own.
const CALL_LIMIT: Duration = Duration::from_secs(120);
/// The idle time after which a pooled connection is not used again, because the server may be closing it.
const MAX_IDLE: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_millis(50);
const NO_HEADERS: [(&str, &str); 0] = [];
const JSON_TYPE: [(&str, &str); 1] = [("content-type", "application/json")];

/// An HTTP response that has been read to its end.
#[derive(Debug)]
pub struct Response {
    pub status: u16,
    pub headers: HeaderMap,
    pub text: String,
    /// The JSON body, or null if it is not JSON.
    pub body: Value,
}

impl Response {
    /// Returns the body, and panics if it is not JSON.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|error| panic!("{error}: {}", self.text))
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        let value = self.headers.get(name)?;
        Some(value.to_str().expect("the header is ASCII"))
    }

    /// Asserts a problem document with this status, and returns its `error` message.
    pub fn error(&self, status: u16) -> String {
        assert_eq!(self.status, status, "{}", self.text);
        let problem = self.json();
        assert_eq!(problem["status"], status);
        assert_eq!(problem["detail"], problem["error"]);
        assert_eq!(self.header("content-type"), Some("application/json"));
        problem["error"].as_str().expect("a text").to_owned()
    }
}

/// A client of one server. Clones share their connections.
#[derive(Debug, Clone)]
pub struct ApiClient {
    base: String,
    key: Option<String>,
    agent: ureq::Agent,
}

impl ApiClient {
    /// Creates a client of the server at `base` (origin and base path).
    pub fn new(base: impl AsRef<str>, key: impl AsRef<str>) -> Self {
        let config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .max_redirects(0)
            .max_idle_age(MAX_IDLE)
            .proxy(None)
            .timeout_global(Some(CALL_LIMIT));
        Self {
            base: base.as_ref().trim_end_matches('/').to_owned(),
            key: Some(key.as_ref().to_owned()),
            agent: config.build().into(),
        }
    }

    /// Returns a client with the same key for another base URL.
    #[must_use]
    pub fn at(&self, base: &str) -> Self {
        Self {
            base: base.to_owned(),
            ..self.clone()
        }
    }

    #[must_use]
    pub fn without_key(&self) -> Self {
        Self {
            key: None,
            ..self.clone()
        }
    }

    /// Returns the server's base URL, without a trailing slash.
    pub fn base(&self) -> &str {
        &self.base
    }

    /// Sends a request, and returns the response before its body is read.
    pub fn open(
        &self,
        method: &str,
        path: &str,
        headers: &[(impl AsRef<str>, impl AsRef<str>)],
        body: Vec<u8>,
    ) -> Result<http::Response<ureq::Body>> {
        let mut request = http::Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.base));
        if let Some(key) = &self.key {
            request = request.header("authorization", format!("Bearer {key}"));
        }
        for (name, value) in headers {
            request = request.header(name.as_ref(), value.as_ref());
        }
        let response = self.agent.run(request.body(body)?);
        response.with_context(|| format!("{method} {path} got no response from {}", self.base))
    }

    /// Sends a request, and reads the whole response.
    pub fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(impl AsRef<str>, impl AsRef<str>)],
        body: Vec<u8>,
    ) -> Result<Response> {
        let (head, body) = self.open(method, path, headers, body)?.into_parts();
        let text = body.into_with_config().lossy_utf8(true).read_to_string()?;
        Ok(Response {
            status: head.status.as_u16(),
            headers: head.headers,
            body: serde_json::from_str(&text).unwrap_or_default(),
            text,
        })
    }

    pub fn get(&self, path: &str) -> Result<Response> {
        self.send("GET", path, &NO_HEADERS, Vec::new())
    }

    /// Sends a GET request and returns the body as text.
    pub fn text(&self, path: &str) -> Result<String> {
        Ok(self.get(path)?.text)
    }

    pub fn post(&self, path: &str, body: &Value) -> Result<Response> {
        self.send("POST", path, &JSON_TYPE, body.to_string().into_bytes())
    }

    /// Sends a POST request and returns the raw response body.
    pub fn post_bytes(&self, path: &str, body: &Value) -> Result<Vec<u8>> {
        let response = self.open("POST", path, &JSON_TYPE, body.to_string().into_bytes())?;
        Ok(response.into_body().into_with_config().read_to_vec()?)
    }

    /// Uploads a file, and returns its hash.
    pub fn upload(&self, bytes: Vec<u8>) -> Result<Value> {
        Ok(self.send("POST", "/api/files", &JSON_TYPE, bytes)?.body["hash"].take())
    }

    pub fn delete(&self, path: &str) -> Result<Response> {
        self.send("DELETE", path, &NO_HEADERS, Vec::new())
    }

    /// Creates an invite and returns the response (see `docs/API.md`).
    pub fn invite(&self) -> Result<Value> {
        expect(201, self.post("/api/invites/worker", &json!({}))?)
    }

    /// Creates an invite and returns its full link.
    pub fn invite_url(&self) -> Result<String> {
        let invite = self.invite()?;
        let url = invite["inviteUrl"].as_str();
        Ok(url.context("an invite has an inviteUrl")?.to_owned())
    }

    /// Submits a script and returns the job's id.
    pub fn run_js(&self, body: &Value) -> Result<String> {
        job_id(&expect(201, self.post("/api/jobs/run-js", body)?)?)
    }

    /// Submits a typed request and returns the job's id.
    pub fn submit(&self, request: &RunJsRequest) -> Result<String> {
        self.run_js(&serde_json::to_value(request)?)
    }

    /// Cancels a job. Fails if the job has already ended.
    pub fn cancel(&self, id: &str) -> Result<()> {
        let response = self.post(&format!("/api/jobs/{id}/cancel"), &json!({}))?;
        expect(200, response).map(drop)
    }

    /// Submits an addition and returns the job's id.
    pub fn add(&self, a: i64, b: i64) -> Result<String> {
        job_id(&expect(
            201,
            self.post("/api/jobs", &json!({"a": a, "b": b}))?,
        )?)
    }

    /// Returns the job's state (see `docs/API.md`).
    pub fn job(&self, id: &str) -> Result<Value> {
        expect(200, self.get(&format!("/api/jobs/{id}"))?)
    }

    /// Lists the connected workers (see `docs/API.md`).
    pub fn workers(&self) -> Result<Value> {
        expect(200, self.get("/api/workers")?)
    }

    /// Waits until the job is done and returns its result. A failed job is an error.
    pub async fn result(&self, id: &str, limit: Duration) -> Result<Value> {
        let mut job = self.ended(id, limit).await?;
        ensure!(job["status"] == json!("done"), "the job failed: {job}");
        Ok(job["result"].take())
    }

    /// Waits until the job is done or has failed, and returns its state.
    pub async fn ended(&self, id: &str, limit: Duration) -> Result<Value> {
        self.wait_for_job(id, limit, |job| {
            job["status"] == json!("done") || job["status"] == json!("failed")
        })
        .await
    }

    /// Waits until at least `count` of the job's shards are completed.
    pub async fn completed(&self, id: &str, count: u64, limit: Duration) -> Result<Value> {
        self.wait_for_job(id, limit, |job| {
            job["task"]["shards"]["completed"].as_u64() >= Some(count)
        })
        .await
    }

    /// Waits until at least `count` workers are connected.
    pub async fn joined(&self, count: u64, limit: Duration) -> Result<Value> {
        let mut pauses = poll_options(limit).pauses();
        loop {
            match (self.workers(), pauses.next()) {
                (Ok(workers), _) if workers["count"].as_u64() >= Some(count) => return Ok(workers),
                (_, Some(pause)) => tokio::time::sleep(pause).await,
                (other, None) => bail!("not {count} workers within {limit:?}: {other:?}"),
            }
        }
    }

    /// Waits until the job's state passes a test, and returns that state.
    pub async fn wait_for_job(
        &self,
        id: &str,
        limit: Duration,
        is_reached: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        let mut pauses = poll_options(limit).pauses();
        loop {
            let job = self.job(id)?;
            if is_reached(&job) {
                return Ok(job);
            }
            let pause = pauses.next();
            let pause = pause.with_context(|| format!("not after {limit:?}: {job}"))?;
            tokio::time::sleep(pause).await;
        }
    }
}

fn poll_options(limit: Duration) -> PollOptions {
    PollOptions {
        limit,
        pause: POLL,
        listens_from: None,
    }
}

fn expect(status: u16, response: Response) -> Result<Value> {
    ensure!(
        response.status == status,
        "status {} instead of {status}: {}",
        response.status,
        response.body
    );
    Ok(response.body)
}

fn job_id(created: &Value) -> Result<String> {
    let id = created["jobId"].as_str();
    Ok(id.context("a created job has a jobId")?.to_owned())
}
