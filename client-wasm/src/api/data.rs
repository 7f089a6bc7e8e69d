//! File uploads and result downloads.

use shared::api::{DatasetView, FilePieces, FileStored, PIECES_CONTENT_TYPE};
use shared::ids::JobId;
use web_sys::{Blob, File, Response};

use super::call::{Body, CallError, fetch_text, parse_response, send};
use crate::backoff::Backoff;
use crate::browser;
use crate::state::Key;

/// A longer file is sent in pieces of so many bytes, so that a connection that breaks off costs one of them.
const CHUNK_BYTES: f64 = 16.0 * 1024.0 * 1024.0;
/// How often a piece is sent before the page gives up.
const TRIES: usize = 6;

/// Makes a data set of `file`. `progress` hears how much of it is there, in per cent.
pub(crate) async fn upload_file(
    key: &Key,
    file: &File,
    progress: impl Fn(u64),
) -> Result<DatasetView, CallError> {
    let size = file.size();
    let body = if size <= CHUNK_BYTES {
        bytes(file)
    } else {
        let mut files = Vec::new();
        let mut from = 0.0;
        while from < size {
            let to = (from + CHUNK_BYTES).min(size);
            let piece = file.slice_with_f64_and_f64(from, to);
            // The browser cannot read a file any more that has changed.
            let piece = piece.map_err(|_| CallError::Unreachable)?;
            files.push(upload_chunk(key, &piece).await?);
            from = to;
            progress((100.0 * from / size) as u64);
        }
        let text = serde_json::to_string(&FilePieces { files });
        Body {
            value: text.expect("texts can be written").into(),
            kind: Some(PIECES_CONTENT_TYPE),
        }
    };
    let path = format!("api/datasets?format={}", format_of(&file.name()));
    parse_response(&fetch_text(key.into(), &path, Some(body)).await?)
}

/// Its hash, once the server has it.
pub(crate) async fn upload_chunk(key: &Key, piece: &Blob) -> Result<String, CallError> {
    let mut backoff = Backoff::default();
    let mut tries = 1;
    loop {
        match fetch_text(key.into(), "api/files", Some(bytes(piece))).await {
            Err(CallError::Unreachable) if tries < TRIES => {
                browser::sleep(backoff.delay(browser::draw())).await;
                tries += 1;
            }
            stored => {
                let stored: FileStored = parse_response(&stored?)?;
                return Ok(stored.hash.to_string());
            }
        }
    }
}

fn bytes(blob: &Blob) -> Body {
    Body {
        value: blob.into(),
        kind: None,
    }
}

/// How a data set was understood.
pub(crate) async fn dataset(key: &Key, id: &str) -> Result<DatasetView, CallError> {
    parse_response(&fetch_text(key.into(), &format!("api/datasets/{id}"), None).await?)
}

/// The format that a file's name stands for.
fn format_of(name: &str) -> &'static str {
    // The list of a directory's files.
    if name.ends_with('/') {
        return "ndjson";
    }
    match name.rsplit('.').next().unwrap_or_default() {
        "csv" | "tsv" => "csv",
        "ndjson" | "jsonl" => "ndjson",
        "json" => "json",
        "xlsx" => "xlsx",
        _ => "auto",
    }
}

/// The results of a job over items, in `format`.
pub(crate) async fn results(key: &Key, id: JobId, format: &str) -> Result<Response, CallError> {
    let path = format!("api/jobs/{id}/results?format={format}");
    send(key.into(), &path, None).await
}
