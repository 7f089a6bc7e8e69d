//! A volunteer's tab, opened from an invite, started by a click and observed from outside.
//!
//! It relies on the page's `#start` button, `data-state` on the body, and the `#refusals` list.

use std::time::Duration;

use anyhow::Result;

use crate::browser::Browser;
use crate::page::{LIMIT, Page};

/// Console messages of Chromium and Firefox when the sandbox's CSP blocks a self-test probe.
const BLOCKED_PROBES: [&str; 3] = [
    "Content Security Policy",
    "Content-Security-Policy",
    "/probe",
];

/// A worker page in a tab of its own profile.
#[derive(Debug)]
pub struct WorkerTab {
    page: Page,
}

impl WorkerTab {
    /// Opens an invite as a new device and waits until Start is enabled.
    pub async fn open(browser: &Browser, invite_url: &str) -> Result<Self> {
        let tab = Self::new(browser.open_isolated(invite_url).await?).await?;
        if browser.has_one_profile() {
            tab.overlook_other_tabs().await?;
        }
        Ok(tab)
    }

    /// Keeps this page working when another tab of its profile starts, as a suspended page does not notice that either.
    pub async fn overlook_other_tabs(&self) -> Result<()> {
        let script = "(({ getItem }) => { Storage.prototype.getItem = function (key) { \
            return key === 'cluster_working_page' ? null : getItem.call(this, key) } })(Storage.prototype)";
        self.page.evaluate(script).await.map(drop)
    }

    /// Opens an invite in a second tab of the device that `other` is on.
    pub async fn open_beside(browser: &Browser, other: &Self, invite_url: &str) -> Result<Self> {
        Self::new(browser.open_beside(&other.page, invite_url).await?).await
    }

    /// Opens an invite in an existing tab and waits until Start is enabled.
    pub async fn follow(page: Page, invite_url: &str) -> Result<Self> {
        page.goto(invite_url).await?;
        Self::new(page).await
    }

    async fn new(page: Page) -> Result<Self> {
        let tab = Self { page };
        tab.wait_for_start().await?;
        Ok(tab)
    }

    /// Opens an invite as a new device, presses Start, and waits until it has joined.
    pub async fn join(browser: &Browser, invite_url: &str) -> Result<Self> {
        let tab = Self::open(browser, invite_url).await?;
        tab.start().await?;
        Ok(tab)
    }

    /// Waits until the sandbox self-test has passed and Start is enabled.
    pub async fn wait_for_start(&self) -> Result<()> {
        self.page
            .wait_until(
                "document.querySelector('#start') && !document.querySelector('#start').disabled",
            )
            .await
    }

    /// Presses Start and waits until the worker has joined.
    pub async fn start(&self) -> Result<()> {
        self.page.click("#start").await?;
        self.wait_for_state(&["idle", "running"], LIMIT).await
    }

    /// Waits until the page's `data-state` is one of `states`.
    pub async fn wait_for_state(&self, states: &[&str], limit: Duration) -> Result<()> {
        let states = serde_json::json!(states);
        let condition =
            format!("{states}.includes(document.querySelector('[data-state]')?.dataset.state)");
        self.page.wait_until_within(limit, &condition).await
    }

    /// Returns the page's `data-state`.
    pub async fn state(&self) -> Result<Option<String>> {
        let state = "document.querySelector('[data-state]')?.dataset.state";
        Ok(self.page.evaluate(state).await?.as_str().map(str::to_owned))
    }

    /// Returns the text of the page's list of rejected assignments.
    pub async fn rejections(&self) -> Result<String> {
        self.page.text("#refusals").await
    }

    /// Returns the count of completed shards that the page shows.
    pub async fn done_count(&self) -> Result<u64> {
        let text = self.page.text("#done-count").await?;
        let digits: String = text.chars().filter(char::is_ascii_digit).collect();
        Ok(digits.parse()?)
    }

    /// Like [`Page::check_console`], ignoring the browser's reports of blocked sandbox probes.
    pub fn check_console(&self, expected: &[&str]) -> Result<()> {
        let mut expected = expected.to_vec();
        expected.extend(BLOCKED_PROBES);
        self.page.check_console(&expected)
    }

    pub async fn close(self) -> Result<()> {
        self.page.close().await
    }

    pub fn page(&self) -> &Page {
        &self.page
    }
}
