//! Resource limits for untrusted peers: clients without a key, and workers.
//!
//! Constants and rules are grouped by subject: `connections`, `requests` and their `input`, and worker connections
//! before the hello (`socket_limits`, `read_budget`) and after it (`pace`, `sockets`). The code that reads from the
//! peer enforces them. `download_queue` orders workers' large downloads.
//!
//! Protocol limits that both sides know are in `shared::limits`. Clients with a key are limited
//! here only for fairness to other keys (`streams`, `request_queues`). `docs/BOUNDS.md` describes what happens at each
//! limit.

pub(crate) mod connections;
mod download_queue;
mod failures;
pub(crate) mod input;
mod pace;
pub(crate) mod progress;
mod read_budget;
mod request_queues;
mod requests;
pub(crate) mod settings;
mod socket_limits;
pub(crate) mod sockets;
mod streams;
mod windows;

pub(crate) use crate::limits::read_budget::ReadBudget;
pub(crate) use crate::limits::request_queues::{RequestPermit, RequestQueues};
pub(crate) use download_queue::DownloadQueue;
pub(crate) use failures::Failed;
pub(crate) use pace::Pace;
pub(crate) use requests::{Exceeded, Limits};
pub(crate) use socket_limits::{Greeting, Joined, SocketLimits};
pub(crate) use streams::Streams;
pub(crate) use windows::RateLimit;
