//! The dashboard's gallery: every example unchanged on real devices, and a newcomer's path to a picture.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use tempfile::TempDir;
use testkit::{Page, WorkerTab};

use crate::client_page::{go, open_signed_in, shown_job};
use crate::cluster::{Cluster, JOB_LIMIT, KEY};

/// The expected outcome of an example.
#[derive(Debug)]
enum Shown {
    /// A picture of this size.
    Picture(u32, u32),
    /// A result with this text.
    Text(&'static str),
    /// No job, but a command with this text.
    Command(&'static str),
}
use Shown::{Command, Picture, Text};

/// Every example by its title.
const EXAMPLES: [(&str, Shown); 20] = [
    ("Resize photos", Text("120 × 80")),
    ("The longest drive", Text("Greatest metres")),
    ("A gap between primes", Text("20831323")),
    ("Ray tracer", Picture(640, 400)),
    ("Mandelbrot set", Picture(960, 640)),
    ("Order and chaos", Picture(800, 640)),
    ("Newton's flower", Picture(540, 360)),
    ("Pi", Text("3.14")),
    ("Pi, in Python", Text("20000000")),
    ("Prime numbers", Text("664579")),
    ("Queens on a board", Text("365596")),
    ("Heads in a row", Text("below")),
    ("Price of an option", Text("6.")),
    ("Search for zeros", Text("hash\n00000")),
    ("The long way to 1", Text("596\nnumber\n3732423")),
    ("A single run", Text("3.14")),
    ("Scores for customers", Text("advice")),
    ("Embed texts", Command("cluster map embed.ts")),
    ("Extract text from PDFs", Command("cluster map extract.js")),
    ("Run a solver", Command("--ok-exit 10,20")),
];

async fn choose(page: &Page, title: &str) -> Result<()> {
    go(page, "new").await?;
    let found = format!(
        "[...document.querySelectorAll('#gallery button')]\
         .find(it => it.querySelector('strong').textContent === {})",
        json!(title)
    );
    page.wait_until(&found).await?;
    page.evaluate(&format!("{found}.id = 'chosen', 0")).await?;
    page.click("#chosen").await?;
    page.wait_until("document.querySelector('#chosen[aria-pressed=true], #command-example')")
        .await?;
    page.evaluate("document.querySelector('#chosen').removeAttribute('id')")
        .await?;
    Ok(())
}

/// Submits the visible form and waits until the job is done.
async fn run(page: &Page) -> Result<()> {
    let is_over_items = "document.querySelector('#tab-items').ariaSelected === 'true'";
    if page.evaluate(is_over_items).await? == json!(true) {
        page.click("#run-items").await?;
    } else {
        let is_ready = "document.querySelector('#language').value !== 'wasm' \
                        || document.querySelector('#program').value !== ''";
        page.wait_until(is_ready).await?;
        page.click("#submit").await?;
    }
    // The page navigates from the form to the job.
    page.wait_until("document.querySelector('#job-id')?.innerText")
        .await?;
    page.wait_until_within(
        JOB_LIMIT,
        "document.querySelector('#job-panel').dataset.status === 'done'",
    )
    .await
}

async fn check(page: &Page, shown: &Shown) -> Result<()> {
    match shown {
        Picture(width, height) => {
            let is_whole = format!(
                "(it => it?.innerText.startsWith('Complete') && !it.hidden \
                 && it.querySelector('canvas').width === {width} \
                 && it.querySelector('canvas').height === {height})(document.querySelector('#job-picture'))"
            );
            page.wait_until(&is_whole).await?;
            let blank = "(it => it.getContext('2d').getImageData(0, 0, it.width, it.height).data\
                         .filter((value, at) => at % 4 === 3 && value !== 255).length)\
                         (document.querySelector('#job-picture canvas'))";
            let blank = page.evaluate(blank).await?;
            ensure!(blank == json!(0), "{blank} pixels are blank");
        }
        Command(text) => {
            let command = page.text("#command-example pre").await?;
            ensure!(command.contains(text), "{command}");
            page.click("#command-example button").await?;
            page.wait_until("!document.querySelector('#command-example')")
                .await?;
        }
        Text(text) => {
            let is_there = format!(
                "document.querySelector('#result')?.innerText.includes({})",
                json!(text)
            );
            page.wait_until(&is_there).await?;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_gallery_example_runs_unchanged() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tabs = cluster.join_two().await?;
    let page = open_signed_in(&cluster).await?;
    page.wait_until("document.querySelectorAll('#gallery button').length > 0")
        .await?;
    let titles = "[...document.querySelectorAll('#gallery strong')].map(it => it.textContent)";
    let titles: Vec<String> = serde_json::from_value(page.evaluate(titles).await?)?;
    assert_eq!(titles, EXAMPLES.each_ref().map(|(title, _)| *title));
    for (title, shown) in &EXAMPLES {
        choose(&page, title).await?;
        if !matches!(shown, Command(_)) {
            run(&page).await.with_context(|| (*title).to_owned())?;
        }
        check(&page, shown)
            .await
            .with_context(|| (*title).to_owned())?;
    }
    page.check_console(&[])?;
    for tab in tabs {
        tab.check_console(&[])?;
    }
    cluster.close().await
}

/// The time limit from opening the dashboard to saving a picture. Most of it is spent starting two devices.
const TIME_LIMIT: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread")]
async fn new_user_renders_and_saves_a_picture() -> Result<()> {
    let cluster = Cluster::start().await?;
    let begin = Instant::now();
    let client = format!("{}/client", cluster.server.base());
    let page = cluster.browser.open_isolated(&client).await?;
    page.fill("#key", KEY).await?;
    page.click("#sign-in").await?;
    page.wait_until("document.querySelector('#invite-link')")
        .await?;
    let link = page
        .evaluate("document.querySelector('#invite-link').value")
        .await?;
    let link = link.as_str().context("a link")?;
    let tabs = [
        WorkerTab::join(&cluster.browser, link).await?,
        WorkerTab::join(&cluster.browser, link).await?,
    ];
    choose(&page, "Ray tracer").await?;
    page.click("#submit").await?;
    page.wait_until_within(
        JOB_LIMIT,
        "document.querySelector('#job-picture')?.innerText.startsWith('Complete')",
    )
    .await?;
    let files = TempDir::new()?;
    let directory = json!({"behavior": "allow", "downloadPath": files.path()});
    page.call("Page.setDownloadBehavior", directory).await?;
    page.click("#save-picture").await?;
    let picture = files
        .path()
        .join(format!("picture-{}.png", shown_job(&page).await?));
    while !picture.exists() {
        ensure!(begin.elapsed() < JOB_LIMIT, "no {}", picture.display());
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let elapsed = begin.elapsed();
    ensure!(elapsed < TIME_LIMIT, "it took {elapsed:?}");
    let bytes = std::fs::read(picture)?;
    assert!(bytes.starts_with(b"\x89PNG"));
    // Bytes 16 to 24 of a PNG are its width and height.
    assert_eq!(bytes[16..24], [0, 0, 2, 128, 0, 0, 1, 144]);
    page.check_console(&[])?;
    for tab in tabs {
        tab.check_console(&[])?;
    }
    cluster.close().await
}
