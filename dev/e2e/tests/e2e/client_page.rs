//! The dashboard from a user's view: sign in, add a device, run jobs, read results.
//!
//! Tests use only mouse and keyboard, and wait only for visible output. Jobs are followed through the page's
//! own event stream.

use anyhow::{Context, Result};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::kernels::pi_hits;
use testkit::{Page, WorkerTab};

use crate::cluster::{Cluster, JOB_LIMIT, KEY, pi_script};

/// The mnemonic of [`KEY`].
const WORDS: &str = "abandon amount liar amount expire adjust cage candy arch gather drum bullet \
                     absurd math era live bid rhythm alien crouch range attend journey unaware";

/// A substring of the browser's console message for a 401 response.
const WRONG_KEY: &str = "401";

/// Returns a script that routes the page's requests through `wrap(realFetch, request)`.
fn wrapped_fetch(wrap: &str) -> String {
    format!(
        "{{ const real = window.fetch.bind(window), wrap = {wrap}; \
         window.fetch = request => wrap(real, request); }}"
    )
}

async fn open(cluster: &Cluster) -> Result<Page> {
    let address = format!("{}/client", cluster.server.base());
    cluster.browser.open_isolated(&address).await
}

async fn sign_in(page: &Page, key: &str) -> Result<()> {
    page.fill("#key", key).await?;
    page.click("#sign-in").await
}

/// Opens the dashboard, signs in, and goes to the new-job view.
pub(crate) async fn open_signed_in(cluster: &Cluster) -> Result<Page> {
    let page = open(cluster).await?;
    sign_in(&page, KEY).await?;
    go(&page, "new").await?;
    // The view takes the focus just after it appears, also from a field that a test has focused.
    page.wait_until("document.activeElement.id === 'new-job'")
        .await?;
    Ok(page)
}

/// Navigates to a view by clicking its link, unless it is already shown.
pub(crate) async fn go(page: &Page, view: &str) -> Result<()> {
    let link = format!("#to-{view}");
    page.wait_until(&format!(
        "document.querySelector('{link}')?.checkVisibility()"
    ))
    .await?;
    let is_there = format!("location.hash === '#{view}'");
    if page.evaluate(&is_there).await? != json!(true) {
        page.click(&link).await?;
    }
    page.wait_until(&format!("{is_there} && document.querySelector('main h2')"))
        .await
}

/// The values to enter in the script form.
struct Script<'a> {
    code: &'a str,
    /// Total units, and units per shard.
    units: Option<(u64, u64)>,
    reducer: &'a str,
    field: Option<(&'a str, &'a str)>,
}

impl<'a> Script<'a> {
    fn single(code: &'a str) -> Self {
        Self {
            code,
            units: None,
            reducer: "sum",
            field: None,
        }
    }

    fn sharded(code: &'a str, units: u64, per_shard: u64, reducer: &'a str) -> Self {
        Self {
            units: Some((units, per_shard)),
            reducer,
            ..Self::single(code)
        }
    }

    fn field(self, selector: &'a str, name: &'a str) -> Self {
        Self {
            field: Some((selector, name)),
            ..self
        }
    }

    async fn submit(&self, page: &Page) -> Result<()> {
        go(page, "new").await?;
        page.fill("#code", self.code).await?;
        let text = |number: Option<u64>| number.map_or_else(String::new, |it| it.to_string());
        let (total, per_shard) = self.units.unzip();
        page.fill("#total-units", &text(total)).await?;
        page.fill("#units-per-shard", &text(per_shard)).await?;
        choose(page, "#reducer", self.reducer).await?;
        if let Some((selector, name)) = self.field {
            page.fill(selector, name).await?;
        }
        page.click("#submit").await
    }

    async fn run(&self, page: &Page) -> Result<()> {
        let before = shown_job(page).await?;
        self.submit(page).await?;
        wait_for_end(page, &before).await
    }
}

/// Selects a value in a `<select>`.
pub(crate) async fn choose(page: &Page, selector: &str, value: &str) -> Result<()> {
    let (selector, value) = (json!(selector), json!(value));
    page.evaluate(&format!(
        "(it => {{ it.value = {value}; it.dispatchEvent(new Event('change', {{bubbles: true}})) }})\
         (document.querySelector({selector}))"
    ))
    .await?;
    Ok(())
}

/// Submits the form for a new invite, and agrees if that replaces a valid one.
pub(crate) async fn create_invite(page: &Page) -> Result<()> {
    let is_done = "document.querySelector('#make-invite:not([aria-disabled=true])')";
    page.click("#make-invite").await?;
    page.wait_until(&format!("{is_done} || document.querySelector('dialog')"))
        .await?;
    page.evaluate("void document.querySelector('dialog [value=yes]')?.click()")
        .await?;
    page.wait_until(is_done).await
}

/// Returns the id of the displayed job, or an empty string.
pub(crate) async fn shown_job(page: &Page) -> Result<String> {
    let id = "document.querySelector('#job-id')?.innerText ?? ''";
    let id = page.evaluate(id).await?;
    Ok(id.as_str().context("an id is a text")?.to_owned())
}

/// Waits until a job other than `before` is done and its result is shown.
async fn wait_for_end(page: &Page, before: &str) -> Result<()> {
    let ended = format!(
        "document.querySelector('#job-id') \
         && document.querySelector('#job-id').innerText !== {} \
         && document.querySelector('#job-panel').dataset.status === 'done' \
         && !document.querySelector('#download').hidden",
        json!(before)
    );
    page.wait_until_within(JOB_LIMIT, &ended).await
}

/// Returns the text of each element that matches `selector`.
pub(crate) async fn texts(page: &Page, selector: &str) -> Result<Vec<String>> {
    let all = format!(
        "[...document.querySelectorAll({})].map(it => it.innerText)",
        json!(selector)
    );
    Ok(serde_json::from_value(page.evaluate(&all).await?)?)
}

pub(crate) async fn value_of(page: &Page, selector: &str) -> Result<String> {
    let value = format!("document.querySelector({}).value", json!(selector));
    let value = page.evaluate(&value).await?;
    Ok(value.as_str().context("a field has a text")?.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn user_signs_in_adds_devices_and_runs_jobs() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open(&cluster).await?;
    sign_in(&page, "not the key").await?;
    page.wait_until("document.querySelector('#key-error')?.innerText")
        .await?;
    sign_in(&page, KEY).await?;

    // With no device connected, the page first shows how to add one.
    page.wait_until("document.querySelector('#first-devices #invite-link')")
        .await?;
    let link = value_of(&page, "#invite-link").await?;
    let tabs = [
        WorkerTab::join(&cluster.browser, &link).await?,
        WorkerTab::join(&cluster.browser, &link).await?,
    ];
    go(&page, "devices").await?;
    page.wait_until("document.querySelectorAll('#workers tbody tr').length === 2")
        .await?;
    assert!(page.text("#summary").await?.starts_with("2 devices"));

    let code = pi_script()?;
    let pi = Script::sharded(&code, 4_000_000, 100_000, "sum");
    pi.submit(&page).await?;
    assert!(page.text("#plan").await?.contains("40 shards"));
    wait_for_end(&page, "").await?;
    let hits = pi_hits(0, 4_000_000).to_string();
    let result = page.text("#result").await?;
    assert!(result.contains(&hits), "{hits}: {result}");

    let before = shown_job(&page).await?;
    go(&page, "new").await?;
    page.click("#tab-add").await?;
    page.fill("#a", "2").await?;
    page.fill("#b", "40").await?;
    page.click("#submit-add").await?;
    wait_for_end(&page, &before).await?;
    assert_eq!(page.text("#result").await?.trim(), "42");

    let kept = page.evaluate("JSON.stringify(localStorage)").await?;
    assert_eq!(kept, json!("{}"), "the key is kept for this tab only");
    page.click("#sign-out").await?;
    page.wait_until("document.querySelector('#sign-in')")
        .await?;
    let kept = page.evaluate("JSON.stringify(sessionStorage)").await?;
    assert_eq!(kept, json!("{}"), "signing out clears the storage");
    for tab in tabs {
        tab.check_console(&[])?;
    }
    page.check_console(&[WRONG_KEY])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn key_mnemonic_signs_in() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open(&cluster).await?;
    sign_in(&page, &WORDS.replacen(' ', "s ", 1)).await?;
    let is_shown =
        "document.querySelector('#key-error')?.innerText.startsWith('Invalid key: word 1 ')";
    page.wait_until(is_shown).await?;
    sign_in(&page, &WORDS.to_uppercase()).await?;
    go(&page, "devices").await?;
    page.wait_until("document.querySelector('#no-workers')?.checkVisibility()")
        .await?;
    page.check_console(&[WRONG_KEY])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn single_run_shows_value_console_and_errors() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;

    page.fill("#args", "{\"z\": 1.5, \"a\": }").await?;
    Script::single("return args").submit(&page).await?;
    let error = page.text("#form-error").await?;
    assert!(error.contains("line 1, column 17"), "{error}");
    let focused = page.evaluate("document.activeElement.id").await?;
    assert_eq!(focused, json!("args"));
    assert_eq!(shown_job(&page).await?, "", "nothing was submitted");

    page.fill("#args", "{\"z\": 1.5, \"a\": [true]}").await?;
    Script::single("const a = 1;\nreturn ]")
        .submit(&page)
        .await?;
    let shown = "document.querySelector('#form-error')?.innerText.includes('(line 2, column 8)')";
    page.wait_until(shown).await?;
    assert_eq!(shown_job(&page).await?, "", "nothing was submitted");

    let code = "console.log('half way', {x: 1}); console.warn('almost'); return args";
    Script::single(code).run(&page).await?;
    assert_eq!(
        page.text("#result").await?.trim(),
        "{\n  \"z\": 1.5,\n  \"a\": [\n    true\n  ]\n}"
    );
    assert_eq!(
        page.text("#job-panel .console").await?.trim(),
        "[log] half way {\"x\":1}\n[warn] almost"
    );
    let code = "console.log('so far'); throw new Error('no luck')";
    Script::single(code).run(&page).await?;
    assert_eq!(page.text("#job-status").await?, "The script failed.");
    assert_eq!(page.text("#job-panel .run-error").await?, "Error: no luck");
    assert_eq!(
        page.text("#job-panel .console").await?.trim(),
        "[log] so far"
    );
    assert!(page.text("#job-panel").await?.contains("exit code 1"));
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn running_job_shows_partial_results() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tabs = cluster.join_two().await?;
    let page = open_signed_in(&cluster).await?;
    page.evaluate(
        "globalThis.shifts = []; new PerformanceObserver(list => shifts.push(...list.getEntries()\
         .filter(it => !it.hadRecentInput))).observe({type: 'layout-shift'})",
    )
    .await?;
    let code = "await new Promise(done => setTimeout(done, 300)); return {n: __BRAIN__.units}";
    let job = Script::sharded(code, 240, 2, "sum").field("#sum-fields", "*");
    job.submit(&page).await?;
    let is_seen = "document.querySelector('#job-panel')?.dataset.status === 'running' \
                   && document.querySelector('#job-time').innerText.startsWith('a') \
                   && Number(document.querySelector('#partial dd')?.innerText) > 0 \
                   && document.querySelector('#job-progress').value > 0 \
                   && document.title.includes('%')";
    page.wait_until_within(JOB_LIMIT, is_seen).await?;
    let partial: u64 = page.text("#partial dd").await?.parse()?;
    assert!(partial < 240, "{partial} of 240 is not partial");
    wait_for_end(&page, "").await?;
    assert_eq!(texts(&page, "#result dt, #result dd").await?, ["n", "240"]);
    assert_eq!(texts(&page, "#partial").await?, [""; 0]);
    assert_eq!(page.text("#job-shards").await?, "120 of 120");
    assert_eq!(
        page.evaluate("document.title").await?,
        json!("Job · Cluster")
    );
    let asked = "performance.getEntriesByType('resource').map(it => it.name)\
                 .filter(it => it.includes('/api/jobs/')).map(it => it.split('/').pop())";
    let asked: Vec<String> = serde_json::from_value(page.evaluate(asked).await?)?;
    let states = asked.iter().filter(|name| name.contains("result=none"));
    assert_eq!(
        states.count(),
        0,
        "the page polled despite the stream: {asked:?}"
    );
    let shift = page
        .evaluate("shifts.reduce((sum, it) => sum + it.value, 0)")
        .await?
        .as_f64()
        .unwrap();
    let moved = "shifts.map(it => `${it.value} at ${it.startTime | 0} ms: ` + it.sources.map(\
                 ({node, previousRect: from, currentRect: to}) => \
                 `${node?.id || node?.nodeName} by ${to.x - from.x}, ${to.y - from.y}`).join('; '))";
    let moved = page.evaluate(moved).await?;
    assert!(shift < 0.01, "the page jumps by {shift}: {moved:#}");
    page.check_console(&[])?;
    for tab in tabs {
        tab.check_console(&[])?;
    }
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_and_stopped_job_keeps_its_partial_result() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    let code = "await new Promise(done => setTimeout(done, 50)); return {n: 1}";
    let job = Script::sharded(code, 100_000, 1, "sum").field("#sum-fields", "n");
    job.submit(&page).await?;
    page.wait_until("Number(document.querySelector('#partial dd')?.innerText) > 0")
        .await?;
    let stopped = shown_job(&page).await?;
    page.click("#pause").await?;
    page.wait_until("document.querySelector('#job-status').innerText.startsWith('Paused')")
        .await?;
    page.click("#resume").await?;
    page.wait_until("document.querySelector('#job-status').innerText === 'Running.'")
        .await?;
    page.click("#stop").await?;
    assert_eq!(page.text("#stop").await?, "Really cancel?");
    page.click("#stop").await?;
    page.wait_until("document.querySelector('#job-panel').dataset.status === 'failed'")
        .await?;
    let added_up: u64 = page.text("#partial dd").await?.parse()?;
    assert!(added_up > 0);
    assert_eq!(
        texts(&page, "#job-actions button:not([hidden])").await?,
        ["Copy partial result", "Download as JSON"]
    );

    go(&page, "new").await?;
    page.click("#tab-add").await?;
    page.click("#submit-add").await?;
    wait_for_end(&page, &stopped).await?;
    go(&page, "new").await?;
    page.click("#tab-script").await?;
    page.fill("#code", "return 'half written").await?;
    page.reload().await?;
    page.wait_until("document.querySelector('#code')").await?;
    assert_eq!(value_of(&page, "#code").await?, "return 'half written");
    go(&page, "jobs").await?;
    let earlier = format!("#jobs tbody a[href$='{stopped}']");
    page.wait_until(&format!("document.querySelector(\"{earlier}\")"))
        .await?;
    let row = format!("document.querySelector(\"{earlier}\").closest('tr').innerText");
    let row = page.evaluate(&row).await?.to_string();
    assert!(row.contains("cancelled"), "{row}");
    page.click(&earlier).await?;
    page.wait_until("document.querySelector('#partial dd')")
        .await?;
    assert_eq!(shown_job(&page).await?, stopped);
    assert_eq!(page.text("#partial dd").await?, added_up.to_string());
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn ctrl_enter_submits_but_enter_does_not() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open_signed_in(&cluster).await?;
    let key = async |name: &str, ctrl: bool| {
        page.evaluate(&format!(
            "document.activeElement.dispatchEvent(new KeyboardEvent('keydown', \
             {{key: '{name}', ctrlKey: {ctrl}, bubbles: true, cancelable: true}}))"
        ))
        .await
    };
    page.evaluate("document.querySelector('#total-units').focus()")
        .await?;
    assert_eq!(
        key("Enter", false).await?,
        json!(false),
        "Enter is prevented"
    );
    assert_eq!(shown_job(&page).await?, "");
    key("Enter", true).await?;
    page.wait_until("document.querySelector('#job-id')?.innerText")
        .await?;

    go(&page, "new").await?;
    page.fill("#total-units", "none").await?;
    page.click("#submit").await?;
    let is_marked = "document.querySelector('#total-units').ariaInvalid === 'true'";
    page.wait_until(is_marked).await?;
    page.fill("#total-units", "1").await?;
    page.wait_until(&format!("!({is_marked})")).await?;
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn collapsed_advanced_options_reach_the_job() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open_signed_in(&cluster).await?;
    let is_seen = "document.querySelector('#priority').checkVisibility()";
    assert_eq!(page.evaluate(is_seen).await?, json!(false));
    page.click("#more summary").await?;
    page.fill("#priority", "0").await?;
    page.fill("#seed", "42").await?;
    choose(&page, "#on-shard-error", "skip").await?;
    choose(&page, "#speculation", "no").await?;
    page.click("#more summary").await?;
    let job = Script::sharded("return {n: 1}", 10, 1, "sum").field("#sum-fields", "n");
    job.submit(&page).await?;
    let beside = "document.querySelector('div:has(> #priority) > #form-error')?.innerText";
    page.wait_until(beside).await?;
    assert!(page.text("#form-error").await?.contains("from 1 to 100"));
    let focused = page.evaluate("document.activeElement.id").await?;
    assert_eq!(focused, json!("priority"), "it is unfolded");

    page.fill("#priority", "7").await?;
    page.wait_until(&format!("!{beside}")).await?;
    page.click("#submit").await?;
    page.wait_until("document.querySelector('#job-id')?.innerText")
        .await?;
    let state = cluster.api().job(&shown_job(&page).await?)?;
    let task = &state["task"];
    let options = ["priority", "seed", "onShardError", "speculation"].map(|name| &task[name]);
    assert_eq!(json!(options), json!([7, "42", "skip", false]));

    page.reload().await?;
    go(&page, "new").await?;
    page.wait_until("document.querySelector('#priority')?.checkVisibility()")
        .await?;
    assert_eq!(value_of(&page, "#on-shard-error").await?, "skip");
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn collected_results_are_listed_and_downloadable() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    let files = TempDir::new()?;
    let directory = json!({"behavior": "allow", "downloadPath": files.path()});
    page.call("Page.setDownloadBehavior", directory).await?;

    let code = "console.log('at', __BRAIN__.shardId); return {square: __BRAIN__.shardId ** 2}";
    Script::sharded(code, 25, 1, "collect").run(&page).await?;
    let rows = texts(&page, "#result summary .mono").await?;
    let expected: Vec<_> = (0..25)
        .map(|n| json!({"square": n * n}).to_string())
        .collect();
    assert_eq!(rows, expected);
    page.click("#result details:nth-of-type(25) summary")
        .await?;
    page.wait_until("document.querySelector('#result details[open] .console')")
        .await?;
    assert_eq!(page.text("#result .console").await?.trim(), "[log] at 24");

    page.evaluate("window.showSaveFilePicker = undefined")
        .await?;
    page.click("#download-csv").await?;
    let name = format!("results-{}.csv", shown_job(&page).await?);
    let table = crate::client_file::saved(&files.path().join(name)).await?;
    assert!(
        table.contains("square") && table.trim_end().ends_with("576"),
        "{table}"
    );

    page.click("#download").await?;
    let file = files
        .path()
        .join(format!("job-{}.json", shown_job(&page).await?));
    let saved = saved_json(&file).await?;
    let aggregate = saved["result"]["aggregate"].as_array().unwrap();
    assert_eq!(aggregate.len(), 25);

    let code = "return {score: Math.abs(__BRAIN__.shardId - 7) + 0.5}";
    let least = Script::sharded(code, 25, 1, "min").field("#extreme-field", "score");
    least.run(&page).await?;
    assert_eq!(
        texts(&page, "#result dt, #result dd").await?,
        ["least score", "0.5"]
    );
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

/// Waits for a download and parses it as JSON.
async fn saved_json(path: &std::path::Path) -> Result<Value> {
    let deadline = std::time::Instant::now() + JOB_LIMIT;
    loop {
        // A partly written file does not parse.
        let saved = std::fs::read(path).ok();
        if let Some(saved) = saved.and_then(|bytes| serde_json::from_slice(&bytes).ok()) {
            return Ok(saved);
        }
        anyhow::ensure!(
            std::time::Instant::now() < deadline,
            "no {}",
            path.display()
        );
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_job_shows_its_reason_across_a_reload() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open_signed_in(&cluster).await?;
    let code = "return {n: 1}";
    let job = Script::sharded(code, 10, 1, "sum").field("#sum-fields", "n");
    job.submit(&page).await?;
    let waits = "document.querySelector('#job-status')?.innerText.includes('none is connected')";
    page.wait_until(waits).await?;
    let id = shown_job(&page).await?;
    page.reload().await?;
    page.wait_until(waits).await?;
    assert_eq!(shown_job(&page).await?, id);
    let tab = cluster.join().await?;
    wait_for_end(&page, "").await?;
    assert_eq!(texts(&page, "#result dd").await?, ["10"]);
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn invite_shows_qr_code_phrase_and_countdown() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open_signed_in(&cluster).await?;
    go(&page, "invites").await?;
    page.fill("#invite-label", "Room 5").await?;
    choose(&page, "#invite-ttl", "900").await?;
    create_invite(&page).await?;
    page.wait_until("document.querySelector('#invite-title')?.innerText === 'Invite for Room 5'")
        .await?;
    page.wait_until("document.querySelector('#invite-qr')?.naturalWidth === 320")
        .await?;
    let left = page.text("#invite-left").await?;
    assert!(left.contains("15:00") || left.contains("14:5"), "{left}");
    let words = value_of(&page, "#invite-words").await?;
    assert_eq!(words.split(' ').count(), 8, "{words}");
    let link = value_of(&page, "#invite-link").await?;
    assert!(link.ends_with(&words.replace(' ', "-")), "{link}: {words}");
    assert!(value_of(&page, "#invite-short").await?.contains("/j/"));
    assert!(
        value_of(&page, "#invite-full")
            .await?
            .contains("?invite=v1.")
    );
    let file = page
        .evaluate(
            "(it => [it.download, it.href.slice(0, 22)])(document.querySelector('#download-qr'))",
        )
        .await?;
    assert_eq!(file, json!(["invite.png", "data:image/png;base64,"]));
    page.wait_until(&format!(
        "document.querySelector('#invite-left').innerText !== {}",
        json!(left)
    ))
    .await?;
    assert_eq!(
        texts(&page, "#only-here").await?.len(),
        1,
        "the server listens on loopback alone"
    );
    page.reload().await?;
    page.wait_until("document.querySelector('#invite-title')?.innerText === 'Invite for Room 5'")
        .await?;
    assert_eq!(value_of(&page, "#invite-words").await?, words);
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn invite_is_copied_without_the_clipboard_api() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open_signed_in(&cluster).await?;
    go(&page, "invites").await?;
    page.evaluate("void Object.defineProperty(navigator, 'clipboard', {value: undefined})")
        .await?;
    page.fill("#invite-label", "x").await?;
    create_invite(&page).await?;
    page.wait_until("document.querySelector('#invite-title')?.innerText === 'Invite for x'")
        .await?;
    page.evaluate(
        "void document.addEventListener('copy', () => globalThis.copied = \
         document.activeElement.value.slice(document.activeElement.selectionStart, \
         document.activeElement.selectionEnd))",
    )
    .await?;
    page.click("#copy-invite-link").await?;
    page.wait_until("document.querySelector('#copy-invite-link').innerText.startsWith('Copied')")
        .await?;
    let copied = page.evaluate("globalThis.copied").await?;
    assert_eq!(copied, json!(value_of(&page, "#invite-link").await?));

    page.evaluate("void (document.execCommand = () => false)")
        .await?;
    page.click("#copy-invite-words").await?;
    page.wait_until("document.querySelector('#copy-invite-words').innerText.includes('Ctrl+C')")
        .await?;
    let focused = page.evaluate("document.activeElement.id").await?;
    assert_eq!(
        focused,
        json!("invite-words"),
        "the field to copy from has focus"
    );
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn broken_event_stream_reconnects_or_falls_back_to_polling() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    let breaks_twice = "async (real, request) => {
        if (!request.url.endsWith('/stream')) return real(request);
        globalThis.streams = (globalThis.streams ?? 0) + 1;
        if (globalThis.streams === 1) throw new TypeError('Failed to fetch');
        const answer = await real(request);
        if (globalThis.streams > 2) return answer;
        const reader = answer.body.getReader();
        const first = await reader.read();
        return new Response(new ReadableStream({
            start: it => it.enqueue(first.value),
            pull: it => it.error(new TypeError('network error')),
        }));
    }";
    page.evaluate(&wrapped_fetch(breaks_twice)).await?;
    let code = "await new Promise(done => setTimeout(done, 300)); return {n: 1}";
    let job = || Script::sharded(code, 60, 1, "sum").field("#sum-fields", "n");
    job().run(&page).await?;
    assert_eq!(texts(&page, "#result dd").await?, ["60"]);
    let streams = page.evaluate("globalThis.streams").await?;
    assert_eq!(streams, json!(3), "a broken stream is reopened");

    let has_none = "async (real, request) => request.url.endsWith('/stream') \
                    ? new Response('{\"error\":\"Not found.\"}', {status: 404}) : real(request)";
    page.evaluate(&wrapped_fetch(has_none)).await?;
    job().run(&page).await?;
    assert_eq!(texts(&page, "#result dd").await?, ["60"]);

    // Simulate a proxy that buffers whole responses.
    let is_held_back = "(real, request) => request.url.endsWith('/stream') \
                        ? new Promise((_, fail) => { globalThis.streams += 1; \
                          request.signal.addEventListener('abort', () => fail(new TypeError('aborted'))) }) \
                        : real(request)";
    page.evaluate("globalThis.streams = 0").await?;
    page.evaluate(&wrapped_fetch(is_held_back)).await?;
    job().run(&page).await?;
    assert_eq!(texts(&page, "#result dd").await?, ["60"]);
    let streams = page.evaluate("globalThis.streams").await?;
    assert_eq!(streams, json!(1), "a buffered stream is not retried");
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

/// Checks for horizontal scrolling at 320 px, and at 360 px with 200 % text size.
async fn check_width(page: &Page, view: &str) -> Result<()> {
    for (width, text) in [(360, "200%"), (320, "100%")] {
        let phone = json!({"width": width, "height": 640, "deviceScaleFactor": 1, "mobile": true});
        page.call("Emulation.setDeviceMetricsOverride", phone)
            .await?;
        let scrolled = format!(
            "document.documentElement.style.fontSize = '{text}'; document.documentElement.scrollWidth"
        );
        let scrolled = page.evaluate(&scrolled).await?;
        assert_eq!(scrolled, width, "{view} scrolls sideways, text at {text}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_do_not_overflow_on_small_phones() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open(&cluster).await?;
    check_width(&page, "signing in").await?;
    sign_in(&page, KEY).await?;
    page.wait_until("document.querySelector('#invite-link')")
        .await?;
    let tab = cluster.join().await?;
    let code = "return {text: 'x'.repeat(500)}";
    Script::single(code).run(&page).await?;
    let code = "throw new Error('x'.repeat(200))";
    Script::sharded(code, 30, 1, "collect").run(&page).await?;
    page.wait_until("document.querySelector('#job-errors li')")
        .await?;
    let job = format!("jobs/{}", shown_job(&page).await?);
    for view in ["home", "new", "jobs", &job, "devices", "invites", "room"] {
        page.evaluate(&format!("location.hash = '{view}'; 0"))
            .await?;
        let is_there = "document.querySelector('.part > *, #code, #part-room h2')";
        page.wait_until(is_there).await?;
        check_width(&page, view).await?;
    }
    check_width(tab.page(), "the worker page").await?;
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_shard_shows_its_progress_and_output() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    let code = "export default (_, job) => { console.log('<b>a\\x1b\\nb'); job.progress(0.5); \
                return new Promise(() => {}) }";
    Script::sharded(code, 1, 1, "count").submit(&page).await?;
    let is_shown = "document.querySelector('#live-output')?.innerText \
                    && document.querySelector('#job-progress').value.toFixed(2) === '0.50' \
                    && document.querySelector('#rows [data-span=computing]')";
    page.wait_until_within(JOB_LIMIT, is_shown).await?;
    page.wait_until("document.querySelector('#shard-map')?.ariaLabel")
        .await?;
    page.evaluate("document.querySelector('#shard-map').dispatchEvent(new KeyboardEvent('keydown', {key: 'ArrowRight'}))").await?;
    crate::dashboard::shows(&page, "#shard-told", "50 % done").await?;
    assert_eq!(
        page.text("#live-output").await?,
        "shard 0: [log] <b>a\u{fffd}\nshard 0: b"
    );
    assert_eq!(page.text("#job-time").await?, "unknown");

    page.click("#clone").await?;
    page.click("#more summary").await?;
    choose(&page, "#gpu", "yes").await?;
    page.click("#submit").await?;
    page.wait_until("document.querySelector('#job-status')?.innerText.includes('GPU')")
        .await?;
    page.click("#clone").await?;
    page.wait_until("document.querySelector('#more[open] #gpu')?.value === 'yes'")
        .await?;
    go(&page, "devices").await?;
    page.click("#workers .expand").await?;
    page.wait_until("document.querySelector('#workers')?.innerText.includes('MB for a job')")
        .await?;
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}
