//! The set of types that a cell or column can be read as.

/// Bit sets of the possible `readings` of a cell or column, and of hints (`marks`) for choosing between them.
///
/// A column has the readings that all its cells share, and the hints of any cell ([`Candidates::and`]).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Candidates {
    pub(super) readings: u8,
    pub(super) marks: u16,
}

/// A number with a decimal point.
pub(super) const POINT: u8 = 1;
/// A number with a decimal comma.
pub(super) const COMMA: u8 = 2;
/// A date; if the year comes last, the day precedes the month.
pub(super) const DAY_FIRST: u8 = 4;
/// A date; if the year comes last, the month precedes the day.
pub(super) const MONTH_FIRST: u8 = 8;
/// `true` or `false`.
pub(super) const BOOLEAN: u8 = 16;

/// The cell's point could be a decimal point or a thousands separator: `1.234`.
pub(super) const AMBIGUOUS_POINT: u16 = 1;
/// The cell's comma could be a decimal comma or a thousands separator: `1,234`.
pub(super) const AMBIGUOUS_COMMA: u16 = 2;
/// The cell's day and month could be swapped: `01/02/2026`.
pub(super) const AMBIGUOUS_DATE: u16 = 4;
/// The cell cannot be copied verbatim as a JSON number, even in the `POINT` reading.
pub(super) const NOT_JSON: u16 = 8;
/// The cell may well be a code, such as `612 345 678` or `12E4`.
pub(super) const LIKE_CODE: u16 = 16;
/// The cell is a number that does not look like a code.
pub(super) const LIKE_AMOUNT: u16 = 32;
/// The cell is a workbook date with a time of day.
pub(super) const SHEET_TIME: u16 = 64;
/// The cell is a fraction with more digits than a double keeps.
pub(super) const ROUNDED: u16 = 128;
/// The cell is a plus sign before many digits, as telephone numbers are written.
pub(super) const LIKE_PHONE: u16 = 256;

impl Candidates {
    /// No reading other than text.
    pub(super) const TEXT: Self = Self {
        readings: 0,
        marks: 0,
    };
    /// All readings: the starting value for a column.
    pub(super) const ANY: Self = Self {
        readings: POINT | COMMA | DAY_FIRST | MONTH_FIRST | BOOLEAN,
        marks: 0,
    };

    pub(super) fn and(self, other: Self) -> Self {
        Self {
            readings: self.readings & other.readings,
            marks: self.marks | other.marks,
        }
    }

    pub(super) fn has(self, mark: u16) -> bool {
        self.marks & mark != 0
    }
}

/// Returns the output for `text` in each of two readings; empty if a reading does not apply.
#[cfg(test)]
pub(super) fn in_both_readings(
    text: &str,
    both: [u8; 2],
    read: fn(&[u8]) -> Option<Candidates>,
    write: fn(&[u8], u8, &mut Vec<u8>),
) -> (String, String) {
    let readings = read(text.as_bytes()).map_or(0, |candidates| candidates.readings);
    let [first, second] = both.map(|reading| {
        let mut json = Vec::new();
        if readings & reading != 0 {
            write(text.as_bytes(), reading, &mut json);
        }
        String::from_utf8(json).unwrap()
    });
    (first, second)
}
