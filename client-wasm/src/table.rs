//! The preview table of a dataset.

use std::collections::BTreeMap;

use http_api::{ColumnType, DataFormat, DatasetView};
use serde_json::value::RawValue;

use crate::format;
use crate::json;

const MAX_ROWS: usize = 5;
/// The most doubts that a preview shows.
const MAX_DOUBTS: usize = 20;
const MAX_CELL_CHARS: usize = 80;

/// An uploaded file and its first items.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    /// The dataset's id.
    pub id: String,
    /// The file's name.
    pub name: String,
    /// A sentence with the number of items and the detected format.
    pub summary: String,
    /// Name and kind of each column.
    pub columns: Vec<(String, &'static str)>,
    /// The cells of the first items.
    pub rows: Vec<Vec<String>>,
    /// The first item as JSON; `None` if the dataset is empty.
    pub first: Option<String>,
    /// The warnings for which a program may be refused, one to a line.
    pub doubts: String,
    /// Whether one of the doubts stops every program.
    pub is_refused: bool,
    /// The server's notes on how it parsed the file.
    pub notes: Vec<String>,
    /// The options of `cluster map` that give the same items.
    pub options: Vec<(&'static str, String)>,
}

impl Table {
    /// Builds the preview of a dataset that was uploaded from the file `name`.
    pub fn of(view: DatasetView, name: &str) -> Self {
        let names: Vec<&str> = match name.ends_with('/') {
            true => vec!["name"],
            false => view.columns.iter().map(|it| it.name.as_str()).collect(),
        };
        let sample = view.sample.iter().take(MAX_ROWS);
        let doubts = view.doubts.iter().take(MAX_DOUBTS);
        let columns = view.columns.iter().map(|column| {
            let kind = match column.kind {
                ColumnType::Text => "text",
                ColumnType::Number => "number",
                ColumnType::Boolean => "yes or no",
                ColumnType::Date => "date",
            };
            (column.name.clone(), kind)
        });
        Self {
            id: view.dataset.to_string(),
            summary: summary(&view, name),
            rows: sample.map(|item| cells(item, &names)).collect(),
            columns: if name.ends_with('/') {
                vec![("name".to_owned(), "")]
            } else if names.is_empty() {
                vec![("item".to_owned(), "")]
            } else {
                columns.collect()
            },
            first: view.sample.first().map(|item| item.get().to_owned()),
            name: name.to_owned(),
            doubts: Vec::from_iter(doubts.map(|it| it.message.as_str())).join("\n"),
            is_refused: view.doubts.iter().any(|it| it.column.is_none()),
            notes: view.notes,
            options: vec![("input", name.to_owned())],
        }
    }

    /// Builds the preview of a grid with these `NAME=VALUES`.
    pub fn of_grid(view: DatasetView, definitions: Vec<String>) -> Self {
        let names = Vec::from_iter(view.columns.iter().map(|it| it.name.as_str())).join(" × ");
        Self {
            summary: format!(
                "{} in the grid of {names}.",
                format::counted(view.items, "item")
            ),
            options: definitions.into_iter().map(|it| ("grid", it)).collect(),
            ..Self::of(view, &format!("{names} grid"))
        }
    }

    /// Returns a grid's definition, with a line for each parameter.
    pub fn grid(&self) -> Option<String> {
        let lines = self
            .options
            .iter()
            .map(|(name, value)| (*name == "grid").then_some(value.as_str()));
        Some(lines.collect::<Option<Vec<_>>>()?.join("\n"))
    }

    /// Whether the items are the files of a directory, whose name ends in a slash.
    pub fn is_directory(&self) -> bool {
        self.name.ends_with('/')
    }
}

fn summary(view: &DatasetView, name: &str) -> String {
    if name.ends_with('/') {
        return format!("{} in {name}", format::counted(view.items, "file"));
    }
    let items = format::counted(view.items, "item");
    let kind = match view.format {
        DataFormat::Csv => "a table",
        DataFormat::Xlsx => "a workbook",
        DataFormat::Parquet => "Parquet",
        DataFormat::Grid => "a grid",
        DataFormat::Json => "a JSON array",
        DataFormat::Ndjson => "one JSON value per line",
        DataFormat::Lines | DataFormat::Auto => "lines of text",
    };
    let mut text = format!("{items} in {name}, read as {kind}");
    if let Some(sheet) = &view.sheet {
        text.push_str(&format!(", sheet {sheet}"));
    }
    if let Some(delimiter) = &view.delimiter {
        let signs = match delimiter.as_str() {
            "," => "commas",
            ";" => "semicolons",
            "\t" => "tabs",
            other => other,
        };
        text.push_str(&format!(" with {signs}"));
    }
    if let Some(encoding) = view.encoding.as_ref().filter(|it| *it != "UTF-8") {
        text.push_str(&format!(", in {encoding}"));
    }
    text.push('.');
    text
}

fn cells(item: &RawValue, columns: &[&str]) -> Vec<String> {
    if columns.is_empty() {
        return vec![shown(item)];
    }
    let fields: BTreeMap<String, Box<RawValue>> =
        serde_json::from_str(item.get()).unwrap_or_default();
    let cell = |name: &&str| fields.get(*name).map_or_else(String::new, |it| shown(it));
    columns.iter().map(cell).collect()
}

/// Formats a cell: a string without quotes, null as empty, and anything else as JSON.
fn shown(value: &RawValue) -> String {
    let text = match value.get() {
        "null" => String::new(),
        json => serde_json::from_str(json).unwrap_or_else(|_| json.to_owned()),
    };
    json::preview(&text, MAX_CELL_CHARS)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn table(more: Value) -> Table {
        let mut view = json!({
            "dataset": "0123456789abcdef0123456789abcdef", "items": 50_000, "bytes": 9,
            "createdAt": "2026-01-01T00:00:00.000Z", "expiresAt": null, "jobs": 0,
        });
        let more = more.as_object().unwrap().clone();
        view.as_object_mut().unwrap().extend(more);
        Table::of(serde_json::from_value(view).unwrap(), "a.csv")
    }

    #[test]
    fn csv_preview_has_typed_columns_and_a_summary() {
        let table = table(json!({
            "format": "csv", "encoding": "windows-1252", "delimiter": ";",
            "columns": [{"name": "zip", "type": "text"}, {"name": "price", "type": "number"}],
            "sample": [{"price": 9.50, "zip": "01\u{e9}"}, {"zip": null, "price": null}],
            "notes": ["2 lines above the header were left out"],
        }));
        assert_eq!(
            table.summary,
            "50,000 items in a.csv, read as a table with semicolons, in windows-1252."
        );
        assert_eq!(
            table.columns,
            [("zip".into(), "text"), ("price".into(), "number")]
        );
        assert_eq!(table.rows, [["01\u{e9}", "9.5"], ["", ""]]);
        assert_eq!(table.notes.len(), 1);
    }

    #[test]
    fn non_tabular_preview_has_a_single_item_column() {
        let sample = json!([{"a": [1, 2]}, "x\ny", 3, 4, 5, 6]);
        let table = table(json!({"format": "ndjson", "encoding": "UTF-8", "sample": sample}));
        assert_eq!(table.columns, [("item".to_owned(), "")]);
        assert_eq!(
            table.rows,
            [[r#"{"a":[1,2]}"#], ["x y"], ["3"], ["4"], ["5"]]
        );
        assert_eq!(table.first.as_deref(), Some(r#"{"a":[1,2]}"#));
        assert!(table.summary.ends_with("read as one JSON value per line."));
    }
}
