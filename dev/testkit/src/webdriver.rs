//! WebKit tabs over classic WebDriver: HTTP requests that address one window at a time.
//!
//! Maps tab primitives to protocol calls. Waiting, targeting and checks are in `page`.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use serde_json::{Value, json};
use ureq::http::{Method, Request};

use crate::connection::{lock, text};
use crate::console::as_text;

/// Timeout for a call to the browser.
const CALL_LIMIT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(25);

/// WebDriver's code point for the Delete key.
const DELETE_KEY: &str = "\u{e017}";

/// A script that awaits `EXPRESSION` and passes its value or exception to WebDriver's callback.
const EVALUATE: &str = "const answer = arguments[0]; \
    (async () => (EXPRESSION))().then((value) => answer({value}), (thrown) => answer({thrown: String(thrown)}))";

/// A WebDriver session, which handles one command at a time.
#[derive(Debug)]
struct Session {
    agent: ureq::Agent,
    url: String,
    /// The current window.
    window: String,
}

impl Session {
    /// Waits up to `limit` for the driver at `driver` to listen, then creates a session.
    fn begin(driver: &str, capabilities: &Value, limit: Duration) -> Result<Self> {
        let config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .timeout_global(Some(CALL_LIMIT));
        let mut session = Self {
            agent: config.build().into(),
            url: driver.to_owned(),
            window: String::new(),
        };
        let deadline = Instant::now() + limit;
        while let Err(error) = session.send(&Method::GET, "/status", None) {
            ensure!(
                Instant::now() < deadline,
                "the driver does not respond: {error:#}"
            );
            std::thread::sleep(POLL);
        }
        let body = json!({"capabilities": capabilities});
        let created = session.send(&Method::POST, "/session", Some(&body))?;
        session.url = format!("{driver}/session/{}", text(&created, "sessionId")?);
        Ok(session)
    }

    fn send(&self, method: &Method, path: &str, params: Option<&Value>) -> Result<Value> {
        let body = params.map_or_else(String::new, Value::to_string);
        let request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.url))
            .body(body)?;
        let mut response = self.agent.run(request)?;
        let mut response: Value = serde_json::from_str(&response.body_mut().read_to_string()?)?;
        let value = response["value"].take();
        match value.get("error").and_then(Value::as_str) {
            Some(error) => Err(anyhow!("{path}: {error}: {}", as_text(&value["message"]))),
            None => Ok(value),
        }
    }

    fn switch_to(&mut self, window: &str) -> Result<()> {
        if self.window != window {
            self.send(&Method::POST, "/window", Some(&json!({"handle": window})))?;
            window.clone_into(&mut self.window);
        }
        Ok(())
    }
}

/// A connected WebKit. Clones share the session.
#[derive(Debug, Clone)]
pub(crate) struct WebDriverBrowser {
    session: Arc<Mutex<Session>>,
}

impl WebDriverBrowser {
    /// Creates a session, waiting up to `limit` for the driver at `url` to start.
    pub(crate) async fn connect(url: String, capabilities: Value, limit: Duration) -> Result<Self> {
        let session =
            tokio::task::spawn_blocking(move || Session::begin(&url, &capabilities, limit))
                .await??;
        Ok(Self {
            session: Arc::new(Mutex::new(session)),
        })
    }

    /// Opens an empty window.
    pub(crate) async fn new_tab(&self) -> Result<WebDriverTab> {
        let body = json!({"type": "window"});
        let opened =
            self.with(move |session| session.send(&Method::POST, "/window/new", Some(&body)));
        Ok(WebDriverTab {
            browser: self.clone(),
            window: text(&opened.await?, "handle")?,
        })
    }

    /// Returns the window of a browser that cannot open another.
    pub(crate) async fn only_tab(&self) -> Result<WebDriverTab> {
        let window = self.with(|session| session.send(&Method::GET, "/window", None));
        Ok(WebDriverTab {
            browser: self.clone(),
            window: as_text(&window.await?),
        })
    }

    /// Closes the browser, but not its driver.
    pub(crate) async fn close(&self) -> Result<()> {
        self.with(|session| session.send(&Method::DELETE, "", None))
            .await?;
        Ok(())
    }

    async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Session) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let session = Arc::clone(&self.session);
        tokio::task::spawn_blocking(move || work(&mut lock(&session))).await?
    }
}

/// A window.
#[derive(Debug)]
pub(crate) struct WebDriverTab {
    browser: WebDriverBrowser,
    window: String,
}

impl WebDriverTab {
    async fn call(
        &self,
        method: Method,
        path: &'static str,
        params: Option<Value>,
    ) -> Result<Value> {
        let window = self.window.clone();
        let call = self.browser.with(move |session| {
            session.switch_to(&window)?;
            session.send(&method, path, params.as_ref())
        });
        call.await
    }

    async fn post(&self, path: &'static str, params: Value) -> Result<Value> {
        self.call(Method::POST, path, Some(params)).await
    }

    pub(crate) async fn navigate(&self, url: &str) -> Result<()> {
        let opened = self.post("/url", json!({"url": url})).await;
        opened.with_context(|| format!("cannot open {url}"))?;
        Ok(())
    }

    pub(crate) async fn reload(&self) -> Result<()> {
        self.post("/refresh", json!({})).await?;
        Ok(())
    }

    pub(crate) async fn evaluate(&self, expression: &str) -> Result<Value> {
        let script = EVALUATE.replace("EXPRESSION", expression);
        let script = json!({"script": script, "args": []});
        let mut response = self.post("/execute/async", script).await?;
        match response["thrown"].as_str() {
            Some(thrown) => Err(anyhow!("{expression}: {thrown}")),
            None => Ok(response["value"].take()),
        }
    }

    pub(crate) async fn click_at(&self, x: f64, y: f64) -> Result<()> {
        let actions = json!([
            {"type": "pointerMove", "x": x.round() as i64, "y": y.round() as i64, "duration": 0},
            {"type": "pointerDown", "button": 0},
            {"type": "pointerUp", "button": 0},
        ]);
        self.perform(json!({"type": "pointer", "id": "mouse", "actions": actions}))
            .await
    }

    pub(crate) async fn type_text(&self, text: &str) -> Result<()> {
        let keys = text.chars().map(String::from);
        let actions = keys
            .flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({"type": kind, "value": key})));
        let actions: Vec<Value> = actions.collect();
        self.perform(json!({"type": "key", "id": "keyboard", "actions": actions}))
            .await
    }

    pub(crate) async fn press_delete(&self) -> Result<()> {
        self.type_text(DELETE_KEY).await
    }

    async fn perform(&self, source: Value) -> Result<()> {
        self.post("/actions", json!({"actions": [source]})).await?;
        Ok(())
    }

    /// Takes a screenshot of the viewport, as base64 PNG.
    pub(crate) async fn screenshot(&self) -> Result<String> {
        let picture = self.call(Method::GET, "/screenshot", None).await?;
        Ok(as_text(&picture))
    }

    pub(crate) async fn close(self) -> Result<()> {
        self.call(Method::DELETE, "/window", None).await?;
        Ok(())
    }
}
