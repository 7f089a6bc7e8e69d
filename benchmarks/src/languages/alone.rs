//! The same programs without a cluster.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use testkit::Page;
use testkit::artifacts::target_dir;

/// Python code whose `run(steps)` returns its own duration in seconds.
pub(super) const LOOP: &str = include_str!("loop.py");
const NATIVE: &str = include_str!("native.py");
const WASMTIME: &str = "wasmtime==51.0.0";

const NODE: &str = "
const [file, code] = process.argv.slice(-2);
const { loadPyodide } = await import(file);
const pyodide = await loadPyodide();
console.log(pyodide.runPython(code));
process.exit(0);
";

/// A script that measures how many WebAssembly instances per second can be created and run in sequence.
const INSTANCES: &str = "async (program, count) => {
    const module = await WebAssembly.compile(Uint8Array.from(atob(program), (letter) => letter.charCodeAt(0)));
    const imports = { wasi_snapshot_preview1: { fd_write: () => 0 } };
    const started = performance.now();
    for (let i = 0; i < count; i += 1) new WebAssembly.Instance(module, imports).exports._start();
    return count * 1000 / (performance.now() - started);
}";

/// Times the loop in Node, in seconds, with the Pyodide build that devices get.
pub(super) fn in_node(steps: u64) -> Result<f64> {
    let pyodide = target_dir()?.join("wasm/python/node_modules/pyodide/pyodide.mjs");
    let mut node = Command::new("node");
    node.args(["--input-type=module", "--eval", NODE, "--"]);
    node.arg(pyodide).arg(format!("{LOOP}\nrun({steps})"));
    Ok(printed(&mut node)?.trim().parse()?)
}

/// Times the loop in this machine's Python, in seconds.
pub(super) fn in_python(steps: u64) -> Result<f64> {
    let mut python = Command::new("python3");
    python.args(["-c", &format!("{LOOP}\nprint(run({steps}))")]);
    Ok(printed(&mut python)?.trim().parse()?)
}

/// Times the queens program in wasmtime, in seconds. Installs wasmtime from PyPI if it is missing.
pub(super) fn in_wasmtime(queens: &Path, size: u64, ways: u64) -> Result<f64> {
    let environment = target_dir()?.join("wasmtime");
    let python = environment.join("bin/python");
    if !environment.join("ready").exists() {
        printed(
            Command::new("python3")
                .args(["-m", "venv", "--clear"])
                .arg(&environment),
        )?;
        printed(Command::new(&python).args(["-m", "pip", "install", "--quiet", WASMTIME]))?;
        std::fs::write(environment.join("ready"), "")?;
    }
    let mut native = Command::new(python);
    native.args(["-c", NATIVE]).arg(queens);
    native.args([
        format!("n={size}"),
        "offset=0".into(),
        format!("units={size}"),
    ]);
    let text = printed(&mut native)?;
    let (seconds, result) = text.trim().split_once(' ').context("time and result")?;
    ensure!(result == format!(r#"{{"ways":{ways}}}"#), "{result}");
    Ok(seconds.parse()?)
}

pub(super) async fn instances(page: &Page, program: &[u8], count: u64) -> Result<f64> {
    let call = format!(
        "({INSTANCES})({}, {count})",
        json!(STANDARD.encode(program))
    );
    page.evaluate(&call).await?.as_f64().context("a rate")
}

fn printed(command: &mut Command) -> Result<String> {
    let output = tokio::task::block_in_place(|| command.output())?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {stderr}");
    Ok(String::from_utf8(output.stdout)?)
}
