//! The flags that name the input of `cluster map`, and say how to read it.

use sdk::ReadOptions;

use super::STDIN;
use crate::terminal::failure::Failure;

/// The `--format` that makes each file one item. The server does not know it.
const FILES_FORMAT: &str = "files";

#[derive(Debug, clap::Args)]
pub(crate) struct InputArgs {
    /// The data: files (also .gz or .zst), glob patterns, directories, or - for standard input. Several are concatenated (required, or --grid)
    #[arg(long, value_name = "PATH", num_args = 1..)]
    pub(crate) input: Vec<String>,
    /// Make one item for each combination of values: a list like shape=flat,round, or a range like angle=0..15..0.5 (START..STOP[..STEP], with both ends), or a logarithmic one like rate=1e-4..0.1..x10. The last varies fastest (repeatable)
    #[arg(long, value_name = "NAME=VALUES", conflicts_with = "input")]
    pub(super) grid: Vec<String>,
    /// Input format: csv, ndjson, json, xlsx, parquet, lines, grid, or files to make each file one item [default: detected from the name and content]
    #[arg(long)]
    format: Option<String>,
    /// A column whose cells are paths; each file is sent with its row (repeatable)
    #[arg(long, value_name = "NAME")]
    pub(super) file_column: Vec<String>,
    /// Column types, like zip:text,price:number (also decimal-comma, boolean, date, day-first, month-first, skip; repeatable) [default: inferred]
    #[arg(long)]
    types: Vec<String>,
    /// Line number of the header row, lines like 1-2 if a row of units follows it, or none [default: detected]
    #[arg(long, value_name = "LINE")]
    header: Option<String>,
    /// Cell separator: one character, or tab [default: detected]
    #[arg(long, value_name = "CHARACTER")]
    delimiter: Option<String>,
    /// Cell quoting: double, or none to read " as an ordinary character [default: auto, which is double with a check for stray quotes]
    #[arg(long, value_name = "STYLE")]
    quote: Option<String>,
    /// Skip lines that start with this character, such as '#'
    #[arg(long, value_name = "CHARACTER")]
    comment: Option<String>,
    /// Rows with too few cells: fill them with null, or reject them [default: reject]
    #[arg(long, value_name = "POLICY")]
    ragged: Option<String>,
    /// Rows of totals: skip them, keep them as items, or skip only some lines, like 5,9 [default: reject]
    #[arg(long, value_name = "POLICY")]
    totals: Option<String>,
    /// The cells that a merged cell covers: fill them with its value, or leave them empty
    #[arg(long, value_name = "POLICY")]
    merged: Option<String>,
    /// Rows that a workbook hides, by a filter or by hand: skip them, or keep them as items
    #[arg(long, value_name = "POLICY")]
    filtered: Option<String>,
    /// Accept files whose columns differ; each item has the columns of its own file
    #[arg(long)]
    pub(super) mixed_columns: bool,
    /// The file's own mark for missing values, such as '***' or -999; such cells become null (repeatable)
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    missing: Vec<String>,
    /// Read the list under this key of a JSON object, such as features or data.rows
    #[arg(long, value_name = "KEY")]
    list: Option<String>,
    /// Text encoding, such as windows-1252 or shift_jis [default: UTF-8, or what a byte order mark names]
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
    /// Worksheet to read from an XLSX file [default: the only one with a table]
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
}

impl InputArgs {
    pub(crate) fn stdin_count(&self) -> usize {
        self.input.iter().filter(|path| *path == STDIN).count()
    }

    pub(super) fn has_files_format(&self) -> bool {
        self.format.as_deref() == Some(FILES_FORMAT)
    }

    pub(super) fn read_options(&self) -> Result<ReadOptions, Failure> {
        let format = self.format.as_deref().filter(|_| !self.has_files_format());
        let format = format.map(str::parse).transpose();
        Ok(ReadOptions {
            format: format
                .map_err(|error| Failure::usage(format!("--format {error}, {FILES_FORMAT}")))?,
            advice: None,
            name: None,
            types: (!self.types.is_empty()).then(|| self.types.join(",")),
            header: self.header.clone(),
            delimiter: self.delimiter.clone(),
            sheet: self.sheet.clone(),
            encoding: self.encoding.clone(),
            quote: self.quote.clone(),
            comment: self.comment.clone(),
            ragged: self.ragged.clone(),
            totals: self.totals.clone(),
            missing: self.missing.clone(),
            merged: self.merged.clone(),
            filtered: self.filtered.clone(),
            list: self.list.clone(),
            doubts: Vec::new(),
        })
    }
}
