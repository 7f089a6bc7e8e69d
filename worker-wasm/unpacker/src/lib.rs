//! Streaming Brotli decompression and SHA-256. Browsers offer both only over HTTPS or on localhost, and many
//! classroom servers use plain HTTP.

use std::fmt;
use std::io::{self, Write};

use brotli_decompressor::DecompressorWriter;
use sha2::{Digest, Sha256};
#[cfg(target_family = "wasm")]
use wasm_bindgen::prelude::*;

const BUFFER_BYTES: usize = 1 << 16;

#[cfg_attr(target_family = "wasm", wasm_bindgen)]
pub struct Unpacker {
    writer: DecompressorWriter<Vec<u8>>,
    /// The hash of the compressed input.
    hash: Sha256,
}

impl fmt::Debug for Unpacker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Unpacker").finish_non_exhaustive()
    }
}

impl Default for Unpacker {
    fn default() -> Self {
        Self {
            writer: DecompressorWriter::new(Vec::new(), BUFFER_BYTES),
            hash: Sha256::new(),
        }
    }
}

impl Unpacker {
    /// Decompresses the next chunk, and returns the output so far that no earlier call has returned.
    pub fn feed(&mut self, chunk: &[u8]) -> io::Result<Vec<u8>> {
        self.hash.update(chunk);
        self.writer.write_all(chunk)?;
        self.writer.flush()?;
        Ok(std::mem::take(self.writer.get_mut()))
    }
}

impl Unpacker {
    /// Returns the hex SHA-256 of the compressed input so far.
    pub fn digest(&self) -> String {
        let digest = self.hash.clone().finalize();
        digest.iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

#[cfg(target_family = "wasm")]
#[wasm_bindgen]
impl Unpacker {
    #[wasm_bindgen(constructor)]
    pub fn create() -> Self {
        Self::default()
    }

    /// As [`Unpacker::feed`]; throws where that fails.
    pub fn unpack(&mut self, chunk: &[u8]) -> Result<Vec<u8>, JsError> {
        Ok(self.feed(chunk)?)
    }

    /// As [`Unpacker::digest`].
    pub fn hash(&self) -> String {
        self.digest()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// "abc" repeated forty times, compressed with Brotli.
    const PACKED: [u8; 13] = [
        0x1b, 0x77, 0, 0xf8, 0x25, 0xc3, 0xc4, 0xc6, 0x22, 0xb3, 0x20, 0xe0, 0x69,
    ];

    #[test]
    fn chunked_input_is_decompressed_and_hashed() {
        let mut unpacker = Unpacker::default();
        let chunks = PACKED.chunks(3);
        let parts = chunks.map(|chunk| unpacker.feed(chunk).unwrap());
        let text = parts.collect::<Vec<_>>().concat();
        assert_eq!(text, "abc".repeat(40).into_bytes());
        // Computed with `sha256sum`.
        let hash = "e5da8b355f3a781a938e59182292ee190edf619085ac288cd46cfd6e74bdb68b";
        assert_eq!(unpacker.digest(), hash);
    }
}
