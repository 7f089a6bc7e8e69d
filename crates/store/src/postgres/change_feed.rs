//! Node heartbeats, and the feed of other nodes' changes.
//!
//! Nodes poll. Each row carries the id of the transaction that last changed it, and a poll starts at the oldest
//! transaction that was still open at the previous poll. So no change is missed, but some are seen twice.

// Notifications are not used, because they are lost with a connection, and serialise writers.

use std::collections::BTreeMap;
use std::sync::Arc;

use range_set_blaze::RangeSetBlaze;
use scheduler::RemoteState;
use shared::ids::JobId;
use shared::reduce::Reducer;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use super::handle::PostgresStore;
use super::jobs::{ended_since, unfinished_job};
use super::node::{LEASE_SEC, application_name, release};
use super::reducers::Reducers;
use super::{messages, parts, usage};
use crate::error::{StoreFuture, corrupt};
use crate::jobs::UnfinishedJob;
use crate::nodes::{
    ChangeFeed, CommonSetting, Mark, MessageCursor, Node, NodeFigures, NodeId, NodeMessage,
    NodeStore,
};
use crate::postgres::common_settings;
use crate::ranges::between;
use crate::tables::{ADMIN_ACTIONS, INVITES, KEYS};

impl NodeStore for PostgresStore {
    fn may_be_shared(&self) -> bool {
        true
    }

    fn beat(&self, figures: NodeFigures) -> StoreFuture<()> {
        self.write(move |context| {
            let figures = serde_json::to_vec(&figures).map_err(corrupt)?;
            let sql = "UPDATE nodes SET figures = $2 WHERE node = $1";
            let node = context.node.0.as_slice();
            context.connection.execute(sql, &[&node, &figures])?;
            usage::compact(context.connection)?;
            retire_expired(context.connection, context.node)
        })
    }

    fn nodes(&self) -> StoreFuture<Vec<Node>> {
        let own = self.node;
        self.read(move |connection| nodes(connection, own))
    }

    fn change_feed(&self, since: Mark) -> StoreFuture<ChangeFeed> {
        let (own, reducers) = (self.node, Arc::clone(&self.reducers));
        self.read(move |connection| change_feed(connection, own, since, &reducers))
    }

    fn unfinished_job(&self, job: JobId) -> StoreFuture<Option<UnfinishedJob>> {
        let own = self.node;
        self.read(move |connection| unfinished_job(connection, own, job))
    }

    fn agree(&self, settings: Vec<CommonSetting>) -> StoreFuture<Option<String>> {
        self.write(move |context| {
            common_settings::agree(context.connection, context.node, &settings)
        })
    }

    fn send_message(&self, to: Option<NodeId>, body: Vec<u8>) -> StoreFuture<()> {
        self.write(move |context| messages::send(context.connection, (context.node, to), &body))
    }

    fn messages(&self, since: MessageCursor) -> StoreFuture<(MessageCursor, Vec<NodeMessage>)> {
        let own = self.node;
        self.read(move |connection| messages::fetch(connection, own, &since))
    }

    fn doorbell(&self) -> Arc<Notify> {
        Arc::clone(&self.doorbell)
    }

    fn lost(&self) -> CancellationToken {
        self.lost.clone()
    }
}

/// Retires the nodes whose lease has expired, and releases their shards. They can never write again.
fn retire_expired(connection: &mut PgConnection, own: NodeId) -> Result<(), PostgresError> {
    // After a database outage all leases have expired, so only a node that has been back for a whole lease may retire
    // others.
    let sql = "SELECT node FROM nodes WHERE NOT retired AND node <> $1 \
               AND seen < clock_timestamp() - make_interval(secs => $2) \
               AND EXISTS (SELECT 1 FROM nodes me WHERE me.node = $1 \
                           AND me.since < clock_timestamp() - make_interval(secs => $2))";
    let silent = connection.all(sql, &[&own.0.as_slice(), &LEASE_SEC], |row| {
        row.id("node").map(NodeId)
    })?;
    for node in silent {
        retire(connection, node)?;
    }
    Ok(())
}

/// Retires one node. The statements are separate because each must see what was committed while the previous one
/// waited.
fn retire(connection: &mut PgConnection, node: NodeId) -> Result<(), PostgresError> {
    // A node that was suspended in the middle of a transaction still holds its locks.
    let sql =
        "SELECT pg_terminate_backend(pid, 1000) FROM pg_stat_activity WHERE application_name = $1";
    connection.run("SAVEPOINT terminate")?;
    match connection.has(sql, &[&application_name(node)]) {
        // That node uses another login. Its idle timeout releases the locks, and a later heartbeat retires it.
        Err(error) if error.is_permission_denied() => connection.run("ROLLBACK TO terminate")?,
        terminated => terminated.map(drop)?,
    }
    let key = node.0.as_slice();
    let sql = "UPDATE nodes SET retired = true WHERE node = (SELECT node FROM nodes WHERE node = $1 AND NOT retired \
               AND seen < clock_timestamp() - make_interval(secs => $2) FOR UPDATE SKIP LOCKED)";
    if connection.execute(sql, &[&key, &LEASE_SEC])? == 0 {
        return Ok(());
    }
    let jobs = release(connection, node)?;
    tracing::warn!(node = %node, jobs, "a node timed out; the other nodes take over its shards");
    Ok(())
}

fn nodes(connection: &mut PgConnection, own: NodeId) -> Result<Vec<Node>, PostgresError> {
    let sql = "SELECT node, name, started_ms, figures, draining, \
               (extract(epoch FROM clock_timestamp() - seen) * 1000)::bigint AS silent_ms FROM nodes \
               WHERE NOT retired ORDER BY node <> $1, started_ms, node";
    connection.all(sql, &[&own.0.as_slice()], |row| {
        let figures: Option<&[u8]> = row.try_get("figures")?;
        let figures = figures.map(serde_json::from_slice::<NodeFigures>);
        let silent_ms: i64 = row.value("silent_ms")?;
        Ok(Node {
            id: NodeId(row.id("node")?),
            name: row.value("name")?,
            figures: figures.transpose().map_err(corrupt)?.unwrap_or_default(),
            since: row.time("started_ms")?,
            silent_ms: u64::try_from(silent_ms).unwrap_or_default(),
            is_draining: row.value("draining")?,
        })
    })
}

fn change_feed(
    connection: &mut PgConnection,
    own: NodeId,
    since: Mark,
    reducers: &Reducers,
) -> Result<ChangeFeed, PostgresError> {
    let key = own.0.as_slice();
    let sql = "SELECT pg_snapshot_xmin(pg_current_snapshot())::text AS mark";
    let mark = connection.first(sql, &[], |row| {
        let mark: String = row.value("mark")?;
        Ok(Mark(mark.parse().map_err(corrupt)?))
    })?;
    let mut all = nodes(connection, own)?;
    let others = all.split_off(1);
    let numbers = connection.all("SELECT subject, number FROM changes", &[], |row| {
        Ok((row.value::<String>("subject")?, row.count("number")?))
    })?;
    let numbers: BTreeMap<String, u64> = numbers.into_iter().collect();
    let number = |subject: &str| numbers.get(subject).copied().unwrap_or_default();
    // Some jobs are reported on every poll, changed or not: those of which this node holds shards (it may have to hand
    // them over) or waits for other nodes' shards, and checked jobs, which depend on the devices of all nodes.
    let sql = "SELECT s.job, own.node IS NOT NULL AS is_own, \
               s.changed >= $1::text::xid8 OR ($3 AND NOT isempty(own.open)) OR NOT isempty(own.wanted) \
               OR EXISTS (SELECT 1 FROM job_parts p WHERE p.job = s.job AND p.node <> $2 \
                          AND (p.changed >= $1::text::xid8 OR p.checks IS NOT NULL)) \
               OR EXISTS (SELECT 1 FROM job_ballots b WHERE b.job = s.job) \
               AS is_new FROM job_states s LEFT JOIN job_parts own ON own.job = s.job AND own.node = $2 \
               WHERE outcome IS NULL";
    let jobs = connection.all(
        sql,
        &[&since.0.to_string(), &key, &!others.is_empty()],
        |row| {
            let is_new: Option<bool> = row.value("is_new")?;
            let job = JobId::from_bytes(row.id("job")?);
            Ok((job, row.value("is_own")?, is_new.unwrap_or(false)))
        },
    )?;
    let mut changed = Vec::new();
    for (job, ..) in jobs.iter().filter(|(.., is_new)| *is_new) {
        let reducer = reducers.of(connection, *job)?;
        if let Some(mut elsewhere) = elsewhere(connection, own, *job, reducer.as_ref())? {
            elsewhere.has_servers = !others.is_empty();
            elsewhere.workers = others.iter().map(|node| node.figures.workers).sum();
            changed.push((*job, elsewhere));
        }
    }
    let unfinished: Vec<(JobId, bool)> = jobs
        .iter()
        .map(|(job, is_own, _)| (*job, *is_own))
        .collect();
    reducers.keep(&unfinished);
    Ok(ChangeFeed {
        mark: mark.unwrap_or_default(),
        is_draining: all.iter().any(|node| node.is_draining),
        others,
        unfinished,
        ended: ended_since(connection, since)?,
        changed,
        admin_actions: number(ADMIN_ACTIONS),
        keys: number(KEYS),
        invites: number(INVITES),
    })
}

/// Returns a job's progress on the other nodes, or `None` once it has ended.
fn elsewhere(
    connection: &mut PgConnection,
    own: NodeId,
    job: JobId,
    reducer: Option<&Reducer>,
) -> Result<Option<RemoteState>, PostgresError> {
    let sql = "SELECT free::text AS free, paused, seq, completed, failed_shards, reducer_state, checks \
               FROM job_states WHERE job = $1 AND outcome IS NULL";
    let found = connection.first(sql, &[&job.as_bytes().as_slice()], |row| {
        Ok((parts::done(row)?, row.set("free")?, row.value("paused")?))
    })?;
    let Some((before, free, is_paused)) = found else {
        return Ok(None);
    };
    let parts = parts::of_job(connection, job)?.into_iter();
    let (own, mut others): (Vec<_>, Vec<_>) = parts.partition(|part| part.node == Some(own));
    let held: RangeSetBlaze<u64> = others.iter().flat_map(|it| it.wanted.ranges()).collect();
    let wanted = own.first().map_or_default(|own| held & &own.open);
    others.push(before);
    let states = own.iter().chain(&others).filter_map(|it| it.state.as_ref());
    let hit = states.filter_map(|state| reducer?.hit(state)).min();
    let free = free & between(0, hit.unwrap_or(u64::MAX));
    let free = u64::try_from(free.len()).unwrap_or(u64::MAX);
    Ok(Some(RemoteState {
        wanted,
        is_paused,
        ..parts::elsewhere(&others, reducer, free)
    }))
}
