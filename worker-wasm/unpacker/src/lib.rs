//! Streaming Brotli decompression and SHA-256. Browsers offer both only over HTTPS or on localhost, and many
//! classroom servers use plain HTTP.

use std::fmt;
use std::io::{self, Write};

use brotli_decompressor::DecompressorWriter;
use sha2::{Digest, Sha256};
#[cfg(target_family = "wasm")]
use wasm_bindgen::prelude::*;

const BUFFER_BYTES: usize = 1 << 16;

/// Takes compressed pieces, and gives what comes out of each.
#[cfg_attr(target_family = "wasm", wasm_bindgen)]
pub struct Unpacker {
    writer: DecompressorWriter<Vec<u8>>,
    /// Of what was given.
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
    /// What comes out of the next piece.
    ///
    /// # Errors
    /// It is not Brotli.
    pub fn feed(&mut self, piece: &[u8]) -> io::Result<Vec<u8>> {
        self.hash.update(piece);
        self.writer.write_all(piece)?;
        self.writer.flush()?;
        Ok(std::mem::take(self.writer.get_mut()))
    }
}

impl Unpacker {
    /// SHA-256 of all that was given, in hex digits.
    pub fn digest(&self) -> String {
        let digest = self.hash.clone().finalize();
        digest.iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

#[cfg(target_family = "wasm")]
#[wasm_bindgen]
impl Unpacker {
    /// One for a whole file.
    #[wasm_bindgen(constructor)]
    pub fn create() -> Self {
        Self::default()
    }

    /// As [`Unpacker::feed`]; throws where that fails.
    pub fn unpack(&mut self, piece: &[u8]) -> Result<Vec<u8>, JsError> {
        Ok(self.feed(piece)?)
    }

    /// SHA-256 of all that was given, in hex digits.
    pub fn hash(&self) -> String {
        self.digest()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `brotli` of "abc" forty times.
    const PACKED: [u8; 13] = [
        0x1b, 0x77, 0, 0xf8, 0x25, 0xc3, 0xc4, 0xc6, 0x22, 0xb3, 0x20, 0xe0, 0x69,
    ];

    #[test]
    fn what_comes_in_pieces_is_unpacked_whole() {
        let mut unpacker = Unpacker::default();
        let pieces = PACKED.chunks(3);
        let parts = pieces.map(|piece| unpacker.feed(piece).unwrap());
        let text = parts.collect::<Vec<_>>().concat();
        assert_eq!(text, "abc".repeat(40).into_bytes());
        // As `sha256sum` has it.
        let hash = "e5da8b355f3a781a938e59182292ee190edf619085ac288cd46cfd6e74bdb68b";
        assert_eq!(unpacker.digest(), hash);
    }
}
