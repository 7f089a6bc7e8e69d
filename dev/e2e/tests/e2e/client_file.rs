//! File workflow in the dashboard: choose, preview, try on the first row, run on all rows, save.

use anyhow::Result;
use serde_json::json;
use tempfile::TempDir;
use testkit::Page;

use crate::accessibility::check;
use crate::client_page::{choose, open_signed_in, shown_job, texts};
use crate::cluster::{Cluster, JOB_LIMIT};
use crate::dashboard::shows;
use crate::languages::write_wheel;

const PRICES: &str = "zip;price\n01234;9,5\n00007;3,25\n99999;-1\n";

const SCRIPT: &str = "console.log('row', index);\n\
                      if (item.price < 0) throw new RangeError('no price');\n\
                      return { twice: item.price * 2 }";

/// Puts a file into the file input, as if the user had chosen it.
pub(crate) async fn choose_file(page: &Page, name: &str, content: &str) -> Result<()> {
    let (name, content) = (json!(name), json!(content));
    page.evaluate(&format!(
        "(it => {{ const data = new DataTransfer(); data.items.add(new File([{content}], {name})); \
         it.files = data.files; it.dispatchEvent(new Event('change', {{bubbles: true}})) }})\
         (document.querySelector('#file'))"
    ))
    .await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn dashboard_maps_a_script_over_csv_rows() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    page.click("#tab-items").await?;
    // This one is large enough to be uploaded in pieces.
    choose_file(
        &page,
        "long.csv",
        &format!("n,m\n{}", "12345,678\n".repeat(60_000)),
    )
    .await?;
    shows(&page, "#panel-items", "60,000").await?;
    choose_file(&page, "prices.csv", PRICES).await?;
    shows(&page, "#sample", "01234").await?;
    assert_eq!(
        texts(&page, "#sample td").await?,
        ["01234", "9.5", "00007", "3.25", "99999", "-1"]
    );

    check(&page, "a file").await?;

    page.fill("#item-code", SCRIPT).await?;
    page.click("#try-item").await?;
    page.wait_until("document.querySelector('#trial .value')")
        .await?;
    let tried = page.text("#trial").await?;
    assert!(
        tried.contains("\"twice\": 19") && tried.contains("[log] row 0"),
        "{tried}"
    );
    assert_eq!(shown_job(&page).await?, "", "nothing was submitted");

    page.click("#run-items").await?;
    let is_done = "document.querySelector('#job-panel').dataset.status === 'done' \
                   && !document.querySelector('#download-csv').hidden \
                   && document.querySelector('#result')";
    page.wait_until_within(JOB_LIMIT, is_done).await?;
    let results = texts(&page, "#result .mono").await?;
    assert_eq!(
        texts(&page, "#result th").await?,
        ["Item", "zip", "price", "twice"]
    );
    assert_eq!(texts(&page, "#result .input").await?[4..], ["99999", "-1"]);
    assert_eq!(texts(&page, "#archive:not([hidden])").await?, [""; 0]);
    assert_eq!(results[..2], ["19", "6.5"]);
    assert!(
        results[2].starts_with("RangeError: no price"),
        "{results:?}"
    );

    // Stub the File System Access picker, which would wait for the user.
    page.evaluate(
        "globalThis.written = ''; window.showSaveFilePicker = async () => ({createWritable: async () => \
         new WritableStream({write(bytes) { written += new TextDecoder().decode(bytes) }})}); 0",
    )
    .await?;
    page.click("#download-ndjson").await?;
    page.wait_until("written.split('\\n').length === 4").await?;

    let files = TempDir::new()?;
    let directory = json!({"behavior": "allow", "downloadPath": files.path()});
    page.call("Page.setDownloadBehavior", directory).await?;
    page.evaluate("window.showSaveFilePicker = undefined")
        .await?;
    page.click("#download-csv").await?;
    let name = format!("results-{}.csv", shown_job(&page).await?);
    let saved = saved(&files.path().join(name)).await?;
    let lines: Vec<&str> = saved.lines().collect();
    assert_eq!(
        lines[..2],
        ["\u{feff}zip,price,twice,error", "01234,9.5,19,"]
    );
    assert_eq!(lines.len(), 4, "{saved}");
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn dashboard_maps_python_and_reruns_a_cloned_job() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    page.click("#tab-items").await?;
    choose_file(&page, "prices.csv", PRICES).await?;
    page.wait_until("document.querySelector('#item-language')")
        .await?;
    choose(&page, "#item-language", "python").await?;
    page.wait_until("document.querySelector('#item-code').value.includes('def run(item)')")
        .await?;
    page.fill("#item-args", r#"{"times": 3}"#).await?;
    let code = "def run(item, times):\n    return {'more': item['price'] * times}";
    page.fill("#item-code", code).await?;
    page.click("#try-item").await?;
    page.wait_until_within(
        JOB_LIMIT,
        "document.querySelector('#trial .value')?.innerText.includes('28.5')",
    )
    .await?;
    page.click("#run-items").await?;
    let is_done = "document.querySelector('#job-panel')?.dataset.status === 'done' \
                   && document.querySelector('#result')";
    page.wait_until_within(JOB_LIMIT, is_done).await?;
    let results = texts(&page, "#result .mono").await?;
    assert_eq!(results[0], "28.5");

    let first = shown_job(&page).await?;
    // The reload discards the chosen file.
    page.reload().await?;
    page.click("#clone").await?;
    page.wait_until("document.querySelector('#sample')").await?;
    assert!(
        page.text("#file-state")
            .await?
            .starts_with("3 items in prices.csv")
    );
    let kept =
        "['language', 'args', 'code'].map(it => document.querySelector(`#item-${it}`).value)";
    let kept: Vec<String> = serde_json::from_value(page.evaluate(kept).await?)?;
    assert_eq!(kept[0], "python");
    assert_eq!(kept[1].replace(' ', ""), r#"{"times":3}"#);
    assert!(kept[2].contains("item['price'] * times"), "{kept:?}");
    page.fill("#item-args", r#"{"times": 4}"#).await?;
    // The page finds the packages that the program imports.
    let wheels = cluster.data().join("wheels");
    std::fs::create_dir_all(&wheels)?;
    write_wheel(&wheels.join("greet-1.0-py3-none-any.whl"))?;
    let imports = "'import numpy'  # import numpy\nimport os.path as path, greet";
    page.fill("#item-code", &format!("{imports}\n{code}"))
        .await?;
    page.click("#run-items").await?;
    let is_other = format!(
        "document.querySelector('#job-id')?.innerText !== '{first}' && {is_done}\
         ?.querySelector('.mono').innerText === '38.0'"
    );
    page.wait_until_within(JOB_LIMIT, &is_other).await?;
    assert_eq!(page.text("#job-packages").await?, "Python packages: greet.");
    page.check_console(&[])?;
    tab.check_console(&[])?;
    cluster.close().await
}

/// Waits for a download and returns its text. Browsers give the file its final name only when it is complete.
pub(crate) async fn saved(path: &std::path::Path) -> Result<String> {
    Ok(String::from_utf8(saved_bytes(path).await?)?)
}

pub(crate) async fn saved_bytes(path: &std::path::Path) -> Result<Vec<u8>> {
    let deadline = std::time::Instant::now() + JOB_LIMIT;
    loop {
        match std::fs::read(path) {
            Ok(bytes) if !bytes.is_empty() => return Ok(bytes),
            _ => anyhow::ensure!(
                std::time::Instant::now() < deadline,
                "no {}",
                path.display()
            ),
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
}
