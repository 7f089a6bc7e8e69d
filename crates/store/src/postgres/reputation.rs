//! What is known of devices, as rows.

use scheduler::{Profile, Proof, Reputation, Strikes, TrustScope};
use tokio_postgres::Row;

use super::errors::PostgresError;
use super::handle::PostgresStore;
use super::session::{Columns, Session, number};
use crate::error::StoreFuture;
use crate::error::corrupt;
use crate::reputation::{ReputationStore, language_named, name_of};

impl ReputationStore for PostgresStore {
    fn reputation(&self) -> StoreFuture<Reputation> {
        self.read(|session| {
            let proofs = session.all("SELECT * FROM device_proofs", &[], proof)?;
            let strikes = session.all("SELECT * FROM device_strikes", &[], strikes)?;
            Ok(Reputation {
                proofs: proofs.into_iter().collect(),
                strikes: strikes.into_iter().collect(),
            })
        })
    }

    fn note_reputation(&self, changes: Reputation) -> StoreFuture<()> {
        self.write(move |writing| {
            for (skill, proof) in &changes.proofs {
                note_proof(writing.session, skill, *proof)?;
            }
            for (profile, strikes) in &changes.strikes {
                note_strikes(writing.session, *profile, strikes)?;
            }
            Ok(())
        })
    }
}

fn device(row: &Row) -> Result<Profile, PostgresError> {
    Ok(Profile(u128::from_le_bytes(row.id("device")?)))
}

fn small(row: &Row, column: &str) -> Result<u32, PostgresError> {
    Ok(u32::try_from(row.count(column)?).map_err(corrupt)?)
}

fn proof(row: &Row) -> Result<(TrustScope, Proof), PostgresError> {
    let name: String = row.value("language")?;
    let language = language_named(&name);
    let skill = TrustScope {
        profile: device(row)?,
        class: row.value::<i64>("class")?.cast_unsigned(),
        language: language.ok_or_else(|| corrupt("unknown language of a device"))?,
    };
    let proof = Proof {
        answers: small(row, "answers")?,
        work_us: row.count("work_us")?,
    };
    Ok((skill, proof))
}

fn strikes(row: &Row) -> Result<(Profile, Strikes), PostgresError> {
    let worker: String = row.value("worker")?;
    let strikes = Strikes {
        count: small(row, "strikes")?,
        confirmed: small(row, "confirmed")?,
        worker: worker.parse().ok(),
    };
    Ok((device(row)?, strikes))
}

fn note_proof(
    session: &mut Session,
    skill: &TrustScope,
    proof: Proof,
) -> Result<(), PostgresError> {
    let (device, class) = (skill.profile.0.to_le_bytes(), skill.class.cast_signed());
    let (device, name) = (device.as_slice(), name_of(skill.language));
    if proof.answers == 0 {
        let sql = "DELETE FROM device_proofs WHERE device = $1 AND class = $2 AND language = $3";
        session.execute(sql, &[&device, &class, &name])?;
        return Ok(());
    }
    let sql = "INSERT INTO device_proofs (device, class, language, answers, work_us) \
               VALUES ($1, $2, $3, $4, $5) ON CONFLICT (device, class, language) \
               DO UPDATE SET answers = $4, work_us = $5";
    let (answers, work_us) = (i64::from(proof.answers), number(proof.work_us));
    session.execute(sql, &[&device, &class, &name, &answers, &work_us])?;
    Ok(())
}

fn note_strikes(
    session: &mut Session,
    profile: Profile,
    strikes: &Strikes,
) -> Result<(), PostgresError> {
    let device = profile.0.to_le_bytes();
    let device = device.as_slice();
    let Some(worker) = strikes.worker.as_ref().filter(|_| strikes.count > 0) else {
        session.execute("DELETE FROM device_strikes WHERE device = $1", &[&device])?;
        return Ok(());
    };
    let sql = "INSERT INTO device_strikes (device, strikes, confirmed, worker) VALUES ($1, $2, $3, $4) \
               ON CONFLICT (device) DO UPDATE SET strikes = $2, confirmed = $3, worker = $4";
    let (count, confirmed) = (i64::from(strikes.count), i64::from(strikes.confirmed));
    session.execute(sql, &[&device, &count, &confirmed, &worker.as_str()])?;
    Ok(())
}
