//! The startup check that all nodes have compatible secrets and settings.

use shared::ids::Digest32;

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use super::node::LEASE_SEC;
use crate::error::corrupt;
use crate::nodes::{CommonSetting, NodeId};

/// An advisory lock that lets one node at a time compare its settings.
const LOCK: &str = "SELECT pg_advisory_xact_lock(1668052339, 3)";

/// Stores this node's settings if they are compatible. Otherwise returns the name of the first that is not.
pub(super) fn agree(
    connection: &mut PgConnection,
    own: NodeId,
    settings: &[CommonSetting],
) -> Result<Option<String>, PostgresError> {
    connection.has(LOCK, &[])?;
    let theirs = of_others(connection, own)?;
    let is_odd =
        |own: &&CommonSetting| theirs.iter().any(|it| it.name == own.name && !it.fits(own));
    if let Some(odd) = settings.iter().find(is_odd) {
        return Ok(Some(odd.name.clone()));
    }
    let json = serde_json::to_vec(settings).map_err(corrupt)?;
    connection.execute(
        "UPDATE nodes SET settings = $2 WHERE node = $1",
        &[&own.0.as_slice(), &json],
    )?;
    for setting in settings {
        let sql = "INSERT INTO common_settings (name, digest) VALUES ($1, $2) \
                   ON CONFLICT (name) DO UPDATE SET digest = $2";
        connection.execute(sql, &[&setting.name, &setting.used.as_bytes().as_slice()])?;
    }
    Ok(None)
}

/// Returns the settings of the other live nodes. Nodes of the previous release store them only in `common_settings`.
fn of_others(
    connection: &mut PgConnection,
    own: NodeId,
) -> Result<Vec<CommonSetting>, PostgresError> {
    let sql = "SELECT settings FROM nodes WHERE NOT retired AND node <> $1 \
               AND seen > clock_timestamp() - make_interval(secs => $2)";
    let stored = connection.all(sql, &[&own.0.as_slice(), &LEASE_SEC], |row| {
        row.value::<Option<Vec<u8>>>("settings")
    })?;
    let mut all = Vec::new();
    for json in &stored {
        all.extend(match json {
            Some(json) => serde_json::from_slice(json).map_err(corrupt)?,
            None => connection.all("SELECT name, digest FROM common_settings", &[], |row| {
                Ok(CommonSetting {
                    name: row.value("name")?,
                    used: Digest32::from_bytes(row.id("digest")?),
                    accepted: Vec::new(),
                    is_mutual: false,
                })
            })?,
        });
    }
    Ok(all)
}
