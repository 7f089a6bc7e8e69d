//! The second way in, where a filter lets no WebSocket through: frames to a worker are the body of an answer that stays
//! open, its own are bodies of requests.
//!
//! Each frame has its length in front, as four bytes, the lowest first. One without bytes is a ping, or its answer. The
//! first frame of an answer is the name under which the worker's come. They must come one request after the other.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::body::{Body, Bytes};
use axum::extract::rejection::PathRejection;
use axum::extract::ws::Message;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use shared::wire::SUBPROTOCOL;
use tokio::sync::{Semaphore, mpsc};

use super::line::Line;
use super::{Gateway, check_origin, connection, seat_for};
use crate::address::AddressBlock;
use crate::limits::Intake;
use crate::problem::ApiError;
use crate::proxy::Caller;
use crate::random;

/// The header that says which protocol the worker speaks, as the handshake of a WebSocket does.
const PROTOCOL: &str = "x-worker-protocol";
/// In front of a frame.
const LENGTH_BYTES: usize = 4;
/// Frames of a worker that wait to be read, and those that wait to be sent to it.
const WAITING: usize = 2;
/// What a frame may have before the worker was let in.
const MAX_FIRST_BYTES: usize = 32 * 1024;
/// Workers that may come this way at the same time. It is meant for the few behind filters.
const MAX_OPEN: usize = 1024;

/// Those that are open, by name.
#[derive(Debug, Clone, Default)]
pub(super) struct Streams(Arc<Mutex<HashMap<String, Peer>>>);

/// Where the frames of a worker go.
#[derive(Debug, Clone)]
struct Peer {
    frames: mpsc::Sender<Message>,
    is_welcome: Arc<AtomicBool>,
    /// Had by the one request that brings some.
    turn: Arc<Semaphore>,
}

/// Keeps a stream open for as long as its answer is.
struct Name {
    text: String,
    streams: Streams,
}

impl Drop for Name {
    fn drop(&mut self) {
        self.streams.lock().remove(&self.text);
    }
}

/// The server's end of one.
#[derive(Debug)]
pub(super) struct FrameStream {
    incoming: mpsc::Receiver<Message>,
    /// `None` once it was closed.
    outgoing: Option<mpsc::Sender<Bytes>>,
    is_welcome: Arc<AtomicBool>,
}

impl Streams {
    fn lock(&self) -> MutexGuard<'_, HashMap<String, Peer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A new one, and the body of its answer; `None` where there are too many.
    fn open(&self) -> Option<(FrameStream, Body)> {
        let (frames, incoming) = mpsc::channel(WAITING);
        let (outgoing, sent) = mpsc::channel(WAITING);
        // In small letters, as paths are read.
        let text = format!("{:032x}", u128::from_le_bytes(random::bytes()));
        let is_welcome = Arc::new(AtomicBool::new(false));
        let peer = Peer {
            frames,
            is_welcome: Arc::clone(&is_welcome),
            turn: Arc::new(Semaphore::new(1)),
        };
        let mut open = self.lock();
        if open.len() >= MAX_OPEN {
            return None;
        }
        open.insert(text.clone(), peer);
        drop(open);
        let first = framed(text.as_bytes());
        let streams = self.clone();
        let rest = stream::unfold((sent, Name { text, streams }), async |(mut sent, name)| {
            let frame = sent.recv().await?;
            Some((frame, (sent, name)))
        });
        let frames = stream::once(async { first }).chain(rest);
        let stream = FrameStream {
            incoming,
            outgoing: Some(outgoing),
            is_welcome,
        };
        Some((stream, Body::from_stream(frames.map(Ok::<_, axum::Error>))))
    }

    fn find(&self, name: &str) -> Option<Peer> {
        self.lock().get(name).cloned()
    }
}

impl FrameStream {
    /// The next frame; `None` once the worker is gone.
    pub(super) async fn recv(&mut self) -> Option<Message> {
        self.incoming.recv().await
    }

    /// Fails once the worker is gone.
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

    /// The worker was let in, and may send as much as others.
    pub(super) fn welcome(&self) {
        self.is_welcome.store(true, Ordering::Relaxed);
    }
}

fn framed(frame: &[u8]) -> Bytes {
    let length = u32::try_from(frame.len()).expect("frames are bounded");
    [&length.to_le_bytes(), frame].concat().into()
}

/// `POST <BASE_PATH>/frames`: opens a stream.
pub(crate) async fn open(
    State(gateway): State<Arc<Gateway>>,
    caller: Caller,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    check_origin(&gateway, caller, &headers)?;
    // Browsers let no foreign page send it.
    if headers.get(PROTOCOL).is_none_or(|it| it != SUBPROTOCOL) {
        return Err(ApiError::NotAWorkerSocket);
    }
    let seat = seat_for(&gateway, caller, Intake::default()).await?;
    let opened = gateway.streams.open();
    let (stream, body) = opened.ok_or(ApiError::TooManySockets)?;
    let network = AddressBlock::of(caller.address).network();
    let tasks = gateway.tasks.clone();
    tasks.spawn(connection::serve(
        gateway,
        Line::Frames(stream),
        network,
        seat,
    ));
    let headers = [
        (header::CONTENT_TYPE.as_str(), "application/octet-stream"),
        // No proxy may wait for more, or make something else of it.
        (header::CACHE_CONTROL.as_str(), "no-store, no-transform"),
        ("x-accel-buffering", "no"),
    ];
    Ok((headers, body).into_response())
}

/// `POST <BASE_PATH>/frames/<name>`: frames of a worker. Whoever is refused has to open another stream, as it is unknown
/// what arrived.
pub(crate) async fn receive(
    State(gateway): State<Arc<Gateway>>,
    name: Result<Path<String>, PathRejection>,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let peer = name.ok().and_then(|Path(name)| gateway.streams.find(&name));
    let peer = peer.ok_or(ApiError::NotFound)?;
    let _turn = peer.turn.try_acquire().map_err(|_| {
        ApiError::Conflict(
            "Frames of this stream are being received; send one request after the other.",
        )
    })?;
    // It has as much time as its stream, which ends without a hello or without answers to its pings.
    let ended = pin!(peer.frames.closed());
    let mut body = body.into_data_stream().take_until(ended);
    let mut rest = Vec::new();
    while let Some(bytes) = body.next().await {
        let bytes = bytes.map_err(|_| ApiError::BodyTooSlow)?;
        rest.extend_from_slice(&bytes);
        let max = match peer.is_welcome.load(Ordering::Relaxed) {
            true => gateway.settings.limits.max_frame_bytes as usize,
            false => MAX_FIRST_BYTES,
        };
        while let Some(frame) = take_frame(&mut rest, max)? {
            let message = match frame.is_empty() {
                true => Message::Pong(frame),
                false => Message::Binary(frame),
            };
            let taken = peer.frames.send(message).await;
            taken.map_err(|_| ApiError::NotFound)?;
        }
    }
    if body.take_result().is_some() {
        return Err(ApiError::NotFound);
    }
    match rest.is_empty() {
        true => Ok(StatusCode::NO_CONTENT),
        false => Err(ApiError::BadRequest("The last frame is cut off.".into())),
    }
}

/// The first frame, if all of it is there.
fn take_frame(bytes: &mut Vec<u8>, max: usize) -> Result<Option<Bytes>, ApiError> {
    let Some((length, rest)) = bytes.split_first_chunk::<LENGTH_BYTES>() else {
        return Ok(None);
    };
    let length = u32::from_le_bytes(*length) as usize;
    if length > max {
        return Err(ApiError::BodyTooLarge { max });
    }
    let Some(frame) = rest.get(..length).map(Bytes::copy_from_slice) else {
        return Ok(None);
    };
    bytes.drain(..LENGTH_BYTES + length);
    Ok(Some(frame))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_taken_once_they_are_whole_and_none_that_is_too_long() {
        let sent = [framed(b"ab"), framed(b""), framed(b"c")].concat();
        let mut bytes = Vec::new();
        let mut taken = Vec::new();
        for byte in sent {
            bytes.push(byte);
            taken.extend(take_frame(&mut bytes, 2).unwrap());
        }
        assert_eq!(taken, [&b"ab"[..], b"", b"c"]);
        assert!(bytes.is_empty());
        let mut long = framed(b"abc").to_vec();
        let refused = take_frame(&mut long, 2);
        assert_eq!(refused, Err(ApiError::BodyTooLarge { max: 2 }));
    }

    #[tokio::test]
    async fn a_stream_is_known_as_long_as_its_answer_is_read_and_so_many_are() {
        let streams = Streams::default();
        let opened: Vec<_> = (0..MAX_OPEN).map(|_| streams.open().unwrap()).collect();
        assert!(streams.open().is_none());
        let name = streams.lock().keys().next().cloned().unwrap();
        assert!(streams.find(&name).is_some());
        for (mut stream, body) in opened {
            drop(body);
            assert!(stream.recv().await.is_none());
            assert!(stream.send(Message::Binary("x".into())).await.is_err());
        }
        assert!(streams.find(&name).is_none());
        assert!(streams.open().is_some());
    }
}
