//! A blocking HTTP API client: plain JSON in and out, with the client key.
//!
//! It is untyped on purpose: a test that used the product's own types would not notice a renamed field. Tests
//! and benchmarks call it from a thread that is waiting anyway.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use sdk::{Client, Http, HttpOptions, PollOptions};
use serde_json::{Value, json};
use shared::api::RunJsRequest;
use ureq::http::Method;

const CALL_LIMIT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(50);

/// A raw HTTP response.
#[derive(Debug)]
pub struct Response {
    pub status: u16,
    /// The JSON body, or null if it is not JSON.
    pub body: Value,
}

/// A client of one server.
#[derive(Debug, Clone)]
pub struct ApiClient(Client);

impl ApiClient {
    /// Creates a client of the server at `base` (origin and base path).
    pub fn new(base: impl AsRef<str>, key: impl AsRef<str>) -> Self {
        let host = base.as_ref().parse().expect("the address of a server");
        let http_options = HttpOptions {
            limit: CALL_LIMIT,
            ..HttpOptions::default()
        };
        Self(Client::with(Http::new(host, &http_options), key.as_ref()))
    }

    /// Returns the server's base URL, without a trailing slash.
    pub fn base(&self) -> &str {
        self.0.host().as_str()
    }

    /// Sends a GET request. An error status is not an `Err`.
    pub fn get(&self, path: &str) -> Result<Response> {
        self.ask(Method::GET, path, None)
    }

    /// Sends a GET request and returns the body as text.
    pub fn text(&self, path: &str) -> Result<String> {
        Ok(String::from_utf8(
            self.0.ask(Method::GET, path, None)?.body,
        )?)
    }

    /// Sends a POST request. An error status is not an `Err`.
    pub fn post(&self, path: &str, body: &Value) -> Result<Response> {
        self.ask(Method::POST, path, Some(body))
    }

    /// Sends a POST request and returns the raw response body.
    pub fn post_bytes(&self, path: &str, body: &Value) -> Result<Vec<u8>> {
        let body = body.to_string().into_bytes();
        Ok(self.0.ask(Method::POST, path, Some(body))?.body)
    }

    /// Uploads a file, and returns its hash.
    pub fn upload(&self, bytes: Vec<u8>) -> Result<Value> {
        let response = self.0.ask(Method::POST, "/api/files", Some(bytes))?;
        Ok(serde_json::from_slice::<Value>(&response.body)?["hash"].take())
    }

    /// Sends a DELETE request. An error status is not an `Err`.
    pub fn delete(&self, path: &str) -> Result<Response> {
        self.ask(Method::DELETE, path, None)
    }

    fn ask(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Response> {
        let body = body.map(|body| body.to_string().into_bytes());
        let response = self.0.ask(method, path, body)?;
        Ok(Response {
            status: response.status.as_u16(),
            body: response.json().unwrap_or(Value::Null),
        })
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

    async fn wait_for_job(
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
