//! The columns and rows that a sheet hides, which `calamine` does not report.

use std::collections::BTreeSet;
use std::io::{BufReader, Read, Seek};

use calamine::XlsxError;
use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use shared::limits::MAX_SHEET_ROWS;
use zip::ZipArchive;

use super::row::Source;
use crate::error::DatasetError;

/// Returns whether each of the first `width` columns of a sheet is hidden.
pub(super) fn columns(
    archive: &mut ZipArchive<impl Read + Seek>,
    sheet: &str,
    width: usize,
) -> Result<Vec<bool>, XlsxError> {
    let path = path_of(archive, sheet)?;
    // For each column, the end of the longest hidden range that begins there. A file may have millions of ranges.
    let mut ends = vec![0; width];
    each_element(archive, &path, "col", |range| {
        let number = |name| attribute(range, name)?.parse::<f64>().ok();
        if is_hidden(range, "width")
            && let Some(first) = number("min")
            && let Some(end) = ends.get_mut((first as usize).saturating_sub(1))
        {
            *end = (*end).max(number("max").unwrap_or(first) as usize);
        }
    })?;
    let mut reached = 0;
    let is_covered = |(column, end): (usize, usize)| {
        reached = end.max(reached);
        column < reached
    };
    Ok(ends.into_iter().enumerate().map(is_covered).collect())
}

/// Returns the lines of a sheet that are hidden, by hand or by a filter, in ascending order.
pub(super) fn lines(
    archive: &mut ZipArchive<impl Read + Seek>,
    sheet: &str,
) -> Result<Vec<u64>, XlsxError> {
    let path = path_of(archive, sheet)?;
    let (mut lines, mut line) = (BTreeSet::new(), 0_u64);
    each_element(archive, &path, "row", |row| {
        let number = attribute(row, "r").and_then(|it| it.parse().ok());
        line = number.unwrap_or(line.saturating_add(1));
        if line <= MAX_SHEET_ROWS && is_hidden(row, "ht") {
            lines.insert(line);
        }
    })?;
    Ok(Vec::from_iter(lines))
}

/// Returns those of the ascending `lines` that have cells and follow the line `header`.
pub(super) fn filled(
    table: &mut dyn Source,
    header: u64,
    lines: &[u64],
) -> Result<Vec<u64>, DatasetError> {
    let mut filled = BTreeSet::new();
    if !lines.is_empty() {
        table.each(&mut |row| {
            if row.line > header && lines.binary_search(&row.line).is_ok() {
                filled.insert(row.line);
            }
            Ok(true)
        })?;
    }
    Ok(Vec::from_iter(filled))
}

/// Whether a row or column is marked as hidden, or has 0 in the attribute `size`.
fn is_hidden(element: &BytesStart<'_>, size: &str) -> bool {
    attribute(element, "hidden").is_some_and(|it| it == "1" || it == "true")
        || attribute(element, size).is_some_and(|it| it.parse() == Ok(0.0))
}

/// Follows the package's relationships to the part that has a sheet's cells.
fn path_of(archive: &mut ZipArchive<impl Read + Seek>, sheet: &str) -> Result<String, XlsxError> {
    let book = target(archive, "", |it| {
        attribute(it, "Type").is_some_and(|it| it.ends_with("/officeDocument"))
    })?;
    let mut id = None;
    each_element(archive, &book, "sheet", |it| {
        if id.is_none() && attribute(it, "name").is_some_and(|it| it == sheet) {
            id = attribute(it, "id");
        }
    })?;
    target(archive, &book, |it| attribute(it, "Id") == id)
}

/// Returns the path to which a relationship of the part `source` leads. An empty `source` is the package.
fn target(
    archive: &mut ZipArchive<impl Read + Seek>,
    source: &str,
    is_wanted: impl Fn(&BytesStart<'_>) -> bool,
) -> Result<String, XlsxError> {
    let (directory, name) = source.split_at(source.rfind('/').map_or(0, |it| it + 1));
    let (list, mut found) = (format!("{directory}_rels/{name}.rels"), None);
    each_element(archive, &list, "Relationship", |it| {
        if is_wanted(it) {
            found = attribute(it, "Target");
        }
    })?;
    let found = found.ok_or(XlsxError::RelationshipNotFound)?;
    Ok(match found.strip_prefix('/') {
        Some(absolute) => absolute.to_owned(),
        None => format!("{directory}{found}"),
    })
}

/// Visits the elements with a name in one part. Only a search for rows goes on into the cells of a sheet.
fn each_element(
    archive: &mut ZipArchive<impl Read + Seek>,
    path: &str,
    name: &str,
    mut visit: impl FnMut(&BytesStart<'_>),
) -> Result<(), XlsxError> {
    // Writers differ in their capitals and slashes.
    let normalized = |path: &str| path.replace('\\', "/").to_ascii_lowercase();
    let wanted = normalized(path);
    let index = (archive.file_names()).position(|it| it.is_ok_and(|it| normalized(&it) == wanted));
    let index = index.ok_or_else(|| XlsxError::FileNotFound(path.to_owned()))?;
    let mut reader = Reader::from_reader(BufReader::new(archive.by_index(index)?));
    reader.config_mut().check_end_names = false;
    let mut buffer = Vec::new();
    loop {
        buffer.clear();
        let event = reader.read_event_into(&mut buffer)?;
        if let Event::Start(element) | Event::Empty(element) = &event {
            match element.local_name().as_ref() {
                "sheetData" if name != "row" => return Ok(()),
                found if found == name => visit(element),
                _ => {}
            }
        } else if event == Event::Eof {
            return Ok(());
        }
    }
}

/// Returns an attribute's value, whatever its namespace.
fn attribute(element: &BytesStart<'_>, name: &str) -> Option<String> {
    let mut all = element.attributes();
    let mut all = all.with_checks(false).map_while(Result::ok);
    let found = all.find(|it| it.key.local_name().as_ref() == name)?;
    Some(unescape(&found.value).ok()?.into())
}
