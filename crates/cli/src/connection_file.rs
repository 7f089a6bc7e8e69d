//! `local.json`: the address and key of the running `cluster up`. The Python and JavaScript clients read it too.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use crate::account::Account;
use crate::user_dirs;

/// The published file, which is removed when this is dropped.
pub(crate) struct ConnectionFile {
    path: PathBuf,
    _lock: File,
}

impl ConnectionFile {
    /// `None` if another local cluster has published its own.
    pub(crate) fn publish(account: &Account) -> io::Result<Option<Self>> {
        let path = path()?;
        let Some(lock) = user_dirs::try_lock(&path.with_extension("lock"))? else {
            return Ok(None);
        };
        user_dirs::write_private(&path, account)?;
        Ok(Some(Self { path, _lock: lock }))
    }
}

impl Drop for ConnectionFile {
    fn drop(&mut self) {
        // A file that is left over does no harm.
        let _ = fs::remove_file(&self.path);
    }
}

/// The address and key of the local cluster, if one is running.
pub(crate) fn running() -> Option<Account> {
    let path = path().ok()?;
    let account = serde_json::from_slice(&fs::read(&path).ok()?).ok()?;
    // A cluster that was killed has left the file, but not its lock.
    let lock = File::open(path.with_extension("lock")).ok()?;
    lock.try_lock_shared().is_err().then_some(account)
}

fn path() -> io::Result<PathBuf> {
    Ok(user_dirs::data()?.join("local.json"))
}
