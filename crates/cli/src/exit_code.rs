//! Exit codes: 0 for success, and for failures what the command's customs say.

use std::process::ExitCode;

use crate::failure::{Failure, Reason};
use crate::output;

/// What scripts may expect of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Customs {
    /// Those of the first release: 1 for any failure, and usage on stdout.
    First,
    /// A code for each [`Reason`]; stdout has results alone.
    Usual,
}

/// Prints what went wrong, if anything, and says how the process ends.
pub(crate) fn of(outcome: Result<(), Failure>, customs: Customs) -> ExitCode {
    let reason = match outcome {
        Ok(()) | Err(Failure::Unread) => return ExitCode::SUCCESS,
        Err(Failure::Help(text)) => {
            output::out(text.trim_end());
            return ExitCode::SUCCESS;
        }
        Err(Failure::Usage(text)) => {
            match customs {
                Customs::First => output::out(text.trim_end()),
                Customs::Usual => output::err(text.trim_end()),
            }
            Some(Reason::Usage)
        }
        Err(Failure::Message(text)) => {
            output::err(&text);
            None
        }
        Err(Failure::Because(reason, text)) => {
            output::err(&text);
            Some(reason)
        }
        Err(Failure::Told) => None,
    };
    match customs {
        Customs::First => ExitCode::FAILURE,
        Customs::Usual => reason.map_or(ExitCode::FAILURE, code),
    }
}

fn code(reason: Reason) -> ExitCode {
    ExitCode::from(match reason {
        Reason::Usage => 2,
        Reason::JobFailed => 3,
        Reason::ItemsFailed => 4,
        Reason::KeyRefused => 5,
        Reason::Unreached => 6,
        Reason::Cancelled => 7,
        Reason::TimedOut => 124,
    })
}
