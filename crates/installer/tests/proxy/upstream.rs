//! Mock upstream server: echoes what it receives, and uses every feature that a proxy could break.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex};
use std::thread;

/// A server that listens until the test ends.
pub(crate) struct Upstream {
    /// Lets the next event of a stream go.
    pub(crate) next_event: Sender<()>,
}

impl Upstream {
    pub(crate) fn start(address: &str) -> Self {
        let listener = TcpListener::bind(address).unwrap();
        let (next_event, events) = mpsc::channel();
        let events = Arc::new(Mutex::new(events));
        thread::spawn(move || {
            for stream in listener.incoming() {
                let events = Arc::clone(&events);
                // A client that goes away is none of the server's faults.
                thread::spawn(move || serve(stream.unwrap(), &events).ok());
            }
        });
        Self { next_event }
    }
}

fn serve(mut stream: TcpStream, events: &Mutex<Receiver<()>>) -> std::io::Result<()> {
    let mut reader = BufReader::new(stream.try_clone()?);
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if reader.read_line(&mut head)? == 0 {
                return Ok(());
            }
        }
        let path = head.split(' ').nth(1).unwrap_or_default().to_owned();
        if path.ends_with("/socket") {
            let accepted = "HTTP/1.1 101 Switching Protocols\r\nupgrade: websocket\r\nconnection: upgrade\r\n\r\n";
            stream.write_all(accepted.as_bytes())?;
            return std::io::copy(&mut reader, &mut stream).map(|_| ());
        }
        if path.ends_with("/events") {
            let begin =
                "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\nconnection: close\r\n\r\n";
            stream.write_all(begin.as_bytes())?;
            loop {
                stream.write_all(b"data: event\n\n")?;
                if events.lock().unwrap().recv().is_err() {
                    return Ok(());
                }
            }
        }
        let length = head.to_ascii_lowercase();
        let length = length
            .lines()
            .find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
        reader.read_exact(&mut body)?;
        let status = if path.ends_with("/busy") {
            "503 Busy"
        } else {
            "200 OK"
        };
        let echo = format!("{head}{} bytes", body.len());
        write!(
            stream,
            "HTTP/1.1 {status}\r\ncontent-type: text/plain\r\ncontent-security-policy: ours\r\n\
             content-length: {}\r\n\r\n{echo}",
            echo.len()
        )?;
    }
}
