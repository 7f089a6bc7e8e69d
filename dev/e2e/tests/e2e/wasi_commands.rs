//! WASI command mode from the command line to a real tab. `worker-wasm/languages/wasm/runtime.test.mjs` has the details.

use std::fs;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::command_line::{cluster, prepared};
use crate::languages::map;

/// A module that writes its arguments, environment and standard input to `<fd>`, then runs `<end>`.
const ECHO: &str = r#"
(module
  (import "wasi_snapshot_preview1" "args_sizes_get" (func $args_sizes (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "args_get" (func $args (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "environ_sizes_get" (func $env_sizes (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "environ_get" (func $env (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "path_open"
    (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 32)
  ;; Buffers for the three parts, at 1024, 2048 and 3072, and one of 1 MiB.
  (data (i32.const 0) "\00\04\00\00\00\00\00\00" "\00\08\00\00\00\00\00\00" "\00\0c\00\00\00\04\00\00")
  (data (i32.const 24) "\00\00\00\00\00\00\10\00")
  (data (i32.const 64) "tmp/out")
  (func $out (result i32)
    (drop (call $open (i32.const 3) (i32.const 0) (i32.const 64) (i32.const 7)
      (i32.const 1) (i64.const 64) (i64.const 0) (i32.const 1) (i32.const 48)))
    (i32.load (i32.const 48)))
  (func (export "_start") (local $fd i32)
    (drop (call $args_sizes (i32.const 40) (i32.const 4)))
    (drop (call $args (i32.const 128) (i32.const 1024)))
    (drop (call $env_sizes (i32.const 40) (i32.const 12)))
    (drop (call $env (i32.const 128) (i32.const 2048)))
    (drop (call $read (i32.const 0) (i32.const 16) (i32.const 1) (i32.const 20)))
    (local.set $fd <fd>)
    (drop (call $write (local.get $fd) (i32.const 0) (i32.const 3) (i32.const 40)))
    <end>))
"#;
const STDOUT: &str = "(i32.const 1)";
const FILE: &str = "(call $out)";
const EXIT_10: &str = "(call $exit (i32.const 10))";
const FLOOD: &str = "(loop $again
    (drop (call $write (local.get $fd) (i32.const 24) (i32.const 1) (i32.const 40))) (br $again))";

#[tokio::test(flavor = "multi_thread")]
async fn commands_get_their_inputs_and_return_their_outputs() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let program = directory.path().join("echo.wasm");
    let build = |fd: &str, end: &str| -> Result<()> {
        let text = ECHO.replace("<fd>", fd).replace("<end>", end);
        Ok(fs::write(&program, wat::parse_str(text)?)?)
    };
    let outcome = async |item: &str, flags: &str| -> Result<String> {
        let flags: Vec<_> = flags.split(' ').collect();
        Ok(map(&net, &program, item, &flags).await?.concat())
    };
    let text = |text: &str| json!(text).to_string();

    build(STDOUT, EXIT_10)?;
    let flags = "--ok-exit 10,20 --env A=b --stdin item -- --name -1 {id}";
    assert_eq!(
        outcome(r#"{"id":9007199254740993}"#, flags).await?,
        text("job.wasm\0--name\0-1\x009007199254740993\0HOME=/~\0A=b\0{\"id\":9007199254740993}")
    );
    assert_eq!(
        outcome("1", "--ok-exit 10 --argv0 gunzip --").await?,
        text("gunzip\0HOME=/~\0")
    );
    assert_eq!(
        outcome(r#"{"$bytes":"/w=="}"#, "--ok-exit 10 --stdin item").await?,
        r#"{"$bytes":"am9iLndhc20ASE9NRT0vfgD/"}"#
    );
    let failed = outcome("1", "--").await?;
    assert_eq!(
        failed,
        "ExitCode 0:0 10: job.wasm\0HOME=/~\0\n(command: job.wasm)"
    );
    let json_mode = outcome("9007199254740993", "--ok-exit 10").await?;
    assert!(json_mode.contains("item=9007199254740993"), "{json_mode}");

    build(FILE, "")?;
    assert_eq!(
        outcome("1", "-- {out}").await?,
        r#"{"$bytes":"am9iLndhc20AL3RtcC9vdXQASE9NRT0vfgA="}"#
    );
    let path = program.to_str().context("UTF-8")?;
    let run = ["run", path, "--try", "--collect", "tmp/*", "--json", "--"];
    let ran = cluster(&net.server, &run).await?;
    let files = json!({"$files": {"tmp/out": {"$bytes": "am9iLndhc20ASE9NRT0vfgA="}}});
    let tried = r#"{"$files":{"tmp/out":"17 bytes"}}"#;
    assert!(ran.stderr.contains(tried), "{}", ran.stderr);
    let state: Value = serde_json::from_str(&ran.stdout)?;
    assert_eq!(state["result"]["returnValue"], files);
    let job = state["jobId"].as_str().context("a job")?;
    let request = net.api().get(&format!("/api/jobs/{job}/request"))?.body;
    assert_eq!(request["argv"], json!([]));
    assert_eq!(request["collect"], json!(["tmp/*"]));

    build(FILE, FLOOD)?;
    let full = outcome("1", "--").await?;
    assert!(full.starts_with("FileSystemFull 0:0 "), "{full}");
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn sample_sheets_and_large_libraries_reach_programs() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let root = directory.path();
    // Returns standard error.
    let run = async |line: &str| -> Result<String> {
        let mut command = prepared(net.server.base(), &Vec::from_iter(line.split(' ')))?;
        command.current_dir(root);
        let ran = tokio::task::spawn_blocking(move || command.output()).await??;
        Ok(String::from_utf8(ran.stderr)?)
    };
    fs::create_dir_all(root.join("lib/c++"))?;
    fs::write(root.join("lib/c++/vector"), "odd name")?;
    for number in 0..1100 {
        fs::write(root.join(format!("lib/{number}")), format!("<{number}>"))?;
    }
    fs::write(
        root.join("sheet.csv"),
        "sample,reads\n007,lib/7\n008,lib/8\n",
    )?;
    let program = "return [files['lib/999'].text(), await (await fetch('lib/c++/vector')).text(), \
                   item.reads.name, item.reads.text()].join()";
    fs::write(root.join("p.js"), program)?;
    let sheet = "--input sheet.csv --file-column reads --file lib";
    let stderr = run(&format!("map p.js {sheet} --output out.csv")).await?;
    let table = fs::read_to_string(root.join("out.csv")).context(stderr)?;
    let row = r#"008,lib/8,"<999>,odd name,lib/8,<8>""#;
    assert_eq!(table.lines().last(), Some(row));

    let echo = ECHO.replace("<fd>", STDOUT).replace("<end>", "");
    fs::write(root.join("echo.wasm"), wat::parse_str(echo)?)?;
    let map =
        format!("map echo.wasm {sheet} --stdin item --output out --output-name {{sample}}.txt");
    let stderr = run(&format!("{map} -- {{sample}} {{units}}")).await?;
    let result = fs::read_to_string(root.join("out/007.txt")).context(stderr)?;
    assert_eq!(result, "job.wasm\x00007\x001\0HOME=/~\0<7>");
    let stderr = run(&format!("{map} --ok-exit 1 --")).await?;
    assert!(stderr.contains("(command: echo.wasm)"), "{stderr}");
    assert!(
        stderr.contains("renamed to out/007.txt.old, out/008.txt.old"),
        "{stderr}"
    );
    assert!(!root.join("out/007.txt").exists());
    net.close().await
}
