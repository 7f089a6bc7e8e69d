//! The baseline for our interpreter: Pyodide as it is published, in a plain Web Worker.

use std::fs;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use testkit::artifacts::{root, target_dir};
use testkit::{Browser, BrowserKind, PackageMirror, Page};

/// Starts the worker, and defines `python(code)`. WebDriver evaluates only expressions.
const START: &str = r#"(() => {
    const source = `
        import { loadPyodide } from '${location.origin}/pyodide.mjs';
        const started = loadPyodide();
        onmessage = ({ data }) => started.then((it) => it.runPython(data)).then(postMessage, reportError);`;
    const worker = new Worker(URL.createObjectURL(new Blob([source], { type: 'text/javascript' })), { type: 'module' });
    globalThis.python = (code) => new Promise((resolve, reject) => {
        worker.onmessage = ({ data }) => resolve(data);
        worker.onerror = ({ message }) => reject(new Error(message));
        worker.postMessage(code);
    });
    return null;
})()"#;

pub(crate) struct PlainPyodide {
    page: Page,
    browser: Browser,
    _files: PackageMirror,
}

impl PlainPyodide {
    /// Starts Pyodide from the npm package that the pages' build has fetched, and loads a file of programs.
    pub(crate) async fn start(kind: BrowserKind, file: &str) -> Result<Self> {
        let files = PackageMirror::of(&target_dir()?.join("wasm/python/node_modules/pyodide"))?;
        let browser = Browser::launch(kind).await?;
        let page = browser.open(&format!("{}pyodide.mjs", files.url())).await?;
        page.evaluate(START).await?;
        let pyodide = Self {
            page,
            browser,
            _files: files,
        };
        let programs = root().join("clients/python/benchmarks").join(file);
        pyodide.run(&fs::read_to_string(programs)?).await?;
        Ok(pyodide)
    }

    /// Returns the seconds of one call of a program.
    pub(crate) async fn time(&self, program: &str) -> Result<f64> {
        let code =
            format!("import timeit; timeit.timeit({program}, 'import gc; gc.enable()', number=1)");
        self.run(&code).await?.as_f64().context("a time")
    }

    async fn run(&self, code: &str) -> Result<Value> {
        self.page
            .evaluate(&format!("python({})", json!(code)))
            .await
    }

    pub(crate) async fn close(self) -> Result<()> {
        self.browser.close().await
    }
}
