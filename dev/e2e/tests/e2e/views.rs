//! Every dashboard view and plain page on the smallest and largest screens, with reduced motion and by
//! keyboard, without third-party requests.

use anyhow::{Result, ensure};
use serde_json::json;
use testkit::Page;

use crate::accessibility::check;
use crate::client_page::shown_job;
use crate::cluster::{Cluster, JOB_LIMIT, KEY, sharded};
use crate::keyboard::{press, press_button, press_with_control, reach, type_text};
use crate::quiet::third_party_requests;

/// Width and height of a small phone and of a 4K wall display.
const SCREENS: [(u32, u32); 2] = [(320, 640), (3840, 2160)];
/// The minimum font size on a wall display, which is read from across a room.
const LEAST_PX_ON_A_WALL: f64 = 22.0;

/// A script that lists running animations and elements with transitions.
const MOTION: &str = "[...document.getAnimations().map(it => it.animationName ?? it.transitionProperty), \
    ...[...document.querySelectorAll('*')].filter(it => getComputedStyle(it).transitionDuration.split(', ')\
    .some(time => parseFloat(time) > 0)).map(it => it.outerHTML.slice(0, 80))]";

pub(crate) async fn show_on(page: &Page, (width, height): (u32, u32)) -> Result<()> {
    let screen =
        json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 500});
    page.call("Emulation.setDeviceMetricsOverride", screen)
        .await?;
    let still = json!({"name": "prefers-reduced-motion", "value": "reduce"});
    page.call("Emulation.setEmulatedMedia", json!({"features": [still]}))
        .await?;
    Ok(())
}

/// Fails if the view overflows horizontally, has too small a font, or animates.
async fn fits(page: &Page, view: &str) -> Result<()> {
    for screen in SCREENS {
        show_on(page, screen).await?;
        let (width, _) = screen;
        let wide = page
            .evaluate("document.documentElement.scrollWidth")
            .await?;
        ensure!(
            wide.as_u64() <= Some(width.into()),
            "{view} is {wide} wide on {width}"
        );
        let size = page
            .evaluate("parseFloat(getComputedStyle(document.body).fontSize)")
            .await?;
        let least = if width > 3000 {
            LEAST_PX_ON_A_WALL
        } else {
            16.0
        };
        ensure!(
            size.as_f64() >= Some(least),
            "{view}: letters of {size} px on {width}"
        );
        let motion = page.evaluate(MOTION).await?;
        ensure!(motion == json!([]), "{view} moves: {motion}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn views_fit_phone_and_4k_and_respect_reduced_motion() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let code =
        "if (__BRAIN__.shardId === 3) throw new Error('no luck'); return {hits: 1, samples: 2}";
    let mut job = sharded(code, 40, 1);
    job["onShardError"] = json!("skip");
    let job = cluster.api().run_js(&job)?;
    cluster.api().result(&job, JOB_LIMIT).await?;

    let page = cluster.browser.open_isolated("about:blank").await?;
    page.watch_requests().await?;
    page.goto(&format!("{}/client", cluster.server.base()))
        .await?;
    page.wait_until("document.querySelector('#key')").await?;
    fits(&page, "signing in").await?;
    page.fill("#key", KEY).await?;
    page.click("#sign-in").await?;
    let job = format!("jobs/{job}");
    for (view, is_there) in [
        ("home", "#recent li"),
        ("new", ".cm-content#code"),
        ("jobs", "#jobs tbody tr"),
        (&job, "#job-errors li"),
        ("devices", "#workers tbody tr"),
        ("groups", "#no-groups"),
        ("keys", "#keys tbody tr"),
        ("invites", "#invites tbody tr"),
        ("room", "#room-words span"),
    ] {
        page.evaluate(&format!("location.hash = '{view}'; 0"))
            .await?;
        page.wait_until(&format!("document.querySelector('{is_there}')"))
            .await?;
        fits(&page, view).await?;
    }
    // These pages use the same stored key.
    for (path, is_there) in [
        ("metrics", "#workers tbody tr"),
        ("raytrace-viewer", "#watch"),
        ("parallel-guide", "h2"),
        ("api/docs", "#routes details"),
        ("licences", "#routes details"),
    ] {
        page.goto(&format!("{}/{path}", cluster.server.base()))
            .await?;
        page.wait_until(&format!(
            "document.querySelector('{is_there}')?.checkVisibility()"
        ))
        .await?;
        fits(&page, path).await?;
        check(&page, path).await?;
    }
    let asked = third_party_requests(&page, &cluster)?;
    assert!(asked.is_empty(), "{asked:#?}");
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn keyboard_only_user_runs_an_example_and_reopens_its_job() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let address = format!("{}/client", cluster.server.base());
    let page = cluster.browser.open_isolated(&address).await?;
    page.wait_until("document.activeElement?.id === 'key'")
        .await?;
    type_text(&page, KEY).await?;
    press(&page, "Enter").await?;
    page.wait_until("document.querySelector('#recent-title')")
        .await?;
    press_button(&page, "#to-new").await?;
    page.wait_until("document.querySelectorAll('#gallery button').length > 8")
        .await?;
    press_button(&page, "#gallery li:nth-child(8) button").await?;
    page.wait_until("document.querySelector('#name').value === 'Pi'")
        .await?;
    reach(&page, "#units-per-shard").await?;
    press_with_control(&page, "Enter").await?;
    page.wait_until("document.activeElement?.id === 'job-title'")
        .await?;
    page.wait_until_within(
        JOB_LIMIT,
        "document.querySelector('#result')?.innerText.includes('3.14')",
    )
    .await?;
    let job = shown_job(&page).await?;
    reach(&page, "#shard-map").await?;
    page.evaluate("document.activeElement.blur()").await?;
    page.evaluate("document.querySelector('#top').focus(), scrollTo(0, 0)")
        .await?;
    press_button(&page, "#to-jobs").await?;
    page.wait_until("document.querySelector('#jobs tbody a')")
        .await?;
    press_button(&page, "#jobs tbody a").await?;
    page.wait_until(&format!(
        "document.querySelector('#job-id')?.innerText === '{job}'"
    ))
    .await?;
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}
