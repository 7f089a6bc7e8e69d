//! The Rust client for a Cluster server.
//!
//! [`Client`] has a method for each route, on top of [`Http`], which handles redirects, proxies ([`Proxy`]) and TLS
//! ([`tls`]). [`Host`] is a server address, and [`PollOptions`] controls waiting. Nothing here prints.
//!
//! Calls return the types of `http_api`, or [`views`] of them.

mod calls;
mod changes;
mod datasets;
mod download;
mod endpoint;
mod error;
mod fetch;
mod files;
mod forwarding;
mod host;
mod http;
mod logs;
mod pinned;
mod poll;
mod proxy;
mod public_url;
mod query;
mod rejected_certificate;
mod reply;
mod results;
mod resumable;
pub mod supervision;
mod trust;
pub mod views;
mod webhook;

pub use crate::poll::{Pauses, PollOptions};
pub use crate::reply::Reply;
pub use calls::{Client, JobAction, Submission, WorkerAction};
pub use datasets::ReadOptions;
pub use download::DownloadError;
pub use endpoint::HttpOptions;
pub use error::{CallError, Unreachable, tls_error};
pub use fetch::{Fetch, FetchError};
pub use files::{FileDigest, PIECE_BYTES};
pub use host::{Host, HostError};
pub use http::Http;
pub use proxy::{Proxy, Tunnel};
pub use public_url::{InvalidPublicUrl, PublicUrl};
pub use query::quoted;
pub use rejected_certificate::RejectedCertificate;
pub use results::Line;
pub use trust::{PINNED_NAME, agent_tls, crypto_provider, roots, tls, tls_name, tls_unverified};
pub use webhook::{Webhook, WebhookError};
