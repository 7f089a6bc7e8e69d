//! A table of results beside their items. Values are never parsed as numbers, so they keep all their digits.

use std::cmp::Ordering;

use http_api::{AggregateObject, ResultLine, is_same_note_kind};
use serde_json::value::RawValue;
use shared::ids::Digest32;

use crate::format::{counted, grouped};
use crate::json::{self, Object};

/// The note on results that are all empty.
pub const NOTHING_RETURNED: &str = "The program returned nothing for these. If that is a mistake, end it with return and its result.";

/// The most rows that are shown of one generator.
const MAX_GENERATED: usize = 5;
const MAX_COLUMNS: usize = 30;
const MAX_CELL_CHARS: usize = 200;
const MAX_TEXT_CHARS: usize = 2048;
const MAX_NOTES: usize = 5;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ResultTable {
    pub heads: Vec<String>,
    pub entries: Vec<Entry>,
    pub notes: Vec<String>,
    /// Whether the items or the results have more fields than the table has columns for.
    pub hides_columns: bool,
    /// Whether an archive would hold any of the results as a file of its own.
    pub has_files: bool,
}

/// The rows of one item or shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub index: u64,
    /// The item's file name, or else its index.
    pub label: String,
    pub inputs: Vec<String>,
    /// A row with a single cell spans all result columns.
    pub rows: Vec<Vec<Cell>>,
    pub error: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cell {
    Value(String),
    /// The start of a long text, or one with several lines.
    Text(String),
    /// The JSON of bytes or files, for `pages/previews.js`.
    Output(String),
    Remark(String),
    Failed,
}

/// A result, and its item if that is known.
pub type Pair = (ResultLine, Option<Box<RawValue>>);

impl ResultTable {
    /// Lays out the results. `unit` heads the column of indexes, which up to `max_inputs` columns of the items follow.
    pub fn of(pairs: &[Pair], unit: &str, max_inputs: usize) -> Self {
        let values = Vec::from_iter(pairs.iter().map(|(line, _)| values(line)));
        let shown = || values.iter().flat_map(|it| it.iter().take(MAX_GENERATED));
        let inputs = Vec::from_iter(pairs.iter().map(|(_, item)| input(item.as_deref())));
        let (input_names, hides_inputs) = names(&inputs, max_inputs);
        let (columns, hides_results) = names(
            &Vec::from_iter(shown().filter_map(|it| record(it))),
            MAX_COLUMNS,
        );
        let entries =
            pairs
                .iter()
                .zip(&values)
                .zip(&inputs)
                .map(|(((line, item), values), input)| {
                    let index = line.index.unwrap_or_default();
                    Entry {
                        index,
                        label: file_name(item.as_deref())
                            .map_or(grouped(index), |it| cut(&it, MAX_CELL_CHARS)),
                        inputs: input_names
                            .iter()
                            .map(|name| input.get(name).map_or_default(|it| short(it)))
                            .collect(),
                        rows: if line.error.is_some() {
                            vec![vec![Cell::Failed]]
                        } else {
                            rows(values, &columns)
                        },
                        error: line.error.as_ref().map(|it| {
                            cut(&format!("{}: {}", it.kind, it.message), MAX_CELL_CHARS)
                                + &it.line.map_or_default(|line| format!(" (line {line})"))
                        }),
                    }
                });
        let heads = input_names.iter().chain(&columns).map(|it| {
            if it.is_empty() {
                "\"\"".into()
            } else {
                cut(it, MAX_CELL_CHARS)
            }
        });
        Self {
            heads: [unit.into()]
                .into_iter()
                .chain(heads)
                .chain(columns.is_empty().then(|| "Result".into()))
                .collect(),
            entries: entries.collect(),
            notes: notes(pairs),
            hides_columns: hides_inputs || hides_results,
            has_files: shown().any(|it| is_file_like(it))
                || pairs
                    .iter()
                    .any(|(_, item)| file_name(item.as_deref()).is_some()),
        }
    }
}

fn notes(pairs: &[Pair]) -> Vec<String> {
    let mut notes: Vec<String> = Vec::new();
    for note in pairs.iter().flat_map(|(line, _)| &line.notes) {
        if notes.len() < MAX_NOTES && !notes.iter().any(|it| is_same_note_kind(it, note)) {
            notes.push(cut(note, MAX_TEXT_CHARS));
        }
    }
    let is_empty = |(line, _): &Pair| matches!(&values(line)[..], [only] if only.get() == "null");
    if notes.is_empty() && !pairs.is_empty() && pairs.iter().all(is_empty) {
        notes.push(NOTHING_RETURNED.into());
    }
    notes
}

/// Returns a line's value, or the rows of its generator.
fn values(line: &ResultLine) -> Vec<Box<RawValue>> {
    match &line.rows {
        _ if line.error.is_some() => Vec::new(),
        Some(rows) => serde_json::from_str(rows.get()).unwrap_or_default(),
        None => vec![line.value.clone().unwrap_or_default()],
    }
}

fn rows(values: &[Box<RawValue>], columns: &[String]) -> Vec<Vec<Cell>> {
    let mut rows = Vec::from_iter(values.iter().take(MAX_GENERATED).map(|it| row(it, columns)));
    match values.len().cmp(&MAX_GENERATED) {
        _ if values.is_empty() => rows.push(vec![Cell::Remark("No rows".into())]),
        Ordering::Greater => rows.push(vec![Cell::Remark(format!(
            "and {}",
            counted((values.len() - MAX_GENERATED) as u64, "more row")
        ))]),
        Ordering::Less | Ordering::Equal => {}
    }
    rows
}

fn row(value: &RawValue, columns: &[String]) -> Vec<Cell> {
    let cell = |it: &RawValue| {
        if is_output(it) {
            Cell::Output(it.get().into())
        } else {
            Cell::Value(short(it))
        }
    };
    if let Some(fields) = record(value).filter(|_| !columns.is_empty()) {
        return columns
            .iter()
            .map(|name| {
                fields
                    .get(name)
                    .map_or(Cell::Value(String::new()), |it| cell(it))
            })
            .collect();
    }
    let text =
        json::string(value).filter(|it| it.contains('\n') || it.chars().count() > MAX_CELL_CHARS);
    vec![text.map_or_else(|| cell(value), |it| Cell::Text(cut(&it, MAX_TEXT_CHARS)))]
}

/// Returns the first `limit` distinct field names, and whether there are more.
fn names(objects: &[Object], limit: usize) -> (Vec<String>, bool) {
    let mut names = Vec::new();
    for (name, _) in objects.iter().flat_map(|it| &it.0) {
        if !names.contains(name) {
            if names.len() == limit {
                return (names, true);
            }
            names.push(name.clone());
        }
    }
    (names, false)
}

fn input(item: Option<&RawValue>) -> Object {
    let item = item.filter(|_| file_name(item).is_none());
    item.map(|it| {
        record(it).unwrap_or_else(|| AggregateObject(vec![("Input".into(), it.to_owned())]))
    })
    .unwrap_or_default()
}

/// Returns the name of an item that is a file of a directory.
fn file_name(item: Option<&RawValue>) -> Option<String> {
    let fields = json::object(item?)?;
    json::object(fields.get("file")?)?.get("$file")?;
    json::string(fields.get("name")?)
}

/// Returns the fields of a value that is spread over columns.
fn record(value: &RawValue) -> Option<Object> {
    json::object(value).filter(|_| !is_output(value))
}

fn is_hash(value: &RawValue) -> bool {
    json::string(value).is_some_and(|it| it.parse::<Digest32>().is_ok())
}

fn is_binary(value: &RawValue) -> bool {
    json::object(value).is_some_and(|fields| match &fields.0[..] {
        [(name, content)] => {
            (name == "$bytes" && content.get().starts_with('"'))
                || (name == "$file" && is_hash(content))
        }
        _ => false,
    })
}

/// Whether a value is bytes, a stored file, or several named files.
fn is_output(value: &RawValue) -> bool {
    let Some(fields) = json::object(value).filter(|it| !it.is_empty()) else {
        return false;
    };
    let is_large_json = fields.get("json").is_some_and(|it| it.get() == "true")
        && fields.get("$file").is_some_and(|it| is_hash(it));
    let is_directory = fields.0.len() == 1
        && fields
            .get("$files")
            .is_some_and(|it| it.get().starts_with('{'));
    is_binary(value)
        || is_large_json
        || is_directory
        || fields.0.iter().all(|(_, it)| is_binary(it))
}

fn is_file_like(value: &RawValue) -> bool {
    value.get().starts_with('"')
        || is_output(value)
        || json::object(value).is_some_and(|fields| fields.0.iter().any(|(_, it)| is_output(it)))
}

fn short(value: &RawValue) -> String {
    cut(&json::plain(value), MAX_CELL_CHARS)
}

fn cut(text: &str, chars: usize) -> String {
    text.char_indices()
        .nth(chars)
        .map_or_else(|| text.into(), |(end, _)| format!("{} …", &text[..end]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(lines: &[&str]) -> ResultTable {
        let pairs = lines.iter().map(|it| {
            (
                serde_json::from_str(it).unwrap(),
                serde_json::from_str("7").ok(),
            )
        });
        ResultTable::of(&Vec::from_iter(pairs), "Item", 4)
    }

    #[test]
    fn columns_keep_their_order_and_numbers_their_digits() {
        let table = table(&[
            r#"{"value":{"z":12345678901234567890123}}"#,
            r#"{"rows":[{"a":1},2,3,4,5,6]}"#,
        ]);
        assert_eq!(table.heads, ["Item", "Input", "z", "a"]);
        assert_eq!(
            table.entries[0].rows[0][0],
            Cell::Value("12345678901234567890123".into())
        );
        assert_eq!(
            table.entries[1].rows[5],
            [Cell::Remark("and 1 more row".into())]
        );
    }

    #[test]
    fn table_knows_whether_it_hides_input_columns() {
        let item = serde_json::from_str(r#"{"a":1,"b":2}"#).ok();
        let pairs = [(ResultLine::default(), item)];
        assert!(ResultTable::of(&pairs, "Item", 1).hides_columns);
        assert!(!ResultTable::of(&pairs, "Item", 2).hides_columns);
    }

    #[test]
    fn infinity_is_shown_by_name() {
        let table = table(&[r#"{"value":-1e999}"#]);
        assert_eq!(table.entries[0].rows, [[Cell::Value("-Infinity".into())]]);
    }

    #[test]
    fn file_reference_that_is_no_hash_is_not_fetched() {
        assert!(table(&[r#"{"value":{"$bytes":"AA=="}}"#]).has_files);
        assert!(!table(&[r#"{"value":{"$file":"../keys","json":true}}"#]).has_files);
    }

    #[test]
    fn only_a_page_without_any_value_gets_a_note() {
        assert_eq!(table(&[r#"{"value":null}"#]).notes, [NOTHING_RETURNED]);
        assert!(
            table(&[r#"{"value":null}"#, r#"{"value":0}"#])
                .notes
                .is_empty()
        );
    }
}
