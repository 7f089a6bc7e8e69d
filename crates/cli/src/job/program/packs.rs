//! Packs: many of a job's files in one stored file.
//!
//! A request lists at most 1,000 files, and each costs an upload, a database row, and a download on every device. A pack
//! has the length of its index as eight digits, the index as JSON (`[[NAME, BYTES, SHA-256], …]`), and the contents in
//! that order. The sandbox shows programs the files in it (`worker-wasm/sandbox/trampoline/shards/packs.js`).

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufWriter, Read, Write};
use std::path::PathBuf;

use http_api::RunRequest;
use sdk::FileDigest;
use tempfile::NamedTempFile;

use super::Program;
use crate::connection::upload::unreadable;
use crate::terminal::failure::Failure;

const PACK_PREFIX: &str = ".cluster/packs/";
/// The server's limits on the files that a request lists, and on their names.
pub(super) const MAX_LISTED_FILES: usize = 1000;
const MAX_NAME_BYTES: usize = 200;
/// Up to this many files of this size stay out of packs, so that jobs share them on the server and on devices.
const MAX_SEPARATE_FILES: usize = 400;
const MIN_SEPARATE_BYTES: u64 = 1 << 20;
/// The size at which a pack ends, unless that would make too many. Changing a file uploads its pack again.
const PACK_BYTES: u64 = 8 << 20;
/// Packs are at least half full on average, so there are at most about twice as many.
const FULL_PACKS: u64 = 250;

type Member = (String, PathBuf, FileDigest);

/// Returns whether a request can list a name of this length and these characters.
pub(super) fn is_listable(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/".contains(&byte);
    name.len() <= MAX_NAME_BYTES && name.bytes().all(is_plain)
}

/// Other names stay in the request, for the server to reject.
pub(super) fn is_packable(name: &str) -> bool {
    let is_normal = |part: &str| !matches!(part, "" | "." | "..");
    !name.starts_with(':') && !name.starts_with(PACK_PREFIX) && name.split('/').all(is_normal)
}

/// The packs that a program has written.
#[derive(Debug, Default)]
pub(super) struct Packs {
    hashes: BTreeSet<String>,
    /// The hashes of the files that the server needs only as part of a pack.
    pub(super) members: BTreeSet<String>,
}

impl Program {
    /// Moves the files that `request` cannot list into packs. A request that the server accepts stays as it is.
    pub(super) fn pack_files(&mut self, request: &mut RunRequest) -> Result<(), Failure> {
        self.remove_unused_packs(request);
        let files = request.files.iter().filter(|(name, _)| is_packable(name));
        let files = files.filter_map(|(name, hash)| {
            let (path, digest) = self.files.get(hash)?;
            Some((name.clone(), path.clone(), *digest))
        });
        for members in plan(files.collect(), request.files.len()) {
            let file = write_pack(&members)?;
            let hash = self.named_library_file(file.path())?;
            self.temporary.push(file);
            for (name, ..) in &members {
                self.packs.members.extend(request.files.remove(name));
            }
            self.packs.hashes.insert(hash.clone());
            request.files.insert(format!("{PACK_PREFIX}{hash}"), hash);
        }
        let listed = request.files.values().chain(&request.packages);
        for hash in listed.chain(&request.program) {
            self.packs.members.remove(hash);
        }
        Ok(())
    }

    /// Deletes the packs of earlier requests, of which the search for library files makes dozens.
    fn remove_unused_packs(&mut self, request: &RunRequest) {
        for hash in std::mem::take(&mut self.packs.hashes) {
            if request.files.contains_key(&format!("{PACK_PREFIX}{hash}")) {
                self.packs.hashes.insert(hash);
            } else if let Some((path, _)) = self.files.remove(&hash) {
                self.temporary.retain(|file| file.path() != path);
            }
        }
    }
}

/// Returns the members of each pack, for a request that lists `count` files.
fn plan(mut files: Vec<Member>, count: usize) -> Vec<Vec<Member>> {
    let few = files.iter().filter(|(name, ..)| !is_listable(name));
    let few = grouped(few.cloned().collect());
    let packed: usize = few.iter().map(Vec::len).sum();
    if count - packed + few.len() <= MAX_LISTED_FILES {
        return few;
    }
    files.sort_by_key(|(.., digest)| Reverse(digest.bytes));
    let mut separate = 0;
    files.retain(|(name, _, digest)| {
        let is_large = digest.bytes >= MIN_SEPARATE_BYTES && is_listable(name);
        separate += usize::from(is_large);
        !is_large || separate > MAX_SEPARATE_FILES
    });
    files.sort_by(|(one, ..), (other, ..)| one.cmp(other));
    grouped(files)
}

fn grouped(files: Vec<Member>) -> Vec<Vec<Member>> {
    let total: u64 = files.iter().map(|(.., digest)| digest.bytes).sum();
    let capacity = PACK_BYTES.max(total / FULL_PACKS);
    let (mut packs, mut bytes): (Vec<Vec<Member>>, u64) = (Vec::new(), 0);
    for file in files {
        bytes += file.2.bytes;
        match packs.last_mut() {
            Some(pack) if bytes <= capacity => pack.push(file),
            _ => {
                bytes = file.2.bytes;
                packs.push(vec![file]);
            }
        }
    }
    packs
}

fn write_pack(members: &[Member]) -> Result<NamedTempFile, Failure> {
    let unwritable = |error: io::Error| {
        Failure::message(format!(
            "Cannot copy the job's files to a temporary file: {error}"
        ))
    };
    let index = members.iter();
    let index = index.map(|(name, _, digest)| (name, digest.bytes, digest.hash.to_string()));
    let index = serde_json::to_string(&Vec::from_iter(index)).expect("names and numbers are JSON");
    let mut pack = BufWriter::new(NamedTempFile::new().map_err(unwritable)?);
    write!(pack, "{:08}{index}", index.len()).map_err(unwritable)?;
    for (_, path, digest) in members {
        let file = File::open(path).map_err(|error| unreadable(path, &error))?;
        let copied = io::copy(&mut file.take(digest.bytes + 1), &mut pack).map_err(unwritable)?;
        if copied != digest.bytes {
            let error = io::Error::other("it changed while it was read; run the command again");
            return Err(unreadable(path, &error));
        }
    }
    pack.into_inner().map_err(|it| unwritable(it.into_error()))
}

#[cfg(test)]
mod tests {
    use shared::ids::Digest32;

    use super::*;

    /// Returns the number of packs, and of the files that stay separate.
    fn planned(groups: &[(&str, usize, u64)]) -> (usize, usize) {
        let hash = Digest32::of(b"");
        let files = groups.iter().flat_map(|&(prefix, count, bytes)| {
            let digest = FileDigest { hash, bytes };
            (0..count).map(move |number| (format!("{prefix}{number}"), PathBuf::new(), digest))
        });
        let files = Vec::from_iter(files);
        let count = files.len();
        let packs = plan(files, count);
        (packs.len(), count - packs.concat().len())
    }

    #[test]
    fn files_are_packed_only_if_a_request_cannot_list_them() {
        assert_eq!(planned(&[("a", 1000, 5)]), (0, 1000));
        assert_eq!(planned(&[("a", 999, 5), ("c++/", 50, 5)]), (1, 999));
        assert_eq!(planned(&[("a", 1001, 0), ("model", 2, 50 << 20)]), (1, 2));
        assert_eq!(planned(&[("a", 20_000, 4096)]), (10, 0));
        for bytes in [(1 << 20) - 1, 5 << 20, 1 << 30] {
            let (packs, separate) = planned(&[("a", 1500, bytes)]);
            assert!(packs + separate <= MAX_LISTED_FILES, "{bytes}");
        }
    }
}
