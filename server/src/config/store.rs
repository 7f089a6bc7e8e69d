//! Database location and retention settings.

use std::path::PathBuf;
use std::time::Duration;

use crate::settings::{Secret, any_secret, int_as, secret, settings, text, verbatim};

settings! {
    /// Database settings.
    #[derive(Debug, Clone)]
    pub struct StoreSettings: "Data";

    /// Directory for the database and generated secrets.
    DATA_DIR = "./data", text("a path", verbatim) => data_dir: PathBuf;
    /// PostgreSQL database to use instead of the file `cluster.db` in DATA_DIR. Files go there too, but not secrets.
    DATABASE_URL = "", secret("a URL like postgres://USER:PASSWORD@HOST/DATABASE", any_secret) => database_url: Option<Secret>;
    /// Days to keep a finished job and its result, counted only while the server runs; 0 keeps it forever.
    RESULT_RETENTION_DAYS = "0", int_as(0, 3650, |days| Some(retention(days))) => retention: Option<Duration>;
}

fn retention(days: u64) -> Option<Duration> {
    (days > 0).then(|| Duration::from_secs(days * 24 * 3600))
}
