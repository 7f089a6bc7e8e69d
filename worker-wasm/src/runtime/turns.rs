//! Turns in which executors derive bytecode and snapshots from a job's wheels, so that a device does that once.
//!
//! An executor asks for a turn during its first load, before any code of a wheel or a job has run in it. It waits while
//! another with the same wheels has its turn, and then gets what the device has by now.
//!
//! Jobs of all keys share that data, and an uploaded wheel is untrusted code. So bytecode is kept only for the server's
//! wheels, and only until a wheel's code runs. The key of a snapshot is computed here. It covers the server's wheels, and
//! each upload from the moment when that takes part in the executor. Nothing takes an upload out again, and a job gets
//! only snapshots whose uploads it has. A wheel's code can thus neither affect nor delay a job that does not name it.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt;

use shared::ids::Digest32;
use shared::job::{RUNTIME_FILE, WHEELS, read_file_list};

use super::pool::ExecutorId;

/// Larger snapshots would displace too much of the device's cache.
const MAX_SNAPSHOT_BYTES: u64 = 256 << 20;
/// While a snapshot is taken, it may be in memory as messages, as blobs, and in the storage's buffers.
const COPIES_WHILE_TAKEN: u64 = 3;

/// Returns the largest snapshot that may be taken with this much memory to spare.
pub(crate) fn max_snapshot_bytes(spare_mb: u32) -> u64 {
    (u64::from(spare_mb) * 1_000_000 / COPIES_WHILE_TAKEN).min(MAX_SNAPSHOT_BYTES)
}

/// Returns the hash by which an uploaded wheel is named; `None` for any other file of a job.
pub(crate) fn upload_hash(name: &str) -> Option<Digest32> {
    let stem = name.strip_circumfix(WHEELS, ".whl")?;
    stem.parse().ok()
}

pub(crate) fn is_servers_wheel(name: &str) -> bool {
    name.starts_with(WHEELS) && upload_hash(name).is_none()
}

/// The start of the name of a snapshot with uploads. `pages/file-cache.js` evicts those first.
const UPLOADS_PREFIX: &str = "uploads:";

/// The name of a snapshot in the device's cache.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SnapshotKey {
    /// The hash of the runtime, the server's wheels and the recipe.
    common: Digest32,
    /// The hashes of the uploaded wheels that have taken part.
    uploads: BTreeSet<Digest32>,
}

impl SnapshotKey {
    pub(crate) fn has_uploads(&self) -> bool {
        !self.uploads.is_empty()
    }

    fn parse_with_uploads(name: &str) -> Option<Self> {
        let parts = name.strip_prefix(UPLOADS_PREFIX)?.split(' ');
        let mut hashes = parts.map(|it| it.parse().ok());
        Some(Self {
            common: hashes.next()??,
            uploads: hashes.collect::<Option<_>>()?,
        })
    }

    /// Returns the snapshots to try for a job with all of this key's uploads, given the names of those in the cache.
    ///
    /// An executor that rejects a snapshot writes one with at least the same uploads, so those with more come first.
    pub(crate) fn candidates(&self, stored: &[String]) -> Vec<Self> {
        let stored = stored.iter().filter_map(|it| Self::parse_with_uploads(it));
        let is_usable = |it: &Self| it.common == self.common && it.uploads.is_subset(&self.uploads);
        let mut keys = Vec::from_iter(stored.filter(is_usable));
        keys.sort_by_key(|it| Reverse(it.uploads.len()));
        keys.push(Self {
            common: self.common,
            uploads: BTreeSet::new(),
        });
        keys
    }
}

impl fmt::Display for SnapshotKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.has_uploads() {
            formatter.write_str(UPLOADS_PREFIX)?;
        }
        write!(formatter, "{}", self.common)?;
        (self.uploads.iter()).try_for_each(|hash| write!(formatter, " {hash}"))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Waiting,
    Holding,
    Ended,
}

/// An executor that has asked for a turn. `Part` is a part of a snapshot.
#[derive(Debug)]
struct Asker<Part> {
    id: ExecutorId,
    /// The digest of the runtime and the server's wheels.
    sources: Digest32,
    /// The hashes of the job's uploaded wheels.
    uploads: BTreeSet<Digest32>,
    /// The key of the snapshot that it would write now.
    key: SnapshotKey,
    stage: Stage,
    has_compiled: bool,
    /// The bytes that its snapshot may still take.
    room: u64,
    /// `None` once the snapshot is complete or too large.
    parts: Option<Vec<Part>>,
}

impl<Part> Asker<Part> {
    /// Whether this executor is deriving data that `other` needs.
    fn blocks(&self, other: &Self) -> bool {
        let is_needed = !self.has_compiled || self.key.uploads.is_subset(&other.uploads);
        self.stage == Stage::Holding && self.sources == other.sources && is_needed
    }
}

/// Returns the digest of the runtime and the server's wheels in a signed file list, with their names and order.
fn sources_of(file_list: &str) -> Digest32 {
    let files = read_file_list(file_list);
    let files = files.filter(|(name, _)| *name == RUNTIME_FILE || is_servers_wheel(name));
    let lines = files.map(|(name, file)| format!("{} {name}\n", file.hash));
    Digest32::of(lines.collect::<String>().as_bytes())
}

/// The executors that have asked during their first load, in that order.
#[derive(Debug)]
pub(crate) struct Turns<Part>(Vec<Asker<Part>>);

impl<Part> Turns<Part> {
    /// A snapshot that only says why it has no interpreter fits on every device.
    const RECORD_BYTES: u64 = 1 << 16;

    pub(crate) const fn new() -> Self {
        Self(Vec::new())
    }

    /// Queues an executor. `None` if it has asked before.
    pub(crate) fn ask(&mut self, id: ExecutorId, file_list: &str, recipe: &str) -> Option<()> {
        if self.find(id).is_some() {
            return None;
        }
        let sources = sources_of(file_list);
        let files = read_file_list(file_list);
        self.0.push(Asker {
            id,
            sources,
            uploads: files.filter_map(|(name, _)| upload_hash(name)).collect(),
            key: SnapshotKey {
                common: Digest32::of(format!("{sources}{recipe}").as_bytes()),
                uploads: BTreeSet::new(),
            },
            stage: Stage::Waiting,
            has_compiled: false,
            room: Self::RECORD_BYTES,
            parts: Some(Vec::new()),
        });
        Some(())
    }

    /// Forgets the executors whose first load is over. Returns those of them that would wait for ever.
    pub(crate) fn retain(&mut self, is_loading: impl Fn(ExecutorId) -> bool) -> Vec<ExecutorId> {
        let gone = self.0.extract_if(.., |it| !is_loading(it.id));
        let waiting = gone.filter(|it| it.stage == Stage::Waiting);
        waiting.map(|it| it.id).collect()
    }

    /// Begins a turn that is due. Returns its executor, and the key that covers all of its job's wheels.
    pub(crate) fn begin_next(&mut self) -> Option<(ExecutorId, SnapshotKey)> {
        let is_due = |it: &Asker<Part>| {
            it.stage == Stage::Waiting && !self.0.iter().any(|other| other.blocks(it))
        };
        let index = self.0.iter().position(is_due)?;
        let next = &mut self.0[index];
        next.stage = Stage::Holding;
        let whole = SnapshotKey {
            common: next.key.common,
            uploads: next.uploads.clone(),
        };
        Some((next.id, whole))
    }

    pub(crate) fn is_waiting(&self, id: ExecutorId) -> bool {
        self.0
            .iter()
            .any(|it| it.id == id && it.stage == Stage::Waiting)
    }

    /// Lets an executor's snapshot hold an interpreter of this size.
    pub(crate) fn allow(&mut self, id: ExecutorId, bytes: u64) {
        if let Some(asker) = self.find(id) {
            // Libraries and the header come on top of the memory that the executor compares with its limit.
            asker.room += bytes + bytes / 2;
        }
    }

    pub(crate) fn end(&mut self, id: ExecutorId) {
        if let Some(asker) = self.find(id) {
            asker.stage = Stage::Ended;
        }
    }

    /// Whether bytecode from this executor can be trusted: no code of a wheel has run in it.
    pub(crate) fn is_compiling(&self, id: ExecutorId) -> bool {
        self.0.iter().any(|it| it.id == id && !it.has_compiled)
    }

    pub(crate) fn note_compiled(&mut self, id: ExecutorId) {
        if let Some(asker) = self.find(id) {
            asker.has_compiled = true;
        }
    }

    /// Notes that an uploaded wheel takes part in this executor from now on.
    pub(crate) fn note_upload(&mut self, id: ExecutorId, hash: Digest32) {
        if let Some(asker) = self.find(id).filter(|it| it.uploads.contains(&hash)) {
            asker.key.uploads.insert(hash);
        }
    }

    /// Notes that an executor gets a snapshot. Its uploads have written that file, so even reading it counts.
    pub(crate) fn note_snapshot(&mut self, id: ExecutorId, key: &SnapshotKey) {
        for hash in &key.uploads {
            self.note_upload(id, *hash);
        }
    }

    /// Adds a part to an executor's snapshot. The snapshot is dropped if it gets too large, or `part` is missing.
    pub(crate) fn add_part(&mut self, id: ExecutorId, bytes: u64, part: Option<Part>) {
        let Some(asker) = self.find(id) else {
            return;
        };
        match (asker.room.checked_sub(bytes), part, &mut asker.parts) {
            (Some(room), Some(part), Some(parts)) => {
                asker.room = room;
                parts.push(part);
            }
            _ => asker.parts = None,
        }
    }

    /// Returns the key and the parts of an executor's snapshot, once.
    pub(crate) fn take_snapshot(&mut self, id: ExecutorId) -> Option<(SnapshotKey, Vec<Part>)> {
        let asker = self.find(id)?;
        Some((asker.key.clone(), asker.parts.take()?))
    }

    fn find(&mut self, id: ExecutorId) -> Option<&mut Asker<Part>> {
        self.0.iter_mut().find(|it| it.id == id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: ExecutorId = ExecutorId(1);
    const B: ExecutorId = ExecutorId(2);
    const C: ExecutorId = ExecutorId(3);
    const RUNTIME: (&str, &str) = (RUNTIME_FILE, "runtime");
    const NUMPY: (&str, &str) = (":wheels/numpy.whl", "numpy");

    /// The list of files with these names and contents.
    fn list(files: &[(&str, &str)]) -> String {
        let line = |(name, content): &(&str, &str)| {
            format!("{} 1 {name}", Digest32::of(content.as_bytes()))
        };
        files.iter().map(line).collect::<Vec<_>>().join("\n")
    }

    /// The key of a snapshot in which all wheels have taken part.
    fn key(files: &[(&str, &str)], recipe: &str) -> SnapshotKey {
        let mut turns = Turns::<()>::new();
        turns.ask(A, &list(files), recipe).unwrap();
        turns.begin_next().unwrap().1
    }

    fn begun(turns: &mut Turns<u8>) -> Vec<ExecutorId> {
        let next = || Some(turns.begin_next()?.0);
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn executors_with_the_same_wheels_take_turns() {
        let mut turns = Turns::new();
        turns.ask(A, &list(&[RUNTIME, NUMPY]), "one").unwrap();
        turns.ask(B, &list(&[RUNTIME, NUMPY]), "other").unwrap();
        let six = (":wheels/six.whl", "six");
        turns.ask(C, &list(&[RUNTIME, six]), "one").unwrap();
        assert_eq!(begun(&mut turns), [A, C]);
        assert!(turns.is_waiting(B));
        turns.end(A);
        assert_eq!(begun(&mut turns), [B]);
    }

    #[test]
    fn the_turn_of_a_lost_executor_passes_on() {
        let mut turns = Turns::new();
        for id in [A, B, C] {
            turns.ask(id, &list(&[RUNTIME, NUMPY]), "").unwrap();
        }
        assert_eq!(begun(&mut turns), [A]);
        assert_eq!(turns.retain(|id| id == B), [C]);
        assert_eq!(begun(&mut turns), [B]);
        assert_eq!(turns.take_snapshot(A), None);
    }

    /// The name under which a job has an uploaded wheel with this content.
    fn uploaded(content: &str) -> String {
        format!(":wheels/{}.whl", Digest32::of(content.as_bytes()))
    }

    #[test]
    fn an_uploaded_wheel_delays_only_the_executors_that_have_it() {
        let name = uploaded("own");
        let with_upload = list(&[RUNTIME, NUMPY, (&name, "own")]);
        let mut turns = Turns::new();
        turns.ask(A, &with_upload, "").unwrap();
        turns.ask(B, &with_upload, "").unwrap();
        turns.ask(C, &list(&[RUNTIME, NUMPY]), "").unwrap();
        assert_eq!(begun(&mut turns), [A]);
        turns.note_compiled(A);
        assert_eq!(begun(&mut turns), []);
        turns.note_upload(A, Digest32::of(b"own"));
        assert_eq!(begun(&mut turns), [C]);
        turns.end(C);
        assert_eq!(begun(&mut turns), []);
        turns.end(A);
        assert_eq!(begun(&mut turns), [B]);
    }

    #[test]
    fn the_key_covers_the_runtime_all_wheels_and_the_recipe_only() {
        let usual = key(&[RUNTIME, NUMPY], "a");
        assert_eq!(key(&[RUNTIME, NUMPY, ("numpy.py", "own")], "a"), usual);
        let with_upload = |content| key(&[RUNTIME, NUMPY, (&uploaded(content), content)], "a");
        assert_ne!(with_upload("own"), with_upload("other"));
        for other in [
            with_upload("own"),
            key(&[RUNTIME, NUMPY], "b"),
            key(&[(RUNTIME_FILE, "newer"), NUMPY], "a"),
            key(&[RUNTIME, (NUMPY.0, "newer")], "a"),
            key(&[RUNTIME, NUMPY, (":wheels/six.whl", "six")], "a"),
        ] {
            assert_ne!(other, usual);
        }
    }

    /// The key of a snapshot with NumPy and the uploaded wheels of these contents.
    fn key_with(contents: &[&str], recipe: &str) -> SnapshotKey {
        SnapshotKey {
            uploads: (contents.iter().map(|it| Digest32::of(it.as_bytes()))).collect(),
            ..key(&[RUNTIME, NUMPY], recipe)
        }
    }

    #[test]
    fn a_snapshots_key_covers_the_uploads_that_have_taken_part() {
        let [x, y, z] = ["x", "y", "z"].map(uploaded);
        let files = list(&[RUNTIME, NUMPY, (&x, "x"), (&y, "y"), (&z, "z")]);
        let mut turns = Turns::<u8>::new();
        for id in [A, B, C] {
            turns.ask(id, &files, "a").unwrap();
        }
        let whole = key_with(&["x", "y", "z"], "a");
        assert_eq!(turns.begin_next(), Some((A, whole)));

        turns.note_upload(B, upload_hash(&x).unwrap());
        turns.note_upload(B, Digest32::of(b"another job's"));
        assert_eq!(turns.ask(B, &files, "a"), None);
        turns.note_snapshot(C, &key_with(&["y"], "a"));
        turns.note_upload(C, upload_hash(&z).unwrap());
        for (id, uploads) in [(A, &[][..]), (B, &["x"]), (C, &["y", "z"])] {
            assert_eq!(turns.take_snapshot(id).unwrap().0, key_with(uploads, "a"));
        }
    }

    #[test]
    fn a_job_gets_only_snapshots_whose_uploads_it_has() {
        let stored = [
            key_with(&["x"], "a"),
            key_with(&["x", "y"], "a"),
            key_with(&["x", "foreign"], "a"),
            key_with(&["x"], "b"),
            key_with(&[], "a"),
        ];
        let names = stored.each_ref().map(ToString::to_string);
        assert!(names[0].starts_with("uploads:") && !names[4].starts_with("uploads:"));
        let candidates = |uploads| key_with(uploads, "a").candidates(&names);
        let expected =
            |indices: &[usize]| Vec::from_iter(indices.iter().map(|it| stored[*it].clone()));
        assert_eq!(candidates(&["x", "y", "z"]), expected(&[1, 0, 4]));
        assert_eq!(candidates(&["x", "z"]), expected(&[0, 4]));
        assert_eq!(candidates(&["y"]), expected(&[4]));
        assert_eq!(candidates(&[]), expected(&[4]));
    }

    #[test]
    fn an_executor_cannot_change_its_key_or_write_bytecode_once_wheels_run() {
        let mut turns = Turns::<u8>::new();
        assert!(!turns.is_compiling(A));
        turns.ask(A, &list(&[RUNTIME, NUMPY]), "a").unwrap();
        assert!(turns.is_compiling(A));
        turns.note_compiled(A);
        assert!(!turns.is_compiling(A));
        assert_eq!(turns.ask(A, &list(&[RUNTIME, NUMPY]), "b"), None);
        turns.add_part(A, 10, Some(7));
        let expected = (key(&[RUNTIME, NUMPY], "a"), vec![7]);
        assert_eq!(turns.take_snapshot(A), Some(expected));
        assert_eq!(turns.take_snapshot(A), None);
    }

    #[test]
    fn a_snapshot_beyond_the_spare_memory_is_dropped() {
        assert_eq!(max_snapshot_bytes(0), 0);
        assert_eq!(max_snapshot_bytes(300), 100_000_000);
        assert_eq!(max_snapshot_bytes(u32::MAX), MAX_SNAPSHOT_BYTES);
        let mut turns = Turns::new();
        for id in [A, B] {
            turns.ask(id, "", "").unwrap();
            turns.allow(id, 1 << 20);
            turns.add_part(id, 1 << 20, Some(1));
        }
        turns.add_part(B, 1 << 20, Some(2));
        turns.add_part(B, 1, Some(3));
        assert!(turns.take_snapshot(A).is_some());
        assert_eq!(turns.take_snapshot(B), None);
    }
}
