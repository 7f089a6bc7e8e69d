//! A browser tab: navigate, evaluate, wait, click, type, and read its console.
//!
//! Browser-specific parts are in `cdp`, `bidi` and `webdriver`.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use serde_json::{Value, json};

use crate::bidi::BidiTab;
use crate::cdp::CdpTab;
use crate::console::{Console, ConsoleLine, as_text};
use crate::webdriver::WebDriverTab;

/// Default timeout for page operations.
pub const LIMIT: Duration = Duration::from_secs(30);

const POLL: Duration = Duration::from_millis(25);

/// A protocol-specific tab.
#[derive(Debug)]
pub(crate) enum Tab {
    Cdp(CdpTab),
    Bidi(BidiTab),
    WebDriver(WebDriverTab),
}

/// A browser tab. Dropping it leaves the tab open until the browser exits.
#[derive(Debug)]
pub struct Page {
    tab: Tab,
    profile: Option<String>,
    console: Console,
}

/// A script that scrolls an element into view, returns its centre, and suppresses clicks that land on any other
/// element. The volunteer's page covers the place of the last click for a second, which only delays the next one.
const AIM: &str = r"it => {
    it?.scrollIntoView({block: 'center', behavior: 'instant'});
    const r = it?.getBoundingClientRect();
    if (!r) return {hit: true, x: 0, y: 0};
    const x = r.x + r.width / 2, y = r.y + r.height / 2;
    const top = document.elementFromPoint(x, y);
    const kinds = ['pointerdown', 'mousedown', 'pointerup', 'mouseup', 'click'];
    const guard = event => {
        const reaches = event.composedPath().includes(it);
        if (!reaches) {
            event.preventDefault();
            event.stopImmediatePropagation();
        }
        if (event.type === 'click') globalThis.__aim.landed = reaches;
    };
    globalThis.__aim?.end();
    for (const kind of kinds) addEventListener(kind, guard, true);
    globalThis.__aim = {
        landed: false,
        end() {
            kinds.forEach(kind => removeEventListener(kind, guard, true));
            return this.landed;
        },
    };
    return {x, y, hit: it === top || it.contains(top) || top?.className === 'tap-guard'};
}";

impl Page {
    pub(crate) fn new(tab: Tab, profile: Option<String>, console: Console) -> Self {
        Self {
            tab,
            profile,
            console,
        }
    }

    pub(crate) fn profile(&self) -> Option<&str> {
        self.profile.as_deref()
    }

    /// Calls a DevTools protocol method in this tab. Chromium only.
    pub async fn call(&self, method: &str, params: Value) -> Result<Value> {
        match &self.tab {
            Tab::Cdp(tab) => tab.call(method, params).await,
            Tab::Bidi(_) | Tab::WebDriver(_) => {
                bail!("{method} is a method of the DevTools protocol")
            }
        }
    }

    /// Like [`Page::call`], in the page's most recently started Web Worker.
    pub async fn call_worker(&self, method: &str, params: Value) -> Result<Value> {
        match &self.tab {
            Tab::Cdp(tab) => tab.call_worker(method, params).await,
            Tab::Bidi(_) | Tab::WebDriver(_) => {
                bail!("{method} is a method of the DevTools protocol")
            }
        }
    }

    /// Runs `script` before any other in every page that this tab loads from now on. Chromium only.
    pub async fn run_before_load(&self, script: &str) -> Result<()> {
        let script = json!({"source": script});
        self.call("Page.addScriptToEvaluateOnNewDocument", script)
            .await?;
        Ok(())
    }

    /// Starts recording the network requests of this tab, its frames and its runtime. Call it before
    /// navigating. Chromium only.
    pub async fn watch_requests(&self) -> Result<()> {
        match &self.tab {
            Tab::Cdp(tab) => tab.watch_requests().await,
            Tab::Bidi(_) | Tab::WebDriver(_) => {
                bail!("watching requests needs the DevTools protocol")
            }
        }
    }

    /// Returns the URLs requested since [`Page::watch_requests`].
    pub fn requests(&self) -> Vec<String> {
        match &self.tab {
            Tab::Cdp(tab) => tab.requests(),
            Tab::Bidi(_) | Tab::WebDriver(_) => Vec::new(),
        }
    }

    /// Kills the process of the most recent frame, as an out-of-memory killer would. Chromium only.
    pub fn crash_frame(&self) -> Result<()> {
        self.notify_frame("Page.crash", json!({}))
    }

    /// Blocks the most recent frame for a while, as on a busy device. Chromium only.
    pub async fn block_frame(&self, time: Duration) -> Result<()> {
        let spin = format!(
            "{{ const end = performance.now() + {}; while (performance.now() < end); }}",
            time.as_millis()
        );
        self.notify_frame("Runtime.evaluate", json!({"expression": spin}))?;
        tokio::time::sleep(time).await;
        Ok(())
    }

    fn notify_frame(&self, method: &str, params: Value) -> Result<()> {
        match &self.tab {
            Tab::Cdp(tab) => tab.notify_frame(method, params),
            Tab::Bidi(_) | Tab::WebDriver(_) => {
                bail!("controlling frames needs the DevTools protocol")
            }
        }
    }

    /// Navigates to `url` and waits until the page has loaded.
    pub async fn goto(&self, url: &str) -> Result<()> {
        match &self.tab {
            Tab::Cdp(tab) => tab.navigate(url).await?,
            Tab::Bidi(tab) => tab.navigate(url).await?,
            Tab::WebDriver(tab) => tab.navigate(url).await?,
        }
        self.wait_until("document.readyState === 'complete'").await
    }

    /// Reloads the page and waits until it has loaded.
    pub async fn reload(&self) -> Result<()> {
        self.evaluate("globalThis.__beforeReload = true").await?;
        match &self.tab {
            Tab::Cdp(tab) => tab.reload().await?,
            Tab::Bidi(tab) => tab.reload().await?,
            Tab::WebDriver(tab) => tab.reload().await?,
        }
        self.wait_until("document.readyState === 'complete' && !globalThis.__beforeReload")
            .await
    }

    /// Evaluates a JavaScript expression in the page. Promises are awaited, and exceptions become errors.
    pub async fn evaluate(&self, expression: &str) -> Result<Value> {
        match &self.tab {
            Tab::Cdp(tab) => tab.evaluate(expression).await,
            Tab::Bidi(tab) => tab.evaluate(expression).await,
            Tab::WebDriver(tab) => tab.evaluate(expression).await,
        }
    }

    /// Waits until `condition` is true, 30 s at most. A page that is being loaded counts as false.
    pub async fn wait_until(&self, condition: &str) -> Result<()> {
        self.wait_until_within(LIMIT, condition).await
    }

    /// Like [`Page::wait_until`], with a custom timeout.
    pub async fn wait_until_within(&self, limit: Duration, condition: &str) -> Result<()> {
        let deadline = Instant::now() + limit;
        let expression = format!("Boolean({condition})");
        loop {
            let last = self.evaluate(&expression).await;
            if let Ok(Value::Bool(true)) = last {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(self.timeout_error(limit, condition, last).await);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn timeout_error(
        &self,
        limit: Duration,
        condition: &str,
        last: Result<Value>,
    ) -> anyhow::Error {
        let page = "`${location.pathname} ${JSON.stringify(document.body?.dataset)} \
                    ${document.body?.innerText.slice(0, 2000)}`";
        let page = self.evaluate(page).await;
        anyhow!(
            "not true after {limit:?}: {condition} (last: {last:?})\npage: {}\nconsole: {:#?}",
            page.map_or_else(|error| error.to_string(), |text| as_text(&text)),
            self.console.lines()
        )
    }

    /// Returns the visible text of the first element that matches `selector`.
    pub async fn text(&self, selector: &str) -> Result<String> {
        let selector = json!(selector);
        let text = self
            .evaluate(&format!("document.querySelector({selector})?.innerText"))
            .await?;
        let text = text.as_str();
        Ok(text
            .with_context(|| format!("no {selector} in the page"))?
            .to_owned())
    }

    /// Waits until the element exists and is enabled and visible, then clicks it with the mouse. If the
    /// layout shifts under the pointer, the click is suppressed and aimed again.
    pub async fn click(&self, selector: &str) -> Result<()> {
        let quoted = json!(selector);
        let deadline = Instant::now() + LIMIT;
        loop {
            self.wait_until(&format!(
                "(it => it && !it.disabled && it.getClientRects().length > 0)\
                 (document.querySelector({quoted}))"
            ))
            .await?;
            let target = self
                .evaluate(&format!("({AIM})(document.querySelector({quoted}))"))
                .await?;
            ensure!(
                target["hit"] == json!(true),
                "{selector} is covered by something"
            );
            let [x, y] = ["x", "y"].map(|axis| target[axis].as_f64().unwrap_or_default());
            self.click_at(x, y).await?;
            // If the click navigated away, the new page has no `__aim`; that counts as a hit.
            let landed = self
                .evaluate("globalThis.__aim ? globalThis.__aim.end() : true")
                .await;
            if landed.map_or(true, |landed| landed == json!(true)) {
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "{selector} moves away from every click"
            );
        }
    }

    /// Clicks at viewport coordinates, in CSS pixels.
    pub async fn click_at(&self, x: f64, y: f64) -> Result<()> {
        match &self.tab {
            Tab::Cdp(tab) => tab.click_at(x, y).await,
            Tab::Bidi(tab) => tab.click_at(x, y).await,
            Tab::WebDriver(tab) => tab.click_at(x, y).await,
        }
    }

    /// Replaces the content of a text field, as typing would.
    pub async fn fill(&self, selector: &str, text: &str) -> Result<()> {
        self.click(selector).await?;
        self.evaluate(&format!(
            "document.querySelector({}).select()",
            json!(selector)
        ))
        .await?;
        match (&self.tab, text.is_empty()) {
            (Tab::Cdp(tab), true) => tab.press_delete().await,
            (Tab::Cdp(tab), false) => tab.type_text(text).await,
            (Tab::Bidi(tab), true) => tab.press_delete().await,
            (Tab::Bidi(tab), false) => tab.type_text(text).await,
            (Tab::WebDriver(tab), true) => tab.press_delete().await,
            (Tab::WebDriver(tab), false) => tab.type_text(text).await,
        }
    }

    pub fn console(&self) -> &Console {
        &self.console
    }

    /// Waits up to 30 s for a console line that contains `text`.
    pub async fn printed(&self, text: &str) -> Result<()> {
        let deadline = Instant::now() + LIMIT;
        let is_it = |line: &ConsoleLine| line.text.contains(text);
        while !self.console.lines().iter().any(is_it) {
            let lines = self.console.lines();
            ensure!(Instant::now() < deadline, "no {text} in {lines:#?}");
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Fails if the tab, its workers or its frames logged an error, warning or exception. Lines that contain one of the
    /// `expected` strings are ignored.
    pub fn check_console(&self, expected: &[&str]) -> Result<()> {
        let is_expected = |line: &ConsoleLine| expected.iter().any(|text| line.text.contains(text));
        let mut problems = self.console.lines();
        problems.retain(|line| line.is_problem() && !is_expected(line));
        ensure!(problems.is_empty(), "the console shows {problems:#?}");
        Ok(())
    }

    /// Takes a screenshot of the viewport, as PNG.
    pub async fn screenshot(&self) -> Result<Vec<u8>> {
        let data = match &self.tab {
            Tab::Cdp(tab) => tab.screenshot().await?,
            Tab::Bidi(tab) => tab.screenshot().await?,
            Tab::WebDriver(tab) => tab.screenshot().await?,
        };
        Ok(base64::Engine::decode(
            &base64::engine::general_purpose::STANDARD,
            data,
        )?)
    }

    pub async fn close(self) -> Result<()> {
        match self.tab {
            Tab::Cdp(tab) => tab.close().await,
            Tab::Bidi(tab) => tab.close().await,
            Tab::WebDriver(tab) => tab.close().await,
        }
    }
}
