//! A table row as plain data, which can be compared with the one on the screen.

use http_api::IsoTime;
use shared::caption::{DeviceName, KeyName};
use shared::ids::{JobId, WorkerId};

use crate::format;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Row {
    /// Identifies the row within its table. In a row with actions, it is their worker's id.
    pub key: String,
    /// The device's name, which may be empty.
    pub name: String,
    pub cells: Vec<Vec<Piece>>,
    /// The actions that an admin may take.
    pub actions: Vec<Action>,
}

impl Row {
    /// Returns the device's name, or else its id.
    pub fn title(&self) -> &str {
        if self.name.is_empty() {
            &self.key
        } else {
            &self.name
        }
    }
}

/// An element in a cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Piece {
    /// The tag and classes, as in `span.hint`.
    pub selector: &'static str,
    pub text: String,
    /// The job that it links to.
    pub job: Option<JobId>,
}

/// An admin action on a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Drain,
    Disconnect,
    Ban,
    Unban,
    Rename,
    Pause,
    Resume,
}

impl Action {
    pub(super) const fn toggle_pause(is_paused: bool) -> Self {
        if is_paused { Self::Resume } else { Self::Pause }
    }

    pub const fn label(self) -> &'static str {
        match self {
            Self::Drain => "Drain",
            Self::Disconnect => "Disconnect",
            Self::Ban => "Ban",
            Self::Unban => "Unban",
            Self::Rename => "Rename",
            Self::Pause => "Pause",
            Self::Resume => "Resume",
        }
    }
}

pub(super) fn piece(selector: &'static str, text: impl Into<String>) -> Piece {
    Piece {
        selector,
        text: text.into(),
        job: None,
    }
}

pub(super) fn plain(text: String) -> Vec<Piece> {
    vec![piece("span", text)]
}

pub(super) fn or_dash(text: Option<String>) -> Vec<Piece> {
    plain(text.unwrap_or_else(|| "–".into()))
}

/// Returns a line of small print with the known facts.
pub(super) fn hint(facts: &[Option<String>]) -> Piece {
    let known: Vec<&str> = facts.iter().filter_map(Option::as_deref).collect();
    piece("span.hint.wraps", known.join(" · "))
}

/// Like [`hint`], for facts that only an expanded row shows.
pub(super) fn more(facts: &[Option<String>]) -> Piece {
    Piece {
        selector: "span.hint.wraps.more",
        ..hint(facts)
    }
}

pub(super) fn state(word: &str, detail: Option<String>) -> Vec<Piece> {
    let dot = match word {
        "busy" | "active" => "span.dot.on",
        "idle" => "span.dot",
        "paused" => "span.dot.off.paused",
        _ => "span.dot.off",
    };
    vec![piece(dot, ""), piece("span", word), hint(&[detail])]
}

/// Starts the row of a device. Its first cell has the name, the id and `details`.
pub(super) fn device_row(worker: &WorkerId, name: Option<&DeviceName>, details: Vec<Piece>) -> Row {
    let name = name.map_or("", DeviceName::as_str);
    let id = if name.is_empty() {
        "span.mono"
    } else {
        "span.mono.more"
    };
    let mut first = vec![piece("bdi.device-name", name), piece(id, worker.as_str())];
    first.extend(details);
    Row {
        key: worker.to_string(),
        name: name.into(),
        cells: vec![first],
        actions: Vec::new(),
    }
}

pub(super) fn by_admin(key: Option<&KeyName>) -> String {
    format!("by {}", key.map_or("the operator", KeyName::as_str))
}

/// `now` is the server's time, since this device's clock may be a day off.
pub(super) fn age(time: IsoTime, now: IsoTime) -> String {
    format::ago(now.0.since(time.0))
}
