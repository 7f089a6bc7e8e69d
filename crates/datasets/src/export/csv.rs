//! The CSV writer, which keeps users' text from becoming a formula in a spreadsheet.
//!
//! The `csv` crate cannot quote a single cell, which padded text and empty rows need to be read back.

use std::borrow::Cow;

use super::Cell;

/// Excel needs this to recognise UTF-8.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The choices that users have about CSV output.
#[derive(Debug, Clone, Copy, Default)]
pub struct CsvOptions {
    /// Start with a byte order mark.
    pub bom: bool,
    /// Do not escape formula-like cells.
    pub raw_formulas: bool,
}

/// Appends rows to a text.
#[derive(Debug, Clone, Copy)]
pub struct Writer {
    pub(super) options: CsvOptions,
    pub(super) delimiter: char,
    pub(super) line_end: &'static str,
}

impl Writer {
    /// Creates a writer with the commas and line ends of RFC 4180.
    pub const fn new(options: CsvOptions) -> Self {
        Self {
            options,
            delimiter: ',',
            line_end: "\r\n",
        }
    }

    /// Returns the text that a file starts with: its byte order mark, and its header unless there are no `names`.
    pub fn start(self, names: &[impl AsRef<str>]) -> String {
        let mut text = String::from(if self.options.bom {
            BYTE_ORDER_MARK
        } else {
            ""
        });
        if !names.is_empty() {
            self.texts(names, &mut text);
        }
        text
    }

    /// Appends a row of JSON values.
    pub fn row(self, cells: &[Cell<'_>], to: &mut String) {
        self.write(cells.iter().map(Cell::text), to);
    }

    /// Appends a row of strings.
    pub fn texts(self, cells: &[impl AsRef<str>], to: &mut String) {
        self.write(cells.iter().map(|it| it.as_ref().into()), to);
    }

    fn write<'c>(self, cells: impl Iterator<Item = Cow<'c, str>>, to: &mut String) {
        let (start, mut is_empty) = (to.len(), true);
        for (column, cell) in cells.enumerate() {
            if column > 0 {
                to.push(self.delimiter);
            }
            is_empty &= cell.is_empty();
            let guard = match !self.options.raw_formulas && is_formula(&cell) {
                true => "'",
                false => "",
            };
            // A spreadsheet splits at the delimiter of its locale, whichever the file has, and readers trim spaces.
            let is_special = |byte: u8| {
                matches!(byte, b'"' | b';' | b'\t' | b'\r' | b'\n')
                    || char::from(byte) == self.delimiter
            };
            if cell.bytes().any(is_special) || cell.starts_with(' ') || cell.ends_with(' ') {
                to.extend(["\"", guard, &cell.replace('"', "\"\""), "\""]);
            } else {
                to.extend([guard, &cell]);
            }
        }
        // Readers skip a row that has nothing at all.
        if is_empty {
            to.insert_str(start, "\"\"");
        }
        to.push_str(self.line_end);
    }
}

/// Whether a spreadsheet would calculate with the text. Signs alone and one signed number are harmless.
fn is_formula(text: &str) -> bool {
    let mut letters = text.trim_start_matches(' ').chars();
    let (first, rest) = (letters.next(), letters.as_str());
    match first {
        Some('\t' | '\r') => true,
        Some('=' | '＝' | '@') => !rest.is_empty(),
        Some('+' | '-') => !rest.chars().all(|it| "+-/ ".contains(it)) && !is_amount(rest),
        Some(_) | None => false,
    }
}

/// Whether the text is one number without a sign, in any locale, and perhaps a percentage or a price.
fn is_amount(text: &str) -> bool {
    let is_part = |it: char| it.is_ascii_digit() || ".,' \u{a0}\u{202f}%$€£¥".contains(it);
    !text.starts_with(['+', '-']) && text.parse::<f64>().is_ok() || text.chars().all(is_part)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(cells: &[&str], raw_formulas: bool) -> String {
        let bom = false;
        let text = Writer::new(CsvOptions { bom, raw_formulas }).start(cells);
        text.trim_end_matches("\r\n").to_owned()
    }

    #[test]
    fn only_cells_that_calculate_are_escaped() {
        for harmless in "- + -- +/- = -5% -3.5 -1e-7 -inf -$5.00 -5€ +4930123 a=b".split(' ') {
            assert_eq!(written(&[harmless], false), harmless);
        }
        assert_eq!(written(&["-1,234.50"], false), "\"-1,234.50\"");
        for formula in "=1+1 @A1 -A1 -2+3 +SUM(A1:A2) +1-555-0100 --5 -1/2 -$A$1".split(' ') {
            assert_eq!(written(&[formula], false), format!("'{formula}"));
            assert_eq!(written(&[formula], true), formula);
        }
    }

    #[test]
    fn cells_are_quoted_where_a_reader_would_change_them() {
        let cells = ["a b", " a", "a;=1", "say \"a\"\n", ""];
        assert_eq!(
            written(&cells, false),
            "a b,\" a\",\"a;=1\",\"say \"\"a\"\"\n\","
        );
        assert_eq!(written(&["", ""], false), "\"\",");
    }
}
