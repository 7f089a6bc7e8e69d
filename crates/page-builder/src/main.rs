//! The page builder: turns Rust, HTML, CSS, examples and the sandbox's scripts into the files that the server serves.
//!
//! The output has the HTML pages and their content-hashed assets (served as `assets/…`), each with a `.br` beside it.
//! It needs only Node.js with npm, because wasm-bindgen is linked as a library. `build-pages` runs this program.

#![expect(
    clippy::print_stdout,
    reason = "a build tool reports its progress on stdout"
)]

mod assets;
mod bind;
mod bundles;
mod cache;
mod compile;
mod compress;
mod digest;
mod dist;
mod esbuild;
mod gallery;
mod interpreter;
mod licences;
mod npm;
mod numpy_loops;
mod sources;
mod tools;
mod trampoline;

use std::path::Path;

use anyhow::{Context, Result, bail};
use build_pages::Mode;

use cache::Inputs;
use digest::hex_sha256;
use esbuild::Esbuild;
use sources::Sources;

/// Builds the pages, unless they are up to date.
fn main() -> Result<()> {
    let words: Vec<_> = std::env::args_os().skip(1).collect();
    let [target, dist, mode] = &words[..] else {
        bail!("run `cargo xtask wasm`, which says what to build and where");
    };
    let mode = mode.to_str().and_then(Mode::of_name);
    let mode = mode.context("unknown build mode")?;
    build(
        &std::env::current_dir()?,
        target.as_ref(),
        dist.as_ref(),
        mode,
    )
}

fn build(root: &Path, target: &Path, dist: &Path, mode: Mode) -> Result<()> {
    build_pages::check_node_version().map_err(anyhow::Error::msg)?;
    let programs = compile::programs(root, target, mode)?;
    let math = root.join(sources::MATH_FILE);
    let common = Inputs::common(root)?;
    let bundles = bundles::make(root, target, mode, &common)?;
    let runtimes = bundles::version(&bundles);
    let licences = licences::render(root)?;

    let mut files = sources::files(root)?;
    files.extend(programs.iter().map(|(_, file)| file.clone()));
    files.push(math.clone());
    let inputs = common.with(mode.name()).with(&runtimes).with(&licences);
    // The same modules may be built into several output directories, so each has its own stamp.
    let directory = hex_sha256(dist.as_os_str().as_encoded_bytes());
    let stamp = target.join(format!("dist-{}.stamp", &directory[..8]));
    inputs
        .with_files(&files)?
        .cached(&stamp, &[dist.into()], || {
            let esbuild = Esbuild::install(root, target, &common)?;
            let sources = Sources {
                root,
                mode,
                esbuild: &esbuild,
            };
            let mut assets = sources.collect(&runtimes)?;
            let scratch = target.join("bound");
            for (name, file) in &programs {
                bind::add_program(name, file, &mut assets, &scratch, mode, &esbuild)?;
            }
            let pages = sources.pages(&mut assets, &licences, &tools::read(&math)?)?;
            let sizes = dist::write(dist, &pages, &mut assets, &bundles, mode)?;
            if mode.is_optimised() {
                dist::check_budgets(&pages, &sizes, mode)?;
            }
            Ok(())
        })
}
