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
pub struct Answer {
    /// HTTP status.
    pub status: u16,
    /// The body; null if it is not JSON.
    pub body: Value,
}

/// A client of one server.
#[derive(Debug, Clone)]
pub struct ApiClient(Client);

impl ApiClient {
    /// A client of the server at `base` (origin and base path).
    ///
    /// # Panics
    /// `base` is no such address.
    pub fn new(base: impl AsRef<str>, key: impl AsRef<str>) -> Self {
        let host = base.as_ref().parse().expect("the address of a server");
        let http_options = HttpOptions {
            limit: CALL_LIMIT,
            ..HttpOptions::default()
        };
        Self(Client::with(Http::new(host, &http_options), key.as_ref()))
    }

    /// Where the server is, without a trailing slash.
    pub fn base(&self) -> &str {
        self.0.host().as_str()
    }

    /// GET `path`, accepting any status.
    ///
    /// # Errors
    /// The server cannot be reached.
    pub fn get(&self, path: &str) -> Result<Answer> {
        self.ask(Method::GET, path, None)
    }

    /// GET `path` and return the body as text.
    ///
    /// # Errors
    /// The server cannot be reached.
    pub fn text(&self, path: &str) -> Result<String> {
        Ok(String::from_utf8(
            self.0.ask(Method::GET, path, None)?.body,
        )?)
    }

    /// POST `body` to `path`, accepting any status.
    ///
    /// # Errors
    /// The server cannot be reached.
    pub fn post(&self, path: &str, body: &Value) -> Result<Answer> {
        self.ask(Method::POST, path, Some(body))
    }

    /// POST `body` to `path` and return the bytes of the response.
    ///
    /// # Errors
    /// The server cannot be reached.
    pub fn post_bytes(&self, path: &str, body: &Value) -> Result<Vec<u8>> {
        let body = body.to_string().into_bytes();
        Ok(self.0.ask(Method::POST, path, Some(body))?.body)
    }

    /// Uploads a file, and returns its hash.
    ///
    /// # Errors
    /// The server cannot be reached.
    pub fn upload(&self, bytes: Vec<u8>) -> Result<Value> {
        let response = self.0.ask(Method::POST, "/api/files", Some(bytes))?;
        Ok(serde_json::from_slice::<Value>(&response.body)?["hash"].take())
    }

    /// DELETE `path`, accepting any status.
    ///
    /// # Errors
    /// The server cannot be reached.
    pub fn delete(&self, path: &str) -> Result<Answer> {
        self.ask(Method::DELETE, path, None)
    }

    fn ask(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Answer> {
        let body = body.map(|body| body.to_string().into_bytes());
        let answer = self.0.ask(method, path, body)?;
        Ok(Answer {
            status: answer.status.as_u16(),
            body: answer.json().unwrap_or(Value::Null),
        })
    }

    /// Creates an invite and returns the response (see `docs/API.md`).
    ///
    /// # Errors
    /// The request is rejected, or the server cannot be reached.
    pub fn invite(&self) -> Result<Value> {
        expect(201, self.post("/api/invites/worker", &json!({}))?)
    }

    /// Makes an invite and returns its full link.
    ///
    /// # Errors
    /// The request is rejected, or the server cannot be reached.
    pub fn invite_url(&self) -> Result<String> {
        let invite = self.invite()?;
        let url = invite["inviteUrl"].as_str();
        Ok(url.context("an invite has an inviteUrl")?.to_owned())
    }

    /// Submits a script and returns the job's id.
    ///
    /// # Errors
    /// The request is rejected, or the server cannot be reached.
    pub fn run_js(&self, body: &Value) -> Result<String> {
        job_id(&expect(201, self.post("/api/jobs/run-js", body)?)?)
    }

    /// Submits a typed request and returns the job's id.
    ///
    /// # Errors
    /// The request is rejected, or the server cannot be reached.
    pub fn submit(&self, request: &RunJsRequest) -> Result<String> {
        self.run_js(&serde_json::to_value(request)?)
    }

    /// Cancels a job.
    ///
    /// # Errors
    /// It has ended, or the server cannot be reached.
    pub fn cancel(&self, id: &str) -> Result<()> {
        let answer = self.post(&format!("/api/jobs/{id}/cancel"), &json!({}))?;
        expect(200, answer).map(drop)
    }

    /// Submits an addition and returns the job's id.
    ///
    /// # Errors
    /// The request is rejected, or the server cannot be reached.
    pub fn add(&self, a: i64, b: i64) -> Result<String> {
        job_id(&expect(
            201,
            self.post("/api/jobs", &json!({"a": a, "b": b}))?,
        )?)
    }

    /// The job's state (see `docs/API.md`).
    ///
    /// # Errors
    /// The request is rejected, or the server cannot be reached.
    pub fn job(&self, id: &str) -> Result<Value> {
        expect(200, self.get(&format!("/api/jobs/{id}"))?)
    }

    /// The connected workers (see `docs/API.md`).
    ///
    /// # Errors
    /// The request is rejected, or the server cannot be reached.
    pub fn workers(&self) -> Result<Value> {
        expect(200, self.get("/api/workers")?)
    }

    /// Waits until the job is done and returns its result.
    ///
    /// # Errors
    /// The job failed, or did not end within `limit`.
    pub async fn result(&self, id: &str, limit: Duration) -> Result<Value> {
        let mut job = self.ended(id, limit).await?;
        ensure!(job["status"] == json!("done"), "the job failed: {job}");
        Ok(job["result"].take())
    }

    /// Waits until the job has ended, well or not, and returns its state.
    ///
    /// # Errors
    /// It did not end within `limit`.
    pub async fn ended(&self, id: &str, limit: Duration) -> Result<Value> {
        self.wait_for_job(id, limit, |job| {
            job["status"] == json!("done") || job["status"] == json!("failed")
        })
        .await
    }

    /// Waits until at least `count` of the job's shards are completed.
    ///
    /// # Errors
    /// They were not within `limit`.
    pub async fn completed(&self, id: &str, count: u64, limit: Duration) -> Result<Value> {
        self.wait_for_job(id, limit, |job| {
            job["task"]["shards"]["completed"].as_u64() >= Some(count)
        })
        .await
    }

    /// Waits until at least `count` workers are connected.
    ///
    /// # Errors
    /// They were not within `limit`.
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
        is_there: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        let mut pauses = poll_options(limit).pauses();
        loop {
            let job = self.job(id)?;
            if is_there(&job) {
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
        listens: false,
    }
}

fn expect(status: u16, answer: Answer) -> Result<Value> {
    ensure!(
        answer.status == status,
        "status {} instead of {status}: {}",
        answer.status,
        answer.body
    );
    Ok(answer.body)
}

fn job_id(created: &Value) -> Result<String> {
    let id = created["jobId"].as_str();
    Ok(id.context("a created job has a jobId")?.to_owned())
}
