//! Confirms that a server has device groups. An earlier release may ignore a job's group, and run it on every device.

use sdk::{CallError, Client};
use shared::api::{GroupList, unknown_group};
use shared::job::Access;

use crate::terminal::failure::Failure;

pub(crate) fn list(client: &Client) -> Result<GroupList, Failure> {
    client.groups().map_err(|error| match error {
        CallError::Rejected { status, .. } if status.as_u16() == 404 => Failure::message(format!(
            "{} has no device groups or private jobs, so nothing was sent. Upgrade the server.",
            client.host()
        )),
        CallError::Rejected { .. }
        | CallError::InvalidResponse { .. }
        | CallError::Unreachable(_) => error.into(),
    })
}

/// Fails unless the server can restrict a job in this way. Call it before anything is uploaded.
pub(crate) fn confirm(client: &Client, access: &Access) -> Result<(), Failure> {
    if *access == Access::default() {
        return Ok(());
    }
    let GroupList { groups } = list(client)?;
    let known = || groups.iter().map(|it| &it.name);
    let mut named = access.group.iter().chain(&access.verify_on);
    match named.find(|name| !known().any(|it| it == *name)) {
        Some(name) => Err(Failure::message(unknown_group(name, known()))),
        None => Ok(()),
    }
}
