//! The table of named API keys.

use setup::mnemonic::ClientKey;

use super::backend::{KEYS, SqlStore};
use crate::error::{StoreFuture, corrupt};
use crate::keys::{KeyStore, StoredKey};

impl<S: SqlStore> KeyStore for S {
    fn keys(&self) -> StoreFuture<Vec<StoredKey>> {
        self.query(|db| {
            db.all(
                "SELECT name, owner, role, digests, created_ms FROM client_keys ORDER BY name",
                &[],
                |row| {
                    let key = ClientKey::from_digests(&row.get::<String>("digests")?);
                    Ok(StoredKey {
                        name: row.get("name")?,
                        owner: row.get("owner")?,
                        role: row.get::<String>("role")?.parse().map_err(corrupt)?,
                        key: key.ok_or_else(|| corrupt("invalid key digests"))?,
                        created_at: row.time("created_ms")?,
                    })
                },
            )
        })
    }

    fn add_key(&self, key: StoredKey) -> StoreFuture<bool> {
        self.update(move |tx| {
            let sql = "INSERT INTO client_keys (name, owner, role, digests, created_ms) \
                       VALUES ($1, $2, $3, $4, $5) ON CONFLICT (name) DO NOTHING";
            let (role, digests) = (key.role.to_string(), key.key.to_digests());
            let added = tx.db.execute(
                sql,
                &[&key.name, &key.owner, &role, &digests, &key.created_at.0],
            )?;
            tx.announce(KEYS)?;
            Ok(added > 0)
        })
    }

    fn remove_key(&self, name: String) -> StoreFuture<bool> {
        self.update(move |tx| {
            // PostgreSQL rejects a NUL in text, and no key's name has one.
            if name.contains('\0') {
                return Ok(false);
            }
            let sql =
                "DELETE FROM answers WHERE owner = (SELECT owner FROM client_keys WHERE name = $1)";
            tx.db.execute(sql, &[&name])?;
            let removed = tx
                .db
                .execute("DELETE FROM client_keys WHERE name = $1", &[&name])?;
            tx.announce(KEYS)?;
            Ok(removed > 0)
        })
    }
}
