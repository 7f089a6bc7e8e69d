//! File uploads and result downloads.

use std::rc::Rc;

use http_api::{
    DatasetItems, DatasetView, FilePieces, FileStored, PIECES_CONTENT_TYPE, UploadLimits,
};
use shared::ids::JobId;
use web_sys::{Blob, File, Response};

use super::call::{Body, CallError, fetch_text, parse_response, send, store_file};
use crate::browser;
use crate::state::Key;
use crate::sweep::Axis;

/// A file up to this size is the body of the request that creates its dataset. Proxies let that through, and a repeat costs little.
const MAX_DIRECT_BYTES: f64 = 256.0 * 1024.0;
/// A larger one is first stored as files of this size, since a dataset may be larger than a stored file.
const CHUNK_BYTES: f64 = 16.0 * 1024.0 * 1024.0;

/// Uploads `file` as a dataset. Calls `progress` with the percentage uploaded.
pub(crate) async fn upload_file(
    key: &Key,
    file: &File,
    options: &[(&str, String)],
    progress: Rc<dyn Fn(u64)>,
) -> Result<DatasetView, CallError> {
    let size = file.size();
    let body = if size <= MAX_DIRECT_BYTES {
        Body {
            value: file.into(),
            kind: None,
        }
    } else {
        let is_workbook = file.name().to_ascii_lowercase().ends_with(".xlsx");
        check_size(key, file, |limits, bytes| {
            limits.check_table(bytes, is_workbook)
        })
        .await?;
        let mut files = Vec::new();
        let mut from = 0.0;
        while from < size {
            let to = (from + CHUNK_BYTES).min(size);
            // A slice has no name for messages to show.
            let chunk = match size <= CHUNK_BYTES {
                true => Ok(Blob::from(file.clone())),
                false => file.slice_with_f64_and_f64(from, to),
            };
            // The browser cannot read a file that has changed since it was chosen.
            let chunk = chunk.map_err(|_| CallError::Unreachable)?;
            let percent = move |sent: f64| (100.0 * (from + sent) / size) as u64;
            let report = Rc::clone(&progress);
            let show = move |sent| report(percent(sent));
            files.push(upload_chunk(key, &chunk, "rows", Box::new(show)).await?);
            progress(percent(to - from));
            from = to;
        }
        let text = serde_json::to_string(&FilePieces {
            files,
            doubts: Vec::new(),
        });
        Body {
            value: text.expect("strings always serialize").into(),
            kind: Some(PIECES_CONTENT_TYPE),
        }
    };
    let mut query = Vec::from_iter(options.iter().map(|(name, value)| (*name, value.as_str())));
    let name = file.name();
    query.push(match name.ends_with('/') {
        // A directory is uploaded as a list of its files.
        true => ("format", "ndjson"),
        false => ("name", &name),
    });
    let path = format!("api/datasets{}", browser::query(&query));
    parse_response(&fetch_text(key.into(), &path, Some(body)).await?)
}

/// Stores a compiled program on the server. Returns its hash.
pub(crate) async fn upload_program(key: &Key, file: &File) -> Result<String, CallError> {
    check_size(key, file, UploadLimits::check_file).await?;
    upload_chunk(key, file, "file", Box::new(drop)).await
}

/// Rejects a file as the server would after its upload.
async fn check_size(
    key: &Key,
    file: &File,
    check: impl FnOnce(&UploadLimits, u64) -> Result<(), String>,
) -> Result<(), CallError> {
    let limits = parse_response(&fetch_text(key.into(), "api/public-config", None).await?)?;
    check(&limits, file.size() as u64).map_err(|problem| CallError::Rejected {
        status: 413,
        text: format!("{} {problem}.", file.name()),
    })
}

/// Stores a blob on the server. Returns its hash.
async fn upload_chunk(
    key: &Key,
    chunk: &Blob,
    kind: &str,
    progress: Box<dyn Fn(f64)>,
) -> Result<String, CallError> {
    let stored: FileStored = parse_response(&store_file(key, chunk, kind, progress).await?)?;
    Ok(stored.hash.to_string())
}

/// Fetches the format, columns and sample of a dataset: the key's own, or that of `job`.
pub(crate) async fn dataset(
    key: &Key,
    id: &str,
    job: Option<JobId>,
) -> Result<DatasetView, CallError> {
    let query = job.map_or_default(|job| format!("?job={job}"));
    let path = format!("api/datasets/{id}{query}");
    parse_response(&fetch_text(key.into(), &path, None).await?)
}

/// Fetches up to `limit` items of the dataset of `job`, which may belong to another key.
pub(crate) async fn items(
    key: &Key,
    dataset: &str,
    job: JobId,
    from: u64,
    limit: usize,
) -> Result<DatasetItems, CallError> {
    let path = format!("api/datasets/{dataset}/items?from={from}&limit={limit}&job={job}");
    parse_response(&fetch_text(key.into(), &path, None).await?)
}

/// Creates a dataset from each parameter's `NAME=VALUES`.
pub(crate) async fn create_grid(
    key: &Key,
    definitions: &[String],
) -> Result<DatasetView, CallError> {
    let body = Body {
        value: definitions.join("\n").into(),
        kind: None,
    };
    parse_response(&fetch_text(key.into(), "api/datasets?format=grid", Some(body)).await?)
}

/// Downloads all items of a grid, and returns its parameters.
pub(crate) async fn grid_axes(
    key: &Key,
    grid: &DatasetView,
    job: JobId,
) -> Result<Vec<Axis>, CallError> {
    let (mut all, mut next) = (Vec::new(), Some(0));
    while let Some(from) = next {
        let page = items(key, &grid.dataset.to_string(), job, from, 10_000).await?;
        all.extend(page.items);
        next = page.next;
    }
    Ok(Axis::all_of(&all))
}

/// Requests the per-item or per-shard results of a job in `format`.
pub(crate) async fn results(key: &Key, id: JobId, format: &str) -> Result<Response, CallError> {
    let option = match format {
        // Without a byte order mark, Excel reads a CSV file in the system's code page.
        "csv" => "&bom=1",
        "json" | "ndjson" => "&items=1",
        _ => "",
    };
    let path = format!("api/jobs/{id}/results?format={format}{option}");
    send(key.into(), &path, None).await
}
