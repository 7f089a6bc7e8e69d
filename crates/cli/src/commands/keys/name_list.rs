//! A list of names as people save it: lines of text, or a column of a CSV file or workbook.
//!
//! The readers' own search for a header tells it from data by types, and names have none. So all rows are read as data
//! here. A row is left out only for a known heading or label, and always with a note: a spare key does less harm than
//! a student without one.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;

use datasets::{CellType, DatasetError, Header, HiddenRows, Options, ReadError, Totals};
use http_api::{DataFormat, DatasetSummary, OptionStyle};
use serde_json::Value;

use super::gradebook;
use crate::job::input::local_table;
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// The headings that are recognised without `--column`, in lower case.
const HEADINGS: [&str; 10] = [
    "name",
    "names",
    "full name",
    "student",
    "students",
    "student name",
    "pupil",
    "pupils",
    "participant",
    "participants",
];
/// The number of rows that are searched for headings. Those above them are titles.
const HEAD_ROWS: usize = 10;

#[derive(Debug, Default, clap::Args)]
pub(super) struct NameListArgs {
    /// The column of --input that has the names, by its heading, or by its number if there are no headings. Repeat it to join a first and a last name
    #[arg(long, value_name = "HEADING", requires = "input")]
    column: Vec<String>,
    /// Worksheet of --input [default: the only one with a table]
    #[arg(long, value_name = "NAME", requires = "input")]
    sheet: Option<String>,
    /// Text encoding of --input, such as windows-1252 [default: UTF-8, or what a byte order mark names]
    #[arg(long, value_name = "NAME", requires = "input")]
    encoding: Option<String>,
}

type Row = Vec<String>;

/// The place of the names in a table.
struct Selection {
    /// The index of the row with the headings.
    headings: Option<usize>,
    columns: Vec<usize>,
}

impl NameListArgs {
    /// Returns at least one name, as written. Notes say what was left out.
    pub(super) fn read(&self, path: &Path) -> Result<Vec<String>, Failure> {
        let (names, notes) = self.names(path).map_err(|error| {
            Failure::message(output::one_line(&format!(
                "Cannot read the names in {}: {error}",
                path.display()
            )))
        })?;
        for note in notes {
            output::err(&output::one_line(&format!("Note: {note}")));
        }
        Ok(names)
    }

    fn names(&self, path: &Path) -> Result<(Vec<String>, Vec<String>), String> {
        let file = File::open(path).map_err(|error| error.to_string())?;
        let (rows, mut notes) = self.rows(&file).map_err(|error| with_own_flags(&error))?;
        let Selection { headings, columns } = self.select(&rows)?;
        let name_in = |row: &Row| {
            let parts = columns.iter().map(|at| row[*at].as_str());
            Vec::from_iter(parts).join(" ").trim().to_owned()
        };
        let heading_row = headings.map(|at| &rows[at]);
        if let Some(row) = heading_row {
            notes.push(format!(
                "the names are those below the heading '{}'",
                name_in(row)
            ));
        }
        let is_no_student = |name: &str, row: &Row| {
            let others = heading_row.into_iter().flatten().zip(row).enumerate();
            let others = others.filter(|(at, _)| !columns.contains(at));
            let others = others.map(|(_, (heading, cell))| (heading.as_str(), cell.as_str()));
            heading_row == Some(row) || gradebook::is_label(name, &Vec::from_iter(others))
        };
        let mut names = Vec::new();
        for (at, row) in rows.iter().enumerate() {
            let reason = match name_in(row) {
                _ if Some(at) == headings => continue,
                _ if Some(at) < headings => "is above the heading",
                name if name.is_empty() => "has no name",
                name if is_no_student(&name, row) => "names no student",
                name => {
                    names.push(name);
                    continue;
                }
            };
            notes.push(format!(
                "this row {reason}, and is left out: {}",
                shown(row)
            ));
        }
        match names.is_empty() {
            true => Err("there are none".into()),
            false => Ok((names, notes)),
        }
    }

    /// Returns the rows that are not empty, all of one width and with their cells as text, and the reader's notes.
    fn rows(&self, file: &File) -> Result<(Vec<Row>, Vec<String>), ReadError> {
        let style = Some(OptionStyle::LOCAL_FLAGS.to_string());
        let given = [
            ("advice", &style),
            ("sheet", &self.sheet),
            ("encoding", &self.encoding),
        ]
        .into_iter();
        let given = given.filter_map(|(name, value)| Some((name, value.as_deref()?)));
        let plain = Options::from_query(given, Options::default().max_item_bytes)?;
        let mut table = Options {
            header: Header::None,
            has_short_rows: true,
            totals: Totals::Keep,
            filtered: Some(HiddenRows::Keep),
            ..plain.clone()
        };
        // A student's number 007 must not become 7.
        let columns = local_table::read(file, &table, |_| Ok(()))?
            .columns
            .into_iter();
        table.types = columns.map(|it| (it.name, CellType::Text)).collect();
        let (rows, summary) = read(file, &table)?;
        let has_headings = |row: &Row| {
            filled(row).count() > 1 && filled(row).any(|it| is_heading(it) || is_name_heading(it))
        };
        if summary.delimiter.as_deref() == Some(",")
            && rows.iter().any(|it| filled(it).count() > 1)
            && !rows.iter().take(HEAD_ROWS).any(has_headings)
        {
            // In "Rossi, Emma", the comma is part of the name. Programs write no space after a separator.
            let (lines, summary) = read(
                file,
                &Options {
                    format: DataFormat::Lines,
                    ..plain
                },
            )?;
            let is_one_name =
                |line: &Row| line[0].split(',').skip(1).all(|rest| rest.starts_with(' '));
            let is_line =
                |heading: &String| lines.iter().any(|it| folded(&it[0]) == folded(heading));
            if self.column.iter().all(is_line) && lines.iter().all(is_one_name) {
                return Ok((lines, summary.notes));
            }
        }
        let doubted = BTreeSet::from_iter(summary.doubts.into_iter().filter_map(|it| it.column));
        let doubted = doubted.iter().map(|column| {
            format!("{column} is hidden, or has merged cells or formulas without values; check the names")
        });
        Ok((rows, doubted.chain(summary.notes).collect()))
    }

    fn select(&self, rows: &[Row]) -> Result<Selection, String> {
        let head = &rows[..rows.len().min(HEAD_ROWS)];
        let width = head.first().map_or(0, Vec::len);
        let under_known_heading = |columns: Vec<usize>| Selection {
            headings: head
                .iter()
                .position(|row| columns.iter().any(|at| is_heading(&row[*at]))),
            columns,
        };
        let selection = if !self.column.is_empty() {
            let by_heading = |(at, row): (usize, &Row)| {
                let find = |wanted: &String| row.iter().position(|it| folded(it) == folded(wanted));
                let columns = self.column.iter().map(find).collect::<Option<_>>()?;
                Some(Selection {
                    headings: Some(at),
                    columns,
                })
            };
            let by_number = |wanted: &String| {
                wanted
                    .parse::<usize>()
                    .ok()?
                    .checked_sub(1)
                    .filter(|at| *at < width)
            };
            match self.column.iter().map(by_number).collect() {
                Some(columns) => Some(under_known_heading(columns)),
                None => head.iter().enumerate().find_map(by_heading),
            }
        } else if width <= 1 {
            Some(under_known_heading(vec![0]))
        } else {
            head.iter().enumerate().find_map(|(at, row)| {
                // Beside "First name", "Name" is only a part of the name.
                let columns = Vec::from_iter(
                    (0..width).filter(|it| is_heading(&row[*it]) || is_name_heading(&row[*it])),
                );
                let is_clear = filled(row).count() > 1
                    && matches!(columns[..], [only] if is_heading(&row[only]));
                is_clear.then_some(Selection {
                    headings: Some(at),
                    columns,
                })
            })
        };
        selection.ok_or_else(|| {
            let widest = head.iter().rev().max_by_key(|row| filled(row).count());
            let problem = match self.column.is_empty() {
                true => "it has several columns".into(),
                false => format!("it has no column '{}'", self.column.join("' with '")),
            };
            format!(
                "{problem}. Its first full row is: {}. Name the column with --column HEADING, or with --column NUMBER if \
                 that row has no headings. Repeat --column to join a first and a last name",
                widest.map_or_default(|row| shown(row))
            )
        })
    }
}

fn read(file: &File, options: &Options) -> Result<(Vec<Row>, DatasetSummary), ReadError> {
    let text = |cell: &Value| cell.as_str().unwrap_or_default().trim().to_owned();
    let mut rows: Vec<Row> = Vec::new();
    let summary = local_table::read(file, options, |json| {
        let item: Value = serde_json::from_str(json)?;
        rows.push(match item.as_object() {
            Some(cells) => cells.values().map(text).collect(),
            None => vec![text(&item)],
        });
        Ok(())
    })?;
    rows.retain(|row| filled(row).next().is_some());
    Ok((rows, summary))
}

fn filled(row: &[String]) -> impl Iterator<Item = &str> {
    row.iter().map(String::as_str).filter(|it| !it.is_empty())
}

fn shown(row: &[String]) -> String {
    row.join(" | ")
}

/// Makes `Full_Name:` equal to `full name`.
fn folded(heading: &str) -> String {
    let words = heading.split(|it: char| it.is_whitespace() || "_-:".contains(it));
    Vec::from_iter(words.filter(|it| !it.is_empty()))
        .join(" ")
        .to_lowercase()
}

fn is_heading(cell: &str) -> bool {
    HEADINGS.contains(&folded(cell).as_str())
}

/// Whether a cell is a heading like "First name", "Surname" or "Vorname".
fn is_name_heading(cell: &str) -> bool {
    folded(cell).ends_with("name")
}

/// Words a reader's error. Its advice is replaced if that needs an option which this command lacks.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the advice for most errors needs no option"
)]
fn with_own_flags(error: &ReadError) -> String {
    match &error.cause {
        DatasetError::Binary
        | DatasetError::Encoding { .. }
        | DatasetError::HiddenSheets { .. }
        | DatasetError::SeveralSheets { .. }
        | DatasetError::NotApplicable {
            option: "sheet" | "encoding",
            ..
        } => error.to_string(),
        DatasetError::NotApplicable { .. } => {
            "it is neither lines of text, nor CSV, nor XLSX".into()
        }
        cause if error.advice().is_some() => format!("{cause}; correct that in the file"),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(content: &[u8], columns: &[&str]) -> Result<String, String> {
        Ok(names_and_notes(content, columns)?.0.join("/"))
    }

    fn names_and_notes(
        content: &[u8],
        columns: &[&str],
    ) -> Result<(Vec<String>, Vec<String>), String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, content).unwrap();
        let args = NameListArgs {
            column: columns.iter().map(|it| (*it).into()).collect(),
            ..NameListArgs::default()
        };
        args.names(file.path())
    }

    #[test]
    fn rows_that_are_no_students_are_left_out_and_listed() {
        for (content, columns, students, left_out) in [
            (
                "Student,ID,Lab 1\n    Points Possible,,10\n\"Berg, Mia\",11,9\nDate,12,8\n\"Student, Test\",13,\n",
                &[][..],
                "Berg, Mia/Date",
                &["Points Possible", "Student, Test"][..],
            ),
            (
                "Last Name,First Name,Email,Lab\nDate,,,10-Sep\nPoints,,,100\nClass average,,,88\nDate,Aya,,90\n",
                &["First Name", "Last Name"],
                "Aya Date",
                &["Date", "Points", "Class average"],
            ),
            (
                "Last Name,First Name,Lab\nDate,,10-Sep\nMean,Sok,90\n",
                &["Last Name"],
                "Mean",
                &["Date"],
            ),
            (
                "Class 7b\nName,Score\nMax,9\nName,Score\nLi,7\nAverage (2 students):,8\n",
                &[],
                "Max/Li",
                &["Class 7b", "Name", "Average"],
            ),
            (
                "Student,ID,Number correct\nMin,1,9\nMax Mean,2,9\nAverage score,,9\nClass Mean,,8\nMax,,9\nStd Dev,,1\nSum,,3\n",
                &[],
                "Min/Max Mean",
                &["Average score", "Class Mean", "Max", "Std Dev", "Sum"],
            ),
            (
                "Name;Note\nTest;2\nDev;1\nDurchschnitt;2,3\nMoyenne;3\nHighest;3\n",
                &[],
                "Test/Dev",
                &["Durchschnitt", "Moyenne", "Highest"],
            ),
            (
                "Date\nPoints Possible\nLi\n",
                &[],
                "Date/Li",
                &["Points Possible"],
            ),
        ] {
            let (names, notes) = names_and_notes(content.as_bytes(), columns).unwrap();
            assert_eq!(names.join("/"), students);
            let rows = notes.iter().filter_map(|it| it.split_once("left out: "));
            let rows = Vec::from_iter(rows.map(|(_, row)| row));
            assert_eq!(rows.len(), left_out.len(), "{notes:?}");
            for (row, start) in rows.iter().zip(left_out) {
                assert!(row.starts_with(start), "{notes:?}");
            }
        }
    }

    #[test]
    fn lists_are_read_as_people_save_them() {
        let both = "Emma Rossi/José Ruiz";
        for (content, columns, expected) in [
            ("Emma Rossi\nJosé Ruiz", &[][..], both),
            ("\u{feff}Emma Rossi \r\n\r\n José Ruiz\r\n", &[], both),
            ("Class 7b\nName:\nEmma Rossi\nJosé Ruiz\n", &[], both),
            ("Nom\nEmma Rossi\nJosé Ruiz\n", &["nom"], both),
            ("Emma Rossi,,\nJosé Ruiz,,\n,,\n", &[], both),
            (
                "Class 7b\nNo;Full_Name\n1;Emma Rossi\n2;José Ruiz\n3;\n",
                &[],
                both,
            ),
            ("Name, Seat\nEmma Rossi, 1\nJosé Ruiz, 2\n", &[], both),
            (
                "Name\tVorname\nRossi\tEmma\nRuiz\tJosé\n",
                &["Vorname", "Name"],
                both,
            ),
            ("1,Emma Rossi\n2,José Ruiz\n", &["2"], both),
            (
                "Rossi, Emma\nRuiz, José\nLi\n",
                &[],
                "Rossi, Emma/Ruiz, José/Li",
            ),
            (
                "Name\nRossi, Emma\nRuiz, José\n",
                &[],
                "Rossi, Emma/Ruiz, José",
            ),
            (
                "\"Rossi, Emma\"\n\"Ruiz, José\"\n",
                &[],
                "Rossi, Emma/Ruiz, José",
            ),
            ("007\n1.50\nNA\nnull\nTrue\n", &[], "007/1.50/NA/null/True"),
        ] {
            assert_eq!(
                names(content.as_bytes(), columns).as_deref(),
                Ok(expected),
                "{content}"
            );
        }
        let windows = b"Emma Rossi\r\nJos\xe9 Ruiz\r\n";
        let error = names(windows, &[]).unwrap_err();
        assert!(error.contains("--encoding windows-1252"), "{error}");
    }

    #[test]
    fn an_unclear_column_is_not_guessed() {
        for (content, columns, expected) in [
            (
                "Name;Vorname\nRossi;Emma\n",
                &[][..],
                "row is: Name | Vorname. Name the column",
            ),
            (
                "First name, Last name\nEmma, Rossi\n",
                &[],
                "several columns",
            ),
            ("Emma,Rossi\nJosé,Ruiz\n", &[], "row is: Emma | Rossi."),
            ("Name,Seat\nEmma,1\n", &["Pupil"], "no column 'Pupil'"),
            ("Name,Seat\nEmma,1\n", &["3"], "no column '3'"),
            ("Name\n", &[], "there are none"),
            ("[\"Emma\"]", &[], "neither lines of text"),
            (
                "\"Emma\nJosé\n",
                &[],
                "not closed; correct that in the file",
            ),
        ] {
            let error = names(content.as_bytes(), columns).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
