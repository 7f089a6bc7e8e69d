//! Hostile strings as cells, column names and file names.

use std::io::{Cursor, Read};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::Page;

use super::{TEXTS, checked_response, checked_terminal_output, is_not_logged, is_unharmed};
use crate::client_file::choose_file;
use crate::client_page::{open_signed_in, shown_job};
use crate::cluster::{Cluster, JOB_LIMIT};

/// A script that returns each row's cells as both keys and values. The last row throws an error that contains them all.
const SCRIPT: &str = "const cells = Object.values(item); console.log(...cells); \
    if (index === 2) throw new Error(cells.join()); \
    return Object.fromEntries(cells.map(cell => [cell + ' again', cell]))";

/// Returns a header and three rows, each with all payloads. NUL is removed, because a file with one is not read as a
/// table.
fn rows() -> Vec<Vec<String>> {
    let row = |turn| {
        let mut cells = TEXTS.map(|text| text.replace('\0', "")).to_vec();
        cells.rotate_left(turn);
        cells
    };
    (0..4).map(row).collect()
}

fn as_csv(rows: &[Vec<String>]) -> Result<String> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    for row in rows {
        writer.write_record(row)?;
    }
    Ok(String::from_utf8(writer.into_inner()?)?)
}

/// Uploads tables under each hostile file name, then tries and runs `table` in the dashboard. Returns the job id.
async fn on_the_page(page: &Page, table: &str) -> Result<String> {
    page.click("#tab-items").await?;
    // One non-numeric cell in a numeric column makes the page show a note.
    let odd = TEXTS.map(|text| text.replace('\0', ""));
    for (name, odd) in TEXTS.iter().zip(odd) {
        let numbers = (0..30).map(|number| vec![number.to_string(), "1".to_owned()]);
        let mut rows = vec![vec![odd.clone(), "b".to_owned()]];
        rows.extend(numbers.chain([vec![odd, "1".to_owned()]]));
        choose(page, name, &as_csv(&rows)?).await?;
    }
    choose(page, &[TEXTS[0], TEXTS[5], TEXTS[6]].concat(), table).await?;
    let shown = "['th', 'td'].map(it => document.querySelector(`#sample ${it}`).firstChild.data)";
    assert_eq!(page.evaluate(shown).await?, json!(TEXTS[..2]));

    page.fill("#item-code", SCRIPT).await?;
    page.click("#try-item").await?;
    page.wait_until("document.querySelector('#trial .value')")
        .await?;
    is_unharmed(page, "a trial").await?;
    page.click("#run-items").await?;
    let is_done = "document.querySelector('#job-panel')?.dataset.status === 'done' \
                   && document.querySelector('#result .error')";
    page.wait_until_within(JOB_LIMIT, is_done).await?;
    is_unharmed(page, "the results").await?;
    let job = shown_job(page).await?;
    page.click("#clone").await?;
    page.wait_until("document.querySelector('#sample')").await?;
    is_unharmed(page, "the same again").await?;
    for (view, part) in [("jobs", "#jobs tbody tr"), ("home", "#recent li")] {
        page.evaluate(&format!("location.hash = '{view}'; 0"))
            .await?;
        page.wait_until(&format!(
            "document.querySelector('{part}')?.textContent.includes('<img src=x')"
        ))
        .await?;
        is_unharmed(page, view).await?;
    }
    page.check_console(&[])?;
    Ok(job)
}

async fn choose(page: &Page, name: &str, table: &str) -> Result<()> {
    choose_file(page, name, table).await?;
    let expected = json!(format!(" in {name}, read as"));
    page.wait_until(&format!(
        "document.querySelector('#sample') && document.querySelector('#file-state').textContent.includes({expected})"
    ))
    .await?;
    is_unharmed(page, &format!("the file {name:?}")).await
}

/// Checks that exports preserve every cell, apart from a `'` prefix that escapes formulas.
fn in_exports(cluster: &Cluster, job: &str) -> Result<()> {
    let export = |format: &str| {
        let path = format!("/api/jobs/{job}/results?format={format}");
        let response = checked_response(cluster, "GET", &path)?;
        ensure!(response.status == 200, "{path}");
        Ok(response.body)
    };
    let table = export("csv")?;
    let mut reader = csv::ReaderBuilder::new();
    let reader = reader.has_headers(false).from_reader(&table[..]);
    let read: Vec<csv::StringRecord> = reader.into_records().collect::<Result<_, _>>()?;
    assert_eq!(read.len(), rows().len());
    for (read, written) in read.iter().zip(rows()) {
        assert_eq!(read.len(), 2 * TEXTS.len() + 1);
        ensure!(
            !read.iter().any(|it| it.starts_with(['=', '@'])),
            "{read:?}"
        );
        for (cell, text) in read.iter().zip(written) {
            // Column names lose their line breaks.
            let words = cell.trim_start_matches('\'').split_ascii_whitespace();
            ensure!(
                words.eq(text.split_ascii_whitespace()),
                "{cell:?}: {text:?}"
            );
        }
    }

    let mut workbook = zip::ZipArchive::new(Cursor::new(export("xlsx")?))?;
    let mut parts = String::new();
    for place in 0..workbook.len() {
        workbook.by_index(place)?.read_to_string(&mut parts)?;
    }
    ensure!(parts.contains("&lt;img src=x"), "{parts}");
    for more in ["<f>", "<f ", "<hyperlink", "<img", "\u{1b}"] {
        ensure!(!parts.contains(more), "{more:?} in {parts}");
    }

    let lines = String::from_utf8(export("ndjson")?)?;
    let lines = lines.lines().map(serde_json::from_str);
    let lines: Vec<Value> = lines.collect::<Result<_, _>>()?;
    assert_eq!(lines.len(), 3);
    assert_eq!(lines[0]["value"][format!("{} again", TEXTS[5])], TEXTS[5]);
    Ok(())
}

async fn on_the_terminal(cluster: &Cluster, table: &str, job: &str) -> Result<()> {
    for format in ["csv", "ndjson", "json"] {
        let output =
            checked_terminal_output(cluster, &["results", job, "--format", format]).await?;
        ensure!(output.contains(TEXTS[0]), "{output}");
    }
    let directory = TempDir::new()?;
    let place = |name: &str| directory.path().join(name).to_string_lossy().into_owned();
    let map = async |script: &str, input: &str, output: &str| {
        std::fs::write(place("script.js"), script)?;
        let (script, input) = (place("script.js"), place(input));
        let arguments = ["map", &script, "--input", &input, "--output", output];
        checked_terminal_output(cluster, &arguments).await
    };
    std::fs::write(place("table.csv"), table)?;
    let output = map(SCRIPT, "table.csv", "-").await?;
    ensure!(output.contains("Read 3 items of csv: <img"), "{output}");

    // Output files keep the names of the inputs, and the error names the failing file.
    std::fs::create_dir(place("in"))?;
    let names = TEXTS.map(|text| text.replace(['/', '\0'], ""));
    for name in &names {
        std::fs::write(place(&format!("in/{name}")), TEXTS[1])?;
    }
    let script = "if (item.name.includes('Cookie')) throw new Error(item.name); return item.name";
    let output = map(script, "in", &place("out")).await?;
    ensure!(output.contains("(one Set-Cookie"), "{output}");
    for name in names.iter().filter(|name| !name.contains("Cookie")) {
        let written = std::fs::read(place(&format!("out/{name}.json")))?;
        assert_eq!(serde_json::from_slice::<Value>(&written)?, json!(name));
    }
    // A name in the data cannot escape the output directory.
    let outside = json!({"name": format!("../{}", TEXTS[9])});
    std::fs::write(place("outside.ndjson"), format!("{outside}\n"))?;
    let output = map("return 1", "outside.ndjson", &place("out")).await?;
    ensure!(output.contains("cannot be used as a file name"), "{output}");
    assert_eq!(std::fs::read(place("out/0.json"))?, b"1\n");

    // Stored files are served as downloads, never inline.
    let files = cluster.api().get("/api/files")?.body;
    for file in files["files"].as_array().context("files")? {
        let path = format!("/api/files/{}", file["hash"].as_str().context("a hash")?);
        let response = checked_response(cluster, "GET", &path)?;
        assert_eq!(response.headers["content-disposition"], "attachment");
    }
    checked_terminal_output(cluster, &["jobs"]).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn hostile_cells_columns_and_file_names_are_inert() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let table = as_csv(&rows())?;
    let job = on_the_page(&open_signed_in(&cluster).await?, &table).await?;
    in_exports(&cluster, &job)?;
    on_the_terminal(&cluster, &table, &job).await?;
    is_unharmed(tab.page(), "the volunteer's page").await?;
    is_not_logged(&cluster)?;
    tab.check_console(&[])?;
    cluster.close().await
}
