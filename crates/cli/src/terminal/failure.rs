//! The error type of all commands.

use http_api::ProblemKind;
use sdk::{CallError, HostError};

use crate::terminal::output;

/// The hint on where to get a key. Most who read it cannot see the server's files.
pub(crate) const KEY_LOCATION: &str =
    "whoever runs the cluster gives you one; if that is you, use the server's CLIENT_API_KEY";

/// An early end of a command. The variant decides the output stream and the exit code.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The text of `--help` or `--version`. Exits with 0.
    Help(String),
    /// A command-line error from clap, with the usage text.
    Usage(String),
    /// A message for stderr: one line, optionally followed by notes.
    Message(String),
    /// A message for stderr, with a reason that has its own exit code.
    WithReason(Reason, String),
    /// A failure whose message has already been printed.
    Reported,
    /// The reader closed stdout, as with `| head`. Exits with 0.
    PipeClosed,
    /// The results from this index on must come from another job. Whoever screens results handles this.
    Superseded(u64),
}

/// The cause of a failure, which selects its exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reason {
    /// The arguments are invalid.
    Usage,
    /// The job ended without a result, or its single run with an error.
    JobFailed,
    /// The job is done, but some of its items have no result.
    ItemsFailed,
    /// The key is missing, or the server rejects it.
    KeyRejected,
    Unreachable,
    Cancelled,
    /// A single run exceeded its time limit.
    TimedOut,
}

impl Failure {
    pub(crate) fn message(text: impl Into<String>) -> Self {
        Self::Message(text.into())
    }

    pub(crate) fn usage(text: impl Into<String>) -> Self {
        Self::WithReason(Reason::Usage, text.into())
    }

    pub(crate) fn into_text(self) -> String {
        match self {
            Self::Help(text)
            | Self::Usage(text)
            | Self::Message(text)
            | Self::WithReason(_, text) => text,
            Self::Reported | Self::PipeClosed | Self::Superseded(_) => String::new(),
        }
    }
}

/// Keeps the server's message unchanged for scripts, and adds the command's own advice only on a terminal.
impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        let text = output::one_line(&error.to_string());
        match error {
            CallError::Rejected { status, .. } if status == 401 => {
                let hint = output::hint(&format!(
                    "you need a valid key: {KEY_LOCATION}. `cluster login` saves it on this machine"
                ));
                Self::WithReason(Reason::KeyRejected, text + &hint)
            }
            CallError::Rejected {
                kind: Some(ProblemKind::GridMismatch),
                ..
            } => Self::usage(text),
            CallError::Rejected {
                kind: Some(ProblemKind::DoubtfulInput),
                text,
                ..
            } => Self::Message(output::sanitized(&text).to_string()),
            CallError::Unreachable(_) => Self::WithReason(Reason::Unreachable, text),
            CallError::Rejected { .. } if error.is_wrong_base_path() => {
                let hint = "the server has nothing at this address; `cluster doctor` with the same --host shows why";
                Self::Message(text + &output::hint(hint))
            }
            CallError::Rejected { .. } | CallError::InvalidResponse { .. } => Self::Message(text),
        }
    }
}

impl From<HostError> for Failure {
    fn from(error: HostError) -> Self {
        Self::usage(error.to_string())
    }
}
