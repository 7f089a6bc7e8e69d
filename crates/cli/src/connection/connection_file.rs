//! `local.json`: the address and key of the running `cluster up`. The Python and JavaScript clients read it too.
//!
//! A cluster that was killed leaves the file behind, and another program may then listen on its port. So the file only
//! counts while `local.lock` is locked. Readers that cannot test a lock, such as Node, check `pid` instead.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::PathBuf;

use serde_json::json;

use crate::connection::account::Account;
use crate::user_dirs;

/// The published file, which is removed when this is dropped.
pub(crate) struct ConnectionFile {
    path: PathBuf,
    _lock: File,
}

impl ConnectionFile {
    /// Writes and locks the file; `None` if another local cluster has published its own.
    pub(crate) fn publish(account: &Account) -> io::Result<Option<Self>> {
        let path = path()?;
        let Some(lock) = user_dirs::try_lock(&path.with_extension("lock"))? else {
            return Ok(None);
        };
        let content = json!({"host": account.host, "key": account.key, "pid": std::process::id()});
        user_dirs::write_private(&path, &content)?;
        Ok(Some(Self { path, _lock: lock }))
    }
}

impl Drop for ConnectionFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

/// The address and key of the local cluster, if one is running.
pub(crate) fn running() -> Option<Account> {
    let path = path().ok()?;
    let lock = File::open(path.with_extension("lock")).ok()?;
    if !matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)) {
        return None;
    }
    serde_json::from_slice(&fs::read(&path).ok()?).ok()
}

/// Whether this user has run a local cluster, and none runs now.
pub(crate) fn has_stopped() -> bool {
    running().is_none() && path().is_ok_and(|path| path.with_extension("lock").exists())
}

fn path() -> io::Result<PathBuf> {
    Ok(user_dirs::data()?.join("local.json"))
}
