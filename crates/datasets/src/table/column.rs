//! Column type inference, and the conversion of cells to JSON.

use http_api::ColumnType;

use super::classify::classify;
use super::row::Kind;
use super::{date, number};
use crate::error::{DatasetError, counted, excerpt};
use crate::string::{write_escaped, write_text};
use crate::table::candidates::{
    AMBIGUOUS_COMMA, AMBIGUOUS_DATE, AMBIGUOUS_POINT, BOOLEAN, COMMA, Candidates, DAY_FIRST,
    LIKE_AMOUNT, LIKE_CODE, MONTH_FIRST, NOT_JSON, POINT, SHEET_TIME,
};

/// Number of cells sampled in a text column, to tell whether most of them are numbers or dates.
const TEXT_SAMPLE_CELLS: u64 = 1000;

/// Placeholders for missing values. They become null in columns with a requested type other than text.
const MISSING: [&[u8]; 8] = [
    b"na", b"n/a", b"#n/a", b"nan", b"null", b"none", b"nil", b"-",
];
/// The placeholders that also become null among inferred numbers, dates or booleans. Among text, `NA` may be Namibia.
const CLEARLY_MISSING: [&[u8]; 6] = [b"na", b"n/a", b"#n/a", b"null", b"nan", b"-nan"];
/// JSON has no infinite numbers, so these become null among numbers.
const INFINITE: [&[u8]; 6] = [
    b"inf",
    b"+inf",
    b"-inf",
    b"infinity",
    b"+infinity",
    b"-infinity",
];

fn is_clearly_missing(text: &[u8]) -> bool {
    text.first().is_some_and(|it| !it.is_ascii_digit()) && is_one_of(text, &CLEARLY_MISSING)
}

fn is_infinite(text: &[u8]) -> bool {
    text.last().is_some_and(|it| !it.is_ascii_digit()) && is_one_of(text, &INFINITE)
}

/// Whether a cell would become null among numbers.
pub(super) fn is_placeholder(text: &[u8]) -> bool {
    is_clearly_missing(text) || is_infinite(text)
}

/// The whole table's evidence about its decimal mark.
#[derive(Debug, Clone, Copy)]
pub(super) struct Notation {
    /// Whether `1.234` has a decimal point, because a decimal comma would need quotes.
    has_points: bool,
    /// Whether `2,2` is a number, and not a pair.
    has_commas: bool,
}

impl Notation {
    /// Semicolons delimit cells where the comma is the decimal mark. Other delimiters allow both marks, but not at once.
    pub(super) fn of(delimiter: Option<u8>, columns: &[Inference]) -> Self {
        let has_points = delimiter == Some(b',');
        let needs_points = |column: &Inference| column.candidates.readings == POINT;
        Self {
            has_points,
            has_commas: delimiter == Some(b';') || !has_points && !columns.iter().any(needs_points),
        }
    }
}

/// Accepted spellings in columns whose requested type is boolean.
const TRUE_WORDS: [&[u8]; 5] = [b"true", b"t", b"yes", b"y", b"1"];
const FALSE_WORDS: [&[u8]; 5] = [b"false", b"f", b"no", b"n", b"0"];

/// The state of type inference for one column.
#[derive(Debug)]
pub(super) struct Inference {
    name: String,
    requested: Option<ColumnType>,
    candidates: Candidates,
    /// The candidates if a workbook's text cells were parsed like CSV cells.
    text_candidates: Candidates,
    filled: u64,
    /// Number of cells examined; `typed` counts those with a reading other than text.
    seen: u64,
    typed: u64,
    /// Number of cells with a `MISSING` placeholder.
    missing: u64,
    /// The first cell that forced the column to be text.
    first_text_cell: Option<Example>,
    /// The first ambiguous cell.
    unclear: Option<Example>,
    /// The unit or currency next to the number in the first cell.
    unit: Option<Unit>,
}

#[derive(Debug)]
struct Unit {
    before: Vec<u8>,
    after: Vec<u8>,
    example: String,
    /// Number of cells with this unit.
    cells: u64,
}

#[derive(Debug)]
struct Example {
    line: u64,
    text: String,
}

impl Example {
    fn new(line: u64, text: &[u8]) -> Self {
        Self {
            line,
            text: excerpt(text),
        }
    }
}

impl Inference {
    /// Starts inference. `requested` is the column's type from the `types` option.
    pub(super) fn new(name: String, requested: Option<ColumnType>) -> Self {
        Self {
            name,
            requested,
            candidates: Candidates::ANY,
            text_candidates: Candidates::ANY,
            filled: 0,
            seen: 0,
            typed: 0,
            missing: 0,
            first_text_cell: None,
            unclear: None,
            unit: None,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.filled == 0
    }

    /// Adds a non-empty cell.
    pub(super) fn add(&mut self, text: &[u8], kind: Kind, line: u64) -> Result<(), DatasetError> {
        self.filled += 1;
        if self.candidates.readings == 0 && self.seen >= TEXT_SAMPLE_CELLS
            || self.requested == Some(ColumnType::Text)
        {
            return Ok(());
        }
        self.seen += 1;
        let cell = match self.requested {
            None if is_clearly_missing(text) => {
                self.missing += 1;
                return Ok(());
            }
            None | Some(ColumnType::Number)
                if is_infinite(text) && (kind != Kind::Text || self.requested.is_some()) =>
            {
                self.missing += 1;
                Candidates {
                    readings: POINT | COMMA,
                    marks: 0,
                }
            }
            None => classify(text, kind),
            Some(_) if is_one_of(text, &MISSING) || is_clearly_missing(text) => {
                self.missing += 1;
                return Ok(());
            }
            Some(requested) => as_requested(text, kind, requested),
        };
        if cell.readings == 0 {
            self.add_unit(text);
        } else {
            self.typed += 1;
        }
        let text_candidates = if kind == Kind::Text && self.text_candidates.readings != 0 {
            classify(text, Kind::Plain)
        } else {
            cell
        };
        self.text_candidates = self.text_candidates.and(text_candidates);
        let candidates = self.candidates.and(cell);
        if self.unclear.is_none() && cell.has(AMBIGUOUS_DATE | AMBIGUOUS_COMMA | AMBIGUOUS_POINT) {
            self.unclear = Some(Example::new(line, text));
        }
        if candidates.readings == 0 {
            if let Some(requested) = self.requested {
                return Err(self.reject(&Example::new(line, text), requested));
            }
            if self.first_text_cell.is_none() {
                self.first_text_cell = Some(Example::new(line, text));
            }
        }
        self.candidates = candidates;
        Ok(())
    }

    /// Counts the cell if it has the same unit as the first cell.
    fn add_unit(&mut self, text: &[u8]) {
        let Some((before, after)) = number::unit(text) else {
            return;
        };
        match &mut self.unit {
            Some(unit) if unit.before == before && unit.after == after => unit.cells += 1,
            None if self.seen == 1 => {
                self.unit = Some(Unit {
                    before: before.to_vec(),
                    after: after.to_vec(),
                    example: excerpt(text),
                    cells: 1,
                });
            }
            _ => {}
        }
    }

    /// Decides the column's type, and adds any warnings for the user to `notes`.
    pub(super) fn finish(
        self,
        notation: Notation,
        notes: &mut Vec<String>,
    ) -> Result<Column, DatasetError> {
        let candidates = self.candidates;
        let has_both = |readings| candidates.readings & readings == readings;
        let name = &self.name;
        let mut form = Form::Text;
        if self.is_empty() || self.requested == Some(ColumnType::Text) || self.seen == self.missing
        {
            // The column stays text.
        } else if candidates.readings & (POINT | COMMA) != 0 {
            let sizes = match notation.has_points {
                true => AMBIGUOUS_COMMA,
                false => AMBIGUOUS_COMMA | AMBIGUOUS_POINT,
            };
            let is_unclear = has_both(POINT | COMMA) && candidates.has(sizes);
            let is_code = candidates.has(LIKE_CODE) && !candidates.has(LIKE_AMOUNT);
            if self.requested.is_none() && is_unclear {
                notes.push(format!(
                    "Column '{name}' stays text, because {} has a decimal mark or one between thousands; \
                     types={name}:number reads a point as the decimal mark",
                    self.unclear()
                ));
            } else if self.requested.is_none() && !has_both(POINT) && !notation.has_commas {
                notes.push(format!(
                    "Column '{name}' stays text, because its commas may separate several values; \
                     types={name}:number reads them as decimal marks"
                ));
            } else if self.requested.is_none() && is_code {
                notes.push(format!(
                    "Column '{name}' stays text, because its cells may be codes; types={name}:number makes \
                     them numbers"
                ));
            } else {
                let reading = if has_both(POINT) { POINT } else { COMMA };
                form = Form::Number {
                    reading,
                    is_json: reading == POINT && !candidates.has(NOT_JSON),
                };
            }
        } else if has_both(BOOLEAN) {
            form = Form::Boolean;
        } else if candidates.readings & (DAY_FIRST | MONTH_FIRST) != 0 {
            let is_unclear = has_both(DAY_FIRST | MONTH_FIRST) && candidates.has(AMBIGUOUS_DATE);
            match (is_unclear, self.requested, &self.unclear) {
                (true, Some(requested), Some(example)) => return Err(self.reject(example, requested)),
                (true, ..) => notes.push(format!(
                    "Column '{name}' stays text, because {} begins with a day or with a month; write dates \
                     like 2026-01-31",
                    self.unclear()
                )),
                (false, ..) => {
                    form = Form::Date {
                        reading: candidates.readings & DAY_FIRST | candidates.readings & MONTH_FIRST,
                        has_times: candidates.has(SHEET_TIME),
                    };
                }
            }
        } else if self.text_candidates.readings != 0 {
            let kind = if self.text_candidates.readings & (POINT | COMMA) != 0 {
                ColumnType::Number
            } else if self.text_candidates.readings & BOOLEAN != 0 {
                ColumnType::Boolean
            } else {
                ColumnType::Date
            };
            notes.push(format!(
                "Column '{name}' stays text, because the workbook stores it as text; types={name}:{kind} changes that"
            ));
        } else if let Some(first_text_cell) = &self.first_text_cell
            && 2 * self.typed > self.seen - self.missing
            && !first_text_cell
                .text
                .bytes()
                .all(|byte| byte.is_ascii_digit())
        {
            let Example { line, text } = first_text_cell;
            let advice = match is_one_of(text.as_bytes(), &MISSING) {
                true => format!("types={name}:number reads such cells as missing numbers"),
                false => format!("set missing={text} if that marks a missing value"),
            };
            notes.push(format!(
                "Column '{name}' is text, because line {line} has '{text}', where most cells are numbers or dates; {advice}"
            ));
        } else if let Some(unit) = &self.unit
            && unit.cells == self.seen
            && unit.cells > 1
        {
            notes.push(format!(
                "Column '{name}' is text, because there is more than a number in cells such as '{}'",
                unit.example
            ));
        }
        let has_missing =
            self.missing > 0 && (self.requested.is_some() || !matches!(form, Form::Text));
        if has_missing {
            let advice = self
                .requested
                .map_or(format!("; types={name}:text keeps the text"), |_| {
                    String::new()
                });
            notes.push(format!(
                "Column '{name}' has {} without a value that JSON has, such as 'NA', 'NaN' or 'Infinity', which became null{advice}",
                counted(self.missing, "cell")
            ));
        }
        Ok(Column {
            name: self.name,
            form,
            has_missing,
        })
    }

    fn unclear(&self) -> String {
        let example = self.unclear.as_ref();
        example.map_or_else(String::new, |example| {
            format!("'{}' in line {}", example.text, example.line)
        })
    }

    fn reject(&self, example: &Example, requested: ColumnType) -> DatasetError {
        DatasetError::Cell {
            line: example.line,
            column: self.name.clone(),
            value: example.text.clone(),
            kind: requested,
        }
    }
}

/// Returns a cell's readings as the `requested` type. A workbook's text cells are parsed like CSV cells.
fn as_requested(text: &[u8], kind: Kind, requested: ColumnType) -> Candidates {
    let kind = if kind == Kind::Text {
        Kind::Plain
    } else {
        kind
    };
    let mut candidates = classify(text, kind);
    candidates.readings &= match requested {
        ColumnType::Text => 0,
        ColumnType::Number => POINT | COMMA,
        ColumnType::Date => DAY_FIRST | MONTH_FIRST,
        ColumnType::Boolean if is_one_of(text, &TRUE_WORDS) || is_one_of(text, &FALSE_WORDS) => {
            return Candidates {
                readings: BOOLEAN,
                marks: 0,
            };
        }
        ColumnType::Boolean => 0,
    };
    candidates
}

fn is_one_of(text: &[u8], words: &[&[u8]]) -> bool {
    let text = text.trim_ascii();
    words.iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// A column whose type has been decided.
#[derive(Debug)]
pub(super) struct Column {
    pub(super) name: String,
    form: Form,
    has_missing: bool,
}

#[derive(Debug, Clone, Copy)]
enum Form {
    Text,
    Number {
        /// `POINT` or `COMMA`.
        reading: u8,
        /// Whether all cells are already valid JSON numbers.
        is_json: bool,
    },
    Boolean,
    Date {
        /// `DAY_FIRST` or `MONTH_FIRST`, or both if the order makes no difference.
        reading: u8,
        /// Whether workbook dates without a time get `T00:00:00`, because others in the column have a time.
        has_times: bool,
    },
}

impl Column {
    pub(super) fn kind(&self) -> ColumnType {
        match self.form {
            Form::Text => ColumnType::Text,
            Form::Number { .. } => ColumnType::Number,
            Form::Boolean => ColumnType::Boolean,
            Form::Date { .. } => ColumnType::Date,
        }
    }

    /// Appends a cell as a JSON value.
    pub(super) fn write(&self, text: &[u8], kind: Kind, json: &mut Vec<u8>) {
        if text.is_empty()
            || self.has_missing && (is_one_of(text, &MISSING) || is_placeholder(text))
        {
            return json.extend_from_slice(b"null");
        }
        match self.form {
            Form::Text if kind == Kind::Doubled => write_doubled(text, json),
            Form::Text => write_text(text, json),
            Form::Number { is_json: true, .. } => json.extend_from_slice(text.trim_ascii()),
            Form::Number { .. } if kind == Kind::Number => json.extend_from_slice(text),
            Form::Number { reading, .. } => number::write(text.trim_ascii(), reading, json),
            Form::Boolean => json.extend_from_slice(match is_one_of(text, &TRUE_WORDS) {
                true => b"true",
                false => b"false",
            }),
            Form::Date { reading, has_times } => {
                json.push(b'"');
                if kind == Kind::Date {
                    json.extend_from_slice(text);
                    if has_times && !text.contains(&b'T') {
                        json.extend_from_slice(b"T00:00:00");
                    }
                } else {
                    date::write(text.trim_ascii(), reading, json);
                }
                json.push(b'"');
            }
        }
    }
}

/// Appends a CSV cell with doubled quotes as a JSON string.
fn write_doubled(mut text: &[u8], json: &mut Vec<u8>) {
    json.push(b'"');
    while let Some(quote) = memchr::memchr(b'"', text) {
        write_escaped(&text[..=quote], json);
        text = &text[(quote + 2).min(text.len())..];
    }
    write_escaped(text, json);
    json.push(b'"');
}
