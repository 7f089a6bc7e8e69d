//! Exit codes, as documented in docs/OUTPUT.md.

use std::process::ExitCode;

use crate::terminal::failure::{Failure, Reason};
use crate::terminal::output;

/// The exit code convention of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExitStyle {
    /// The first release's convention: 1 for any failure, and usage on stdout.
    Legacy,
    /// One code per [`Reason`], and only results on stdout.
    Detailed,
}

/// Prints the failure, if any, and returns the exit code. Output that could not be written is a failure too.
pub(crate) fn of(outcome: Result<(), Failure>, style: ExitStyle) -> ExitCode {
    // A command that has failed with a message may already have named the write error.
    let is_explained = matches!(outcome, Err(Failure::Message(_)));
    let code = report(outcome, style);
    match output::finish().filter(|_| !is_explained) {
        Some(error) => {
            output::err(&format!("Cannot write to standard output: {error}"));
            ExitCode::FAILURE
        }
        None => code,
    }
}

fn report(outcome: Result<(), Failure>, style: ExitStyle) -> ExitCode {
    let reason = match outcome {
        Ok(()) | Err(Failure::PipeClosed) => return ExitCode::SUCCESS,
        Err(Failure::Help(text)) => {
            output::out(text.trim_end());
            return ExitCode::SUCCESS;
        }
        Err(Failure::Usage(text)) => {
            match style {
                ExitStyle::Legacy => output::out(text.trim_end()),
                ExitStyle::Detailed => output::err(text.trim_end()),
            }
            Some(Reason::Usage)
        }
        Err(Failure::Message(text)) => {
            output::err(&text);
            None
        }
        Err(Failure::WithReason(reason, text)) => {
            output::err(&text);
            Some(reason)
        }
        Err(Failure::Reported | Failure::Superseded(_)) => None,
    };
    match style {
        ExitStyle::Legacy => ExitCode::FAILURE,
        ExitStyle::Detailed => reason.map_or(ExitCode::FAILURE, code),
    }
}

fn code(reason: Reason) -> ExitCode {
    ExitCode::from(match reason {
        Reason::Usage => 2,
        Reason::JobFailed => 3,
        Reason::ItemsFailed => 4,
        Reason::KeyRejected => 5,
        Reason::Unreachable => 6,
        Reason::Cancelled => 7,
        Reason::TimedOut => 124,
    })
}
