//! The memory of a worker page in Chromium.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::Page;

/// A page's memory use after garbage collection: bytes of JavaScript heap and runtime memory, and counts of DOM nodes
/// and listeners.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MemoryUse {
    heap: f64,
    runtime: f64,
    nodes: f64,
    listeners: f64,
}

impl MemoryUse {
    pub(crate) async fn by(page: &Page) -> Result<Self> {
        page.call("Performance.enable", json!({})).await?;
        page.call("HeapProfiler.collectGarbage", json!({})).await?;
        let metrics = page.call("Performance.getMetrics", json!({})).await?;
        let metrics = metrics["metrics"].as_array().context("metrics")?.clone();
        let value = |name: &str| {
            let found = metrics.iter().find(|metric| metric["name"] == name);
            found.and_then(|metric| metric["value"].as_f64())
        };
        Ok(Self {
            heap: value("JSHeapUsedSize").context("a heap")?,
            runtime: memory_of_runtime(page).await?,
            nodes: value("Nodes").context("nodes")?,
            listeners: value("JSEventListeners").context("listeners")?,
        })
    }

    /// Fails on growth beyond a margin for a few more displayed lines and the browser's own bookkeeping.
    pub(crate) fn check_growth(self, later: Self) -> Result<()> {
        ensure!(later.heap < self.heap * 1.5 + 1e6, "{self:?} to {later:?}");
        ensure!(later.runtime <= self.runtime + 5e5, "{self:?} to {later:?}");
        ensure!(later.nodes <= self.nodes + 200.0, "{self:?} to {later:?}");
        ensure!(
            later.listeners <= self.listeners + 20.0,
            "{self:?} to {later:?}"
        );
        Ok(())
    }
}

/// Returns the size of the runtime's WebAssembly memory, in bytes.
async fn memory_of_runtime(page: &Page) -> Result<f64> {
    let prototype = json!({"expression": "WebAssembly.Memory.prototype"});
    let prototype = page.call_worker("Runtime.evaluate", prototype).await?;
    let all = json!({"prototypeObjectId": prototype["result"]["objectId"]});
    let all = page.call_worker("Runtime.queryObjects", all).await?;
    let size = json!({
        "objectId": all["objects"]["objectId"], "returnByValue": true,
        "functionDeclaration":
            "function () { return this.reduce((sum, it) => sum + it.buffer.byteLength, 0) }",
    });
    let size = page.call_worker("Runtime.callFunctionOn", size).await?;
    size["result"]["value"]
        .as_f64()
        .filter(|it| *it > 0.0)
        .context("a size")
}
