//! All that strangers are held to: whoever has no key, and workers that have joined.
//!
//! Constants and rules, by subject: `connections`, `requests` and what they bring (`input`), workers'
//! sockets before their hello (`socket_limits`, `intake`) and after it (`pace`, `sockets`). Not here: carrying
//! them out, which is for whoever reads from the stranger; bounds of the protocol (`shared::limits`),
//! which both sides know; and what a client with the key may do, but for what it leaves to other keys
//! (`shares`, `turns`). `docs/BOUNDS.md` tells what happens at each bound.

pub(crate) mod connections;
mod failures;
pub(crate) mod input;
mod pace;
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
pub(crate) use failures::Failed;
pub(crate) use pace::Pace;
pub(crate) use requests::{Exceeded, Limits};
pub(crate) use socket_limits::{Greeting, Joined, SocketLimits};
pub(crate) use streams::Streams;
pub(crate) use windows::RateLimit;
