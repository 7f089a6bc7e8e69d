//! Invites, the links to them, and whom they have let in.

use shared::ids::WorkerId;
use tokio_postgres::Row;

use super::errors::PostgresError;
use super::handle::PostgresStore;
use super::session::{Columns, Session, number};
use crate::error::StoreFuture;
use crate::error::corrupt;
use crate::invite_state::InviteUses;
use crate::invites::{
    InviteLink, InviteRecord, InviteStore, InviteToken, LinkedInvite, ListedInvite, NewInvite,
    RecordedInvite,
};
use crate::postgres::change_feed::{INVITES, note_change};
use crate::workers::EntryInvite;

impl InviteStore for PostgresStore {
    fn record_invite(&self, invite: NewInvite) -> StoreFuture<RecordedInvite> {
        self.write(move |writing| record(writing.session, &invite))
    }

    fn newest_invite(&self) -> StoreFuture<Option<(u64, InviteRecord)>> {
        self.read(|session| {
            let sql = "SELECT serial, jti, issued_sec, expires_sec, label, max_uses FROM invites \
                       ORDER BY serial DESC LIMIT 1";
            session.first(sql, &[], |row| {
                Ok((row.count("serial")?, invite_record(row)?))
            })
        })
    }

    fn linked_invite(&self, link: InviteLink) -> StoreFuture<Option<LinkedInvite>> {
        self.read(move |session| linked(session, &link))
    }

    fn invites(&self, most: usize) -> StoreFuture<Vec<ListedInvite>> {
        self.read(move |session| {
            let sql = "SELECT jti, issued_sec, expires_sec, label, max_uses, code, phrase, \
                       (SELECT count(*) FROM invite_uses u WHERE u.jti = i.jti) AS uses, \
                       EXISTS (SELECT 1 FROM revoked_invites r WHERE r.jti = i.jti) AS revoked \
                       FROM invites i ORDER BY serial DESC LIMIT $1";
            let most = i64::try_from(most).unwrap_or(i64::MAX);
            session.all(sql, &[&most], |row| {
                Ok(ListedInvite {
                    record: invite_record(row)?,
                    uses: row.count("uses")?,
                    is_revoked: row.value("revoked")?,
                    code: row.value("code")?,
                    phrase: row.value("phrase")?,
                })
            })
        })
    }
}

/// Writes an invite; of too many those go that expired before it was made, and then the oldest. None
/// goes because a clock says so.
fn record(session: &mut Session, invite: &NewInvite) -> Result<RecordedInvite, PostgresError> {
    let record = &invite.record;
    note_change(session, INVITES)?;
    let sql = "DELETE FROM invites WHERE serial IN \
               (SELECT serial FROM invites ORDER BY expires_sec >= $2, serial \
                LIMIT greatest(0, (SELECT count(*) FROM invites) + 1 - $1))";
    let (most, issued) = (number(invite.max_kept), number(record.issued_at_sec));
    session.execute(sql, &[&most, &issued])?;
    let code = first_free(session, &invite.codes, InviteLink::Code)?;
    let phrase = first_free(session, &invite.phrases, InviteLink::Phrase)?;
    let sql = "INSERT INTO invites \
               (jti, issued_sec, expires_sec, label, token, code, phrase, max_uses) \
               VALUES ($1, $2, $3, $4, $5, $6, $7, $8) RETURNING serial";
    let serial = session.first(
        sql,
        &[
            &record.jti,
            &issued,
            &number(record.expires_at_sec),
            &record.label.as_ref().map(String::as_bytes),
            &invite.token.0,
            &code,
            &phrase,
            &record.max_uses.map(i64::from),
        ],
        |row| row.count("serial"),
    )?;
    Ok(RecordedInvite {
        serial: serial.unwrap_or_default(),
        code,
        phrase,
    })
}

fn first_free(
    session: &mut Session,
    candidates: &[String],
    link: impl Fn(String) -> InviteLink,
) -> Result<Option<String>, PostgresError> {
    for candidate in candidates {
        if linked(session, &link(candidate.clone()))?.is_none() {
            return Ok(Some(candidate.clone()));
        }
    }
    Ok(None)
}

fn invite_record(row: &Row) -> Result<InviteRecord, PostgresError> {
    let label: Option<Vec<u8>> = row.value("label")?;
    let max_uses: Option<i64> = row.value("max_uses")?;
    Ok(InviteRecord {
        jti: row.value("jti")?,
        issued_at_sec: row.count("issued_sec")?,
        expires_at_sec: row.count("expires_sec")?,
        label: label.map(String::from_utf8).transpose().map_err(corrupt)?,
        max_uses: max_uses.map(u32::try_from).transpose().map_err(corrupt)?,
    })
}

fn linked(session: &mut Session, link: &InviteLink) -> Result<Option<LinkedInvite>, PostgresError> {
    let (column, text) = match link {
        InviteLink::Code(code) => ("code", code),
        InviteLink::Phrase(phrase) => ("phrase", phrase),
    };
    // No invite has a text that the database cannot hold.
    if text.contains('\0') {
        return Ok(None);
    }
    let sql = format!("SELECT token, expires_sec FROM invites WHERE {column} = $1");
    session.first(&sql, &[text], |row| {
        Ok(LinkedInvite {
            token: InviteToken(row.value("token")?),
            expires_at_sec: row.count("expires_sec")?,
        })
    })
}

/// The places of an invite of which a worker would take one. `None` where none is counted: it has let the
/// worker in before, or it is for any number and not kept, as where its maker has lost the database.
pub(super) fn places(
    session: &mut Session,
    invite: &EntryInvite,
    worker: &WorkerId,
) -> Result<Option<InviteUses>, PostgresError> {
    let sql = "SELECT EXISTS (SELECT 1 FROM invite_uses u WHERE u.jti = i.jti AND u.worker = $2) AS used, \
               max_uses, CASE WHEN max_uses IS NULL THEN 0 ELSE \
               (SELECT count(*) FROM invite_uses u WHERE u.jti = i.jti) END AS taken \
               FROM invites i WHERE jti = $1";
    let found = session.first(sql, &[&invite.jti, &worker.as_str()], |row| {
        let most: Option<i64> = row.value("max_uses")?;
        let most = most.map(u32::try_from).transpose().map_err(corrupt)?;
        Ok((row.value::<bool>("used")?, most, row.count("taken")?))
    })?;
    Ok(match found {
        None if invite.is_limited => Some(InviteUses::Lost),
        None | Some((true, ..)) => None,
        Some((false, None, _)) => Some(InviteUses::Free),
        Some((false, Some(most), taken)) => Some(InviteUses::Limited { taken, most }),
    })
}

/// Remembers that an invite has let a worker in that it had not.
pub(super) fn note_use(
    session: &mut Session,
    jti: &str,
    worker: &WorkerId,
) -> Result<(), PostgresError> {
    let sql = "INSERT INTO invite_uses (jti, worker) VALUES ($1, $2)";
    session.execute(sql, &[&jti, &worker.as_str()])?;
    Ok(())
}
