//! The visibility of jobs, scripts and datasets to each kind of key.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// The key on whose behalf jobs are read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Viewer {
    /// Sees every job.
    Admin,
    /// Sees the jobs that are not private. Such a key has none of its own.
    Reader,
    /// Sees only the jobs of this [owner](crate::StoredKey::owner).
    Owner(String),
}

/// The facts about a job that decide who sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ownership {
    pub owner: Arc<str>,
    pub is_private: bool,
}

impl Viewer {
    /// Whether the viewer sees a job. Only an admin sees one whose ownership is unknown.
    pub fn sees(&self, job: Option<&Ownership>) -> bool {
        match self {
            Self::Admin => true,
            Self::Reader => job.is_some_and(|job| !job.is_private),
            Self::Owner(own) => job.is_some_and(|job| *job.owner == **own),
        }
    }

    /// Returns [`Self::sees`] as an SQL condition on the expressions `owner` and `is_private`. The query's parameter
    /// `$1` must be [`Self::parameter`].
    pub(crate) fn condition(&self, owner: &str, is_private: &str) -> String {
        let is_owned = format!("{owner} = coalesce($1, {owner})");
        match self {
            Self::Admin | Self::Owner(_) => is_owned,
            Self::Reader => format!("{is_owned} AND NOT ({is_private})"),
        }
    }

    /// Returns the owner to whose jobs the viewer is confined, if any.
    pub(crate) fn parameter(&self) -> Option<&str> {
        match self {
            Self::Admin | Self::Reader => None,
            Self::Owner(owner) => Some(owner),
        }
    }
}
