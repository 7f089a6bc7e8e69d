//! The table reader for CSV and XLSX: each row becomes an object.
//!
//! Rows are read twice, to infer the column types and then to write the items. No rows are kept in memory, and types
//! depend on the whole column.

mod candidates;
mod classify;
mod column;
mod date;
mod dialect;
mod doubts;
mod header;
mod hidden;
mod inference;
mod merged;
mod missing;
mod number;
mod record;
mod row;
mod shape;
mod text;
mod totals;
mod typed;
mod variety;
mod workbook;

use std::collections::BTreeMap;
use std::fs::File;

use calamine::Dimensions;
use encoding_rs::Encoding;
use http_api::{Column as ColumnView, DataFormat, DatasetSummary, Doubt};

pub(crate) use classify::{infinity, is_clearly_missing, is_code};
pub(crate) use dialect::Dialect;
pub(crate) use doubts::limit as limit_doubts;
pub(crate) use typed::typed_number;
pub use typed::{UnclearValue, text_note, typed_values};

use crate::error::{DatasetError, counted, excerpt};
use crate::items::Items;
use crate::options::{CellType, Header, HiddenRows, MergedCells, Options, Totals};
use crate::string::write_text;
use column::Column;
use doubts::FirstRow;
use header::{HEAD_BYTES, HEAD_ROWS, Layout, OwnedRow};
use inference::{Inference, Notation};
use merged::Merged;
use missing::Blanked;
use row::{Row, Source};

/// Maximum number of notes; more would bury the important ones.
const MAX_NOTES: usize = 20;

/// Maximum number of column names in an error message.
const MAX_NAMES: usize = 50;

/// A sheet's merged ranges, and its hidden columns and rows.
#[derive(Debug, Clone, Copy, Default)]
struct Formatting<'s> {
    merged: &'s [Dimensions],
    /// Whether each column is hidden.
    hidden: &'s [bool],
    /// In ascending order.
    hidden_lines: &'s [u64],
}

/// Reads delimited text, such as CSV.
pub(crate) fn read_text(
    file: &File,
    encoding: &'static Encoding,
    dialect: Dialect,
    options: &Options,
    items: Items<'_>,
) -> Result<DatasetSummary, DatasetError> {
    let mut table = text::TextTable {
        file,
        encoding,
        dialect,
        max_bytes: items.max_bytes(),
        has_short_rows: options.has_short_rows,
        joined: None,
        trailing: 0,
    };
    let mut summary = read(
        &mut table,
        Formatting::default(),
        options,
        items,
        DataFormat::Csv,
    )?;
    if let Some((line, last)) = table.joined {
        summary.notes.push(format!(
            "Lines {line} to {last} are one row, because a quote joins them; correct the quote, or set {} if they are separate rows",
            options.style.option("quote", "none")
        ));
    }
    if table.trailing > 0 {
        let lines = counted(table.trailing, "line");
        let note = format!("The table ends before {lines} with only delimiters");
        summary.notes.push(note);
    }
    summary.delimiter = Some(char::from(dialect.delimiter).to_string());
    Ok(summary)
}

/// Reads a sheet of a workbook.
pub(crate) fn read_workbook(
    file: &File,
    options: &Options,
    items: Items<'_>,
) -> Result<DatasetSummary, DatasetError> {
    let mut workbook = workbook::Workbook::open(file, items.max_bytes())?;
    let (mut sheet, note) = workbook.sheet(options.sheet.as_deref(), options.style)?;
    let formatting = Formatting {
        merged: &sheet.merged_ranges()?,
        hidden: &std::mem::take(&mut sheet.hidden),
        hidden_lines: &std::mem::take(&mut sheet.hidden_lines),
    };
    let mut summary = read(&mut sheet, formatting, options, items, DataFormat::Xlsx)?;
    if let Some(line) = sheet.rounded {
        summary.notes.push(format!(
            "Line {line} has a number of more than 15 digits, which workbooks round; store such numbers as text"
        ));
    }
    summary.sheet = Some(sheet.name);
    summary.notes.extend(note);
    Ok(summary)
}

fn read(
    table: &mut dyn Source,
    formatting: Formatting<'_>,
    options: &Options,
    items: Items<'_>,
    format: DataFormat,
) -> Result<DatasetSummary, DatasetError> {
    if options.missing.is_empty() {
        return read_rows(table, formatting, options, items, format);
    }
    let mut table = Blanked::new(table, &options.missing);
    let mut summary = read_rows(&mut table, formatting, options, items, format)?;
    summary.notes.extend(table.unused_marks().map(|mark| {
        let mark = excerpt(mark.as_bytes());
        format!("No cell is '{mark}', which was given as the mark for missing values")
    }));
    Ok(summary)
}

fn find_header(table: &mut dyn Source, options: &Options) -> Result<Layout, DatasetError> {
    let mut head = Vec::with_capacity(HEAD_ROWS);
    let (mut head_bytes, mut follows_empty_row) = (0, false);
    table.each(&mut |row| {
        // An empty row says nothing about the header, unless it is that of a single column without a name.
        if row.is_empty() && !(head.is_empty() && row.cells.len() == 1) {
            follows_empty_row = true;
            return Ok(true);
        }
        let row = OwnedRow::new(
            row,
            std::mem::take(&mut follows_empty_row) || row.gap.blank > 0,
        );
        head_bytes += row.bytes();
        head.push(row);
        Ok(head.len() < HEAD_ROWS && head_bytes < HEAD_BYTES)
    })?;
    if head.is_empty() {
        return Err(DatasetError::Empty);
    }
    header::find(&head, options, table.has_short_rows())
}

fn read_rows(
    table: &mut dyn Source,
    formatting: Formatting<'_>,
    options: &Options,
    mut items: Items<'_>,
    format: DataFormat,
) -> Result<DatasetSummary, DatasetError> {
    let mut layout = find_header(table, options)?;
    let mut notes = std::mem::take(&mut layout.notes);
    let Formatting { merged, hidden, .. } = formatting;
    let hidden_lines = hidden::filled(table, layout.last_line, formatting.hidden_lines)?;
    let withheld = match options.filtered {
        Some(HiddenRows::Keep) => &[][..],
        Some(HiddenRows::Skip) | None => &hidden_lines,
    };
    // By default, `infer` searches for totals only if it meets a label, which saves most tables a pass.
    let skipped = match options.totals {
        _ if !hidden_lines.is_empty() => {
            totals::lines_to_skip_in_sheet(table, layout.last_line, &options.totals, &hidden_lines)?
        }
        Totals::Reject => Vec::new(),
        Totals::Skip | Totals::Keep | Totals::Lines(_) => {
            totals::lines_to_skip(table, layout.last_line, &options.totals)?
        }
    };
    if !skipped.is_empty() {
        let lines = totals::listed(&skipped);
        notes.push(format!("The totals in {lines} were left out"));
    }
    let unlabelled = totals::named_in_vain(table, layout.last_line, &options.totals, &skipped)?;
    let in_header = merged.partition_point(|it| u64::from(it.start.0) < layout.last_line);
    let mut whole = Merged {
        table: &mut totals::Without {
            table,
            lines: &skipped,
        },
        ranges: &merged[in_header..],
        width: layout.names.len(),
        fills: options.merged == Some(MergedCells::Fill),
        max_bytes: items.max_bytes(),
        covered: BTreeMap::new(),
    };
    // A merged cell that begins in a hidden row still shows in the others.
    let table = &mut totals::Without {
        table: &mut whole,
        lines: withheld,
    };
    let (columns, mut doubts) = infer(table, &layout, hidden, options, &mut notes)?;
    let blank = write(table, &layout, &columns, &mut items)?;
    if options.filtered.is_none() && !withheld.is_empty() {
        let lines = totals::listed(withheld);
        doubts.insert(0, doubts::about_hidden_rows(&lines, options.style));
    }
    if let Some(line) = layout.lost_item {
        doubts.insert(0, doubts::about_lost_item(line, &layout, options.style));
    }
    if !unlabelled.is_empty() {
        doubts.push(doubts::about_unlabelled(&totals::listed(&unlabelled)));
    }
    if options.merged.is_none() {
        doubts.extend(whole.covered.iter().filter_map(|(at, line)| {
            Some(doubts::about_merged(
                &columns[*at].as_ref()?.name,
                *line,
                options.style,
            ))
        }));
    }
    if blank > 0 && options.header != Header::None {
        let rows = counted(blank, "empty row");
        if columns.iter().flatten().count() == 1 {
            notes.push(format!("The column has {rows}, with the value null"));
        } else if format == DataFormat::Xlsx {
            notes.push(format!("The table continues after {rows}, without an item"));
        }
    }
    if items.count() == 0 && !withheld.is_empty() {
        return Err(DatasetError::HiddenRows);
    }
    if items.count() == 0 {
        return Err(DatasetError::NoRows {
            line: layout.last_line,
        });
    }
    let mut summary = items.finish(format)?;
    let view = |column: Column| ColumnView {
        kind: column.kind(),
        is_empty: column.is_empty,
        name: column.name,
    };
    summary.columns = columns.into_iter().flatten().map(view).collect();
    summary.doubts = doubts;
    if notes.len() > MAX_NOTES {
        let more = notes.len() - MAX_NOTES;
        notes.truncate(MAX_NOTES);
        notes.push(format!("There are {more} further notes like these"));
    }
    summary.notes.extend(notes);
    Ok(summary)
}

/// Infers each column's type. Columns that are skipped, or have neither a name nor any values, become `None`. A hidden
/// column is skipped unless it has a requested type.
fn infer(
    table: &mut dyn Source,
    layout: &Layout,
    hidden: &[bool],
    options: &Options,
    notes: &mut Vec<String>,
) -> Result<(Vec<Option<Column>>, Vec<Doubt>), DatasetError> {
    let requested = |name: &String| {
        let mut types = options.types.iter();
        types
            .find(|(requested, _)| requested == name)
            .map(|(_, kind)| *kind)
    };
    let infer = |name: &String| Inference::new(name.clone(), requested(name));
    let mut columns: Vec<Inference> = layout.names.iter().map(infer).collect();
    check_types(&options.types, layout)?;
    let has_short_rows = table.has_short_rows();
    let (mut has_label, mut first_row) = (false, None);
    table.each(&mut |row| {
        if row.line <= layout.last_line {
            return Ok(true);
        }
        check_width(row, columns.len(), has_short_rows)?;
        for (column, cell) in columns.iter_mut().zip(row.cells) {
            let text = row.text_of(cell);
            if !text.is_empty() {
                column.add(text, cell.kind, row.line)?;
            }
        }
        has_label = has_label || totals::has_label(row);
        first_row.get_or_insert_with(|| FirstRow::of(row));
        Ok(true)
    })?;
    if has_label && options.totals == Totals::Reject {
        totals::lines_to_skip(table, layout.last_line, &options.totals)?;
    }
    let notation = Notation::of(table.delimiter(), &columns);
    let has_names = layout.is_unnamed.contains(&false);
    let mut withheld = Vec::new();
    let columns = columns.into_iter().zip(&layout.is_unnamed).zip(1..);
    let columns = columns.map(|((column, is_unnamed), number)| {
        if *is_unnamed && column.is_empty() {
            return None;
        }
        let requested = requested(&layout.names[number - 1]);
        if requested == Some(CellType::Skip) {
            return None;
        }
        if requested.is_none() && hidden.get(number - 1) == Some(&true) {
            // The notes and the doubt would quote its cells.
            let (column, doubt) = column.finish(notation, options.style, &mut Vec::new());
            let kind = doubt.is_none().then(|| column.kind());
            withheld.push(doubts::about_hidden(&column.name, kind, options.style));
            return None;
        }
        let (column, doubt) = column.finish(notation, options.style, notes);
        if *is_unnamed && has_names {
            notes.push(format!(
                "Column {number} has no name, and became '{}'",
                column.name
            ));
        }
        Some((column, doubt))
    });
    let columns = Vec::from_iter(columns);
    let doubtful = (columns.iter().flatten())
        .filter_map(|(column, doubt)| Some((&column.name, doubt.as_ref()?)));
    let mut doubts = doubts::of_columns(doubtful, layout.header_line.zip(first_row), options.style);
    doubts.extend(withheld);
    let columns = columns.into_iter().map(|it| it.map(|(column, _)| column));
    Ok((columns.collect(), doubts))
}

/// Rejects a `types` option that names an unknown column.
fn check_types(types: &[(String, CellType)], layout: &Layout) -> Result<(), DatasetError> {
    let mut unknown = types
        .iter()
        .filter(|(name, _)| !layout.names.contains(name));
    match unknown.next() {
        None => Ok(()),
        Some((name, _)) => Err(DatasetError::UnknownColumn {
            name: name.clone(),
            columns: layout.names[..layout.names.len().min(MAX_NAMES)].join(", "),
        }),
    }
}

/// Rejects a row with too few cells or with extra non-empty ones, because its cells may be shifted.
fn check_width(row: &Row<'_>, columns: usize, may_be_short: bool) -> Result<(), DatasetError> {
    let beyond = row.cells.get(columns..).unwrap_or_default();
    let is_short = row.cells.len() < columns && !may_be_short && !row.is_empty();
    if !is_short && beyond.iter().all(|cell| cell.from == cell.to) {
        return Ok(());
    }
    let end = row.cells.last().map_or(0, |cell| cell.to);
    Err(DatasetError::Ragged {
        line: row.line,
        cells: row.cells.len(),
        columns,
        near: excerpt(&row.text[..end]),
    })
}

/// Writes each row as an object. Returns the number of blank lines between them.
fn write(
    table: &mut dyn Source,
    layout: &Layout,
    columns: &[Option<Column>],
    items: &mut Items<'_>,
) -> Result<u64, DatasetError> {
    let mut fields = Vec::new();
    for (at, column) in columns.iter().enumerate() {
        let Some(column) = column else { continue };
        let mut name = vec![if fields.is_empty() { b'{' } else { b',' }];
        write_text(column.name.as_bytes(), &mut name);
        name.push(b':');
        fields.push((at, name, column));
    }
    if fields.is_empty() {
        return Err(DatasetError::Empty);
    }
    let mut json = Vec::new();
    let mut push = |row: &Row<'_>| {
        json.clear();
        for (at, name, column) in &fields {
            json.extend_from_slice(name);
            match row.cells.get(*at) {
                Some(cell) => column.write(row.text_of(cell), cell.kind, &mut json),
                None => json.extend_from_slice(b"null"),
            }
        }
        json.push(b'}');
        items.push(&json, row.line)
    };
    let (mut blank, mut has_begun) = (0, false);
    table.each(&mut |row| {
        if has_begun {
            blank += row.gap.blank;
            let empty_cells = if fields.len() == 1 { row.gap.blank } else { 0 };
            for _ in 0..row.gap.delimited + empty_cells {
                push(&Row { cells: &[], ..*row })?;
            }
        }
        has_begun |= row.line >= layout.last_line;
        if row.line > layout.last_line {
            push(row)?;
        }
        Ok(true)
    })?;
    Ok(blank)
}
