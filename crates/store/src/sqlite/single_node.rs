//! The node interface for SQLite, which never has other nodes.

use std::future::ready;
use std::sync::Arc;

use shared::ids::JobId;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::handle::SqliteStore;
use crate::error::StoreFuture;
use crate::jobs::UnfinishedJob;
use crate::nodes::{
    ChangeFeed, CommonSetting, Mark, MessageCursor, Node, NodeFigures, NodeId, NodeMessage,
    NodeStore,
};

impl NodeStore for SqliteStore {
    fn may_be_shared(&self) -> bool {
        false
    }

    fn beat(&self, _: NodeFigures) -> StoreFuture<()> {
        Box::pin(ready(Ok(())))
    }

    fn nodes(&self) -> StoreFuture<Vec<Node>> {
        Box::pin(ready(Ok(Vec::new())))
    }

    fn change_feed(&self, _: Mark) -> StoreFuture<ChangeFeed> {
        Box::pin(ready(Ok(ChangeFeed::default())))
    }

    fn unfinished_job(&self, _: JobId) -> StoreFuture<Option<UnfinishedJob>> {
        Box::pin(ready(Ok(None)))
    }

    fn agree(&self, _: Vec<CommonSetting>) -> StoreFuture<Option<String>> {
        Box::pin(ready(Ok(None)))
    }

    fn send_message(&self, _: Option<NodeId>, _: Vec<u8>) -> StoreFuture<()> {
        Box::pin(ready(Ok(())))
    }

    fn messages(&self, since: MessageCursor) -> StoreFuture<(MessageCursor, Vec<NodeMessage>)> {
        Box::pin(ready(Ok((since, Vec::new()))))
    }

    fn doorbell(&self) -> Arc<Notify> {
        Arc::default()
    }

    fn lost(&self) -> CancellationToken {
        CancellationToken::new()
    }
}
