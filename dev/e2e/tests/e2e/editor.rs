//! Job authoring in the dashboard: the editor, the local trial run, and the equivalent commands.

use std::process::Command;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use testkit::artifacts;

use crate::client_page::{choose, go, open_signed_in, texts};
use crate::cluster::{Cluster, JOB_LIMIT, KEY};
use crate::keyboard::press;

/// An expression that is truthy once CodeMirror has replaced the textarea.
const IS_EDITOR: &str = "document.querySelector('.cm-content#code')";

#[tokio::test(flavor = "multi_thread")]
async fn editor_works_by_keyboard_and_marks_syntax_errors() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open_signed_in(&cluster).await?;
    page.wait_until(IS_EDITOR).await?;
    page.fill("#code", "const a = 1;\nreturn ]").await?;
    let keywords = "[...document.querySelectorAll('.cm-line span')].map(it => it.innerText)";
    let keywords: Vec<String> = serde_json::from_value(page.evaluate(keywords).await?)?;
    assert!(keywords.contains(&"const".to_owned()), "{keywords:?}");
    page.click("#submit").await?;
    page.wait_until(
        "document.querySelector('.cm-content .cm-faultLine')?.innerText === 'return ]'",
    )
    .await?;
    let named = "(it => it.ariaInvalid === 'true' && it.getAttribute('aria-describedby').split(' ')\
                 .some(id => document.getElementById(id)?.innerText.includes('line 2, column 8')))";
    let named = format!("{named}({IS_EDITOR})");
    assert_eq!(
        page.evaluate(&named).await?,
        json!(true),
        "screen readers get the error"
    );

    page.fill("#code", "return 1").await?;
    page.wait_until("!document.querySelector('.cm-faultLine')")
        .await?;
    press(&page, "Home").await?;
    press(&page, "Tab").await?;
    assert_eq!(
        page.evaluate("document.querySelector('#code').value")
            .await?,
        json!("  return 1")
    );
    press(&page, "Escape").await?;
    press(&page, "Tab").await?;
    let is_left = format!("!{IS_EDITOR}.contains(document.activeElement)");
    page.wait_until(&is_left).await?;

    page.reload().await?;
    page.wait_until(IS_EDITOR).await?;
    assert_eq!(
        page.evaluate("document.querySelector('#code').value")
            .await?,
        json!("  return 1")
    );
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn textarea_works_when_editor_fails_to_load() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let address = format!("{}/client", cluster.server.base());
    let page = cluster.browser.open_isolated("about:blank").await?;
    page.call("Network.enable", json!({})).await?;
    page.call("Network.setBlockedURLs", json!({"urls": ["*editor-*"]}))
        .await?;
    page.goto(&address).await?;
    page.fill("#key", KEY).await?;
    page.click("#sign-in").await?;
    go(&page, "new").await?;
    page.wait_until("document.querySelector('#gallery button')")
        .await?;
    page.fill("textarea#code", "return 6 * 7").await?;
    page.fill("#total-units", "").await?;
    page.fill("#units-per-shard", "").await?;
    page.click("#submit").await?;
    page.wait_until("document.querySelector('#result')?.innerText.trim() === '42'")
        .await?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn trial_run_matches_the_device_result() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    page.wait_until(IS_EDITOR).await?;
    let code =
        "console.log('part', __BRAIN__.offset); return {n: Math.random(), of: __BRAIN__.units}";
    page.fill("#code", code).await?;
    page.fill("#total-units", "100000000").await?;
    page.fill("#units-per-shard", "400").await?;
    page.evaluate("document.querySelector('#more').open = true")
        .await?;
    page.fill("#seed", "7").await?;
    page.click("#try-shard").await?;
    page.wait_until("document.querySelector('#first-shard')")
        .await?;
    let tried = page.text("#tried").await?;
    assert!(
        tried.contains("250,000 shards") && tried.contains("[log] part 0"),
        "{tried}"
    );
    let result = texts(&page, "#tried pre").await?;
    let here: serde_json::Value = serde_json::from_str(result.first().context("a result")?)?;
    let job = cluster.api().post("/api/jobs/run", &json!({
        "code": format!("if (__BRAIN__.shardId > 0) return {{n: -1}};\n{code}"),
        "units": 1200, "unitsPerShard": 400, "seed": "7", "reducer": {"type": "max", "field": "n"},
    }))?;
    let id = job.body["jobId"].as_str().context("an id")?.to_owned();
    let done = cluster.api().result(&id, JOB_LIMIT).await?;
    assert_eq!(
        done["aggregate"]["value"], here["n"],
        "the random numbers match"
    );

    page.click("#take-advice").await?;
    let each = page
        .evaluate("document.querySelector('#units-per-shard').value")
        .await?;
    assert_ne!(each, json!("400"));
    page.fill("#code", "let a;\na.b = 1;").await?;
    page.click("#try-shard").await?;
    page.wait_until(
        "document.querySelector('.cm-content .cm-faultLine')?.innerText === 'a.b = 1;'",
    )
    .await?;
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

/// A quorum needs two results and only one device is connected, so the trial run must supply the other.
#[tokio::test(flavor = "multi_thread")]
async fn trial_result_counts_towards_quorum() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    page.wait_until(IS_EDITOR).await?;
    page.fill("#code", "return {n: Math.random()}").await?;
    page.fill("#total-units", "1").await?;
    page.fill("#units-per-shard", "1").await?;
    page.fill("#sum-fields", "n").await?;
    page.evaluate("document.querySelector('#more').open = true")
        .await?;
    choose(&page, "#redundancy", "quorum").await?;
    page.click("#try-shard").await?;
    page.wait_until("document.querySelector('#first-shard')")
        .await?;
    let tried = texts(&page, "#tried pre").await?;
    let tried: Value = serde_json::from_str(tried.first().context("a result")?)?;
    page.click("#submit").await?;
    let drawn = &tried["n"];
    let is_done = format!("document.querySelector('#result')?.innerText.includes('{drawn}')");
    page.wait_until(&is_done).await?;
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn equivalent_commands_shown_by_the_dashboard_work() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    page.wait_until(IS_EDITOR).await?;
    page.fill("#code", "// it's\nreturn {n: args.by * __BRAIN__.units}")
        .await?;
    page.fill("#args", "{\"by\": 2}").await?;
    page.fill("#total-units", "50").await?;
    page.fill("#units-per-shard", "10").await?;
    page.fill("#sum-fields", "n").await?;
    page.fill("#name", "It's mine").await?;
    page.click("#commands summary").await?;
    page.wait_until("document.querySelector('#commands pre')?.innerText.includes('--units 50')")
        .await?;
    let shown = texts(&page, "#commands pre").await?;
    let directory = tempfile::tempdir()?;
    let program = artifacts::program("cluster")?;
    let programs = program.parent().context("a folder")?.display().to_string();
    let path = format!("{programs}:{}", std::env::var("PATH")?);
    for (command, expected) in shown.iter().zip(["100", "jobId"]) {
        let ran = Command::new("bash")
            .args(["-euc", command])
            .env("CLIENT_API_KEY", KEY)
            .env("PATH", &path)
            .current_dir(directory.path())
            .output()?;
        let output = String::from_utf8_lossy(&ran.stdout);
        assert!(
            ran.status.success() && output.contains(expected),
            "{command}\n{output}{}",
            String::from_utf8_lossy(&ran.stderr)
        );
    }
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_of_a_job_keeps_its_restrictions_in_the_command() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    api.post("/api/invites/worker", &json!({"group": "lab"}))?;
    let file = api.post("/api/files", &json!("data"))?.body;
    let request = json!({
        "code": "return 1", "files": {"a": file["hash"]}, "requires": {"group": "lab"}, "verifyOn": "lab",
        "tolerance": 1e-9,
    });
    let job = api.post("/api/jobs/run", &request)?.body;
    let job = job["jobId"].as_str().context("a job")?;
    api.cancel(job)?;
    let page = open_signed_in(&cluster).await?;
    page.evaluate(&format!("location.hash = 'jobs/{job}'; 0"))
        .await?;
    page.click("#clone").await?;
    page.wait_until(IS_EDITOR).await?;
    page.click("#commands summary").await?;
    let has = "document.querySelector('#commands pre')?.innerText.includes";
    page.wait_until(&format!("{has}('--file a') && {has}('--tolerance 1e-9')"))
        .await?;
    page.click(".kept button").await?;
    page.wait_until(&format!("!{has}('--file a')")).await?;
    let command = page.text("#commands pre").await?;
    for option in ["--group lab", "--verify-on lab", "--private"] {
        assert!(command.contains(option), "{command}");
    }
    crate::client_page::choose(&page, "#group", "").await?;
    page.wait_until(&format!("!{has}('--group')")).await?;
    page.check_console(&[])?;
    cluster.close().await
}
