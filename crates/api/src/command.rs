//! The fields of `POST /api/jobs/run` that run a WASI program as a command.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The source of a command's standard input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Stdin {
    /// The item's file, or else its text.
    Item,
}

/// The command line of a WASI program. Without `argv` and `stdin`, the program reads JSON from standard input.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct CommandFields {
    /// Arguments of a WASI command, without the program's name. Placeholders such as `{in}` and `{out}` are filled in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub argv: Option<Vec<String>>,
    /// The name that a WASI program gets as its first argument; defaults to `job.wasm`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub argv0: Option<String>,
    /// Standard input of a WASI command; empty by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stdin: Option<Stdin>,
    /// Environment variables of a WASI program.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// Exit codes that count as success; defaults to 0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ok_exit: Vec<u8>,
    /// Glob patterns for the files that make up the result.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub collect: Vec<String>,
}
