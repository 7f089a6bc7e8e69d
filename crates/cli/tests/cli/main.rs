//! Tests of the real `cluster` command, in one binary.

#![allow(clippy::unwrap_used, reason = "test helpers")]

mod bench;
mod cluster;
mod doctor;
mod limits;
mod programs;
mod routes;
mod safety;
mod scripts;
mod support;
mod wrong_results;
