//! Stored files that the server itself reads for a submission.

use std::io::Read;

use shared::ids::Digest32;

use crate::app::App;
use crate::http::problem::ApiError;

/// Returns a file's content, or `None` if it has more than `max_bytes`.
pub(super) async fn read(
    app: &App,
    hash: Digest32,
    max_bytes: u64,
) -> Result<Option<Vec<u8>>, ApiError> {
    let storage = app.storage.clone();
    let read = tokio::task::spawn_blocking(move || {
        let mut bytes = Vec::new();
        let file = storage.open_file(hash)?;
        file.take(max_bytes + 1).read_to_end(&mut bytes)?;
        std::io::Result::Ok(bytes)
    });
    let bytes = read.await.map_err(|_| ApiError::Internal)?;
    let bytes = bytes.map_err(|error| {
        tracing::error!(%hash, %error, "cannot read a stored file");
        ApiError::Internal
    })?;
    Ok(Some(bytes).filter(|it| it.len() as u64 <= max_bytes))
}
