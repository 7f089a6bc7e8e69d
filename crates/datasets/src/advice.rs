//! The options that settle an error, in the style that the reader's caller has asked for.

use std::fmt;

use http_api::OptionStyle;

use crate::error::DatasetError;

/// An error in reading a dataset. Its message has the cause, and then the options that help.
#[derive(Debug)]
pub struct ReadError {
    pub cause: DatasetError,
    pub(crate) style: OptionStyle,
}

impl std::error::Error for ReadError {}

impl From<std::io::Error> for ReadError {
    fn from(error: std::io::Error) -> Self {
        Self {
            cause: error.into(),
            style: OptionStyle::default(),
        }
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = &self.cause;
        let begins_with_option = matches!(
            cause,
            DatasetError::OptionValue { .. }
                | DatasetError::NotApplicable { .. }
                | DatasetError::UnknownColumn { .. }
                | DatasetError::CommentIsDelimiter
        );
        match self.advice() {
            Some(advice) => write!(f, "{cause}; {advice}."),
            None if begins_with_option => write!(f, "{}{cause}", self.style.prefix()),
            None => cause.fmt(f),
        }
    }
}

impl ReadError {
    /// Returns the advice, if it depends on an option. Any other advice is part of the cause's own message.
    #[must_use]
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "no option settles most errors"
    )]
    pub fn advice(&self) -> Option<String> {
        let set = |name, value: &str| self.style.option(name, value);
        let unquoted = || format!("or set {} if cells are not quoted", set("quote", "none"));
        let short_rows = || {
            format!(
                "set {} if rows omit their last empty cells",
                set("ragged", "fill")
            )
        };
        Some(match &self.cause {
            DatasetError::HiddenRows => {
                format!("set {} to send them to volunteers", set("filtered", "keep"))
            }
            DatasetError::Binary => format!(
                "send a table, JSON or lines of text, or set {} if it is UTF-16 without a byte order mark",
                set("encoding", "utf-16le")
            ),
            DatasetError::Encoding { .. } => format!(
                "save the file as UTF-8, or name its encoding: {} is that of Windows in Western Europe and the \
                 Americas, and others are windows-1250, windows-1251, windows-1254, gbk and shift_jis",
                set("encoding", "windows-1252")
            ),
            DatasetError::ListInside { key, .. } => {
                format!("set {} to read that list's elements", set("list", key))
            }
            DatasetError::NoList {
                found: Some(key), ..
            } => format!("try {}", set("list", key)),
            DatasetError::NoList { found: None, .. } => "remove the option".into(),
            DatasetError::NotAList { .. } => {
                format!("set {} for values without one", set("format", "ndjson"))
            }
            DatasetError::WrongFormat { found, .. } => {
                format!("set {}", set("format", &found.to_string()))
            }
            DatasetError::OpenQuote { .. } => format!("add the missing quote, {}", unquoted()),
            DatasetError::AfterQuote { .. } => {
                format!("double the quotes inside a quoted cell, {}", unquoted())
            }
            DatasetError::StrayQuote { .. } => format!(
                "set {} if the quote is part of the text, or {} if it encloses a cell",
                set("quote", "none"),
                set("quote", "double")
            ),
            DatasetError::Ragged { cells, columns, .. } => format!(
                "correct it, and put text that contains a separator or a line break in quotes{}",
                (cells < columns)
                    .then(short_rows)
                    .map_or_default(|it| format!(", or {it}"))
            ),
            DatasetError::ShortHeader { .. } => {
                format!("add the missing name, or set {}", set("header", "LINE"))
            }
            DatasetError::WideHeader { .. } => {
                format!("{}, or else {}", short_rows(), set("header", "LINE"))
            }
            DatasetError::UnclearHeader { line, .. } => format!(
                "set {} if it is data, or {} if it names the columns",
                set("header", "none"),
                set("header", &line.to_string())
            ),
            DatasetError::UnclearTitle { line, .. } => format!(
                "set {} if it names the column, or else {} with the line that does",
                set("header", &line.to_string()),
                set("header", "LINE")
            ),
            DatasetError::Totals { .. } => format!(
                "set {} to leave them out, or {} if they are items",
                set("totals", "skip"),
                set("totals", "keep")
            ),
            DatasetError::UnclearTotals {
                if_totals, if_item, ..
            } => format!(
                "set {} if it has totals, or {} if it is an item",
                set("totals", if_totals),
                set("totals", if_item)
            ),
            DatasetError::Cell { column, value, .. } => format!(
                "correct it, set {} if that marks a missing value, or set {}",
                set("missing", value),
                self.style.column_type(column, "text")
            ),
            DatasetError::HiddenSheets { .. } => {
                format!("set {} to send one to volunteers", set("sheet", "NAME"))
            }
            DatasetError::SeveralSheets { .. } => {
                format!("set {} to choose one", set("sheet", "NAME"))
            }
            _ => return None,
        })
    }
}
