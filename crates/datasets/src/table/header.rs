//! Header row detection and column naming.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::classify::{classify, is_placeholder};
use super::dialect::most_common;
use super::row::{Cell, Kind, Row};
use super::shape;
use crate::error::{DatasetError, counted, excerpt};
use crate::options::{Header, Options};

/// Number of rows searched for the header; fewer if they exceed [`HEAD_BYTES`].
pub(super) const HEAD_ROWS: usize = 200;
pub(super) const HEAD_BYTES: usize = 4 * 1024 * 1024;

/// A copy of a row that outlives the read buffer.
#[derive(Debug)]
pub(super) struct OwnedRow {
    line: u64,
    text: Vec<u8>,
    cells: Vec<Cell>,
    follows_empty_row: bool,
}

impl OwnedRow {
    pub(super) fn new(row: &Row<'_>, follows_empty_row: bool) -> Self {
        // Workbooks may have the cells of a row in any order.
        let end = row.cells.iter().map(|cell| cell.to).max().unwrap_or(0);
        Self {
            line: row.line,
            text: row.text[..end].to_vec(),
            cells: row.cells.to_vec(),
            follows_empty_row,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.text.len() + size_of_val(&self.cells[..])
    }

    fn text(&self, column: usize) -> &[u8] {
        let cell = self.cells.get(column);
        cell.map_or(&[], |cell| &self.text[cell.from..cell.to])
    }

    fn is_filled(&self, column: usize) -> bool {
        !self.text(column).is_empty()
    }

    /// Returns a cell's readings other than text, as a bit set.
    fn readings(&self, column: usize) -> u8 {
        let cell = self.cells.get(column).filter(|cell| cell.from < cell.to);
        cell.map_or(0, |cell| classify(self.text(column), cell.kind).readings)
    }

    /// Whether the row has a value. A placeholder such as `NA` counts too, unless the row has a word above values.
    fn may_be_item(&self, below: &[Self]) -> bool {
        let columns = || (0..self.cells.len()).filter(|it| self.is_filled(*it));
        let is_missing = |column: usize| is_placeholder(self.text(column));
        let has_values = |column| below.first().is_some_and(|it| it.readings(column) != 0);
        columns().any(|it| self.readings(it) != 0)
            || columns().any(is_missing) && !columns().any(|it| !is_missing(it) && has_values(it))
    }

    fn unclear(&self) -> DatasetError {
        let cells = Vec::from_iter((0..self.cells.len()).map(|column| self.text(column)));
        DatasetError::UnclearHeader {
            line: self.line,
            near: excerpt(&cells.join(&b", "[..])),
        }
    }

    fn name(&self, column: usize) -> String {
        let text = String::from_utf8_lossy(self.text(column));
        let is_doubled = |cell: &Cell| cell.kind == Kind::Doubled;
        let text = match self.cells.get(column).is_some_and(is_doubled) {
            true => text.replace("\"\"", "\""),
            false => text.into_owned(),
        };
        // Spreadsheets break long names into lines.
        let parts: Vec<&str> = text.lines().map(str::trim).collect();
        parts.join(" ").trim().to_owned()
    }
}

/// A table's column names, and the line after which its data starts.
#[derive(Debug)]
pub(super) struct Layout {
    /// The last line before the data; 0 if there is none.
    pub(super) last_line: u64,
    /// The line with the names, if there is one.
    pub(super) header_line: Option<u64>,
    /// A line that the `header` option leaves out, although it may be an item.
    pub(super) lost_item: Option<u64>,
    pub(super) names: Vec<String>,
    /// For each column, whether its name was generated.
    pub(super) is_unnamed: Vec<bool>,
    pub(super) notes: Vec<String>,
}

/// Finds the header in the first rows of a table. With `has_short_rows`, rows may omit trailing empty cells.
pub(super) fn find(
    head: &[OwnedRow],
    options: &Options,
    has_short_rows: bool,
) -> Result<Layout, DatasetError> {
    let widths: Vec<usize> = head.iter().map(|row| row.cells.len()).collect();
    let most = widths.iter().copied().max().unwrap_or_default();
    let width = match has_short_rows {
        true => most,
        false => most_common(widths).map_or(0, |(width, _)| width),
    };
    let mut notes = Vec::new();
    let row = match options.header {
        Header::None => return Ok(unnamed(width, 0, notes)),
        Header::Lines {
            first,
            last,
            may_skip_values,
        } => {
            let found = head.iter().find(|row| row.line == first);
            let row = found.ok_or(DatasetError::NoHeader {
                line: first,
                searched: HEAD_ROWS,
            })?;
            let mut skipped = head.iter().filter(|it| first < it.line && it.line <= last);
            let below = &head[head.partition_point(|it| it.line <= last)..];
            let item = skipped.find(|it| !may_skip_values && it.may_be_item(below));
            return Ok(Layout {
                last_line: last,
                lost_item: item.map(|it| it.line),
                ..named(row, width.max(row.cells.len()), notes)
            });
        }
        Header::Auto => {
            let head = Head {
                rows: head,
                width,
                has_short_rows,
            };
            let first = head.first();
            let row = &head.rows[first];
            let role = head.role(first);
            let last_above = first.checked_sub(1).map(|above| &head.rows[above]);
            if let Some(above) = last_above {
                let verb = if row.line == 2 { "was" } else { "were" };
                let lines = counted(row.line - 1, "line");
                notes.push(format!("{lines} above the header {verb} left out"));
                if above.cells.len() > width && (role == Role::Values || head.is_text_below(first))
                {
                    return Err(DatasetError::WideHeader {
                        line: above.line,
                        names: above.cells.len(),
                        columns: width,
                    });
                }
                if role == Role::Values && head.is_short_header(above) {
                    return Err(DatasetError::ShortHeader {
                        line: above.line,
                        names: above.cells.len(),
                        columns: width,
                    });
                }
                // Without a header, a row with gaps is more likely data than a title.
                if role == Role::Values && head.may_be_data(above) {
                    return Err(match has_short_rows || above.cells.len() == width {
                        true => above.unclear(),
                        false => DatasetError::Ragged {
                            line: above.line,
                            cells: above.cells.len(),
                            columns: width,
                            near: excerpt(&above.text),
                        },
                    });
                }
            }
            match role {
                Role::Names if head.may_be_title(first) => {
                    return Err(DatasetError::UnclearTitle {
                        line: row.line,
                        near: excerpt(row.text(0)),
                    });
                }
                Role::Names => row,
                Role::Unclear => return Err(row.unclear()),
                Role::Values => {
                    notes.push(format!(
                        "Line {} has values, not names, so it is an item; {} makes it the header",
                        row.line,
                        options.style.option("header", row.line)
                    ));
                    return Ok(unnamed(width, row.line - 1, notes));
                }
            }
        }
    };
    Ok(named(row, width.max(row.cells.len()), notes))
}

/// The reading of a table's first row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Names,
    Values,
    /// The row looks like those below it, but could be names.
    Unclear,
}

/// The first rows of a table, for automatic header detection.
struct Head<'h> {
    rows: &'h [OwnedRow],
    width: usize,
    has_short_rows: bool,
}

impl Head<'_> {
    /// Returns the index of the first row that is not a title.
    fn first(&self) -> usize {
        let is_wide = |row: &OwnedRow| self.has_short_rows || row.cells.len() == self.width;
        let wide = || self.rows.iter().enumerate().filter(|(_, row)| is_wide(row));
        let is_used = |column: &usize| wide().any(|(_, row)| row.is_filled(*column));
        let columns: Vec<usize> = (0..self.width).filter(is_used).collect();
        let filled = |row: &OwnedRow| {
            columns
                .iter()
                .filter(|column| row.is_filled(**column))
                .count()
        };
        for (at, row) in wide() {
            let names = filled(row);
            // Programs that write a row index leave that column's name empty.
            let is_first_left_out = columns.first().is_some_and(|first| !row.is_filled(*first));
            if names == columns.len() || (names + 1 == columns.len() && is_first_left_out) {
                return at;
            }
            // A row with gaps is still the header, unless the next row is all names: then this one holds group titles.
            let has_all = |(_, row): (usize, &OwnedRow)| {
                filled(row) == columns.len()
                    && columns.iter().all(|column| row.readings(*column) == 0)
            };
            let next = wide().find(|(other, _)| *other > at);
            if names > 1 && 2 * names >= columns.len() && !next.is_some_and(has_all) {
                return at;
            }
        }
        wide().next().map_or(0, |(at, _)| at)
    }

    /// Compares a row with those below it, by the types of their cells and else by their shape.
    fn role(&self, at: usize) -> Role {
        let row = &self.rows[at];
        // The row's typed cells, each with the cells below it.
        let mut values = Vec::new();
        let (mut alike, mut unlike, mut has_gap) = (0, 0, false);
        for column in 0..self.width {
            let text = row.text(column);
            let rows = self.rows[at + 1..].iter();
            let rows = rows.filter(|it| it.is_filled(column) && !is_placeholder(it.text(column)));
            let below = Vec::from_iter(rows.clone().map(|it| it.text(column)));
            let shared = rows.map(|it| it.readings(column)).reduce(|a, b| a & b);
            match (row.readings(column), shared) {
                (_, Some(1..)) if is_placeholder(text) => alike += 1,
                _ if is_placeholder(text) => {}
                // An index has no name.
                (0, Some(1..)) if text.is_empty() && column == 0 => return Role::Names,
                // A missing value; or a postcode with a leading zero, or a long id, among shorter ones.
                (0, Some(1..)) if text.is_empty() || is_digits(text) && are_digits(&below) => {
                    has_gap = true;
                    alike += 1;
                }
                (0, Some(1..)) => return Role::Names,
                (1.., None) => values.push((text, below)),
                (own, Some(shared)) if own & shared != 0 => values.push((text, below)),
                _ if text.is_empty() => {}
                _ => match shape::is_like(text, &below) {
                    Some(true) => alike += 1,
                    Some(false) => unlike += 1,
                    None => {}
                },
            }
        }
        match sequence_of(&values) {
            Some(range) => {
                let mut below = values.iter().flat_map(|(_, below)| below).peekable();
                let is_like = |text: &&[u8]| integer(text).is_some_and(|it| range.contains(&it));
                match below.peek().is_some() && below.all(is_like) {
                    true => Role::Unclear,
                    false => Role::Names,
                }
            }
            None if !values.is_empty() && has_gap => Role::Unclear,
            None if !values.is_empty() => Role::Values,
            None if alike > 0 && alike >= unlike => Role::Unclear,
            None => Role::Names,
        }
    }

    /// Whether the first row of a single column is a comment or a code fence, or is set apart from text below it. Only in
    /// wider tables does a title have fewer cells than the header.
    fn may_be_title(&self, at: usize) -> bool {
        let text = self.rows[at].text(0);
        let is_apart = |next: &OwnedRow| next.follows_empty_row && next.readings(0) == 0;
        self.width == 1
            && (text.starts_with(b"# ")
                || text.starts_with(b"```")
                || self.rows.get(at + 1).is_some_and(is_apart))
    }

    /// Whether the rows below one have only text, so that nothing shows it to be their header.
    fn is_text_below(&self, at: usize) -> bool {
        let mut rows = self.rows[at + 1..].iter();
        rows.all(|row| (0..self.width).all(|column| row.readings(column) == 0))
    }

    /// Whether a row above the table has as many cells as its rows, or starts with a value.
    fn may_be_data(&self, row: &OwnedRow) -> bool {
        let filled = (0..row.cells.len()).find(|column| row.is_filled(*column));
        row.cells.len() == self.width || filled.is_some_and(|column| row.readings(column) != 0)
    }

    /// Whether a row looks like a header that is one name short.
    fn is_short_header(&self, row: &OwnedRow) -> bool {
        let names = row.cells.len();
        names > 1
            && names + 1 == self.width
            && (0..names).all(|column| row.is_filled(column) && row.readings(column) == 0)
    }
}

fn is_digits(text: &[u8]) -> bool {
    text.iter().all(u8::is_ascii_digit)
}

fn are_digits(cells: &[&[u8]]) -> bool {
    cells.iter().all(|text| is_digits(text))
}

fn integer(text: &[u8]) -> Option<u32> {
    std::str::from_utf8(text).ok()?.parse().ok()
}

/// Returns the range of the numbers that may name columns, if the cells are such: consecutive years, or the default
/// indices 0, 1, 2, ….
fn sequence_of(cells: &[(&[u8], Vec<&[u8]>)]) -> Option<Range<u32>> {
    const YEARS: Range<u32> = 1800..2200;
    let numbers = cells.iter().map(|(text, _)| integer(text));
    let numbers = numbers.collect::<Option<Vec<u32>>>()?;
    let is_rising = |pair: &[u32]| pair[0].checked_add(1) == Some(pair[1]);
    match numbers[..] {
        _ if numbers.len() < 2 || !numbers.windows(2).all(is_rising) => None,
        [0, ..] => Some(0..u32::MAX),
        _ => YEARS.contains(&numbers[0]).then_some(YEARS),
    }
}

fn unnamed(width: usize, last_line: u64, notes: Vec<String>) -> Layout {
    Layout {
        last_line,
        header_line: None,
        lost_item: None,
        names: (1..=width).map(generated_name).collect(),
        is_unnamed: vec![true; width],
        notes,
    }
}

fn generated_name(number: usize) -> String {
    format!("column{number}")
}

/// Names each column after its header cell, and makes the names unique.
fn named(header: &OwnedRow, width: usize, mut notes: Vec<String>) -> Layout {
    let written: Vec<String> = (0..width).map(|column| header.name(column)).collect();
    let mut names = Names::new(&written);
    let mut given = Vec::with_capacity(width);
    for (number, name) in (1..).zip(&written) {
        if name.is_empty() {
            given.push(names.allocate(&generated_name(number)));
            continue;
        }
        let own = names.allocate(name);
        if own != *name {
            notes.push(format!(
                "Column {number} repeats the name '{name}', and became '{own}'"
            ));
        }
        given.push(own);
    }
    Layout {
        last_line: header.line,
        header_line: Some(header.line),
        lost_item: None,
        names: given,
        is_unnamed: written.iter().map(String::is_empty).collect(),
        notes,
    }
}

/// An allocator of unique column names.
struct Names<'n> {
    written: BTreeSet<&'n str>,
    given: BTreeSet<String>,
    /// The last numeric suffix used for each repeated name.
    numbers: BTreeMap<String, u32>,
}

impl<'n> Names<'n> {
    fn new(written: &'n [String]) -> Self {
        Self {
            written: written.iter().map(String::as_str).collect(),
            given: BTreeSet::new(),
            numbers: BTreeMap::new(),
        }
    }

    /// Returns `name`, with a numeric suffix if an earlier column has it.
    fn allocate(&mut self, name: &str) -> String {
        let mut own = name.to_owned();
        while !self.given.insert(own.clone()) {
            let number = self.numbers.entry(name.to_owned()).or_insert(1);
            own = loop {
                *number += 1;
                let next = format!("{name}_{number}");
                if !self.written.contains(next.as_str()) {
                    break next;
                }
            };
        }
        own
    }
}
