//! Packs stand-in programs, and inspects or installs each package with its real tool.

use std::os::unix::fs::PermissionsExt;

use devenv::artifacts::venv_program;

use super::*;

/// A stand-in for both binaries, because the real ones take long to compress.
const PROGRAM: &str = "#!/bin/sh
case $1 in
    manual) mkdir -p $2/zsh/site-functions && touch $2/zsh/site-functions/_${0##*/} ;;
    env-example) echo '#PORT=8080' ;;
    --version) echo ${0##*/} ;;
esac
";

fn stdout(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn assert_lists(lister: &str, flag: &str, package: &Path, files: &[&str]) {
    let listed = stdout(Command::new(lister).arg(flag).arg(package));
    for file in files {
        assert!(listed.contains(file), "no {file} in {listed}");
    }
}

#[test]
fn each_package_contains_binaries_and_supporting_files() {
    let directory = tempfile::tempdir().unwrap();
    let (programs, packages) = (
        directory.path().join("programs"),
        directory.path().join("output"),
    );
    fs::create_dir(&programs).unwrap();
    for (name, glibc) in [("cluster", 35), ("cluster-server", 34)] {
        let file = programs.join(name);
        fs::write(&file, format!("{PROGRAM}# GLIBC_2.{glibc}\n")).unwrap();
        fs::set_permissions(&file, PermissionsExt::from_mode(0o755)).unwrap();
    }
    pack(&programs, &packages).unwrap();

    let mut check = Command::new("sha256sum");
    let sums = stdout(check.args(["--check", "SHA256SUMS"]).current_dir(&packages));
    let files = fs::read_dir(&packages).unwrap().count();
    assert_eq!(sums.lines().count() + 1, files, "{sums}");
    check_linux_packages(&packages);
    check_wheels(&packages, &directory.path().join("venv"));
    check_npm_tarball(&packages, &directory.path().join("project"));
}

fn check_linux_packages(packages: &Path) {
    let tarball = |name| packages.join(format!("{}.tar.gz", file_name(name)));
    let files = [
        "-linux/bin/cluster\n",
        "-linux/bin/cluster-server\n",
        "-linux/lib/systemd/system/cluster-server.service\n",
        "-linux/share/doc/cluster-server/LICENSE\n",
    ];
    assert_lists("tar", "-tf", &tarball("cluster"), &files);
    let files = ["./Dockerfile\n", "./cluster-server\n", "./data/\n"];
    assert_lists("tar", "-tf", &tarball("cluster-server-image"), &files);
    if tools::is_installed("dpkg-deb") {
        let mut all = fs::read_dir(packages).unwrap().map(|it| it.unwrap().path());
        let debian = all.find(|file| file.extension() == Some("deb".as_ref()));
        let files = [
            "-rw------- root/root",
            "./etc/cluster-server.env\n",
            "./usr/bin/cluster-server\n",
            "./usr/share/zsh/vendor-completions/_cluster\n",
        ];
        let debian = debian.unwrap();
        assert_lists("dpkg-deb", "--contents", &debian, &files);
        check_beside_graphviz(&debian);
    }
}

/// Unpacks the package and one with Graphviz's clashing files into an empty root directory, in both orders.
fn check_beside_graphviz(ours: &Path) {
    let directory = tempfile::tempdir().unwrap();
    let (files, theirs) = (directory.path().join("g"), directory.path().join("g.deb"));
    let control =
        "Package: graphviz\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n";
    for (name, text) in [
        ("DEBIAN/control", control),
        ("usr/bin/cluster", "graphviz"),
        ("usr/share/man/man1/cluster.1.gz", ""),
    ] {
        fs::create_dir_all(files.join(name).parent().unwrap()).unwrap();
        fs::write(files.join(name), text).unwrap();
    }
    stdout(
        Command::new("dpkg-deb")
            .arg("--build")
            .args([&files, &theirs]),
    );
    for order in [[ours, &theirs, ours], [&theirs, ours, &theirs]] {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join("var/lib/dpkg/updates")).unwrap();
        let dpkg = |action: &str, package: &Path| {
            let mut dpkg = Command::new("dpkg");
            dpkg.arg(format!("--root={}", root.path().display()));
            dpkg.args([
                "--log=/dev/null",
                "--force-script-chrootless,not-root,bad-path",
            ]);
            stdout(dpkg.arg(action).arg(package));
        };
        let program = |name| fs::read_to_string(root.path().join("usr/bin").join(name)).ok();
        order.into_iter().for_each(|it| dpkg("--unpack", it));
        assert!(program("cluster").unwrap().starts_with(PROGRAM));
        assert_eq!(program("cluster.graphviz").unwrap(), "graphviz");
        dpkg("--remove", "cluster-server".as_ref());
        assert_eq!(program("cluster").unwrap(), "graphviz");
        assert_eq!(program("cluster.graphviz"), None);
    }
}

fn check_wheels(packages: &Path, venv: &Path) {
    for wheel in [
        format!("cluster_client-{VERSION}-py3-none-any.whl"),
        format!("cluster_client_binary-{VERSION}-py3-none-manylinux_2_35_{ARCH}.whl"),
    ] {
        assert!(packages.join(&wheel).exists(), "no {wheel}");
    }
    let install = ["--no-index", "--find-links=.", "cluster-client[local]"];
    tools::ensure_python_program(venv, "cluster", &install, packages).unwrap();
    for name in build::PROGRAMS {
        let mut program = Command::new(venv_program(venv, name));
        assert_eq!(stdout(program.arg("--version")).trim(), name);
    }
    let script = "
import importlib.metadata, cluster_client
binary = importlib.metadata.distribution('cluster-client-binary')
for name in binary.metadata.get_all('License-File'):
    print(binary.read_text('licenses/' + name))";
    let licences = stdout(Command::new(venv_program(venv, "python")).args(["-Ic", script]));
    for part in ["MIT License", "==== axum ", "==== Pyodide "] {
        assert!(licences.contains(part), "no {part} in the wheel's licences");
    }
}

fn check_npm_tarball(packages: &Path, project: &Path) {
    fs::create_dir(project).unwrap();
    fs::write(project.join("package.json"), "{}").unwrap();
    let mut npm = Command::new(tools::NPM);
    npm.args(["install", "--offline", "--ignore-scripts", "--no-audit"]);
    let tarball = packages.join(format!("cluster-client-{VERSION}.tgz"));
    stdout(npm.arg(tarball).current_dir(project));
    let script = "import { Cluster } from 'cluster-client'; console.log(Cluster.name)";
    let mut node = Command::new("node");
    node.args(["--input-type=module", "--eval", script]);
    assert_eq!(stdout(node.current_dir(project)), "Cluster\n");
    for file in ["dist/index.d.ts", "LICENSE", "README.md"] {
        let file = project.join("node_modules/cluster-client").join(file);
        assert!(file.exists(), "no {}", file.display());
    }
}
