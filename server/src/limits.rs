//! All that strangers are held to: whoever has no key, and workers that have joined.
//!
//! Constants and rules, by subject: `connections`, `requests` and what they bring (`input`), workers'
//! sockets before their hello (`seats`, `intake`) and after it (`pace`, `sockets`). Not here: carrying
//! them out, which is for whoever reads from the stranger; bounds of the protocol (`shared::limits`),
//! which both sides know; and what a client with the key may do, but for what it leaves to other keys
//! (`shares`, `turns`). `docs/BOUNDS.md` tells what happens at each bound.

pub(crate) mod connections;
mod failures;
pub(crate) mod input;
mod intake;
mod pace;
mod places;
mod requests;
mod seats;
pub(crate) mod settings;
pub(crate) mod sockets;
mod streams;
mod turns;
mod windows;

pub(crate) use failures::Failed;
pub(crate) use intake::Intake;
pub(crate) use pace::Pace;
pub(crate) use places::{Place, Places};
pub(crate) use requests::{Exceeded, Limits};
pub(crate) use seats::{Greeting, Joined, Seats};
pub(crate) use streams::Streams;
pub(crate) use turns::{Turn, Turns};
pub(crate) use windows::RateLimit;
