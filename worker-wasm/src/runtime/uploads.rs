//! Results whose large parts are being uploaded as files (`pages/result-uploads.js`). Their attempts count as running.

use std::rc::Rc;

use indexmap::IndexMap;
use js_sys::{Array, ArrayBuffer, Error, Promise};
use shared::ids::{AttemptId, JobId};
use shared::limits::MAX_STATUS_ENTRIES;
use shared::wire::{ResultStatus, ShardResult};
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::{JsFuture, future_to_promise, spawn_local};
use web_sys::{AbortController, Blob};

use super::account::is_over_limit;
use super::contents::digest;
use super::event::{Emit, Event};
use super::report::Delivery;
use super::sandbox::record;

/// No shard starts while more than this waits to be uploaded, in bytes.
const MAX_PENDING_BYTES: usize = 64 << 20;

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = uploadResult)]
    fn upload_result(
        json: Option<&str>,
        buffers: &Array,
        max_bytes: u32,
        target: &JsValue,
    ) -> Promise;
}

/// The buffers of one result.
#[derive(Debug)]
pub(super) struct Parts {
    pub(super) job: JobId,
    /// Lets the server free the files together with this shard's result.
    pub(super) shard: u64,
    pub(super) buffers: Vec<ArrayBuffer>,
    pub(super) delivery: Delivery,
}

/// The upload's base URL and token, and the largest JSON that a frame may carry.
#[derive(Debug, Clone, Copy)]
pub(super) struct Destination<'a> {
    pub(super) contents_url: &'a str,
    pub(super) token: &'a str,
    pub(super) max_json_bytes: u32,
}

#[derive(Debug)]
struct Upload {
    job: JobId,
    result: ShardResult,
    bytes: usize,
    abort: AbortController,
}

#[derive(Debug, Default)]
pub(super) struct Uploads(IndexMap<AttemptId, Upload>);

impl Uploads {
    /// Starts an upload, which ends with [`Event::Uploaded`] or [`Event::AttemptOverLimit`].
    pub(super) fn start(
        &mut self,
        (attempt, result): (AttemptId, ShardResult),
        parts: Parts,
        to: Destination<'_>,
        emit: &Emit,
    ) {
        let Parts {
            job,
            shard,
            buffers,
            delivery,
        } = parts;
        let abort = AbortController::new().expect_throw("workers can abort requests");
        let url = format!("{}results/{job}?shard={shard}", to.contents_url);
        let hash_of = Closure::<dyn Fn(Blob) -> Promise>::new(|blob: Blob| {
            future_to_promise(async move { Ok(digest(&blob).await?.to_string().into()) })
        });
        let target = record([
            ("hashOf", hash_of.as_ref().clone()),
            ("url", url.into()),
            ("token", to.token.into()),
            ("signal", abort.signal().into()),
        ]);
        let json = result
            .value
            .as_deref()
            .filter(|_| delivery != Delivery::UploadJson);
        let uploaded = upload_result(json, &buffers.iter().collect(), to.max_json_bytes, &target);
        let emit = Rc::clone(emit);
        spawn_local(async move {
            let uploaded = JsFuture::from(uploaded).await;
            drop(hash_of);
            let json = match uploaded {
                Err(error) if is_over_limit(&error) => {
                    return emit(Event::AttemptOverLimit(attempt));
                }
                Ok(json) => Ok(json.as_string().unwrap_or_default()),
                Err(error) => Err(error.unchecked_into::<Error>().message().into()),
            };
            emit(Event::Uploaded { attempt, json });
        });
        let bytes = buffers.iter().map(|it| it.byte_length() as usize).sum();
        self.0.insert(
            attempt,
            Upload {
                job,
                result,
                bytes,
                abort,
            },
        );
    }

    /// The result for an upload that has ended; `None` if it was cancelled.
    pub(super) fn finish(
        &mut self,
        attempt: AttemptId,
        json: Result<String, String>,
    ) -> Option<ShardResult> {
        let result = self.0.swap_remove(&attempt)?.result;
        Some(match json {
            Ok(json) => ShardResult {
                value: Some(json),
                ..result
            },
            Err(error) => ShardResult::failed(
                ResultStatus::Threw,
                result.duration_us,
                format!("ResultNotStored: {error}"),
            ),
        })
    }

    pub(super) fn cancel(&mut self, attempts: &[AttemptId]) {
        for upload in attempts
            .iter()
            .filter_map(|attempt| self.0.swap_remove(attempt))
        {
            upload.abort.abort();
        }
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    pub(super) fn is_full(&self) -> bool {
        self.0.values().map(|it| it.bytes).sum::<usize>() > MAX_PENDING_BYTES
    }

    pub(super) fn jobs(&self) -> Vec<JobId> {
        let mut jobs = Vec::new();
        for upload in self.0.values() {
            if jobs.len() < MAX_STATUS_ENTRIES && !jobs.contains(&upload.job) {
                jobs.push(upload.job);
            }
        }
        jobs
    }
}
