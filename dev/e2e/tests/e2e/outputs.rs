//! Large results, rows and files from a real tab, through the CLI and the dashboard.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testkit::{Page, artifacts};

use crate::accessibility::check;
use crate::client_file::{choose_file, saved_bytes};
use crate::client_page::{choose, go, open_signed_in, shown_job, texts};
use crate::cluster::{Cluster, JOB_LIMIT};
use crate::command_line::prepared;

/// Runs `cluster` in `directory`, with `code` as `f.js`, and returns its standard output.
pub(crate) async fn run(
    net: &Cluster,
    directory: &Path,
    code: &str,
    arguments: &str,
) -> Result<String> {
    fs::write(directory.join("f.js"), format!("export default {code}"))?;
    let mut command = prepared(net.server.base(), &Vec::from_iter(arguments.split(' ')))?;
    command.current_dir(directory);
    let output = tokio::task::spawn_blocking(move || command.output()).await??;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{arguments}: {stderr}");
    Ok(String::from_utf8(output.stdout)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cli_writes_text_large_files_and_rows() -> Result<()> {
    let net = Cluster::start().await?;
    let tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let root = directory.path();
    let read = |name: &str| fs::read(root.join(name));
    fs::create_dir(root.join("in"))?;
    fs::write(root.join("in/a.md"), "hello")?;

    let upper = "({file}) => file.text().toUpperCase()";
    run(
        &net,
        root,
        upper,
        "map f.js --input in --output text --output-name {stem}.txt",
    )
    .await?;
    assert_eq!(read("text/a.txt")?, b"HELLO");

    let large = "new Uint8Array(1500000).fill(7)";
    let several = format!("() => ({{'x.bin': {large}, '../y': Uint8Array.of(1)}})");
    run(&net, root, &several, "map f.js --input in --output out").await?;
    assert!(read("out/a.md/x.bin")? == [7; 1_500_000]);
    assert_eq!(read("out/a.md/0")?, [1]);
    run(
        &net,
        root,
        &format!("() => {large}"),
        "run f.js --output one.bin",
    )
    .await?;
    assert!(read("one.bin")? == [7; 1_500_000]);
    let printed = run(&net, root, &format!("() => {large}"), "run f.js").await?;
    assert!(serde_json::from_str::<Value>(&printed)? == json!({"$bytes": "BwcH".repeat(500_000)}));

    // The rows of the last item exceed the limit for inline results.
    fs::write(root.join("in.csv"), "id,count\n1,2\n2,0\n3,3000\n")?;
    let rows = "function* ({count}) { for (let n = 0; n < count; n += 1) yield {n, text: 'x'.repeat(500)} }";
    run(
        &net,
        root,
        rows,
        "map f.js --input in.csv --output rows.csv",
    )
    .await?;
    let table = String::from_utf8(read("rows.csv")?)?.replace('x', "");
    let lines: Vec<&str> = table.lines().collect();
    assert_eq!(lines[1..4], ["1,2,0,", "1,2,1,", "3,3000,0,"]);
    assert_eq!(lines.len(), 3003);
    let lines = run(&net, root, rows, "map f.js --input in.csv").await?;
    let counts = lines.lines().map(|line| {
        let line: Value = serde_json::from_str(line).unwrap();
        line["rows"].as_array().map(Vec::len)
    });
    assert_eq!(Vec::from_iter(counts), [Some(2), Some(0), Some(3000)]);
    let few = "function* ({id}) { yield {id}; yield {id} }";
    let sum = run(&net, root, few, "map f.js --input in.csv --reducer sum:id").await?;
    assert_eq!(serde_json::from_str::<Value>(&sum)?, json!({"id": 12}));
    tab.check_console(&[])?;
    net.close().await
}

/// Chooses a file or directory of this machine in a file field.
async fn choose_path(page: &Page, selector: &str, path: &Path) -> Result<()> {
    let field = format!("document.querySelector({})", json!(selector));
    page.wait_until(&field).await?;
    let field = page
        .call("Runtime.evaluate", json!({"expression": field}))
        .await?;
    let files = json!({"objectId": field["result"]["objectId"], "files": [path]});
    page.call("DOM.setFileInputFiles", files).await.map(drop)
}

async fn run_items(page: &Page) -> Result<()> {
    page.click("#run-items").await?;
    let is_done = "document.querySelector('#job-panel')?.dataset.status === 'done' && document.querySelector('#result')";
    page.wait_until_within(JOB_LIMIT, is_done).await
}

/// Holds back the page's requests whose URL ends with `ending`, until [`release`].
async fn hold(page: &Page, ending: &str) -> Result<()> {
    let script = format!(
        "{{ const real = fetch, gate = new Promise(open => {{              window.release = () => {{ window.fetch = real; open() }} }});            window.isHeld = false;            window.fetch = async (request, ...more) => {{              if (request.url?.endsWith({})) {{ isHeld = true; await gate }}              return real(request, ...more) }}; 0 }}",
        json!(ending)
    );
    page.evaluate(&script).await.map(drop)
}

/// Checks that no form is shown while the request is held, as its response would replace the input. Then sends the
/// request.
async fn release(page: &Page) -> Result<()> {
    page.wait_until("isHeld").await?;
    assert_eq!(texts(page, "#run-items").await?, [""; 0]);
    page.evaluate("release()").await.map(drop)
}

/// A module that copies standard input to standard output, and exits with 3.
const COPY: &str = r#"(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 1)
  (func (export "_start")
    (i32.store (i32.const 0) (i32.const 16))
    (i32.store (i32.const 4) (i32.const 60000))
    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 4)))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
    (call $exit (i32.const 3))))"#;

const SVG: &str = "<svg xmlns='http://www.w3.org/2000/svg' onload='alert(1)'>\n</svg>";

#[tokio::test(flavor = "multi_thread")]
async fn the_dashboard_runs_a_command_over_a_directory_and_saves_its_outputs() -> Result<()> {
    let net = Cluster::start().await?;
    let tab = net.join().await?;
    let page = open_signed_in(&net).await?;
    let directory = tempfile::tempdir()?;
    let (input, program) = (
        directory.path().join("in"),
        directory.path().join("copy.wasm"),
    );
    let image = fs::read(artifacts::root().join("examples/pictures/tiles.png"))?;
    fs::create_dir_all(input.join("a"))?;
    fs::write(input.join("a/b.png"), &image)?;
    fs::write(input.join("a.svg"), SVG)?;
    fs::write(input.join(".hidden"), "x")?;
    fs::write(&program, wat::parse_str(COPY)?)?;

    page.click("#tab-items").await?;
    choose_file(&page, "earlier.txt", "x").await?;
    page.wait_until("document.querySelector('#sample')").await?;
    hold(&page, "/api/files").await?;
    choose_path(&page, "#directory", &input).await?;
    release(&page).await?;
    page.wait_until("document.querySelector('#sample')").await?;
    assert_eq!(page.text("#file-state").await?, "2 files in in/");
    assert_eq!(texts(&page, "#sample td").await?, ["a/b.png", "a.svg"]);
    choose(&page, "#item-language", "wasm").await?;
    choose_path(&page, "#item-program-file", &program).await?;
    page.wait_until("document.querySelector('#item-program').value")
        .await?;
    choose(&page, "#stdin", "item").await?;
    check(&page, "a command").await?;
    run_items(&page).await?;
    assert_eq!(
        page.text("#job-status").await?,
        "Failed: no item succeeded."
    );
    go(&page, "jobs").await?;
    page.wait_until("document.querySelector('#jobs tbody .state')?.innerText === 'failed'")
        .await?;

    page.click("#jobs tbody a").await?;
    hold(&page, "/request").await?;
    page.click("#clone").await?;
    release(&page).await?;
    page.wait_until("document.querySelector('#stdin')?.value === 'item'")
        .await?;
    page.fill("#ok-exit", "0, 3").await?;
    run_items(&page).await?;
    page.wait_until("document.querySelector('#result img')?.naturalWidth > 0")
        .await?;
    assert_eq!(texts(&page, "#result td.hint").await?, ["a/b.png", "a.svg"]);
    assert_eq!(page.text("#result pre").await?, SVG);
    check(&page, "previews").await?;

    let downloads = json!({"behavior": "allow", "downloadPath": directory.path()});
    page.call("Page.setDownloadBehavior", downloads).await?;
    page.evaluate("window.showSaveFilePicker = undefined")
        .await?;
    page.fill("#output-name", "{name}").await?;
    page.click("#download-zip").await?;
    let path = directory
        .path()
        .join(format!("results-{}.zip", shown_job(&page).await?));
    saved_bytes(&path).await?;
    let mut archive = zip::ZipArchive::new(File::open(path)?)?;
    assert_eq!(archive.len(), 2);
    for (name, expected) in [("a/b.png", &image[..]), ("a.svg", SVG.as_bytes())] {
        let mut content = Vec::new();
        archive.by_name(name)?.read_to_end(&mut content)?;
        assert_eq!(content, expected, "{name}");
    }
    page.check_console(&[])?;
    tab.check_console(&[])?;
    net.close().await
}
