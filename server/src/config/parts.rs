//! The list of all settings groups, and values derived from several of them.

use std::path::PathBuf;

use crate::app::settings::{JobSettings, MonitorSettings};
use crate::auth::invites::settings::InviteSettings;
use crate::config::blobs::StorageSettings;
use crate::config::store::{DATA_DIR, DATABASE_URL, StoreSettings};
use crate::dispatch::settings::{DispatchSettings, EventSettings};
use crate::gateway::settings::WorkerSettings;
use crate::http::listener::settings::{HOST, ListenerSettings, PORT};
use crate::http::pages::settings::PageSettings;
use crate::limits::settings::LimitSettings;
use crate::net::hsts::Hsts;
use crate::notifications::settings::NotificationSettings;
use crate::packages::settings::PackageSettings;
use crate::secrets::settings::SecretSettings;
use crate::settings::{Given, Group, Reader, Setting, SettingErrors};
use crate::telemetry::logging::settings::LogSettings;
use crate::tls::settings::{HTTPS_PORT, TlsSettings};

/// Generates [`Config`] and the table of all settings from one list of groups.
macro_rules! parts {
    ($($part:ident: $Settings:ty,)+) => {
        /// The complete, validated configuration.
        #[derive(Debug, Clone)]
        pub struct Config {
            $(pub $part: $Settings,)+
        }

        /// All settings by group, in display order.
        pub(super) const GROUPS: &[Group] = &[$(<$Settings>::GROUP),+];

        impl Config {
            fn read(reader: &mut Reader<'_>) -> Self {
                Self { $($part: <$Settings>::read(reader)),+ }
            }
        }
    };
}

parts! {
    edge: ListenerSettings,
    tls: TlsSettings,
    pages: PageSettings,
    store: StoreSettings,
    storage: StorageSettings,
    packages: PackageSettings,
    secrets: SecretSettings,
    invites: InviteSettings,
    jobs: JobSettings,
    dispatch: DispatchSettings,
    events: EventSettings,
    workers: WorkerSettings,
    limits: LimitSettings,
    monitor: MonitorSettings,
    notifications: NotificationSettings,
    log: LogSettings,
}

impl Config {
    /// Validates the given values and fills in the defaults.
    pub fn new(given: &Given) -> Result<Self, SettingErrors> {
        let mut reader = Reader::new(given);
        let mut config = Self::read(&mut reader);
        config.edge.check(&mut reader);
        config.tls.check(&mut reader);
        config.edge.port = https_port(&config.tls, given).unwrap_or(config.edge.port);
        // With HSTS, browsers offer no way past a certificate warning.
        if config.tls.is_self_signed && config.edge.hsts == Hsts::Auto {
            config.edge.hsts = Hsts::Off;
        }
        config.jobs.check(&mut reader);
        config.secrets.check(&mut reader);
        reader.finish(config)
    }

    /// Returns the request body limit, which fits the largest allowed code and args.
    pub(crate) fn max_body_bytes(&self) -> usize {
        let of_job = self.jobs.max_code_bytes + self.jobs.max_args_bytes;
        self.limits.max_body_bytes(of_job)
    }

    /// Returns the size limit of a worker's frame, which fits the largest allowed result.
    pub(crate) fn max_frame_bytes(&self) -> usize {
        self.limits.max_frame_bytes(self.jobs.max_result_bytes)
    }
}

pub fn settings() -> impl Iterator<Item = &'static Setting> {
    GROUPS.iter().flat_map(|group| group.settings)
}

/// Reads only `DATA_DIR`, for commands that need no other setting.
pub fn data_dir(given: &Given) -> PathBuf {
    Reader::new(given).read(&DATA_DIR)
}

/// Reads only the listening host and port.
pub fn listener(given: &Given) -> Result<(String, u16), SettingErrors> {
    let mut reader = Reader::new(given);
    let (host, port) = (reader.read(&HOST), reader.read(&PORT));
    let port = https_port(&TlsSettings::read(&mut reader), given).unwrap_or(port);
    reader.finish((host, port))
}

/// Returns the port that replaces the default of `PORT`, if HTTPS is on.
fn https_port(tls: &TlsSettings, given: &Given) -> Option<u16> {
    (tls.is_on() && !given.has(&PORT.setting)).then_some(HTTPS_PORT)
}

/// Reads only `DATABASE_URL`.
pub fn database_url(given: &Given) -> Option<String> {
    let url = Reader::new(given).read(&DATABASE_URL);
    url.map(|url| url.reveal().to_owned())
}
