//! The task that tracks a job: by event stream, or by polling where there is none, then its result.
//!
//! The task ends when the job has, or when another job is opened. `state` interprets the updates.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use http_api::sse::{Message, Parser};
use http_api::{CHANGE_EVENT, Members, SNAPSHOT_EVENT};
use leptos::prelude::set_timeout_with_handle;
use shared::ids::JobId;

use crate::api::{self, Bytes, CallError, Caller};
use crate::backoff::Backoff;
use crate::browser;
use crate::state::{Awaited, Event, JobEvent, Key, Link, Outcome};
use crate::store::Store;
use crate::subscription::{Control, Subscription};

/// The polling interval when the event stream is unavailable.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The server sends a snapshot at once. If none arrives within this time, a proxy is buffering the stream.
const FIRST_SILENCE: Duration = Duration::from_secs(5);
/// A stream that is silent for longer counts as broken, since the server sends keep-alive comments.
const LONGEST_SILENCE: Duration = Duration::from_secs(45);

/// Starts following job `id`, and stops following the previous one.
pub(crate) fn follow(store: Store, id: JobId) {
    let Some(key) = store.key() else { return };
    let (subscription, control) = Subscription::new();
    let follower = Follower {
        store,
        key,
        id,
        control,
        backoff: Backoff::default(),
        has_stream: true,
        has_received: false,
    };
    leptos::task::spawn_local(follower.run());
    store.set_subscription(subscription);
}

struct Follower {
    store: Store,
    key: Key,
    id: JobId,
    control: Rc<Control>,
    backoff: Backoff,
    has_stream: bool,
    /// Whether a stream has ever delivered an event.
    has_received: bool,
}

impl Follower {
    async fn run(mut self) {
        while let Some(awaited) = self.awaited() {
            let tried = match awaited {
                Awaited::Changes if self.has_stream => self.stream().await,
                Awaited::Changes => self.poll().await,
                Awaited::Outcome => self.fetch_outcome().await,
            };
            if let Err(error) = tried
                && !self.recover_from(error).await
            {
                return;
            }
        }
    }

    fn awaited(&self) -> Option<Awaited> {
        if !self.control.is_wanted() {
            return None;
        }
        self.store.peek(|state| state.awaited(self.id))
    }

    /// Waits with backoff after a transient error. Returns `false` if the task should end instead.
    async fn recover_from(&mut self, error: CallError) -> bool {
        if !self.control.is_wanted() {
            return false;
        }
        match error {
            CallError::Unauthorized(_) => {
                self.store.discard_key(error.message());
                return false;
            }
            CallError::Rejected { status: 404, .. } => {
                let why = "This job was not found. It was deleted or has expired (RESULT_RETENTION_DAYS), or it belongs to another key.";
                self.emit(JobEvent::Lost(why.to_owned()));
                return false;
            }
            CallError::Rejected { status, text }
                if status < 500 && !matches!(status, 408 | 429) =>
            {
                self.emit(JobEvent::Lost(text));
                return false;
            }
            CallError::Rejected { .. } | CallError::Unreachable | CallError::InvalidResponse => {
                self.emit(JobEvent::Linked(Link::Broken));
                browser::sleep(self.backoff.delay(browser::random())).await;
            }
        }
        true
    }

    /// Reads the stream until it ends or breaks. Falls back to polling if a proxy seems to buffer it.
    async fn stream(&mut self) -> Result<(), CallError> {
        let begun = browser::now();
        let read = self.read_stream().await;
        let is_late = browser::now().since(begun) >= FIRST_SILENCE.as_millis() as u64;
        if matches!(read, Err(CallError::Unreachable)) && !self.has_received && is_late {
            self.has_stream = false;
            return Ok(());
        }
        read
    }

    async fn read_stream(&mut self) -> Result<(), CallError> {
        let caller = self.caller();
        let opening = api::job_stream(caller, self.id);
        let bytes = match self.within(FIRST_SILENCE, opening).await {
            Ok(bytes) => bytes,
            // A busy server is at its stream limit, but can be polled.
            Err(CallError::Rejected { .. } | CallError::InvalidResponse) => {
                self.has_stream = false;
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        let mut parser = Parser::default();
        while let Some(chunk) = self.next_chunk(&bytes).await? {
            for message in parser.push(&chunk) {
                self.handle_message(message)?;
            }
        }
        match self.awaited() {
            // The stream ended before the job did.
            Some(Awaited::Changes) => Err(CallError::Unreachable),
            Some(Awaited::Outcome) | None => Ok(()),
        }
    }

    fn handle_message(&mut self, message: Message) -> Result<(), CallError> {
        let into: fn(Members) -> JobEvent = match message.event.as_str() {
            SNAPSHOT_EVENT => JobEvent::Snapshot,
            CHANGE_EVENT => JobEvent::Changed,
            // A newer server may send other events.
            _ => return Ok(()),
        };
        let fields = serde_json::from_str(&message.data).map_err(|_| CallError::InvalidResponse)?;
        self.has_received = true;
        self.backoff.succeeded();
        self.emit(into(fields));
        self.emit(JobEvent::Linked(Link::Live));
        Ok(())
    }

    /// Polls once, then waits for the polling interval.
    async fn poll(&mut self) -> Result<(), CallError> {
        let fields = api::job(self.caller(), self.id).await?;
        self.backoff.succeeded();
        self.emit(JobEvent::Snapshot(fields));
        self.emit(JobEvent::Linked(Link::Polling));
        if self.awaited() == Some(Awaited::Changes) {
            browser::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn fetch_outcome(&mut self) -> Result<(), CallError> {
        let body = api::job_with_result(self.caller(), self.id).await?;
        let read = self.store.peek(|state| {
            let job = state.job.as_ref().filter(|job| job.id == self.id)?;
            Some(Outcome::read(job.state.as_ref()?, &body))
        });
        match read {
            Some(Ok(outcome)) => self.emit(JobEvent::Ended(Arc::new(outcome))),
            Some(Err(error)) => self.emit(JobEvent::Lost(format!("Done, but {error}."))),
            None => {}
        }
        Ok(())
    }

    fn caller(&self) -> Caller<'_> {
        Caller {
            key: &self.key,
            signal: self.control.begin_call(),
        }
    }

    /// Reads the next chunk, and fails if the stream is silent for too long.
    async fn next_chunk(&self, bytes: &Bytes) -> Result<Option<Vec<u8>>, CallError> {
        let silence = if self.has_received {
            LONGEST_SILENCE
        } else {
            FIRST_SILENCE
        };
        let chunk = self.within(silence, bytes.next()).await;
        chunk.map_err(|_| CallError::Unreachable)
    }

    /// Awaits a future of the current request, and aborts that request after `limit`.
    async fn within<T>(&self, limit: Duration, future: impl Future<Output = T>) -> T {
        let control = Rc::clone(&self.control);
        let watch = set_timeout_with_handle(move || control.end_call(), limit);
        let output = future.await;
        if let Ok(watch) = watch {
            watch.clear();
        }
        output
    }

    fn emit(&self, event: JobEvent) {
        self.store.apply(Event::Job {
            id: self.id,
            at: browser::now(),
            event,
        });
    }
}
