//! Compiled programs, which tabs parse in JavaScript.

use std::path::Path;
use std::process::Command;

#[test]
fn fuzzed_wasm_modules_are_rewritten_correctly_or_left_alone() {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/modules.mjs");
    let ran = Command::new("node").arg(script).arg("50000").output();
    let ran = ran.expect("Node is installed");
    assert!(ran.status.success(), "{ran:?}");
}
