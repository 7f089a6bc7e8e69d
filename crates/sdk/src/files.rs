//! File uploads. Files are content-addressed, so one that the server already has is not sent again.

use std::io::{self, Cursor, Read, Seek, Write};
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use sha2::{Digest, Sha256};
use shared::api::FileStored;
use shared::ids::Digest32;
use ureq::http::Method;

use crate::calls::Client;
use crate::error::CallError;
use crate::http::Content;

/// Large input is stored in pieces of this size: an upload that broke off goes on at the last of them.
pub const PIECE_BYTES: usize = 8 << 20;
/// What is smaller is sent sooner than asked for.
const MIN_EXPECT_BYTES: u64 = 64 << 10;
/// What becomes hardly smaller is not worth unpacking.
const MAX_COMPRESSION_RATIO: f64 = 0.9;
/// The server has to write the last bytes to its disk.
const STORE_LIMIT: Duration = Duration::from_secs(120);

/// Bytes by the name that they have at the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileDigest {
    /// Their SHA-256.
    pub hash: Digest32,
    /// How many there are.
    pub bytes: u64,
}

impl FileDigest {
    /// Reads `content` to its end, a little at a time.
    ///
    /// # Errors
    /// It cannot be read.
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
    /// Sees to it that the server has what `digest` names; `content` is read if it has not.
    ///
    /// # Errors
    /// [`CallError`], also where `content` is something else by now.
    pub fn store(
        &self,
        digest: FileDigest,
        mut content: impl Read + Seek,
    ) -> Result<(), CallError> {
        // What has become shorter is filled up: then the server refuses it for its hash, and does not wait.
        self.put(digest, &[], digest.bytes, &mut content)
    }

    /// As [`Self::store`], of bytes that are at hand. They are packed where the line may be slower than that.
    ///
    /// # Errors
    /// [`CallError`]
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
                let length = compressed.len() as u64;
                self.put(digest, &encoding, length, &mut Cursor::new(compressed))?;
            }
            None => self.put(digest, &[], digest.bytes, &mut Cursor::new(bytes))?,
        }
        Ok(digest.hash)
    }

    /// Sends `content`, which has `length` bytes. Of a large file the server is asked first whether it wants it.
    fn put(
        &self,
        digest: FileDigest,
        headers: &[(&str, &str)],
        length: u64,
        content: &mut dyn Content,
    ) -> Result<(), CallError> {
        let path = format!("/api/files/{}", digest.hash);
        let mut all = vec![
            self.authorization(),
            ("content-type", "application/octet-stream"),
        ];
        all.extend(headers);
        if length >= MIN_EXPECT_BYTES {
            all.push(("expect", "100-continue"));
        }
        let upload = self
            .http
            .upload(Method::PUT, &path, &all, length, content, STORE_LIMIT);
        self.read::<FileStored>(upload?).map(drop)
    }
}

/// `None` where that saves too little.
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
    fn only_what_becomes_smaller_is_packed() {
        assert!(compressed(&[7; 1000]).is_some_and(|compressed| compressed.len() < 100));
        let noise: Vec<u8> = (0..32)
            .flat_map(|i: u8| *Digest32::of(&[i]).as_bytes())
            .collect();
        assert_eq!(compressed(&noise), None);
        assert_eq!(compressed(&[]), None);
    }
}
