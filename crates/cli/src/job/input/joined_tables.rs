//! The doubts about several tables that become one dataset: those of each table, and columns that differ between them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use datasets::{UNLABELLED_TOTALS, VALUES_IN_HEADER};
use http_api::{Column, ColumnType, DataFormat, Doubt};

use crate::terminal::output;

#[derive(Debug, Default)]
pub(super) struct JoinedTables {
    /// Set by `--mixed-columns`.
    allows_mixed: bool,
    first: Option<PathBuf>,
    /// The first file with each column.
    columns: BTreeMap<String, PathBuf>,
    /// The type of each column, from the first file that has values in it.
    types: BTreeMap<String, (ColumnType, PathBuf)>,
    /// The first doubt about each column.
    doubts: BTreeMap<Option<String>, String>,
    /// For each file, the lines that its doubts advise as the header, such as `1-2`.
    advised_headers: Vec<Option<String>>,
    /// The first file in which `--header` skips a line with values, and the first in which it does not.
    with_skipped_values: Option<PathBuf>,
    without_skipped_values: Option<PathBuf>,
    /// The doubts about lines that `--totals` names, and that are items in their file.
    unlabelled: Vec<String>,
}

/// Returns the value of the `header` option in the advice of a doubt.
fn advised_header(message: &str) -> Option<&str> {
    let (_, advice) = message.rsplit_once("; ")?;
    advice.split_once(" header=")?.1.split(' ').next()
}

impl JoinedTables {
    pub(super) fn new(allows_mixed: bool) -> Self {
        Self {
            allows_mixed,
            ..Self::default()
        }
    }

    pub(super) fn add(
        &mut self,
        path: &Path,
        format: DataFormat,
        columns: &[Column],
        doubts: &[Doubt],
        notes: &[String],
    ) {
        for Doubt { column, message } in doubts {
            let located = format!("{}: {message}", path.display());
            if message.starts_with(UNLABELLED_TOTALS) {
                self.unlabelled.push(located);
            } else {
                self.doubts.entry(column.clone()).or_insert(located);
            }
        }
        let header = doubts.iter().find_map(|it| advised_header(&it.message));
        self.advised_headers.push(header.map(str::to_owned));
        let first = match notes.iter().any(|it| it.starts_with(VALUES_IN_HEADER)) {
            true => &mut self.with_skipped_values,
            false => &mut self.without_skipped_values,
        };
        first.get_or_insert_with(|| path.to_owned());
        // Items such as those of JSON need not have the same fields.
        if !self.allows_mixed && !columns.is_empty() {
            self.compare_names(path, columns);
            self.compare_types(path, format, columns);
        }
    }

    fn compare_names(&mut self, path: &Path, columns: &[Column]) {
        let first = self.first.get_or_insert_with(|| path.to_owned());
        let mut lacks = |name: &str, with: &Path, without: &Path| {
            let message = || {
                format!(
                    "The header of {} has the column '{name}', but that of {} does not; correct it, or add \
                     --mixed-columns if items may lack columns",
                    with.display(),
                    without.display()
                )
            };
            self.doubts
                .entry(Some(name.to_owned()))
                .or_insert_with(message);
        };
        let names = BTreeSet::from_iter(columns.iter().map(|it| &it.name));
        for (name, with) in self
            .columns
            .iter()
            .filter(|(name, _)| !names.contains(name))
        {
            lacks(name, with, path);
        }
        for name in names {
            if !self.columns.contains_key(name) {
                self.columns.insert(name.clone(), path.to_owned());
                if first != path {
                    lacks(name, path, first);
                }
            }
        }
    }

    fn compare_types(&mut self, path: &Path, format: DataFormat, columns: &[Column]) {
        for Column { name, kind, .. } in columns.iter().filter(|it| !it.is_empty) {
            let known = self.types.entry(name.clone());
            let (earlier, first) = known.or_insert_with(|| (*kind, path.to_owned()));
            if earlier == kind {
                continue;
            }
            let typed = if *kind == ColumnType::Text {
                *earlier
            } else {
                *kind
            };
            let advice = match format == DataFormat::Parquet {
                true => "add --mixed-columns if its type may differ".to_owned(),
                false => format!("set types={name}:{typed} or types={name}:text for all files"),
            };
            let message = format!(
                "The column '{name}' has the type {earlier} in {}, but {kind} in {}; {advice}",
                first.display(),
                path.display()
            );
            self.doubts.entry(Some(name.clone())).or_insert(message);
        }
    }

    /// `--header` applies to all files, so it is neither advised nor accepted if it suits only some.
    fn compare_headers(&mut self) {
        if self
            .advised_headers
            .array_windows()
            .any(|[one, next]| one != next)
        {
            for message in self.doubts.values_mut() {
                if let Some(lines) = advised_header(message) {
                    let option = format!("header={lines}");
                    *message = message
                        .replace(
                            &format!("set {option} to leave it out, "),
                            "delete that line, set ",
                        )
                        .replace(&format!("{option} if the row"), "delete the row if it");
                }
            }
        }
        if let (Some(with), Some(without)) =
            (&self.with_skipped_values, &self.without_skipped_values)
        {
            let message = format!(
                "The header's lines include a row of values in {}, but not in {}, so an item would be lost; give all \
                 files the same lines above their items, or run them separately",
                with.display(),
                without.display()
            );
            self.doubts.insert(None, message);
        }
    }

    pub(super) fn into_doubts(mut self) -> Vec<Doubt> {
        self.compare_headers();
        for message in self.unlabelled {
            if self.advised_headers.len() == 1 {
                self.doubts.entry(None).or_insert(message);
            } else {
                output::err(&output::one_line(&format!("Note: {message}")));
            }
        }
        let doubts = self.doubts.into_iter();
        Vec::from_iter(doubts.map(|(column, message)| Doubt { column, message }))
    }
}

/// A doubt is printed after the submission, which decides whether it is a note or the reason for a refusal.
pub(super) fn without_doubts(notes: &[String], doubts: &[Doubt]) -> Vec<String> {
    let is_doubt = |note: &String| doubts.iter().any(|it| it.message == *note);
    notes.iter().filter(|it| !is_doubt(it)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job::input::local_table;

    fn doubts(files: &[&str], allows_mixed: bool) -> Vec<String> {
        let directory = tempfile::tempdir().unwrap();
        let mut tables = JoinedTables::new(allows_mixed);
        for (name, content) in ["a.csv", "b.csv"].iter().zip(files) {
            let path = directory.path().join(name);
            std::fs::write(&path, content).unwrap();
            let file = std::fs::File::open(path).unwrap();
            let read = local_table::read(&file, &datasets::Options::default(), |_| Ok(())).unwrap();
            tables.add(
                Path::new(name),
                read.format,
                &read.columns,
                &read.doubts,
                &read.notes,
            );
        }
        Vec::from_iter(tables.into_doubts().into_iter().map(|it| it.message))
    }

    #[test]
    fn columns_that_differ_between_files_are_in_doubt() {
        let first = "part,width\nrail,5\n";
        for (second, expected) in [
            ("width,part\n7,post\n", &[][..]),
            ("part,width\npost,\n", &[]),
            (
                "part,width\npost,wide\n",
                &["number in a.csv, but text in b.csv; set types=width:number"],
            ),
            ("part,width\npost,1\nbeam,-\n", &["b.csv: Line 3 has '-'"]),
            (
                "part,Width\npost,7\n",
                &[
                    "b.csv has the column 'Width'",
                    "a.csv has the column 'width'",
                ],
            ),
        ] {
            let found = doubts(&[first, second], false);
            assert_eq!(found.len(), expected.len(), "{found:?}");
            for (found, expected) in found.iter().zip(expected) {
                assert!(found.contains(expected), "{found}");
            }
        }
        assert!(doubts(&[first, "part,depth\npost,7\n"], true).is_empty());
    }
}
