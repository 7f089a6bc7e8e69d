//! HTTP fallback transport for networks that block WebSockets. Frames to a worker stream in an open response body, and
//! its own frames arrive in request bodies.
//!
//! Each frame has a four-byte little-endian length prefix. An empty frame is a ping or a pong. The first frame of the
//! response is the stream name to which the worker posts its frames, one request at a time.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::body::{Body, Bytes};
use axum::extract::rejection::PathRejection;
use axum::extract::ws::Message;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use shared::wire::SUBPROTOCOL;

use super::frame_stream::LENGTH_BYTES;
use super::{Gateway, check_origin, connection, socket_permit_for};
use crate::gateway::transport::Transport;
use crate::http::problem::ApiError;
use crate::limits::ReadBudget;
use crate::net::proxy::Caller;
use crate::net::user_agent::claimed_browser;

/// The header that names the worker's protocol, like the subprotocol of a WebSocket handshake.
const PROTOCOL: &str = "x-worker-protocol";
/// Maximum frame size before the worker is admitted.
const MAX_FIRST_BYTES: usize = 32 * 1024;

/// `POST <BASE_PATH>/frames`: opens a stream.
pub(crate) async fn open(
    State(gateway): State<Arc<Gateway>>,
    caller: Caller,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    check_origin(&gateway, caller, &headers)?;
    // Requiring a custom header keeps out cross-origin pages, which browsers do not let send it.
    if headers.get(PROTOCOL).is_none_or(|it| it != SUBPROTOCOL) {
        return Err(ApiError::NotAWorkerSocket);
    }
    let socket_permit = socket_permit_for(&gateway, caller, ReadBudget::default()).await?;
    let opened = gateway.streams.open();
    let (stream, body) = opened.ok_or(ApiError::TooManySockets)?;
    let tasks = gateway.tasks.clone();
    tasks.spawn(connection::serve(
        gateway,
        Transport::Frames(stream),
        caller,
        claimed_browser(&headers),
        socket_permit,
    ));
    let headers = [
        (header::CONTENT_TYPE.as_str(), "application/octet-stream"),
        // Proxies must neither buffer nor transform the stream.
        (header::CACHE_CONTROL.as_str(), "no-store, no-transform"),
        ("x-accel-buffering", "no"),
    ];
    Ok((headers, body).into_response())
}

/// `POST <BASE_PATH>/frames/<name>`: receives a worker's frames. After an error the worker must open a new stream,
/// because it is unknown which frames arrived.
pub(crate) async fn receive(
    State(gateway): State<Arc<Gateway>>,
    name: Result<Path<String>, PathRejection>,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let peer = name.ok().and_then(|Path(name)| gateway.streams.find(&name));
    let peer = peer.ok_or(ApiError::NotFound)?;
    let _permit = peer.sender_lock.try_acquire().map_err(|_| {
        ApiError::Conflict(
            "Another request is already sending frames on this stream; send one request at a time.",
        )
    })?;
    // The request has no timeout of its own. It ends with its stream, which has hello and ping timeouts.
    let ended = pin!(peer.frames.closed());
    let mut body = body.into_data_stream().take_until(ended);
    let mut rest = Vec::new();
    while let Some(bytes) = body.next().await {
        let bytes = bytes.map_err(|_| ApiError::BodyTooSlow)?;
        peer.reads.took(bytes.len());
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
        false => Err(ApiError::BadRequest("The last frame is truncated.".into())),
    }
}

/// Removes and returns the first frame, if it is complete.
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
    use crate::gateway::frame_stream::{MAX_OPEN, Streams, framed};

    #[test]
    fn frames_are_reassembled_and_oversized_ones_rejected() {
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

    #[tokio::test(start_paused = true)]
    async fn burst_is_followed_by_two_pings_that_release_a_withheld_chunk() {
        let (mut stream, body) = Streams::default().open().unwrap();
        let mut chunks = body.into_data_stream().skip(1);
        for _ in 0..2 {
            stream.send(Message::Binary("work".into())).await.unwrap();
            let mut burst = Vec::new();
            let quiet = std::time::Duration::from_secs(3);
            while let Ok(chunk) = tokio::time::timeout(quiet, chunks.next()).await {
                burst.push(chunk.unwrap().unwrap());
            }
            assert_eq!(burst, [framed(b"work"), framed(b""), framed(b"")]);
        }
    }

    #[tokio::test]
    async fn streams_are_limited_and_close_with_their_response() {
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
