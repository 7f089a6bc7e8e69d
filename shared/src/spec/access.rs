//! The devices that may run a job, and the keys that may see it.

use serde::{Deserialize, Serialize};

use crate::group::GroupName;

/// By default, every device runs a job, and `admin` and `read` keys see it besides its own.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// The only group whose devices get the job.
    pub group: Option<GroupName>,
    /// The group whose results are final, and which checks those of other devices.
    pub verify_on: Option<GroupName>,
    /// Only the job's own key and admin keys see it. Always true with `group`.
    pub is_private: bool,
}

impl Access {
    /// Returns the group without which the job cannot finish. If both fields name one, it is the same.
    pub fn needed_group(&self) -> Option<&GroupName> {
        self.group.as_ref().or(self.verify_on.as_ref())
    }
}
