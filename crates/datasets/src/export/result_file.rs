//! One result as a table file, in the format that its name asks for. Results come from untrusted devices.

use std::borrow::Cow;

use rust_xlsxwriter::{Workbook, XlsxError};
use serde_json::value::RawValue;
use shared::limits::MAX_TABLE_COLUMNS;
use shared::outputs::{self, Piece, Placement, RowCursor};

use super::parquet::{self, ColumnTypes};
use super::{Cell, Columns, Fields, xlsx};

/// Rows with distinct field names make a table that is far larger than their JSON.
const MAX_CELLS: usize = 50_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Format {
    /// CSV, with this delimiter.
    Delimited(u8),
    Ndjson,
    Parquet,
    Xlsx,
}

impl Format {
    fn of(path: &str) -> Option<Self> {
        let (_, extension) = path.rsplit_once('.')?;
        match extension.to_ascii_lowercase().as_str() {
            "csv" => Some(Self::Delimited(b',')),
            "tsv" => Some(Self::Delimited(b'\t')),
            "ndjson" | "jsonl" => Some(Self::Ndjson),
            "parquet" => Some(Self::Parquet),
            "xlsx" => Some(Self::Xlsx),
            _ => None,
        }
    }
}

/// Replaces the JSON of the result `value` with a table, if the name of its file asks for one. Strings and bytes are
/// files already, and stay as they are. Fails if the result does not fit that format.
pub fn in_named_format(mut placed: Placement, value: &str) -> Result<Placement, String> {
    if let [file] = &mut placed.files[..]
        && !placed.is_directory
        && let Some(format) = Format::of(&file.path)
        && !is_text_or_bytes(value)
    {
        let content = convert(value, format).map_err(|problem| {
            format!(
                "it cannot be written as {:.100}: {problem}; choose a name that ends in .json",
                file.path
            )
        })?;
        if let Some(pieces) = content {
            file.pieces = pieces;
        }
    }
    Ok(placed)
}

fn is_text_or_bytes(value: &str) -> bool {
    if value.trim_start().starts_with('"') {
        return true;
    }
    serde_json::from_str::<Fields<'_>>(value)
        .is_ok_and(|it| matches!(&it.0[..], [(name, _)] if name == "$bytes" || name == "$file"))
}

/// Returns `None` if the result's JSON already has the format.
fn convert(value: &str, format: Format) -> Result<Option<Vec<Piece>>, String> {
    let rows = Rows::of(value);
    let bytes = match format {
        Format::Ndjson => return Ok(lines_of_records(value, &rows)),
        Format::Delimited(delimiter) => Table::of(rows)?
            .delimited(delimiter)
            .map_err(|error| error.to_string()),
        Format::Parquet => Table::of(rows)?
            .parquet()
            .map_err(|error| error.to_string()),
        Format::Xlsx => Table::of(rows)?.xlsx().map_err(|error| error.to_string()),
    };
    Ok(Some(vec![Piece::Bytes(bytes?)]))
}

/// Gives each record of a data frame its own line. Any other list stays one value.
fn lines_of_records(value: &str, rows: &Rows<'_>) -> Option<Vec<Piece>> {
    let is_frame = is_list(value) && rows.iter().all(is_object);
    is_frame.then(|| {
        let lines: String = rows
            .iter()
            .map(|row| row.replace(['\n', '\r'], " ") + "\n")
            .collect();
        outputs::json_pieces(&lines)
    })
}

fn is_list(json: &str) -> bool {
    json.trim_start().starts_with('[')
}

fn is_object(json: &str) -> bool {
    json.starts_with('{')
}

/// A result in the form of a generator's, `{"$rows":[…]}`.
struct Rows<'v>(Cow<'v, str>);

impl<'v> Rows<'v> {
    /// A list has a row for each element, and any other value is one row.
    fn of(value: &'v str) -> Self {
        if outputs::rows(value).is_some() {
            Self(value.into())
        } else if is_list(value) {
            Self(format!(r#"{{"$rows":{value}}}"#).into())
        } else {
            Self(format!(r#"{{"$rows":[{value}]}}"#).into())
        }
    }

    fn iter(&self) -> impl Iterator<Item = &str> {
        let mut cursor = RowCursor::of(&self.0);
        std::iter::from_fn(move || cursor.as_mut()?.next_row(&self.0))
    }
}

/// Returns a row's values with the names of their columns. Those of a list, or a single value, are numbered from 0.
fn fields_of(row: &str) -> impl Iterator<Item = (Cow<'_, str>, &str)> {
    let (named, numbered) = match serde_json::from_str::<Fields<'_>>(row) {
        Ok(Fields(fields)) => (fields, Vec::new()),
        Err(_) => match serde_json::from_str::<Vec<&RawValue>>(row) {
            Ok(values) => (Vec::new(), values.into_iter().map(RawValue::get).collect()),
            Err(_) => (Vec::new(), vec![row]),
        },
    };
    let named = named.into_iter().map(|(name, value)| (name, value.get()));
    let numbered = numbered.into_iter().enumerate();
    named.chain(numbered.map(|(index, value)| (index.to_string().into(), value)))
}

struct Table<'v> {
    rows: Rows<'v>,
    columns: Columns,
    /// Whether any row has named its fields.
    has_header: bool,
}

impl<'v> Table<'v> {
    fn of(rows: Rows<'v>) -> Result<Self, String> {
        if outputs::names_files(&rows.0) {
            return Err("it has large binary values".into());
        }
        let mut columns = Columns::default();
        let mut has_header = false;
        let mut count = 0_usize;
        for row in rows.iter() {
            count += 1;
            has_header |= is_object(row);
            for (name, _) in fields_of(row) {
                columns.add(&name);
                if columns.names.len() > MAX_TABLE_COLUMNS {
                    return Err(format!("it has more than {MAX_TABLE_COLUMNS} columns"));
                }
            }
        }
        if columns.are_too_long() {
            return Err("its column names are too long".into());
        }
        if count.saturating_mul(columns.names.len()) > MAX_CELLS {
            return Err(format!("it has more than {MAX_CELLS} cells"));
        }
        Ok(Self {
            rows,
            columns,
            has_header,
        })
    }

    fn cells(&self) -> impl Iterator<Item = Vec<Cell<'_>>> {
        self.rows.iter().map(|row| {
            let mut cells = vec![Cell::Empty; self.columns.names.len()];
            for (name, value) in fields_of(row) {
                cells[self.columns.positions[&*name]] = Cell::Json(value);
            }
            cells
        })
    }

    /// Formula-like cells are not escaped: this file is the program's own output, like a string that it returns.
    fn delimited(&self, delimiter: u8) -> csv::Result<Vec<u8>> {
        let mut writer = csv::WriterBuilder::new()
            .delimiter(delimiter)
            .from_writer(Vec::new());
        if self.has_header {
            writer.write_record(&self.columns.names)?;
        }
        for cells in self.cells() {
            writer.write_record(cells.iter().map(text_of))?;
        }
        writer
            .into_inner()
            .map_err(|error| error.into_error().into())
    }

    fn parquet(&self) -> ::parquet::errors::Result<Vec<u8>> {
        let mut types = ColumnTypes::new(self.columns.names.len());
        for cells in self.cells() {
            types.narrow(&cells);
        }
        let mut writer = parquet::Writer::new(&self.columns.names, types)?;
        for cells in self.cells() {
            writer.push(&cells)?;
        }
        writer.finish()?;
        Ok(writer.take_bytes())
    }

    fn xlsx(&self) -> Result<Vec<u8>, XlsxError> {
        let mut workbook = Workbook::new();
        let sheet = workbook.add_worksheet_with_constant_memory()?;
        if self.has_header {
            sheet.write_row(0, 0, &self.columns.names)?;
        }
        for (row, cells) in (u32::from(self.has_header)..).zip(self.cells()) {
            for (column, cell) in (0..).zip(&cells) {
                match xlsx::value(cell) {
                    xlsx::Value::None => continue,
                    xlsx::Value::Boolean(value) => sheet.write_boolean(row, column, value)?,
                    xlsx::Value::Number(value) => sheet.write_number(row, column, value)?,
                    xlsx::Value::Text(text) => sheet.write_string(row, column, text)?,
                };
            }
        }
        workbook.save_to_buffer()
    }
}

fn text_of(cell: &Cell<'_>) -> String {
    match cell {
        Cell::Empty | Cell::Json("null") => String::new(),
        Cell::Error(message) => message.clone(),
        Cell::Json(json) => serde_json::from_str(json).unwrap_or_else(|_| (*json).to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use std::io::{self, Write};

    use serde_json::{Value, json};
    use shared::outputs::{Layout, NameTemplate};

    use super::*;
    use crate::{Options, Sink};

    const FRAME: &str = r#"[{"volts":1.50,"note":"a,\"b\""},{"volts":null,"note":"-c","ok":true}]"#;

    fn content(name: &str, value: &str) -> Result<Vec<u8>, String> {
        let mut layout = Layout::new(NameTemplate::new(name).ok(), false);
        let placed = in_named_format(layout.place(0, name, value)?, value)?;
        match &placed.files[0].pieces[..] {
            [Piece::Bytes(bytes)] => Ok(bytes.clone()),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn name_chooses_the_text_format_of_anything_but_strings_and_bytes() {
        for (name, value, expected) in [
            (
                "a.csv",
                FRAME,
                "volts,note,ok\n1.50,\"a,\"\"b\"\"\",\n,-c,true\n",
            ),
            ("a.TSV", r#"{"$rows":[{"x":1,"y":[2]}]}"#, "x\ty\n1\t[2]\n"),
            ("a.csv", r#"{"x":1}"#, "x\n1\n"),
            ("a.csv", "[[1,2],[3]]", "1,2\n3,\n"),
            ("a.csv", "[1,2]", "1\n2\n"),
            ("a.csv", "[]", ""),
            ("a.csv", r#""[1]""#, "[1]"),
            ("a.csv", r#"{"$bytes":"eA=="}"#, "x"),
            ("a.csv", r#"{"$files":{"b.csv":"[1]"}}"#, "[1]"),
            ("a.jsonl", r#"[{"x":1},{"x":2}]"#, "{\"x\":1}\n{\"x\":2}\n"),
            ("a.jsonl", "[1,2]", "[1,2]\n"),
            ("a.json", r#"[{"x":1}]"#, "[{\"x\":1}]\n"),
        ] {
            let text = String::from_utf8(content(name, value).unwrap()).unwrap();
            assert_eq!(text, expected, "{name} {value}");
        }
    }

    struct Items(Vec<Value>);

    impl Sink for Items {
        fn item(&mut self, json: &[u8]) -> io::Result<()> {
            self.0.push(serde_json::from_slice(json)?);
            Ok(())
        }
    }

    #[test]
    fn binary_formats_are_read_back_with_their_types() {
        let frame = json!([{"n": 1, "x": 0.5, "zip": "01234"}, {"n": 2, "x": null, "zip": "=1+1"}]);
        for (name, magic) in [("a.parquet", "PAR1"), ("a.xlsx", "PK")] {
            let bytes = content(name, &frame.to_string()).unwrap();
            assert!(bytes.starts_with(magic.as_bytes()), "{name}");
            let mut file = tempfile::tempfile().unwrap();
            file.write_all(&bytes).unwrap();
            let mut items = Items(Vec::new());
            crate::read(&file, &Options::default(), &mut items).unwrap();
            assert_eq!(Value::from(items.0), frame, "{name}");
            assert!(content(name, "[]").is_ok(), "{name}");
        }
    }

    #[test]
    fn result_that_does_not_fit_the_format_is_an_error() {
        let wide = json!([vec![0; MAX_TABLE_COLUMNS + 1]]);
        let sparse = Value::from_iter((0..8000).map(|it| json!({ it.to_string(): 0 })));
        let binary = json!([{"image": {"$file": "0".repeat(64)}}]);
        let long = json!(["x".repeat(40_000)]);
        for (name, value, problem) in [
            ("a.csv", wide, "16384 columns"),
            ("a.parquet", sparse, "50000000 cells"),
            ("a.csv", binary, "binary values"),
            ("a.xlsx", long, "32,767"),
        ] {
            let error = content(name, &value.to_string()).unwrap_err();
            assert!(error.contains(problem), "{error}");
        }
    }
}
