//! Progress, live output and checkpoints of running shards. `pages/result-uploads.js` and `pages/downloads.js`
//! transfer the checkpoints.

use js_sys::{ArrayBuffer, Promise};
use shared::ids::{AttemptId, JobId};
use shared::limits::{MAX_CHECKPOINT_BYTES, MAX_LOG_LINES};
use shared::session::Input;
use shared::time::{Millis, Reading};
use shared::wire::ShardUpdate;
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::{JsFuture, spawn_local};
use web_sys::{AbortController, AbortSignal};

use super::Runtime;
use crate::runtime::account;
use crate::runtime::event::Event;
use crate::runtime::pool::ExecutorId;
use crate::runtime::report::Report;
use crate::runtime::work::Work;

/// Updates are held back this long after a shard's first report, so that short shards send only their result.
const FIRST_DELAY_MS: u64 = 500;
/// Minimum time between two checkpoint uploads of a shard, plus 1 ms per [`BYTES_PER_MS`] of the earlier one.
const CHECKPOINT_GAP_MS: u64 = 2_000;
const BYTES_PER_MS: u32 = 250;

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = sendCheckpoint)]
    fn send_checkpoint(url: &str, token: &str, signal: &AbortSignal, data: &ArrayBuffer)
    -> Promise;
    #[wasm_bindgen(js_name = fetchCheckpoint)]
    fn fetch_checkpoint(url: &str, token: &str, signal: &AbortSignal) -> Promise;
}

/// Cancels its requests when it is dropped.
struct Requests(AbortController);

impl Requests {
    fn new() -> Self {
        Self(AbortController::new().expect_throw("workers can abort requests"))
    }
}

impl Drop for Requests {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// A running shard that has reported something.
pub(super) struct LiveShard {
    job: JobId,
    shard: u64,
    since: Millis,
    update: ShardUpdate,
    has_update: bool,
    /// The latest checkpoint that the server does not have, and the one that is being sent.
    checkpoint: Option<ArrayBuffer>,
    sending: Option<(ArrayBuffer, Requests)>,
    next_checkpoint: Millis,
}

/// A shard that waits for its checkpoint. Nothing else starts meanwhile, so its slot stays free.
pub(super) struct Resuming {
    work: Work,
    /// `None` until the response has come.
    checkpoint: Option<Option<ArrayBuffer>>,
    _requests: Requests,
}

impl Runtime {
    /// Handles the reports of a running row. `None` if the executor has broken the protocol.
    pub(super) fn note_live(
        &mut self,
        now: Millis,
        id: ExecutorId,
        report: &mut Report,
    ) -> Option<()> {
        if let Report::Progress { row, progress } = *report
            && let Some(live) = self.live_shard(now, id, row)
        {
            live.update.progress = Some(progress);
            live.has_update = true;
        } else if let Report::Output {
            row,
            printed,
            lines,
        } = report
            && let Some(live) = self.live_shard(now, id, *row)
        {
            let kept = &mut live.update.lines;
            kept.append(lines);
            kept.drain(..kept.len().saturating_sub(MAX_LOG_LINES));
            live.update.printed = *printed;
            live.has_update = true;
        } else if let Report::Checkpoint { row } = *report {
            let data = self.sandbox.take_last_buffer(id);
            let data = data.filter(|it| it.byte_length() as usize <= MAX_CHECKPOINT_BYTES)?;
            if let Some(live) = self.live_shard(now, id, row) {
                live.checkpoint = Some(data);
            }
        } else if let Report::Gpu { is_busy } = *report {
            self.gpu.report(now, id, is_busy);
        }
        Some(())
    }

    fn live_shard(&mut self, now: Millis, id: ExecutorId, row: u64) -> Option<&mut LiveShard> {
        let (job, attempt, shard) = self.pool.shard_of(id, row)?;
        let known = self.live.iter().position(|it| it.update.attempt == attempt);
        if known.is_none() {
            self.live.push(LiveShard {
                job,
                shard,
                since: now,
                update: ShardUpdate {
                    attempt,
                    progress: None,
                    has_checkpoint: false,
                    printed: 0,
                    lines: Vec::new(),
                },
                has_update: false,
                checkpoint: None,
                sending: None,
                next_checkpoint: now,
            });
        }
        let index = known.unwrap_or(self.live.len() - 1);
        self.live.get_mut(index)
    }

    /// Drops the updates and checkpoints of attempts that have ended.
    pub(super) fn forget_live(&mut self, has_ended: &dyn Fn(AttemptId) -> bool) {
        self.live.retain(|it| !has_ended(it.update.attempt));
        self.restored.retain(|(attempt, _)| !has_ended(*attempt));
        self.resuming
            .take_if(|it| has_ended(it.work.shards[0].attempt));
    }

    /// Sends the pending updates and checkpoints. Called once a second.
    pub(super) fn send_live(&mut self, now: Reading) {
        if account::left() == Some(0) {
            return;
        }
        let mut shards = std::mem::take(&mut self.live);
        for live in shards
            .iter_mut()
            .filter(|it| now.mono.since(it.since) >= FIRST_DELAY_MS)
        {
            if live.sending.is_none() && live.next_checkpoint <= now.mono {
                self.send_checkpoint(now, live);
            }
            if std::mem::take(&mut live.has_update) {
                let update = ShardUpdate {
                    lines: std::mem::take(&mut live.update.lines),
                    ..live.update
                };
                live.update.has_checkpoint = false;
                self.input(now, Input::Update(update));
            }
        }
        self.live = shards;
    }

    fn send_checkpoint(&mut self, now: Reading, live: &mut LiveShard) {
        let Some(data) = live.checkpoint.take() else {
            return;
        };
        let (attempt, requests) = (live.update.attempt, Requests::new());
        let (url, token) = self.checkpoint_address(live.job, live.shard);
        let sent = send_checkpoint(&url, &token, &requests.0.signal(), &data);
        self.emit_when(sent, move |it| Event::CheckpointSent {
            attempt,
            is_new: it.ok().and_then(|it| it.as_bool()),
        });
        // Half a tick is subtracted, or timer jitter would often add a whole tick.
        let gap_ms =
            CHECKPOINT_GAP_MS - super::SECOND_MS / 2 + u64::from(data.byte_length() / BYTES_PER_MS);
        live.next_checkpoint = now.mono.plus(gap_ms);
        live.sending = Some((data, requests));
    }

    pub(super) fn checkpoint_sent(&mut self, attempt: AttemptId, is_new: Option<bool>) {
        if let Some(live) = self.live.iter_mut().find(|it| it.update.attempt == attempt)
            && let Some((data, _)) = live.sending.take()
        {
            match is_new {
                Some(true) => (live.update.has_checkpoint, live.has_update) = (true, true),
                Some(false) => {}
                None => drop(live.checkpoint.get_or_insert(data)),
            }
        }
    }

    /// Starts fetching the checkpoint of `work`, which has exactly one shard.
    pub(super) fn resume(&mut self, work: Work) {
        let (shard, requests) = (work.shards[0], Requests::new());
        let (url, token) = self.checkpoint_address(work.job, shard.shard);
        let fetched = fetch_checkpoint(&url, &token, &requests.0.signal());
        self.emit_when(fetched, move |fetched| match fetched {
            Err(error) if account::is_over_limit(&error) => Event::AttemptOverLimit(shard.attempt),
            data => Event::CheckpointFetched {
                attempt: shard.attempt,
                data: data.and_then(JsValue::dyn_into).ok(),
            },
        });
        self.resuming = Some(Resuming {
            work,
            checkpoint: None,
            _requests: requests,
        });
    }

    pub(super) fn checkpoint_fetched(&mut self, attempt: AttemptId, data: Option<ArrayBuffer>) {
        if let Some(resuming) = self
            .resuming
            .as_mut()
            .filter(|it| it.work.shards[0].attempt == attempt)
        {
            resuming.checkpoint = Some(data);
        }
    }

    /// Takes the work that was waiting for its checkpoint, once that has arrived and the pool has capacity.
    pub(super) fn take_resumed(&mut self) -> Option<Work> {
        let Resuming {
            work, checkpoint, ..
        } = self.resuming.take_if(|it| {
            it.checkpoint.is_some() && self.pool.capacity_for(it.work.purpose(), 1).is_some()
        })?;
        self.restored.extend(
            checkpoint
                .flatten()
                .map(|data| (work.shards[0].attempt, data)),
        );
        Some(work)
    }

    /// Takes the checkpoint to send to an executor with these rows.
    pub(super) fn take_restored(&mut self, id: ExecutorId, rows: &[f64]) -> Option<ArrayBuffer> {
        let row = rows.first().filter(|_| !self.restored.is_empty())?;
        let (_, attempt, _) = self.pool.shard_of(id, *row as u64)?;
        let index = self.restored.iter().position(|(it, _)| *it == attempt)?;
        Some(self.restored.swap_remove(index).1)
    }

    /// Returns the checkpoint's URL and the session token.
    fn checkpoint_address(&self, job: JobId, shard: u64) -> (String, String) {
        let base = self.join_request.as_ref().map_or("", |it| &it.contents_url);
        let token = self.session.as_ref().map(|it| it.http_token());
        (
            format!("{base}checkpoints/{job}/{shard}"),
            token.unwrap_or_default(),
        )
    }

    fn emit_when(
        &self,
        promise: Promise,
        event: impl FnOnce(Result<JsValue, JsValue>) -> Event + 'static,
    ) {
        let emit = self.emit.clone();
        spawn_local(async move { emit(event(JsFuture::from(promise).await)) });
    }
}
