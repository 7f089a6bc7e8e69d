//! The frame transport of a worker connection: a WebSocket or the HTTP fallback.

use axum::extract::ws::{Message, WebSocket};

use crate::gateway::frame_stream::FrameStream;
use crate::limits::ReadBudget;

#[expect(
    clippy::large_enum_variant,
    reason = "nearly all connections use the large variant, so boxing it would cost memory"
)]
#[derive(Debug)]
pub(super) enum Transport {
    Socket(WebSocket, ReadBudget),
    /// The HTTP fallback, for networks that block WebSockets.
    Frames(FrameStream),
}

impl Transport {
    /// Receives the next message. Returns `None` once the worker is gone.
    pub(super) async fn recv(&mut self) -> Option<Result<Message, axum::Error>> {
        match self {
            Self::Socket(socket, _) => socket.recv().await,
            Self::Frames(stream) => stream.recv().await.map(Ok),
        }
    }

    pub(super) async fn send(&mut self, message: Message) -> Result<(), axum::Error> {
        match self {
            Self::Socket(socket, _) => socket.send(message).await,
            Self::Frames(stream) => stream.send(message).await,
        }
    }

    /// Returns the meter of incoming bytes, which also sees parts of a frame.
    pub(super) fn reads(&self) -> ReadBudget {
        match self {
            Self::Socket(_, reads) | Self::Frames(FrameStream { reads, .. }) => reads.clone(),
        }
    }

    /// Returns the number of keep-alives between two pings of a dormant worker. On the HTTP fallback, each pong costs a
    /// request, and usually a new connection.
    pub(super) const fn dormant_keep_alives(&self) -> u8 {
        match self {
            Self::Socket(..) => 3,
            Self::Frames(_) => 45,
        }
    }

    /// Notes that the worker was admitted.
    pub(super) fn welcome(&self) {
        match self {
            Self::Socket(..) => {}
            Self::Frames(stream) => stream.welcome(),
        }
    }
}
