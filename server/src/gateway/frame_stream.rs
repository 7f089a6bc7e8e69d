//! Open streams of the HTTP fallback transport. Its handlers and its format are in `frames`.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::ws::Message;
use futures_util::{StreamExt, stream};
use shared::wire::{self, ToWorker};
use store::random;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout;

use crate::limits::ReadBudget;

/// Size of a frame's length prefix.
pub(super) const LENGTH_BYTES: usize = 4;
/// Queue length in frames, in each direction.
const WAITING: usize = 2;
/// Maximum concurrent streams. The fallback is meant for the few workers behind filters.
pub(super) const MAX_OPEN: usize = 1024;

/// Safari can withhold a chunk that arrives while the page is busy, until the next one comes. So a burst of frames is
/// followed by a ping after each of these pauses. The second is for a page that was still busy at the first.
const PAUSES_BEFORE_PINGS: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(2)];
/// No pings follow this frame, because their pongs would cost a dormant worker far more than it does.
static KEEP_ALIVE: LazyLock<Bytes> = LazyLock::new(|| framed(&wire::encode(&ToWorker::KEEP_ALIVE)));

/// The open streams, by name.
#[derive(Debug, Clone, Default)]
pub(super) struct Streams(Arc<Mutex<HashMap<String, Peer>>>);

/// The destination of a worker's incoming frames.
#[derive(Debug, Clone)]
pub(super) struct Peer {
    pub(super) frames: mpsc::Sender<Message>,
    pub(super) is_welcome: Arc<AtomicBool>,
    pub(super) reads: ReadBudget,
    /// A single permit, held by the request that is delivering frames.
    pub(super) sender_lock: Arc<Semaphore>,
}

/// Keeps a stream registered while its response is open.
struct Name {
    text: String,
    streams: Streams,
}

impl Drop for Name {
    fn drop(&mut self) {
        self.streams.lock().remove(&self.text);
    }
}

/// The server's end of a stream.
#[derive(Debug)]
pub(super) struct FrameStream {
    incoming: mpsc::Receiver<Message>,
    /// `None` after the stream was closed.
    outgoing: Option<mpsc::Sender<Bytes>>,
    is_welcome: Arc<AtomicBool>,
    pub(super) reads: ReadBudget,
}

impl Streams {
    pub(super) fn lock(&self) -> MutexGuard<'_, HashMap<String, Peer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens a stream and returns it with its response body; `None` if too many are open.
    pub(super) fn open(&self) -> Option<(FrameStream, Body)> {
        let (frames, incoming) = mpsc::channel(WAITING);
        let (outgoing, sent) = mpsc::channel::<Bytes>(WAITING);
        // Lower case, because request paths are normalised to lower case.
        let text = format!("{:032x}", u128::from_le_bytes(random::bytes()));
        let is_welcome = Arc::new(AtomicBool::new(false));
        let reads = ReadBudget::default();
        let peer = Peer {
            reads: reads.clone(),
            frames,
            is_welcome: Arc::clone(&is_welcome),
            sender_lock: Arc::new(Semaphore::new(1)),
        };
        let mut open = self.lock();
        if open.len() >= MAX_OPEN {
            return None;
        }
        open.insert(text.clone(), peer);
        drop(open);
        let first = framed(text.as_bytes());
        let streams = self.clone();
        let state = (sent, Name { text, streams }, 0);
        let rest = stream::unfold(state, async |(mut sent, name, pings): (_, _, usize)| {
            let frame = match PAUSES_BEFORE_PINGS.get(pings) {
                Some(pause) => timeout(*pause, sent.recv()).await,
                None => Ok(sent.recv().await),
            };
            let (frame, pings) = match frame {
                Ok(Some(ping)) if ping.len() == LENGTH_BYTES || ping == *KEEP_ALIVE => {
                    (ping, pings)
                }
                Ok(frame) => (frame?, 0),
                Err(_) => (framed(&[]), pings + 1),
            };
            Some((frame, (sent, name, pings)))
        });
        let frames = stream::once(async { first }).chain(rest);
        let stream = FrameStream {
            incoming,
            outgoing: Some(outgoing),
            is_welcome,
            reads,
        };
        Some((stream, Body::from_stream(frames.map(Ok::<_, axum::Error>))))
    }

    pub(super) fn find(&self, name: &str) -> Option<Peer> {
        self.lock().get(name).cloned()
    }
}

impl FrameStream {
    /// Receives the next frame. Returns `None` once the worker is gone.
    pub(super) async fn recv(&mut self) -> Option<Message> {
        self.incoming.recv().await
    }

    /// Sends a frame. Fails once the worker is gone.
    pub(super) async fn send(&mut self, message: Message) -> Result<(), axum::Error> {
        let frame = match message {
            Message::Binary(frame) | Message::Ping(frame) => framed(&frame),
            Message::Text(_) | Message::Pong(_) => return Ok(()),
            Message::Close(_) => {
                self.outgoing = None;
                self.incoming.close();
                return Ok(());
            }
        };
        let gone = || axum::Error::new("the worker is gone");
        let outgoing = self.outgoing.as_ref().ok_or_else(gone)?;
        outgoing.send(frame).await.map_err(|_| gone())
    }

    /// Lifts the frame size limit that applies before admission.
    pub(super) fn welcome(&self) {
        self.is_welcome.store(true, Ordering::Relaxed);
    }
}

pub(super) fn framed(frame: &[u8]) -> Bytes {
    let length = u32::try_from(frame.len()).expect("frames are bounded");
    [&length.to_le_bytes(), frame].concat().into()
}
