//! The connection to a server: its address and key, retries during outages, and uploads.

pub(crate) mod account;
pub(crate) mod connection_file;
pub(crate) mod groups;
pub(crate) mod job_names;
pub(crate) mod outage;
mod plain_http;
pub(crate) mod search;
pub(crate) mod secret_search;
pub(crate) mod settings;
pub(crate) mod upload;
