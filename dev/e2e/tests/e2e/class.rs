//! The lists of a class: thirty devices, and twenty jobs of several keys.

use std::sync::Arc;

use anyhow::{Result, ensure};
use serde_json::json;
use testkit::native_worker::{WorkerOptions, run_worker, signing_key, trivial_kernel};
use testkit::{ApiClient, Page};
use tokio_util::sync::CancellationToken;

use crate::accessibility::check;
use crate::client_page::{go, texts};
use crate::cluster::{Cluster, JOB_LIMIT, text};
use crate::dashboard::{open_at, shows};
use crate::keyboard::{press, press_button};
use crate::views::show_on;

const DESKTOP: (u32, u32) = (1280, 900);
const PHONE: (u32, u32) = (320, 640);
const LONG: &str = "with a name that is too long for its line";

/// Checks that the rows fit one desktop screen with a line each, and have two lines each on a phone.
async fn can_be_scanned(page: &Page, rows: &str, count: usize) -> Result<()> {
    let all = format!("[...document.querySelectorAll('{rows}')]");
    page.wait_until(&format!("{all}.length === {count}"))
        .await?;
    for (screen, lines) in [(PHONE, 2), (DESKTOP, 1)] {
        show_on(page, screen).await?;
        let most = format!(
            "Math.max(...{all}.map(row => {{ const style = getComputedStyle(row); \
             const inner = row.clientHeight - parseFloat(style.paddingTop) - parseFloat(style.paddingBottom); \
             return Math.round(inner / parseFloat(style.lineHeight)) }}))"
        );
        assert_eq!(page.evaluate(&most).await?, lines, "{rows} on {screen:?}");
        let scrolls = "[document.documentElement, ...document.querySelectorAll('.scroll')]\
                       .some(it => it.scrollWidth > it.clientWidth)";
        assert_eq!(page.evaluate(scrolls).await?, false, "{rows} on {screen:?}");
        check(page, rows).await?;
    }
    let end = format!("{all}.at(-1).getBoundingClientRect().bottom + scrollY");
    let end = page.evaluate(&end).await?;
    ensure!(
        end.as_f64() <= Some(DESKTOP.1.into()),
        "{rows} end at {end}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn thirty_devices_fit_one_screen_and_expand_by_keyboard() -> Result<()> {
    let cluster = Cluster::start().await?;
    let (api, stop) = (cluster.api(), CancellationToken::new());
    let invite = api.invite()?;
    for number in 0..30 {
        let options = WorkerOptions {
            base: api.base().into(),
            invite: text(&invite, "inviteToken")?.into(),
            signing_key: signing_key(api.base())?,
            name: format!("native-{number}"),
            slots: 2,
            kernel: Some(trivial_kernel()),
        };
        tokio::spawn(run_worker(options, Arc::default(), stop.clone()));
    }
    api.joined(30, JOB_LIMIT).await?;
    for number in 0..30 {
        let name = json!({"deviceName": format!("{number} {LONG:.36}")});
        api.post(&format!("/api/workers/native-{number}/name"), &name)?;
    }
    let page = open_at(&cluster, "devices").await?;
    shows(&page, "#workers", "29 with a name").await?;
    // `check` would open all menus at once, which a user cannot do, and they would cover each other.
    page.evaluate("document.querySelectorAll('.menu div').forEach(it => { it.hidden = true })")
        .await?;
    can_be_scanned(&page, "#workers tbody tr", 30).await?;

    let first = "#workers tbody tr:first-child";
    assert!(!page.text(first).await?.contains("native-"));
    press_button(&page, &format!("{first} [aria-expanded=false]")).await?;
    shows(
        &page,
        &format!("{first}:has([aria-expanded=true])"),
        "native-",
    )
    .await?;
    check(&page, "an expanded device").await?;
    press(&page, "Enter").await?;
    page.wait_until("!document.querySelector('#workers').innerText.includes('native-')")
        .await?;
    page.check_console(&[])?;
    stop.cancel();
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn twenty_jobs_fit_one_screen_and_name_their_keys() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let run = |api: &ApiClient, name: &str| {
        let job = json!({"code": "return 1", "units": 10, "unitsPerShard": 1, "name": name});
        api.post("/api/jobs/run", &job)
    };
    run(&api, "a first try")?;
    let page = open_at(&cluster, "home").await?;
    shows(&page, "#recent", "a first try").await?;
    assert_eq!(texts(&page, "#recent .key").await?, [""]);

    for (student, jobs) in [("grace", 16), ("ida", 3)] {
        let key = api.post("/api/keys", &json!({"name": student, "role": "submit"}))?;
        let own = ApiClient::new(api.base(), text(&key.body, "key")?);
        for number in 0..jobs {
            run(&own, &format!("Exercise {number} {LONG} {LONG}"))?;
        }
    }
    shows(&page, "#recent li:first-child", "by ida").await?;
    // A class has devices, so its Home would not begin with the first invite.
    page.evaluate("document.querySelector('#first-devices').hidden = true")
        .await?;
    can_be_scanned(&page, "#recent li", 8).await?;
    go(&page, "jobs").await?;
    can_be_scanned(&page, "#jobs tbody tr", 20).await?;
    shows(&page, "#jobs tbody tr:last-child", "the operator").await?;

    show_on(&page, PHONE).await?;
    let has_age = "document.querySelector('#jobs [data-label=Submitted]').checkVisibility()";
    assert_eq!(page.evaluate(has_age).await?, false);
    page.click("#jobs .expand").await?;
    page.wait_until(has_age).await?;
    check(&page, "an expanded job").await?;

    page.fill("#search", "IDA").await?;
    page.wait_until("document.querySelectorAll('#jobs tbody tr').length === 3")
        .await?;
    assert_eq!(texts(&page, "#jobs [data-label=Key]").await?, ["ida"; 3]);
    // The middle of this long link lies in the part that its cell cuts off.
    press_button(&page, "#jobs a").await?;
    shows(&page, "#job-key", "by ida").await?;
    page.check_console(&[])?;
    cluster.close().await
}
