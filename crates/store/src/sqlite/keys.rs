//! Named keys, as rows.

use rusqlite::{Row, params};
use shared::mnemonic::ClientKey;
use shared::time::UnixMillis;

use super::handle::SqliteStore;
use crate::error::StoreFuture;
use crate::error::corrupt;
use crate::keys::{KeyStore, StoredKey};

impl KeyStore for SqliteStore {
    fn keys(&self) -> StoreFuture<Vec<StoredKey>> {
        self.read(|connection| {
            let sql = "SELECT name, role, digests, created_ms FROM client_keys ORDER BY name";
            let mut statement = connection.prepare_cached(sql)?;
            let keys = statement.query_map((), stored)?;
            keys.collect()
        })
    }

    fn add_key(&self, key: StoredKey) -> StoreFuture<bool> {
        self.write(move |writing| {
            let sql = "INSERT INTO client_keys (name, role, digests, created_ms) \
                       VALUES (?1, ?2, ?3, ?4) ON CONFLICT (name) DO NOTHING";
            let mut statement = writing.transaction.prepare_cached(sql)?;
            let (role, digests) = (key.role.to_string(), key.key.to_digests());
            let added = statement.execute(params![key.name, role, digests, key.created_at.0])?;
            Ok(added > 0)
        })
    }

    fn remove_key(&self, name: String) -> StoreFuture<bool> {
        self.write(move |writing| {
            let sql = "DELETE FROM client_keys WHERE name = ?1";
            let removed = writing.transaction.prepare_cached(sql)?.execute((&name,))?;
            // Whoever gets a key of this name later has asked nothing yet.
            let sql = "DELETE FROM answers WHERE owner = ?1";
            writing.transaction.prepare_cached(sql)?.execute((&name,))?;
            Ok(removed > 0)
        })
    }
}

fn stored(row: &Row<'_>) -> rusqlite::Result<StoredKey> {
    let digests: String = row.get("digests")?;
    let role: String = row.get("role")?;
    Ok(StoredKey {
        name: row.get("name")?,
        role: role.parse().map_err(corrupt)?,
        key: ClientKey::from_digests(&digests).ok_or_else(|| corrupt("digests of no key"))?,
        created_at: UnixMillis(row.get("created_ms")?),
    })
}
