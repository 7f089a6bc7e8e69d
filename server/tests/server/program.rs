//! Tests of the binary: commands, output and exits.

use std::net::TcpListener;
use std::os::unix::net::UnixDatagram;
use std::process::{Command, Output};

use rustix::process::Signal;
use serde_json::json;

use crate::support::server::KEY;
use crate::support::{Client, Process, Worker, run_until_exit, shown_on_terminal};

fn lines(bytes: &[u8]) -> Vec<String> {
    String::from_utf8(bytes.to_vec())
        .unwrap()
        .lines()
        .map(str::to_owned)
        .collect()
}

/// Asserts that the server failed to start, and returns its single error line.
fn rejection(output: &Output) -> String {
    assert!(!output.status.success());
    assert!(output.stdout.is_empty());
    let lines = lines(&output.stderr);
    let errors: Vec<_> = lines
        .iter()
        .filter(|line| line.starts_with("cluster-server: "))
        .collect();
    assert_eq!(errors.len(), 1, "{lines:?}");
    errors[0].clone()
}

#[test]
fn a_setting_mistyped_in_an_env_file_is_logged_without_its_value() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join(".env");
    std::fs::write(&file, "CLIENT_APIKEY=hunter2hunter2hunter2\n").unwrap();
    // A host that cannot be resolved makes the server exit before it serves anything.
    let output = run_until_exit(dir.path(), &[("HOST", "no.such.name.invalid")], &[]);
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(
        stderr.contains(
            ".env sets the unknown setting CLIENT_APIKEY; CLIENT_API_KEY is probably meant"
        ),
        "{stderr}"
    );
    assert!(!stderr.contains("hunter2"), "{stderr}");
}

#[test]
fn gen_secrets_output_starts_a_production_server() {
    let directory = tempfile::tempdir().unwrap();
    let output = run_until_exit(directory.path(), &[], &["gen-secrets"]);
    assert!(output.status.success());
    let secrets = lines(&output.stdout);
    let names: Vec<_> = secrets
        .iter()
        .map(|line| line.split('=').next().unwrap())
        .collect();
    assert_eq!(
        names,
        [
            "CLIENT_API_KEY",
            "CLIENT_API_KEY_MNEMONIC",
            "WORKER_INVITE_SECRET",
            "JOB_SIGNING_PRIVATE_KEY_B64",
            "JOB_SIGNING_PUBLIC_KEY_B64",
        ]
    );
    let key = secrets[0].split_once('=').unwrap().1;
    let words = secrets[1].split_once('=').unwrap().1;
    assert_eq!(setup::mnemonic::to_words(key).unwrap(), words);
    std::fs::write(directory.path().join(".env"), output.stdout).unwrap();
    let server = Process::start(directory.path(), &[("NODE_ENV", "production")]);
    assert!(
        !directory.path().join("data/secrets.env").exists(),
        "nothing had to be made"
    );
    drop(server);
}

#[tokio::test]
async fn terminal_banner_shows_dashboard_key_and_first_invite() {
    let directory = tempfile::tempdir().unwrap();
    let everywhere = [("HOST", "0.0.0.0"), ("LOG_LEVEL", "warn")];
    let mut shown = shown_on_terminal(directory.path(), &everywhere);
    let is_for_others = |line: &str| {
        line.ends_with("/client, from other devices") || line.starts_with("For keys:    https://")
    };
    shown.retain(|line| !is_for_others(line));
    let value = |label: &str| {
        let line = shown.iter().find_map(|line| line.strip_prefix(label));
        line.expect(label).trim().to_owned()
    };
    let page = value("Dashboard: ");
    assert!(page.starts_with("http://127.0.0.1:") && page.ends_with("/client"));
    let kept = std::fs::read_to_string(value("Secrets: ")).unwrap();
    assert!(kept.contains(&format!("CLIENT_API_KEY={}\n", value("API key:    "))));
    assert!(kept.contains(&format!(
        "CLIENT_API_KEY_MNEMONIC={}\n",
        value("Mnemonic: ")
    )));
    let invite = value("Invite: ");
    assert!(!invite.contains("0.0.0.0"), "{invite}");
    let qr = setup::qr::terminal(&invite).unwrap();
    assert_eq!(shown[5..].join("\n"), qr, "the link as a QR code");

    let mut again = shown_on_terminal(directory.path(), &everywhere);
    again.retain(|line| !is_for_others(line));
    assert!(!again.contains(&format!("Invite:      {invite}")));
    assert_eq!(again.len(), 5, "no invite that would replace the first");
    let server = Process::start(directory.path(), &[]);
    let code = invite.rsplit_once('/').unwrap().1;
    let followed = server.client.get(&format!("/j/{code}")).await;
    assert_eq!(followed.status, 302);
}

#[tokio::test]
async fn invite_created_on_loopback_includes_lan_links() {
    let made_at = async |host: &str| {
        let directory = tempfile::tempdir().unwrap();
        let server = Process::start(directory.path(), &[("HOST", host)]);
        let port = server.url.rsplit_once(':').unwrap().1;
        let client = Client::new(&format!("http://127.0.0.1:{port}"), KEY);
        let invite = client.post("/api/invites/worker", &json!({})).await.json();
        let here = format!("http://127.0.0.1:{port}/worker?invite=");
        assert!(invite["inviteUrl"].as_str().unwrap().starts_with(&here));
        (invite, here)
    };
    let (invite, _) = made_at("127.0.0.1").await;
    assert!(invite.get("network").is_none(), "{invite}");

    let (invite, here) = made_at("0.0.0.0").await;
    let Some(network) = invite.get("network") else {
        // A computer without a network has no other address.
        assert!(!has_network());
        return;
    };
    let full = network["inviteUrl"].as_str().unwrap();
    assert!(!full.starts_with(&here), "{full}");
    let (host, _) = full.split_once("/worker").unwrap();
    for (name, path, part) in [
        ("shortInviteUrl", "j", "shortCode"),
        ("phraseInviteUrl", "p", "phraseSlug"),
    ] {
        let link = format!("{host}/{path}/{}", invite[part].as_str().unwrap());
        assert_eq!(network[name], link);
    }
}

fn has_network() -> bool {
    let socket = std::net::UdpSocket::bind("0.0.0.0:0").unwrap();
    socket.connect("192.0.2.1:9").is_ok()
}

#[test]
fn production_without_secrets_does_not_start() {
    let directory = tempfile::tempdir().unwrap();
    let output = run_until_exit(directory.path(), &[("NODE_ENV", "production")], &[]);
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success());
    for name in [
        "WORKER_INVITE_SECRET",
        "JOB_SIGNING_PRIVATE_KEY_B64",
        "JOB_SIGNING_PUBLIC_KEY_B64",
    ] {
        assert!(stderr.contains(&format!("{name} is not set")), "{stderr}");
    }
    assert!(!directory.path().join("data").exists());
}

/// Also proves that two servers cannot share a data directory.
#[test]
fn startup_failures_print_one_actionable_line() {
    let directory = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let line = rejection(&run_until_exit(directory.path(), &[("PORT", &port)], &[]));
    assert!(
        line.contains(&format!("cannot listen on 127.0.0.1:{port}")),
        "{line}"
    );
    assert!(line.contains("set PORT to a free port"), "{line}");

    let file = directory.path().join("file");
    std::fs::write(&file, "").unwrap();
    let line = rejection(&run_until_exit(
        directory.path(),
        &[("DATA_DIR", file.to_str().unwrap())],
        &[],
    ));
    assert!(line.contains("cannot use"), "{line}");

    let line = rejection(&run_until_exit(
        directory.path(),
        &[],
        &["--env-file", "missing.env"],
    ));
    assert!(line.contains("missing.env"), "{line}");

    let _running = Process::start(directory.path(), &[]);
    let line = rejection(&run_until_exit(directory.path(), &[], &[]));
    assert!(
        line.contains("another server uses the data directory"),
        "{line}"
    );
}

#[test]
fn unknown_argument_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let output = run_until_exit(directory.path(), &[], &["--prot", "8080"]);
    assert!(!output.status.success());
    let help = run_until_exit(directory.path(), &[], &["--help"]);
    assert!(help.status.success() && !help.stdout.is_empty());
}

#[test]
fn health_command_reports_through_its_exit_code() {
    let directory = tempfile::tempdir().unwrap();
    let server = Process::start(directory.path(), &[]);
    let port = server.url.rsplit(':').next().unwrap().to_owned();
    let health = || run_until_exit(directory.path(), &[("PORT", &port)], &["health"]);
    assert!(health().status.success());
    drop(server);
    let output = health();
    assert!(!output.status.success());
    let line = String::from_utf8(output.stderr).unwrap();
    assert!(line.contains("no server responds at"), "{line}");
}

#[tokio::test]
async fn sigterm_and_sigint_exit_cleanly_and_keep_jobs() {
    let directory = tempfile::tempdir().unwrap();
    for signal in ["TERM", "INT"] {
        let server = Process::start(directory.path(), &[("SHUTDOWN_GRACE_SEC", "1")]);
        let id = server
            .client
            .submit("/api/jobs", &json!({"a": 1, "b": 1}))
            .await;
        let mut worker = Worker::join(&server.url, &server.client.invite().await).await;
        worker.assigned().await;
        let kill = Command::new("kill")
            .args([&format!("-{signal}"), &server.id().to_string()])
            .status();
        assert!(kill.unwrap().success());
        worker.bye().await;
        let ended = tokio::task::spawn_blocking(|| server.wait()).await.unwrap();
        assert!(ended.success(), "{signal}: {ended}");
        let server = Process::start(directory.path(), &[]);
        assert_ne!(server.client.job(&id).await["status"], "done");
        drop(server);
    }
}

#[test]
fn invalid_setting_output_contains_no_secret() {
    let directory = tempfile::tempdir().unwrap();
    let secret = "hunter2hunter2hunter2";
    let values = [
        ("WORKER_INVITE_SECRET", secret),
        ("LOG_LEVEL", "trace"),
        ("PORT", "70000"),
    ];
    let output = run_until_exit(directory.path(), &values, &[]);
    let printed = [output.stdout, output.stderr].concat();
    assert!(!String::from_utf8(printed).unwrap().contains(secret));
}

#[test]
fn systemd_receives_ready_watchdog_and_stopping_notifications() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    let next = || {
        let mut text = [0; 256];
        let length = socket.recv(&mut text).unwrap();
        String::from_utf8_lossy(&text[..length]).trim().to_owned()
    };
    let unit = [
        ("NOTIFY_SOCKET", path.to_str().unwrap()),
        ("WATCHDOG_USEC", "300000"),
        ("SHUTDOWN_GRACE_SEC", "300"),
    ];
    let server = Process::start(directory.path(), &unit);
    let mut received = vec![next(), next(), next()];
    received.sort_unstable();
    assert_eq!(received, ["READY=1", "WATCHDOG=1", "WATCHDOG=1"]);
    server.signal(Signal::TERM);
    let last = std::iter::repeat_with(next).find(|it| it.starts_with("STOPPING=1"));
    // The unit file allows only 30 s for stopping, so the server must ask for more.
    let more = last
        .as_deref()
        .and_then(|it| it.split("EXTEND_TIMEOUT_USEC=").nth(1));
    assert!(more.unwrap().parse::<u64>().unwrap() > 300_000_000);
    assert!(server.wait().success());
}
