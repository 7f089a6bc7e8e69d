//! The messages between `cluster up` and its server: lines of JSON on the server's standard input and output.
//!
//! They are internal. Each side ignores a line that it cannot read, and the server writes no event unless asked to.

use serde::{Deserialize, Serialize};

use crate::public_url::PublicUrl;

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
