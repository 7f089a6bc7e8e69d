//! Receiving side of the RPC between nodes: polls for messages and answers from local state.

use std::time::Duration;

use serde_json::value::RawValue;
use store::nodes::{MessageCursor, NodeId};

use crate::api::{checkpoints, contents, jobs, metrics, result_files, workers};
use crate::app::App;
use crate::cluster::rpc::{Message, RpcRequest, written};
use crate::http::problem::ApiError;

/// Polling interval for messages if no notification arrives.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Time within which the node that a worker moved to has asked for its attempts.
const HANDOVER: Duration = Duration::from_secs(1);

/// Handles incoming messages until dropped.
pub(crate) async fn handle_messages(app: App) {
    let doorbell = app.store.doorbell();
    let mut answering = tokio::task::JoinSet::new();
    let mut mark = MessageCursor::default();
    loop {
        if let Ok((next, messages)) = app.store.messages(mark.clone()).await {
            mark = next;
            for envelope in messages {
                // Skip unreadable messages, which a newer version may have written.
                if let Ok(message) = serde_json::from_slice(&envelope.body) {
                    answering.spawn(read(app.clone(), envelope.from, message));
                }
            }
        }
        while answering.try_join_next().is_some() {}
        let _ = tokio::time::timeout(POLL_INTERVAL, doorbell.notified()).await;
    }
}

async fn read(app: App, from: NodeId, message: Message) {
    match message {
        Message::RpcRequest(number, question) => {
            let answer = match serde_json::from_str(question.get()) {
                Ok(question) => answer(&app, question).await.ok(),
                Err(_) => None,
            };
            app.node_client.respond(from, number, answer).await;
        }
        Message::Answer(number, answer) => app.node_client.deliver(number, answer),
        Message::ReputationUpdate(learnt) => app.dispatch.learn(learnt.into()).await,
        Message::Failed(failed) => app.limits.count_failed(&failed),
        Message::Progress(jobs) => app.dispatch.note_progress(from, jobs).await,
        Message::Stored => app.node_client.note_stored(),
        // The first call closes a dead connection that went unnoticed, and the second ends the session.
        Message::Arrived(session) => {
            for _ in 0..2 {
                tokio::time::sleep(HANDOVER).await;
                app.dispatch.let_go(session, HANDOVER).await;
            }
        }
    }
}

async fn answer(app: &App, question: RpcRequest) -> Result<Box<RawValue>, ApiError> {
    Ok(match question {
        RpcRequest::Workers => written(&workers::here(app).await?),
        RpcRequest::Cluster(limit) => {
            let look = app.dispatch.look().await?;
            let mut cluster = metrics::beginning(&look.cluster, limit);
            cluster.runtime.jobs.clear();
            written(&cluster)
        }
        RpcRequest::Shards(job) => written(&jobs::shards::here(app, job).await?),
        RpcRequest::Session(worker) => written(&workers::locate_worker(app, &worker).await?),
        RpcRequest::IsTaken(worker) => written(&app.gateway.presence.is_taken(&worker).await),
        RpcRequest::MayUpload(session, job) => {
            written(&result_files::may_upload(app, session, job).await?)
        }
        RpcRequest::Checkpoint(request) => written(&checkpoints::grant_here(app, request).await?),
        RpcRequest::Unfollowed => {
            written(&app.dispatch.unfollowed(app.jobs.calls_abandoned).await?)
        }
        RpcRequest::Content(session, hash) => written(&contents::here(app, session, hash).await?),
    })
}
