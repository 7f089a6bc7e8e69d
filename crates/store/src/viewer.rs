//! The visibility of private jobs.

use serde::{Deserialize, Serialize};

/// The key on whose behalf jobs are read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Viewer {
    /// Sees every job.
    Admin,
    /// Sees public jobs, and the private ones of this [owner](crate::StoredKey::owner).
    Key(String),
}

impl Viewer {
    /// Whether the viewer sees a job. `private_to` is its owner if it is private.
    pub fn sees(&self, private_to: Option<&str>) -> bool {
        private_to
            .zip(self.owner())
            .is_none_or(|(owner, own)| owner == own)
    }

    /// Returns `None` for an admin. In SQL, `private = 0 OR owner = coalesce($n, owner)` selects the visible rows.
    pub fn owner(&self) -> Option<&str> {
        match self {
            Self::Admin => None,
            Self::Key(owner) => Some(owner),
        }
    }
}
