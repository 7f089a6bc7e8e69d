//! The tables of invites and of the workers that they admitted.

use shared::group::GroupName;
use shared::ids::{Digest32, WorkerId};

use super::backend::{INVITES, SqlStore, Tx};
use crate::error::StoreFuture;
use crate::invite_state::InviteUses;
use crate::invites::{
    InviteLink, InviteRecord, InviteStore, InviteToken, LinkedInvite, ListedInvite, NewInvite,
    RecordedInvite,
};
use crate::sql::{Params, Row, Sql, SqlResult};
use crate::workers::EntryInvite;

/// Selects the invites `i` whose devices are in a group. Expiry does not end that.
const GRANTS_GROUP: &str = "i.device_group IS NOT NULL AND NOT EXISTS (SELECT 1 FROM revoked_invites r WHERE r.jti = i.jti)";

impl<S: SqlStore> InviteStore for S {
    fn record_invite(&self, invite: NewInvite) -> StoreFuture<RecordedInvite> {
        self.update(move |tx| record(tx, &invite))
    }

    fn newest_invites(&self) -> StoreFuture<Vec<(u64, InviteRecord)>> {
        self.query(|db| {
            let sql = "SELECT serial, jti, issued_sec, expires_sec, label, max_uses, device_group, long_lived FROM invites \
                       WHERE serial IN (SELECT max(serial) FROM invites GROUP BY device_group, long_lived) ORDER BY serial";
            db.all(sql, &[], |row| {
                Ok((row.get("serial")?, invite_record(row)?))
            })
        })
    }

    fn groups(&self) -> StoreFuture<Vec<GroupName>> {
        self.query(|db| {
            let sql = format!("SELECT DISTINCT device_group FROM invites i WHERE {GRANTS_GROUP}");
            db.all(&format!("{sql} ORDER BY device_group"), &[], |row| {
                Ok(row.get::<String>("device_group")?.parse()?)
            })
        })
    }

    fn linked_invite(&self, link: InviteLink) -> StoreFuture<Option<LinkedInvite>> {
        self.query(move |db| linked(db, &link))
    }

    fn invites(&self, limit: usize) -> StoreFuture<Vec<ListedInvite>> {
        self.query(move |db| {
            let sql = format!("SELECT jti, issued_sec, expires_sec, label, max_uses, device_group, long_lived, code, phrase, \
                       (SELECT count(*) FROM invite_uses u WHERE u.jti = i.jti) AS uses, \
                       EXISTS (SELECT 1 FROM revoked_invites r WHERE r.jti = i.jti) AS revoked \
                       FROM invites i WHERE serial IN (SELECT serial FROM invites ORDER BY serial DESC LIMIT $1) \
                       OR serial IN (SELECT max(serial) FROM invites GROUP BY device_group, long_lived) \
                       OR ({GRANTS_GROUP}) OR long_lived = 1 ORDER BY serial DESC");
            db.all(&sql, &[&limit], |row| {
                Ok(ListedInvite {
                    record: invite_record(row)?,
                    uses: row.get("uses")?,
                    is_revoked: row.get("revoked")?,
                    code: row.get("code")?,
                    phrase: row.get("phrase")?,
                })
            })
        })
    }
}

/// Above the limit, invites that expired before this one was issued are deleted first, then the oldest ordinary
/// ones. The clock alone never deletes one, because it may be wrong. Invites that keep devices in a group go last, as an
/// operator needs them to end that.
fn record(tx: &mut Tx<'_>, invite: &NewInvite) -> SqlResult<RecordedInvite> {
    let record = &invite.record;
    tx.announce(INVITES)?;
    let count = tx
        .db
        .first("SELECT count(*) AS count FROM invites", &[], |row| {
            row.get::<u64>("count")
        })?;
    let excess = (count.unwrap_or_default() + 1).saturating_sub(invite.max_kept);
    if excess > 0 {
        let sql = format!(
            "DELETE FROM invites WHERE serial IN (SELECT serial FROM invites i ORDER BY \
             ({GRANTS_GROUP} AND EXISTS (SELECT 1 FROM invite_uses u WHERE u.jti = i.jti)), \
             expires_sec >= $2, long_lived, serial LIMIT $1)"
        );
        tx.db.execute(&sql, &[&excess, &record.issued_at_sec])?;
    }
    let code = first_free(tx.db, &invite.codes, InviteLink::Code)?;
    let phrase = first_free(tx.db, &invite.phrases, InviteLink::Phrase)?;
    let sql = "INSERT INTO invites (jti, issued_sec, expires_sec, label, token, code, phrase, max_uses, device_group, long_lived) \
               VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10) RETURNING serial";
    let values: Params<'_> = &[
        &record.jti,
        &record.issued_at_sec,
        &record.expires_at_sec,
        &record.label,
        &invite.token.0,
        &code,
        &phrase,
        &record.max_uses,
        &record.group.as_ref().map(GroupName::as_str),
        &i64::from(record.is_long_lived),
    ];
    let serial = tx.db.first(sql, values, |row| row.get("serial"))?;
    Ok(RecordedInvite {
        serial: serial.unwrap_or_default(),
        code,
        phrase,
    })
}

fn first_free(
    db: &mut dyn Sql,
    candidates: &[String],
    link: fn(String) -> InviteLink,
) -> SqlResult<Option<String>> {
    for candidate in candidates {
        if linked(db, &link(candidate.clone()))?.is_none() {
            return Ok(Some(candidate.clone()));
        }
    }
    Ok(None)
}

fn invite_record(row: &Row<'_>) -> SqlResult<InviteRecord> {
    Ok(InviteRecord {
        jti: row.get("jti")?,
        issued_at_sec: row.get("issued_sec")?,
        expires_at_sec: row.get("expires_sec")?,
        label: row.text("label")?,
        max_uses: row.get("max_uses")?,
        is_long_lived: row.get("long_lived")?,
        group: row
            .get::<Option<String>>("device_group")?
            .map(GroupName::try_from)
            .transpose()?,
    })
}

fn linked(db: &mut dyn Sql, link: &InviteLink) -> SqlResult<Option<LinkedInvite>> {
    let (column, text) = match link {
        InviteLink::Code(code) => ("code", code),
        InviteLink::Phrase(phrase) => ("phrase", phrase),
    };
    // PostgreSQL rejects a NUL in text, and no link has one.
    if text.contains('\0') {
        return Ok(None);
    }
    let sql = format!("SELECT token, expires_sec FROM invites WHERE {column} = $1");
    db.first(&sql, &[text], |row| {
        Ok(LinkedInvite {
            token: InviteToken(row.get("token")?),
            expires_at_sec: row.get("expires_sec")?,
        })
    })
}

/// Returns the uses of an invite that would admit `worker`. `None` means that no use would be counted: the invite has
/// admitted this worker before, or it is unlimited and no longer stored.
pub(super) fn uses(
    db: &mut dyn Sql,
    invite: &EntryInvite,
    worker: &WorkerId,
) -> SqlResult<Option<InviteUses>> {
    let sql = "SELECT EXISTS (SELECT 1 FROM invite_uses u WHERE u.jti = i.jti AND u.worker = $2) AS used, \
               max_uses, CASE WHEN max_uses IS NULL THEN 0 ELSE \
               (SELECT count(*) FROM invite_uses u WHERE u.jti = i.jti) END AS taken \
               FROM invites i WHERE jti = $1";
    let found = db.first(sql, &[&invite.jti, &worker.as_str()], |row| {
        Ok((row.get("used")?, row.get("max_uses")?, row.get("taken")?))
    })?;
    Ok(match found {
        None if invite.is_limited => Some(InviteUses::Lost),
        None | Some((true, ..)) => None,
        Some((false, None, _)) => Some(InviteUses::Free),
        Some((false, Some(most), taken)) => Some(InviteUses::Limited { taken, most }),
    })
}

/// Whether the device with this secret is in a group other than `group`.
pub(super) fn is_in_other_group(
    db: &mut dyn Sql,
    secret: Digest32,
    group: &GroupName,
) -> SqlResult<bool> {
    let sql = format!(
        "SELECT 1 FROM invites i JOIN invite_uses u ON u.jti = i.jti JOIN workers w ON w.id = u.worker \
         WHERE w.secret_digest = $1 AND i.device_group <> $2 AND {GRANTS_GROUP} LIMIT 1"
    );
    db.has(&sql, &[secret.as_bytes(), &group.as_str()])
}
