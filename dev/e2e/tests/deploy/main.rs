//! `cluster-server deploy` as an operator runs it, on a fresh machine per test.
//!
//! Each starts as a clean Debian whose web server already hosts a site, which must not be disturbed. A normal
//! test run includes one of them; `cargo xtask deploy-matrix` runs all.

#![allow(clippy::unwrap_used, reason = "test helpers")]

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
