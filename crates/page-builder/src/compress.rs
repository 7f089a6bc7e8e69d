//! Brotli compression of the served files.

use std::io::Write;

use anyhow::Result;
use build_pages::Mode;

pub(crate) fn brotli(bytes: &[u8], mode: Mode) -> Result<Vec<u8>> {
    let quality = match mode {
        Mode::WorkerOnly | Mode::Quick => 2,
        Mode::Small | Mode::WithinBudget => 11,
    };
    const WINDOW: u32 = 22;
    let mut compressed = Vec::new();
    let mut writer = brotli::CompressorWriter::new(&mut compressed, 1 << 16, quality, WINDOW);
    writer.write_all(bytes)?;
    drop(writer);
    Ok(compressed)
}
