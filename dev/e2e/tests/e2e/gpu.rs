//! WebGPU on SwiftShader: the volunteer's switch, kernels, an ONNX model, and overruns.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::{ApiClient, Browser, BrowserKind, Page, ServerProcess, WorkerTab, artifacts};

use crate::cluster::{self, JOB_LIMIT, text};
use crate::command_line::prepared;

const SWIFTSHADER: [&str; 2] = ["--enable-unsafe-webgpu", "--use-webgpu-adapter=swiftshader"];
const ALLOW_SOFTWARE: &str = "localStorage.setItem('cluster_test_software_gpu', '1')";
const PACKAGES: [&str; 2] = ["onnxruntime-web@1.31.1", "esbuild@0.28.2"];

struct Setup {
    server: ServerProcess,
    browser: Browser,
    invite: String,
    _data: TempDir,
}

impl Setup {
    async fn start() -> Result<Self> {
        let data = TempDir::new()?;
        let server = cluster::setup(&data)?.start()?;
        Ok(Self {
            invite: server.api().invite_url()?,
            browser: Browser::launch_with(BrowserKind::Chromium, &SWIFTSHADER, &[]).await?,
            server,
            _data: data,
        })
    }

    /// Joins a tab and turns on its GPU offer.
    async fn offering_tab(&self) -> Result<WorkerTab> {
        let tab = WorkerTab::join(&self.browser, &self.invite).await?;
        tab.page().evaluate(ALLOW_SOFTWARE).await?;
        switch_on(tab.page()).await?;
        Ok(tab)
    }
}

async fn wait_for_note(page: &Page, words: &str) -> Result<()> {
    let note = "document.querySelector('#gpu-note').textContent";
    page.wait_until(&format!("{note}.includes({})", json!(words)))
        .await
}

async fn click_switch(page: &Page) -> Result<()> {
    page.click("#settings summary").await?;
    page.wait_until("(it => !it.disabled && !it.checked)(document.querySelector('#gpu'))")
        .await?;
    page.click("#gpu").await
}

async fn switch_on(page: &Page) -> Result<()> {
    click_switch(page).await?;
    wait_for_note(page, "Offered").await
}

fn submit(api: &ApiClient, code: &str, gpu: bool) -> Result<String> {
    let body = json!({
        "code": code, "args": {"numbers": [2, 3, 65_535]}, "requires": {"gpu": gpu}, "timeoutMs": 120_000,
    });
    Ok(text(&api.post("/api/jobs/run", &body)?.body, "jobId")?.to_owned())
}

async fn value_of(api: &ApiClient, job: &str) -> Result<Value> {
    let mut result = api.result(job, JOB_LIMIT).await?;
    ensure!(result["ok"] == json!(true), "{result}");
    Ok(result["returnValue"].take())
}

async fn wait_for(what: &str, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    let started = Instant::now();
    while !holds()? {
        ensure!(started.elapsed() < JOB_LIMIT, "not in time: {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

async fn wait_for_offers(api: &ApiClient, count: usize) -> Result<()> {
    wait_for(&format!("{count} workers offer a GPU"), || {
        let list = api.workers()?;
        let workers = list["workers"].as_array().context("a list")?;
        Ok(workers.iter().filter(|it| it["gpu"] == true).count() == count)
    })
    .await
}

fn job_code(name: &str) -> Result<String> {
    let path = artifacts::root().join("dev/e2e/cases/gpu").join(name);
    Ok(fs::read_to_string(path)?)
}

fn documented_kernel() -> Result<String> {
    let manual = fs::read_to_string(artifacts::root().join("docs/GPU.md"))?;
    let mut blocks = manual.split("```");
    let code = blocks.find_map(|block| block.strip_prefix("js\n"));
    Ok(code.context("a program in the manual")?.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn gpu_needs_opt_in_from_job_and_volunteer() -> Result<()> {
    let net = Setup::start().await?;
    let api = net.server.api();
    let tab = WorkerTab::join(&net.browser, &net.invite).await?;
    let page = tab.page();
    click_switch(page).await?;
    wait_for_note(page, "only emulates").await?;
    let is_disabled = page.evaluate("document.querySelector('#gpu').disabled");
    assert_eq!(is_disabled.await?, true);

    page.evaluate(ALLOW_SOFTWARE).await?;
    page.reload().await?;
    tab.wait_for_start().await?;
    tab.start().await?;
    let job = submit(&api, &documented_kernel()?, true)?;
    wait_for("the job waits for a GPU", || {
        let state = api.job(&job)?;
        Ok(state["waiting"]
            .as_str()
            .is_some_and(|it| it.contains("GPU")))
    })
    .await?;
    switch_on(page).await?;
    assert_eq!(value_of(&api, &job).await?, json!([4, 9, 4_294_836_225u32]));

    let limits = submit(&api, &job_code("limits.js")?, true)?;
    let expected = json!({"fallback": null, "contexts": [null, null, null], "lost": "destroyed"});
    assert_eq!(value_of(&api, &limits).await?, expected);
    let names = "Object.getOwnPropertyNames(globalThis).filter((name) => /gpu/i.test(name))";
    let unasked = submit(
        &api,
        &format!("return ['gpu' in navigator, {names}]"),
        false,
    )?;
    assert_eq!(value_of(&api, &unasked).await?, json!([false, []]));

    // A second tab remembers the choice, and takes over from the first.
    let second = WorkerTab::open_beside(&net.browser, &tab, &net.invite).await?;
    second.start().await?;
    tab.close().await?;
    wait_for_note(second.page(), "Offered").await?;
    wait_for_offers(&api, 1).await?;
    second.page().click("#settings summary").await?;
    second.page().click("#gpu").await?;
    wait_for_offers(&api, 0).await?;

    let plain_http = net.invite.replace("127.0.0.1", "lan.test");
    let insecure = WorkerTab::open(&net.browser, &plain_http).await?;
    insecure.page().click("#settings summary").await?;
    wait_for_note(insecure.page(), "only on https").await?;
    net.browser.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn unmetered_gpu_overrun_switches_the_gpu_off() -> Result<()> {
    let net = Setup::start().await?;
    let api = net.server.api();
    let tab = net.offering_tab().await?;
    let page = tab.page();
    submit(&api, &job_code("endless.js")?, true)?;
    let is_shown = "document.querySelector('#gpu-overrun').checkVisibility()";
    page.wait_until_within(JOB_LIMIT, is_shown).await?;
    wait_for_note(page, "Switched off").await?;
    wait_for_offers(&api, 0).await?;
    let remembered = page.evaluate("localStorage.getItem('cluster_worker_gpu')");
    assert_eq!(remembered.await?, Value::Null);
    let other = submit(&api, "return 6 * 7", false)?;
    assert_eq!(value_of(&api, &other).await?, 42);
    net.browser.close().await
}

/// Installs the packages once, into a directory that outlasts the test.
fn install_packages(directory: &Path) -> Result<()> {
    let stamp = directory.join("installed.txt");
    if fs::read_to_string(&stamp).is_ok_and(|it| it == PACKAGES.join(" ")) {
        return Ok(());
    }
    let output = Command::new("npm")
        .args(["install", "--ignore-scripts", "--no-audit", "--no-fund"])
        .args(["--prefer-offline", "--prefix"])
        .arg(directory)
        .args(PACKAGES)
        .output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{stderr}");
    Ok(fs::write(stamp, PACKAGES.join(" "))?)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_project_runs_an_onnx_model_on_the_webgpu_provider() -> Result<()> {
    let packages = artifacts::root().join("target/gpu-packages");
    install_packages(&packages)?;
    let project = TempDir::new_in(&packages)?;
    let program = project.path().join("onnx.js");
    fs::write(&program, job_code("onnx.js")?)?;

    let net = Setup::start().await?;
    let _tab = net.offering_tab().await?;
    let arguments = ["run", "--gpu", program.to_str().context("a path")?];
    let mut command = prepared(net.server.base(), &arguments)?;
    let output = tokio::task::spawn_blocking(move || command.output()).await??;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{stderr}");
    let value: Value = serde_json::from_slice(&output.stdout)?;
    assert_eq!(value, json!({"y": [0, 2, 3, 0], "hasDispatched": true}));
    net.browser.close().await
}
