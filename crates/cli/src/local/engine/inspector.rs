//! A minimal DevTools protocol client for Chromium and Node, with one request at a time.

use std::io;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::local::engine::transport::Transport;
use crate::terminal::interrupt;

/// A connection to a browser or to Node.
#[derive(Debug)]
pub(super) struct Inspector {
    transport: Transport,
    /// The session id of the attached tab; `None` addresses the browser or the Node process itself.
    tab: Option<String>,
    last_id: u64,
}

/// A failed DevTools request.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InspectorError {
    /// The script threw an exception, or the engine rejected the request.
    #[error("{0}")]
    Rejected(String),
    #[error("no answer in time")]
    Timeout,
    /// The connection closed, the tab crashed, or Ctrl-C was pressed.
    #[error("the connection to it broke: {0}")]
    Disconnected(String),
}

impl From<io::Error> for InspectorError {
    fn from(error: io::Error) -> Self {
        Self::Disconnected(error.to_string())
    }
}

impl Inspector {
    pub(super) const fn new(transport: Transport) -> Self {
        Self {
            transport,
            tab: None,
            last_id: 0,
        }
    }

    /// Opens an empty tab, to which all later requests go.
    pub(super) fn open_tab(&mut self, timeout: Duration) -> Result<(), InspectorError> {
        let target = self.call(
            "Target.createTarget",
            json!({"url": "about:blank"}),
            timeout,
        )?;
        let attach = json!({"targetId": target["targetId"], "flatten": true});
        let tab = self.call("Target.attachToTarget", attach, timeout)?;
        self.tab = tab["sessionId"].as_str().map(str::to_owned);
        Ok(())
    }

    /// Evaluates a JavaScript expression, and returns its awaited value.
    pub(super) fn evaluate(
        &mut self,
        expression: &str,
        timeout: Duration,
    ) -> Result<Value, InspectorError> {
        let params = json!({"expression": expression, "awaitPromise": true, "returnByValue": true});
        let mut response = self.call("Runtime.evaluate", params, timeout)?;
        let thrown = &response["exceptionDetails"];
        if thrown.is_null() {
            return Ok(response["result"]["value"].take());
        }
        // A thrown `Error` has a `description`, and a thrown string has a `value`.
        let exception = &thrown["exception"];
        let text = exception["description"]
            .as_str()
            .or(exception["value"].as_str());
        let text = text.unwrap_or("it failed without a message");
        let first = text.lines().next().unwrap_or_default();
        Err(InspectorError::Rejected(first.to_owned()))
    }

    /// Addresses the whole browser, so that it also applies to the requests of Web Workers.
    pub(super) fn accept_any_certificate(
        &mut self,
        timeout: Duration,
    ) -> Result<(), InspectorError> {
        let tab = self.tab.take();
        let method = "Security.setIgnoreCertificateErrors";
        let outcome = self.call(method, json!({"ignore": true}), timeout);
        self.tab = tab;
        outcome.map(drop)
    }

    pub(super) fn navigate(&mut self, url: &str, timeout: Duration) -> Result<(), InspectorError> {
        let response = self.call("Page.navigate", json!({"url": url}), timeout)?;
        match response["errorText"].as_str() {
            Some(why) => Err(InspectorError::Rejected(why.to_owned())),
            None => Ok(()),
        }
    }

    /// Evaluates an expression without waiting for its result.
    pub(super) fn evaluate_detached(&mut self, expression: &str) {
        // Sending fails only if the engine has exited, which does not matter here.
        let _ = self.send("Runtime.evaluate", json!({"expression": expression}));
    }

    /// Asks the browser to exit.
    pub(super) fn close_browser(&mut self) {
        self.tab = None;
        // Sending fails only if the browser has already exited.
        let _ = self.send("Browser.close", json!({}));
    }

    fn call(
        &mut self,
        method: &str,
        params: Value,
        timeout: Duration,
    ) -> Result<Value, InspectorError> {
        let deadline = Instant::now() + timeout;
        let id = self.send(method, params)?;
        while Instant::now() < deadline {
            let Some(mut message) = self.next()? else {
                continue;
            };
            // A crashed tab may leave the request unanswered.
            if message["method"] == "Inspector.targetCrashed" {
                return Err(InspectorError::Disconnected("its tab crashed".to_owned()));
            }
            if message["id"] == id {
                return match message["error"]["message"].as_str() {
                    Some(error) => Err(InspectorError::Rejected(error.to_owned())),
                    None => Ok(message["result"].take()),
                };
            }
        }
        Err(InspectorError::Timeout)
    }

    fn send(&mut self, method: &str, params: Value) -> Result<u64, InspectorError> {
        self.last_id += 1;
        let mut message = json!({"id": self.last_id, "method": method, "params": params});
        if let Some(tab) = &self.tab {
            message["sessionId"] = tab.as_str().into();
        }
        self.transport.send(message.to_string())?;
        Ok(self.last_id)
    }

    /// Returns the next message; `None` if none arrives within the transport's read timeout.
    fn next(&mut self) -> Result<Option<Value>, InspectorError> {
        match self.transport.next()? {
            Some(message) => Ok(serde_json::from_slice(&message).ok()),
            None if interrupt::is_requested() => {
                Err(InspectorError::Disconnected("interrupted".to_owned()))
            }
            None => Ok(None),
        }
    }
}
