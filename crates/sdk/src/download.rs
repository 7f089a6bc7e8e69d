//! Resumable, verified downloads of stored files.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::time::Duration;

use shared::ids::Digest32;
use ureq::http::StatusCode;

use crate::calls::Client;
use crate::error::CallError;
use crate::files::FileDigest;

/// Read timeout. Long, because the node may first have to copy the file from another node.
const SILENCE_LIMIT: Duration = Duration::from_secs(60);
const CHUNK_BYTES: usize = 256 << 10;

/// A failed download that repeating the call would not fix.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    #[error("is not on the server")]
    Missing,
    #[error("exceeds the remaining limit of {0} bytes")]
    TooLarge(u64),
    #[error("arrived with another SHA-256")]
    Mismatch,
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Client {
    /// Completes `file`, which is empty or holds the start of the stored file `hash`, and verifies it. Returns its
    /// size, and leaves it positioned at its start.
    ///
    /// The outer error includes a response that was cut off; calling again then resumes the download.
    pub fn download(
        &self,
        hash: Digest32,
        file: &mut File,
        max_bytes: u64,
    ) -> Result<Result<u64, DownloadError>, CallError> {
        let is_resumed = file.metadata().is_ok_and(|it| it.len() > 0);
        let mut outcome = self.append(hash, file, max_bytes);
        if is_resumed && matches!(outcome, Err(Stop::Download(DownloadError::Mismatch))) {
            // The existing part may be the damaged one, so download the whole file again.
            outcome = (file.set_len(0).map_err(Stop::from))
                .and_then(|()| self.append(hash, file, max_bytes));
        }
        match outcome {
            Ok(bytes) => Ok(Ok(bytes)),
            Err(Stop::Download(error)) => Ok(Err(error)),
            Err(Stop::Call(error)) => Err(error),
        }
    }

    fn append(&self, hash: Digest32, file: &mut File, max_bytes: u64) -> Result<u64, Stop> {
        let mut length = file.seek(SeekFrom::End(0))?;
        let range = format!("bytes={length}-");
        let headers = [("range", range.as_str())];
        let headers = &headers[..usize::from(length > 0)];
        let (status, mut body) =
            match self.open_body(&format!("/api/files/{hash}"), headers, SILENCE_LIMIT) {
                Ok(response) => response,
                Err(CallError::Rejected { status, .. }) if status == 404 => {
                    return Err(Stop::Download(DownloadError::Missing));
                }
                // The range starts at or after the end.
                Err(
                    CallError::Rejected { status, .. } | CallError::InvalidResponse { status, .. },
                ) if status == 416 => return verify(hash, file),
                Err(error) => return Err(Stop::Call(error)),
            };
        if status != StatusCode::PARTIAL_CONTENT {
            length = file
                .set_len(0)
                .and_then(|()| file.seek(SeekFrom::Start(0)))?;
        }
        let mut chunk = vec![0; CHUNK_BYTES];
        loop {
            let read = match body.read(&mut chunk) {
                Ok(0) => return verify(hash, file),
                Ok(read) => read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(Stop::Call(self.http.unreachable(error.into()).into())),
            };
            length += read as u64;
            if length > max_bytes {
                return Err(Stop::Download(DownloadError::TooLarge(max_bytes)));
            }
            file.write_all(&chunk[..read])?;
        }
    }
}

enum Stop {
    Call(CallError),
    Download(DownloadError),
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        Self::Download(error.into())
    }
}

fn verify(hash: Digest32, file: &mut File) -> Result<u64, Stop> {
    file.rewind()?;
    let found = FileDigest::of(&mut *file)?;
    file.rewind()?;
    match found.hash == hash {
        true => Ok(found.bytes),
        false => Err(Stop::Download(DownloadError::Mismatch)),
    }
}
