//! Keyboard-only navigation. Chromium only.

use anyhow::{Result, bail};
use serde_json::json;
use testkit::Page;

/// Presses of the tab key that lead past everything on a page.
const MOST_STOPS: usize = 70;
/// What `Input.dispatchKeyEvent` calls the control key.
const CONTROL: u8 = 2;

/// Number and text of a key.
fn details(key: &str) -> Result<(u8, &'static str)> {
    Ok(match key {
        "Tab" => (9, ""),
        "Enter" => (13, "\r"),
        "Escape" => (27, ""),
        "Home" => (36, ""),
        other => bail!("{other} has yet to be told"),
    })
}

async fn press_with(page: &Page, key: &str, modifiers: u8) -> Result<()> {
    let (number, text) = details(key)?;
    for kind in ["keyDown", "keyUp"] {
        let event = json!({
            "type": kind, "key": key, "code": key, "windowsVirtualKeyCode": number, "text": text,
            "modifiers": modifiers,
        });
        page.call("Input.dispatchKeyEvent", event).await?;
    }
    Ok(())
}

/// Presses a key by its name.
pub(crate) async fn press(page: &Page, key: &str) -> Result<()> {
    press_with(page, key, 0).await
}

/// The same with the control key held.
pub(crate) async fn press_with_control(page: &Page, key: &str) -> Result<()> {
    press_with(page, key, CONTROL).await
}

/// Types into what has the focus.
pub(crate) async fn type_text(page: &Page, text: &str) -> Result<()> {
    page.call("Input.insertText", json!({"text": text})).await?;
    Ok(())
}

/// Goes to an element from where the focus is, and sees that it is there.
pub(crate) async fn reach(page: &Page, selector: &str) -> Result<()> {
    let is_there = format!("document.activeElement.matches({})", json!(selector));
    let is_seen = format!("{is_there} && document.activeElement.matches(':focus-visible')");
    for _ in 0..MOST_STOPS {
        press(page, "Tab").await?;
        if page.evaluate(&is_seen).await? == json!(true) {
            return Ok(());
        }
        // An editor takes the key for itself, until it is left.
        if page
            .evaluate("Boolean(document.activeElement.closest('.cm-editor'))")
            .await?
            == json!(true)
        {
            press(page, "Escape").await?;
        }
    }
    bail!("{selector} cannot be reached")
}

/// The same, and presses it.
pub(crate) async fn press_button(page: &Page, selector: &str) -> Result<()> {
    reach(page, selector).await?;
    press(page, "Enter").await
}
