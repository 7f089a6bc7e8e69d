//! An upload in progress, which reserves quota as it grows and is deleted when dropped. All calls block.

use std::fs::File;
use std::io::{self, Write};
use std::sync::Arc;

use http_api::FileStored;
use ring::digest::{Context, SHA256};
use shared::ids::Digest32;
use tempfile::NamedTempFile;

use super::error::BlobError;
use super::handle::BlobStore;
use super::usage::Account;
use crate::blobs::directory::in_blocks;
use crate::blobs::reservation::Reservation;

/// The destination of an upload. Its I/O errors wrap [`BlobError`]s.
pub trait Receive: Write + Send + 'static {
    /// Reserves quota for a total of `bytes`, so that an oversized upload fails before it arrives.
    fn expect(&mut self, bytes: u64) -> Result<(), BlobError>;
}

/// A temporary file of uploaded bytes, such as the source of a dataset.
#[expect(missing_debug_implementations, reason = "the hash context has none")]
pub struct Draft {
    pub(super) file: NamedTempFile,
    pub(super) reservation: Reservation,
    pub(super) bytes: u64,
    /// A running hash, kept only if the request may be repeated.
    hash: Option<Context>,
}

impl Draft {
    pub fn new(storage: &Arc<BlobStore>, account: Account) -> Result<Self, BlobError> {
        Ok(Self {
            file: storage.directory.draft()?,
            reservation: Reservation::new(Arc::clone(storage), account),
            bytes: 0,
            hash: None,
        })
    }

    /// Creates a draft that also hashes its content.
    pub fn hashed(storage: &Arc<BlobStore>, account: Account) -> Result<Self, BlobError> {
        Ok(Self {
            hash: Some(Context::new(&SHA256)),
            ..Self::new(storage, account)?
        })
    }

    /// Returns the SHA-256 of the content, if the draft was created by [`Self::hashed`].
    pub fn hash(&self) -> Option<Digest32> {
        self.hash.as_ref().map(digest)
    }

    pub(super) fn append(&mut self, file: &mut File) -> Result<(), BlobError> {
        self.expect(self.bytes + file.metadata()?.len())?;
        self.bytes += io::copy(file, self.file.as_file_mut())?;
        Ok(())
    }
}

impl Receive for Draft {
    fn expect(&mut self, bytes: u64) -> Result<(), BlobError> {
        self.reservation.reach(in_blocks(bytes))
    }
}

impl Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sum = self.bytes + bytes.len() as u64;
        self.expect(sum)?;
        if let Some(hash) = &mut self.hash {
            hash.update(bytes);
        }
        self.file.write_all(bytes).map_err(BlobError::Io)?;
        self.bytes = sum;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An upload that will be stored unchanged, as a file.
#[expect(missing_debug_implementations, reason = "the hash context has none")]
pub struct FileDraft {
    pub(super) draft: Draft,
    hash: Context,
    max: u64,
}

impl FileDraft {
    pub fn new(storage: &Arc<BlobStore>, account: Account) -> Result<Self, BlobError> {
        Ok(Self {
            draft: Draft::new(storage, account)?,
            hash: Context::new(&SHA256),
            max: storage.settings.max_file_bytes,
        })
    }

    /// Replaces the size limit, in bytes.
    #[must_use]
    pub fn with_limit(self, max: u64) -> Self {
        Self { max, ..self }
    }

    /// Reads the bytes received so far, and deletes the draft.
    pub fn into_bytes(self) -> Result<Vec<u8>, BlobError> {
        Ok(std::fs::read(self.draft.file.path())?)
    }

    /// Returns the hash and size of the bytes received so far.
    pub fn stored(&self) -> FileStored {
        FileStored {
            hash: digest(&self.hash),
            bytes: self.draft.bytes,
        }
    }
}

fn digest(context: &Context) -> Digest32 {
    let hash = context.clone().finish();
    Digest32::from_bytes(hash.as_ref().try_into().expect("SHA-256 has 32 bytes"))
}

impl Receive for FileDraft {
    fn expect(&mut self, bytes: u64) -> Result<(), BlobError> {
        if bytes > self.max {
            return Err(BlobError::TooLarge { max: self.max });
        }
        self.draft.expect(bytes)
    }
}

impl Write for FileDraft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.expect(self.draft.bytes + bytes.len() as u64)?;
        self.hash.update(bytes);
        self.draft.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
