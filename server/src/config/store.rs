//! Where data is kept, and for how long.

use std::path::PathBuf;
use std::time::Duration;

use crate::settings::{Secret, any_secret, int_as, secret, settings, text, verbatim};

settings! {
    /// What is kept.
    #[derive(Debug, Clone)]
    pub struct StoreSettings: "Data";

    /// Folder of the database and of secrets that were made here.
    DATA_DIR = "./data", text("a path", verbatim) => data_dir: PathBuf;
    /// PostgreSQL database to use instead of the file `cluster.db` in DATA_DIR, which goes on to hold files and secrets.
    DATABASE_URL = "", secret("an address like postgres://USER:PASSWORD@HOST/DATABASE", any_secret) => database_url: Option<Secret>;
    /// Days for which a job that has ended is kept with its result; only those count in
    /// which the server runs. 0 keeps it for ever.
    RESULT_RETENTION_DAYS = "0", int_as(0, 3650, |days| Some(retention(days))) => retention: Option<Duration>;
}

fn retention(days: u64) -> Option<Duration> {
    (days > 0).then(|| Duration::from_secs(days * 24 * 3600))
}
