//! Uploads command lines as a dataset. Small files travel within their item, which saves three requests for each.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http_api::{DataFormat, UploadLimits};
use sdk::{Client, ReadOptions};
use serde_json::{Map, Value, json};
use shared::ids::DatasetId;

use super::task::Task;
use crate::connection::secret_search::SecretSearch;
use crate::connection::upload::{Pieces, Uploader, unreadable};
use crate::job::input::upload_files;
use crate::terminal::failure::Failure;
use crate::terminal::progress::Progress;

/// The most bytes of files within one item. JSON may make them six times as long, and an item has up to 1 MiB.
const MAX_INLINE_BYTES: u64 = 64 << 10;
/// A file that several items use is stored once if its copies would add up to more than this.
const MAX_REPEATED_BYTES: u64 = 64 << 10;

/// Returns a dataset of the tasks at `positions`. If `names_streams` is set, each item names the position whose random
/// numbers it gets.
pub(super) fn dataset(
    client: &Client,
    limits: &UploadLimits,
    (tasks, positions): (&[Task], &[usize]),
    names_streams: bool,
) -> Result<DatasetId, Failure> {
    let progress = Progress::of("files");
    let stored = separate_files(positions.iter().map(|at| &tasks[*at]));
    let mut references = BTreeMap::new();
    for (path, hash) in stored
        .iter()
        .zip(upload_files(client, limits, &progress, &stored)?)
    {
        let hash = hash.map_err(|error| Failure::message(error.describe(path)))?;
        references.insert(path, json!({"$file": hash.to_string()}));
    }
    let secrets = SecretSearch::new(Some(client.key()));
    let mut pieces = Pieces::new(Uploader::new(client, &progress));
    for position in positions {
        let task = &tasks[*position];
        let mut files = Map::new();
        for (path, file) in task.layout.existing_files() {
            let content = match references.get(&file.local) {
                Some(reference) => reference.clone(),
                None => inline(&file.local, &secrets)?,
            };
            files.insert(path.to_owned(), content);
        }
        let mut item = json!({
            "name": task.name,
            "argv": task.arguments,
            "directories": task.layout.directories(),
            "modified": task.layout.modification_times(),
        });
        item["files"] = files.into();
        if let Some(path) = &task.stdin {
            item["stdin"] = path.as_str().into();
        }
        let mut line = format!("{item}\n");
        if names_streams {
            line.insert_str(1, &format!(r#""$stream":"{position}","#));
        }
        pieces.push(line.as_bytes())?;
    }
    let pieces = pieces.finish()?;
    let options = ReadOptions {
        format: Some(DataFormat::Ndjson),
        ..ReadOptions::default()
    };
    let dataset =
        Uploader::new(client, &progress).retry(|| client.create_dataset(&pieces, &options));
    progress.clear();
    Ok(dataset?.dataset)
}

/// Returns the files that are stored by themselves.
fn separate_files<'t>(tasks: impl Iterator<Item = &'t Task>) -> Vec<PathBuf> {
    // The bytes of all copies of each file, or `None` once it does not fit into an item.
    let mut totals: BTreeMap<&Path, Option<u64>> = BTreeMap::new();
    for task in tasks {
        let mut free = MAX_INLINE_BYTES;
        for (_, file) in task.layout.existing_files() {
            let bytes = file.version.map_or(0, |it| it.bytes);
            let total = totals.entry(&file.local).or_insert(Some(0));
            *total = total.filter(|_| bytes <= free).map(|it| it + bytes);
            free -= total.map_or(0, |_| bytes);
        }
    }
    totals.retain(|_, total| total.is_none_or(|it| it > MAX_REPEATED_BYTES));
    totals.into_keys().map(Path::to_owned).collect()
}

fn inline(path: &Path, secrets: &SecretSearch) -> Result<Value, Failure> {
    let bytes = fs::read(path).map_err(|error| unreadable(path, &error))?;
    // The search of the dataset would not find a secret in base64, and could not name its file.
    secrets.of_file(path).check_bytes(&bytes, path.display())?;
    Ok(match String::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(error) => json!({"$bytes": BASE64.encode(error.as_bytes())}),
    })
}
