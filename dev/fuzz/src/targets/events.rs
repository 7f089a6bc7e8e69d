//! Server-Sent Events, split into arbitrary chunks.

use http_api::sse::Parser;

use super::owned;
use crate::Target;

/// Input: one byte that gives the split position, then the stream.
pub(super) const TARGET: Target = Target {
    name: "events",
    run,
    seeds,
    worst_case,
    max_bytes: 4 * 1024,
};

fn run(input: &[u8]) {
    let Some((cut, stream)) = input.split_first() else {
        return;
    };
    let (one, other) = stream.split_at(usize::from(*cut).min(stream.len()));
    let mut parser = Parser::default();
    let mut messages = parser.push(one);
    messages.extend(parser.push(other));
    assert_eq!(messages, Parser::default().push(stream));
}

fn seeds() -> Vec<Vec<u8>> {
    owned([
        "\x05event: job\r\ndata: {\"a\":1}\r\n\r\n:\n\ndata: x\ndata:y\n\n",
        "\x02\u{feff}data\n\nid: 7\nretry: 5\nevent\ndata: \u{1f600}\r\r",
    ])
}

fn worst_case(bytes: usize) -> Vec<Vec<u8>> {
    owned([
        format!("\0{}\n\n", "data\n".repeat(bytes / 5)),
        "\r".repeat(bytes),
        "x".repeat(bytes),
        "data:\n\n".repeat(bytes / 7),
    ])
}
