//! The messages between `cluster up` and its server: lines of JSON on the server's standard input and output.
//!
//! They are internal. Each side ignores a line that it cannot read, and the server writes no event unless asked to.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::public_url::PublicUrl;

/// A self-signed certificate. The server prints it as a line of text, for people too, before it says that it listens.
#[derive(Debug, Clone)]
pub struct CertificateFile {
    pub fingerprint: String,
    pub path: String,
}

impl CertificateFile {
    const LABEL: &str = "Self-signed certificate with SHA-256 fingerprint ";

    pub fn from_line(line: &str) -> Option<Self> {
        let (fingerprint, path) = line.strip_prefix(Self::LABEL)?.split_once(" in ")?;
        Some(Self {
            fingerprint: fingerprint.into(),
            path: path.into(),
        })
    }
}

impl fmt::Display for CertificateFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{} in {}", Self::LABEL, self.fingerprint, self.path)
    }
}

/// A message to the server.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request {
    /// Replaces `PUBLIC_URL`, because a tunnel gets a new address at each start.
    SetPublicUrl(PublicUrl),
    /// Asks for [`Event`]s from now on.
    Subscribe,
}

/// A message from the server.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Event {
    /// A client has asked for the job with this id after it ended.
    JobSeen(String),
}
