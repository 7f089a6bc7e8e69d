//! Named keys, as rows.

use shared::mnemonic::ClientKey;
use tokio_postgres::Row;

use super::errors::PostgresError;
use super::handle::PostgresStore;
use super::session::{Columns, number};
use crate::error::StoreFuture;
use crate::error::corrupt;
use crate::keys::{KeyStore, StoredKey};
use crate::postgres::change_feed::{KEYS, note_change};

impl KeyStore for PostgresStore {
    fn keys(&self) -> StoreFuture<Vec<StoredKey>> {
        self.read(|session| {
            let sql = "SELECT name, role, digests, created_ms FROM client_keys ORDER BY name";
            session.all(sql, &[], stored)
        })
    }

    fn add_key(&self, key: StoredKey) -> StoreFuture<bool> {
        self.write(move |writing| {
            let sql = "INSERT INTO client_keys (name, role, digests, created_ms) \
                       VALUES ($1, $2, $3, $4) ON CONFLICT (name) DO NOTHING";
            let (role, digests) = (key.role.to_string(), key.key.to_digests());
            let created = number(key.created_at.0);
            let added = writing
                .session
                .execute(sql, &[&key.name, &role, &digests, &created])?;
            note_change(writing.session, KEYS)?;
            Ok(added > 0)
        })
    }

    fn remove_key(&self, name: String) -> StoreFuture<bool> {
        self.write(move |writing| {
            // PostgreSQL rejects a NUL in text, and no key's name has one.
            if name.contains('\0') {
                return Ok(false);
            }
            let sql = "DELETE FROM client_keys WHERE name = $1";
            let removed = writing.session.execute(sql, &[&name])?;
            // Whoever gets a key of this name later has asked nothing yet.
            let sql = "DELETE FROM answers WHERE owner = $1";
            writing.session.execute(sql, &[&name])?;
            note_change(writing.session, KEYS)?;
            Ok(removed > 0)
        })
    }
}

fn stored(row: &Row) -> Result<StoredKey, PostgresError> {
    let digests: String = row.value("digests")?;
    let role: String = row.value("role")?;
    Ok(StoredKey {
        name: row.value("name")?,
        role: role.parse().map_err(corrupt)?,
        key: ClientKey::from_digests(&digests).ok_or_else(|| corrupt("digests of no key"))?,
        created_at: row.time("created_ms")?,
    })
}
