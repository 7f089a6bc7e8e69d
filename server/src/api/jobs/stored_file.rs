//! Stored files that the server itself reads for a submission.

use std::io::Read;

use store::blobs::ReadableFile;

use crate::http::problem::ApiError;

/// Returns a file's content, or `None` if it has more than `max_bytes`.
pub(super) async fn read(file: &ReadableFile, max_bytes: u64) -> Result<Option<Vec<u8>>, ApiError> {
    let (hash, file) = (file.hash(), file.clone());
    let read = tokio::task::spawn_blocking(move || {
        let mut bytes = Vec::new();
        file.open()?.take(max_bytes + 1).read_to_end(&mut bytes)?;
        std::io::Result::Ok(bytes)
    });
    let bytes = read.await.map_err(|_| ApiError::Internal)?;
    let bytes = bytes.map_err(|error| {
        tracing::error!(%hash, %error, "cannot read a stored file");
        ApiError::Internal
    })?;
    Ok(Some(bytes).filter(|it| it.len() as u64 <= max_bytes))
}
