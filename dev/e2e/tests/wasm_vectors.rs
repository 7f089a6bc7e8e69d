//! The verifier as wasm32, run by Node: golden vectors hold there as they do natively.
//!
//! The two programs are in `shared/wasm-check`. They need no imports, and a trap is a failure.

use std::process::Command;

use testkit::artifacts;

const RUN: &str = "WebAssembly.instantiate(fs.readFileSync(process.argv[1])) \
    .then(({ instance }) => instance.exports.main(0, 0)).catch(String).then((it) => process.stdout.write(`${it}`))";

/// Returns the program's exit code or its trap.
fn run(name: &str) -> String {
    let path = artifacts::wasm_program(name).expect("it is built");
    let output = Command::new("node").args(["-e", RUN]).arg(path).output();
    String::from_utf8_lossy(&output.expect("Node starts").stdout).into()
}

#[test]
fn golden_vectors_hold_as_wasm32() {
    assert_eq!(run("vectors_hold"), "0");
}

#[test]
fn tampered_vector_traps() {
    assert_eq!(run("vectors_tampered"), "RuntimeError: unreachable");
}
