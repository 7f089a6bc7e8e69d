//! An isolated test machine with private files, processes and network, discarded afterwards.
//!
//! Its file system is an overlay on the host's, so every program is available. Its only network is loopback.
//! It is for tests that need root; without root they get it in a user namespace.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use devenv::{artifacts, is_root};

/// The environment variable that tells a test it is already running on the test machine.
const ON_MACHINE: &str = "CLUSTER_TEST_MACHINE";

/// Creates the machine and runs the remaining arguments in it. The first argument is a directory for its
/// files. Two lists follow, each ended by `--`: archives to unpack, and directories shared with the host.
const START: &str = r#"
set -eu
files=$1 root=$1/root; shift
mount -t tmpfs -o mode=755 tmpfs "$files"
mkdir "$files/changes" "$files/work" "$root"
mount -t overlay -o "lowerdir=/,upperdir=$files/changes,workdir=$files/work" overlay "$root"
while [ "$1" != -- ]; do
    dpkg-deb --fsys-tarfile "$1" | tar --extract --keep-directory-symlink --directory "$root"
    shift
done
shift
mount --rbind /dev "$root/dev"
mount -t proc proc "$root/proc"
while [ "$1" != -- ]; do
    mkdir -p "$root$1"
    mount --rbind "$1" "$root$1"
    shift
done
shift
ip link set lo up
exec chroot "$root" "$@"
"#;

/// Panics unless these Debian packages have been downloaded for test machines.
pub fn require_packages(packages: &[&str]) {
    let target = artifacts::target_dir().expect("a test is built by cargo");
    for package in packages {
        assert!(
            archive(&target, package).is_some(),
            "package {package} is not in {}: run `cargo xtask test --all` or `cargo xtask deploy-matrix` as root",
            artifacts::packages_directory(&target).display()
        );
    }
}

/// Runs the body of a test on a machine with these Debian packages unpacked but not started. This must be the only
/// statement of the test, because it starts the test again in a process on that machine.
pub fn run_on_machine<F: FnOnce()>(packages: &[&str], body: F) {
    if std::env::var_os(ON_MACHINE).is_some() {
        return body();
    }
    require_packages(packages);
    let files = tempfile::tempdir().expect("a temporary directory");
    let target = artifacts::target_dir().expect("a test is built by cargo");
    let test = std::env::current_exe().expect("this program");
    let mut machine = Command::new("unshare");
    machine.args([
        "--mount",
        "--net",
        "--pid",
        "--ipc",
        "--uts",
        "--fork",
        "--kill-child",
    ]);
    if !is_root() {
        machine.arg("--map-root-user");
    }
    machine
        .args(["sh", "-c", START, "machine"])
        .arg(files.path())
        .args(packages.iter().filter_map(|name| archive(&target, name)))
        .args([Path::new("--"), &artifacts::root(), &target])
        .args([Path::new("--"), &test])
        .args([
            name_of(&body),
            "--exact",
            "--include-ignored",
            "--nocapture",
        ])
        .env(ON_MACHINE, "1")
        .env("CARGO_TARGET_DIR", &target)
        .stdin(Stdio::null());
    let ended = machine.status().expect("`unshare` is installed");
    assert!(
        ended.success(),
        "the test failed on its test machine ({ended})"
    );
}

/// Returns the path of a package's `.deb` file, if it has been downloaded.
fn archive(target: &Path, package: &str) -> Option<PathBuf> {
    let directory = artifacts::packages_directory(target);
    let prefix = format!("{package}_");
    let files = std::fs::read_dir(&directory)
        .into_iter()
        .flatten()
        .flatten();
    let mut names = files.map(|file| file.file_name().to_string_lossy().into_owned());
    let name = names.find(|name| name.starts_with(&prefix))?;
    Some(directory.join(name))
}

/// Returns the name of the test that defines the closure, without the crate prefix, as the test runner expects it.
fn name_of<F>(_: &F) -> &'static str {
    let name = std::any::type_name::<F>();
    let path = name.split_once("::").map_or(name, |(_, path)| path);
    path.split("::{{").next().unwrap_or(path)
}
