//! The tables of device reputation: confirmed results and strikes.

use scheduler::{Profile, Reputation, Strikes, TrustEvidence, TrustScope};

use super::backend::SqlStore;
use crate::error::{StoreFuture, corrupt};
use crate::reputation::{ReputationStore, language_named, name_of};
use crate::sql::{Row, Sql, SqlResult};

impl<S: SqlStore> ReputationStore for S {
    fn reputation(&self) -> StoreFuture<Reputation> {
        self.query(|db| {
            let sql = "SELECT device, class, language, answers, work_us FROM device_proofs";
            let proofs = db.all(sql, &[], proof)?.into_iter().collect();
            let sql = "SELECT device, strikes, confirmed, worker FROM device_strikes";
            let strikes = db.all(sql, &[], strikes)?.into_iter().collect();
            Ok(Reputation { proofs, strikes })
        })
    }

    fn note_reputation(&self, changes: Reputation) -> StoreFuture<()> {
        self.update(move |tx| {
            for (scope, proof) in &changes.proofs {
                write_proof(tx.db, scope, *proof)?;
            }
            for (profile, strikes) in &changes.strikes {
                write_strikes(tx.db, *profile, strikes)?;
            }
            Ok(())
        })
    }
}

fn device(row: &Row<'_>) -> SqlResult<Profile> {
    Ok(Profile(u128::from_le_bytes(row.get("device")?)))
}

fn proof(row: &Row<'_>) -> SqlResult<(TrustScope, TrustEvidence)> {
    let language = language_named(&row.get::<String>("language")?);
    let scope = TrustScope {
        profile: device(row)?,
        class: row.get::<i64>("class")?.cast_unsigned(),
        language: language.ok_or_else(|| corrupt("unknown language"))?,
    };
    let proof = TrustEvidence {
        results: row.get("answers")?,
        work_us: row.get("work_us")?,
    };
    Ok((scope, proof))
}

fn strikes(row: &Row<'_>) -> SqlResult<(Profile, Strikes)> {
    let strikes = Strikes {
        count: row.get("strikes")?,
        confirmed: row.get("confirmed")?,
        worker: row.get::<String>("worker")?.parse().ok(),
    };
    Ok((device(row)?, strikes))
}

fn write_proof(db: &mut dyn Sql, scope: &TrustScope, proof: TrustEvidence) -> SqlResult<u64> {
    let (device, class) = (scope.profile.0.to_le_bytes(), scope.class.cast_signed());
    let language = name_of(scope.language);
    if proof.results == 0 {
        let sql = "DELETE FROM device_proofs WHERE device = $1 AND class = $2 AND language = $3";
        return db.execute(sql, &[&device, &class, &language]);
    }
    let sql = "INSERT INTO device_proofs (device, class, language, answers, work_us) VALUES ($1, $2, $3, $4, $5) \
               ON CONFLICT (device, class, language) DO UPDATE SET answers = $4, work_us = $5";
    db.execute(
        sql,
        &[&device, &class, &language, &proof.results, &proof.work_us],
    )
}

fn write_strikes(db: &mut dyn Sql, profile: Profile, strikes: &Strikes) -> SqlResult<u64> {
    let device = profile.0.to_le_bytes();
    let Some(worker) = strikes.worker.as_ref().filter(|_| strikes.count > 0) else {
        return db.execute("DELETE FROM device_strikes WHERE device = $1", &[&device]);
    };
    let sql = "INSERT INTO device_strikes (device, strikes, confirmed, worker) VALUES ($1, $2, $3, $4) \
               ON CONFLICT (device) DO UPDATE SET strikes = $2, confirmed = $3, worker = $4";
    db.execute(
        sql,
        &[
            &device,
            &strikes.count,
            &strikes.confirmed,
            &worker.as_str(),
        ],
    )
}
