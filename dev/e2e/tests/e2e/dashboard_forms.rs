//! The dashboard's forms and buttons: drafts, reading options, double clicks, and results that lack items.

use anyhow::Result;
use serde_json::{Value, json};
use testkit::Page;

use crate::accessibility::check;
use crate::client_file::{choose_file, saved};
use crate::client_page::{choose, go, open_signed_in, shown_job, texts, value_of};
use crate::cluster::{Cluster, text};
use crate::dashboard::shows;
use crate::dashboard_sweeps::enter_grid;

/// Submits a job over the grid `x=1..4`, with these further fields.
fn map(cluster: &Cluster, mut fields: Value) -> Result<String> {
    let api = cluster.api();
    let plain = [("content-type", "text/plain")];
    let grid = api.send("POST", "/api/datasets?format=grid", &plain, "x=1..4".into())?;
    fields["items"] = grid.body["dataset"].clone();
    Ok(text(&api.post("/api/jobs/run", &fields)?.body, "jobId")?.to_owned())
}

async fn visit(page: &Page, route: &str) -> Result<()> {
    page.evaluate(&format!("void (location.hash = '{route}')"))
        .await
        .map(drop)
}

/// Runs the form for items, and returns the request that the server has stored.
async fn run_items(cluster: &Cluster, page: &Page) -> Result<Value> {
    page.click("#run-items").await?;
    shows(page, "#job-id", "-").await?;
    let path = format!("/api/jobs/{}/request", shown_job(page).await?);
    Ok(cluster.api().get(&path)?.body)
}

async fn double_click(page: &Page, selector: &str) -> Result<()> {
    page.wait_until(&format!(
        "document.querySelector('{selector}')?.checkVisibility()"
    ))
    .await?;
    let centre = "(({x, y, width, height}) => [x + width / 2, y + height / 2])";
    let at = format!("{centre}(document.querySelector('{selector}').getBoundingClientRect())");
    let at = page.evaluate(&at).await?;
    for count in [1, 2] {
        for kind in ["mousePressed", "mouseReleased"] {
            let event = json!({"type": kind, "x": at[0], "y": at[1], "button": "left", "clickCount": count});
            page.call("Input.dispatchMouseEvent", event).await?;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_form_keeps_its_draft_and_a_copy_keeps_its_settings_to_itself() -> Result<()> {
    let cluster = Cluster::start().await?;
    let original = map(
        &cluster,
        json!({"code": "return 'original'", "seed": "4711", "priority": 9}),
    )?;
    let page = open_signed_in(&cluster).await?;
    page.wait_until("document.querySelector('.cm-content#code')")
        .await?;
    page.fill("#code", "return 'script'").await?;
    enter_grid(&page, "y=1..2", "return 'mine'").await?;

    visit(&page, &format!("new/{original}")).await?;
    shows(&page, "#panel-items .kept", "the priority 9; the seed 4711").await?;
    assert!(
        texts(&page, "#panel-script .kept:not([hidden])")
            .await?
            .is_empty()
    );
    shows(&page, ".cm-content#item-code", "original").await?;
    page.fill("#item-code", "return 'changed'").await?;
    page.reload().await?;
    shows(&page, "#item-code", "changed").await?;
    check(&page, "a changed copy").await?;
    page.click("#start-again").await?;
    shows(&page, ".cm-content#item-code", "original").await?;
    page.fill("#item-code", "return 'changed'").await?;
    assert_eq!(run_items(&cluster, &page).await?["seed"], "4711");
    page.evaluate("history.back()").await?;
    shows(&page, "#item-code", "changed").await?;
    visit(&page, &format!("new/{original}")).await?;
    shows(&page, "#item-code", "original").await?;

    go(&page, "new").await?;
    shows(&page, "#item-code", "mine").await?;
    page.reload().await?;
    shows(&page, "#file-state", "2 items in the grid of y").await?;
    assert_eq!(value_of(&page, "#code").await?, "return 'script'");
    let request = run_items(&cluster, &page).await?;
    assert_eq!(
        (&request["code"], &request["priority"]),
        (&json!("return 'mine'"), &json!(1))
    );
    assert_ne!(request["seed"], "4711");

    page.click("#sign-out").await?;
    page.wait_until("document.querySelector('#key') && sessionStorage.length === 0")
        .await?;
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn file_is_read_again_with_each_option() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open_signed_in(&cluster).await?;
    page.click("#tab-items").await?;
    choose_file(&page, "a.txt", "1 \u{e9}\n2 b\n").await?;
    shows(&page, "#sample", "2 b").await?;
    page.click("#reading summary").await?;
    choose(&page, "#format", "csv").await?;
    for (field, value) in [
        ("#header", "none"),
        ("#delimiter", " "),
        ("#encoding", "windows-1252"),
    ] {
        page.fill(field, value).await?;
        page.click("#new-job").await?;
    }
    shows(&page, "#sample", "1\t\u{c3}\u{a9}").await?;
    check(&page, "reading options").await?;
    page.reload().await?;
    shows(&page, "#sample", "1\t\u{c3}\u{a9}").await?;
    page.click("#reading summary").await?;
    page.fill("#encoding", "utf-8").await?;
    page.click("#new-job").await?;
    shows(&page, "#file-state", "Choose a.txt again").await?;
    page.reload().await?;
    shows(&page, "#reading", "reading options").await?;
    choose_file(&page, "a.txt", "1 \u{e9}\n2 b\n").await?;
    shows(&page, "#sample", "1\t\u{e9}").await?;
    page.click("#reading summary").await?;
    page.fill("#sheet", "Q1").await?;
    page.click("#new-job").await?;
    shows(&page, "#file-error", "sheet").await?;

    // A doubt that stops every program opens the options which it advises.
    page.reload().await?;
    shows(&page, "#reading", "reading options").await?;
    let with_units = "part,width,mass\n,mm,kg\nrail,1,2\nbeam,3,4\n";
    choose_file(&page, "b.csv", with_units).await?;
    shows(&page, "#doubts", "header=1-2").await?;
    page.wait_until("document.querySelector('#reading').open")
        .await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn results_that_lack_items_say_so_and_a_double_click_cancels_nothing() -> Result<()> {
    let cluster = Cluster::start().await?;
    let _tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    let files = tempfile::tempdir()?;
    let downloads = json!({"behavior": "allow", "downloadPath": files.path()});
    page.call("Page.setDownloadBehavior", downloads).await?;
    page.evaluate("window.showSaveFilePicker = undefined")
        .await?;

    let reducer = json!({"type": "histogram", "field": "x", "from": 0, "to": 4, "bins": 2});
    let code = "if (item.x === 4) throw new Error('no'); return item";
    let job = map(
        &cluster,
        json!({"code": code, "reducer": reducer, "onShardError": "skip"}),
    )?;
    visit(&page, &format!("jobs/{job}")).await?;
    shows(&page, "#job-answer", "Partial result").await?;
    shows(&page, "#job-coverage", "only 3 of 4 items").await?;
    assert_eq!(
        texts(&page, ".histogram tbody td:not(:last-child)").await?,
        [
            "below 0",
            "0",
            "0 to under 2",
            "1",
            "2 to 4",
            "2",
            "above 4",
            "0"
        ]
    );
    check(&page, "a histogram").await?;
    page.click("#download").await?;
    saved(&files.path().join(format!("job-{job}.partial.json"))).await?;

    let sum = json!({"code": "return {x: NaN}", "reducer": {"type": "sum", "fields": ["*"]}});
    visit(&page, &format!("jobs/{}", map(&cluster, sum)?)).await?;
    let advice = "Correct the program, or \"Fields to add\"";
    shows(&page, "#job-panel", advice).await?;

    let code = "if (item.x > 1) await new Promise(() => {}); return {name: 'Ay\u{15f}e'}";
    let job = map(&cluster, json!({"code": code}))?;
    visit(&page, &format!("jobs/{job}")).await?;
    shows(&page, "#results-so-far", "Ay\u{15f}e").await?;
    double_click(&page, "#stop").await?;
    assert_eq!(page.text("#stop").await?, "Really cancel?");
    page.click("#stop").await?;
    page.click("#download-csv").await?;
    let table = saved(&files.path().join(format!("results-{job}.partial.csv"))).await?;
    assert!(
        table.starts_with('\u{feff}') && table.contains("1,Ay\u{15f}e"),
        "{table}"
    );
    page.click("#download-ndjson").await?;
    let lines = saved(&files.path().join(format!("results-{job}.partial.ndjson"))).await?;
    assert_eq!(
        serde_json::from_str::<Value>(&lines)?,
        json!({"index": 0, "value": {"name": "Ay\u{15f}e"}, "item": {"x": 1}})
    );
    let left = "document.querySelector('#download-csv').getBoundingClientRect().left";
    let before = page.evaluate(left).await?;
    page.click("#copy").await?;
    shows(&page, "#copy", "Copied").await?;
    assert_eq!(page.evaluate(left).await?, before);
    shows(&page, "#retry", "Run remaining items").await?;
    page.click("#retry").await?;
    page.wait_until("document.querySelector('#stop').checkVisibility()")
        .await?;
    cluster.api().cancel(&job)?;

    let code = "if (index === 1) throw new Error('no'); return index / (index % 2)";
    let request = json!({
        "code": code, "units": 4, "unitsPerShard": 1, "reducer": {"type": "collect"}, "onShardError": "skip",
    });
    let job = text(
        &cluster.api().post("/api/jobs/run", &request)?.body,
        "jobId",
    )?
    .to_owned();
    visit(&page, &format!("jobs/{job}")).await?;
    shows(&page, "#skipped", "1 failed shard").await?;
    assert_eq!(
        texts(&page, "#result summary .hint").await?,
        ["0", "2", "3"]
    );
    page.click("#download-csv").await?;
    let table = saved(&files.path().join(format!("results-{job}.partial.csv"))).await?;
    assert_eq!(table, "\u{feff}index,result\r\n0,\r\n2,inf\r\n3,3\r\n");
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn first_program_is_kept_runs_once_and_is_gone_after_its_deletion() -> Result<()> {
    let cluster = Cluster::start().await?;
    let _tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    page.wait_until("document.querySelector('.cm-content#code')")
        .await?;
    page.fill("#code", "return args.a + args.b").await?;
    page.fill("#args", r#"{"a": 2, "b": 40}"#).await?;
    page.click("#gallery li:nth-child(8) button").await?;
    page.click("dialog [value=no]").await?;

    page.evaluate(
        "{ const real = fetch; globalThis.fetch = async (request) => { const response = await real(request); \
         if (request.method !== 'POST') return response; globalThis.fetch = real; throw new TypeError('cut off') } } 0",
    )
    .await?;
    page.click("#submit").await?;
    shows(&page, "#form-error", "cannot be reached").await?;
    page.click("#submit").await?;
    shows(&page, "#result", "42").await?;
    let jobs = cluster.api().get("/api/jobs")?.body;
    assert_eq!(jobs["jobs"].as_array().map(Vec::len), Some(1), "{jobs}");

    visit(&page, "jobs").await?;
    page.click("#jobs tbody [type=checkbox]").await?;
    page.fill("#search", "another").await?;
    page.wait_until("!document.querySelector('#delete-chosen').checkVisibility()")
        .await?;
    page.fill("#search", "").await?;
    page.click("#delete-chosen").await?;
    page.click("dialog [value=yes]").await?;
    shows(&page, "#no-jobs", "No job yet").await?;
    page.evaluate("history.back()").await?;
    shows(&page, "#job-panel", "not found").await?;
    cluster.close().await
}
