//! Table and JSON output for the commands that list things.

use serde_json::Value;

use crate::connection::settings::ServerArgs;
use crate::flags;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct ListArgs {
    /// Print the server's response as JSON
    #[arg(long, value_parser = flags::truthy)]
    json: Option<bool>,
    #[command(flatten)]
    pub(crate) server: ServerArgs,
}

impl ListArgs {
    pub(crate) fn is_json(&self) -> bool {
        self.json == Some(true)
    }
}

/// Prints the array at a JSON `pointer` of a response. `noun` names its rows.
pub(crate) fn show(
    args: &ListArgs,
    noun: &str,
    response: &Value,
    pointer: &str,
    columns: impl Fn(&Value) -> Vec<String>,
) {
    if args.is_json() {
        output::json(response);
        return;
    }
    let rows = response.pointer(pointer).and_then(Value::as_array);
    let rows = rows.map_or(&[][..], Vec::as_slice);
    if rows.is_empty() {
        output::out(&format!("No {noun}."));
    }
    let rows: Vec<_> = rows.iter().map(columns).collect();
    aligned(&rows)
        .iter()
        .for_each(|line| output::out(&output::one_line(line)));
}

/// Formats rows as lines with aligned columns.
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

/// Returns a JSON string's text, or "" for any other value.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
