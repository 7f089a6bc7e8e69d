//! Trunk's build hook, which puts the dashboard into its staging directory.
//!
//! The dashboard's scripts and gallery need the page builder, which also compiles and binds the Rust code. Trunk therefore
//! serves the same page as the server, reuses the build of `cargo xtask wasm --dev`, and downloads no tools.

use std::error::Error;
use std::path::PathBuf;
use std::{env, fs};

use build_pages::{BuildRequest, Mode};

/// The dashboard's assets need a path of their own, because `/assets` goes to the server, for its other pages.
const ASSETS: &str = "dashboard";

fn main() -> Result<(), Box<dyn Error>> {
    let staging = PathBuf::from(
        env::var_os("TRUNK_STAGING_DIR").ok_or("run `trunk serve`, which starts this program")?,
    );
    let target = devenv::artifacts::target_dir()?;
    let dist = staging.join(ASSETS);
    build_pages::build(&BuildRequest {
        root: &env::current_dir()?,
        target: &target.join(build_pages::TARGET),
        dist: &dist,
        mode: Mode::Quick,
    })
    .map_err(|error| error.to_string())?;

    let page = fs::read_to_string(dist.join("client.html"))?;
    let head = page
        .split_once("<head>")
        .and_then(|(_, rest)| rest.split_once("</head>"));
    let head = head
        .ok_or("client.html has no head")?
        .0
        .replace("/__BASE__/", "/")
        .replace("\"assets/", &format!("\"{ASSETS}/"));
    let index = staging.join("index.html");
    Ok(fs::write(
        &index,
        fs::read_to_string(&index)?.replacen("<head>", &format!("<head>{head}"), 1),
    )?)
}
