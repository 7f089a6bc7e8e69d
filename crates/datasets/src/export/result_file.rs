//! One result as a table file, in the format that its name asks for. Results come from untrusted devices.

use std::borrow::Cow;
use std::io::{self, Cursor, Seek, Write};

use ::parquet::errors::ParquetError;
use rust_xlsxwriter::{Workbook, XlsxError};
use serde_json::value::RawValue;
use shared::limits::MAX_TABLE_COLUMNS;
use shared::outputs::{self, Piece, Placement, RowCursor};

use super::csv::{self, CsvOptions};
use super::parquet::{self, ColumnTypes};
use super::{Cell, Columns, Fields, xlsx};

/// Rows with distinct field names make a table that is far larger than their JSON.
const MAX_CELLS: usize = 50_000_000;

/// The reason why a result was not written as a table.
#[derive(Debug, thiserror::Error)]
pub enum TableError {
    /// The result does not fit the format.
    #[error("{0}")]
    Unfit(String),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl TableError {
    /// Returns the message for the result whose file is `path`.
    pub fn describe(&self, path: &str) -> String {
        format!("it cannot be written as {path:.100}: {self}; choose a name that ends in .json")
    }
}

impl From<ParquetError> for TableError {
    fn from(error: ParquetError) -> Self {
        Self::Unfit(error.to_string())
    }
}

impl From<XlsxError> for TableError {
    fn from(error: XlsxError) -> Self {
        if let XlsxError::IoError(error) = error {
            return Self::Io(error);
        }
        Self::Unfit(error.to_string())
    }
}

/// The format of a table file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableFormat {
    /// CSV, with this delimiter.
    Delimited(char),
    Parquet,
    Xlsx,
}

impl TableFormat {
    /// Returns the format that a file's extension asks for.
    pub fn of(path: &str) -> Option<Self> {
        match extension(path).as_str() {
            "csv" => Some(Self::Delimited(',')),
            "tsv" => Some(Self::Delimited('\t')),
            "parquet" => Some(Self::Parquet),
            "xlsx" => Some(Self::Xlsx),
            _ => None,
        }
    }

    /// Writes a table of JSON rows, which are read several times and never held together. Returns false if there must
    /// be no file: Parquet without columns is invalid, and would make its whole directory unreadable as a table.
    pub fn write<R: AsRef<str>, I: Iterator<Item = io::Result<R>>>(
        self,
        rows: impl Fn() -> io::Result<I>,
        options: CsvOptions,
        mut to: impl Write + Seek + Send,
    ) -> Result<bool, TableError> {
        let table = Table::of(rows)?;
        match self {
            Self::Parquet if table.columns.names.is_empty() => return Ok(false),
            Self::Parquet => table.parquet(&mut to)?,
            Self::Xlsx => table.xlsx(&mut to)?,
            Self::Delimited(delimiter) => {
                let writer = csv::Writer {
                    options,
                    delimiter,
                    line_end: "\n",
                };
                table.delimited(writer, &mut to)?;
            }
        }
        to.flush()?;
        Ok(true)
    }
}

fn extension(path: &str) -> String {
    let extension = path.rsplit_once('.').map(|(_, it)| it);
    extension.unwrap_or_default().to_ascii_lowercase()
}

/// Returns whether a file's name asks for one JSON object per line.
pub fn is_ndjson(path: &str) -> bool {
    matches!(extension(path).as_str(), "ndjson" | "jsonl")
}

/// Replaces the JSON of the result `value` with a table, if the name of its file asks for one. Strings and bytes are
/// files already, and stay as they are. Fails if the result does not fit that format.
pub fn in_named_format(
    mut placed: Placement,
    value: &str,
    csv: CsvOptions,
) -> Result<Placement, String> {
    let [file] = &mut placed.files[..] else {
        return Ok(placed);
    };
    if placed.is_directory || is_text_or_bytes(value) {
        return Ok(placed);
    }
    if let Some(format) = TableFormat::of(&file.path) {
        let (rows, mut bytes) = (Rows::of(value), Cursor::new(Vec::new()));
        let written = format.write(|| Ok(rows.iter().map(Ok)), csv, &mut bytes);
        match written.map_err(|error| error.describe(&file.path))? {
            true => file.pieces = vec![Piece::Bytes(bytes.into_inner())],
            false => placed.files.clear(),
        }
    } else if is_ndjson(&file.path)
        && let Some(pieces) = lines_of_records(value, &Rows::of(value))
    {
        file.pieces = pieces;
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

struct Table<F> {
    /// Starts reading the rows.
    rows: F,
    columns: Columns,
    /// Whether any row has named its fields.
    has_header: bool,
}

impl<R: AsRef<str>, I: Iterator<Item = io::Result<R>>, F: Fn() -> io::Result<I>> Table<F> {
    fn of(rows: F) -> Result<Self, TableError> {
        let unfit = |problem: String| Err(TableError::Unfit(problem));
        let mut columns = Columns::default();
        let mut has_header = false;
        let mut count = 0_usize;
        for row in rows()? {
            let row = row?;
            let row = row.as_ref();
            if outputs::names_files(row) {
                return unfit("it has large binary values".into());
            }
            count += 1;
            has_header |= is_object(row);
            for (name, _) in fields_of(row) {
                columns.add(&name);
                if columns.names.len() > MAX_TABLE_COLUMNS {
                    return unfit(format!("it has more than {MAX_TABLE_COLUMNS} columns"));
                }
            }
            if columns.are_too_long() {
                return unfit("its column names are too long".into());
            }
        }
        if count.saturating_mul(columns.names.len()) > MAX_CELLS {
            return unfit(format!("it has more than {MAX_CELLS} cells"));
        }
        Ok(Self {
            rows,
            columns,
            has_header,
        })
    }

    fn each_row(
        &self,
        mut take: impl FnMut(&[Cell<'_>]) -> Result<(), TableError>,
    ) -> Result<(), TableError> {
        for row in (self.rows)()? {
            let row = row?;
            let mut cells = vec![Cell::Empty; self.columns.names.len()];
            for (name, value) in fields_of(row.as_ref()) {
                cells[self.columns.positions[&*name]] = Cell::Json(value);
            }
            take(&cells)?;
        }
        Ok(())
    }

    fn delimited(&self, writer: csv::Writer, to: &mut impl Write) -> Result<(), TableError> {
        let names = self.has_header.then_some(&self.columns.names[..]);
        let mut text = writer.start(names.unwrap_or_default());
        to.write_all(text.as_bytes())?;
        self.each_row(|cells| {
            text.clear();
            writer.row(cells, &mut text);
            Ok(to.write_all(text.as_bytes())?)
        })
    }

    fn parquet(&self, to: &mut impl Write) -> Result<(), TableError> {
        let mut types = ColumnTypes::new(self.columns.names.len());
        self.each_row(|cells| {
            types.narrow(cells);
            Ok(())
        })?;
        let mut writer = parquet::Writer::new(&self.columns.names, types)?;
        self.each_row(|cells| {
            writer.push(cells)?;
            Ok(to.write_all(&writer.take_bytes())?)
        })?;
        writer.finish()?;
        Ok(to.write_all(&writer.take_bytes())?)
    }

    fn xlsx(&self, to: impl Write + Seek + Send) -> Result<(), TableError> {
        let mut workbook = Workbook::new();
        let sheet = workbook.add_worksheet_with_constant_memory()?;
        if self.has_header {
            sheet.write_row(0, 0, &self.columns.names)?;
        }
        let mut row = u32::from(self.has_header);
        self.each_row(|cells| {
            for (column, cell) in (0..).zip(cells) {
                match xlsx::value(cell) {
                    xlsx::Value::None => continue,
                    xlsx::Value::Boolean(value) => sheet.write_boolean(row, column, value)?,
                    xlsx::Value::Number(value) => sheet.write_number(row, column, value)?,
                    xlsx::Value::Text(text) => sheet.write_string(row, column, text)?,
                };
            }
            row += 1;
            Ok(())
        })?;
        Ok(workbook.save_to_writer(to)?)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use shared::outputs::{Layout, NameTemplate};

    use super::*;
    use crate::{Options, Sink};

    const FRAME: &str = r#"[{"volts":1.50,"note":"a,\"b\""},{"volts":null,"note":"-c","ok":true}]"#;

    fn content(name: &str, value: &str) -> Result<Vec<u8>, String> {
        let mut layout = Layout::new(NameTemplate::new(name).ok(), false);
        let placed = in_named_format(layout.place(0, name, value)?, value, CsvOptions::default())?;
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
                "volts,note,ok\n1.50,\"a,\"\"b\"\"\",\n,'-c,true\n",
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
        }
        assert!(content("a.xlsx", "[]").is_ok());
    }

    #[test]
    fn result_without_rows_gets_no_parquet_file() {
        let mut layout = Layout::new(NameTemplate::new("{index}.parquet").ok(), false);
        let placed = layout.place(0, "0.parquet", "[]").unwrap();
        let placed = in_named_format(placed, "[]", CsvOptions::default());
        assert_eq!(placed.unwrap().files, []);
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
