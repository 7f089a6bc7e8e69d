//! Cost of verifying one frame (signature, inclusion, freshness) in Chromium, with the worker page's WASM
//! code.

use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use shared::envelope::vectors::OFTEN;
use testkit::artifacts::wasm_program;
use testkit::{Browser, BrowserKind};

use crate::report::Figure;
use crate::setting::Setting;

/// A script that returns the milliseconds of each run of the program, except the first, which includes compilation.
const MEASURE: &str = "async (program, rounds) => {
    const bytes = Uint8Array.from(atob(program), (letter) => letter.charCodeAt(0));
    const {instance} = await WebAssembly.instantiate(bytes, {});
    const times = [];
    for (let round = 0; round <= rounds; round++) {
        const started = performance.now();
        instance.exports.main(0, 0);
        times.push(performance.now() - started);
    }
    return times.slice(1);
}";

pub(super) async fn run(setting: &Setting) -> Result<Figure> {
    let program = STANDARD.encode(std::fs::read(wasm_program("verify_often")?)?);
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let page = browser.open("about:blank").await?;
    let call = format!("({MEASURE})({}, {})", json!(program), setting.pick(20, 1));
    let times: Vec<f64> = serde_json::from_value(page.evaluate(&call).await?)?;
    browser.close().await?;
    let each = times.iter().map(|time| time / f64::from(OFTEN));
    Ok(Figure::low("a tab verifies a frame", "ms", each.collect()).goal(0.7))
}
