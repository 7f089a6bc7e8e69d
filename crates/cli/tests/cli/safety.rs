//! Tests that the command gives no key away, and loses no output unnoticed.

use std::fs;
use std::io::Write;
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use flate2::write::GzEncoder;

use crate::programs::{common_routes, stderr};
use crate::routes::Routes;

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
        ("run key.js", "The job's code"),
        ("run long.js", "The program"),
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
