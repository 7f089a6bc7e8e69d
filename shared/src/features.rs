//! Optional device features that a job can require.

use serde::{Deserialize, Serialize};

use crate::language::Language;

/// A WebAssembly feature that some browsers lack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Feature {
    /// 128-bit SIMD.
    Simd,
    /// Relaxed SIMD.
    RelaxedSimd,
    /// Exception handling with `exnref`.
    Exceptions,
    /// Tail calls.
    TailCalls,
    /// Garbage collection.
    Gc,
    /// 64-bit memories.
    Memory64,
    /// Several memories in one module.
    MultiMemory,
}

impl Feature {
    /// All features. Their order is stored as bit positions, so add new ones at the end.
    pub const ALL: [Self; 7] = [
        Self::Simd,
        Self::RelaxedSimd,
        Self::Exceptions,
        Self::TailCalls,
        Self::Gc,
        Self::Memory64,
        Self::MultiMemory,
    ];
}

crate::variant_names!(
    Feature,
    "simd, relaxed-simd, exceptions, tail-calls, gc, memory64, multi-memory",
    Simd = "simd",
    RelaxedSimd = "relaxed-simd",
    Exceptions = "exceptions",
    TailCalls = "tail-calls",
    Gc = "gc",
    Memory64 = "memory64",
    MultiMemory = "multi-memory"
);

/// A bit set of the properties that a job can require of a device: WebAssembly features, a GPU, and being a different
/// machine from the server. A device's set also has a bit for each language that it cannot run, and the facts behind its
/// [handicaps](crate::handicap).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FeatureSet(pub u16);

impl FeatureSet {
    pub const NONE: Self = Self(0);
    pub const GPU: Self = Self(1);
    /// The device is not the server's own machine. The server sets this bit, whatever a worker reports.
    const OTHER_MACHINE: Self = Self(1 << 15);
    /// The device's browser only interprets.
    pub const NO_JIT: Self = Self(1 << 12);
    /// The device lends a guessed amount of memory, although its browser would report the real one over HTTPS.
    pub const MEMORY_HIDDEN: Self = Self(1 << 11);

    pub fn new(has_gpu: bool, features: impl IntoIterator<Item = Feature>) -> Self {
        let bits = features.into_iter().map(|it| 2 << it as u16);
        Self(bits.fold(has_gpu.into(), |all, bit| all | bit))
    }

    pub const fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Adds or removes the bits of `other`.
    #[must_use]
    pub const fn with(self, other: Self, is_present: bool) -> Self {
        match is_present {
            true => Self(self.0 | other.0),
            false => Self(self.0 & !other.0),
        }
    }

    pub const fn has_gpu(self) -> bool {
        self.contains(Self::GPU)
    }

    #[must_use]
    pub const fn with_gpu(self, has_gpu: bool) -> Self {
        self.with(Self::GPU, has_gpu)
    }

    pub const fn is_other_machine(self) -> bool {
        self.contains(Self::OTHER_MACHINE)
    }

    #[must_use]
    pub const fn with_other_machine(self, is_other_machine: bool) -> Self {
        self.with(Self::OTHER_MACHINE, is_other_machine)
    }

    /// Marks a language whose runtime does not start on the device.
    #[must_use]
    pub const fn without_language(self, language: Language) -> Self {
        Self(self.0 | Self::lack_of(language))
    }

    /// Whether the device can run the language, as far as it knows.
    pub const fn runs(self, language: Language) -> bool {
        self.0 & Self::lack_of(language) == 0
    }

    /// Returns the languages that the device [runs](Self::runs).
    pub fn languages(self) -> impl Iterator<Item = Language> {
        Language::ALL.into_iter().filter(move |it| self.runs(*it))
    }

    /// These bits are negative, so that a device that has not tried a language is offered it.
    const fn lack_of(language: Language) -> u16 {
        match language {
            Language::Javascript => 0,
            Language::Python => 1 << 14,
            Language::Wasm => 1 << 13,
        }
    }

    /// Returns the WebAssembly features in the set.
    pub fn wasm(self) -> impl Iterator<Item = Feature> {
        let all = Feature::ALL.into_iter();
        all.filter(move |it| self.contains(Self::new(false, [*it])))
    }
}
