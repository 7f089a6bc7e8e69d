//! A table that is a directory of Parquet files, as Spark, Dask, DuckDB, Polars and pyarrow write it.
//!
//! Its partition columns exist only in directory names such as `year=2026`. The parts are read on this machine, because
//! there may be thousands.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Seek, Write};
use std::path::{Path, PathBuf};

use datasets::{DatasetError, Options, ReadError};
use http_api::{Column, ColumnType, DataFormat, DatasetSummary};
use percent_encoding::percent_decode_str;
use serde_json::json;

use super::directory::files_in;
use super::joined_tables::JoinedTables;
use super::local_table::{self, Cells};
use crate::connection::upload::{FileError, Pieces};
use crate::terminal::failure::Failure;
use crate::terminal::output;

const NULL: &str = "__HIVE_DEFAULT_PARTITION__";
const MAX_NOTES: usize = 10;
/// JavaScript keeps every number of so many digits.
const MAX_DIGITS: usize = 15;

#[derive(Debug)]
struct Part {
    path: PathBuf,
    /// The partition columns and their values, outermost first.
    partition: Vec<(String, String)>,
}

/// The outcome of reading all parts.
#[derive(Debug, Default)]
pub(super) struct Table {
    pub(super) rows: u64,
    pub(super) columns: Vec<Column>,
    pub(super) notes: Vec<String>,
    /// The number of parts that were left out because of an error.
    pub(super) failed: u64,
}

/// Appends the rows of all parts among and below `paths` to `pieces`, as NDJSON.
pub(super) fn read(
    paths: &[PathBuf],
    output: &Path,
    options: &Options,
    pieces: &mut Pieces<'_>,
    joined: &mut JoinedTables,
) -> Result<Table, Failure> {
    let mut table = Table::default();
    let parts = find(paths, output, &mut table)?;
    let keys = partition_columns(&parts, &values_of_whole_tables(paths));
    let mut first = None;
    for part in &parts {
        let (mut rows, read) = match read_part(part, &keys, options) {
            Ok(read) => read,
            // Writers leave a part without rows for each task that had none.
            Err(error) if matches!(error.cause, DatasetError::Empty) => continue,
            Err(error) => {
                let reason = error.to_string();
                table.report(&part.path, &FileError { reason });
                continue;
            }
        };
        push_all(&mut rows, pieces)?;
        table.rows += read.items;
        joined.add(&part.path, read.format, &read.columns, &read.doubts);
        first.get_or_insert(read.columns);
        let path = part.path.display();
        for note in read.notes {
            if table.notes.len() < MAX_NOTES && !table.notes.iter().any(|it| it.ends_with(&note)) {
                table.notes.push(format!("{path}: {note}"));
            }
        }
    }
    let own = first.ok_or_else(|| {
        let path = paths[0].display();
        Failure::message(format!("{path} has no Parquet rows that can be read"))
    })?;
    // A part with nested columns reports none, and a list of only the partition columns would mislead.
    let is_added = |key: &Column| !own.is_empty() && own.iter().all(|it| it.name != key.name);
    let added = keys.into_iter().filter(is_added);
    table.columns = own.iter().cloned().chain(added).collect();
    Ok(table)
}

impl Table {
    fn report(&mut self, path: &Path, error: &FileError) {
        output::err(&error.describe(path));
        self.failed += 1;
    }
}

fn find(paths: &[PathBuf], output: &Path, table: &mut Table) -> Result<Vec<Part>, Failure> {
    let (mut parts, mut others) = (Vec::new(), Vec::new());
    for root in paths {
        let files = match root.is_dir() {
            true => files_in(root, output, |path, error| table.report(path, &error)),
            false => vec![root.clone()],
        };
        for path in files {
            if let Some(log) = path.ancestors().find(|it| it.ends_with("_delta_log")) {
                return Err(Failure::message(format!(
                    "{} belongs to a Delta Lake table, whose files also hold deleted rows; export the table as Parquet",
                    log.display()
                )));
            }
            let mut own = path.ancestors().take_while(|it| it.starts_with(root));
            if own.any(|it| (it != root || paths.len() > 1) && is_bookkeeping(it)) {
                continue;
            }
            match is_parquet(&path) {
                true => parts.push(Part {
                    partition: partition_of(&path, root),
                    path,
                }),
                false => others.push(path),
            }
        }
    }
    if let Some(example) = others.first() {
        let count = output::counted(others.len() as u64, "file");
        let example = example.display();
        table.notes.push(format!(
            "Left out {count} of other formats, such as {example}"
        ));
    }
    Ok(parts)
}

/// Returns whether the name is like `_SUCCESS`, `_metadata` or `_temporary`, which hold no rows of the table.
fn is_bookkeeping(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().as_encoded_bytes();
    name.starts_with(b"_") && !name.contains(&b'=')
}

/// Hive's parts have no extension. A file that cannot be opened counts, so that its error is reported.
fn is_parquet(path: &Path) -> bool {
    let mut magic = [0; 4];
    has_extension(path)
        || File::open(path).map_or(true, |mut it| {
            it.read_exact(&mut magic).is_ok() && &magic == b"PAR1"
        })
}

fn has_extension(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    (["parquet", "parq", "pq"].iter()).any(|it| extension.eq_ignore_ascii_case(it))
}

/// Parses the `NAME=VALUE` directories between `root` and the file, and those that `root` itself ends with.
fn partition_of(file: &Path, root: &Path) -> Vec<(String, String)> {
    let mut partition = Vec::new();
    for directory in file.ancestors().skip(1) {
        match column_and_value(directory) {
            Some(pair) => partition.insert(0, pair),
            None if directory != root && directory.starts_with(root) => {}
            None => break,
        }
    }
    partition
}

fn column_and_value(directory: &Path) -> Option<(String, String)> {
    let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let name = directory.file_name()?.to_string_lossy();
    let (key, value) = name.split_once('=').filter(|(key, _)| !key.is_empty())?;
    Some((decoded(key), decoded(value)))
}

/// Returns the table's directory, if `path` is one of its partitions.
fn table_above(path: &Path) -> Option<PathBuf> {
    let table = path.ancestors().find(|it| column_and_value(it).is_none())?;
    // The parent of a single name is the empty path, which cannot be listed.
    (table != path).then(|| Path::new(".").join(table))
}

/// Returns all partition values of the tables of which `selected` names partitions.
fn values_of_whole_tables(selected: &[PathBuf]) -> Vec<(String, String)> {
    // A wildcard may select thousands of partitions of one table.
    let tables = BTreeSet::from_iter(selected.iter().filter_map(|it| table_above(it)));
    let mut pending = Vec::from_iter(tables);
    let mut values = Vec::new();
    while let Some(directory) = pending.pop() {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let path = entry.path();
            if let Some(pair) = column_and_value(&path)
                && entry.file_type().is_ok_and(|it| it.is_dir())
            {
                values.push(pair);
                pending.push(path);
            }
        }
    }
    values
}

/// Returns the partition columns of all parts. As in a CSV file, all values of a column decide its type together. Those
/// of `unselected` partitions count too, so that a row is the same however it is selected.
fn partition_columns(parts: &[Part], unselected: &[(String, String)]) -> Vec<Column> {
    let (mut names, mut kinds) = (Vec::new(), BTreeMap::new());
    let selected = parts.iter().flat_map(|part| &part.partition);
    for (name, _) in selected.clone() {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    for (name, value) in selected.chain(unselected).filter(|it| it.1 != NULL) {
        let kind = type_of(value);
        if *kinds.entry(name).or_insert(kind) != kind {
            kinds.insert(name, ColumnType::Text);
        }
    }
    let column = |name: &String| Column {
        name: name.clone(),
        kind: kinds.get(name).copied().unwrap_or(ColumnType::Text),
        is_empty: false,
    };
    names.into_iter().map(column).collect()
}

fn type_of(value: &str) -> ColumnType {
    let is_decimal = value.bytes().all(|it| b"-.0123456789".contains(&it));
    let digits = value.bytes().filter(u8::is_ascii_digit).count();
    // JSON has no leading zeros, so a postcode stays text.
    if is_decimal && digits <= MAX_DIGITS && serde_json::from_str::<f64>(value).is_ok() {
        ColumnType::Number
    } else if value.to_ascii_lowercase().parse::<bool>().is_ok() {
        ColumnType::Boolean
    } else {
        ColumnType::Text
    }
}

/// Writes a part's rows to a temporary file, so that a part with an error adds none.
fn read_part(
    part: &Part,
    keys: &[Column],
    options: &Options,
) -> Result<(File, DatasetSummary), ReadError> {
    let (mut rows, mut added) = (BufWriter::new(tempfile::tempfile()?), None);
    let read = local_table::read(&File::open(&part.path)?, options, |row| {
        let added = added.get_or_insert_with(|| added_fields(part, keys, row));
        writeln!(rows, "{}{added}}}", row.trim_suffix('}'))
    })?;
    let mut rows = rows.into_inner().map_err(io::Error::from)?;
    rows.rewind()?;
    Ok((rows, read))
}

/// Returns `,"NAME":VALUE` for each partition column that `row` lacks. Polars stores them in the parts too.
fn added_fields(part: &Part, keys: &[Column], row: &str) -> String {
    let own: Cells = serde_json::from_str(row).unwrap_or_default();
    let field = |key: &Column| {
        let value = part.partition.iter().rfind(|(name, _)| *name == key.name);
        let value = match value.map(|it| &it.1).filter(|it| *it != NULL) {
            None => "null".into(),
            Some(text) if key.kind == ColumnType::Text => json!(text).to_string(),
            Some(literal) => literal.to_ascii_lowercase(),
        };
        format!(",{}:{value}", json!(key.name))
    };
    let added = keys.iter().filter(|key| !own.contains_key(&key.name));
    added.map(field).collect()
}

fn push_all(rows: &mut File, pieces: &mut Pieces<'_>) -> Result<(), Failure> {
    let mut chunk = vec![0; super::CHUNK_BYTES];
    let unreadable = |error| Failure::message(format!("Cannot read a temporary file: {error}"));
    loop {
        match rows.read(&mut chunk).map_err(unreadable)? {
            0 => return Ok(()),
            read => pieces.push(&chunk[..read])?,
        }
    }
}

/// Returns a note if these are parts of a table that are about to be passed on unparsed.
pub(super) fn unparsed_note(files: &[PathBuf]) -> Option<String> {
    let mut data = files.iter().filter(|it| !is_bookkeeping(it)).peekable();
    (data.peek().is_some() && data.all(|it| has_extension(it))).then(|| {
        "Note: each Parquet file of the directory is one item; --format parquet reads their rows instead".into()
    })
}

/// Returns a note if a part that is read by itself lacks a partition column.
pub(super) fn missing_column_note(
    file: &Path,
    format: DataFormat,
    columns: &[Column],
) -> Option<String> {
    let mut partition = partition_of(file, file).into_iter();
    let (name, _) = partition.find(|(name, _)| columns.iter().all(|it| it.name != *name))?;
    (format == DataFormat::Parquet).then(|| {
        output::one_line(&format!(
            "Note: the partition column {name} is not read from the path {}; to get it, pass the table's directory with \
             --format parquet",
            file.display()
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partition_values_keep_their_meaning() {
        let parts = [
            "n=0/t/zip=01234/on=True/x=1.5/id=1234567890123456/a.parquet",
            "n=0/t/zip=10115/old/on=false/x=-2/id=__HIVE_DEFAULT_PARTITION__/a%3Db=c%2F%22/a.parquet",
        ]
        .map(|path| Part {
            partition: partition_of(path.as_ref(), "n=0/t".as_ref()),
            path: path.into(),
        });
        let keys = partition_columns(&parts, &[]);
        assert_eq!(
            added_fields(&parts[0], &keys, "{}"),
            r#","zip":"01234","on":true,"x":1.5,"id":"1234567890123456","a=b":null"#
        );
        assert_eq!(
            added_fields(&parts[1], &keys, r#"{"x":-2}"#),
            r#","zip":"10115","on":false,"id":null,"a=b":"c/\"""#
        );
        let selected = partition_of("t/y=1/m=2/a.parquet".as_ref(), "t/y=1".as_ref());
        assert_eq!(selected.len(), 2);
    }

    #[test]
    fn selected_partition_has_the_column_types_of_the_whole_table() {
        let table = tempfile::tempdir().unwrap();
        for directory in ["zip=10001/id=1/n=1", "zip=00501/id=a/n=2/other=3"] {
            fs::create_dir_all(table.path().join(directory)).unwrap();
        }
        let selected = table.path().join("zip=10001");
        let path = selected.join("id=1/n=1/a.parquet");
        let partition = partition_of(&path, &selected);
        let parts = [Part { path, partition }];
        let values = values_of_whole_tables(&[selected, table.path().join("zip=00501")]);
        assert_eq!(values.len(), 7, "each directory is listed once");
        let keys = partition_columns(&parts, &values);
        assert_eq!(
            added_fields(&parts[0], &keys, "{}"),
            r#","zip":"10001","id":"1","n":1"#
        );
    }
}
