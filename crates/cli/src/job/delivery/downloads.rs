//! Downloads of the stored files that large results refer to.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};

use base64::engine::general_purpose::STANDARD as BASE64;
use base64::write::EncoderWriter;
use sdk::{Client, DownloadError};
use shared::ids::Digest32;
use shared::outputs::{self, MAX_RESULT_BYTES, Piece};

use crate::connection::outage::Outage;
use crate::terminal::failure::Failure;
use crate::terminal::progress::Progress;

const BUFFER_BYTES: usize = 256 << 10;

/// The reason why a result was not written.
#[derive(Debug)]
pub(super) enum WriteError {
    /// Only this result is affected, so that one device cannot stop the delivery of the others.
    Unavailable(String),
    /// The output cannot be written.
    Io(io::Error),
    Fatal(Failure),
}

impl From<io::Error> for WriteError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl From<Failure> for WriteError {
    fn from(failure: Failure) -> Self {
        Self::Fatal(failure)
    }
}

pub(super) struct Downloads<'c> {
    client: &'c Client,
    outage: Outage,
    progress: Progress,
    /// Bytes that the current result may still download.
    budget: u64,
}

impl<'c> Downloads<'c> {
    pub(super) fn new(client: &'c Client) -> Self {
        Self {
            client,
            outage: Outage::default(),
            progress: Progress::new(),
            budget: MAX_RESULT_BYTES,
        }
    }

    /// Resets the download budget for the next result, and returns its JSON text, downloading it if it is stored as a
    /// file.
    pub(super) fn start<'v>(&mut self, value: &'v str) -> Result<Cow<'v, str>, WriteError> {
        self.budget = MAX_RESULT_BYTES;
        let Some(hash) = outputs::json_file(value) else {
            return Ok(Cow::Borrowed(value));
        };
        let mut bytes = Vec::new();
        self.temporary(hash)?.read_to_end(&mut bytes)?;
        let text = outputs::json_text(bytes).map(Cow::Owned);
        text.ok_or_else(|| WriteError::Unavailable(format!("the file {hash} is not JSON")))
    }

    /// Completes and verifies `file`. A broken connection is resumed, however long the server is away.
    pub(super) fn complete(&mut self, hash: Digest32, file: &mut File) -> Result<(), WriteError> {
        let download = || self.client.download(hash, file, self.budget);
        match self.outage.retry(self.client, &self.progress, download)? {
            Ok(bytes) => self.budget = self.budget.saturating_sub(bytes),
            Err(DownloadError::Io(error)) => return Err(error.into()),
            Err(error) => return Err(WriteError::Unavailable(format!("the file {hash} {error}"))),
        }
        Ok(())
    }

    fn temporary(&mut self, hash: Digest32) -> Result<impl Read + use<>, WriteError> {
        let mut file = tempfile::tempfile()?;
        self.complete(hash, &mut file)?;
        Ok(BufReader::with_capacity(BUFFER_BYTES, file))
    }

    pub(super) fn write(&mut self, pieces: &[Piece], to: &mut File) -> Result<(), WriteError> {
        let mut to = BufWriter::with_capacity(BUFFER_BYTES, to);
        for piece in pieces {
            match piece {
                Piece::Bytes(bytes) => to.write_all(bytes)?,
                Piece::File(hash) => drop(io::copy(&mut self.temporary(*hash)?, &mut to)?),
                Piece::Base64(hash) => {
                    let mut encoder = EncoderWriter::new(&mut to, &BASE64);
                    io::copy(&mut self.temporary(*hash)?, &mut encoder)?;
                    encoder.finish()?;
                }
            }
        }
        Ok(to.flush()?)
    }

    /// Writes JSON with its stored files inlined as base64. Writes nothing if a download fails.
    pub(super) fn inline(&mut self, json: &str, to: &mut dyn Write) -> Result<(), WriteError> {
        io::copy(&mut self.inlined(json)?, to)?;
        Ok(())
    }

    /// Returns a temporary file that holds the JSON with its stored files inlined as base64.
    pub(super) fn inlined(&mut self, json: &str) -> Result<impl Read + use<>, WriteError> {
        let mut file = tempfile::tempfile()?;
        self.write(&outputs::json_pieces(json), &mut file)?;
        file.rewind()?;
        Ok(BufReader::with_capacity(BUFFER_BYTES, file))
    }
}
