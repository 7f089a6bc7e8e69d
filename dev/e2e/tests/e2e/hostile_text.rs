//! Injection through text: markup, scripts, control characters, bidi overrides, formulas and line breaks.
//! From any source, it is shown, sent and stored as plain text and does not disturb the layout.

mod data;
mod names;

use std::fs::File;
use std::io::Read;

use anyhow::{Context, Result, ensure};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use serde_json::{Value, json};
use testkit::{Page, WorkerTab};

use crate::client_page::{open_signed_in, texts};
use crate::cluster::{Cluster, JOB_LIMIT, KEY};
use crate::command_line::{cluster as command, prepared};

/// The statement that the injected scripts run, so that execution can be detected.
const MARK: &str = "window.hit=1";
/// Injection payloads, each short enough to be a job name.
const TEXTS: [&str; 11] = [
    "<img src=x onerror=window.hit=1>",
    "</script></style></textarea><script>window.hit=1</script>",
    "\"'><svg onload=window.hit=1><a href=javascript:window.hit=1>",
    "<base href=//127.0.0.1:9/><style>*{display:none}</style>",
    "&lt;b&gt; &#60;img src=x onerror=window.hit=1&#62;",
    "\u{1b}[2J\u{1b}]0;owned\u{7}\u{9b}31m red",
    "\u{202e}fdp.exe \u{2066}turned\u{200f} around",
    "=HYPERLINK(\"http://127.0.0.1:9\",\"free\")",
    "@SUM(1+1)*cmd|'/C calc'!A0",
    "one\r\nSet-Cookie: a=b\r\n\r\nHTTP/1.1 200 OK \u{2028}two\0three",
    "WWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWWW",
];
/// Control and bidi characters that would move the cursor, change colours or reverse text in a terminal.
const CONTROL_CHARS: [char; 6] = ['\u{1b}', '\u{9b}', '\u{7}', '\0', '\u{202e}', '\u{2066}'];

/// A script that reports executed payloads, injected elements, an injected `<base>`, and horizontal overflow.
const HARM: &str = "[window.hit ?? null, \
    document.querySelectorAll('img[src=x], svg[onload], a[href^=javascript], [onerror], script:not([src]):not([type])').length, \
    document.querySelectorAll('base').length > 1, \
    document.documentElement.scrollWidth > document.documentElement.clientWidth]";

/// A script that lists the elements whose content overflows.
const TOO_WIDE: &str = "[...document.querySelectorAll('body *')] \
    .filter(it => it.scrollWidth > it.clientWidth && getComputedStyle(it).overflowX === 'visible') \
    .map(it => `${it.localName}#${it.id}.${it.className}`)";

async fn is_unharmed(page: &Page, view: &str) -> Result<()> {
    for width in [360, 1280] {
        let screen =
            json!({"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": width < 500});
        page.call("Emulation.setDeviceMetricsOverride", screen)
            .await?;
        let harm = page.evaluate(HARM).await?;
        ensure!(
            harm == json!([null, 0, false, false]),
            "{view} on {width}: {harm}, too wide: {}",
            page.evaluate(TOO_WIDE).await?
        );
    }
    Ok(())
}

/// Runs `cluster` with standard output on a pseudo-terminal, and returns all its output. Fails on control characters,
/// or if a payload starts its own line on standard error.
async fn checked_terminal_output(cluster: &Cluster, arguments: &[&str]) -> Result<String> {
    let controller = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC)?;
    grantpt(&controller)?;
    unlockpt(&controller)?;
    let name = ptsname(&controller, Vec::new())?;
    let mut command = prepared(cluster.server.base(), arguments)?;
    command.stdout(File::options().write(true).open(name.to_str()?)?);
    let ran = tokio::task::spawn_blocking(move || command.output());
    let shown = tokio::task::spawn_blocking(move || {
        let mut shown = Vec::new();
        // Reading a pseudo-terminal fails once the other end is closed.
        let _ = File::from(controller).read_to_end(&mut shown);
        shown
    });
    let told = String::from_utf8(ran.await??.stderr)?;
    ensure!(!told.contains("\nSet-Cookie"), "{arguments:?}: {told:?}");
    let output = String::from_utf8(shown.await?)? + &told;
    ensure!(!output.contains(CONTROL_CHARS), "{arguments:?}: {output:?}");
    Ok(output)
}

/// Sends an API request, and checks that no payload reached the response headers.
fn checked_response(cluster: &Cluster, method: &str, path: &str) -> Result<sdk::Reply> {
    let host = cluster.server.base().parse().ok().context("an address")?;
    let http = sdk::Http::new(host, &sdk::HttpOptions::default());
    let response = sdk::Client::with(http, KEY).ask(method.parse()?, path, None)?;
    let headers = format!("{:?}", response.headers).to_lowercase();
    for part in [MARK, "set-cookie", "owned", "hyperlink", "text/html"] {
        ensure!(!headers.contains(part), "{path}: {headers}");
    }
    ensure!(headers.contains("nosniff"), "{path}: {headers}");
    Ok(response)
}

/// Checks that no payload is in the server's trace-level log.
fn is_not_logged(cluster: &Cluster) -> Result<()> {
    let log = cluster.server.log();
    let is_there = log.contains(MARK) || log.contains("Set-Cookie") || log.contains(CONTROL_CHARS);
    ensure!(!is_there, "{log}");
    Ok(())
}

/// Joins a tab whose `navigator.platform` is a payload.
async fn odd_volunteer(cluster: &Cluster) -> Result<WorkerTab> {
    let tab = WorkerTab::open(&cluster.browser, &cluster.api().invite_url()?).await?;
    let agent = tab.page().evaluate("navigator.userAgent").await?;
    let named = json!({"userAgent": agent, "platform": TEXTS[0]});
    tab.page()
        .call("Emulation.setUserAgentOverride", named)
        .await?;
    tab.start().await?;
    Ok(tab)
}

/// Returns one job per payload, which appears in its name, code, console output, and result or error.
fn jobs() -> Vec<Value> {
    let told = TEXTS.iter().enumerate().map(|(index, text)| {
        let last = match index % 2 {
            0 => "return {[args]: args, list: [args]}",
            _ => "throw new Error(args)",
        };
        json!({
            "code": format!("/* {} */ console.log(args); {last}", text.replace("*/", "")),
            "args": text, "name": text, "units": 2, "unitsPerShard": 1,
            "reducer": {"type": "collect"}, "onShardError": "record",
        })
    });
    told.collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn hostile_text_is_inert_in_pages_exports_and_terminal() -> Result<()> {
    let cluster = Cluster::start_with(|setup| setup.env("SERVER_NAME", TEXTS[0])).await?;
    let api = cluster.api();
    for text in TEXTS {
        let label: String = text.chars().take(60).collect();
        let made = api.post("/api/invites/worker", &json!({"workerLabel": label}))?;
        ensure!(made.status == 201, "{}", made.body);
    }
    let tab = odd_volunteer(&cluster).await?;
    let mut ids = Vec::new();
    for job in jobs() {
        let made = api.post("/api/jobs/run", &job)?;
        ensure!(made.status == 201, "{job}: {}", made.body);
        ids.push(made.body["jobId"].as_str().context("an id")?.to_owned());
    }
    for id in &ids {
        api.ended(id, JOB_LIMIT).await?;
    }

    is_unharmed(tab.page(), "the volunteer's page").await?;
    let page = open_signed_in(&cluster).await?;
    let jobs = ids.iter().map(|id| format!("jobs/{id}"));
    let views = [
        ("home", "#recent li"),
        ("new", ".cm-content#code"),
        ("jobs", "#jobs tbody tr"),
        ("devices", "#workers tbody tr"),
        ("invites", "#invites tbody tr"),
        ("room", "main h2"),
    ];
    let views =
        views.map(|(view, part)| (view.to_owned(), format!("document.querySelector('{part}')")));
    let jobs = jobs.map(|job| {
        let is_shown = format!("'{job}'.endsWith(document.querySelector('#job-id')?.innerText)");
        (
            job,
            format!(
                "{is_shown} && document.querySelector('#job-panel')?.dataset.status === 'done'"
            ),
        )
    });
    for (view, is_there) in views.into_iter().chain(jobs) {
        page.evaluate(&format!("location.hash = '{view}'; 0"))
            .await?;
        page.wait_until(&is_there).await?;
        is_unharmed(&page, &view).await?;
        let names = texts(&page, "#job-title, #jobs tr, #recent li")
            .await?
            .concat();
        ensure!(
            !names.contains(['\u{202e}', '\u{2066}']),
            "{view}: {names:?}"
        );
    }
    page.evaluate("location.hash = 'jobs'; 0").await?;
    page.wait_until(
        "document.querySelector('#jobs')?.innerText.includes('<img src=x onerror=window.hit=1>')",
    )
    .await?;
    page.check_console(&[])?;

    for path in ["metrics", "api/docs", "raytrace-viewer"] {
        let address = format!("{}/{path}#{}", cluster.server.base(), ids[0]);
        let page = cluster.browser.open_isolated(&address).await?;
        if path != "api/docs" {
            page.fill("#key", KEY).await?;
            page.click("#sign-in button").await?;
            page.wait_until("document.querySelector('#recent li, #standing')")
                .await?;
        }
        is_unharmed(&page, path).await?;
        page.check_console(&[])?;
    }

    for (id, text) in ids.iter().zip(TEXTS) {
        let table = command(&cluster.server, &["results", id, "--format", "csv"]).await?;
        let begins_formula = |cell: &str| cell.trim_matches('"').starts_with(['=', '@']);
        let mut cells = table.stdout.split(['\n', ',']);
        ensure!(!table.stdout.is_empty(), "{}", table.stderr);
        ensure!(!cells.any(begins_formula), "{}", table.stdout);

        for arguments in [&["jobs"][..], &["jobs", "--status", "done"], &["watch", id]] {
            let ran = command(&cluster.server, arguments).await?;
            let output = ran.stdout + &ran.stderr;
            let steered = output.chars().find(|it| CONTROL_CHARS.contains(it));
            ensure!(steered.is_none(), "{arguments:?} with {text:?}: {output:?}");
        }
    }
    is_not_logged(&cluster)?;
    tab.check_console(&[])?;
    cluster.close().await
}
