//! Reading options, parsed from a request's query.

use encoding_rs::Encoding;
use http_api::{DataFormat, Doubt, OptionStyle};

use crate::advice::ReadError;
use crate::error::DatasetError;

/// Each cell is compared with each mark for missing values.
const MAX_MARKS: usize = 20;

/// Options for reading a file. Unset ones are detected from the content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    pub format: DataFormat,
    /// The file's name, whose extension implies a format unless one is given.
    pub name: Option<String>,
    /// Column types, as in `types=zip:text,price:number`. The other columns' types are inferred.
    pub types: Vec<(String, CellType)>,
    pub header: Header,
    /// The cell separator, an ASCII character.
    pub delimiter: Option<char>,
    /// The name of a sheet in the workbook.
    pub sheet: Option<String>,
    /// The text encoding, given as a WHATWG label. A byte order mark takes precedence.
    pub encoding: Option<&'static Encoding>,
    /// The `quote` option.
    pub quoting: Quoting,
    /// The ASCII character that starts comment lines, which are skipped.
    pub comment: Option<u8>,
    /// Whether rows may omit trailing empty cells (`ragged=fill`). Otherwise such a row may have been cut off.
    pub has_short_rows: bool,
    pub totals: Totals,
    /// Without this, merged cells put their columns in doubt.
    pub merged: Option<MergedCells>,
    /// Without this, the hidden rows of a workbook are left out, and put the table in doubt.
    pub filtered: Option<HiddenRows>,
    /// The texts that mark a missing value in a table, which becomes null.
    pub missing: Vec<String>,
    /// Doubts about the tables from which the file's items were taken.
    pub doubts: Vec<Doubt>,
    /// The key of the list in a JSON object whose elements are the items, with dots between nested keys.
    pub list: Option<String>,
    /// The spelling of options in messages (`advice`).
    pub style: OptionStyle,
    /// Size limit of one item.
    pub max_item_bytes: usize,
    /// Size limit of a compressed file or of the pages of a Parquet file after decompression, and of a grid's items.
    pub max_decompressed_bytes: u64,
}

/// A requested way to read the cells of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CellType {
    Text,
    /// Numbers, with a decimal point where both marks are possible.
    Number,
    DecimalComma,
    Boolean,
    /// Dates that show the order of day and month.
    Date,
    DayFirst,
    MonthFirst,
    /// The column is left out of the items.
    Skip,
}

impl CellType {
    const ALL: [Self; 8] = [
        Self::Text,
        Self::Number,
        Self::DecimalComma,
        Self::Boolean,
        Self::Date,
        Self::DayFirst,
        Self::MonthFirst,
        Self::Skip,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Number => "number",
            Self::DecimalComma => "decimal-comma",
            Self::Boolean => "boolean",
            Self::Date => "date",
            Self::DayFirst => "day-first",
            Self::MonthFirst => "month-first",
            Self::Skip => "skip",
        }
    }
}

/// The value of the cells that a merged cell covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MergedCells {
    Fill,
    Empty,
}

/// The treatment of the rows that a workbook hides, by hand or by a filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HiddenRows {
    Skip,
    Keep,
}

/// Whether `"` encloses cells.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Quoting {
    /// Like `Double`, but a quoted cell that seems to have swallowed rows is reported.
    #[default]
    Auto,
    /// As in RFC 4180.
    Double,
    /// `"` is an ordinary character.
    None,
}

/// The treatment of the rows that are labelled as totals.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Totals {
    /// An error, because as items they would double every sum, and without them an item could be lost.
    #[default]
    Reject,
    Skip,
    Keep,
    /// Only those in these lines are left out.
    Lines(Vec<u64>),
}

/// The location of a table's header row.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Header {
    /// The table's first row after any titles, unless it looks like data.
    #[default]
    Auto,
    /// No header: all rows are data.
    None,
    /// The names are in the line `first`, counted from 1, and the data follows the line `last`.
    Lines {
        first: u64,
        last: u64,
        /// Whether the user has confirmed, with `:skip`, that none of these lines is an item.
        may_skip_values: bool,
    },
}

impl Default for Options {
    fn default() -> Self {
        Self {
            format: DataFormat::Auto,
            name: None,
            types: Vec::new(),
            header: Header::Auto,
            delimiter: None,
            sheet: None,
            encoding: None,
            quoting: Quoting::Auto,
            comment: None,
            has_short_rows: false,
            totals: Totals::Reject,
            merged: None,
            filtered: None,
            missing: Vec::new(),
            doubts: Vec::new(),
            list: None,
            style: OptionStyle::Query,
            max_item_bytes: 1024 * 1024,
            max_decompressed_bytes: 8 << 30,
        }
    }
}

impl Options {
    /// Parses options from the name-value pairs of a query string. `advice` also applies to errors in the later pairs.
    pub fn from_query<'q>(
        pairs: impl Iterator<Item = (&'q str, &'q str)>,
        max_item_bytes: usize,
    ) -> Result<Self, ReadError> {
        let mut options = Self {
            max_item_bytes,
            ..Self::default()
        };
        let outcome = options.parse(pairs);
        let style = options.style;
        outcome.map_err(|cause| ReadError { cause, style })?;
        Ok(options)
    }

    fn parse<'q>(
        &mut self,
        pairs: impl Iterator<Item = (&'q str, &'q str)>,
    ) -> Result<(), DatasetError> {
        let mut has_format = false;
        for (name, value) in pairs {
            match name {
                "format" => (self.format, has_format) = (format(value)?, true),
                "advice" => self.style = style(value)?,
                "name" => self.name = Some(value.to_owned()),
                "types" => self.types.extend(types(value)?),
                "header" => self.header = header(value)?,
                "delimiter" => self.delimiter = Some(delimiter(value)?),
                "sheet" => self.sheet = Some(value.to_owned()),
                "encoding" => self.encoding = Some(encoding(value)?),
                "quote" => self.quoting = quoting(value)?,
                "comment" => self.comment = Some(comment(value)?),
                "ragged" if matches!(value, "fill" | "reject") => {
                    self.has_short_rows = value == "fill"
                }
                "ragged" => return Err(invalid_value("ragged", value, "fill or reject")),
                "totals" => self.totals = totals(value)?,
                "merged" => self.merged = Some(merged(value)?),
                "filtered" => self.filtered = Some(filtered(value)?),
                "missing" if value.trim().is_empty() => {
                    return Err(invalid_value(
                        "missing",
                        value,
                        "a text such as *** or -999",
                    ));
                }
                "missing" if self.missing.len() == MAX_MARKS => {
                    return Err(invalid_value("missing", value, "one of at most 20 marks"));
                }
                "missing" => self.missing.push(value.trim().to_owned()),
                "list" => self.list = Some(value.to_owned()),
                _ => return Err(DatasetError::UnknownOption(name.to_owned())),
            }
        }
        if has_format {
            self.name = None;
        }
        if self
            .comment
            .is_some_and(|comment| self.delimiter == Some(comment.into()))
        {
            return Err(DatasetError::CommentIsDelimiter);
        }
        Ok(())
    }

    /// Rejects options that would have no effect on a file of the `found` format.
    pub(crate) fn check(&self, found: DataFormat) -> Result<(), DatasetError> {
        use DataFormat::{Auto, Csv, Grid, Json, Lines, Ndjson, Parquet, Xlsx};
        let is_binary = |format| matches!(format, Xlsx | Parquet);
        let requested = self.format;
        if requested != Auto && requested != found && (is_binary(requested) || is_binary(found)) {
            return Err(DatasetError::WrongFormat { requested, found });
        }
        let rules: [(_, _, &[DataFormat]); 13] = [
            ("ragged", self.has_short_rows, &[Csv, Xlsx]),
            ("totals", self.totals != Totals::Reject, &[Csv, Xlsx]),
            ("merged", self.merged.is_some(), &[Xlsx]),
            ("filtered", self.filtered.is_some(), &[Csv, Xlsx]),
            ("missing", !self.missing.is_empty(), &[Csv, Xlsx]),
            ("list", self.list.is_some(), &[Json]),
            ("types", !self.types.is_empty(), &[Csv, Xlsx]),
            ("header", self.header != Header::Auto, &[Csv, Xlsx]),
            ("delimiter", self.delimiter.is_some(), &[Csv]),
            ("quote", self.quoting != Quoting::Auto, &[Csv]),
            ("sheet", self.sheet.is_some(), &[Xlsx]),
            (
                "encoding",
                self.encoding.is_some(),
                &[Csv, Json, Ndjson, Lines, Grid],
            ),
            ("comment", self.comment.is_some(), &[Csv, Ndjson, Lines]),
        ];
        match rules
            .iter()
            .find(|(_, is_set, formats)| *is_set && !formats.contains(&found))
        {
            Some((option, ..)) => Err(DatasetError::NotApplicable { option, found }),
            None => Ok(()),
        }
    }
}

fn format(value: &str) -> Result<DataFormat, DatasetError> {
    value.parse::<DataFormat>().map_err(|error| {
        let allowed = error.to_string();
        let allowed = allowed.trim_prefix("must be ");
        invalid_value("format", value, allowed)
    })
}

fn style(value: &str) -> Result<OptionStyle, DatasetError> {
    let allowed = "query, flags or windows-flags";
    (value.parse()).map_err(|_| invalid_value("advice", value, allowed))
}

/// Parses comma-separated `name:type` pairs. Names may contain commas too.
fn types(value: &str) -> Result<Vec<(String, CellType)>, DatasetError> {
    let invalid = || {
        let names = CellType::ALL.map(CellType::name).join(", ");
        let allowed =
            format!("a list like zip:text,price:number, in which a type is one of: {names}");
        invalid_value("types", value, &allowed)
    };
    let mut types = Vec::new();
    let mut name = String::new();
    for part in value.split(',') {
        match part.rsplit_once(':') {
            Some((end, kind)) => {
                name.push_str(end);
                let kind = CellType::ALL.into_iter().find(|it| it.name() == kind);
                types.push((std::mem::take(&mut name), kind.ok_or_else(invalid)?));
            }
            None => {
                name.push_str(part);
                name.push(',');
            }
        }
    }
    if !name.is_empty() {
        return Err(invalid());
    }
    Ok(types)
}

fn header(value: &str) -> Result<Header, DatasetError> {
    match value {
        "auto" => Ok(Header::Auto),
        "none" => Ok(Header::None),
        _ => {
            let lines = value.trim_suffix(":skip");
            let (first, last) = lines.split_once('-').unwrap_or((lines, lines));
            match (first.parse(), last.parse()) {
                (Ok(first), Ok(last)) if 0 < first && first <= last => Ok(Header::Lines {
                    first,
                    last,
                    may_skip_values: lines != value,
                }),
                _ => Err(invalid_value(
                    "header",
                    value,
                    "'none', the number of the line that has the names, or lines like 1-2 if units follow the names",
                )),
            }
        }
    }
}

fn delimiter(value: &str) -> Result<char, DatasetError> {
    let mut letters = value.chars();
    match (value, letters.next(), letters.next()) {
        ("tab" | "\\t", ..) => Ok('\t'),
        (_, Some(one), None) if one.is_ascii() && !"\"\r\n".contains(one) => Ok(one),
        _ => Err(invalid_value(
            "delimiter",
            value,
            "'tab' or one ASCII character other than a quote",
        )),
    }
}

fn encoding(value: &str) -> Result<&'static Encoding, DatasetError> {
    http_api::encoding::named(value).ok_or_else(|| {
        invalid_value(
            "encoding",
            value,
            "a name such as utf-8, windows-1252, utf-16le or shift_jis",
        )
    })
}

fn quoting(value: &str) -> Result<Quoting, DatasetError> {
    match value {
        "auto" => Ok(Quoting::Auto),
        "double" => Ok(Quoting::Double),
        "none" => Ok(Quoting::None),
        _ => Err(invalid_value("quote", value, "one of: auto, double, none")),
    }
}

fn totals(value: &str) -> Result<Totals, DatasetError> {
    match value {
        "reject" => Ok(Totals::Reject),
        "skip" => Ok(Totals::Skip),
        "keep" => Ok(Totals::Keep),
        _ => {
            let lines: Result<_, _> = value.split(',').map(|it| it.trim().parse()).collect();
            let allowed = "reject, skip, keep, or the lines to leave out, like 5,9";
            (lines.map(Totals::Lines)).map_err(|_| invalid_value("totals", value, allowed))
        }
    }
}

fn merged(value: &str) -> Result<MergedCells, DatasetError> {
    match value {
        "fill" => Ok(MergedCells::Fill),
        "empty" => Ok(MergedCells::Empty),
        _ => Err(invalid_value("merged", value, "fill or empty")),
    }
}

fn filtered(value: &str) -> Result<HiddenRows, DatasetError> {
    match value {
        "skip" => Ok(HiddenRows::Skip),
        "keep" => Ok(HiddenRows::Keep),
        _ => Err(invalid_value("filtered", value, "skip or keep")),
    }
}

fn comment(value: &str) -> Result<u8, DatasetError> {
    match value.as_bytes() {
        [one] if one.is_ascii_punctuation() && *one != b'"' => Ok(*one),
        _ => Err(invalid_value(
            "comment",
            value,
            "one punctuation character other than a quote, such as #",
        )),
    }
}

fn invalid_value(option: &'static str, value: &str, allowed: &str) -> DatasetError {
    DatasetError::OptionValue {
        option,
        value: value.to_owned(),
        allowed: allowed.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(query: &[(&str, &str)]) -> Result<Options, String> {
        Options::from_query(query.iter().copied(), 99).map_err(|error| error.to_string())
    }

    #[test]
    fn options_are_parsed_from_query() {
        let query = [
            ("format", "csv"),
            ("types", "zip:text,price, net:number,a:b:date"),
            ("header", "3"),
            ("delimiter", "tab"),
        ];
        let expected = Options {
            format: DataFormat::Csv,
            types: vec![
                ("zip".into(), CellType::Text),
                ("price, net".into(), CellType::Number),
                ("a:b".into(), CellType::Date),
            ],
            header: Header::Lines {
                first: 3,
                last: 3,
                may_skip_values: false,
            },
            delimiter: Some('\t'),
            sheet: None,
            max_item_bytes: 99,
            ..Options::default()
        };
        assert_eq!(from(&query), Ok(expected));
    }

    #[test]
    fn invalid_option_error_lists_allowed_values() {
        for (name, value, expected) in [
            (
                "fromat",
                "csv",
                "format, types, header, delimiter, quote, comment, ragged, totals, merged, filtered, missing, list, encoding and sheet",
            ),
            ("format", "excel", "one of: auto, ndjson"),
            ("types", "zip:int", "one of: text, number"),
            ("types", "zip", "zip:text,price:number"),
            ("header", "0", "the number of the line"),
            ("encoding", "klingon", "windows-1252"),
            ("quote", "'", "auto, double, none"),
            ("comment", "//", "one punctuation character"),
            ("delimiter", "::", "one ASCII character"),
        ] {
            let message = from(&[(name, value)]).unwrap_err();
            assert!(message.contains(expected), "{message}");
        }
    }
}
