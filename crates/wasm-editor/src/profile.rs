//! The stored counts of a training run with the scientific libraries, which `cargo xtask profile` makes.
//!
//! Counts belong to a function's `key`, and not to its index. So they still fit the functions that another build of a
//! library has left as they were, and those of the interpreter after a change in the fast loop.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};

use anyhow::Result;
use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use serde::{Deserialize, Serialize};

use crate::module::{Counts, Module, Step};
use crate::{FREQUENT_RUNS, hints, wheel};

/// The profile's file, relative to the repository.
pub const PATH: &str = "worker-wasm/languages/python/training/libraries.profile";

/// A library whose branches and calls have run less often together stays as it is.
const MIN_LIBRARY_RUNS: u64 = 100_000;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Profile {
    /// The SHA-256, in hexadecimal, of each published wheel that the profile is meant for.
    pub wheels: BTreeSet<String>,
    pub interpreter: ModuleProfile,
    /// By the library's path in its wheel.
    pub libraries: BTreeMap<String, ModuleProfile>,
}

/// The branches and calls of each frequent function, by its key. A frequent callee may have none.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ModuleProfile(BTreeMap<u32, Vec<Site>>);

/// `Counts`, of which only the magnitudes are kept so that they compress well.
#[derive(Debug, Serialize, Deserialize)]
struct Site {
    /// The number of bits of `hits`, and of the other runs.
    hits: u8,
    others: u8,
    /// The key of the function in the slot `target`, or zero.
    target: u32,
}

impl Profile {
    pub fn decode(bytes: &[u8]) -> Result<Self> {
        let mut plain = Vec::new();
        DeflateDecoder::new(bytes).read_to_end(&mut plain)?;
        Ok(postcard::from_bytes(&plain)?)
    }

    pub fn encode(&self) -> Result<Vec<u8>> {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::best());
        encoder.write_all(&postcard::to_vec(self)?)?;
        Ok(encoder.finish()?)
    }

    /// Returns a wheel whose libraries are optimised. They keep their imports and exports, so they fit any interpreter
    /// that the original fits.
    pub fn edit_wheel(&self, original: &[u8]) -> Result<Vec<u8>> {
        let is_profiled = |path: &str| self.libraries.contains_key(path);
        let edit = |path: &str, library: &[u8]| self.libraries[path].edit_library(library);
        wheel::with_edited_files(original, is_profiled, edit)
    }
}

impl ModuleProfile {
    /// Takes the counts of `module`. Returns `None` if it has hardly run.
    pub fn of(module: &Module<'_>) -> Option<Self> {
        let key_of = |index: u32| module.functions[index as usize].key;
        let in_table = |step: &Step<'_>| {
            let is_frequent = step.is_indirect_call() && step.counts.runs >= FREQUENT_RUNS;
            let function = module.slots.get(&step.counts.target);
            function.copied().filter(|_| is_frequent)
        };
        let (mut functions, mut total) = (BTreeMap::new(), 0);
        for function in &module.functions {
            let sites = || function.code.iter().filter(|it| it.is_site());
            if sites().all(|it| it.counts.runs < hints::MIN_RUNS) {
                continue;
            }
            total += sites().map(|it| u64::from(it.counts.runs)).sum::<u64>();
            let stored = |it| Site::of(it, in_table(it).map_or(0, key_of));
            functions.insert(function.key, sites().map(stored).collect());
            let frequent = sites().filter(|it| it.counts.runs >= FREQUENT_RUNS);
            for callee in frequent.filter_map(|it| it.callee().or_else(|| in_table(it))) {
                functions.entry(key_of(callee)).or_default();
            }
        }
        (total >= MIN_LIBRARY_RUNS).then_some(Self(functions))
    }

    /// Adds these counts to those that `module` has.
    pub fn add_to(&self, module: &mut Module<'_>) {
        let keyed = |(slot, index): (&u32, &u32)| (module.functions[*index as usize].key, *slot);
        let slots = BTreeMap::from_iter(module.slots.iter().map(keyed));
        for function in &mut module.functions {
            let Some(sites) = self.0.get(&function.key) else {
                continue;
            };
            let steps = function.code.iter_mut().filter(|it| it.is_site());
            for (step, site) in steps.zip(sites) {
                let mut counts = site.counts();
                if step.is_indirect_call() {
                    match slots.get(&site.target).filter(|_| site.target != 0) {
                        Some(slot) => counts.target = *slot,
                        None => counts.hits = 0,
                    }
                }
                step.counts = step.counts.merged(counts);
            }
        }
    }

    pub(crate) fn edit_library(&self, original: &[u8]) -> Result<Vec<u8>> {
        let mut module = Module::parse_where(original, |key| self.0.contains_key(&key))?;
        self.add_to(&mut module);
        crate::optimise(&mut module);
        module.encode_and_validate()
    }
}

impl Site {
    fn of(step: &Step<'_>, target: u32) -> Self {
        let Counts { runs, hits, .. } = step.counts;
        let bits = |count: u32| count.bit_width() as u8;
        Self {
            hits: bits(hits),
            others: bits(runs.saturating_sub(hits)),
            target,
        }
    }

    /// Returns the middle of each magnitude's range.
    fn counts(&self) -> Counts {
        let count = |bits: u8| ((3_u64 << bits) >> 2) as u32;
        Counts {
            runs: count(self.hits).saturating_add(count(self.others)),
            hits: count(self.hits),
            target: 0,
        }
    }
}
