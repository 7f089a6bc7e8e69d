//! Configuration, read once into a typed, validated struct. Nothing else reads the environment.
//!
//! `parts` lists the settings groups, `sources` reads the values, and `printed` generates their documentation. Each
//! module declares its own settings (see `crate::settings`). Keys are in `secrets`, because they may have to be
//! generated first.

pub(crate) mod blobs;
pub mod deploy;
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
