//! Unique relative paths that stay inside their directory.

use std::collections::BTreeMap;

use crate::ids::Digest32;

const MAX_COMPONENT_BYTES: usize = 255;
const MAX_PATH_BYTES: usize = 2048;
const MAX_DEPTH: usize = 32;

/// Returns whether `name` is a relative path in normal form, also for a system that separates with `\` or has drive
/// letters. Other forms, such as `a//b`, could be another spelling of a name that is taken.
pub(super) fn is_valid(name: &str) -> bool {
    let is_normal = |part: &str| !matches!(part, "" | "." | "..");
    let has_drive = matches!(name.as_bytes(), [letter, b':', ..] if letter.is_ascii_alphabetic());
    name.len() <= MAX_PATH_BYTES
        && !has_drive
        && !name.contains('\0')
        && name.split(['/', '\\']).all(is_normal)
        && name.split('/').all(|it| it.len() <= MAX_COMPONENT_BYTES)
        && name.split('/').count() <= MAX_DEPTH
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Use {
    /// The name of a file, or of a directory that belongs to one result.
    Claimed,
    /// A directory that contains claimed names.
    Parent,
}

/// The names in use. They are kept as hashes, because a device can choose long ones.
#[derive(Debug)]
pub(super) struct Names {
    used: BTreeMap<Digest32, Use>,
    pub(super) ignores_case: bool,
}

impl Names {
    pub(super) const fn new(ignores_case: bool) -> Self {
        Self {
            used: BTreeMap::new(),
            ignores_case,
        }
    }

    /// Claims `name` with `suffix`. A name that is taken gets `number` before its extension, and an unusable one is
    /// replaced by `number`; the reason is returned with it.
    pub(super) fn claim(
        &mut self,
        number: u64,
        name: &str,
        suffix: &str,
    ) -> (String, Option<&'static str>) {
        let wanted = format!("{name}{suffix}");
        let is_usable = is_valid(name)
            && self.used.get(&self.key(&wanted)) != Some(&Use::Parent)
            && parents(name).all(|it| self.used.get(&self.key(it)) != Some(&Use::Claimed));
        let (stem, extension) = split_extension(name);
        let free = self.first_free(stem.to_owned(), number, &format!("{extension}{suffix}"));
        let (free, problem) = if is_usable && is_valid(&free) {
            let problem = (free != wanted).then_some("is already taken");
            (free, problem)
        } else {
            let free = self.first_free(number.to_string(), number, suffix);
            (free, Some("cannot be used as a file name"))
        };
        for parent in parents(&free) {
            self.used.insert(self.key(parent), Use::Parent);
        }
        self.used.insert(self.key(&free), Use::Claimed);
        (free, problem)
    }

    fn first_free(&self, mut stem: String, number: u64, ending: &str) -> String {
        loop {
            let name = format!("{stem}{ending}");
            if !self.used.contains_key(&self.key(&name)) {
                return name;
            }
            stem = format!("{stem}-{number}");
        }
    }

    fn key(&self, name: &str) -> Digest32 {
        match self.ignores_case {
            true => Digest32::of(name.to_lowercase().replace('\\', "/").as_bytes()),
            false => Digest32::of(name.as_bytes()),
        }
    }
}

fn parents(name: &str) -> impl Iterator<Item = &str> {
    name.match_indices('/').map(|(at, _)| &name[..at])
}

/// Splits before the last dot of the file name, unless the name starts with that dot.
pub(super) fn split_extension(name: &str) -> (&str, &str) {
    let start = name.rfind('/').map_or(0, |at| at + 1);
    let dot = name.rfind('.').filter(|dot| *dot > start);
    name.split_at(dot.unwrap_or(name.len()))
}
