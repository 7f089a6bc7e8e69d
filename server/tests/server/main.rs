//! Black-box tests of the server: API, worker connections, restarts and the binary.

#![allow(clippy::unwrap_used, reason = "the helpers of tests, too")]

mod api;
mod archive;
mod backup;
mod bad_input;
mod calls;
mod checks;
mod clocks;
mod control;
mod crashes;
mod datasets;
mod edge;
mod events;
mod faults;
mod files;
mod frames;
mod freed_results;
mod gone_clients;
mod hostile;
mod https;
mod idempotency;
mod jobs;
mod keys;
mod limits;
mod long_shards;
mod metrics;
mod migrations;
mod operator;
mod outputs;
mod overwritten;
mod packages;
mod policy;
mod program;
mod readiness;
mod rejected_uploads;
mod released;
mod restart;
mod retention;
mod secrets;
mod sessions;
mod shares;
mod shutdown;
mod stalls;
mod stream;
mod support;
