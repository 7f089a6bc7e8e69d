//! The `cluster` command: submits jobs, fetches results and administers a server.
//!
//! `commands` lists the subcommands. They use `job`, `local`, `connection` and `terminal`, each of which depends only
//! on those after it. Only `terminal::output` prints.

#![allow(
    rustdoc::broken_intra_doc_links,
    reason = "doc comments are help texts, with `[default: …]`"
)]

mod command_groups;
mod command_line;
mod commands;
mod connection;
mod disk;
mod flags;
mod job;
mod listing;
mod local;
#[cfg(test)]
mod reference;
mod scripts;
mod terminal;
mod user_dirs;

use std::process::ExitCode;

fn main() -> ExitCode {
    let args: Vec<_> = std::env::args_os().collect();
    command_line::run(&args)
}
