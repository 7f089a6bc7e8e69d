//! The languages that a program can be written in.

use serde::{Deserialize, Serialize};

/// What a program is written in.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Language {
    /// The body of an async function, or a module with a default export.
    #[default]
    Javascript,
    /// A module with a function, or a script.
    Python,
    /// A compiled command for WASI preview 1.
    Wasm,
}

impl Language {
    /// Whether an executor has to load something before it can run it.
    pub fn needs_runtime(self) -> bool {
        self != Self::Javascript
    }

    /// Whether what it loads takes more memory than a hundred other executors.
    pub fn needs_interpreter(self) -> bool {
        self == Self::Python
    }
}
