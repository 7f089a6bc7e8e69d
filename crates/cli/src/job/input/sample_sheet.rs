//! `--file-column`: tables whose cells name files. Each such cell becomes `{"$file": HASH, "name": CELL}`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::ops::Range;
use std::path::{Path, PathBuf};

use datasets::{CellType, DatasetError, ReadError};
use http_api::{DatasetSummary, UploadLimits};
use sdk::{Client, ReadOptions};
use serde_json::json;
use shared::ids::Digest32;

use super::item_list::{ItemList, upload_files};
use super::local_table::{self, Cells};
use crate::connection::upload::FileError;
use crate::job::delivery::Destination;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// A sheet with wrong paths usually has them in every row.
const MAX_REPORTED_FILES: usize = 20;

/// The rows of all sheets, and the files that they name.
#[derive(Debug, Default)]
pub(super) struct Sheets<'a> {
    rows: Vec<Row<'a>>,
    files: BTreeSet<PathBuf>,
}

#[derive(Debug)]
struct Row<'a> {
    sheet: &'a Path,
    /// Counted from 1, without the header.
    number: usize,
    json: String,
    /// In the order of their positions.
    cells: Vec<FileCell>,
}

#[derive(Debug)]
struct FileCell {
    /// The position of its value in the row's JSON.
    span: Range<usize>,
    text: String,
    path: PathBuf,
}

impl<'a> Sheets<'a> {
    /// Adds the rows of a table.
    pub(super) fn add(
        &mut self,
        sheet: &'a Path,
        options: &ReadOptions,
        columns: &[String],
    ) -> Result<DatasetSummary, FileError> {
        let (items, mut summary) = read_items(&local_table::open(sheet)?, options, columns)?;
        let mut locator = Locator::new(sheet);
        let (mut rows, mut known) = (Vec::new(), BTreeSet::new());
        for (number, json) in (1..).zip(items) {
            let all: Cells = serde_json::from_str(&json).unwrap_or_default();
            let mut cells = Vec::new();
            for (column, cell) in all.iter().filter(|(name, _)| columns.contains(name)) {
                let cell = cell.get();
                let text = match serde_json::from_str::<Option<String>>(cell) {
                    Ok(text) => text.unwrap_or_default(),
                    Err(_) if cell.parse::<f64>().is_ok() => cell.to_owned(),
                    Err(_) => {
                        let reason = format!(
                            "row {number} has {cell:.40} in the --file-column {column}, which is no path"
                        );
                        return Err(FileError { reason });
                    }
                };
                if !text.is_empty() {
                    let start = cell.as_ptr().addr() - json.as_ptr().addr();
                    let (span, path) = (start..start + cell.len(), locator.locate(&text));
                    cells.push(FileCell { span, text, path });
                }
            }
            known.extend(all.into_keys());
            cells.sort_by_key(|cell| cell.span.start);
            rows.push(Row {
                sheet,
                number,
                json,
                cells,
            });
        }
        if let Some(column) = columns.iter().find(|column| !known.contains(*column)) {
            return Err(unknown_column(column, &Vec::from_iter(known).join(", ")));
        }
        summary.notes.extend(locator.note);
        let cells = rows.iter().flat_map(|row| &row.cells);
        self.files.extend(cells.map(|cell| cell.path.clone()));
        self.rows.append(&mut rows);
        Ok(summary)
    }

    /// Uploads the files, and the rows all of whose files could be read. Returns the pieces of the list of items, and the
    /// number of files that failed.
    pub(super) fn upload(
        self,
        client: &Client,
        limits: &UploadLimits,
        progress: &Progress,
        destination: &Destination,
    ) -> Result<(Vec<Digest32>, u64), Failure> {
        // Opening a pipe would block, and a device may never end.
        let is_special = |path: &PathBuf| fs::metadata(path).is_ok_and(|it| !it.is_file());
        let files: Vec<_> = self
            .files
            .into_iter()
            .filter(|it| !is_special(it))
            .collect();
        let mut list = ItemList::new(client, progress, destination, &files);
        let hashes = upload_files(client, limits, progress, &files)?;
        let hashes: BTreeMap<_, _> = files.iter().zip(hashes).collect();
        progress.clear();
        let (mut failed, mut left_out) = (BTreeSet::new(), 0);
        for row in &self.rows {
            let (mut item, mut is_complete) = (row.json.clone(), true);
            for FileCell { span, text, path } in row.cells.iter().rev() {
                let reason = match hashes.get(path) {
                    Some(Ok(hash)) => {
                        let file = json!({"$file": hash.to_string(), "name": text});
                        item.replace_range(span.clone(), &file.to_string());
                        continue;
                    }
                    Some(Err(error)) => error.reason.as_str(),
                    None => "it is not a regular file",
                };
                is_complete = false;
                if failed.insert(path) && failed.len() <= MAX_REPORTED_FILES {
                    let (number, sheet) = (row.number, row.sheet.display());
                    output::err(&output::one_line(&format!(
                        "Cannot read {text}, which row {number} of {sheet} names: {reason}"
                    )));
                }
            }
            match is_complete {
                true => list.push(&item)?,
                false => left_out += 1,
            }
        }
        let pieces = list.finish()?.ok_or_else(|| {
            Failure::message(
                "No row has files that can be read. Paths are relative to the working directory or to the table",
            )
        })?;
        if left_out > 0 {
            let rows = output::counted(left_out, "row");
            output::err(&format!(
                "Note: left out {rows} with a file that cannot be read"
            ));
        }
        Ok((pieces, failed.len() as u64))
    }
}

/// Reads the JSON text of each row. File columns are text, so that `1.10` or `31.01.2026` stay the names that they are.
fn read_items(
    file: &File,
    options: &ReadOptions,
    columns: &[String],
) -> Result<(Vec<String>, DatasetSummary), FileError> {
    let read = |text_columns: &[String]| {
        let mut options = local_table::options_of(options)?;
        // Lines have no columns, whatever the file's name suggests.
        options.name.take_if(|_| text_columns.is_empty());
        let types = text_columns.iter().map(|it| (it.clone(), CellType::Text));
        options.types = types.chain(options.types).collect();
        let mut items = Vec::new();
        let summary = local_table::read(file, &options, |item| {
            items.push(item.to_owned());
            Ok(())
        });
        summary.map(|summary| (items, summary))
    };
    let outcome = match read(columns) {
        Err(ReadError {
            cause: DatasetError::NotApplicable {
                option: "types", ..
            },
            ..
        }) => read(&[]),
        Err(ReadError {
            cause:
                DatasetError::UnknownColumn {
                    name,
                    columns: known,
                },
            ..
        }) if columns.contains(&name) => {
            return Err(unknown_column(&name, &known));
        }
        other => other,
    };
    outcome.map_err(|error| FileError {
        reason: error.to_string(),
    })
}

fn unknown_column(column: &str, known: &str) -> FileError {
    let reason = match known {
        "" => format!("--file-column {column} needs a table, and its items have no columns"),
        known => {
            format!("--file-column {column} is not one of its columns, which are {known:.1000}")
        }
    };
    FileError { reason }
}

/// Finds the file that a cell names: from the working directory, as a shell would, and else from the sheet's.
struct Locator<'a> {
    directory: &'a Path,
    /// Set by the first path that exists beside a sheet in another directory.
    note: Option<String>,
}

impl<'a> Locator<'a> {
    fn new(sheet: &'a Path) -> Self {
        let directory = sheet.parent().unwrap_or(Path::new(""));
        Self {
            directory,
            note: None,
        }
    }

    fn locate(&mut self, cell: &str) -> PathBuf {
        // A sheet from Windows has backslashes.
        let spellings = [PathBuf::from(cell), cell.replace('\\', "/").into()];
        let here = spellings.iter().find(|path| path.exists());
        let mut beside = spellings.iter().map(|path| self.directory.join(path));
        let beside = beside.find(|path| path.exists());
        let real = |path: &Path| fs::canonicalize(path).ok();
        if self.note.is_none() {
            self.note = match (here, &beside) {
                (Some(here), Some(beside)) if real(here) != real(beside) => Some(format!(
                    "Paths such as {cell} are read from the working directory, although {} exists too",
                    beside.display()
                )),
                (None, Some(_)) => Some(format!(
                    "Paths such as {cell} are not in the working directory, and are read from {}",
                    self.directory.display()
                )),
                _ => None,
            };
        }
        here.cloned().or(beside).unwrap_or_else(|| cell.into())
    }
}
