//! A WebSocket client for browser debugging protocols: numbered calls, and events.
//!
//! It serves both the DevTools protocol and WebDriver BiDi, which differ here only in their error format.
//! Unlike a fully typed protocol crate, it also receives events from a tab's Web Workers and compiles in a
//! second. Tabs, workers and clicks are in `cdp` and `bidi`.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

/// Timeout for a call to the browser.
const CALL_LIMIT: Duration = Duration::from_secs(30);

/// Screenshots and job results come in one message.
const MAX_MESSAGE_BYTES: usize = 256 << 20;

/// An event sent by the browser.
#[derive(Debug, Clone)]
pub(crate) struct Event {
    /// The event's DevTools session; `None` for browser-level events and in BiDi.
    pub(crate) session: Option<String>,
    /// `Domain.event` or `module.event`.
    pub(crate) method: String,
    pub(crate) params: Value,
}

type Response = Result<Value, String>;
type Pending = Arc<Mutex<HashMap<u64, oneshot::Sender<Response>>>>;

/// A connection to a browser. Clones share it; it ends when the browser does.
#[derive(Debug, Clone)]
pub(crate) struct Connection {
    next_id: Arc<AtomicU64>,
    outgoing: mpsc::UnboundedSender<Message>,
    pending: Pending,
}

impl Connection {
    /// Connects to a browser's debugging address (`ws://…`). Events go to `events`, in order.
    pub(crate) async fn connect(url: &str, events: mpsc::UnboundedSender<Event>) -> Result<Self> {
        let config = WebSocketConfig::default()
            .max_message_size(Some(MAX_MESSAGE_BYTES))
            .max_frame_size(Some(MAX_MESSAGE_BYTES));
        let (socket, _) =
            tokio_tungstenite::connect_async_with_config(url, Some(config), true).await?;
        let (mut sink, mut stream) = socket.split();
        let (outgoing, mut queue) = mpsc::unbounded_channel();
        let pending = Pending::default();
        tokio::spawn(async move {
            while let Some(message) = queue.recv().await {
                if sink.send(message).await.is_err() {
                    break;
                }
            }
        });
        let responses = Arc::clone(&pending);
        tokio::spawn(async move {
            while let Some(Ok(message)) = stream.next().await {
                if let Message::Text(text) = message {
                    receive(&text, &responses, &events);
                }
            }
            // Dropping the senders tells pending callers that the browser is gone.
            lock(&responses).clear();
        });
        Ok(Self {
            next_id: Arc::new(AtomicU64::new(1)),
            outgoing,
            pending,
        })
    }

    /// Calls `method` in `session` (`None`: the browser itself) and waits for the response.
    pub(crate) async fn call(
        &self,
        session: Option<&str>,
        method: &str,
        params: Value,
    ) -> Result<Value> {
        let response = self.send(session, method, params)?;
        let response = tokio::time::timeout(CALL_LIMIT, response)
            .await
            .with_context(|| format!("{method} got no response within {CALL_LIMIT:?}"))?;
        response
            .map_err(|_| anyhow!("the browser ended during {method}"))?
            .map_err(|error| anyhow!("{method}: {error}"))
    }

    /// Calls `method` without waiting for the response, for callers that must not block.
    pub(crate) fn notify(&self, session: Option<&str>, method: &str, params: Value) {
        // If the browser is gone, the next awaited call reports it.
        let _ = self.send(session, method, params);
    }

    fn send(
        &self,
        session: Option<&str>,
        method: &str,
        params: Value,
    ) -> Result<oneshot::Receiver<Response>> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let mut message = json!({"id": id, "method": method, "params": params});
        if let Some(session) = session {
            message["sessionId"] = session.into();
        }
        let (sender, receiver) = oneshot::channel();
        lock(&self.pending).insert(id, sender);
        self.outgoing
            .send(Message::text(message.to_string()))
            .map_err(|_| anyhow!("the browser is gone, {method} cannot be called"))?;
        Ok(receiver)
    }
}

fn receive(text: &str, pending: &Pending, events: &mpsc::UnboundedSender<Event>) {
    let Ok(mut message) = serde_json::from_str::<Value>(text) else {
        return;
    };
    if let Some(id) = message["id"].as_u64() {
        let response = match message.get("error") {
            Some(error) => Err(error_message(error, &message["message"])),
            None => Ok(message["result"].take()),
        };
        if let Some(waiting) = lock(pending).remove(&id) {
            // `notify` drops its receiver, so this may fail.
            let _ = waiting.send(response);
        }
        return;
    }
    let event = Event {
        session: message["sessionId"].as_str().map(str::to_owned),
        method: message["method"].as_str().unwrap_or_default().to_owned(),
        params: message["params"].take(),
    };
    // The receiver is gone only while the browser is being closed.
    let _ = events.send(event);
}

/// Formats a protocol error. DevTools sends an object with a message; BiDi sends a code and a separate message.
fn error_message(error: &Value, bidi_message: &Value) -> String {
    let message = error["message"].as_str().or(bidi_message.as_str());
    match (error.as_str(), message) {
        (Some(code), Some(message)) => format!("{code}: {message}"),
        (_, message) => message.unwrap_or("refused").to_owned(),
    }
}

/// Returns a required string field of a response.
pub(crate) fn text(response: &Value, name: &str) -> Result<String> {
    let text = response[name].as_str();
    Ok(text
        .with_context(|| format!("no {name} in {response}"))?
        .to_owned())
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
