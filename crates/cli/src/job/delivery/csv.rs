//! CSV output flags, and warnings about cells that a spreadsheet would change.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use datasets::export::csv;

/// The number of leading bytes of a file that are scanned for warnings.
const HEAD_BYTES: u64 = 1 << 20;
/// The significant digits that a spreadsheet keeps.
const SPREADSHEET_DIGITS: usize = 15;

#[derive(Debug, Clone, Copy, Default, clap::Args)]
pub(crate) struct CsvOptions {
    /// Start CSV output with a byte order mark, so that spreadsheets read it as UTF-8
    #[arg(long)]
    bom: bool,
    /// Do not escape formula-like CSV cells with a leading '
    #[arg(long)]
    raw_formulas: bool,
}

impl CsvOptions {
    /// Returns the query parameters to append after `format`.
    pub(super) fn query(self) -> String {
        let parts = [(self.bom, "&bom=1"), (self.raw_formulas, "&formulas=raw")];
        parts
            .iter()
            .filter(|(is_set, _)| *is_set)
            .map(|(_, part)| *part)
            .collect()
    }

    /// Returns the options for tables that are written on this machine.
    pub(super) const fn for_writer(self) -> csv::CsvOptions {
        csv::CsvOptions {
            bom: self.bom,
            raw_formulas: self.raw_formulas,
        }
    }

    /// Returns warnings about cells in the CSV file that were escaped, or that a spreadsheet would change.
    pub(super) fn warnings(self, path: &Path) -> Vec<String> {
        let mut head = Vec::new();
        let _ = File::open(path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
        let head = String::from_utf8_lossy(&head);
        let cells = || {
            head.split([',', '\r', '\n'])
                .map(|cell| cell.trim_start_matches('"'))
        };
        let mut warnings = Vec::new();
        let is_guarded = |cell: &&str| {
            cell.strip_prefix('\'')
                .is_some_and(|it| it.starts_with(['=', '@', '+', '-']))
        };
        if let Some(cell) = cells().find(is_guarded).filter(|_| !self.raw_formulas) {
            warnings.push(format!(
                "formula-like cells were escaped with a leading ', such as {cell:.20}; --raw-formulas leaves them as they are"
            ));
        }
        let loses_digits = |cell: &&str| {
            let is_odd =
                cell.len() > SPREADSHEET_DIGITS || (cell.len() > 1 && cell.starts_with('0'));
            is_odd && cell.bytes().all(|byte| byte.is_ascii_digit())
        };
        if let Some(cell) = cells().find(loses_digits) {
            warnings.push(format!("a spreadsheet that opens this changes cells such as {cell:.20}; in an .xlsx they stay as they are"));
        }
        warnings
    }
}
