//! Lists of what a server has: a line each, or its answer as JSON.

use clap::Command;
use serde_json::Value;

use crate::entry::{flag, with_server};
use crate::output;
use crate::typed::Typed;

/// A command that lists something.
pub(crate) fn command(name: &'static str, about: &'static str) -> Command {
    let json = flag("json", "Print the server's answer as JSON");
    with_server(Command::new(name).about(about).arg(json))
}

/// Prints the rows that stand at `place` of an answer.
pub(crate) fn show(
    args: &Typed,
    answer: &Value,
    place: &str,
    columns: impl Fn(&Value) -> Vec<String>,
) {
    if args.is_set("json") {
        output::json(answer);
        return;
    }
    let rows = answer.pointer(place).and_then(Value::as_array);
    let rows = rows.map_or(&[][..], Vec::as_slice);
    if rows.is_empty() {
        output::out(&format!("No {}.", args.command));
    }
    let rows: Vec<_> = rows.iter().map(columns).collect();
    aligned(&rows)
        .iter()
        .for_each(|line| output::out(&output::one_line(line)));
}

/// Rows whose columns stand below each other.
pub(crate) fn aligned(rows: &[Vec<String>]) -> Vec<String> {
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let padded = |row: &Vec<String>| {
        let cells = row.iter().enumerate();
        let cells = cells.map(|(column, cell)| {
            let width = width(column);
            format!("{cell:width$}")
        });
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    rows.iter().map(padded).collect()
}

/// A text of the answer, or none.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
