//! Tests of the reverse proxies in the Compose files in `deploy/`, run without Docker.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, thread};

use testkit::machine::run_on_machine;
use testkit::process::OwnedProcess;
use testkit::{ServerSetup, artifacts};

const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8";
/// Plain HTTP, because the test machine cannot get a certificate.
const DOMAIN: &str = "http://grid.test";

/// Returns the command of the `caddy` service of `compose.yaml`, with `DOMAIN` substituted.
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

/// Starts a mock of the Compose service `server-NUMBER`, which responds to every HTTP request with `number`.
fn serve_as_node(number: u8) {
    let listener = TcpListener::bind((Ipv4Addr::new(127, 0, 1, number), 8080)).unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            lines.take_while(|line| !line.is_empty()).for_each(drop);
            let _ = write!(
                stream,
                "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{number}"
            );
        }
    });
}

#[test]
fn balancer_keeps_the_fallback_on_one_node_and_skips_a_stopped_node() {
    run_on_machine(&["caddy"], || {
        let nodes = [1, 2, 3].map(|number| format!("127.0.1.{number} server-{number}\n"));
        fs::write(
            "/etc/hosts",
            format!("127.0.0.1 localhost grid.test\n{}", nodes.concat()),
        )
        .unwrap();
        serve_as_node(1);
        serve_as_node(2);
        let mut caddy = Command::new("caddy");
        caddy
            .args(["run", "--adapter=caddyfile", "--config"])
            .arg(artifacts::root().join("deploy/Caddyfile.several"))
            .env("DOMAIN", DOMAIN)
            .stdin(Stdio::null());
        let _caddy = OwnedProcess::spawn(&mut caddy).unwrap();
        while TcpStream::connect((Ipv4Addr::LOCALHOST, 80)).is_err() {
            thread::sleep(Duration::from_millis(50));
        }
        let post = |path: &str| {
            let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, 80)).unwrap();
            write!(
                stream,
                "POST {path} HTTP/1.0\r\nHost: grid.test\r\nContent-Length: 0\r\n\r\n"
            )
            .unwrap();
            let response = std::io::read_to_string(stream).unwrap();
            assert!(response.starts_with("HTTP/1.0 200"), "{response}");
            response.chars().last().unwrap()
        };
        let nodes_of = |paths: &[&str]| -> BTreeSet<char> {
            paths
                .iter()
                .cycle()
                .take(60)
                .map(|path| post(path))
                .collect()
        };
        assert_eq!(nodes_of(&["/api/jobs/run"]), BTreeSet::from(['1', '2']));
        assert_eq!(nodes_of(&["/frames", "/frames/a", "/frames/b"]).len(), 1);
    });
}
