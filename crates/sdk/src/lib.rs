//! A cluster server as native programs call it.
//!
//! Lives here: where a server is ([`Host`]), the way there with its proxies and authorities ([`Proxy`], [`tls`]), asking
//! it anything ([`Http`]), its routes as calls ([`Client`]), and waiting for it or for a job ([`PollOptions`]). Not here:
//! what is printed, and what came instead of a server's answer in words (`cluster doctor`).
//!
//! A call gives its answer as the type that the caller asks for: one of `shared::api`, or a
//! [`serde_json::Value`] for who shows what came, talks to servers that lack additions, or must notice a
//! renamed member.

#![warn(missing_docs)]

mod calls;
mod changes;
mod datasets;
mod endpoint;
mod error;
mod files;
mod forwarding;
mod host;
mod http;
mod poll;
mod proxy;
mod query;
mod reply;
mod results;
mod trust;

pub use crate::poll::{Pauses, PollOptions};
pub use crate::reply::Reply;
pub use calls::{Client, JobAction, Submission, WorkerAction};
pub use datasets::ReadOptions;
pub use endpoint::HttpOptions;
pub use error::{CallError, Unreachable};
pub use files::{FileDigest, PIECE_BYTES};
pub use host::{Host, HostError};
pub use http::Http;
pub use proxy::{Proxy, Tunnel};
pub use results::Line;
pub use trust::{tls, tls_with_anybody};
