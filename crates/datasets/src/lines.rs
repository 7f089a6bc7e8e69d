//! A line reader, and the `lines` format.

use std::fs::File;

use encoding_rs::Encoding;
use http_api::{DataFormat, DatasetSummary, Doubt, OptionStyle};

use crate::error::{DatasetError, excerpt};
use crate::items::Items;
use crate::options::Options;
use crate::string::write_text;
use crate::table::{infinity, is_clearly_missing, is_code, typed_number};
use crate::text::Text;

/// Number of lines that tell whether a text which has other lines is mostly numbers.
const SAMPLE_LINES: u64 = 1000;

/// A line reader that accepts LF, CRLF and CR.
pub(crate) struct Lines<'f> {
    text: Text<'f>,
    number: u64,
    /// Length of the line that [`Self::next`] last returned, including its line ending.
    taken: usize,
    max_bytes: usize,
}

/// A line without its line ending.
pub(crate) struct Line<'t> {
    /// Line number, from 1.
    pub(crate) number: u64,
    pub(crate) text: &'t [u8],
}

impl<'f> Lines<'f> {
    /// Creates a reader that rejects lines longer than `max_bytes`.
    pub(crate) fn new(text: Text<'f>, max_bytes: usize) -> Self {
        Self {
            text,
            number: 0,
            taken: 0,
            max_bytes,
        }
    }

    pub(crate) fn next(&mut self) -> Result<Option<Line<'_>>, DatasetError> {
        self.text.consume(self.taken);
        self.number += 1;
        let mut searched = 0;
        let (length, end) = loop {
            let ahead = self.text.ahead();
            if let Some(at) = memchr::memchr2(b'\n', b'\r', &ahead[searched..]) {
                let length = searched + at;
                match (ahead[length], ahead.get(length + 1)) {
                    (b'\r', Some(b'\n')) => break (length, 2),
                    (b'\r', None) if !self.text.is_whole() => searched = length,
                    _ => break (length, 1),
                }
            } else if self.text.is_whole() {
                if ahead.is_empty() {
                    return Ok(None);
                }
                break (ahead.len(), 0);
            } else {
                searched = ahead.len();
            }
            if searched > self.max_bytes {
                return Err(DatasetError::ItemTooLarge {
                    line: self.number,
                    max: self.max_bytes,
                });
            }
            self.text.more()?;
        };
        self.taken = length + end;
        Ok(Some(Line {
            number: self.number,
            text: &self.text.ahead()[..length],
        }))
    }
}

/// Takes a line's number and text, and returns whether to continue.
type Visit<'v> = dyn FnMut(u64, &[u8]) -> Result<bool, DatasetError> + 'v;

/// Reads the `lines` format: each non-blank line becomes a string item, without trailing whitespace. Unless that format
/// was requested, a text that has only numbers gives numbers, as a column would.
pub(crate) fn read(
    file: &File,
    encoding: &'static Encoding,
    options: &Options,
    mut items: Items<'_>,
) -> Result<DatasetSummary, DatasetError> {
    let each = |visit: &mut Visit<'_>| {
        let mut lines = Lines::new(Text::open(file, encoding)?, options.max_item_bytes);
        while let Some(line) = lines.next()? {
            let text = line.text.trim_ascii_end();
            if !text.is_empty()
                && text.first() != options.comment.as_ref()
                && !visit(line.number, text)?
            {
                break;
            }
        }
        Ok::<_, DatasetError>(())
    };
    let mut census = Census::default();
    if options.format != DataFormat::Lines {
        each(&mut |line, text| Ok(census.add(line, text.trim_ascii())))?;
    }
    let has_numbers = census.numbers > 0 && census.others == 0;
    let mut json = Vec::new();
    each(&mut |line, text| {
        json.clear();
        match has_numbers.then(|| typed_number(text.trim_ascii())) {
            Some(Some(number)) => json.extend(number),
            Some(None) => json.extend(infinity(text).unwrap_or("null").bytes()),
            None => write_text(text, &mut json),
        }
        items.push(&json, line).map(|()| true)
    })?;
    let mut summary = items.finish(DataFormat::Lines)?;
    summary.doubts.extend(census.doubt(options.style));
    Ok(summary)
}

/// The counts of the lines that are numbers, and of those that are neither numbers nor missing values.
#[derive(Default)]
struct Census {
    numbers: u64,
    others: u64,
    first_other: Option<(u64, String)>,
    has_code: bool,
}

impl Census {
    /// Returns whether further lines can matter.
    fn add(&mut self, line: u64, text: &[u8]) -> bool {
        if typed_number(text).is_some() {
            self.numbers += 1;
        } else if !is_clearly_missing(text) && infinity(text).is_none() {
            self.others += 1;
            self.has_code |= is_code(text);
            (self.first_other).get_or_insert_with(|| (line, excerpt(text)));
        }
        self.others == 0 || self.numbers + self.others < SAMPLE_LINES
    }

    fn doubt(self, style: OptionStyle) -> Option<Doubt> {
        let (line, text) = self.first_other?;
        let [csv, lines] = ["csv", "lines"].map(|it| style.option("format", it));
        let message = format!(
            "Line {line} has '{text}', but most lines are numbers; correct it, set {csv} if it is the header of a \
             table, or {lines} if all lines are text"
        );
        (self.numbers > self.others && !self.has_code).then(|| Doubt::new(None, message))
    }
}
