//! What is known of devices, as rows.

use std::collections::BTreeMap;

use rusqlite::{Connection, Row, Transaction, params};
use scheduler::{Profile, Proof, Reputation, Strikes, TrustScope};

use super::handle::SqliteStore;
use crate::error::StoreFuture;
use crate::error::corrupt;
use crate::reputation::{ReputationStore, language_named, name_of};

impl ReputationStore for SqliteStore {
    fn reputation(&self) -> StoreFuture<Reputation> {
        self.read(|connection| {
            Ok(Reputation {
                proofs: all(connection, "SELECT * FROM device_proofs", proof)?,
                strikes: all(connection, "SELECT * FROM device_strikes", strikes)?,
            })
        })
    }

    fn note_reputation(&self, changes: Reputation) -> StoreFuture<()> {
        self.write(move |writing| {
            for (skill, proof) in &changes.proofs {
                note_proof(writing.transaction, skill, *proof)?;
            }
            for (profile, strikes) in &changes.strikes {
                note_strikes(writing.transaction, *profile, strikes)?;
            }
            Ok(())
        })
    }
}

fn all<K: Ord, V>(
    connection: &Connection,
    sql: &str,
    read: fn(&Row<'_>) -> rusqlite::Result<(K, V)>,
) -> rusqlite::Result<BTreeMap<K, V>> {
    let mut statement = connection.prepare(sql)?;
    let rows = statement.query_map((), read)?;
    rows.collect()
}

fn device(row: &Row<'_>) -> rusqlite::Result<Profile> {
    Ok(Profile(u128::from_le_bytes(row.get("device")?)))
}

fn proof(row: &Row<'_>) -> rusqlite::Result<(TrustScope, Proof)> {
    let name: String = row.get("language")?;
    let language = language_named(&name);
    let skill = TrustScope {
        profile: device(row)?,
        class: row.get::<_, i64>("class")?.cast_unsigned(),
        language: language.ok_or_else(|| corrupt("unknown language of a device"))?,
    };
    let proof = Proof {
        answers: row.get("answers")?,
        work_us: row.get("work_us")?,
    };
    Ok((skill, proof))
}

fn strikes(row: &Row<'_>) -> rusqlite::Result<(Profile, Strikes)> {
    let worker: String = row.get("worker")?;
    let strikes = Strikes {
        count: row.get("strikes")?,
        confirmed: row.get("confirmed")?,
        worker: worker.parse().ok(),
    };
    Ok((device(row)?, strikes))
}

fn note_proof(
    transaction: &Transaction<'_>,
    skill: &TrustScope,
    proof: Proof,
) -> rusqlite::Result<()> {
    let TrustScope {
        profile,
        class,
        language,
    } = skill;
    let name = name_of(*language);
    let (device, class) = (profile.0.to_le_bytes(), class.cast_signed());
    if proof.answers == 0 {
        let sql = "DELETE FROM device_proofs WHERE device = ?1 AND class = ?2 AND language = ?3";
        transaction
            .prepare_cached(sql)?
            .execute((device, class, name))?;
        return Ok(());
    }
    let sql = "INSERT OR REPLACE INTO device_proofs (device, class, language, answers, work_us) \
               VALUES (?1, ?2, ?3, ?4, ?5)";
    let work_us = i64::try_from(proof.work_us).unwrap_or(i64::MAX);
    let row = params![device, class, name, proof.answers, work_us];
    transaction.prepare_cached(sql)?.execute(row)?;
    Ok(())
}

fn note_strikes(
    transaction: &Transaction<'_>,
    profile: Profile,
    strikes: &Strikes,
) -> rusqlite::Result<()> {
    let device = profile.0.to_le_bytes();
    let Some(worker) = strikes.worker.as_ref().filter(|_| strikes.count > 0) else {
        let sql = "DELETE FROM device_strikes WHERE device = ?1";
        transaction.prepare_cached(sql)?.execute((device,))?;
        return Ok(());
    };
    let sql = "INSERT OR REPLACE INTO device_strikes (device, strikes, confirmed, worker) \
               VALUES (?1, ?2, ?3, ?4)";
    let row = params![device, strikes.count, strikes.confirmed, worker.as_str()];
    transaction.prepare_cached(sql)?.execute(row)?;
    Ok(())
}
