//! Change feed events: a full snapshot for new subscribers, and only the changes for the others.

use axum::body::Bytes;
use http_api::{CHANGE_EVENT, Members, SNAPSHOT_EVENT};
use serde::Serialize;

/// The result of one poll.
#[derive(Debug)]
pub(crate) struct Snapshot {
    body: Payload,
    /// No update follows this snapshot.
    pub(crate) is_final: bool,
}

#[derive(Debug)]
enum Payload {
    /// Sent in full each time.
    Whole(String),
    /// Sent in full once, and then only the fields that changed.
    Members(Members),
}

impl Snapshot {
    /// Creates a snapshot that is always sent whole.
    pub(crate) fn whole(body: &impl Serialize, is_final: bool) -> Self {
        let text = serde_json::to_string(body).expect("API types serialise to JSON");
        Self {
            body: Payload::Whole(text),
            is_final,
        }
    }

    /// Creates a snapshot of an object, of which later updates send only the changed fields.
    pub(crate) fn by_field(body: &impl Serialize, is_final: bool) -> Self {
        Self {
            body: Payload::Members(Members::of(body)),
            is_final,
        }
    }

    /// Returns the serialised size of a snapshot that is sent whole, and otherwise 0.
    pub(crate) const fn bytes(&self) -> usize {
        match &self.body {
            Payload::Whole(text) => text.len(),
            Payload::Members(_) => 0,
        }
    }
}

/// One update, serialised once for all subscribers.
#[derive(Debug)]
pub(crate) struct Update {
    /// Sequence number within the feed.
    number: u64,
    snapshot: Bytes,
    /// The event for subscribers that have the previous update; `None` if they get the full snapshot.
    change: Option<Bytes>,
    members: Option<Members>,
}

impl Update {
    pub(crate) fn first(seen: Snapshot) -> Self {
        Self::new(0, None, seen)
    }

    /// Returns the following update, or `None` if nothing changed.
    pub(crate) fn next(&self, seen: Snapshot) -> Option<Self> {
        let change = match (&self.members, &seen.body) {
            (Some(before), Payload::Members(members)) => {
                Some(event(CHANGE_EVENT, &to_json(&members.since(before)?)))
            }
            (None, _) | (_, Payload::Whole(_)) => None,
        };
        Some(Self::new(self.number + 1, change, seen))
    }

    fn new(number: u64, change: Option<Bytes>, seen: Snapshot) -> Self {
        let (text, members) = match seen.body {
            Payload::Whole(text) => (text, None),
            Payload::Members(members) => (to_json(&members), Some(members)),
        };
        Self {
            number,
            snapshot: event(SNAPSHOT_EVENT, &text),
            change,
            members,
        }
    }

    /// Returns the event for a subscriber that last received `before`, or `None` if it is up to date.
    pub(crate) fn since(&self, before: Option<&Self>) -> Option<Bytes> {
        let known = before.and_then(|before| Some((before, before.members.as_ref()?)));
        let (Some((before, known)), Some(members)) = (known, &self.members) else {
            return Some(self.snapshot.clone());
        };
        match &self.change {
            Some(change) if before.number + 1 == self.number => Some(change.clone()),
            // A slow subscriber skipped updates, and needs a diff of its own.
            _ => Some(event(CHANGE_EVENT, &to_json(&members.since(known)?))),
        }
    }
}

fn to_json(members: &Members) -> String {
    serde_json::to_string(members).expect("the fields are valid JSON")
}

/// Encodes an event. Line breaks would end its data, and JSON has them only between tokens, so they become spaces.
fn event(name: &str, json: &str) -> Bytes {
    let json = json.replace(['\n', '\r'], " ");
    format!("event: {name}\ndata: {json}\n\n").into()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn seen(body: Value) -> Snapshot {
        Snapshot::by_field(&body, false)
    }

    fn text(event: Option<Bytes>) -> String {
        String::from_utf8(event.unwrap().to_vec()).unwrap()
    }

    #[test]
    fn lagging_subscriber_gets_all_changed_fields() {
        let first = Update::first(seen(json!({"a": 1, "b": 1})));
        let second = first.next(seen(json!({"a": 2, "b": 1}))).unwrap();
        let third = second.next(seen(json!({"a": 2, "b": 3}))).unwrap();
        let whole = "event: snapshot\ndata: {\"a\":2,\"b\":3}\n\n";
        assert_eq!(text(third.since(None)), whole);
        let change = "event: change\ndata: {\"b\":3}\n\n";
        assert_eq!(text(third.since(Some(&second))), change);
        let changes = "event: change\ndata: {\"a\":2,\"b\":3}\n\n";
        assert_eq!(text(third.since(Some(&first))), changes);
    }

    #[test]
    fn unchanged_snapshot_sends_no_event() {
        let first = Update::first(seen(json!({"a": 1})));
        assert!(first.next(seen(json!({"a": 1}))).is_none());
        let second = first.next(seen(json!({"a": 2}))).unwrap();
        let third = second.next(seen(json!({"a": 1}))).unwrap();
        assert!(third.since(Some(&first)).is_none(), "it has changed back");
    }

    #[test]
    fn whole_snapshots_are_resent_on_one_line() {
        let first = Update::first(Snapshot::whole(&json!([1]), false));
        let second = first.next(Snapshot::whole(&json!([1]), false)).unwrap();
        let expected = "event: snapshot\ndata: [1]\n\n";
        assert_eq!(text(second.since(Some(&first))), expected);
        assert_eq!(event("x", "{\r\n}"), "event: x\ndata: {  }\n\n");
    }
}
