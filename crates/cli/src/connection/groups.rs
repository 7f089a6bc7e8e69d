//! Confirms that the device groups which a job names exist.

use http_api::{GroupList, unknown_group};
use sdk::Client;
use shared::job::Access;

use crate::terminal::failure::Failure;

/// Fails if a group is unknown. Call it before anything is uploaded.
pub(crate) fn confirm(client: &Client, access: &Access) -> Result<(), Failure> {
    if access.group.is_none() && access.verify_on.is_none() {
        return Ok(());
    }
    let GroupList { groups } = client.groups()?;
    let known = || groups.iter().map(|it| &it.name);
    let mut named = access.group.iter().chain(&access.verify_on);
    match named.find(|name| !known().any(|it| it == *name)) {
        Some(name) => Err(Failure::message(unknown_group(name, known()))),
        None => Ok(()),
    }
}
