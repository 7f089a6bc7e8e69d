//! `deploy/compose.yaml` without Docker: its command, run with the file systems that it allows.

use std::net::{Ipv4Addr, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, thread};

use testkit::machine::run_on_machine;
use testkit::process::OwnedProcess;
use testkit::{ServerSetup, artifacts};

const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8";
/// Plain HTTP, because the test machine cannot get a certificate.
const DOMAIN: &str = "http://grid.test";

/// Returns the command of the `caddy` service, with `DOMAIN` substituted.
fn command() -> Vec<String> {
    let text = fs::read_to_string(artifacts::root().join("deploy/compose.yaml")).unwrap();
    let (_, caddy) = text.split_once("\n  caddy:\n").expect("the service");
    let (_, command) = caddy.split_once("    command:\n").expect("its command");
    let words = command
        .lines()
        .map_while(|line| line.strip_prefix("      - "));
    words
        .map(|word| match word.starts_with("${DOMAIN:?") {
            true => DOMAIN.to_owned(),
            false => word.to_owned(),
        })
        .collect()
}

#[test]
fn compose_caddy_runs_on_read_only_root() {
    run_on_machine(&["caddy"], || {
        fs::write("/etc/hosts", "127.0.0.1 localhost server grid.test\n").unwrap();
        let data = tempfile::tempdir().unwrap();
        let program = artifacts::program("cluster-server").unwrap();
        let setup = ServerSetup::new(program, data.path(), KEY).unwrap();
        let _server = setup.port(8080).env("TRUST_PROXY", "1").start().unwrap();

        // Imitate `read_only`, with the `tmpfs` mount and the certificate volume.
        fs::create_dir_all("/config").unwrap();
        fs::create_dir_all("/data").unwrap();
        let start = "mount -t tmpfs tmpfs /config; mount -t tmpfs tmpfs /data; mount -t tmpfs -o ro tmpfs /tmp; \
                     mount -o remount,bind,ro /; ! touch /x 2>/dev/null; exec \"$@\"";
        let mut caddy = Command::new("unshare");
        caddy
            .args(["--mount", "sh", "-ec", start, "caddy"])
            .args(command())
            .env("XDG_CONFIG_HOME", "/config")
            .env("XDG_DATA_HOME", "/data")
            .stdin(Stdio::null())
            .stdout(Stdio::null());
        let _caddy = OwnedProcess::spawn(&mut caddy).unwrap();
        while TcpStream::connect((Ipv4Addr::LOCALHOST, 80)).is_err() {
            thread::sleep(Duration::from_millis(50));
        }
        let output = Command::new(artifacts::program("cluster").unwrap())
            .args(["doctor", "--host", DOMAIN])
            .env_clear()
            .env("CLIENT_API_KEY", KEY)
            .output()
            .unwrap();
        let stdout = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{stdout}");
        assert!(
            stdout.contains("one proxy is in front of the server"),
            "{stdout}"
        );
    });
}
