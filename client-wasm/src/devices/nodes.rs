//! The table of nodes, which is empty unless several servers can share the database.

use http_api::{IsoTime, NodeList, NodeRow};

use super::row::{Row, age, piece, plain, state};
use crate::format::grouped;

pub const HEADS: &[&str] = &["Server", "State", "Devices", "Slots", "Version", "Started"];

/// A node that is silent for longer has missed a heartbeat.
const SILENT_MS: u64 = 2_000;

/// Sorts by name, which survives a restart. The order of the response depends on the load balancer.
pub fn rows(list: &NodeList, now: IsoTime) -> Vec<Row> {
    let mut rows = Vec::from_iter(list.nodes.iter().map(|it| row(it, now)));
    rows.sort_unstable_by(|one, other| one.key.cmp(&other.key));
    rows
}

fn row(node: &NodeRow, now: IsoTime) -> Row {
    let word = match node.draining {
        _ if node.silent_ms > SILENT_MS => "silent",
        true => "draining",
        false => "active",
    };
    Row {
        key: padded_numbers(&format!("{} {} ", node.name, node.url)) + &node.id,
        cells: vec![
            vec![
                piece("span.mono", &node.name),
                piece("span.hint", &node.url),
            ],
            state(word, None),
            plain(grouped(node.workers)),
            plain(grouped(node.slots)),
            plain(node.version.clone()),
            plain(age(node.started_at, now)),
        ],
        ..Row::default()
    }
}

/// Pads each number with zeros, so that `node-2` sorts before `node-10`.
fn padded_numbers(text: &str) -> String {
    let parts = text.split_inclusive(|it: char| !it.is_ascii_digit());
    let padded = parts.map(|part| match part.len() {
        1 => part.to_owned(),
        _ => format!("{part:0>20}"),
    });
    padded.collect()
}
