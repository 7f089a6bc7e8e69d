//! Types of `/api/files`.

use serde::{Deserialize, Serialize};
use shared::ids::Digest32;

use super::IsoTime;

/// The request headers of a resumable upload.
pub const UPLOAD_ID: &str = "upload-id";
pub const UPLOAD_LENGTH: &str = "upload-length";
pub const UPLOAD_OFFSET: &str = "upload-offset";

/// Response to a request that leaves a resumable upload unfinished.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct UploadOffset {
    /// The bytes that have arrived, and so the start of the next piece.
    pub offset: u64,
}

/// Response to an upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FileStored {
    /// SHA-256 of the content, which identifies the file.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub hash: Digest32,
    /// Size in bytes.
    pub bytes: u64,
}

/// A stored file in a listing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct FileRow {
    /// SHA-256 of the bytes.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub hash: Digest32,
    /// Size in bytes.
    pub bytes: u64,
    /// Time of the caller's first upload.
    pub created_at: IsoTime,
    /// Time at which it is deleted if unused; `None` while a job or a dataset keeps it.
    pub expires_at: Option<IsoTime>,
    /// Unfinished jobs that need it.
    pub jobs: u64,
}

/// A page of the caller's files, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FileList {
    /// The files.
    pub files: Vec<FileRow>,
    /// Cursor for the next page (`after`); `None` on the last page.
    pub next: Option<String>,
}

/// Sent with `error` if a request references files that are not stored: upload them, then retry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MissingFiles {
    /// The hashes of the missing files.
    pub missing: Vec<String>,
}
