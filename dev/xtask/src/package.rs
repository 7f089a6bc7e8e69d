//! `cargo xtask package`: the release artifacts for this platform, in `target/package`.
//!
//! All packages hold the same programs, in the directory layout of `layout`.

mod debian;
mod glibc;
mod image;
mod layout;
mod sbom;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
pub(crate) use sbom::ensure_judge;

use crate::{build, clean_debian, tools};

/// What `cargo xtask package` takes.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Install each package on a clean Debian made for it, and let a browser compute pi there. Needs root and Chromium.
    #[arg(long = "try")]
    is_tried: bool,
}

/// A folder in which a package is put together, and where it goes then.
#[derive(Debug)]
struct Staging<'a> {
    /// With both programs.
    programs: &'a Path,
    /// Empty, for the files of one package.
    files: PathBuf,
    /// For what is finished.
    output_dir: &'a Path,
}

/// Builds the programs, packs them, and tries the packages if that is wanted.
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

type Packager = fn(&Staging<'_>) -> Result<PathBuf>;

fn pack(programs: &Path, output_dir: &Path) -> Result<()> {
    if output_dir.exists() {
        fs::remove_dir_all(output_dir)?;
    }
    let kinds: [(&str, Packager); 3] = [
        ("archive", archive),
        ("debian", debian::pack),
        ("image", image::pack),
    ];
    let mut sums = String::new();
    for (name, pack) in kinds {
        if name == "debian" && !tools::is_installed("dpkg-deb") {
            println!("LEFT OUT: the Debian package, as there is no dpkg-deb here");
            continue;
        }
        let files = output_dir.join(name);
        fs::create_dir_all(&files)?;
        let package = pack(&Staging {
            programs,
            files: files.clone(),
            output_dir,
        })?;
        fs::remove_dir_all(files)?;
        sums.push_str(&sum(&package)?);
    }
    sums.push_str(&sum(&sbom::write(output_dir)?)?);
    Ok(fs::write(output_dir.join("SHA256SUMS"), sums)?)
}

/// The line of a finished file in the list of sums.
fn sum(file: &Path) -> Result<String> {
    let bytes = fs::read(file)?;
    println!("{} ({:.1} MB)", file.display(), bytes.len() as f64 / 1e6);
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    Ok(format!("{}  {name}\n", tools::hex_sha256(&bytes)))
}

/// What belongs below `/usr/local`, or any other folder.
fn archive(staging: &Staging<'_>) -> Result<PathBuf> {
    let name = file_name("cluster");
    layout::lay_out(staging.programs, "/usr/local", &staging.files.join(&name))?;
    compress(staging, &name, &name)
}

/// Writes one entry of the staging directory as a tarball.
fn compress(staging: &Staging<'_>, entry: &str, name: &str) -> Result<PathBuf> {
    let package = staging.output_dir.join(format!("{name}.tar.gz"));
    let mut tar = Command::new("tar");
    tar.args(["--create", "--gzip", "--owner=0", "--group=0", "--file"])
        .arg(&package)
        .arg("--directory")
        .args([&staging.files, Path::new(entry)]);
    tools::run(&mut tar)?;
    Ok(package)
}

/// With version and platform.
fn file_name(what: &str) -> String {
    use std::env::consts::{ARCH, OS};
    format!("{what}-{}-{ARCH}-{OS}", env!("CARGO_PKG_VERSION"))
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

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// Stands for a program, as a real one takes long to compress.
    const PROGRAM: &str = "#!/bin/sh
case $1 in
    manual) mkdir -p $2/zsh/site-functions && touch $2/zsh/site-functions/_${0##*/} ;;
    env-example) echo '#PORT=8080' ;;
esac
# GLIBC_2.34
";

    fn files_of(lister: &str, list: &str, package: &Path) -> String {
        let output = Command::new(lister).arg(list).arg(package).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    }

    #[test]
    fn each_package_holds_the_programs_and_what_belongs_to_them() {
        let folder = tempfile::tempdir().unwrap();
        let (programs, output_dir) = (folder.path().join("programs"), folder.path().join("output"));
        fs::create_dir(&programs).unwrap();
        for name in ["cluster", "cluster-server"] {
            let file = programs.join(name);
            fs::write(&file, PROGRAM).unwrap();
            fs::set_permissions(&file, PermissionsExt::from_mode(0o755)).unwrap();
        }
        pack(&programs, &output_dir).unwrap();

        let archive = file_name("cluster");
        let files = files_of("tar", "-tf", &output_dir.join(format!("{archive}.tar.gz")));
        for file in [
            "bin/cluster",
            "bin/cluster-server",
            "lib/systemd/system/cluster-server.service",
            "share/doc/cluster-server/LICENSE",
        ] {
            let file = format!("{archive}/{file}\n");
            assert!(files.contains(&file), "no {file} in {files}");
        }
        let image = output_dir.join(format!("{}.tar.gz", file_name("cluster-server-image")));
        let files = files_of("tar", "-tf", &image);
        for file in ["./Dockerfile\n", "./cluster-server\n", "./data/\n"] {
            assert!(files.contains(file), "no {file} in {files}");
        }
        if !tools::is_installed("dpkg-deb") {
            return;
        }
        let packages = fs::read_dir(&output_dir)
            .unwrap()
            .map(|file| file.unwrap().path());
        let debian = packages
            .into_iter()
            .find(|file| file.extension() == Some("deb".as_ref()));
        let files = files_of("dpkg-deb", "--contents", &debian.unwrap());
        for file in [
            "-rw------- root/root",
            "./etc/cluster-server.env\n",
            "./usr/bin/cluster-server\n",
            "./usr/share/zsh/vendor-completions/_cluster\n",
        ] {
            assert!(files.contains(file), "no {file} in {files}");
        }
    }
}
