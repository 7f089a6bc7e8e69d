//! The server-sent event stream of a job's state.

use std::collections::VecDeque;
use std::io::Read;
use std::marker::PhantomData;

use http_api::sse::{Message, Parser};
use http_api::{CHANGE_EVENT, Members, SNAPSHOT_EVENT};
use serde::de::DeserializeOwned;

/// An iterator over a job's states, without its result: a snapshot first, then one per change. Ends when the job ends
/// or the stream breaks.
pub(crate) struct Changes<T, R> {
    stream: R,
    parser: Parser,
    messages: VecDeque<Message>,
    fields: Members,
    states: PhantomData<T>,
}

impl<T, R> Changes<T, R> {
    pub(crate) fn new(stream: R) -> Self {
        Self {
            stream,
            parser: Parser::default(),
            messages: VecDeque::new(),
            fields: Members::default(),
            states: PhantomData,
        }
    }
}

impl<T: DeserializeOwned, R: Read> Changes<T, R> {
    /// Applies an event, and returns the new state; `None` for other event types.
    fn state_after(&mut self, message: &Message) -> Option<T> {
        let fields = serde_json::from_str(&message.data).ok()?;
        match message.event.as_str() {
            SNAPSHOT_EVENT => self.fields = fields,
            CHANGE_EVENT => self.fields.apply(fields),
            _ => return None,
        }
        self.fields.read().ok()
    }
}

impl<T: DeserializeOwned, R: Read> Iterator for Changes<T, R> {
    type Item = T;

    fn next(&mut self) -> Option<T> {
        let mut chunk = [0; 4096];
        loop {
            while let Some(message) = self.messages.pop_front() {
                if let Some(state) = self.state_after(&message) {
                    return Some(state);
                }
            }
            let read = self.stream.read(&mut chunk).ok().filter(|read| *read > 0)?;
            self.messages.extend(self.parser.push(&chunk[..read]));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn change_event_is_merged_into_the_snapshot() {
        let stream = "event: snapshot\ndata: {\"status\":\"running\",\"error\":null}\n\n: alive\n\n\
                      event: other\ndata: {\"status\":\"odd\"}\n\n\
                      event: change\ndata: {\"status\":\"done\"}\n\nevent: change\ndata: {";
        let states: Vec<Value> = Changes::new(stream.as_bytes()).collect();
        assert_eq!(
            states,
            [
                json!({"status": "running", "error": null}),
                json!({"status": "done", "error": null}),
            ]
        );
    }
}
