//! XLSX output, written to a temporary file. Strings stay strings, except for the dates in the input's columns.

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, Seek, SeekFrom};

use datasets::export::xlsx::{Value, value};
use http_api::{Column, ColumnType, ProblemKind};
use rust_xlsxwriter::{ExcelDateTime, Format, Workbook, XlsxError};
use shared::limits::MAX_SHEET_ROWS;
use store::blobs::BlobError;
use tempfile::TempDir;

use super::{Page, Table, blocking};
use crate::http::problem::ApiError;

/// Estimated size of a cell in the ZIP file, excluding its text.
const PACKED_CELL_BYTES: u64 = 16;

/// Writes the table as a workbook, using `directory` for temporary files. The returned file is rewound and already
/// unlinked. `input` has the dataset's column types, if it has any.
pub(in super::super) async fn write(
    mut table: Table,
    input: &[Column],
    directory: TempDir,
) -> Result<File, ApiError> {
    let texts: HashSet<_> = input
        .iter()
        .filter(|it| it.kind == ColumnType::Text)
        .map(|it| &it.name)
        .collect();
    let names = table.columns.iter().take(table.item_columns);
    let mut has_dates: Vec<bool> = names.map(|name| !texts.contains(name)).collect();
    keep_date_columns(&mut table, &mut has_dates).await?;
    let mut sheet = blocking(move || Sheet::begin(table, has_dates, directory)).await?;
    while let Some(page) = sheet.table.next().await? {
        sheet = blocking(move || sheet.add(&page)).await?;
        let storage = &sheet.table.rows.source.export.app.storage;
        storage.check_disk(sheet.packed_bytes)?;
    }
    blocking(move || sheet.finish()).await
}

/// Clears the columns in which any value is not a date, so that no column mixes dates and text. It reads no further than
/// it must, which for most tables is one page.
async fn keep_date_columns(table: &mut Table, has_dates: &mut [bool]) -> Result<(), ApiError> {
    while has_dates.contains(&true)
        && let Some(page) = table.next().await?
    {
        for cells in table.cells(&page) {
            for (has_dates, cell) in has_dates.iter_mut().zip(&cells).filter(|it| *it.0) {
                *has_dates = match value(cell) {
                    Value::None => true,
                    Value::Text(text) => date(&text).is_some(),
                    Value::Boolean(_) | Value::Number(_) => false,
                };
            }
        }
    }
    table.rewind();
    Ok(())
}

struct Sheet {
    table: Table,
    /// For each column of the input, whether its strings are dates.
    has_dates: Vec<bool>,
    directory: TempDir,
    workbook: Workbook,
    /// Rows written so far, including the header.
    rows: u64,
    /// Rough upper bound of the additional disk space that the final ZIP file needs.
    packed_bytes: u64,
}

impl Sheet {
    fn begin(table: Table, has_dates: Vec<bool>, directory: TempDir) -> Result<Self, ApiError> {
        let mut workbook = Workbook::new();
        workbook.set_tempdir(directory.path()).map_err(unwritten)?;
        let sheet = workbook
            .add_worksheet_with_constant_memory()
            .map_err(unwritten)?;
        for (column, name) in (0..).zip(&table.columns) {
            sheet.write_string(0, column, name).map_err(unwritten)?;
        }
        Ok(Self {
            table,
            has_dates,
            directory,
            workbook,
            rows: 1,
            packed_bytes: 0,
        })
    }

    fn add(mut self, page: &Page) -> Result<Self, ApiError> {
        let sheet = self.workbook.worksheet_from_index(0).map_err(unwritten)?;
        let [day, time] =
            ["yyyy-mm-dd", "yyyy-mm-dd hh:mm:ss"].map(|it| Format::new().set_num_format(it));
        for cells in self.table.cells(page) {
            if self.rows == MAX_SHEET_ROWS {
                return Err(ApiError::Refused(
                    ProblemKind::NeedsCsv,
                    format!(
                        "The results exceed the {} rows of an XLSX sheet; use format=csv, or request a range with from and limit.",
                        MAX_SHEET_ROWS - 1
                    ),
                ));
            }
            let row = u32::try_from(self.rows).expect("MAX_SHEET_ROWS fits in u32");
            for (column, cell) in (0..).zip(&cells) {
                let written = match value(cell) {
                    Value::None => continue,
                    Value::Boolean(value) => sheet.write_boolean(row, column, value),
                    Value::Number(value) => sheet.write_number(row, column, value),
                    Value::Text(text) => {
                        self.packed_bytes += text.len() as u64;
                        let may_be_date = self.has_dates.get(usize::from(column)) == Some(&true);
                        match may_be_date.then(|| date(&text)).flatten() {
                            // A date that is wider than its column shows as ###.
                            Some(date) => sheet.set_column_width(column, 20).and_then(|sheet| {
                                sheet.write_datetime_with_format(
                                    row,
                                    column,
                                    date,
                                    if text.contains('T') { &time } else { &day },
                                )
                            }),
                            None => sheet.write_string(row, column, text),
                        }
                    }
                };
                self.packed_bytes += PACKED_CELL_BYTES;
                if let Err(XlsxError::MaxStringLengthExceeded) = written {
                    return Err(ApiError::Refused(
                        ProblemKind::NeedsCsv,
                        format!(
                            "The text in row {}, column '{}' exceeds the 32,767 characters of an XLSX cell; use format=csv.",
                            row + 1,
                            self.table.columns[usize::from(column)]
                        ),
                    ));
                }
                written.map_err(unwritten)?;
            }
            self.rows += 1;
        }
        Ok(self)
    }

    fn finish(mut self) -> Result<File, ApiError> {
        let written = tempfile::tempfile_in(self.directory.path()).and_then(|mut file| {
            self.workbook
                .save_to_writer(&file)
                .map_err(io::Error::other)?;
            file.seek(SeekFrom::Start(0))?;
            Ok(file)
        });
        written.map_err(|error| BlobError::Io(error).into())
    }
}

fn unwritten(error: XlsxError) -> ApiError {
    if let XlsxError::IoError(error) = error {
        return BlobError::Io(error).into();
    }
    tracing::error!(%error, "a workbook cannot be written");
    ApiError::Internal
}

/// Parses an ISO 8601 date that a workbook holds: from 1900 on, without a zone, and in whole milliseconds.
fn date(text: &str) -> Option<ExcelDateTime> {
    const PATTERN: &[u8] = b"0000-00-00T00:00:00.000000000";
    let fits =
        |(byte, wanted): (u8, &u8)| byte == *wanted || (*wanted == b'0' && byte.is_ascii_digit());
    let is_iso =
        matches!(text.len(), 10 | 16 | 19 | 21..=29) && text.bytes().zip(PATTERN).all(fits);
    let is_exact = text.bytes().skip(23).all(|digit| digit == b'0');
    (is_iso && is_exact).then(|| ExcelDateTime::parse_from_str(&text[..text.len().min(23)]).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_dates_that_a_workbook_can_hold_are_converted() {
        assert_eq!(date("2026-01-31").unwrap().to_excel(), 46053.0);
        assert_eq!(date("2026-01-31T12:00:00").unwrap().to_excel(), 46053.5);
        let of_python = date("2026-01-31T12:00:00.000000").unwrap();
        assert_eq!(of_python.to_excel(), 46053.5);
        for text in [
            "2026-02-30",
            "2026-01-31T12:00:00.000900",
            "1850-01-01",
            "2026-01-31T12:00:00Z",
            "2026-01",
            "12:00:00",
        ] {
            assert!(date(text).is_none(), "{text}");
        }
    }
}
