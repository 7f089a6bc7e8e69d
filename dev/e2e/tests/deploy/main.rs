//! `cluster-server deploy` as an operator runs it, on machines that are made for each test.
//!
//! Each begins as a clean Debian with a web server that has a site already, which must never notice. Every test run has
//! time for one of them, `cargo xtask deploy-matrix` for all.

#![allow(clippy::unwrap_used, reason = "the helpers of tests, too")]

mod compiled;
mod compose;
mod failures;
mod guards;
mod guide;
mod interrupts;
mod operator;
mod script;
mod sources;
mod versions;
mod vps;
