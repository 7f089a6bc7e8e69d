//! Messages between nodes, stored as rows.
//!
//! A poll returns the messages that were invisible in the previous poll's snapshot, so each arrives exactly once. A
//! notification is only a hint to poll.

// Only these messages use notifications, because a caller is waiting. Going through the database, nodes need no
// addresses, ports or keys of each other.

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use crate::nodes::{MessageCursor, NodeId, NodeMessage};

/// How long a message is kept.
const KEPT_SEC: f64 = 10.0;

/// Returns the `NOTIFY` channel of a node, or the broadcast channel for `None`.
fn channel(node: Option<NodeId>) -> String {
    node.map_or_else(|| "cluster".into(), |node| format!("cluster_{node}"))
}

/// Subscribes the connection to notifications of messages for `node`.
pub(super) fn listen(connection: &mut PgConnection, node: NodeId) -> Result<(), PostgresError> {
    connection.run(&format!(
        "LISTEN {}; LISTEN {}",
        channel(None),
        channel(Some(node))
    ))
}

pub(super) fn send(
    connection: &mut PgConnection,
    (from, to): (NodeId, Option<NodeId>),
    body: &[u8],
) -> Result<(), PostgresError> {
    let sql = "WITH old AS (DELETE FROM node_letters WHERE ctid = ANY (ARRAY(SELECT ctid FROM node_letters \
               WHERE sent < now() - make_interval(secs => $4) FOR UPDATE SKIP LOCKED))), \
               new AS (INSERT INTO node_letters (sender, receiver, body) VALUES ($1, $2, $3)) \
               SELECT pg_notify($5, '')";
    let receiver = to.as_ref().map(|node| node.0.as_slice());
    connection.has(
        sql,
        &[
            &from.0.as_slice(),
            &receiver,
            &body,
            &KEPT_SEC,
            &channel(to),
        ],
    )?;
    Ok(())
}

/// Returns a new cursor and the messages since `since`. The first poll returns no messages.
pub(super) fn fetch(
    connection: &mut PgConnection,
    own: NodeId,
    since: &MessageCursor,
) -> Result<(MessageCursor, Vec<NodeMessage>), PostgresError> {
    let sql = "SELECT pg_current_snapshot()::text AS mark, sender, body FROM (SELECT $2::text::pg_snapshot AS last) look \
               LEFT JOIN node_letters ON changed >= pg_snapshot_xmin(last) AND NOT pg_visible_in_snapshot(changed, last) \
               AND sender <> $1 AND coalesce(receiver, $1) = $1 ORDER BY sent";
    let rows = connection.all(sql, &[&own.0.as_slice(), &since.0], |row| {
        let message = match row.value("body")? {
            Some(body) => Some(NodeMessage {
                from: NodeId(row.id("sender")?),
                body,
            }),
            None => None,
        };
        Ok((row.value::<String>("mark")?, message))
    })?;
    let mark = MessageCursor(rows.first().map(|(mark, _)| mark.clone()));
    Ok((mark, rows.into_iter().filter_map(|(_, it)| it).collect()))
}
