//! File uploads. Files are content-addressed, so one that the server already has is not sent again.

use std::io::{self, Cursor, Read, Seek, Write};

use flate2::Compression;
use flate2::write::GzEncoder;
use http_api::FileStored;
use sha2::{Digest, Sha256};
use shared::ids::Digest32;

use crate::calls::Client;
use crate::error::CallError;
use crate::resumable::Body;

/// A dataset is uploaded as files of this size, so that no more of it is in memory, and a later run skips those sent.
pub const PIECE_BYTES: usize = 8 << 20;
/// Data that does not compress below this ratio is sent uncompressed.
const MAX_COMPRESSION_RATIO: f64 = 0.9;

/// The SHA-256 and size of a file. The server names files by this hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileDigest {
    pub hash: Digest32,
    pub bytes: u64,
}

impl FileDigest {
    /// Hashes `content` to its end, in chunks.
    pub fn of(mut content: impl Read) -> io::Result<Self> {
        let mut hasher = Sha256::new();
        let mut chunk = vec![0; 64 << 10];
        let mut bytes = 0;
        loop {
            match content.read(&mut chunk) {
                Ok(0) => break,
                Ok(read) => {
                    hasher.update(&chunk[..read]);
                    bytes += read as u64;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        let hash = Digest32::from_bytes(hasher.finalize().into());
        Ok(Self { hash, bytes })
    }
}

impl Client {
    /// Uploads `content` unless the server already has it. Fails if `content` no longer matches `digest`.
    pub fn store(
        &self,
        digest: FileDigest,
        mut content: impl Read + Seek,
    ) -> Result<(), CallError> {
        // A file that has shrunk is padded, so that the server rejects its hash instead of waiting for more bytes.
        let body = Body {
            content: &mut content,
            length: digest.bytes,
            hash: digest.hash,
        };
        self.put(digest, &[], body)
    }

    /// Uploads bytes from memory, compressed unless the server is on this machine. Returns their hash.
    pub fn store_bytes(&self, bytes: &[u8]) -> Result<Digest32, CallError> {
        let digest = FileDigest {
            hash: Digest32::of(bytes),
            bytes: bytes.len() as u64,
        };
        let compressed = match self.host().is_here() {
            true => None,
            false => compressed(bytes),
        };
        match compressed {
            Some(compressed) => {
                let encoding = [("content-encoding", "gzip")];
                let body = Body {
                    length: compressed.len() as u64,
                    hash: Digest32::of(&compressed),
                    content: &mut Cursor::new(compressed),
                };
                self.put(digest, &encoding, body)?;
            }
            None => self.store(digest, Cursor::new(bytes))?,
        }
        Ok(digest.hash)
    }

    fn put(
        &self,
        digest: FileDigest,
        headers: &[(&str, &str)],
        body: Body<'_>,
    ) -> Result<(), CallError> {
        let path = format!("/api/files/{}", digest.hash);
        let mut all = vec![
            self.authorization(),
            ("content-type", "application/octet-stream"),
        ];
        all.extend(headers);
        let response = self.upload(&path, &all, body)?;
        self.read::<FileStored>(response).map(drop)
    }
}

/// Compresses with gzip; `None` if that saves too little.
fn compressed(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).ok()?;
    let compressed = encoder.finish().ok()?;
    ((compressed.len() as f64) < MAX_COMPRESSION_RATIO * bytes.len() as f64).then_some(compressed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incompressible_data_is_not_compressed() {
        assert!(compressed(&[7; 1000]).is_some_and(|compressed| compressed.len() < 100));
        let noise: Vec<u8> = (0..32)
            .flat_map(|i: u8| *Digest32::of(&[i]).as_bytes())
            .collect();
        assert_eq!(compressed(&noise), None);
        assert_eq!(compressed(&[]), None);
    }
}
