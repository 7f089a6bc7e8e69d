//! Table and JSON output for the commands that list things.

use std::time::Duration;

use indicatif::HumanDuration;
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

/// Prints `rows` as a table, or else the whole `response` as JSON. `noun` names the rows.
pub(crate) fn show<R>(
    args: &ListArgs,
    noun: &str,
    response: &Value,
    rows: &[R],
    columns: impl Fn(&R) -> Vec<String>,
) {
    if args.is_json() {
        output::json(response);
        return;
    }
    if rows.is_empty() {
        output::out(&format!("No {noun}."));
    }
    print_rows(rows, columns);
}

pub(crate) fn print_rows<R>(rows: &[R], columns: impl Fn(&R) -> Vec<String>) {
    let rows: Vec<_> = rows.iter().map(columns).collect();
    aligned(&rows)
        .iter()
        .for_each(|line| output::out(&output::one_line(line)));
}

/// Formats a job's estimated remaining time for a table cell, such as `3 minutes left`. Returns an empty string for
/// `None`.
pub(crate) fn time_left_cell(ms: Option<u64>) -> String {
    let left = ms.map(|ms| HumanDuration(Duration::from_millis(ms.max(1_000))));
    left.map_or_else(String::new, |left| format!("{left} left"))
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
