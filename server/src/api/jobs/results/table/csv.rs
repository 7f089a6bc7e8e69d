//! CSV output, with formula-like cells escaped.

use std::borrow::Cow;

use axum::body::Bytes;
use store::StoreError;

use super::{Cell, Table};

/// Old versions of Excel need this to recognise UTF-8.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

#[derive(Debug, Clone, Copy)]
pub(in super::super) struct CsvOptions {
    pub(in super::super) bom: bool,
    /// Do not escape formula-like cells.
    pub(in super::super) raw_formulas: bool,
}

/// The state of one CSV download.
pub(in super::super) struct Reader {
    table: Table,
    csv_options: CsvOptions,
    is_begun: bool,
}

impl Reader {
    pub(in super::super) const fn new(table: Table, csv_options: CsvOptions) -> Self {
        Self {
            table,
            csv_options,
            is_begun: false,
        }
    }

    /// Returns the next chunk of CSV, or `None` after the last.
    pub(in super::super) async fn piece(mut self) -> Result<Option<(Bytes, Self)>, StoreError> {
        let mut text = Vec::new();
        let is_first = !std::mem::replace(&mut self.is_begun, true);
        if is_first && self.csv_options.bom {
            text.extend_from_slice(BYTE_ORDER_MARK);
        }
        let mut writer = csv::WriterBuilder::new()
            .terminator(csv::Terminator::CRLF)
            .from_writer(&mut text);
        let page = self.table.next().await?;
        if is_first {
            let names = self.table.columns.iter();
            write(
                &mut writer,
                names.map(|name| self.csv_options.guarded(name)),
            )?;
        } else if page.is_none() {
            return Ok(None);
        }
        for cells in page.iter().flat_map(|page| self.table.cells(page)) {
            write(
                &mut writer,
                cells.iter().map(|cell| self.csv_options.cell(cell)),
            )?;
        }
        writer.flush().map_err(|_| StoreError::Failed)?;
        drop(writer);
        Ok(Some((text.into(), self)))
    }
}

fn write<T: AsRef<str>>(
    writer: &mut csv::Writer<&mut Vec<u8>>,
    mut cells: impl Iterator<Item = T>,
) -> Result<(), StoreError> {
    cells
        .try_for_each(|cell| writer.write_field(cell.as_ref()))
        .and_then(|()| writer.write_record(None::<&[u8]>))
        .map_err(|_| StoreError::Failed)
}

impl CsvOptions {
    fn cell<'c>(self, cell: &'c Cell<'_>) -> Cow<'c, str> {
        let json = match cell {
            Cell::Empty => return Cow::Borrowed(""),
            Cell::Error(text) => return self.guarded(text),
            Cell::Json(json) => *json,
        };
        match json.as_bytes().first() {
            Some(b'"') => {
                let text: String = serde_json::from_str(json).unwrap_or_default();
                Cow::Owned(self.guarded(&text).into_owned())
            }
            Some(b'n') | None => Cow::Borrowed(""),
            Some(_) => Cow::Borrowed(json),
        }
    }

    /// Prefixes the text with `'` if a spreadsheet would evaluate it as a formula.
    fn guarded(self, text: &str) -> Cow<'_, str> {
        let is_formula = match text.as_bytes().first() {
            Some(b'=' | b'@' | b'\t' | b'\r') => true,
            Some(b'+' | b'-') => text.parse::<f64>().is_err() && !is_telephone_number(text),
            Some(_) | None => false,
        };
        if is_formula && !self.raw_formulas {
            Cow::Owned(format!("'{text}"))
        } else {
            Cow::Borrowed(text)
        }
    }
}

/// Returns whether the text looks like `+49 (30) 1234-56`.
fn is_telephone_number(text: &str) -> bool {
    let Some(rest) = text.strip_prefix('+') else {
        return false;
    };
    let digits = rest.bytes().filter(u8::is_ascii_digit).count();
    (5..=15).contains(&digits)
        && rest
            .bytes()
            .all(|byte| byte.is_ascii_digit() || b" ()-/.".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPTIONS: CsvOptions = CsvOptions {
        bom: false,
        raw_formulas: false,
    };

    #[test]
    fn cells_keep_their_text_and_formulas_are_escaped() {
        for (json, cell) in [
            ("null", ""),
            ("12.50", "12.50"),
            ("true", "true"),
            (r#""01234""#, "01234"),
            (r#""a\nb \"c\"""#, "a\nb \"c\""),
            (r#"{"a":[1]}"#, r#"{"a":[1]}"#),
            (r#""=1+1""#, "'=1+1"),
            (r#""@x""#, "'@x"),
            (r#""-3.5""#, "-3.5"),
            (r#""-a""#, "'-a"),
            (r#""+49 (30) 1234-56""#, "+49 (30) 1234-56"),
            (r#""+1+2""#, "'+1+2"),
        ] {
            assert_eq!(OPTIONS.cell(&Cell::Json(json)), cell, "{json}");
        }
        let raw = CsvOptions {
            raw_formulas: true,
            ..OPTIONS
        };
        assert_eq!(raw.cell(&Cell::Json(r#""=1+1""#)), "=1+1");
    }
}
