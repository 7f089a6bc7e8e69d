//! Receiving side of the RPC between nodes: polls for messages and answers from local state.

use std::time::Duration;

use serde_json::value::RawValue;
use store::nodes::{MessageCursor, NodeId};

use crate::api::{checkpoints, contents, jobs, metrics, result_files, timelines, workers};
use crate::app::App;
use crate::cluster::rpc::{Message, RpcRequest, to_json};
use crate::dispatch::Due;
use crate::http::problem::ApiError;

/// Polling interval for messages if no notification arrives.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Time within which the node that a worker moved to has asked for its attempts.
const HANDOVER: Duration = Duration::from_secs(1);

/// Handles incoming messages until dropped.
pub(crate) async fn handle_messages(app: App) {
    let doorbell = app.store.doorbell();
    let mut handlers = tokio::task::JoinSet::new();
    let mut mark = MessageCursor::default();
    loop {
        if let Ok((next, messages)) = app.store.messages(mark.clone()).await {
            mark = next;
            for envelope in messages {
                // Skip unreadable messages, which a newer version may have written.
                if let Ok(message) = serde_json::from_slice(&envelope.body) {
                    handlers.spawn(handle_message(app.clone(), envelope.from, message));
                }
            }
        }
        while handlers.try_join_next().is_some() {}
        let _ = tokio::time::timeout(POLL_INTERVAL, doorbell.notified()).await;
    }
}

async fn handle_message(app: App, from: NodeId, message: Message) {
    match message {
        Message::RpcRequest(number, request) => {
            let response = match serde_json::from_str(request.get()) {
                Ok(request) => handle_request(&app, request).await.ok(),
                Err(_) => None,
            };
            app.node_client.respond(from, number, response).await;
        }
        Message::Response(number, response) => app.node_client.deliver(number, response),
        Message::ReputationUpdate(reputation) => app.dispatch.learn(reputation.into()).await,
        Message::Failed(failed) => app.limits.count_failed(&failed),
        Message::Progress(jobs) => app.dispatch.note_progress(from, jobs).await,
        Message::SpareSlots(job, spare) => app.dispatch.offer_slots(job, spare).await,
        Message::Stored => app.node_client.note_stored(),
        // The first call closes a dead connection that went unnoticed, and the second ends the session.
        Message::Arrived(session) => {
            for _ in 0..2 {
                tokio::time::sleep(HANDOVER).await;
                app.dispatch.release_session(session, HANDOVER).await;
            }
        }
    }
}

async fn handle_request(app: &App, request: RpcRequest) -> Result<Box<RawValue>, ApiError> {
    Ok(match request {
        RpcRequest::Workers(viewer) => to_json(&workers::here(app, &viewer).await?),
        RpcRequest::Cluster(limit, viewer) => {
            let snapshot = app.dispatch.snapshot().await?;
            let mut cluster = metrics::truncated(&snapshot.cluster, limit);
            cluster.runtime.jobs.clear();
            snapshot.redact(&mut cluster, &viewer);
            to_json(&cluster)
        }
        RpcRequest::HeldSlots => to_json(&app.dispatch.held_slots().await?),
        RpcRequest::Shards(job) => to_json(&jobs::shards::here(app, job).await?),
        RpcRequest::Session(worker) => to_json(&workers::locate_worker(app, &worker).await?),
        RpcRequest::Renamed(worker) => to_json(&workers::show_new_name(app, &worker).await?),
        RpcRequest::IsTaken(worker) => to_json(&app.gateway.presence.is_taken(&worker).await),
        RpcRequest::MayUpload(session, job) => {
            to_json(&result_files::may_upload(app, session, job).await?)
        }
        RpcRequest::Checkpoint(request) => to_json(&checkpoints::grant_here(app, request).await?),
        RpcRequest::SaveTimeline(subject) => {
            to_json(&timelines::save(app, Due::Read(subject)).await?)
        }
        RpcRequest::Unfollowed(time) => to_json(&app.dispatch.unfollowed(time).await?),
        RpcRequest::Content(session, hash) => to_json(&contents::here(app, session, hash).await?),
    })
}
