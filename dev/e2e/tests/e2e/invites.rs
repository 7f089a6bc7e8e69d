//! Invites as QR code, short link and words. Each leads to the worker page, survives a restart and is never
//! logged.

use std::io::Cursor;

use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use testkit::WorkerTab;

use crate::cluster::{Cluster, text};

/// Decodes the QR code in a `data:` URL.
fn scanned(data_url: &str) -> Result<String> {
    let png = data_url.strip_prefix("data:image/png;base64,");
    let png = BASE64.decode(png.context("not a picture")?)?;
    let mut decoder = png::Decoder::new(Cursor::new(png));
    decoder.set_transformations(png::Transformations::EXPAND);
    let mut reader = decoder.read_info()?;
    let mut pixels = vec![0; reader.output_buffer_size().context("a size")?];
    let info = reader.next_frame(&mut pixels)?;
    assert_eq!(info.width, 320);
    let (width, height) = (info.width as usize, info.height as usize);
    let mut picture =
        rqrr::PreparedImage::prepare_from_greyscale(width, height, |x, y| pixels[y * width + x]);
    let (_, text) = picture.detect_grids()[0].decode()?;
    Ok(text)
}

/// Returns the status and target of a redirect.
fn redirect(url: &str) -> Result<(u16, String)> {
    let config = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0);
    let response = ureq::Agent::from(config.build()).get(url).call()?;
    let target = response.headers().get("location");
    let target = target.map_or(Ok(""), |target| target.to_str())?;
    Ok((response.status().as_u16(), target.to_owned()))
}

#[tokio::test(flavor = "multi_thread")]
async fn invite_links_redirect_before_and_after_a_server_kill() -> Result<()> {
    let mut cluster = Cluster::start_with(|setup| setup.env("LOG_LEVEL", "trace")).await?;
    let base = cluster.server.base().to_owned();
    let invite = cluster.api().invite()?;
    let (code, phrase) = (text(&invite, "shortCode")?, text(&invite, "phraseSlug")?);
    let links = [format!("{base}/j/{code}"), format!("{base}/p/{phrase}")];
    assert_eq!(text(&invite, "shortInviteUrl")?, links[0]);
    assert_eq!(text(&invite, "phraseInviteUrl")?, links[1]);
    assert_eq!(scanned(text(&invite, "inviteQrDataUrl")?)?, links[1]);

    let token = text(&invite, "inviteToken")?;
    let target = (302, format!("/worker?invite={token}"));
    for link in &links {
        assert_eq!(redirect(link)?, target);
    }
    cluster.server.kill()?;
    cluster.server.restart()?;
    for link in &links {
        assert_eq!(redirect(link)?, target);
        assert_eq!(
            redirect(&link.to_uppercase().replacen("HTTP", "http", 1))?,
            target
        );
    }
    let spoken = format!(
        "{base}/p/{}",
        text(&invite, "phraseCode")?.replace(' ', "%20")
    );
    // Chat and mail programs include trailing punctuation in links.
    for around in [".", ")", "%22", "%E2%80%9D", "%3E,"] {
        for link in &links {
            assert_eq!(redirect(&format!("{link}{around}"))?, target, "{around}");
        }
        let full = format!("{base}/worker?invite={token}{around}");
        WorkerTab::open(&cluster.browser, &full)
            .await?
            .close()
            .await?;
    }
    let tab = WorkerTab::join(&cluster.browser, &spoken).await?;
    assert_eq!(redirect(&format!("{base}/j/{code}x"))?.0, 404);

    let log = cluster.server.log();
    assert!(
        log.contains("/j/{invite}"),
        "links are logged by their form: {log}"
    );
    for secret in [token, code, phrase] {
        assert!(!log.contains(secret), "{secret} in {log}");
    }
    tab.check_console(&[])?;
    cluster.close().await
}

/// A script that imitates a chat app's WebView, which passes only its URL on to a full browser.
const IN_CHAT: &str = "Object.defineProperty(navigator, 'userAgent', {value: \
    'Mozilla/5.0 (Linux; Android 14; Pixel 8; wv) AppleWebKit/537.36 Chrome/130.0 Mobile Safari/537.36'})";

#[tokio::test(flavor = "multi_thread")]
async fn invite_opened_in_a_webview_works_in_another_browser() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = cluster.browser.open_isolated("about:blank").await?;
    page.run_before_load(IN_CHAT).await?;
    let chat = WorkerTab::follow(page, &cluster.api().invite_url()?).await?;
    chat.start().await?;
    let address = chat.page().evaluate("location.href").await?;
    let address = address.as_str().context("an address")?;
    assert!(
        !address.contains("?invite"),
        "the invite is still in the query: {address}"
    );
    let tab = WorkerTab::join(&cluster.browser, address).await?;
    let address = tab
        .page()
        .evaluate("location.search + location.hash")
        .await?;
    assert_eq!(address, "", "the invite is removed from the URL");
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_invite_page_accepts_the_new_phrase() -> Result<()> {
    let cluster = Cluster::start().await?;
    let stale = cluster.api().invite()?;
    let invite = cluster.api().invite()?;
    let page = cluster
        .browser
        .open_isolated(text(&stale, "inviteUrl")?)
        .await?;
    page.wait_until("!document.querySelector('#invite').hidden")
        .await?;
    assert!(page.text("#explanation").await?.contains("newer one"));
    let can_start = page
        .evaluate("!document.querySelector('#start').disabled")
        .await?;
    assert_eq!(can_start, false);
    // The browser itself logs the 401 response.
    page.check_console(&["401"])?;

    page.fill("#invite-words", text(&invite, "phraseCode")?)
        .await?;
    page.click("#invite button").await?;
    page.wait_until_within(
        std::time::Duration::from_secs(30),
        "document.querySelector('#start') && !document.querySelector('#start').disabled",
    )
    .await?;
    page.click("#start").await?;
    page.wait_until("document.body.dataset.state === 'idle'")
        .await?;
    page.click("#leave").await?;
    page.wait_until("document.querySelector('#again').innerText === 'Join again'")
        .await?;
    let is_hidden = page
        .evaluate("document.querySelector('#work').hidden")
        .await?;
    assert_eq!(is_hidden, true, "no work, so no summary");
    page.click("#again").await?;
    page.wait_until("document.body?.dataset.state === 'ready'")
        .await?;
    cluster.close().await
}
