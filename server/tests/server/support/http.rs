//! Test API client that returns error responses instead of failing on them.

use std::io::{BufRead, BufReader};

use serde_json::Value;
use tokio::sync::mpsc;

/// An HTTP client for one server.
#[derive(Debug, Clone)]
pub(crate) struct Client {
    base: String,
    key: Option<String>,
    agent: ureq::Agent,
}

/// An HTTP response with its body as text.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) headers: ureq::http::HeaderMap,
    pub(crate) text: String,
}

/// An open stream of Server-Sent Events.
#[derive(Debug)]
pub(crate) struct Follower {
    pub(crate) headers: ureq::http::HeaderMap,
    lines: mpsc::UnboundedReceiver<String>,
}

impl Follower {
    /// Returns the name and data of the next event, or `None` once the server has closed the stream.
    pub(crate) async fn next(&mut self) -> Option<(String, Value)> {
        let mut name = String::new();
        let mut data = String::new();
        while let Some(line) = self.lines.recv().await {
            if let Some(text) = line.strip_prefix("event: ") {
                name = text.into();
            } else if let Some(text) = line.strip_prefix("data: ") {
                data = text.into();
            } else if line.is_empty() && !name.is_empty() {
                return Some((name, serde_json::from_str(&data).unwrap()));
            }
        }
        None
    }
}

impl Response {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|error| panic!("{error}: {}", self.text))
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|value| value.to_str().unwrap())
    }

    /// Asserts a problem document with this status, and returns its `error` message.
    pub(crate) fn error(&self, status: u16) -> String {
        assert_eq!(self.status, status, "{}", self.text);
        let problem = self.json();
        assert_eq!(problem["status"], status);
        assert_eq!(problem["detail"], problem["error"]);
        assert_eq!(self.header("content-type"), Some("application/json"));
        problem["error"].as_str().expect("a text").to_owned()
    }
}

impl Client {
    pub(crate) fn new(base: &str, key: &str) -> Self {
        let agent = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .max_redirects(0)
            .build();
        Self {
            base: base.into(),
            key: Some(key.into()),
            agent: agent.into(),
        }
    }

    /// Returns a client with the same key for another server.
    pub(crate) fn at(&self, base: &str) -> Self {
        Self {
            base: base.into(),
            ..self.clone()
        }
    }

    pub(crate) fn without_key(&self) -> Self {
        Self {
            key: None,
            ..self.clone()
        }
    }

    pub(crate) async fn get(&self, path: &str) -> Response {
        self.get_with(path, &[]).await
    }

    pub(crate) async fn get_with(&self, path: &str, headers: &[(&str, &str)]) -> Response {
        self.send("GET", path, headers, Vec::new()).await
    }

    pub(crate) async fn post(&self, path: &str, body: &Value) -> Response {
        let headers = [("content-type", "application/json")];
        self.send("POST", path, &headers, body.to_string().into_bytes())
            .await
    }

    /// Returns the binary body of a response that must succeed.
    pub(crate) async fn download(&self, path: &str) -> Vec<u8> {
        let request = self.agent.get(format!("{}{path}", self.base));
        let request = request.header(
            "authorization",
            format!("Bearer {}", self.key.as_ref().unwrap()),
        );
        let body = tokio::task::spawn_blocking(move || {
            let mut response = request.call().unwrap();
            assert_eq!(response.status(), 200);
            response.body_mut().read_to_vec().unwrap()
        });
        body.await.unwrap()
    }

    pub(crate) async fn delete(&self, path: &str) -> Response {
        self.send("DELETE", path, &[], Vec::new()).await
    }

    pub(crate) async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: Vec<u8>,
    ) -> Response {
        let mut request = ureq::http::Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.base));
        if let Some(key) = &self.key {
            request = request.header("authorization", format!("Bearer {key}"));
        }
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(body).unwrap();
        let agent = self.agent.clone();
        let response = tokio::task::spawn_blocking(move || {
            let mut response = agent.run(request).unwrap();
            Response {
                status: response.status().as_u16(),
                headers: response.headers().clone(),
                text: response.body_mut().read_to_string().unwrap(),
            }
        });
        response.await.unwrap()
    }

    /// Submits a job that must be accepted, and returns its id.
    pub(crate) async fn submit(&self, path: &str, body: &Value) -> String {
        let response = self.post(path, body).await;
        assert_eq!(response.status, 201, "{}", response.text);
        response.json()["jobId"].as_str().expect("an id").to_owned()
    }

    /// Returns a job's status.
    pub(crate) async fn job(&self, id: &str) -> Value {
        let response = self.get(&format!("/api/jobs/{id}")).await;
        assert_eq!(response.status, 200, "{}", response.text);
        response.json()
    }

    pub(crate) async fn job_without_result(&self, id: &str) -> Value {
        let response = self.get(&format!("/api/jobs/{id}?result=none")).await;
        assert_eq!(response.status, 200, "{}", response.text);
        response.json()
    }

    /// Opens a job's event stream, which starts with a snapshot.
    pub(crate) async fn stream(&self, id: &str) -> Follower {
        self.events(&format!("/api/jobs/{id}/stream")).await
    }

    pub(crate) async fn events(&self, path: &str) -> Follower {
        let request = self.agent.get(format!("{}{path}", self.base));
        let mut request = request.header("accept", "text/event-stream");
        if let Some(key) = &self.key {
            request = request.header("authorization", format!("Bearer {key}"));
        }
        let (sender, lines) = mpsc::unbounded_channel();
        let headers = tokio::task::spawn_blocking(move || {
            let response = request.call().unwrap();
            let headers = response.headers().clone();
            let body = BufReader::new(response.into_body().into_reader());
            std::thread::spawn(move || {
                for line in body.lines().map_while(Result::ok) {
                    if sender.send(line).is_err() {
                        return;
                    }
                }
            });
            headers
        });
        Follower {
            headers: headers.await.unwrap(),
            lines,
        }
    }

    /// Creates an invite, and returns its token.
    pub(crate) async fn invite(&self) -> String {
        let response = self
            .post("/api/invites/worker", &serde_json::json!({}))
            .await;
        assert_eq!(response.status, 201, "{}", response.text);
        response.json()["inviteToken"]
            .as_str()
            .expect("a token")
            .to_owned()
    }
}
