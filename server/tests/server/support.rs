//! Test support: a server on a free port, an HTTP client and a scripted worker.

mod fake_clock;
mod http;
mod process;
pub(crate) mod raw;
pub(crate) mod server;
mod worker;

pub(crate) use fake_clock::FakeClock;
pub(crate) use http::{Client, Response};
pub(crate) use process::{Process, run_until_exit, shown_on_terminal};
pub(crate) use server::{KEY, TestServer};
pub(crate) use worker::{Assigned, Offer, Worker, held, open, returned, value};
