//! Configuration: read once into a typed, checked struct; nothing else touches the environment.
//!
//! Lives here: the list of all parts with settings (`parts`), where texts come from (`sources`), and what is
//! printed of the settings (`printed`). Not here: the settings, which each part declares itself
//! (`crate::settings` tells how), and keys (`secrets`), which may have to be made first.

pub(crate) mod blobs;
mod parts;
mod printed;
mod sources;
pub(crate) mod store;

pub use crate::settings::{Given, Kind, Mistyped, Setting, SettingError, SettingErrors};
pub use parts::{Config, data_dir, database_url, listener, settings};
pub use printed::env_example;
pub use sources::{Command, SourceError, command, parse_args};

#[cfg(test)]
mod tests;
