//! Build script that reports a missing WebAssembly target early in a release build of the server.
//!
//! The server's own build script needs the target, but Cargo starts first the work that most crates wait for, and so runs
//! that script almost last. No crate of this workspace has more dependents than this one.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    #[cfg(feature = "pages")]
    if std::env::var("PROFILE").is_ok_and(|it| it == "release")
        && matches!(build_pages::has_wasm_target(), Ok(false))
    {
        println!("cargo::error={}", build_pages::BuildError::NoTarget);
    }
}
