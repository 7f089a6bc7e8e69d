//! File uploads, retried after connection failures.

use std::fs::File;
use std::io;
use std::path::Path;

use sdk::{CallError, Client, FileDigest, PIECE_BYTES};
use shared::ids::Digest32;

use crate::connection::outage::Outage;
use crate::connection::secret_search::SecretSearch;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// The subject of an error about a secret in a dataset.
const INPUT: &str = "The input";

/// Sequential uploads that wait out server outages.
pub(crate) struct Uploader<'s> {
    client: &'s Client,
    progress: &'s Progress,
    outage: Outage,
}

impl<'s> Uploader<'s> {
    pub(crate) fn new(client: &'s Client, progress: &'s Progress) -> Self {
        Self {
            client,
            progress,
            outage: Outage::default(),
        }
    }

    /// Retries an idempotent call for as long as the server is temporarily unavailable.
    pub(crate) fn retry<T>(
        &mut self,
        call: impl FnMut() -> Result<T, CallError>,
    ) -> Result<T, Failure> {
        self.outage.retry(self.client, self.progress, call)
    }

    /// Uploads a file unless the server already has it.
    pub(crate) fn send(&mut self, path: &Path, digest: FileDigest) -> Result<(), Failure> {
        self.try_send(path, digest)?
            .map_err(|error| Failure::message(error.describe(path)))
    }

    /// Like [`Self::send`], for callers that continue with other files.
    pub(crate) fn try_send(&mut self, path: &Path, digest: FileDigest) -> FileResult<()> {
        let client = self.client;
        self.retry(|| match File::open(path) {
            Err(error) => Ok(Err(error.into())),
            Ok(file) => match client.store(digest, file) {
                Ok(()) => Ok(Ok(())),
                // A read error breaks the request off, which looks like an outage.
                Err(CallError::Unreachable(error)) if error.is_unreadable_body() => {
                    Ok(Err(error.cause.into_io().into()))
                }
                Err(CallError::Rejected { status, text, .. }) if status == 400 => {
                    Ok(Err(FileError {
                        reason: format!(
                            "it changed during the upload ({text}); run the command again"
                        ),
                    }))
                }
                Err(error) => rejection(error).map(Err),
            },
        })
    }
}

/// The inner error concerns one file. The outer one, such as a full quota, concerns all.
pub(crate) type FileResult<T> = Result<Result<T, FileError>, Failure>;

#[derive(Debug)]
pub(crate) struct FileError {
    pub(crate) reason: String,
}

impl FileError {
    /// `problem` is an error of [`http_api::UploadLimits`].
    pub(crate) fn too_large(problem: &str) -> Self {
        Self {
            reason: format!("it {problem}"),
        }
    }

    pub(crate) fn describe(&self, path: &Path) -> String {
        output::one_line(&format!("Cannot read {}: {}", path.display(), self.reason))
    }
}

impl From<io::Error> for FileError {
    fn from(error: io::Error) -> Self {
        Self {
            reason: error.to_string(),
        }
    }
}

/// Picks out the errors that mean a file is malformed or too large, and passes on the others.
pub(crate) fn rejection(error: CallError) -> Result<FileError, CallError> {
    match &error {
        CallError::Rejected { status, .. } if matches!(status.as_u16(), 400 | 413) => {
            Ok(FileError {
                reason: output::one_line(&error.to_string()),
            })
        }
        CallError::InvalidResponse { status, .. } if *status == 413 => Ok(FileError {
            reason: "it is larger than the proxy in front of the server allows (status 413)".into(),
        }),
        CallError::Rejected { .. }
        | CallError::InvalidResponse { .. }
        | CallError::Unreachable(_) => Err(error),
    }
}

/// A streaming upload in pieces, which buffers at most one piece. Pieces that the server has are not sent again.
pub(crate) struct Pieces<'s> {
    uploader: Uploader<'s>,
    waiting: Vec<u8>,
    sent: Vec<Digest32>,
    secrets: SecretSearch,
}

impl<'s> Pieces<'s> {
    pub(crate) fn new(uploader: Uploader<'s>) -> Self {
        Self {
            secrets: SecretSearch::new(Some(uploader.client.key())).of_rows(),
            uploader,
            waiting: Vec::new(),
            sent: Vec::new(),
        }
    }

    pub(crate) fn push(&mut self, mut bytes: &[u8]) -> Result<(), Failure> {
        while !bytes.is_empty() {
            let capacity = PIECE_BYTES - self.waiting.len();
            let (now, later) = bytes.split_at(capacity.min(bytes.len()));
            self.waiting.extend_from_slice(now);
            if self.waiting.len() == PIECE_BYTES {
                self.secrets.push(&self.waiting, INPUT)?;
                self.secrets.check(INPUT)?;
                self.send()?;
            }
            bytes = later;
        }
        Ok(())
    }

    fn send(&mut self) -> Result<(), Failure> {
        let Self {
            uploader,
            waiting,
            sent,
            ..
        } = self;
        let client = uploader.client;
        sent.push(uploader.retry(|| client.store_bytes(waiting))?);
        self.waiting.clear();
        Ok(())
    }

    /// Sends the rest. Returns the pieces in their order.
    pub(crate) fn finish(mut self) -> Result<Vec<Digest32>, Failure> {
        self.secrets.push(&self.waiting, INPUT)?;
        self.secrets.finish(INPUT)?;
        if !self.waiting.is_empty() || self.sent.is_empty() {
            self.send()?;
        }
        Ok(self.sent)
    }
}

pub(crate) fn unreadable(path: &Path, error: &io::Error) -> Failure {
    let text = format!("Cannot read {}: {error}", path.display());
    Failure::message(output::one_line(&text))
}
