//! The reputation of devices whose results were compared with those of others.

use scheduler::Reputation;
use shared::api::Language;

use crate::error::StoreFuture;

/// What a store does for the trust in devices.
pub trait ReputationStore {
    /// All that is known.
    fn reputation(&self) -> StoreFuture<Reputation>;

    /// Remembers what has changed, and forgets what there is nothing more to say of.
    fn note_reputation(&self, changes: Reputation) -> StoreFuture<()>;
}

/// What languages are called where they are stored.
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
