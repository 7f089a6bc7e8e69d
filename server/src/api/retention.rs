//! Tells clients the rule by which something that they ask for may have expired.
//!
//! The server keeps no record of what it has deleted, and must not reveal what other keys have. So every "not found" of
//! one kind gets the same hint.

use axum::extract::State;
use axum::response::Response;

use crate::app::App;
use crate::http::problem::ApiError;

const HOUR_SEC: u64 = 3600;
const DAY_SEC: u64 = 24 * HOUR_SEC;

/// Adds a hint to a response that says that a job, script, file or dataset was not found.
pub(crate) async fn add_hint(State(app): State<App>, response: Response) -> Response {
    let Some(error) = response.extensions().get::<ApiError>() else {
        return response;
    };
    let hint = if matches!(error, ApiError::UnknownJob | ApiError::UnknownSession) {
        app.job_retention.map(|kept| {
            let days = counted(kept.as_secs() / DAY_SEC, "day");
            format!("It may have expired: this server keeps finished jobs and scripts for {days} (RESULT_RETENTION_DAYS).")
        })
    } else if matches!(error, ApiError::UnknownFile | ApiError::UnknownDataset) {
        Some(format!(
            "It may have been deleted, or have expired. {}",
            of_uploads(&app)
        ))
    } else {
        None
    };
    match hint {
        Some(hint) => error.clone().respond(Some(hint)),
        None => response,
    }
}

/// Returns a sentence that says when files and datasets expire.
pub(super) fn of_uploads(app: &App) -> String {
    match app.storage.retention() {
        Some(kept) => format!(
            "Uploads that no job keeps expire {} after their last use (FILE_RETENTION_HOURS), or sooner if storage is full.",
            counted(kept.as_secs() / HOUR_SEC, "hour")
        ),
        None => "Uploads that no job keeps expire when storage is full (FILE_RETENTION_HOURS, STORAGE_MAX_BYTES).".into(),
    }
}

fn counted(count: u64, unit: &str) -> String {
    format!("{count} {unit}{}", if count == 1 { "" } else { "s" })
}
