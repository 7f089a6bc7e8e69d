//! The dataset items of an assignment. They are read when it is signed and sent inline or, if large, remembered until
//! the worker fetches them.
//!
//! The worker fetches by the hash in its assignment. Other sessions cannot, or they could confirm a guess of the items.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use shared::ids::{Digest32, ShardIndex, WorkerSessionId};

use super::items::Items;

/// The limit on slices waiting to be fetched. It is reached only if workers hold this many assignment batches of large
/// items. The shards of a slice that is evicted too early are assigned again.
const MAX_SLICES: usize = 16_384;

/// Items of one assignment, in the order of its shards.
#[derive(Debug, Clone)]
pub struct Slice {
    pub items: Arc<Items>,
    pub shards: Vec<ShardIndex>,
}

impl Slice {
    pub const fn new(items: Arc<Items>, shards: Vec<ShardIndex>) -> Self {
        Self { items, shards }
    }

    /// Returns the items as one JSON text per line, without a final line break.
    pub fn read(&self) -> io::Result<String> {
        let mut text = Vec::new();
        for run in self.shards.chunk_by(|a, b| a.0 + 1 == b.0) {
            let (Some(first), Some(last)) = (run.first(), run.last()) else {
                continue;
            };
            if !text.is_empty() {
                text.push(b'\n');
            }
            self.items.read_into(first.0..last.0 + 1, &mut text)?;
        }
        String::from_utf8(text).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }
}

/// Slices by their session and the hash of their text. Above `MAX_SLICES` the oldest is evicted.
#[derive(Debug, Default)]
pub struct Slices(Mutex<Kept>);

#[derive(Debug, Default)]
struct Kept {
    by_hash: HashMap<(WorkerSessionId, Digest32), Slice>,
    order: VecDeque<(WorkerSessionId, Digest32)>,
}

impl Slices {
    pub fn keep(&self, session: WorkerSessionId, hash: Digest32, slice: Slice) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if kept.by_hash.insert((session, hash), slice).is_none() {
            kept.order.push_back((session, hash));
        }
        if kept.order.len() > MAX_SLICES
            && let Some(oldest) = kept.order.pop_front()
        {
            kept.by_hash.remove(&oldest);
        }
    }

    pub fn get(&self, session: WorkerSessionId, hash: Digest32) -> Option<Slice> {
        let kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kept.by_hash.get(&(session, hash)).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::super::items::ItemsWriter;
    use super::*;

    #[test]
    fn slice_returns_items_in_assignment_order() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = ItemsWriter::create(directory.path()).unwrap();
        for item in 0..5 {
            writer.push(item.to_string().as_bytes()).unwrap();
        }
        writer.finish().unwrap();
        let items = Arc::new(
            Items::open(
                shared::ids::DatasetId::from_bytes([1; 16]),
                directory.path(),
            )
            .unwrap(),
        );
        let shards = [3, 0, 1, 2, 4].map(ShardIndex).to_vec();
        let slice = Slice::new(items, shards);
        assert_eq!(slice.read().unwrap(), "3\n0\n1\n2\n4");
    }
}
