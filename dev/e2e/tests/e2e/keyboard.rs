//! Keyboard-only navigation. Chromium only.

use anyhow::{Result, bail};
use serde_json::json;
use testkit::Page;

/// Enough Tab presses to pass every focusable element on a page.
const MAX_TAB_STOPS: usize = 70;
/// The Control modifier bit of `Input.dispatchKeyEvent`.
const CONTROL: u8 = 2;

/// Returns a key's virtual key code and the text that it types.
fn details(key: &str) -> Result<(u8, &'static str)> {
    Ok(match key {
        "Tab" => (9, ""),
        "Enter" => (13, "\r"),
        "Escape" => (27, ""),
        "Home" => (36, ""),
        other => bail!("{other} is not a supported key"),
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

/// Presses a key with Control held.
pub(crate) async fn press_with_control(page: &Page, key: &str) -> Result<()> {
    press_with(page, key, CONTROL).await
}

/// Types into the focused element.
pub(crate) async fn type_text(page: &Page, text: &str) -> Result<()> {
    page.call("Input.insertText", json!({"text": text})).await?;
    Ok(())
}

/// Presses Tab until the element has visible focus.
pub(crate) async fn reach(page: &Page, selector: &str) -> Result<()> {
    let is_there = format!("document.activeElement.matches({})", json!(selector));
    let is_seen = format!("{is_there} && document.activeElement.matches(':focus-visible')");
    for _ in 0..MAX_TAB_STOPS {
        press(page, "Tab").await?;
        if page.evaluate(&is_seen).await? == json!(true) {
            return Ok(());
        }
        // The editor captures Tab until Escape is pressed.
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

/// Tabs to an element and presses Enter.
pub(crate) async fn press_button(page: &Page, selector: &str) -> Result<()> {
    reach(page, selector).await?;
    press(page, "Enter").await
}
