//! The labels of totals and statistics.

use crate::table::row::{Kind, Row};

const SUMS: [&str; 15] = [
    "total",
    "totals",
    "subtotal",
    "subtotals",
    "sum",
    "summe",
    "gesamt",
    "gesamtsumme",
    "gesamtergebnis",
    "zwischensumme",
    "somme",
    "totale",
    "totaal",
    "suma",
    "soma",
];
/// The words in [`SUMS`] that are also names of people and places.
const NAMES: [&str; 4] = ["sum", "somme", "suma", "soma"];
/// The words that may precede one of [`SUMS`] in a plain label.
const PREFIXES: [&str; 3] = ["grand", "sub", "sous"];
const MEANS: [&str; 6] = [
    "average",
    "avg",
    "mean",
    "mittelwert",
    "durchschnitt",
    "moyenne",
];
/// Labels that count only beside another labelled row. Elsewhere, Max is a name.
const STATISTICS: [&str; 8] = [
    "min", "max", "minimum", "maximum", "lowest", "highest", "median", "count",
];
/// The words of labels that count only beside an average or another statistic. Elsewhere, N is a region.
const SPREADS: [&str; 15] = [
    "n",
    "sd",
    "se",
    "sem",
    "cv",
    "std",
    "stdev",
    "stddev",
    "standard",
    "dev",
    "deviation",
    "error",
    "var",
    "variance",
    "range",
];

/// A label is short, and in one of a row's first cells.
const MAX_LABEL_BYTES: usize = 48;
const MAX_LABEL_WORDS: usize = 6;
const LABEL_CELLS: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Label {
    /// Nothing but a word for totals, at the start of its row.
    Plain,
    /// A plain label that is one of [`NAMES`].
    Name,
    Sum,
    Mean,
    Statistic,
}

fn words(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let words = text.split(|byte| byte.is_ascii() && !byte.is_ascii_alphanumeric());
    words.filter(|word| !word.is_empty())
}

fn is_among(word: &[u8], list: &[&str]) -> bool {
    (list.iter()).any(|it| word.eq_ignore_ascii_case(it.as_bytes()))
}

fn label_of(text: &[u8], is_first: bool) -> Option<Label> {
    if text.len() > MAX_LABEL_BYTES
        || !text.iter().any(u8::is_ascii_alphabetic)
        || words(text).count() > MAX_LABEL_WORDS
    {
        None
    } else if words(text).any(|word| is_among(word, &SUMS)) {
        let before_unit = text.split(|byte| b"([".contains(byte)).next()?;
        let mut rest = words(before_unit).skip_while(|word| is_among(word, &PREFIXES));
        let is_plain = rest.next().is_some_and(|it| is_among(it, &SUMS)) && rest.next().is_none();
        Some(match is_plain && is_first {
            true if words(before_unit).all(|word| is_among(word, &NAMES)) => Label::Name,
            true => Label::Plain,
            false => Label::Sum,
        })
    } else if words(text).any(|word| is_among(word, &MEANS)) {
        Some(Label::Mean)
    } else {
        is_among(text, &STATISTICS).then_some(Label::Statistic)
    }
}

/// Returns a row's label and its column, if a figure follows it.
pub(super) fn label_in(row: &Row<'_>) -> Option<(Label, usize)> {
    let filled = (row.cells.iter().enumerate()).filter(|(_, cell)| cell.from < cell.to);
    let (label, at) = (filled.take(LABEL_CELLS).enumerate())
        .find_map(|(rank, (at, cell))| Some((label_of(row.text_of(cell), rank == 0)?, at)))?;
    (row.cells[at + 1..].iter())
        .any(|cell| cell.kind == Kind::Formula || row.text_of(cell).iter().any(u8::is_ascii_digit))
        .then_some((label, at))
}

pub(super) fn first_filled(row: &Row<'_>) -> Option<usize> {
    row.cells.iter().position(|cell| cell.from < cell.to)
}

/// The same as [`label_in`], for a label that consists of [`SPREADS`].
pub(super) fn spread_in(row: &Row<'_>) -> Option<(Label, usize)> {
    let at = first_filled(row)?;
    let mut words = words(row.text_of(&row.cells[at])).peekable();
    (words.peek().is_some() && words.all(|word| is_among(word, &SPREADS)))
        .then_some((Label::Statistic, at))
}
