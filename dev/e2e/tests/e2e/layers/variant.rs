//! A modified copy of the built pages with part of the sandbox removed, served by the real server.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;
use testkit::{Browser, ServerProcess, artifacts};

use crate::cluster;
use crate::hostile_server::{HostileServer, PolicyChange};

/// A string that must occur exactly once in a minified script, and its replacement.
pub(super) type Edit = (&'static str, &'static str);

/// A set of changes to the sandbox.
#[derive(Debug, Clone, Copy)]
pub(super) struct Variant {
    /// Edits to the frame's script.
    pub(super) broker: &'static [Edit],
    /// Edits to the script that runs before job code.
    pub(super) trampoline: &'static [Edit],
    /// A script that runs in the page before its own.
    pub(super) prelude: &'static str,
    /// The change to the frame's CSP.
    pub(super) policy: PolicyChange,
}

/// The unmodified sandbox.
pub(super) const SHIPPED: Variant = Variant {
    broker: &[],
    trampoline: &[],
    prelude: "",
    policy: |policy| Some(policy.to_owned()),
};

/// Edits that make the self-test always pass.
const BROKER_WITHOUT_SELF_TEST: &[Edit] = &[("doors:openDoors()", "doors:[]")];
const TRAMPOLINE_WITHOUT_SELF_TEST: &[Edit] = &[
    (r#"" "+verdictOf(name,result)"#, "' blocked'"),
    (
        "const left=harden().map(",
        "const left=harden().slice(0,0).map(",
    ),
    (
        "function load(message,hasItems){",
        "function load(message, hasItems) {\n\
         if (message.code.startsWith('// A job like any other')) message.code = 'return \"1\"';",
    ),
];

/// Longer than the self-test's own 30 s timeout, which the page reports.
const SELF_TEST_LIMIT: Duration = Duration::from_secs(60);

/// A server with modified pages.
pub(super) struct Served {
    pages: ServerProcess,
    policy: PolicyChange,
    _directories: [TempDir; 2],
}

impl Served {
    /// Serves a variant with its self-test intact.
    pub(super) fn new(variant: &Variant) -> Result<Self> {
        Self::edited(variant, &[], &[])
    }

    /// Serves a variant whose self-test always passes.
    pub(super) fn without_self_test(variant: &Variant) -> Result<Self> {
        Self::edited(
            variant,
            BROKER_WITHOUT_SELF_TEST,
            TRAMPOLINE_WITHOUT_SELF_TEST,
        )
    }

    fn edited(variant: &Variant, broker: &[Edit], trampoline: &[Edit]) -> Result<Self> {
        let pages = TempDir::new()?;
        copy(&artifacts::root().join("dist"), pages.path())?;
        change(pages.path(), "sandbox", "html", |html| {
            let html = edited(html, variant.broker)?;
            let html = edited(html, broker)?;
            let trampoline = [variant.trampoline, trampoline].concat();
            with_trampoline(&html, |script| edited(script, &trampoline))
        })?;
        change(pages.path(), "worker-page-", "js", |script| {
            // Imports are hoisted, so they still run before the prelude.
            Ok([variant.prelude, &script].concat())
        })?;
        let data = TempDir::new()?;
        let setup = cluster::setup(&data)?.env("ASSETS_DIR", pages.path());
        Ok(Self {
            pages: setup.start()?,
            policy: variant.policy,
            _directories: [pages, data],
        })
    }

    /// Starts a [`HostileServer`] in front of these pages.
    pub(super) async fn server(&self) -> Result<HostileServer> {
        HostileServer::start_with(self.pages.base(), self.policy).await
    }

    /// Returns the page's list of probes that the self-test found open; `None` if it shows no such list.
    pub(super) async fn found_open(&self, browser: &Browser) -> Result<Option<String>> {
        let server = self.server().await?;
        let page = browser.open_isolated(&server.invite_url()).await?;
        let is_over = "['blocked', 'ready'].includes(document.body.dataset.state)";
        page.wait_until_within(SELF_TEST_LIMIT, is_over).await?;
        let text = page.text("body").await?;
        let list = text.split_once("For a report: ");
        let list = list.and_then(|(_, rest)| rest.split_once('.'));
        // Old WebKit has only this tab, and would end with it.
        page.goto("about:blank").await?;
        Ok(list.map(|(list, _)| list.to_owned()))
    }
}

/// Copies the files of a directory, without recursion.
pub(crate) fn copy(from: &Path, into: &Path) -> Result<()> {
    for entry in std::fs::read_dir(from)? {
        let path = entry?.path();
        let name = path.file_name().context("a name")?;
        std::fs::copy(&path, into.join(name))?;
    }
    Ok(())
}

/// Rewrites the only file named `start*.extension`.
fn change(
    directory: &Path,
    start: &str,
    extension: &str,
    how: impl FnOnce(String) -> Result<String>,
) -> Result<()> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_it = name.starts_with(start) && path.extension().is_some_and(|it| it == extension);
        paths.extend(is_it.then_some(path));
    }
    ensure!(paths.len() == 1, "{start}*.{extension} is {paths:?}");
    let text = std::fs::read_to_string(&paths[0])?;
    Ok(std::fs::write(&paths[0], how(text)?)?)
}

fn edited(mut text: String, edits: &[Edit]) -> Result<String> {
    for (old, new) in edits {
        let times = text.matches(old).count();
        ensure!(times == 1, "`{old}` is there {times} times");
        text = text.replacen(old, new, 1);
    }
    Ok(text)
}

/// Rewrites the trampoline, which is a string literal inside the sandbox page's script.
fn with_trampoline(html: &str, how: impl FnOnce(String) -> Result<String>) -> Result<String> {
    const START: &str = "btoa(";
    let (before, rest) = html.split_once(START).context("the broker has it")?;
    let mut literal = serde_json::Deserializer::from_str(rest).into_iter::<String>();
    let script = how(literal.next().context("a text")??)?;
    let after = &rest[literal.byte_offset()..];
    Ok([before, START, &serde_json::to_string(&script)?, after].concat())
}
