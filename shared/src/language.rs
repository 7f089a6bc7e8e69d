//! The languages that a program can be written in.

use serde::{Deserialize, Serialize};

/// The language of a program.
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
    /// All languages.
    pub const ALL: [Self; 3] = [Self::Javascript, Self::Python, Self::Wasm];

    /// Returns the name for messages.
    pub const fn title(self) -> &'static str {
        match self {
            Self::Javascript => "JavaScript",
            Self::Python => "Python",
            Self::Wasm => "WASI",
        }
    }

    /// Returns whether an executor must load a runtime bundle first.
    pub fn needs_runtime(self) -> bool {
        self != Self::Javascript
    }

    /// Returns whether the runtime is an interpreter, which takes far more memory and start time than other executors.
    pub fn needs_interpreter(self) -> bool {
        self == Self::Python
    }
}
