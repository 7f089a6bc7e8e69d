//! Brotli compression of the served files.

use std::io::Write;

use anyhow::Result;

/// Compresses at the highest quality.
pub(crate) fn brotli(bytes: &[u8]) -> Result<Vec<u8>> {
    const BEST: u32 = 11;
    const WINDOW: u32 = 22;
    let mut compressed = Vec::new();
    let mut writer = brotli::CompressorWriter::new(&mut compressed, 1 << 16, BEST, WINDOW);
    writer.write_all(bytes)?;
    drop(writer);
    Ok(compressed)
}
