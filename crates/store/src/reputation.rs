//! The reputation of devices whose results were compared with those of others.

use scheduler::Reputation;
use shared::language::Language;

use crate::error::StoreFuture;

pub trait ReputationStore {
    /// Returns the trust evidence and strikes of all devices.
    fn reputation(&self) -> StoreFuture<Reputation>;

    /// Stores the changed entries, and deletes those whose count is zero.
    fn note_reputation(&self, changes: Reputation) -> StoreFuture<()>;
}

/// The stored names of the languages.
const LANGUAGES: [(&str, Language); 3] = [
    ("javascript", Language::Javascript),
    ("python", Language::Python),
    ("wasm", Language::Wasm),
];

pub(super) fn language_named(name: &str) -> Option<Language> {
    let found = LANGUAGES.iter().find(|(it, _)| *it == name);
    found.map(|(_, language)| *language)
}

pub(super) fn name_of(language: Language) -> Option<&'static str> {
    let found = LANGUAGES.iter().find(|(_, it)| *it == language);
    found.map(|(name, _)| *name)
}
