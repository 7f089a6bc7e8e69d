//! Output of the `collect` reducer: streamed into the job's state at any size, and included in its last event if small.

use std::pin::pin;
use std::sync::Arc;

use axum::body::Bytes;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use http_api::{JobState, RunEnvelope};
use serde_json::value::RawValue;
use shared::ids::{JobId, ShardIndex};
use shared::job::{OnShardError, RunJs};
use shared::wire::ShardResult;
use store::{Store, StoreError};

use crate::api::stream_permit::StreamPermit;

/// Insertion point of the rows. It cannot occur inside a string, where quotes are escaped.
const ROWS_MARK: &str = r#""aggregate":[]"#;

/// The rows of a job, read page by page.
pub(super) struct Rows {
    pub(super) store: Arc<dyn Store>,
    pub(super) job: JobId,
    pub(super) run: RunJs,
}

/// Responds with the state, streaming the rows into its empty result.
pub(super) fn respond(state: &JobState, rows: Rows, permit: StreamPermit) -> Response {
    let text = serde_json::to_string(state).expect("a state has no unserialisable part");
    let Some((before, after)) = text.split_once(ROWS_MARK) else {
        return ([(header::CONTENT_TYPE, JSON)], text).into_response();
    };
    let before = format!("{before}{}", ROWS_MARK.trim_end_matches(']'));
    let after = format!("]{after}");
    let body = once(before).chain(rows.into_json()).chain(once(after));
    ([(header::CONTENT_TYPE, JSON)], permit.body(body)).into_response()
}

const JSON: &str = "application/json";

fn once(text: String) -> impl Stream<Item = Result<Bytes, StoreError>> {
    stream::once(std::future::ready(Ok(text.into())))
}

/// Inserts a list of rows into a job's empty result.
pub(super) fn filled(result: &RawValue, list: &str) -> Box<RawValue> {
    let filled = ROWS_MARK.replace("[]", list);
    let text = result.get().replacen(ROWS_MARK, &filled, 1);
    RawValue::from_string(text).expect("replacing one JSON list with another keeps the JSON valid")
}

impl Rows {
    /// Returns all rows as a JSON list, or `None` if that would exceed `max` bytes.
    pub(super) async fn list(self, max: usize) -> Result<Option<String>, StoreError> {
        let mut text = b"[".to_vec();
        let mut pages = pin!(self.into_json());
        while let Some(page) = pages.try_next().await? {
            text.extend_from_slice(&page);
            if text.len() >= max {
                return Ok(None);
            }
        }
        text.push(b']');
        Ok(Some(String::from_utf8(text).expect("JSON is UTF-8")))
    }

    /// Streams the rows in shard order, separated by commas. If the database becomes unreadable, the stream fails and
    /// aborts the connection, so that a partial result does not look complete.
    fn into_json(self) -> impl Stream<Item = Result<Bytes, StoreError>> {
        stream::try_unfold((self, Some(ShardIndex(0))), async |(rows, from)| {
            let Some(from) = from else {
                return Ok(None);
            };
            let page = rows.store.rows(rows.job, from).await?;
            let Some((last, _)) = page.last() else {
                return Ok(None);
            };
            let next = last.0.checked_add(1).map(ShardIndex);
            let text = rows.page_json(&page, from == ShardIndex(0));
            Ok(Some((text.into(), (rows, next))))
        })
    }

    fn page_json(&self, page: &[(ShardIndex, ShardResult)], is_first: bool) -> Vec<u8> {
        let mut text = Vec::new();
        let may_have_gaps = self.run.policy.on_shard_error == OnShardError::Skip;
        for (index, (shard, result)) in page.iter().enumerate() {
            if index > 0 || !is_first {
                text.push(b',');
            }
            let envelope = RunEnvelope {
                shard: may_have_gaps.then_some(shard.0),
                ..RunEnvelope::new(result, &self.run.args, self.run.timeout_ms)
            };
            serde_json::to_writer(&mut text, &envelope).expect("writing to a Vec cannot fail");
        }
        text
    }
}
