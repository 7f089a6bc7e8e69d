//! CSV dialect detection.

use super::record::{Record, Splitter};
use crate::options::{Options, Quoting};

/// Number of rows sampled to detect the delimiter.
const ROWS: usize = 200;
/// Candidate delimiters. The earlier one wins a tie, because the later ones also occur in text and numbers.
const DELIMITERS: [u8; 4] = *b"\t;|,";

/// The syntax of a delimited text file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Dialect {
    pub(crate) delimiter: u8,
    /// Length of a first line such as `sep=;`, which tells spreadsheets the separator.
    pub(crate) hint_bytes: usize,
    pub(crate) quoting: Quoting,
    comment: Option<u8>,
}

impl Dialect {
    pub(crate) fn new(delimiter: u8, options: &Options) -> Self {
        Self {
            delimiter,
            hint_bytes: 0,
            quoting: options.quoting,
            comment: options.comment,
        }
    }

    pub(super) fn splitter(self) -> Splitter {
        Splitter {
            delimiter: self.delimiter,
            has_quotes: self.quoting != Quoting::None,
            comment: self.comment,
        }
    }

    /// Detects the dialect from `start`, which is the entire text if `is_whole`. Returns `None` if it does not look
    /// like a table. The `delimiter` option takes precedence.
    pub(crate) fn find(start: &[u8], is_whole: bool, options: &Options) -> Option<Self> {
        let hint = hint(start);
        let hint_bytes = hint.map_or(0, |(_, bytes)| bytes);
        let given = options
            .delimiter
            .and_then(|letter| u8::try_from(letter).ok());
        let delimiter = given.or(hint.map(|(delimiter, _)| delimiter));
        let delimiter = delimiter.or_else(|| likeliest(start, is_whole, options))?;
        Some(Self {
            hint_bytes,
            ..Self::new(delimiter, options)
        })
    }
}

/// Parses a first line such as `sep=;`. Returns the delimiter and the line's length.
fn hint(start: &[u8]) -> Option<(u8, usize)> {
    let end = memchr::memchr2(b'\n', b'\r', start)?;
    let line = start[..end].trim_ascii_start();
    let line = line.trim_prefix(b"\"");
    let (name, rest) = line.split_at_checked(4)?;
    let line_end = match &start[end..] {
        [b'\r', b'\n', ..] => 2,
        _ => 1,
    };
    match rest {
        [delimiter] | [delimiter, b'"'] if name.eq_ignore_ascii_case(b"sep=") => {
            Some((*delimiter, end + line_end))
        }
        _ => None,
    }
}

fn likeliest(start: &[u8], is_whole: bool, options: &Options) -> Option<u8> {
    let fits = DELIMITERS.map(|delimiter| {
        Fit::of(
            start,
            is_whole,
            Dialect::new(delimiter, options),
            options.has_short_rows,
        )
    });
    let fits = fits.into_iter().filter(Fit::is_table);
    let best = fits.reduce(|best, next| if next.is_better(&best) { next } else { best });
    best.map(|fit| fit.delimiter)
}

/// A score of how well a delimiter fits the first rows.
struct Fit {
    delimiter: u8,
    rows: usize,
    /// Number of rows with the most common cell count above one, or with any such count if rows may be short.
    alike: usize,
    /// Whether the sample parsed without quoting errors.
    is_sound: bool,
}

impl Fit {
    fn of(mut text: &[u8], is_whole: bool, dialect: Dialect, has_short_rows: bool) -> Self {
        let (delimiter, splitter) = (dialect.delimiter, dialect.splitter());
        let mut cells = Vec::new();
        let mut widths = Vec::new();
        let mut is_sound = true;
        while widths.len() < ROWS && !text.is_empty() {
            match splitter.split(text, is_whole, &mut cells) {
                Record::Whole { bytes, .. } => {
                    text = &text[bytes..];
                    if cells.iter().any(|cell| cell.from < cell.to) {
                        widths.push(cells.len());
                    }
                }
                cut @ (Record::Cut { .. } | Record::AfterQuote(_)) => {
                    is_sound = matches!(cut, Record::Cut { .. }) && !is_whole;
                    break;
                }
            }
        }
        let rows = widths.len();
        widths.retain(|width| *width > 1);
        Self {
            delimiter,
            rows,
            alike: match has_short_rows {
                true => widths.len(),
                false => most_common(widths).map_or(0, |(_, alike)| alike),
            },
            is_sound,
        }
    }

    /// Whether at least half of the rows have the same width; the others may be titles.
    fn is_table(&self) -> bool {
        2 * self.alike >= self.rows && (self.alike > 1 || self.alike == self.rows) && self.rows > 0
    }

    fn is_better(&self, other: &Self) -> bool {
        let shares = (self.alike * other.rows, other.alike * self.rows);
        (self.is_sound, shares.0) > (other.is_sound, shares.1)
    }
}

/// Returns the most frequent width (the larger one in a tie) and its count.
pub(super) fn most_common(mut widths: Vec<usize>) -> Option<(usize, usize)> {
    widths.sort_unstable();
    let runs = widths.chunk_by(|one, other| one == other);
    runs.map(|run| (run[0], run.len()))
        .max_by_key(|(width, count)| (*count, *width))
}
