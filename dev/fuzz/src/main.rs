//! libFuzzer on the target that `FUZZ_TARGET` names. `cargo xtask fuzz` builds and starts it, and gives the arguments.
#![no_main]

use std::sync::OnceLock;

use fuzz::{Target, corpus, effort};

static TARGET: OnceLock<&'static Target> = OnceLock::new();

/// Selects the target and unpacks its corpus into `FUZZ_FOLDER`. With `FUZZ_KEEP`, saves new inputs and exits instead.
fn set_up() {
    let name = std::env::var("FUZZ_TARGET").unwrap_or_default();
    let target = Target::named(&name).expect("FUZZ_TARGET names a target");
    let variable = |name| std::env::var_os(name).map(std::path::PathBuf::from);
    if let Some(directory) = variable("FUZZ_KEEP") {
        corpus::keep(target, &directory).expect("inputs can be kept");
        std::process::exit(0);
    }
    if let Some(directory) = variable("FUZZ_FOLDER") {
        corpus::unpack(target, &directory).expect("inputs can be written");
    }
    TARGET.get_or_init(|| target);
}

libfuzzer_sys::fuzz_target!(init: set_up(), |input: &[u8]| {
    let target = TARGET.get().expect("the target is set at startup");
    let is_slow = || effort::micros(|| _ = target.check(input)) > effort::max_micros(input.len());
    // Measured twice, because another process may have evicted the CPU caches.
    assert!(!(is_slow() && is_slow()), "{}: too slow for {} bytes", target.name, input.len());
});
