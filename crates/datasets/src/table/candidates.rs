//! The set of types that a cell or column can be read as.

/// Ways to read a cell, and what a column has to know of its cells.
///
/// A column can be read in the ways in which all of its cells can ([`Candidates::and`]).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Candidates {
    pub(super) ways: u8,
    pub(super) marks: u8,
}

/// A number with a decimal point.
pub(super) const POINT: u8 = 1;
/// A number with a decimal comma.
pub(super) const COMMA: u8 = 2;
/// A date, the day before the month where the year is last.
pub(super) const DAY_FIRST: u8 = 4;
/// A date, the month before the day where the year is last.
pub(super) const MONTH_FIRST: u8 = 8;
/// `true` or `false`.
pub(super) const BOOLEAN: u8 = 16;

/// The cell has a point, and is a number of another size if that is a decimal one: `1.234`.
pub(super) const AMBIGUOUS_POINT: u8 = 1;
/// The same with a comma: `1,234`.
pub(super) const AMBIGUOUS_COMMA: u8 = 2;
/// The cell is another day if the month comes first: `01/02/2026`.
pub(super) const AMBIGUOUS_DATE: u8 = 4;
/// The cell is no JSON number, even where it is one with a decimal point.
pub(super) const NOT_JSON: u8 = 8;
/// The cell may well be a code, such as `612 345 678` or `12E4`.
pub(super) const LIKE_CODE: u8 = 16;
/// The cell is a number that codes do not look like.
pub(super) const LIKE_AMOUNT: u8 = 32;
/// The cell is a time on a day, in a workbook.
pub(super) const SHEET_TIME: u8 = 64;

impl Candidates {
    /// Text, and nothing else.
    pub(super) const TEXT: Self = Self { ways: 0, marks: 0 };
    /// What a column without cells can be.
    pub(super) const ANY: Self = Self {
        ways: POINT | COMMA | DAY_FIRST | MONTH_FIRST | BOOLEAN,
        marks: 0,
    };

    pub(super) fn and(self, other: Self) -> Self {
        Self {
            ways: self.ways & other.ways,
            marks: self.marks | other.marks,
        }
    }

    pub(super) fn has(self, mark: u8) -> bool {
        self.marks & mark != 0
    }
}

/// What is written of a text in each of two ways to read it; nothing where it cannot be read so.
#[cfg(test)]
pub(super) fn in_both_ways(
    text: &str,
    both: [u8; 2],
    read: fn(&[u8]) -> Option<Candidates>,
    write: fn(&[u8], u8, &mut Vec<u8>),
) -> (String, String) {
    let ways = read(text.as_bytes()).map_or(0, |candidates| candidates.ways);
    let [first, second] = both.map(|way| {
        let mut json = Vec::new();
        if ways & way != 0 {
            write(text.as_bytes(), way, &mut json);
        }
        String::from_utf8(json).unwrap()
    });
    (first, second)
}
