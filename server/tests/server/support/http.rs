//! The test harness's HTTP client, on threads of its own, so that a server in the test's runtime can respond.

use std::io::{BufRead, BufReader};

use serde_json::Value;
use testkit::ApiClient;
pub(crate) use testkit::api::Response;
use tokio::sync::mpsc;

/// An HTTP client for one server, which panics if a request gets no response.
#[derive(Debug, Clone)]
pub(crate) struct Client(ApiClient);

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

impl Client {
    pub(crate) fn new(base: &str, key: &str) -> Self {
        Self(ApiClient::new(base, key))
    }

    /// Returns a client with the same key for another server.
    pub(crate) fn at(&self, base: &str) -> Self {
        Self(self.0.at(base))
    }

    pub(crate) fn without_key(&self) -> Self {
        Self(self.0.without_key())
    }

    async fn blocking<T: Send + 'static>(
        &self,
        call: impl FnOnce(ApiClient) -> anyhow::Result<T> + Send + 'static,
    ) -> T {
        let api = self.0.clone();
        let outcome = tokio::task::spawn_blocking(|| call(api)).await;
        outcome.unwrap().unwrap()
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
        let path = path.to_owned();
        self.blocking(move |api| {
            let mut response = api.open("GET", &path, &[("accept", "*/*")], Vec::new())?;
            assert_eq!(response.status(), 200);
            Ok(response.body_mut().read_to_vec()?)
        })
        .await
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
        let (method, path) = (method.to_owned(), path.to_owned());
        let owned = |&(name, value): &(&str, &str)| (name.to_owned(), value.to_owned());
        let headers: Vec<_> = headers.iter().map(owned).collect();
        self.blocking(move |api| api.send(&method, &path, &headers, body))
            .await
    }

    /// Submits a job that must be accepted, and returns its id.
    pub(crate) async fn submit(&self, path: &str, body: &Value) -> String {
        let response = self.post(path, body).await;
        assert_eq!(response.status, 201, "{}", response.text);
        response.json()["jobId"].as_str().expect("an id").to_owned()
    }

    /// Returns a job's status.
    pub(crate) async fn job(&self, id: &str) -> Value {
        let id = id.to_owned();
        self.blocking(move |api| api.job(&id)).await
    }

    pub(crate) async fn job_without_result(&self, id: &str) -> Value {
        self.job(&format!("{id}?result=none")).await
    }

    /// Opens a job's event stream, which starts with a snapshot.
    pub(crate) async fn stream(&self, id: &str) -> Follower {
        self.events(&format!("/api/jobs/{id}/stream")).await
    }

    pub(crate) async fn events(&self, path: &str) -> Follower {
        let (path, accept) = (path.to_owned(), [("accept", "text/event-stream")]);
        let response = self.blocking(move |api| api.open("GET", &path, &accept, Vec::new()));
        let (head, body) = response.await.into_parts();
        let (sender, lines) = mpsc::unbounded_channel();
        std::thread::spawn(move || {
            let received = BufReader::new(body.into_reader()).lines();
            received
                .map_while(Result::ok)
                .try_for_each(|line| sender.send(line))
        });
        Follower {
            headers: head.headers,
            lines,
        }
    }

    /// Creates an invite, and returns its token.
    pub(crate) async fn invite(&self) -> String {
        let invite = self.blocking(|api| api.invite()).await;
        invite["inviteToken"].as_str().expect("a token").to_owned()
    }
}
