//! Interaction with the terminal: output, failures and their exit codes, progress, and signals.

pub(crate) mod exit_code;
pub(crate) mod failure;
pub(crate) mod interrupt;
pub(crate) mod key_column;
pub(crate) mod output;
pub(crate) mod progress;
