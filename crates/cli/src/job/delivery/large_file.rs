//! The file of a large result in directory output, which is converted in parts.

use std::io::Write;

use datasets::export::csv::CsvOptions;
use datasets::export::{JsonKind, StoredJson, TableError, TableFormat, is_ndjson};
use shared::outputs::Piece;

use super::downloads::{Downloads, WriteError, spooled, write_text};

/// Returns a small value that gets the same file name as `json`. Returns `None` if only the whole value shows which
/// files it has.
pub(super) const fn stand_in(json: &StoredJson) -> Option<&'static str> {
    match json.kind() {
        JsonKind::Rows => Some(r#"{"$rows":[]}"#),
        JsonKind::Text => Some(r#""""#),
        JsonKind::List | JsonKind::Other => Some("[]"),
        JsonKind::Tagged => None,
    }
}

/// Returns the content of the file `path`, as `in_named_format` does for a small result; `None` if there must be no file.
/// `is_named` says whether a template has named it.
pub(super) fn content(
    json: &StoredJson,
    (path, is_named): (&str, bool),
    csv: CsvOptions,
    downloads: &mut Downloads<'_>,
) -> Result<Option<Piece>, WriteError> {
    let (kind, mut has_file) = (json.kind(), true);
    let file = spooled(|to| {
        if kind == JsonKind::Text && is_named {
            write_text(json, to)?;
        } else if let Some(format) = TableFormat::of(path) {
            let written = match matches!(kind, JsonKind::Rows | JsonKind::List) {
                true => format.write(|| json.rows(), csv, to),
                false => format.write(|| Ok(std::iter::once(json.load())), csv, to),
            };
            has_file = written.map_err(|error| match error {
                TableError::Io(error) => WriteError::Io(error),
                TableError::Unfit(_) => WriteError::Unavailable(error.describe(path)),
            })?;
        } else if kind == JsonKind::Rows
            || kind == JsonKind::List && is_ndjson(path) && has_records(json)?
        {
            for row in json.rows()? {
                downloads.inline(&(row? + "\n"), to)?;
            }
        } else {
            json.each_part(|part| downloads.inline(part, to))?;
            writeln!(to)?;
        }
        Ok(())
    })?;
    Ok(has_file
        .then(|| downloads.adopt(file.into_inner()))
        .transpose()?)
}

/// Returns whether every element of a list is an object, as in a data frame.
fn has_records(list: &StoredJson) -> Result<bool, WriteError> {
    for row in list.rows()? {
        if !row?.starts_with('{') {
            return Ok(false);
        }
    }
    Ok(true)
}
