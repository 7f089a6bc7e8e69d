//! `cluster`: submits jobs to a server, waits for results, makes invites.
//!
//! Lives here: nothing. The list of all commands is in `commands`, what was typed in `typed`,
//! what it means in `settings`, and only `output` prints.

mod account;
mod advice;
mod blocked;
mod command_line;
mod commands;
mod delivery;
mod engine;
mod entry;
mod exit_code;
mod failure;
mod input;
mod interrupt;
mod job_options;
mod job_status;
mod json_arg;
mod listing;
mod outage;
mod outcome;
mod output;
mod program;
mod progress;
#[cfg(test)]
mod reference;
mod run_notes;
mod settings;
mod text_file;
mod trial;
mod typed;
mod upload;
mod verification;
mod waiting;

use std::process::ExitCode;

fn main() -> ExitCode {
    let args: Vec<_> = std::env::args_os().collect();
    command_line::run(&args)
}
