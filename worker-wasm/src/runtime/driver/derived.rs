//! The bytecode and the snapshots that executors derive from a job's wheels in their [turns](crate::runtime::turns).

use js_sys::Array;
use shared::job::read_file_list;
use shared::time::Millis;
use wasm_bindgen::JsValue;
use web_sys::Blob;

use super::Runtime;
use crate::runtime::contents::{find_snapshot, store_derived, store_snapshot};
use crate::runtime::pool::ExecutorId;
use crate::runtime::report::Derived;
use crate::runtime::turns::{SnapshotKey, is_servers_wheel, max_snapshot_bytes, upload_hash};

impl Runtime {
    /// Handles a report. `None` if it is out of place, above all once job code may have run in the executor.
    pub(super) fn on_derived(&mut self, id: ExecutorId, report: &Derived) -> Option<()> {
        // This report only takes a right away, so it counts in every state.
        if let Derived::Upload(name) = report {
            self.turns.note_upload(id, upload_hash(name)?);
            return Some(());
        }
        // An executor that runs out finishes its load, unless it would have to wait.
        if self.pool.is_running_out(id) && !matches!(report, Derived::Turn(_)) {
            self.sandbox.take_last_buffer(id);
            return Some(());
        }
        let list = self.pool.first_load(id)?.files.as_deref()?;
        match report {
            Derived::Turn(recipe) => self.turns.ask(id, list, recipe)?,
            Derived::Upload(_) => {}
            Derived::Cache(name) => {
                let buffer = self.sandbox.take_buffers(id, 1)?.pop()?;
                let (_, file) = read_file_list(list).find(|(listed, _)| listed == name)?;
                if is_servers_wheel(name) && self.turns.is_compiling(id) {
                    let stored = store_derived(file.hash, buffer, self.needs_buffers());
                    self.sandbox.keep_derived(file.hash, stored);
                }
            }
            Derived::Compiled => self.turns.note_compiled(id),
            Derived::SnapshotPart => {
                let buffer = self.sandbox.take_buffers(id, 1)?.pop()?;
                // The browser can move a blob to disk.
                let part = Blob::new_with_buffer_source_sequence(&Array::of1(&buffer));
                self.turns
                    .add_part(id, buffer.byte_length().into(), part.ok());
            }
            Derived::SnapshotEnd { is_whole } => {
                if let Some((key, parts)) = self.turns.take_snapshot(id).filter(|_| *is_whole) {
                    store_snapshot(&key, &parts);
                }
                self.turns.end(id);
            }
            Derived::TurnEnd => self.turns.end(id),
        }
        Some(())
    }

    /// Looks up the snapshot for each executor whose turn has come.
    pub(super) fn begin_turns(&mut self, now: Millis) {
        for id in self.turns.retain(|id| self.pool.first_load(id).is_some()) {
            self.pool.stop_waiting(id);
        }
        while let Some((id, whole)) = self.turns.begin_next() {
            self.pool.restart_load(now, id);
            find_snapshot(id, whole, self.needs_buffers(), &self.emit);
        }
    }

    pub(super) fn announce_turn(&mut self, id: ExecutorId, found: Option<(SnapshotKey, JsValue)>) {
        let snapshot = found.map_or(JsValue::NULL, |(key, snapshot)| {
            self.turns.note_snapshot(id, &key);
            snapshot
        });
        let Some(list) = self.pool.first_load(id).and_then(|it| it.files.as_deref()) else {
            return self.pool.stop_waiting(id);
        };
        // Each executor would get a copy of a buffer, which takes more memory than the snapshot saves.
        let room = match self.needs_buffers() {
            true => 0,
            false => max_snapshot_bytes(self.pool.spare_memory_mb(|it| self.turns.is_waiting(it))),
        };
        self.turns.allow(id, room);
        self.sandbox.post_turn(id, list, snapshot, room);
    }

    /// WebKit lets no executor read a blob.
    pub(super) fn needs_buffers(&self) -> bool {
        self.join_request.as_ref().is_some_and(|it| it.is_webkit)
    }
}
