//! Transports for the DevTools protocol.
//!
//! Pipes are used where possible, because any local user could connect to a port and control the browser.

use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::net::TcpStream;
use std::process::{ChildStdin, ChildStdout};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

use tungstenite::http::Uri;
use tungstenite::{Message, WebSocket};

/// The longest blocking read, so that callers can check for Ctrl-C and their deadline.
pub(super) const READ_TIMEOUT: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub(super) enum Transport {
    /// Each message ends with a zero byte.
    Pipes(ChildStdin, Receiver<Vec<u8>>),
    Socket(Box<WebSocket<TcpStream>>),
}

impl Transport {
    pub(super) fn pipes((input, output): (ChildStdin, ChildStdout)) -> Self {
        let (sender, messages) = mpsc::channel();
        std::thread::spawn(move || {
            let mut all = BufReader::new(output).split(0).map_while(Result::ok);
            all.try_for_each(|message| sender.send(message))
        });
        Self::Pipes(input, messages)
    }

    /// Connects to the address that the program printed.
    pub(super) fn socket(url: &str) -> io::Result<Self> {
        let uri: Uri = url.parse().map_err(io::Error::other)?;
        let authority = uri.authority().map_or("", |authority| authority.as_str());
        let stream = TcpStream::connect(authority)?;
        let (socket, _) = tungstenite::client(uri, stream).map_err(io::Error::other)?;
        socket.get_ref().set_read_timeout(Some(READ_TIMEOUT))?;
        Ok(Self::Socket(Box::new(socket)))
    }

    pub(super) fn send(&mut self, message: String) -> io::Result<()> {
        match self {
            Self::Pipes(input, _) => input.write_all((message + "\0").as_bytes()),
            Self::Socket(socket) => socket
                .send(Message::text(message))
                .map_err(io::Error::other),
        }
    }

    /// Returns the next message; `None` if none arrives within [`READ_TIMEOUT`].
    pub(super) fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        use ErrorKind::{Interrupted, TimedOut, WouldBlock};
        match self {
            Self::Pipes(_, messages) => match messages.recv_timeout(READ_TIMEOUT) {
                Ok(message) => Ok(Some(message)),
                Err(RecvTimeoutError::Timeout) => Ok(None),
                Err(RecvTimeoutError::Disconnected) => Err(io::Error::other("it has ended")),
            },
            Self::Socket(socket) => match socket.read() {
                Ok(message) => Ok(Some(message.into_data().into())),
                Err(tungstenite::Error::Io(error))
                    if matches!(error.kind(), WouldBlock | TimedOut | Interrupted) =>
                {
                    Ok(None)
                }
                Err(error) => Err(io::Error::other(error)),
            },
        }
    }
}
