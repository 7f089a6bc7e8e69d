//! Tests that the command gives no secret away, and loses no output unnoticed.

use std::fs;
use std::io::Write;
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use flate2::write::GzEncoder;

use crate::programs::{common_routes, stderr};
use crate::routes::{Reply, Routes};

const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8";
const OTHER_KEY: &str = "the-key-of-another-server";

#[test]
fn no_part_of_a_job_carries_a_known_key() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, content: &[u8]| {
        let path = directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    };
    let table = format!("name,token\n{}", format!("ada,{KEY}\n").repeat(9));
    let mut gzip = GzEncoder::new(Vec::new(), flate2::Compression::best());
    gzip.write_all(table.as_bytes()).unwrap();
    write("table.csv.gz", &gzip.finish().unwrap());
    write("table.csv", table.as_bytes());
    write("f.js", b"return args");
    write("f.wasm", b"\0asm\x01\0\0\0");
    write("key.js", format!("return '{KEY}'").as_bytes());
    write(
        "long.js",
        format!("return '{KEY}'{}", ";".repeat(20_000)).as_bytes(),
    );
    write("project/settings.txt", OTHER_KEY.as_bytes());
    for user in ["a", "ab", "abc"] {
        write(user, BASE64.encode(format!("{user}:{KEY}.")).as_bytes());
    }
    for (line, subject) in [
        ("run f.js --file a", "a contains"),
        ("run f.js --file ab", "ab contains"),
        ("run f.js --file abc", "abc contains"),
        ("run key.js", "key.js contains"),
        ("run long.js", "long.js contains"),
        ("run-js --file key.js", "The job's code"),
        (&format!("run f.js --arg token={KEY}"), "an argument"),
        (&format!("run f.wasm --env TOKEN={KEY}"), "a variable"),
        ("run f.js --file project", "settings.txt"),
        ("map f.js --input project", "settings.txt"),
        ("map f.js --input table.csv", "The input"),
        ("map f.js --input table.csv.gz", "table.csv.gz"),
        ("map f.js --input -", "- contains"),
        (&format!("map f.js --grid token={KEY}"), "The input"),
    ] {
        let server = Routes::new(common_routes);
        let output = Command::new(env!("CARGO_BIN_EXE_cluster"))
            .args(line.split(' '))
            .args(["--host", &server.host, "--client-token", KEY])
            .current_dir(directory.path())
            .env_clear()
            .env("HOME", directory.path())
            .env("CLIENT_API_KEY", OTHER_KEY)
            .stdin(fs::File::open(directory.path().join("table.csv.gz")).unwrap())
            .output()
            .unwrap();
        let said = stderr(&output);
        let is_refused = said.contains(subject) && said.contains("one of your API keys");
        assert!(is_refused && !output.status.success(), "{line}: {said}");
        assert!(!said.contains(KEY), "{said}");
        for request in server.requests("") {
            assert!(request.line.starts_with("get "), "{line}: {}", request.line);
        }
    }
}

#[test]
fn other_secrets_are_sent_only_on_purpose() {
    const SECRET: &str = "made-up-41f07be29a6c";
    const TOKEN: &str = "made-up-7c1e5a90b3d2";
    let directory = tempfile::tempdir().unwrap();
    let private_key = format!("-----BEGIN PRIVATE KEY-----\n{}\n", "MadeUp01".repeat(8));
    for (name, content) in [
        ("f.js", "return args".to_owned()),
        ("f.wasm", "\0asm\x01\0\0\0".into()),
        ("main.py", "import settings".into()),
        ("settings.py", format!("DB_PASSWORD = '{SECRET}'")),
        ("service.yaml", format!("service: {TOKEN}")),
        ("keys/id_ed25519", private_key),
        (
            "same.ndjson",
            format!("{{\"apiKey\":\"{SECRET}\"}}\n").repeat(3),
        ),
        (
            "column.ndjson",
            format!("{{\"token\":\"{SECRET}\"}}\n{{\"token\":\"the\"}}"),
        ),
    ] {
        let path = directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    // Returns the messages, and whether anything was sent.
    let run = |line: &str, allowed: &str| {
        let server = Routes::new(|request| match request.line.starts_with("get ") {
            true => common_routes(request),
            false => Reply::Json(400, r#"{"error":"The test ends here."}"#.into()),
        });
        let output = Command::new(env!("CARGO_BIN_EXE_cluster"))
            .args(line.split_whitespace())
            .current_dir(directory.path())
            .env_clear()
            .env("HOME", directory.path())
            .envs([("CLUSTER_HOST", &*server.host), ("CLIENT_API_KEY", KEY)])
            .envs([("SERVICE_TOKEN", TOKEN), ("CLUSTER_ALLOW_SECRETS", allowed)])
            .output()
            .unwrap();
        let is_sent = ["post ", "put "]
            .iter()
            .any(|it| !server.requests(it).is_empty());
        (stderr(&output), is_sent)
    };
    for (command, rest, subject, name) in [
        ("run", "main.py", "settings.py", "DB_PASSWORD"),
        (
            "run",
            "f.js --file service.yaml",
            "service.yaml",
            "SERVICE_TOKEN",
        ),
        (
            "run",
            &format!("f.js --arg db=pg://ada:{SECRET}@db"),
            "an argument",
            "url_password",
        ),
        ("run-js", "--file settings.py", "code", "DB_PASSWORD"),
        ("map", "f.js --input keys", "id_ed25519", "private_key"),
        ("map", "f.js --input same.ndjson", "The input", "apiKey"),
        (
            "map",
            "f.wasm ::: settings.py",
            "settings.py",
            "DB_PASSWORD",
        ),
    ] {
        let (said, is_sent) = run(&format!("{command} {rest}"), "other");
        let flag = format!("--allow-secret {name}");
        assert!(
            said.contains(subject) && said.contains(&flag),
            "{rest}: {said}"
        );
        assert!(!is_sent && !said.contains("made-up"), "{rest}: {said}");
        for (flag, allowed) in [(&*flag, ""), ("", &*format!("other,{name}"))] {
            let (said, is_sent) = run(&format!("{command} {flag} {rest}"), allowed);
            assert!(is_sent, "{rest}: {said}");
        }
    }
    for line in [
        "map f.js --input column.ndjson",
        &format!("run f.wasm --env OTHER={TOKEN}"),
        &format!("map --env PASSWORD={SECRET} f.wasm ::: 1"),
    ] {
        let (said, is_sent) = run(line, "");
        assert!(is_sent, "{line}: {said}");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn unwritable_output_fails_the_command_and_revokes_a_new_key() {
    let created =
        r#"{"name":"ada","role":"submit","key":"k","createdAt":"2026-01-01T00:00:00.000Z"}"#;
    let server = crate::support::Server::responding(&[(201, created), (204, "")]);
    let add = format!("keys add ada --host {} --client-token key", server.host);
    for line in ["--help", &format!("token-mnemonic --token {KEY}"), &add] {
        let output = Command::new(env!("CARGO_BIN_EXE_cluster"))
            .args(line.split(' '))
            .env_clear()
            .stdout(fs::File::create("/dev/full").unwrap())
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(1), "{line}");
        assert!(
            stderr(&output).contains("Cannot write"),
            "{}",
            stderr(&output)
        );
    }
    assert!(server.requests()[1].starts_with("DELETE /api/keys/ada "));
}
