//! The environment variables of this machine that a program names. Devices lack them.

use std::env;

/// Returns `word` if it names a variable, or `word*` if it ends in `_` and begins the names of some.
pub(crate) fn named_by(word: &str) -> Option<String> {
    // Shells set `_`, which in a program is something else.
    if matches!(word, "" | "_") || word.contains([' ', '=', '\0']) {
        return None;
    }
    if env::var_os(word).is_some() {
        return Some(word.to_owned());
    }
    let has_prefix = || env::vars_os().any(|(name, _)| name.to_string_lossy().starts_with(word));
    (word.ends_with('_') && !word.starts_with('_') && has_prefix()).then(|| format!("{word}*"))
}
