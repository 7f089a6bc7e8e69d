//! Column type inference. A column that is not clearly of one type stays text, and may get a doubt.

use http_api::{ColumnType, OptionStyle};

use super::candidates::{
    AMBIGUOUS_COMMA, AMBIGUOUS_DATE, AMBIGUOUS_POINT, BOOLEAN, COMMA, Candidates, DAY_FIRST,
    LIKE_AMOUNT, LIKE_CODE, MONTH_FIRST, NOT_JSON, POINT, ROUNDED, SHEET_TIME,
};
use super::classify::{
    classify, infinity, is_clearly_missing, is_code, is_mark, is_one_of, may_be_missing,
};
use super::column::{Column, FALSE_WORDS, Form, TRUE_WORDS};
use super::doubts::{Cause, Example};
use super::number;
use super::row::Kind;
use super::variety::Variety;
use crate::error::{DatasetError, counted};
use crate::options::CellType;

/// Number of cells after which a column with various texts is no longer examined.
const TEXT_SAMPLE_CELLS: u64 = 1000;

const NUMBER: u8 = POINT | COMMA;
const DATE: u8 = DAY_FIRST | MONTH_FIRST;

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

/// The state of type inference for one column.
#[derive(Debug)]
pub(super) struct Inference {
    name: String,
    requested: Option<CellType>,
    candidates: Candidates,
    /// The readings that all but the odd cells share, if a workbook's text cells are parsed like CSV cells.
    usual: u8,
    filled: u64,
    /// Number of cells examined, apart from infinities and the `missing` ones, which have a word such as `NA`.
    seen: u64,
    missing: u64,
    /// Number of cells that lose their meaning if the column is text.
    typed: u64,
    /// Number of cells such as `?` or `<0.5`, which are no evidence of text.
    marks: u64,
    variety: Variety,
    /// Whether a cell such as `01234` shows that the numbers are codes.
    has_code: bool,
    odd: Option<Odd>,
    /// The first cell, the first ambiguous one, the first that a number would round, and so on.
    first: Option<Example>,
    unclear: Option<Example>,
    with_comma: Option<Example>,
    rounded: Option<Example>,
    stored_as_text: Option<Example>,
    formula: Option<Example>,
    first_missing: Option<Example>,
    /// The unit or currency of the first cell, and the number of cells that have it.
    unit: Option<String>,
    with_unit: u64,
}

/// The first cell that does not share a reading with the others.
#[derive(Debug)]
struct Odd {
    line: u64,
    text: Vec<u8>,
    /// Whether another odd cell has another text.
    has_others: bool,
    /// Whether a later cell has the same text.
    recurs: bool,
}

/// A column, with the cell and the cause of any doubt about it.
type Inferred = (Column, Option<(Example, Cause)>);

impl Inference {
    /// Starts inference. `requested` is the column's type from the `types` option.
    pub(super) fn new(name: String, requested: Option<CellType>) -> Self {
        Self {
            name,
            requested,
            candidates: Candidates::ANY,
            usual: Candidates::ANY.readings,
            filled: 0,
            seen: 0,
            missing: 0,
            typed: 0,
            marks: 0,
            variety: Variety::default(),
            has_code: false,
            odd: None,
            first: None,
            unclear: None,
            with_comma: None,
            rounded: None,
            stored_as_text: None,
            formula: None,
            first_missing: None,
            unit: None,
            with_unit: 0,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.filled == 0
    }

    /// Adds a non-empty cell.
    pub(super) fn add(&mut self, text: &[u8], kind: Kind, line: u64) -> Result<(), DatasetError> {
        self.filled += 1;
        let keep = |example: &mut Option<Example>, applies: bool| {
            if applies && example.is_none() {
                *example = Some(Example::new(line, text));
            }
        };
        keep(&mut self.formula, kind == Kind::Formula);
        if kind == Kind::Formula
            || self.variety.has_many_words() && self.seen - self.marks >= TEXT_SAMPLE_CELLS
            || matches!(self.requested, Some(CellType::Text | CellType::Skip))
        {
            return Ok(());
        }
        let takes_numbers = matches!(
            self.requested,
            None | Some(CellType::Number | CellType::DecimalComma)
        );
        if takes_numbers && infinity(text).is_some() {
            self.candidates = self.candidates.and(Candidates {
                readings: NUMBER,
                marks: NOT_JSON,
            });
            self.seen += u64::from(self.requested.is_some());
            return Ok(());
        }
        let cell = match self.requested {
            None if !is_clearly_missing(text) => {
                self.without_unit(text);
                classify(text, kind)
            }
            Some(requested) if !may_be_missing(text) => {
                match takes_numbers.then(|| self.without_unit(text)).flatten() {
                    Some(number) => as_requested(&number, Kind::Plain, requested),
                    // Once a unit is dropped, each cell must have it.
                    None if self.unit.is_some() => Candidates::TEXT,
                    None => as_requested(text, kind, requested),
                }
            }
            None | Some(_) => {
                self.missing += 1;
                keep(&mut self.first_missing, true);
                return Ok(());
            }
        };
        self.seen += 1;
        self.candidates = self.candidates.and(cell);
        let is_unclear = cell.has(AMBIGUOUS_DATE | AMBIGUOUS_COMMA | AMBIGUOUS_POINT);
        keep(&mut self.first, true);
        keep(&mut self.unclear, is_unclear);
        keep(&mut self.with_comma, cell.readings == COMMA);
        keep(&mut self.rounded, cell.has(ROUNDED));
        match self.requested {
            Some(requested) if self.candidates.readings == 0 => {
                return Err(self.reject(&Example::new(line, text), requested));
            }
            Some(_) => {}
            None if kind == Kind::Text => {
                let parsed = classify(text, Kind::Plain);
                keep(&mut self.stored_as_text, parsed.readings != 0);
                self.count(text, parsed, line);
            }
            None => self.count(text, cell, line),
        }
        Ok(())
    }

    /// Collects the evidence on whether a column that turns out to be text was meant as such.
    fn count(&mut self, text: &[u8], cell: Candidates, line: u64) {
        // As text, an ISO date has the same value.
        let is_iso_date = cell.readings & DATE != 0 && text.get(4) == Some(&b'-');
        self.typed += u64::from(cell.readings != 0 && !is_iso_date);
        if self.usual & cell.readings != 0 {
            self.usual &= cell.readings;
            self.variety.add_value(text);
            return;
        }
        self.has_code |= is_code(text);
        if !self.variety.repeats(text) {
            match is_mark(text) {
                true => self.marks += 1,
                false => self.variety.add_word(text),
            }
        }
        let odd = self.odd.get_or_insert_with(|| Odd {
            line,
            text: text.to_vec(),
            has_others: false,
            recurs: false,
        });
        odd.has_others |= odd.text != text;
        odd.recurs |= odd.text == text && odd.line != line;
    }

    /// Returns the number in a cell that has the same unit as the first cell.
    fn without_unit(&mut self, text: &[u8]) -> Option<Vec<u8>> {
        if self.seen > 0 && self.unit.is_none() {
            return None;
        }
        let (number, unit) = number::split_unit(text)?;
        let is_same = self.unit.get_or_insert_with(|| unit.to_owned()) == unit;
        self.with_unit += u64::from(is_same);
        is_same.then_some(number)
    }

    /// Decides the column's type, and adds any warnings for the user to `notes`.
    pub(super) fn finish(
        self,
        notation: Notation,
        style: OptionStyle,
        notes: &mut Vec<String>,
    ) -> Inferred {
        let (form, doubt) = match self.form(notation) {
            Ok(form) => (form, None),
            Err(doubt) => (Form::Text, doubt),
        };
        let name = &self.name;
        let has_missing =
            self.missing > 0 && (self.requested.is_some() || !matches!(form, Form::Text));
        if has_missing && let Some(Example { text, .. }) = &self.first_missing {
            let advice = match self.requested {
                None => format!("; {} keeps the text", style.column_type(name, "text")),
                Some(_) => String::new(),
            };
            notes.push(format!(
                "Column '{name}' has {} without a value, such as '{text}', which became null{advice}",
                counted(self.missing, "cell")
            ));
        }
        let column = Column {
            is_empty: self.is_empty(),
            has_unit: self.requested.is_some() && self.unit.is_some(),
            name: self.name,
            form,
            has_missing,
        };
        let formula = self.formula.map(|example| (example, Cause::Formula));
        (column, formula.or(doubt))
    }

    /// Returns the form that all cells have, or else any doubt about leaving them as text.
    fn form(&self, notation: Notation) -> Result<Form, Option<(Example, Cause)>> {
        let candidates = self.candidates;
        let has_all = |readings| candidates.readings & readings == readings;
        let doubt = |example: &Option<Example>, cause| Err(example.clone().zip(Some(cause)));
        let sizes = match notation.has_points {
            true => AMBIGUOUS_COMMA,
            false => AMBIGUOUS_COMMA | AMBIGUOUS_POINT,
        };
        if self.seen == 0 {
            Ok(Form::Text)
        } else if candidates.readings & NUMBER != 0 {
            let reading = if has_all(POINT) { POINT } else { COMMA };
            let is_json = reading == POINT && !candidates.has(NOT_JSON);
            if self.requested.is_some() {
                Ok(Form::Number { reading, is_json })
            } else if has_all(NUMBER) && candidates.has(sizes) {
                doubt(&self.unclear, Cause::UnclearMark)
            } else if candidates.has(LIKE_CODE) && !candidates.has(LIKE_AMOUNT) {
                doubt(&self.first, Cause::Code)
            } else if reading == COMMA && !notation.has_commas {
                doubt(&self.with_comma, Cause::CommaOrList)
            } else if candidates.has(ROUNDED) {
                doubt(&self.rounded, Cause::Rounded)
            } else {
                Ok(Form::Number { reading, is_json })
            }
        } else if has_all(BOOLEAN) {
            Ok(Form::Boolean)
        } else if has_all(DATE) && candidates.has(AMBIGUOUS_DATE) {
            doubt(&self.unclear, Cause::UnclearDate)
        } else if candidates.readings & DATE != 0 {
            Ok(Form::Date {
                reading: candidates.readings & DATE,
                has_times: candidates.has(SHEET_TIME),
            })
        } else {
            let has_two_sizes = self.usual & NUMBER == NUMBER && candidates.has(sizes);
            Err(self.doubt_about_text(has_two_sizes))
        }
    }

    /// Text is in doubt if most of its cells, apart from marks, have another type. If all others are one text, half are
    /// enough, and if that is no word, one is. Words are marks too if there are [few different ones](Variety).
    ///
    /// With `has_two_sizes`, the type `number` would also choose a decimal mark unasked, so it is not advised.
    fn doubt_about_text(&self, has_two_sizes: bool) -> Option<(Example, Cause)> {
        if self.with_unit > 1 && 2 * self.with_unit > self.seen {
            return self.first.clone().zip(Some(Cause::Unit));
        }
        if self.typed == 0 || self.has_code {
            return None;
        }
        let (kind, requested) = match self.usual {
            usual if usual & NUMBER != 0 => (ColumnType::Number, CellType::Number),
            BOOLEAN => (ColumnType::Boolean, CellType::Boolean),
            _ => (ColumnType::Date, CellType::Date),
        };
        let Some(odd) = &self.odd else {
            return Some((self.stored_as_text.clone()?, Cause::StoredAsText(kind)));
        };
        let fits = may_be_missing(&odd.text)
            || as_requested(&odd.text, Kind::Plain, requested).readings & self.usual != 0;
        let fits = fits && !has_two_sizes;
        let is_word = String::from_utf8_lossy(&odd.text).starts_with(char::is_alphabetic);
        let is_one_mark = !odd.has_others && (2 * self.typed == self.seen || !is_word);
        (2 * self.typed > self.seen - self.marks || is_one_mark || self.variety.are_words_marks())
            .then(|| {
                (
                    Example::new(odd.line, &odd.text),
                    Cause::OddCell {
                        kind,
                        fits,
                        recurs: odd.recurs,
                    },
                )
            })
    }

    fn reject(&self, example: &Example, requested: CellType) -> DatasetError {
        DatasetError::Cell {
            line: example.line,
            column: self.name.clone(),
            value: example.text.clone(),
            kind: requested.name(),
        }
    }
}

/// Returns a cell's readings as the `requested` type. A workbook's text cells are parsed like CSV cells.
fn as_requested(text: &[u8], kind: Kind, requested: CellType) -> Candidates {
    let mut candidates = match kind {
        Kind::Plain | Kind::Quoted | Kind::Text => {
            // Unlike `classify`, this accepts a number that looks like a telephone number.
            number::read(text.trim_ascii()).unwrap_or_else(|| classify(text, Kind::Plain))
        }
        Kind::Doubled | Kind::Number | Kind::Boolean | Kind::Date | Kind::Formula => {
            classify(text, kind)
        }
    };
    candidates.readings &= match requested {
        CellType::Number => NUMBER,
        CellType::DecimalComma => COMMA,
        CellType::Date => DATE,
        CellType::DayFirst => DAY_FIRST,
        CellType::MonthFirst => MONTH_FIRST,
        CellType::Boolean if is_one_of(text, &TRUE_WORDS) || is_one_of(text, &FALSE_WORDS) => {
            return Candidates {
                readings: BOOLEAN,
                marks: 0,
            };
        }
        CellType::Boolean | CellType::Text | CellType::Skip => 0,
    };
    candidates
}
