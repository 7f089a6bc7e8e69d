//! The row source for XLSX, with limits against zip bombs.

use std::fs::File;
use std::io::{self, Cursor, Read, Seek, SeekFrom, Write};
use std::rc::Rc;

use calamine::{
    DataRef, Dimensions, ExcelDateTime, Reader, SheetType, SheetVisible, Xlsx, XlsxError,
};
use http_api::OptionStyle;
use shared::limits::{MAX_SHEET_ROWS, MAX_WORKBOOK_BYTES};
use zip::ZipArchive;
use zip::result::ZipError;

use super::classify::FORMULA;
use super::hidden;
use super::row::{Cell, Gap, Kind, Row, Source, Visit};
use crate::error::DatasetError;

const MAX_BYTES: u64 = 1024 * 1024 * 1024;
/// Limit on the expanded size of a sheet's cells: many can share one long string, and one cell in the last column makes
/// a row of thousands.
const MAX_SHEET_BYTES: u64 = 4 * 1024 * 1024 * 1024;
/// Number of rows read to tell whether a sheet has a table.
const PROBED_ROWS: usize = 20;
/// Limits on probing: the number of sheets, and their total size if each were as large as the largest zip entry. Many
/// sheets can share one entry, whose first rows may be far down.
const MAX_PROBED: u64 = 1024;
const MAX_PROBED_BYTES: u64 = 8 * MAX_BYTES;
/// The column limit of spreadsheet programs.
const MAX_COLUMNS: usize = 16_384;
/// 2⁵³, above which a workbook's numbers may have lost digits.
const LARGEST_EXACT: f64 = 9_007_199_254_740_992.0;

type Content = Cursor<Rc<[u8]>>;
type Book = Xlsx<Content>;

pub(super) struct Workbook {
    book: Book,
    archive: ZipArchive<Content>,
    /// Size limit of one row.
    max_bytes: usize,
    /// Maximum number of sheets to probe.
    max_probed: usize,
}

impl Workbook {
    /// Opens a workbook, after checking its unpacked size against zip bombs.
    pub(super) fn open(mut file: &File, max_bytes: usize) -> Result<Self, DatasetError> {
        if file.metadata()?.len() > MAX_WORKBOOK_BYTES {
            return Err(DatasetError::WorkbookTooLarge { limit: "64 MiB" });
        }
        file.seek(SeekFrom::Start(0))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let directory = ZipArchive::new(Cursor::new(&bytes))
            .map_err(zip_error)?
            .central_directory_start();
        align_times(&mut bytes, directory);
        let mut archive = ZipArchive::new(Content::new(bytes.into())).map_err(zip_error)?;
        if !archive
            .file_names()
            .any(|name| name.is_ok_and(|name| name.ends_with("workbook.xml")))
        {
            return Err(DatasetError::NotText {
                found: "an archive",
                advice: "unpack it, or save a spreadsheet as XLSX or CSV",
            });
        }
        let (mut remaining, mut largest) = (MAX_BYTES, 1);
        for part in 0..archive.len() {
            let mut part = archive.by_index(part).map_err(zip_error)?;
            // The declared size may be false, so count the actual bytes.
            let declared = part.size();
            let bytes = match declared > remaining {
                true => declared,
                false => io::copy(&mut part.by_ref().take(remaining + 1), &mut io::sink())
                    .map_err(|error| workbook_error(XlsxError::Io(error)))?,
            };
            largest = largest.max(bytes);
            remaining = remaining
                .checked_sub(bytes)
                .ok_or(DatasetError::WorkbookTooLarge {
                    limit: "1 GiB unpacked",
                })?;
        }
        let book = Xlsx::new(archive.clone().into_inner()).map_err(workbook_error)?;
        let max_probed = MAX_PROBED.min(MAX_PROBED_BYTES / largest) as usize;
        Ok(Self {
            book,
            archive,
            max_bytes,
            max_probed,
        })
    }

    /// Selects the requested sheet, or else the only visible one with a table. In that case, also returns a note that
    /// names the other sheets.
    pub(super) fn sheet(
        &mut self,
        requested: Option<&str>,
        style: OptionStyle,
    ) -> Result<(Sheet<'_>, Option<String>), DatasetError> {
        let sheets = self.book.sheets_metadata().iter();
        let sheets = sheets.filter(|sheet| sheet.typ == SheetType::WorkSheet);
        let is_visible = |visible| visible == SheetVisible::Visible;
        let mut all = sheets.map(|sheet| (sheet.name.clone(), is_visible(sheet.visible)));
        let mut sheets: Vec<(String, bool)> = all.by_ref().take(self.max_probed).collect();
        sheets.extend(all.find(|(name, _)| Some(name.as_str()) == requested));
        let mut filled = Vec::new();
        for (name, is_visible) in sheets {
            let mut rows = 0;
            let mut columns = 0;
            let probed =
                Sheet::new(&mut self.book, name.clone(), self.max_bytes).each(&mut |row| {
                    rows += 1;
                    let used = row.cells.iter().filter(|cell| cell.from < cell.to).count();
                    columns = columns.max(used);
                    Ok(rows < PROBED_ROWS)
                });
            match probed {
                // Do not fail yet: this sheet may not be the one that is selected.
                Err(DatasetError::ItemTooLarge { .. }) => rows += 1,
                probed => probed?,
            }
            if rows > 0 {
                filled.push((name, is_visible, rows > 1 && columns > 1));
            }
        }
        let names = |but: &str| {
            let names = filled.iter().map(|(name, ..)| name.as_str());
            let names: Vec<&str> = names.filter(|name| *name != but).collect();
            names.join(", ")
        };
        let tables = filled
            .iter()
            .filter(|(_, is_visible, is_table)| *is_visible && *is_table);
        let tables = Vec::from_iter(tables);
        let found = match requested {
            Some(requested) => filled.iter().find(|(name, ..)| name == requested),
            None if tables.len() > 1 => {
                let names = Vec::from_iter(tables.iter().map(|(name, ..)| name.as_str()));
                return Err(DatasetError::SeveralSheets {
                    sheets: names.join(", "),
                });
            }
            None => {
                (tables.first().copied()).or(filled.iter().find(|(_, is_visible, _)| *is_visible))
            }
        };
        let Some((name, ..)) = found else {
            return Err(match requested {
                Some(requested) if !filled.is_empty() => DatasetError::UnknownSheet {
                    name: requested.to_owned(),
                    sheets: names(""),
                },
                None if !filled.is_empty() => DatasetError::HiddenSheets { sheets: names("") },
                _ => DatasetError::Empty,
            });
        };
        let note = (requested.is_none() && filled.len() > 1).then(|| {
            format!(
                "Only the sheet '{name}' was read; set {} to choose another: {}",
                style.option("sheet", "NAME"),
                names(name)
            )
        });
        let mut sheet = Sheet::new(&mut self.book, name.clone(), self.max_bytes);
        sheet.hidden =
            hidden::columns(&mut self.archive, name, MAX_COLUMNS).map_err(workbook_error)?;
        sheet.hidden_lines = hidden::lines(&mut self.archive, name).map_err(workbook_error)?;
        Ok((sheet, note))
    }
}

/// Copies each entry's modification time from the central directory to its local header. Some writers read the clock
/// twice, and the `zip` crate rejects the difference. Stops at anything unexpected, which that crate then reports.
fn align_times(zip: &mut [u8], directory: u64) -> Option<()> {
    let mut at = usize::try_from(directory).ok()?;
    loop {
        let entry: [u8; 46] = *zip.get(at..)?.first_chunk()?;
        if !entry.starts_with(b"PK\x01\x02") {
            return None;
        }
        let short = |at: usize| usize::from(u16::from_le_bytes([entry[at], entry[at + 1]]));
        let offset = short(42) | short(44) << 16;
        if let Some(local) = zip
            .get_mut(offset..)
            .and_then(<[u8]>::first_chunk_mut::<14>)
            && local.starts_with(b"PK\x03\x04")
        {
            local[10..].copy_from_slice(&entry[12..16]);
        }
        // The name, the extra field and the comment follow.
        at += entry.len() + short(28) + short(30) + short(32);
    }
}

pub(super) struct Sheet<'w> {
    book: &'w mut Book,
    pub(super) name: String,
    /// The first line with a number that may have lost digits.
    pub(super) rounded: Option<u64>,
    /// Whether each column is hidden. It is empty while the sheet is only probed.
    pub(super) hidden: Vec<bool>,
    pub(super) hidden_lines: Vec<u64>,
    max_bytes: usize,
}

impl<'w> Sheet<'w> {
    fn new(book: &'w mut Book, name: String, max_bytes: usize) -> Self {
        Self {
            book,
            name,
            rounded: None,
            hidden: Vec::new(),
            hidden_lines: Vec::new(),
            max_bytes,
        }
    }

    /// Returns the ranges of merged cells, in the order of their first cells.
    pub(super) fn merged_ranges(&mut self) -> Result<Vec<Dimensions>, DatasetError> {
        let ranges = self.book.merge_cells_by_sheet_name(&self.name);
        let mut ranges = ranges.map_err(workbook_error)?;
        ranges.sort_unstable_by_key(|range| range.start);
        Ok(ranges)
    }
}

impl Source for Sheet<'_> {
    fn each(&mut self, visit: &mut Visit<'_>) -> Result<(), DatasetError> {
        let mut reader = self
            .book
            .worksheet_cells_reader(&self.name)
            .map_err(workbook_error)?;
        let (mut line, mut last_filled) = (0_u64, 0);
        let mut remaining = MAX_SHEET_BYTES;
        let mut text = Vec::new();
        let mut cells = Vec::new();
        loop {
            let next = reader.next_cell_with_formula_metadata();
            let next = next.map_err(workbook_error)?.map(|cell| (cell.pos, cell));
            let next_line = next.as_ref().map(|((row, _), _)| u64::from(*row) + 1);
            if next_line != Some(line) {
                let row = Row {
                    line,
                    text: &text,
                    cells: &cells,
                    gap: Gap {
                        delimited: 0,
                        blank: line.saturating_sub(last_filled + 1),
                    },
                };
                if !row.is_empty() {
                    if line > MAX_SHEET_ROWS {
                        let limit = "1,048,576 rows";
                        return Err(DatasetError::WorkbookTooLarge { limit });
                    }
                    if !visit(&row)? {
                        return Ok(());
                    }
                    last_filled = last_filled.max(line);
                }
                let taken = text.len() + size_of_val(cells.as_slice());
                let left = remaining.checked_sub(taken as u64);
                remaining = left.ok_or(DatasetError::WorkbookTooLarge {
                    limit: "4 GiB in the cells of a sheet",
                })?;
                text.clear();
                cells.clear();
            }
            let (Some(((_, column), cell)), Some(next_line)) = (next, next_line) else {
                return Ok(());
            };
            line = next_line;
            let value = &cell.value;
            if let DataRef::Float(number) = value
                && number.abs() > LARGEST_EXACT
            {
                self.rounded.get_or_insert(line);
            }
            let from = text.len();
            let kind = if cell.formula.is_some() && *value == DataRef::Empty {
                text.extend_from_slice(FORMULA.as_bytes());
                Kind::Formula
            } else {
                write(value, &mut text)?
            };
            let to = text.len();
            if to > self.max_bytes {
                let max = self.max_bytes;
                return Err(DatasetError::ItemTooLarge { line, max });
            }
            // Skip empty cells: formatting often extends beyond the data.
            if from == to {
                continue;
            }
            let column = usize::try_from(column).unwrap_or(usize::MAX);
            if column >= MAX_COLUMNS {
                let limit = "16,384 columns";
                return Err(DatasetError::WorkbookTooLarge { limit });
            }
            if cells.len() <= column {
                cells.resize(column + 1, Cell::plain(0, 0));
            }
            cells[column] = Cell { from, to, kind };
        }
    }

    fn has_short_rows(&self) -> bool {
        true
    }

    fn delimiter(&self) -> Option<u8> {
        None
    }
}

/// Appends a cell's text, and returns its kind.
fn write(value: &DataRef<'_>, text: &mut Vec<u8>) -> io::Result<Kind> {
    let mut letters = |letters: &str, kind| {
        text.extend_from_slice(letters.trim().as_bytes());
        Ok(kind)
    };
    match value {
        DataRef::Empty => Ok(Kind::Plain),
        DataRef::String(value) => letters(value, Kind::Text),
        DataRef::SharedString(value) => letters(value, Kind::Text),
        DataRef::DurationIso(value) => letters(value, Kind::Text),
        DataRef::DateTimeIso(value) => letters(value, Kind::Plain),
        DataRef::Error(error) => letters(&error.to_string(), Kind::Text),
        DataRef::Bool(value) => letters(if *value { "true" } else { "false" }, Kind::Boolean),
        DataRef::Int(value) => letters(&value.to_string(), Kind::Number),
        DataRef::Float(value) if !value.is_finite() => letters(&value.to_string(), Kind::Text),
        DataRef::Float(value) => {
            let is_long = *value != 0.0 && !(1e-7..1e21).contains(&value.abs());
            match is_long {
                true => write!(text, "{value:e}")?,
                false => write!(text, "{value}")?,
            }
            Ok(Kind::Number)
        }
        DataRef::DateTime(value) => write_time(*value, text),
    }
}

/// Appends an ISO date or date-time, or `HH:MM:SS` for a duration or a time without a date.
fn write_time(value: ExcelDateTime, text: &mut Vec<u8>) -> io::Result<Kind> {
    const DAY_MS: f64 = 24.0 * 60.0 * 60.0 * 1000.0;
    let days = value.as_f64();
    if !days.is_finite() {
        write!(text, "{days}")?;
        return Ok(Kind::Text);
    }
    if value.is_duration() || days < 1.0 {
        let sign = if days < 0.0 { "-" } else { "" };
        let seconds = (days.abs() * DAY_MS / 1000.0).round();
        let (hours, rest) = ((seconds / 3600.0).floor(), seconds % 3600.0);
        let (minutes, seconds) = ((rest / 60.0).floor(), rest % 60.0);
        write!(text, "{sign}{hours:02}:{minutes:02}:{seconds:02}")?;
        return Ok(Kind::Text);
    }
    let (year, month, day, hour, minute, second, milli) = value.to_ymd_hms_milli();
    write!(text, "{year:04}-{month:02}-{day:02}")?;
    if (hour, minute, second, milli) != (0, 0, 0, 0) {
        write!(text, "T{hour:02}:{minute:02}:{second:02}")?;
    }
    if milli != 0 {
        write!(text, ".{milli:03}")?;
    }
    Ok(Kind::Date)
}

/// Maps operating system errors to `Io`, and all others to `Workbook`.
fn workbook_error(error: XlsxError) -> DatasetError {
    if let XlsxError::Io(error) | XlsxError::Zip(ZipError::Io(error)) = error {
        return match error.raw_os_error() {
            Some(_) => DatasetError::Io(error),
            None => DatasetError::Workbook(error.to_string()),
        };
    }
    DatasetError::Workbook(error.to_string())
}

fn zip_error(error: ZipError) -> DatasetError {
    workbook_error(XlsxError::Zip(error))
}
