//! A minimal DevTools protocol client for Chromium and Node, with one request at a time.

use std::io;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::engine::transport::Transport;
use crate::interrupt;

/// A connection to a browser or to Node.
#[derive(Debug)]
pub(super) struct Inspector {
    line: Transport,
    /// The tab that is talked to; of a browser, until there is one, and of Node it is the program itself.
    tab: Option<String>,
    asked: u64,
}

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InspectorError {
    /// The script threw, or the call was refused.
    #[error("{0}")]
    Refused(String),
    /// It took too long.
    #[error("no answer in time")]
    Late,
    /// There is nobody any more, or Ctrl-C was pressed.
    #[error("the connection to it broke: {0}")]
    Gone(String),
}

impl From<io::Error> for InspectorError {
    fn from(error: io::Error) -> Self {
        Self::Gone(error.to_string())
    }
}

impl Inspector {
    pub(super) const fn new(line: Transport) -> Self {
        Self {
            line,
            tab: None,
            asked: 0,
        }
    }

    /// Opens an empty tab of a browser, which is talked to from then on.
    pub(super) fn open_tab(&mut self, poll: Duration) -> Result<(), InspectorError> {
        let target = self.call("Target.createTarget", json!({"url": "about:blank"}), poll)?;
        let attach = json!({"targetId": target["targetId"], "flatten": true});
        let tab = self.call("Target.attachToTarget", attach, poll)?;
        self.tab = tab["sessionId"].as_str().map(str::to_owned);
        Ok(())
    }

    /// What a JavaScript expression comes to, after awaiting it.
    pub(super) fn evaluate(
        &mut self,
        expression: &str,
        poll: Duration,
    ) -> Result<Value, InspectorError> {
        let params = json!({"expression": expression, "awaitPromise": true, "returnByValue": true});
        let mut answer = self.call("Runtime.evaluate", params, poll)?;
        let thrown = &answer["exceptionDetails"];
        if thrown.is_null() {
            return Ok(answer["result"]["value"].take());
        }
        // An error has a description, a text that was thrown is its own value.
        let exception = &thrown["exception"];
        let text = exception["description"]
            .as_str()
            .or(exception["value"].as_str());
        let text = text.unwrap_or("it failed without a message");
        let first = text.lines().next().unwrap_or_default();
        Err(InspectorError::Refused(first.to_owned()))
    }

    /// Leads the tab to another page.
    pub(super) fn navigate(&mut self, url: &str, poll: Duration) -> Result<(), InspectorError> {
        let answer = self.call("Page.navigate", json!({"url": url}), poll)?;
        match answer["errorText"].as_str() {
            Some(why) => Err(InspectorError::Refused(why.to_owned())),
            None => Ok(()),
        }
    }

    /// Has an expression evaluated, whatever comes of it.
    pub(super) fn tell(&mut self, expression: &str) {
        // Who is gone need not be told.
        let _ = self.send("Runtime.evaluate", json!({"expression": expression}));
    }

    /// Asks a browser to end.
    pub(super) fn close_browser(&mut self) {
        self.tab = None;
        // One that is gone need not be told.
        let _ = self.send("Browser.close", json!({}));
    }

    fn call(
        &mut self,
        method: &str,
        params: Value,
        poll: Duration,
    ) -> Result<Value, InspectorError> {
        let deadline = Instant::now() + poll;
        let id = self.send(method, params)?;
        while Instant::now() < deadline {
            let Some(mut message) = self.next()? else {
                continue;
            };
            // A crashed tab may leave the request unanswered.
            if message["method"] == "Inspector.targetCrashed" {
                return Err(InspectorError::Gone("its tab crashed".to_owned()));
            }
            if message["id"] == id {
                return match message["error"]["message"].as_str() {
                    Some(refusal) => Err(InspectorError::Refused(refusal.to_owned())),
                    None => Ok(message["result"].take()),
                };
            }
        }
        Err(InspectorError::Late)
    }

    fn send(&mut self, method: &str, params: Value) -> Result<u64, InspectorError> {
        self.asked += 1;
        let mut message = json!({"id": self.asked, "method": method, "params": params});
        if let Some(tab) = &self.tab {
            message["sessionId"] = tab.as_str().into();
        }
        self.line.send(message.to_string())?;
        Ok(self.asked)
    }

    /// The next message; `None` if there was none for a moment.
    fn next(&mut self) -> Result<Option<Value>, InspectorError> {
        match self.line.next()? {
            Some(message) => Ok(serde_json::from_slice(&message).ok()),
            None if interrupt::is_requested() => {
                Err(InspectorError::Gone("interrupted".to_owned()))
            }
            None => Ok(None),
        }
    }
}
