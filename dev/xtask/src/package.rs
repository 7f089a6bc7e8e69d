//! `cargo xtask package`: the release artifacts for this platform, in `target/package`.

#[cfg(target_os = "linux")]
mod debian;
mod glibc;
#[cfg(target_os = "linux")]
mod image;
mod layout;
mod npm;
mod sbom;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests;
mod wheels;

use std::env::consts::{ARCH, OS};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
pub(crate) use sbom::ensure_sbom_validator;
use third_party::Package;
pub(crate) use wheels::ensure_python as ensure_wheel_tools;

use crate::{build, clean_debian, tools};

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Install each package on a test machine, and let a browser compute there. Needs Linux, root and Chromium.
    #[arg(long = "try")]
    is_tried: bool,
}

/// The inputs and directories for assembling one package.
#[derive(Debug)]
struct Staging<'a> {
    /// The directory with both binaries.
    programs: &'a Path,
    /// The third-party packages that the binaries contain.
    third_party: &'a [Package],
    /// An empty directory for the files of one package.
    files: PathBuf,
    output_dir: &'a Path,
}

/// Builds the programs and packs them. With `--try`, also installs each package on a test machine.
pub(crate) fn run(args: &Args) -> Result<()> {
    build::run()?;
    let target = tools::target_dir()?;
    let output_dir = target.join("package");
    tools::step("packages", || pack(&target.join("release"), &output_dir))?;
    if args.is_tried {
        tools::step("clean Debian", clean_debian::ensure)?;
        tools::step("trial", || try_out(&output_dir))?;
    }
    Ok(())
}

type Packager = fn(&Staging<'_>) -> Result<()>;

const PACKAGERS: &[Packager] = &[
    archive,
    #[cfg(target_os = "linux")]
    debian::pack,
    #[cfg(target_os = "linux")]
    image::pack,
    wheels::client,
    wheels::binary,
    npm::pack,
    sbom::pack,
];

fn pack(programs: &Path, output_dir: &Path) -> Result<()> {
    if output_dir.exists() {
        fs::remove_dir_all(output_dir)?;
    }
    let staging = Staging {
        programs,
        third_party: &third_party::all(&tools::root())?,
        files: output_dir.join("staging"),
        output_dir,
    };
    for pack in PACKAGERS {
        fs::create_dir_all(&staging.files)?;
        pack(&staging)?;
        fs::remove_dir_all(&staging.files)?;
    }
    let files = fs::read_dir(output_dir)?.map(|entry| Ok(entry?.path()));
    let mut files = files.collect::<Result<Vec<_>>>()?;
    files.sort();
    let sums: Result<String> = files.iter().map(|file| sum(file)).collect();
    Ok(fs::write(output_dir.join("SHA256SUMS"), sums?)?)
}

/// Returns a file's line for `SHA256SUMS`.
fn sum(file: &Path) -> Result<String> {
    let bytes = fs::read(file)?;
    println!("{} ({:.1} MB)", file.display(), bytes.len() as f64 / 1e6);
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    Ok(format!("{}  {name}\n", tools::hex_sha256(&bytes)))
}

/// Packs the archive that users extract into a prefix such as `/usr/local`. For Windows it is a ZIP file.
fn archive(staging: &Staging<'_>) -> Result<()> {
    let name = file_name("cluster");
    let directory = staging.files.join(&name);
    layout::lay_out(staging.programs, "/usr/local", &directory)?;
    if !cfg!(windows) {
        return compress(staging, &name, &name);
    }
    let mut python = Command::new(wheels::ensure_python()?);
    python.args(["-m", "zipfile", "--create"]);
    tools::run(python.args([staging.output_dir.join(name + ".zip"), directory]))
}

/// Writes one entry of the staging directory as a tarball.
fn compress(staging: &Staging<'_>, entry: &str, name: &str) -> Result<()> {
    let mut tar = Command::new("tar");
    tar.args(["--create", "--gzip", "--file"])
        .arg(staging.output_dir.join(format!("{name}.tar.gz")));
    if cfg!(target_os = "macos") {
        tar.args(["--uid=0", "--gid=0", "--no-mac-metadata"]);
    } else {
        tar.args(["--owner=0", "--group=0"]);
    }
    tools::run(tar.arg("--directory").arg(&staging.files).arg(entry))
}

/// Appends the version and the platform to a package name.
fn file_name(what: &str) -> String {
    format!("{what}-{VERSION}-{ARCH}-{OS}")
}

fn try_out(output_dir: &Path) -> Result<()> {
    ensure!(
        devenv::is_root(),
        "the trial makes machines, which only root can"
    );
    tools::ensure_browser(devenv::BrowserKind::Chromium)?
        .context("the trial needs Chromium for a volunteer")?;
    let test = ["test", "--locked", "--package=e2e", "--test=package"];
    let mut command = tools::cargo(test)?;
    command.args(["--", "--ignored", "--nocapture", "--test-threads=1"]);
    tools::run(command.env("PACKAGES", output_dir))
}
