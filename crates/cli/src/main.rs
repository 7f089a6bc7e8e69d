//! The `cluster` command: submits jobs, fetches results and administers a server.
//!
//! `commands` lists the subcommands. Only `output` prints.

#![allow(
    rustdoc::broken_intra_doc_links,
    reason = "doc comments are help texts, with `[default: …]`"
)]

mod account;
mod advice;
mod blocked;
mod children;
mod command_line;
mod commands;
mod connection_file;
mod delivery;
mod discovery;
mod engine;
mod estimate;
mod exit_code;
mod failure;
mod flags;
mod input;
mod interrupt;
mod job_options;
mod job_status;
mod json_arg;
mod listing;
mod live_output;
mod local_cluster;
mod outage;
mod outcome;
mod output;
mod program;
mod progress;
mod project;
#[cfg(test)]
mod reference;
mod resume;
mod run_notes;
mod settings;
mod text_file;
mod trial;
mod upload;
mod user_dirs;
mod verification;
mod waiting;
mod worker_page;

use std::process::ExitCode;

fn main() -> ExitCode {
    let args: Vec<_> = std::env::args_os().collect();
    command_line::run(&args)
}
