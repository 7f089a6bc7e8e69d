//! The system user that the server runs as.

use anyhow::{Context, Result};

use crate::changes::Changes;
use crate::command::Run;
use crate::options::Options;

/// Marks the users that the installer created, so that no other user is ever removed.
const COMMENT: &str = "cluster server, made by its installer";

/// A user id and a group id.
pub(crate) type Owner = (u32, u32);

/// Creates the user and group if missing. Returns their ids, or `None` if a dry run skipped creating them.
pub(crate) fn ensure(options: &Options, changes: &mut Changes) -> Result<Option<Owner>> {
    let Options { user, group, .. } = options;
    let has_group = entry("group", group).is_some();
    if !has_group && group != user {
        let add = Run::new("groupadd").args(["--system", group]);
        changes.run(&format!("created the group {group}"), &add)?;
        let remove = Run::new("groupdel").arg(group);
        changes.on_undo(format!("cannot remove the group {group}"), remove);
    }
    if entry("passwd", user).is_none() {
        let home = options.app_dir.display().to_string();
        let add = Run::new("useradd")
            .args([
                "--system",
                "--no-create-home",
                "--shell",
                "/usr/sbin/nologin",
            ])
            .args(["--home-dir", &home, "--comment", COMMENT]);
        let add = if has_group || group != user {
            add.args(["--gid", group])
        } else {
            // `userdel` also removes this group, so it needs no undo step.
            add.arg("--user-group")
        };
        changes.run(&format!("created the user {user}"), &add.arg(user))?;
        let remove = Run::new("userdel").arg(user);
        changes.on_undo(format!("cannot remove the user {user}"), remove);
    }
    if changes.is_dry() {
        return Ok(ids(options).ok());
    }
    ids(options).map(Some)
}

/// Removes the user and its group, if the installer created them.
pub(crate) fn remove(options: &Options, changes: &mut Changes) -> Result<()> {
    let user = &options.user;
    let fields = entry("passwd", user).unwrap_or_default();
    if fields.get(4).is_some_and(|comment| comment == COMMENT) {
        let delete = Run::new("userdel").arg(user);
        changes.run(&format!("removed the user {user}"), &delete)?;
    }
    Ok(())
}

fn ids(options: &Options) -> Result<Owner> {
    let id = |database: &str, name: &str| -> Result<u32> {
        let fields =
            entry(database, name).with_context(|| format!("{name} is not in {database}"))?;
        let id = fields.get(2).context("an entry has an id")?;
        Ok(id.parse()?)
    };
    Ok((id("passwd", &options.user)?, id("group", &options.group)?))
}

/// Returns the fields of a `passwd` or `group` database entry; `key` is a name or an id.
pub(crate) fn entry(database: &str, key: &str) -> Option<Vec<String>> {
    let found = Run::new("getent").args([database, key]).output().ok()?;
    Some(
        found
            .stdout
            .trim_end()
            .split(':')
            .map(str::to_owned)
            .collect(),
    )
}
