//! A bundle's source map, reduced to the table that `sandbox/trampoline/environment/web/modules.js` reads.
//!
//! Every device downloads the table, so code of packages keeps only the name of its file.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};

const DIGITS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

#[derive(Deserialize)]
struct SourceMap {
    sources: Vec<String>,
    mappings: String,
}

#[derive(Debug, Serialize)]
pub(super) struct Origins {
    /// Paths relative to the program's directory.
    pub(super) sources: Vec<String>,
    /// Line and column in the bundle, index of the source, and for the user's own files line and column there.
    positions: Vec<Vec<i64>>,
}

impl Origins {
    /// Reads the bundle `code` and its source map in base64. `name_of` names the input file at a path, if there is one.
    pub(super) fn read(
        code: &str,
        base64: &str,
        name_of: impl Fn(&str) -> Option<String>,
    ) -> Option<Self> {
        let map: SourceMap = serde_json::from_slice(&BASE64.decode(base64).ok()?).ok()?;
        let mut origins = Self {
            sources: Vec::new(),
            positions: Vec::new(),
        };
        let mut is_own = false;
        // Bundle column, source index, source line and source column. Each segment holds deltas to the previous one.
        let mut fields = [0; 4];
        for (line, (text, segments)) in (0..).zip(code.lines().zip(map.mappings.split(';'))) {
            // The map follows the packages' own maps, to files that may not exist. esbuild's comments name real ones.
            if let Some(name) = text.strip_prefix("// ").and_then(&name_of) {
                is_own = !name.contains("node_modules/") && !name.starts_with("node:");
                let source = origins.index_of(&name);
                origins.positions.push(vec![line, 0, source]);
            }
            fields[0] = 0;
            for segment in segments.split(',').filter(|segment| !segment.is_empty()) {
                add_segment(&mut fields, segment)?;
                if is_own {
                    let [column, source, source_line, source_column] = fields;
                    let url = map.sources.get(usize::try_from(source).ok()?)?;
                    let source = origins.index_of(&percent_decode_str(url).decode_utf8_lossy());
                    origins
                        .positions
                        .push(vec![line, column, source, source_line, source_column]);
                }
            }
        }
        Some(origins)
    }

    fn index_of(&mut self, name: &str) -> i64 {
        let known = self.sources.iter().rposition(|source| source == name);
        let index = known.unwrap_or_else(|| {
            self.sources.push(name.to_owned());
            self.sources.len() - 1
        });
        i64::try_from(index).expect("a bundle has fewer sources")
    }
}

/// Adds the base64 VLQ numbers of a segment to `fields`.
fn add_segment(fields: &mut [i64; 4], segment: &str) -> Option<()> {
    let mut fields = fields.iter_mut();
    let (mut number, mut shift) = (0_i64, 0);
    for byte in segment.bytes() {
        let digit = i64::try_from(DIGITS.iter().position(|it| *it == byte)?).ok()?;
        number |= (digit & 31).checked_shl(shift)?;
        shift += 5;
        if digit < 32 {
            if let Some(field) = fields.next() {
                *field += if number & 1 == 0 {
                    number >> 1
                } else {
                    -(number >> 1)
                };
            }
            (number, shift) = (0, 0);
        }
    }
    Some(())
}
