//! The settings framework, with which each module declares its own settings.
//!
//! A module lists its settings once, with [`settings!`] in its `settings.rs`. Each entry generates the
//! struct field, the command line argument, and the rows of `.env.example` and
//! `docs/SETTINGS.md`:
//!
//! ```ignore
//! settings! {
//!     /// Worker settings.
//!     #[derive(Debug, Clone)]
//!     pub struct WorkerSettings: "Workers";
//!
//!     /// Interval between pings to a worker, in milliseconds.
//!     WS_HEARTBEAT_INTERVAL_MS = "25000", millis(5000, DAY_MS) => ping_interval: Duration;
//! }
//! ```
//!
//! `config` lists all groups and reads the values.

mod accepts;
mod given;
mod path;
mod reader;
mod secret;
mod setting;

pub(crate) use accepts::{
    DAY_MS, MIB, choice, flag, int, int_as, millis, optional, secret, size, text, verbatim,
};
pub use given::{Given, Mistyped};
pub(crate) use path::normal_path;
pub(crate) use reader::{Declared, Reader};
pub use reader::{SettingError, SettingErrors};
pub(crate) use secret::{MIN_SECRET_BYTES, Secret, any_secret, header_secret};
pub(crate) use setting::Group;
pub use setting::{Kind, Setting};

/// Declares a group of settings: a struct of their values, which [`Reader`] fills, and its `GROUP` for the table of all
/// settings. An entry's doc comment is also its help text.
macro_rules! settings {
    (
        $(#[$about:meta])+
        pub struct $Part:ident: $title:literal;
        $(
            $(#[doc = $help:literal])+
            $NAME:ident = $default:literal, $accepts:expr => $field:ident: $Value:ty;
        )+
    ) => {
        $(#[$about])+
        pub struct $Part {
            $($(#[doc = $help])+ pub $field: $Value,)+
        }

        $(
            pub(crate) const $NAME: $crate::settings::Declared<$Value> = $crate::settings::Declared::new(
                stringify!($NAME),
                $default,
                $accepts,
                concat!($($help),+).trim_ascii(),
            );
        )+

        impl $Part {
            /// The metadata of these settings.
            pub(crate) const GROUP: $crate::settings::Group = $crate::settings::Group {
                title: $title,
                settings: &[$($NAME.setting),+],
            };

            /// Reads the group's values, using the defaults for those not given.
            pub(crate) fn read(reader: &mut $crate::settings::Reader<'_>) -> Self {
                Self { $($field: reader.read(&$NAME)),+ }
            }
        }
    };
}
pub(crate) use settings;
