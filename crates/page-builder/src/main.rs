//! The page builder: turns Rust, HTML, CSS, examples and the sandbox's scripts into the files that the server serves.
//!
//! The output has the HTML pages and their content-hashed assets (served as `assets/…`), each with a `.br` beside it.
//! No tool has to be installed, because wasm-bindgen is linked as a library. `build-pages` runs this program.

#![expect(
    clippy::print_stdout,
    reason = "a build tool reports its progress on stdout"
)]

mod assets;
mod bind;
mod bundles;
mod compact;
mod compile;
mod compress;
mod digest;
mod dist;
mod gallery;
mod interpreter;
mod licences;
mod numpy_loops;
mod sources;
mod tools;
mod trampoline;

use std::path::Path;

use anyhow::{Context, Result, bail};
use build_pages::Mode;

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
    let programs = compile::programs(root, target, mode)?;
    let math = root.join(sources::MATH_FILE);
    let bundles = bundles::make(root, target, mode)?;
    let licences = licences::render(root)?;
    let modules = [&programs[..], &[("math", math.clone())]].concat();
    let stamp = dist::Stamp::of(&modules, &bundles, &licences, root, dist, mode)?;
    if stamp.matches(dist)? {
        println!("{} is up to date", dist.display());
        return Ok(());
    }
    let mut assets = sources::collect(root, &bundles::version(&bundles))?;
    for (name, file) in &programs {
        bind::add_program(name, file, &mut assets, &target.join("bound"))?;
    }
    let pages = sources::pages(root, &mut assets, &licences, &std::fs::read(math)?)?;
    let sizes = dist::write(dist, &pages, &mut assets, &bundles, mode)?;
    if mode != Mode::Quick {
        dist::check_budgets(&pages, &sizes, mode)?;
    }
    stamp.save(dist)
}
