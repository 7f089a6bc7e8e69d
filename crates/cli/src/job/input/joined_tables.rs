//! The doubts about several tables that become one dataset: those of each table, and columns that differ between them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use http_api::{Column, ColumnType, DataFormat, Doubt, DoubtKind, OptionStyle};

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
    doubts: BTreeMap<Option<String>, Doubt>,
    /// For each file, the lines that its doubts advise as the header, such as `1-2`.
    advised_headers: Vec<Option<String>>,
    /// The doubts about lines that `--totals` names, and that are items in their file.
    unlabelled: Vec<Doubt>,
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
    ) {
        let locate = |message: &mut String| *message = format!("{}: {message}", path.display());
        let mut advised = None;
        for mut doubt in doubts.iter().cloned() {
            locate(&mut doubt.message);
            if let Some(DoubtKind::Units {
                header,
                other_message,
            }) = &mut doubt.kind
            {
                locate(other_message);
                advised = Some(header.clone());
            }
            if doubt.kind == Some(DoubtKind::UnlabelledTotals) {
                self.unlabelled.push(doubt);
            } else {
                self.doubts.entry(doubt.column.clone()).or_insert(doubt);
            }
        }
        // A row of units makes every column text, which needs no doubts of its own.
        let has_units = advised.is_some() && doubts.iter().any(|it| it.column.is_none());
        self.advised_headers.push(advised);
        // Items such as those of JSON need not have the same fields.
        if !self.allows_mixed && !columns.is_empty() {
            self.compare_names(path, columns);
            if !has_units {
                self.compare_types(path, format, columns);
            }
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
                .or_insert_with(|| Doubt::new(Some(name), message()));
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
                false => {
                    let [typed, text] = [typed, ColumnType::Text]
                        .map(|it| OptionStyle::LOCAL_FLAGS.column_type(name, it));
                    format!("set {typed} or {text} for all files")
                }
            };
            let message = format!(
                "The column '{name}' has the type {earlier} in {}, but {kind} in {}; {advice}",
                first.display(),
                path.display()
            );
            self.doubts
                .entry(Some(name.clone()))
                .or_insert(Doubt::new(Some(name), message));
        }
    }

    pub(super) fn into_doubts(mut self) -> Vec<Doubt> {
        for doubt in self.unlabelled {
            if self.advised_headers.len() == 1 {
                self.doubts.entry(None).or_insert(doubt);
            } else {
                output::err(&output::one_line(&format!("Note: {}", doubt.message)));
            }
        }
        // `--header` applies to all files, so it is not advised if it suits only some.
        let headers_differ = self
            .advised_headers
            .array_windows()
            .any(|[one, next]| one != next);
        let for_all_files = |doubt: Doubt| match doubt.kind {
            Some(DoubtKind::Units { other_message, .. }) if headers_differ => {
                Doubt::new(doubt.column.as_deref(), other_message)
            }
            Some(_) | None => doubt,
        };
        self.doubts.into_values().map(for_all_files).collect()
    }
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
            tables.add(Path::new(name), read.format, &read.columns, &read.doubts);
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
                &["number in a.csv, but text in b.csv; set --types width:number"],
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
