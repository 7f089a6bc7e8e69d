//! Python and compiled programs: inputs, results and error messages.

use std::fs;
use std::io::Write;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use http_api::ResultLine;
use serde_json::json;
use testkit::{BrowserKind, WorkerTab};
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use crate::cluster::{Cluster, JOB_LIMIT};
use crate::command_line::cluster;

/// A program, its items (one per line), and the expected prefix of each item's value or error.
type Case = (&'static str, &'static str, &'static [&'static str]);

const PYTHON: &[Case] = &[
    (
        "def score(row, n): return [row['a'] * n, row.get('picture')]",
        "{\"a\":2}\n{\"a\":\"x\",\"picture\":{\"$bytes\":\"AQID\"}}\n{}",
        &[
            "[14,null]",
            r#"["xxxxxxx",{"$bytes":"AQID"}]"#,
            "KeyError 1:28 'a'",
        ],
    ),
    (
        "import datetime, random, sys\nbase = random.random()\ndef run(item, index, *, seed):\n  \
         print('seen', item)\n  return {'when': datetime.date(2024, 1, 2), 'not': float('nan'), \
         'all': {3, 1, 2}, 'large': 2 ** 70, 'index': index, 'pair': (1, 2)}",
        "1",
        &[concat!(
            r#"{"when":"2024-01-02","not":null,"all":[1,2,3],"large":1180591620717411303424,"#,
            r#""index":0,"pair":[1,2]}"#
        )],
    ),
    (
        "import math\nmath.sqrt(item) + n",
        "9\n-1",
        &["10.0", "ValueError 2:1 expected a nonnegative input"],
    ),
    (
        "import math\ndef run(item): return math.inf, -math.inf",
        "1",
        &["[1e999,-1e999]"],
    ),
    (
        "class Thing: pass\ndef run(item): return {'rows': [1, Thing()]}",
        "1",
        &["TypeError 0:0 result.rows.1 is of type Thing, which cannot be sent"],
    ),
    (
        "def run(item): import numpy",
        "1",
        &["ModuleNotFoundError 1:16 No module named 'numpy': name the package"],
    ),
    (
        "def run(item): return run(item)",
        "1",
        &["RecursionError 1:23 maximum recursion depth exceeded"],
    ),
    // `sorted` calls back through C, which ends the interpreter; the next item gets another one.
    (
        "def run(item): return item or sorted([1], key=lambda _: run(0))",
        "0\n5",
        &["", "5"],
    ),
];

#[tokio::test(flavor = "multi_thread")]
async fn python_runs_in_chromium() -> Result<()> {
    python(BrowserKind::Chromium).await
}

#[cfg(feature = "webkit")]
#[tokio::test(flavor = "multi_thread")]
async fn python_runs_in_webkit() -> Result<()> {
    python(BrowserKind::WebKit).await
}

async fn python(kind: BrowserKind) -> Result<()> {
    let net = Cluster::start_in(kind, |setup| setup).await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let script = directory.path().join("program.py");
    for (code, items, expected) in PYTHON {
        fs::write(&script, code)?;
        let takes_n = code.contains(", n)") || code.ends_with("+ n");
        let flags: &[&str] = if takes_n { &["--arg", "n=7"] } else { &[] };
        let outcomes = map(&net, &script, items, flags).await?;
        assert_eq!(outcomes.len(), expected.len(), "{code}\n{outcomes:?}");
        for (outcome, expected) in outcomes.iter().zip(*expected) {
            assert!(outcome.starts_with(expected), "{code}\n{outcome}");
        }
    }
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn wasm_programs_run_and_invalid_modules_get_clear_errors() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let run = async |program: &str, more: &[&str]| {
        let arguments = [&["run", program], more].concat();
        cluster(&net.server, &arguments).await
    };
    let sum = [
        "--units",
        "20000",
        "--units-per-shard",
        "500",
        "--reducer",
        "sum:primes",
    ];
    let primes = run("examples/primes.wasm", &sum).await?;
    assert_eq!(primes.code, Some(0), "{}", primes.stderr);
    assert!(primes.stdout.contains("2262"), "{}", primes.stdout);

    let queens = run("examples/queens.wasm", &["--units", "1"]).await?;
    let words = "the variable n is missing: give it as --arg n=12";
    assert!(queens.stderr.contains(words), "{}", queens.stderr);

    let directory = tempfile::tempdir()?;
    let file = directory.path().join("program.wasm");
    for (bytes, words) in [
        (
            &b"\0asm\x0d\0\x01\0"[..],
            "is a component, for WASI preview 2 or later",
        ),
        (b"\0asm\x01\0\0\0", "has no `_start`"),
        (b"#!/bin/sh", "is no WebAssembly module"),
    ] {
        fs::write(&file, bytes)?;
        let ran = run(file.to_str().context("UTF-8")?, &["--units", "1"]).await?;
        assert_eq!(ran.code, Some(3), "{words}: {}", ran.stderr);
        assert!(ran.stderr.contains(words), "{}", ran.stderr);
    }
    net.close().await
}

/// A module that prints the real-time clock and then the monotonic clock, in milliseconds. It reads them in that order.
const CLOCKS: &str = r#"
(module
  (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (global $at (mut i32) (i32.const 1024))
  (func $put (param $byte i32)
    (global.set $at (i32.sub (global.get $at) (i32.const 1)))
    (i32.store8 (global.get $at) (local.get $byte)))
  (func $print (param $number i64)
    (loop $digit
      (call $put (i32.add (i32.const 48) (i32.wrap_i64 (i64.rem_u (local.get $number) (i64.const 10)))))
      (local.set $number (i64.div_u (local.get $number) (i64.const 10)))
      (br_if $digit (i64.ne (local.get $number) (i64.const 0)))))
  (func $read (param $which i32) (result i64)
    (drop (call $clock (local.get $which) (i64.const 0) (i32.const 0)))
    (i64.div_u (i64.load (i32.const 0)) (i64.const 1000000)))
  (func (export "_start") (local $date i64)
    (local.set $date (call $read (i32.const 0)))
    (call $print (call $read (i32.const 1)))
    (call $put (i32.const 32))
    (call $print (local.get $date))
    (i32.store (i32.const 16) (global.get $at))
    (i32.store (i32.const 20) (i32.sub (i32.const 1024) (global.get $at)))
    (drop (call $write (i32.const 1) (i32.const 16) (i32.const 1) (i32.const 24)))))
"#;

#[tokio::test(flavor = "multi_thread")]
async fn deterministic_mode_gives_wasm_virtual_clocks() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("clocks.wasm");
    fs::write(&file, wat::parse_str(CLOCKS)?)?;
    let program = file.to_str().context("UTF-8")?;
    // The second run reuses an executor whose clocks have already advanced.
    for _ in 0..2 {
        let ran = cluster(&net.server, &["run", program, "--deterministic"]).await?;
        assert!(
            ran.stdout.contains("1000000000001 2"),
            "{} {}",
            ran.stdout,
            ran.stderr
        );
    }
    let now = cluster(&net.server, &["run", program]).await?;
    assert_eq!(now.code, Some(0), "{}", now.stderr);
    assert!(!now.stdout.contains("1000000000001 2"), "{}", now.stdout);
    net.close().await
}

/// A module that prints a file's third and fourth bytes (`fd_pread`), its first byte (`fd_read`), and the final offset.
const OFFSETS: &str = r#"
(module
  (import "wasi_snapshot_preview1" "path_open"
    (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pread" (func $read_at (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_tell" (func $tell (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "\40\00\00\00\02\00\00\00\42\00\00\00\01\00\00\00\40\00\00\00\04\00\00\00")
  (data (i32.const 100) "data/letters")
  (func (export "_start")
    (drop (call $open (i32.const 3) (i32.const 0) (i32.const 100) (i32.const 12)
      (i32.const 0) (i64.const 0) (i64.const 0) (i32.const 0) (i32.const 32)))
    (drop (call $read_at (i32.load (i32.const 32)) (i32.const 0) (i32.const 1) (i64.const 2) (i32.const 40)))
    (drop (call $read (i32.load (i32.const 32)) (i32.const 8) (i32.const 1) (i32.const 40)))
    (drop (call $tell (i32.load (i32.const 32)) (i32.const 48)))
    (i32.store8 (i32.const 67) (i32.add (i32.const 48) (i32.load (i32.const 48))))
    (drop (call $write (i32.const 1) (i32.const 16) (i32.const 1) (i32.const 40)))))
"#;

#[tokio::test(flavor = "multi_thread")]
async fn wasm_programs_read_files_at_any_offset() -> Result<()> {
    read_files(BrowserKind::Chromium).await
}

#[cfg(feature = "webkit")]
#[tokio::test(flavor = "multi_thread")]
async fn programs_read_their_files_in_webkit() -> Result<()> {
    read_files(BrowserKind::WebKit).await
}

async fn read_files(kind: BrowserKind) -> Result<()> {
    let net = Cluster::start_in(kind, |setup| setup).await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let [program, letters] = ["places.wasm", "letters"].map(|name| directory.path().join(name));
    fs::write(&program, wat::parse_str(OFFSETS)?)?;
    fs::write(&letters, "abcdef")?;
    let file = ["--file", letters.to_str().context("UTF-8")?];
    assert_eq!(map(&net, &program, "1", &file).await?, [r#""cda1""#]);
    let script = directory.path().join("text.js");
    fs::write(&script, "return files.letters.text()")?;
    for saved in [
        &b"\xc3\xa4"[..],
        b"\xef\xbb\xbf\xc3\xa4",
        b"\xff\xfe\xe4\0",
        b"\xfe\xff\0\xe4",
    ] {
        fs::write(&letters, saved)?;
        assert_eq!(map(&net, &script, "1", &file).await?, [r#""ä""#]);
    }
    let caught = "try { return files.letters.text() } catch (error) { return error.message }";
    fs::write(&script, caught)?;
    for (saved, expected) in [
        (&b"a\xef\xbf\xbd"[..], "\"a\u{fffd}\""),
        (b"a\n\xe4", "\"line 2 of the file is not valid UTF-8"),
    ] {
        fs::write(&letters, saved)?;
        let results = map(&net, &script, "1", &file).await?;
        assert!(results[0].starts_with(expected), "{results:?}");
    }
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn python_runtime_is_cached_and_imports_server_packages() -> Result<()> {
    run_python_on_two_visits(Cluster::start().await?).await
}

pub(crate) async fn run_python_on_two_visits(net: Cluster) -> Result<()> {
    // Use the default profile: isolated ones have only an in-memory cache, which rejects large files.
    let page = net.browser.open("about:blank").await?;
    let tab = WorkerTab::follow(page, &net.invite_url()?).await?;
    tab.start().await?;
    let wheels = net.data().join("wheels");
    fs::create_dir(&wheels)?;
    write_wheel(&wheels.join("greet-1.0-py3-none-any.whl"))?;
    let packages = net.api().get("/api/packages")?.body;
    assert_eq!(
        packages,
        json!({"packages": [{"name": "greet", "version": "1.0", "imports": ["greet"]}]})
    );
    let run = |packages: &[&str]| {
        let code = "import greet\ngreet.hello(6 * 7)";
        let run = json!({"language": "python", "code": code, "packages": packages});
        net.api().post("/api/jobs/run", &run)
    };
    let refused = run(&["greet", "numpy"])?;
    assert_eq!(refused.status, 400);
    let words = "This server has no package 'numpy'; it has greet.";
    assert!(refused.body.to_string().contains(words), "{refused:?}");

    let greet = async || {
        let accepted = run(&["Greet"])?;
        let job = accepted.body["jobId"].as_str().context("a job")?.to_owned();
        let result = net.api().result(&job, JOB_LIMIT).await?;
        assert_eq!(result["returnValue"], "hello 42", "{result}");
        anyhow::Ok(())
    };
    greet().await?;
    // The page stores its traffic when it shows it, once a second.
    let is_shown = "document.querySelector('#traffic').textContent.includes('MB')";
    tab.page().wait_until(is_shown).await?;
    tab.page().reload().await?;
    tab.wait_for_start().await?;
    tab.start().await?;
    greet().await?;
    // The total covers both visits.
    let data = tab.page().text("#traffic").await?;
    assert!(data.starts_with("8.") || data.starts_with("9."), "{data}");
    net.close().await
}

pub(crate) fn write_wheel(path: &Path) -> Result<()> {
    let mut wheel = ZipWriter::new(fs::File::create(path)?);
    for (name, text) in [
        (
            "greet/__init__.py",
            "def hello(name): return f'hello {name}'\n",
        ),
        (
            "greet-1.0.dist-info/METADATA",
            "Name: greet\nVersion: 1.0\n",
        ),
        ("greet-1.0.dist-info/WHEEL", "Tag: py3-none-any\n"),
    ] {
        wheel.start_file(name, SimpleFileOptions::default())?;
        wheel.write_all(text.as_bytes())?;
    }
    wheel.finish()?;
    Ok(())
}

/// Runs `cluster map` and returns each item's value or error.
pub(crate) async fn map(
    net: &Cluster,
    script: &Path,
    items: &str,
    more: &[&str],
) -> Result<Vec<String>> {
    let input = script.with_file_name("items.ndjson");
    fs::write(&input, items)?;
    let paths = [script, &input].map(|path| path.to_str().context("a path of a test is UTF-8"));
    let [script, input] = paths;
    let arguments = [&["map", script?, "--input", input?], more].concat();
    let ran = cluster(&net.server, &arguments).await?;
    ensure!(
        matches!(ran.code, Some(0 | 4)),
        "{:?} {}",
        ran.code,
        ran.stderr
    );
    ran.stdout.lines().map(outcome).collect()
}

fn outcome(line: &str) -> Result<String> {
    let line: ResultLine = serde_json::from_str(line)?;
    let Some(error) = line.error else {
        return Ok(line.value.context("a value")?.get().to_owned());
    };
    let [line, column] = [error.line, error.column].map(Option::unwrap_or_default);
    Ok(format!("{} {line}:{column} {}", error.kind, error.message))
}

#[tokio::test(flavor = "multi_thread")]
async fn python_syntax_or_import_error_fails_the_job() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    for (code, words) in [
        (
            "x = 1\ndef run(:\n  pass",
            "SyntaxError in line 2, column 9: invalid syntax",
        ),
        (
            "import numpy\ndef run(): pass",
            "ModuleNotFoundError in line 1, column 1: No module named 'numpy'",
        ),
    ] {
        let run = json!({"language": "python", "code": code, "units": 9, "unitsPerShard": 1});
        let response = net.api().post("/api/jobs/run", &run)?;
        ensure!(response.status == 201, "{response:?}");
        let job = response.body["jobId"].as_str().context("a job")?.to_owned();
        let ended = net.api().ended(&job, JOB_LIMIT).await?;
        assert_eq!(ended["status"], "failed", "{ended}");
        let error = ended["error"].as_str().context("an error")?;
        assert!(error.contains(words), "{error}");
    }
    net.close().await
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn python_runs() -> Result<()> {
        python(BrowserKind::Firefox).await
    }
}
