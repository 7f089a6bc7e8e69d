//! Notes on cells that do not reach a program as its user would expect: changed, or naming a file that stays here.

use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;

use datasets::{CellType, Options};
use http_api::{Column, ColumnType};
use sdk::ReadOptions;

use super::local_table::{self, Cells};
use crate::terminal::failure::Failure;

/// Placeholders that take precedence over a column of their name.
const RESERVED: [&str; 3] = ["index", "out", "stem"];

fn is_used(templates: &[String], name: &str) -> bool {
    let placeholder = format!("{{{name}}}");
    let escaped = format!("{{{placeholder}}}");
    let mut parts = templates.iter().flat_map(|it| it.split(&escaped));
    parts.any(|it| it.contains(&placeholder))
}

/// Fails if the `templates` use a placeholder that hides one of the `columns`.
pub(super) fn check_hidden(templates: &[String], columns: &[Column]) -> Result<(), Failure> {
    let mut names = columns.iter().map(|it| it.name.as_str());
    match names.find(|name| RESERVED.contains(name) && is_used(templates, name)) {
        Some(name) => Err(Failure::usage(format!(
            "{{{name}}} is both a built-in placeholder and a column; rename the column {name}"
        ))),
        None => Ok(()),
    }
}

/// Returns notes on the `columns` of a table that the `templates` use. Only a CSV file's cells have a typed form.
pub(super) fn notes(
    templates: &[String],
    columns: &[Column],
    csv: Option<(&Path, &ReadOptions)>,
) -> Vec<String> {
    let note = |Column { name, kind, .. }: &Column| {
        let (path, options) =
            csv.filter(|_| *kind != ColumnType::Text && is_used(templates, name))?;
        let options = local_table::options_of(options).ok()?;
        if options.types.iter().any(|(declared, _)| declared == name) {
            return None;
        }
        // A pipe cannot be read again.
        let change = match path.is_file() {
            true => format!(
                "changes cells such as '{:.40}'",
                changed_cell(path, options, name)?
            ),
            false => "may change its cells".to_owned(),
        };
        Some(format!(
            "{{{name}}} is filled in as a {kind}, which {change}; --types {name}:text keeps them as typed"
        ))
    };
    columns.iter().filter_map(note).collect()
}

/// Returns the first cell of a column whose text differs from its value.
fn changed_cell(path: &Path, mut options: Options, column: &str) -> Option<String> {
    let read = |options: &Options, each: &mut dyn FnMut(u64, &str)| {
        let read = local_table::read(&File::open(path).ok()?, options, |item| {
            let cells: Cells = serde_json::from_str(item)?;
            let text = cells
                .get(column)
                .map_or("", |it| it.get().trim_matches('"'));
            let mut hasher = DefaultHasher::new();
            text.hash(&mut hasher);
            each(hasher.finish(), text);
            Ok(())
        });
        read.ok()
    };
    let (mut values, mut changed) = (Vec::new(), None);
    read(&options, &mut |hash, _| values.push(hash))?;
    options.types.extend([(column.to_owned(), CellType::Text)]);
    let mut values = values.into_iter();
    read(&options, &mut |hash, text| {
        if values.next() != Some(hash) && changed.is_none() && !text.is_empty() {
            changed = Some(text.to_owned());
        }
    })?;
    changed
}

/// Suggests `--file-column` if a cell of `item` is the path of a file, from the working directory or from a table.
pub(super) fn file_column_note(item: &str, tables: &[&Path]) -> Option<String> {
    let cells: Cells = serde_json::from_str(item).ok()?;
    cells.into_iter().find_map(|(column, cell)| {
        let text: String = serde_json::from_str(cell.get()).ok()?;
        let mut bases = tables.iter().filter_map(|it| it.parent()).chain([Path::new("")]);
        bases.any(|it| it.join(text.replace('\\', "/")).is_file()).then(|| {
            format!("the column {column} names files such as {text}, which devices get only with --file-column {column}")
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_and_file_cells_get_a_note_and_hidden_ones_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("sheet.tsv");
        let table = "n\tlanes\tpaired\tindex\tday\n1.50\t1\ttrue\tA\t31.01.2024\n\t1e3\tFalse\tC\t28.02.2024\n";
        std::fs::write(&path, table).unwrap();
        let options = ReadOptions::default();
        let parsed = local_table::options_of(&options).unwrap();
        let table = local_table::read(&File::open(&path).unwrap(), &parsed, |_| Ok(())).unwrap();
        let templates = ["{n} {lanes} {paired} {index} {{day}}".to_owned()];
        let notes = notes(&templates, &table.columns, Some((&path, &options)));
        check_hidden(&templates, &table.columns).unwrap_err();
        assert_eq!(notes.len(), 2, "{notes:?}");
        for (note, part) in notes.iter().zip(["'1e3'; --types lanes:text", "'False'"]) {
            assert!(note.contains(part), "{note}");
        }

        let note = file_column_note(r#"{"a":"x","b":"sheet.tsv"}"#, &[&path]).unwrap();
        assert!(note.ends_with("--file-column b"), "{note}");
        assert_eq!(file_column_note(r#"{"a":"x","b":""}"#, &[&path]), None);
    }
}
