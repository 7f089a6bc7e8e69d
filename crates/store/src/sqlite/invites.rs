//! Invites, the links to them, and whom they have let in.

use rusqlite::{Connection, OptionalExtension, Row, Transaction, params};
use shared::ids::WorkerId;

use super::handle::SqliteStore;
use crate::error::StoreFuture;
use crate::invite_state::InviteUses;
use crate::invites::{
    InviteLink, InviteRecord, InviteStore, InviteToken, LinkedInvite, ListedInvite, NewInvite,
    RecordedInvite,
};
use crate::workers::EntryInvite;

impl InviteStore for SqliteStore {
    fn record_invite(&self, invite: NewInvite) -> StoreFuture<RecordedInvite> {
        self.write(move |writing| record(writing.transaction, &invite))
    }

    fn newest_invite(&self) -> StoreFuture<Option<(u64, InviteRecord)>> {
        self.read(newest)
    }

    fn linked_invite(&self, link: InviteLink) -> StoreFuture<Option<LinkedInvite>> {
        self.read(move |connection| linked(connection, &link))
    }

    fn invites(&self, most: usize) -> StoreFuture<Vec<ListedInvite>> {
        self.read(move |connection| list(connection, most))
    }
}

/// Writes an invite; of too many those go that expired before it was made, and then the oldest. None
/// goes because a clock says so.
fn record(transaction: &Transaction<'_>, invite: &NewInvite) -> rusqlite::Result<RecordedInvite> {
    let record = &invite.record;
    make_room(transaction, invite)?;
    let code = first_free(transaction, &invite.codes, InviteLink::Code)?;
    let phrase = first_free(transaction, &invite.phrases, InviteLink::Phrase)?;
    let sql = "INSERT INTO invites \
               (jti, issued_sec, expires_sec, label, token, code, phrase, max_uses) \
               VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)";
    transaction.prepare_cached(sql)?.execute(params![
        record.jti,
        record.issued_at_sec,
        record.expires_at_sec,
        record.label,
        invite.token.0,
        code,
        phrase,
        record.max_uses,
    ])?;
    let serial = u64::try_from(transaction.last_insert_rowid()).unwrap_or_default();
    Ok(RecordedInvite {
        serial,
        code,
        phrase,
    })
}

fn first_free(
    transaction: &Transaction<'_>,
    candidates: &[String],
    link: impl Fn(String) -> InviteLink,
) -> rusqlite::Result<Option<String>> {
    for candidate in candidates {
        if linked(transaction, &link(candidate.clone()))?.is_none() {
            return Ok(Some(candidate.clone()));
        }
    }
    Ok(None)
}

fn make_room(transaction: &Transaction<'_>, invite: &NewInvite) -> rusqlite::Result<()> {
    let kept: u64 = transaction
        .prepare_cached("SELECT count(*) FROM invites")?
        .query_row((), |row| row.get(0))?;
    let excess = (kept + 1).saturating_sub(invite.max_kept);
    let sql = "DELETE FROM invites WHERE serial IN \
               (SELECT serial FROM invites ORDER BY expires_sec >= ?2, serial LIMIT ?1)";
    if excess > 0 {
        transaction
            .prepare_cached(sql)?
            .execute((excess, invite.record.issued_at_sec))?;
    }
    Ok(())
}

fn newest(connection: &Connection) -> rusqlite::Result<Option<(u64, InviteRecord)>> {
    let sql = "SELECT serial, jti, issued_sec, expires_sec, label, max_uses FROM invites \
               ORDER BY serial DESC LIMIT 1";
    connection
        .prepare_cached(sql)?
        .query_row((), |row| Ok((row.get("serial")?, invite_record(row)?)))
        .optional()
}

fn list(connection: &Connection, most: usize) -> rusqlite::Result<Vec<ListedInvite>> {
    let sql = "SELECT jti, issued_sec, expires_sec, label, max_uses, code, phrase, \
               (SELECT count(*) FROM invite_uses u WHERE u.jti = i.jti) AS uses, \
               EXISTS (SELECT 1 FROM revoked_invites r WHERE r.jti = i.jti) AS revoked \
               FROM invites i ORDER BY serial DESC LIMIT ?1";
    let mut statement = connection.prepare_cached(sql)?;
    let rows = statement.query_map((most as i64,), |row| {
        Ok(ListedInvite {
            record: invite_record(row)?,
            uses: row.get("uses")?,
            is_revoked: row.get("revoked")?,
            code: row.get("code")?,
            phrase: row.get("phrase")?,
        })
    })?;
    rows.collect()
}

fn invite_record(row: &Row<'_>) -> rusqlite::Result<InviteRecord> {
    Ok(InviteRecord {
        jti: row.get("jti")?,
        issued_at_sec: row.get("issued_sec")?,
        expires_at_sec: row.get("expires_sec")?,
        label: row.get("label")?,
        max_uses: row.get("max_uses")?,
    })
}

fn linked(connection: &Connection, link: &InviteLink) -> rusqlite::Result<Option<LinkedInvite>> {
    let (column, text) = match link {
        InviteLink::Code(code) => ("code", code),
        InviteLink::Phrase(phrase) => ("phrase", phrase),
    };
    connection
        .prepare_cached(&format!(
            "SELECT token, expires_sec FROM invites WHERE {column} = ?1"
        ))?
        .query_row((text,), |row| {
            Ok(LinkedInvite {
                token: InviteToken(row.get(0)?),
                expires_at_sec: row.get(1)?,
            })
        })
        .optional()
}

/// The places of an invite of which a worker would take one. `None` where none is counted: it has let the
/// worker in before, or it is for any number and not kept, as where its maker has lost the database.
pub(super) fn places(
    connection: &Connection,
    invite: &EntryInvite,
    worker: &WorkerId,
) -> rusqlite::Result<Option<InviteUses>> {
    let sql = "SELECT EXISTS (SELECT 1 FROM invite_uses u WHERE u.jti = i.jti AND u.worker = ?2), \
               max_uses, CASE WHEN max_uses IS NULL THEN 0 ELSE \
               (SELECT count(*) FROM invite_uses u WHERE u.jti = i.jti) END \
               FROM invites i WHERE jti = ?1";
    let found: Option<(bool, Option<u32>, u64)> = connection
        .prepare_cached(sql)?
        .query_row(params![invite.jti, worker.as_str()], |row| {
            Ok((row.get(0)?, row.get(1)?, row.get(2)?))
        })
        .optional()?;
    Ok(match found {
        None if invite.is_limited => Some(InviteUses::Lost),
        None | Some((true, ..)) => None,
        Some((false, None, _)) => Some(InviteUses::Free),
        Some((false, Some(most), taken)) => Some(InviteUses::Limited { taken, most }),
    })
}

/// Remembers that an invite has let a worker in that it had not.
pub(super) fn note_use(
    transaction: &Transaction<'_>,
    jti: &str,
    worker: &WorkerId,
) -> rusqlite::Result<()> {
    transaction
        .prepare_cached("INSERT INTO invite_uses (jti, worker) VALUES (?1, ?2)")?
        .execute(params![jti, worker.as_str()])?;
    Ok(())
}
