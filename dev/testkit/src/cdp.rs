//! Chromium tabs over the DevTools protocol.
//!
//! Maps tab primitives to protocol calls, and attributes console output from anywhere inside a tab to that
//! tab. Waiting, targeting and checks are in `page`.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use anyhow::{Context, Result, anyhow};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use crate::connection::{Connection, Event, lock, text};
use crate::console::{Console, ConsoleLine, address, as_text};
use crate::requests::Requests;

/// A function that builds a call's parameters.
type Params = fn() -> Value;

/// Calls that enable console and exception events in a session.
const WATCH: &[(&str, Params)] = &[
    ("Runtime.enable", || json!({})),
    ("Log.enable", || json!({})),
];

/// The state recorded for one tab.
#[derive(Debug, Clone, Default)]
struct Records {
    console: Console,
    requests: Requests,
    /// The DevTools session of the most recently attached target of each type (`iframe`, `worker`).
    inside: Arc<Mutex<HashMap<String, String>>>,
}

/// Each tab's records, keyed by the DevTools sessions of the tab and of its workers and frames.
type Tabs = Arc<Mutex<HashMap<String, Records>>>;

/// A connected Chromium. Clones share the connection.
#[derive(Debug, Clone)]
pub(crate) struct CdpBrowser {
    connection: Connection,
    tabs: Tabs,
}

impl CdpBrowser {
    /// Connects to a browser's debugging address.
    pub(crate) async fn connect(url: &str) -> Result<Self> {
        let (sender, events) = mpsc::unbounded_channel();
        let browser = Self {
            connection: Connection::connect(url, sender).await?,
            tabs: Tabs::default(),
        };
        tokio::spawn(browser.clone().route_events(events));
        Ok(browser)
    }

    /// Creates an isolated profile and returns its id.
    pub(crate) async fn new_profile(&self) -> Result<String> {
        let response = self.call("Target.createBrowserContext", json!({})).await?;
        text(&response, "browserContextId")
    }

    /// Opens an empty tab in `profile`, or in the default profile.
    pub(crate) async fn new_tab(&self, profile: Option<&str>) -> Result<(CdpTab, Console)> {
        let mut params = json!({"url": "about:blank"});
        if let Some(profile) = profile {
            params["browserContextId"] = profile.into();
        }
        let target = text(&self.call("Target.createTarget", params).await?, "targetId")?;
        self.attach(target).await
    }

    /// Returns the target ids of the tabs that have a document.
    pub(crate) async fn tab_ids(&self) -> Result<Vec<String>> {
        let targets = self.call("Target.getTargets", json!({})).await?;
        let targets = targets["targetInfos"].as_array().into_iter().flatten();
        targets
            .filter(|it| it["type"] == "page" && it["url"] != "")
            .map(|it| text(it, "targetId"))
            .collect()
    }

    /// Takes control of an open tab.
    pub(crate) async fn attach(&self, target: String) -> Result<(CdpTab, Console)> {
        let attach = json!({"targetId": target, "flatten": true});
        let attached = self.call("Target.attachToTarget", attach).await?;
        let session = text(&attached, "sessionId")?;
        let records = Records::default();
        lock(&self.tabs).insert(session.clone(), records.clone());
        let tab = CdpTab {
            connection: self.connection.clone(),
            session,
            target,
            records,
        };
        tab.watch().await?;
        let console = tab.records.console.clone();
        Ok((tab, console))
    }

    /// Asks the browser to exit, without waiting.
    pub(crate) fn close(&self) {
        self.connection.notify(None, "Browser.close", json!({}));
    }

    async fn call(&self, method: &str, params: Value) -> Result<Value> {
        self.connection.call(None, method, params).await
    }

    /// Attaches to new targets inside tabs, and routes console output to the tab that it came from.
    async fn route_events(self, mut events: mpsc::UnboundedReceiver<Event>) {
        while let Some(event) = events.recv().await {
            let Some(session) = event.session.as_deref() else {
                continue;
            };
            let records = lock(&self.tabs).get(session).cloned();
            let Some(records) = records else { continue };
            if event.method == "Target.attachedToTarget" {
                if let Some(child) = event.params["sessionId"].as_str() {
                    // The oldest Chromium keeps the sandbox in the page's process, and so reports its executors too.
                    if as_text(&event.params["targetInfo"]["url"]).starts_with("data:") {
                        self.connection.notify(
                            Some(child),
                            "Runtime.runIfWaitingForDebugger",
                            json!({}),
                        );
                        continue;
                    }
                    let kind = event.params["targetInfo"]["type"].as_str();
                    let kind = kind.unwrap_or_default();
                    lock(&records.inside).insert(kind.to_owned(), child.to_owned());
                    self.attach_inside(child, kind, &records.requests);
                    lock(&self.tabs).insert(child.to_owned(), records);
                }
            } else if let Some(address) = requested_url(&event) {
                records.requests.push(address);
            } else if let Some(line) = line(&event) {
                records.console.push(line);
            }
        }
    }

    /// Enables events for a worker or frame of a tab. Workers inside the sandbox frame are not attached, so that job
    /// code runs without a debugger, as it does in production.
    fn attach_inside(&self, session: &str, kind: &str, requests: &Requests) {
        let notify = |method: &str, params| self.connection.notify(Some(session), method, params);
        if requests.is_watched() {
            notify("Network.enable", json!({}));
        }
        for (method, params) in WATCH {
            notify(method, params());
        }
        if kind == "worker" {
            notify("Target.setAutoAttach", auto_attach());
        }
        notify("Runtime.runIfWaitingForDebugger", json!({}));
    }
}

#[derive(Debug)]
pub(crate) struct CdpTab {
    connection: Connection,
    session: String,
    target: String,
    records: Records,
}

impl CdpTab {
    /// Sends a call to the most recent frame without waiting for the response.
    pub(crate) fn notify_frame(&self, method: &str, params: Value) -> Result<()> {
        let frame = self.inside("iframe")?;
        self.connection.notify(Some(&frame), method, params);
        Ok(())
    }

    /// Calls a method in the most recently attached Web Worker.
    pub(crate) async fn call_worker(&self, method: &str, params: Value) -> Result<Value> {
        let worker = self.inside("worker")?;
        self.connection.call(Some(&worker), method, params).await
    }

    fn inside(&self, kind: &str) -> Result<String> {
        let session = lock(&self.records.inside).get(kind).cloned();
        session.with_context(|| format!("no {kind} has a session of its own"))
    }

    /// Starts recording the tab's network requests.
    pub(crate) async fn watch_requests(&self) -> Result<()> {
        self.records.requests.watch();
        self.call("Network.enable", json!({})).await?;
        Ok(())
    }

    /// Returns the URLs requested so far.
    pub(crate) fn requests(&self) -> Vec<String> {
        self.records.requests.addresses()
    }

    async fn watch(&self) -> Result<()> {
        for (method, params) in WATCH {
            self.call(method, params()).await?;
        }
        self.call("Page.enable", json!({})).await?;
        self.call("Target.setAutoAttach", auto_attach()).await?;
        Ok(())
    }

    pub(crate) async fn call(&self, method: &str, params: Value) -> Result<Value> {
        self.connection
            .call(Some(&self.session), method, params)
            .await
    }

    pub(crate) async fn navigate(&self, url: &str) -> Result<()> {
        let response = self.call("Page.navigate", json!({"url": url})).await?;
        match response["errorText"].as_str() {
            Some(error) => Err(anyhow!("cannot open {url}: {error}")),
            None => Ok(()),
        }
    }

    pub(crate) async fn reload(&self) -> Result<()> {
        self.call("Page.reload", json!({})).await?;
        Ok(())
    }

    pub(crate) async fn evaluate(&self, expression: &str) -> Result<Value> {
        let params = json!({
            "expression": expression,
            "awaitPromise": true,
            "returnByValue": true,
            "userGesture": true,
        });
        let mut response = self.call("Runtime.evaluate", params).await?;
        if let Some(details) = response.get("exceptionDetails") {
            return Err(anyhow!("{expression}: {}", thrown(details).text));
        }
        Ok(response["result"]["value"].take())
    }

    pub(crate) async fn click_at(&self, x: f64, y: f64) -> Result<()> {
        for kind in ["mouseMoved", "mousePressed", "mouseReleased"] {
            let params = json!({
                "type": kind, "x": x, "y": y,
                "button": if kind == "mouseMoved" { "none" } else { "left" }, "clickCount": 1,
            });
            self.call("Input.dispatchMouseEvent", params).await?;
        }
        Ok(())
    }

    pub(crate) async fn type_text(&self, text: &str) -> Result<()> {
        self.call("Input.insertText", json!({"text": text})).await?;
        Ok(())
    }

    pub(crate) async fn press_delete(&self) -> Result<()> {
        let key = json!({"type": "keyDown", "key": "Delete", "windowsVirtualKeyCode": 46});
        self.call("Input.dispatchKeyEvent", key).await?;
        Ok(())
    }

    /// Takes a screenshot of the viewport, as base64 PNG.
    pub(crate) async fn screenshot(&self) -> Result<String> {
        let params = json!({"format": "png", "captureBeyondViewport": false});
        text(&self.call("Page.captureScreenshot", params).await?, "data")
    }

    pub(crate) async fn close(self) -> Result<()> {
        let params = json!({"targetId": self.target});
        self.connection
            .call(None, "Target.closeTarget", params)
            .await?;
        Ok(())
    }
}

/// Returns parameters that make the browser report workers and frames before their first line runs.
fn auto_attach() -> Value {
    json!({"autoAttach": true, "waitForDebuggerOnStart": true, "flatten": true})
}

/// Returns the URL of a network request event.
fn requested_url(event: &Event) -> Option<&str> {
    match event.method.as_str() {
        "Network.requestWillBeSent" => event.params["request"]["url"].as_str(),
        "Network.webSocketCreated" => event.params["url"].as_str(),
        _ => None,
    }
}

fn line(event: &Event) -> Option<ConsoleLine> {
    match event.method.as_str() {
        "Runtime.consoleAPICalled" => Some(printed(&event.params)),
        "Runtime.exceptionThrown" => Some(thrown(&event.params["exceptionDetails"])),
        "Log.entryAdded" => Some(logged(&event.params["entry"])),
        _ => None,
    }
}

fn printed(params: &Value) -> ConsoleLine {
    let shown = |argument: &Value| match (argument["value"].as_str(), &argument["description"]) {
        (Some(text), _) => text.to_owned(),
        (None, Value::String(text)) => text.clone(),
        (None, _) => argument["value"].to_string(),
    };
    let arguments = params["args"].as_array().map_or(&[][..], Vec::as_slice);
    ConsoleLine {
        level: as_text(&params["type"]),
        text: arguments.iter().map(shown).collect::<Vec<_>>().join(" "),
    }
}

fn thrown(details: &Value) -> ConsoleLine {
    let description = as_text(&details["exception"]["description"]);
    ConsoleLine {
        level: "exception".to_owned(),
        text: format!(
            "{} {description} ({})",
            as_text(&details["text"]),
            address(&details["url"])
        ),
    }
}

fn logged(entry: &Value) -> ConsoleLine {
    ConsoleLine {
        level: as_text(&entry["level"]),
        text: format!("{} ({})", as_text(&entry["text"]), address(&entry["url"])),
    }
}
