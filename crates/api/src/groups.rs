//! Device groups.

use serde::{Deserialize, Serialize};
use shared::group::GroupName;

/// `GET /api/groups`: the groups that have an invite which is not revoked, sorted by name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct GroupList {
    /// The groups.
    pub groups: Vec<GroupRow>,
}

/// A group of a [`GroupList`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct GroupRow {
    /// The name to use in a job.
    pub name: GroupName,
    /// The number of the group's workers that are connected.
    pub workers: u64,
}

/// Returns the error message for a group that is not among the `known` ones.
pub fn unknown_group<'a>(name: &GroupName, known: impl Iterator<Item = &'a GroupName>) -> String {
    const MAX_LISTED: usize = 10;
    let known: Vec<_> = known.take(MAX_LISTED).map(GroupName::as_str).collect();
    let known = match known.is_empty() {
        true => "This server has no groups".to_owned(),
        false => format!("This server has: {}", known.join(", ")),
    };
    format!(
        "There is no group '{name}', or all its invites are revoked. {known}. An admin creates one with `cluster invite --group {name}`."
    )
}
