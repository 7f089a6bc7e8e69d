//! Downloads of the stored files that large results refer to.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Seek, Write};

use base64::engine::general_purpose::STANDARD as BASE64;
use base64::write::EncoderWriter;
use datasets::export::{InlineFiles, StoredJson};
use sdk::{Client, DownloadError, FileDigest};
use shared::ids::Digest32;
use shared::outputs::{self, MAX_RESULT_BYTES, Piece};

use crate::connection::outage::Outage;
use crate::terminal::failure::Failure;
use crate::terminal::progress::Progress;

const BUFFER_BYTES: usize = 256 << 10;
/// A larger value stays in its temporary file, and is copied from there in parts.
const MAX_LOADED_BYTES: u64 = 1 << 20;

/// The reason why a result was not written.
#[derive(Debug)]
pub(crate) enum WriteError {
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

/// The JSON of a result.
pub(super) enum Json<'v> {
    Small(Cow<'v, str>),
    Large(StoredJson),
}

pub(crate) struct Downloads<'c> {
    client: &'c Client,
    outage: Outage,
    progress: Progress,
    /// Bytes that the current result may still download.
    budget: u64,
    /// A file that was made from the current result, and that needs no download.
    local: Option<(Digest32, File)>,
    /// The files within the current result's JSON, if only its outline is in memory.
    inline: Option<InlineFiles>,
}

impl<'c> Downloads<'c> {
    pub(crate) fn new(client: &'c Client) -> Self {
        Self {
            client,
            outage: Outage::default(),
            progress: Progress::new(),
            budget: MAX_RESULT_BYTES,
            local: None,
            inline: None,
        }
    }

    /// Resets the download budget for the next result, and returns its JSON, downloading it if it is stored as a file.
    pub(super) fn open<'v>(&mut self, value: &'v str) -> Result<Json<'v>, WriteError> {
        (self.budget, self.local, self.inline) = (MAX_RESULT_BYTES, None, None);
        let Some(hash) = outputs::json_file(value) else {
            return Ok(Json::Small(value.into()));
        };
        let file = self.temporary(hash)?.into_inner();
        let is_small = file.metadata()?.len() <= MAX_LOADED_BYTES;
        match StoredJson::open(file)? {
            Some(json) if is_small => Ok(Json::Small(json.load()?.into())),
            Some(json) => Ok(Json::Large(json)),
            None => Err(WriteError::Unavailable(format!(
                "the file {hash} is not JSON"
            ))),
        }
    }

    /// As [`Self::open`], for a value that is needed in memory.
    pub(super) fn start<'v>(&mut self, value: &'v str) -> Result<Cow<'v, str>, WriteError> {
        match self.open(value)? {
            Json::Small(text) => Ok(text),
            Json::Large(json) => Ok(json.load()?.into()),
        }
    }

    /// As [`Self::start`], but the contents of the files in the field `container` of a large value stay on disk.
    pub(super) fn start_outline<'v>(
        &mut self,
        value: &'v str,
        container: &str,
    ) -> Result<Cow<'v, str>, WriteError> {
        let json = match self.open(value)? {
            Json::Small(text) => return Ok(text),
            Json::Large(json) => json,
        };
        let Some(outline) = json.outline(container)? else {
            return Ok(json.load()?.into());
        };
        self.inline = Some(outline.files);
        Ok(outline.json.into())
    }

    /// Loads the current result. If it consists of files, their contents stay on disk.
    pub(super) fn load_files(&mut self, json: &StoredJson) -> io::Result<String> {
        let Some(outline) = json.outline("$files")?.filter(|it| it.has_only_files) else {
            return json.load();
        };
        self.inline = Some(outline.files);
        Ok(outline.json)
    }

    /// Returns a piece that stands for `file`, until the next result is opened.
    pub(super) fn adopt(&mut self, mut file: File) -> io::Result<Piece> {
        file.rewind()?;
        let hash = FileDigest::of(&file)?.hash;
        self.local = Some((hash, file));
        Ok(Piece::File(hash))
    }

    /// Completes and verifies `file`. A broken connection is resumed, however long the server is away.
    pub(super) fn complete(&mut self, hash: Digest32, file: &mut File) -> Result<(), WriteError> {
        if let Some((_, local)) = self.local.as_mut().filter(|(own, _)| *own == hash) {
            file.set_len(0)?;
            local.rewind()?;
            io::copy(local, file)?;
            return Ok(file.rewind()?);
        }
        if let Some(inline) = &self.inline
            && let Some(bytes) = inline.read(hash)?
        {
            let too_large =
                || WriteError::Unavailable(format!("its files exceed {MAX_RESULT_BYTES} bytes"));
            self.budget = self
                .budget
                .checked_sub(bytes.len() as u64)
                .ok_or_else(too_large)?;
            file.set_len(0)?;
            file.write_all(&bytes)?;
            return Ok(file.rewind()?);
        }
        let download = || self.client.download(hash, file, self.budget);
        match self.outage.retry(self.client, &self.progress, download)? {
            Ok(bytes) => self.budget = self.budget.saturating_sub(bytes),
            Err(DownloadError::Io(error)) => return Err(error.into()),
            Err(error) => return Err(WriteError::Unavailable(format!("the file {hash} {error}"))),
        }
        Ok(())
    }

    fn temporary(&mut self, hash: Digest32) -> Result<BufReader<File>, WriteError> {
        let mut file = tempfile::tempfile()?;
        self.complete(hash, &mut file)?;
        Ok(BufReader::with_capacity(BUFFER_BYTES, file))
    }

    pub(super) fn write(&mut self, pieces: &[Piece], to: &mut File) -> Result<(), WriteError> {
        let mut to = BufWriter::with_capacity(BUFFER_BYTES, to);
        self.write_pieces(pieces, &mut to)?;
        Ok(to.flush()?)
    }

    fn write_pieces(&mut self, pieces: &[Piece], to: &mut dyn Write) -> Result<(), WriteError> {
        for piece in pieces {
            match piece {
                Piece::Bytes(bytes) => to.write_all(bytes)?,
                Piece::File(hash) => drop(io::copy(&mut self.temporary(*hash)?, to)?),
                Piece::Base64(hash) => {
                    let mut encoder = EncoderWriter::new(&mut *to, &BASE64);
                    io::copy(&mut self.temporary(*hash)?, &mut encoder)?;
                    encoder.finish()?;
                }
            }
        }
        Ok(())
    }

    /// Writes JSON, or a part of it, with its stored files inlined as base64.
    pub(super) fn inline(&mut self, json: &str, to: &mut dyn Write) -> Result<(), WriteError> {
        self.write_pieces(&outputs::json_pieces(json), to)
    }
}

/// Returns a temporary file with all that `write` has written, so that a failed download leaves nothing in the output.
pub(super) fn spooled(
    write: impl FnOnce(&mut BufWriter<File>) -> Result<(), WriteError>,
) -> Result<BufReader<File>, WriteError> {
    let mut to = BufWriter::with_capacity(BUFFER_BYTES, tempfile::tempfile()?);
    write(&mut to)?;
    let mut file = to.into_inner().map_err(io::Error::from)?;
    file.rewind()?;
    Ok(BufReader::with_capacity(BUFFER_BYTES, file))
}

/// Writes the content of a large string.
pub(super) fn write_text(json: &StoredJson, to: &mut dyn Write) -> Result<(), WriteError> {
    json.write_text(to)
        .map_err(|error| match error.kind() == io::ErrorKind::InvalidData {
            true => WriteError::Unavailable(error.to_string()),
            false => error.into(),
        })
}
