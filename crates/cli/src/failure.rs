//! The error type of all commands.

use sdk::{CallError, HostError};

use crate::output;

/// Where the right key is to be found.
pub(crate) const KEY_LOCATION: &str =
    "the server shows the key at its first start, and keeps it in data/secrets.env on its machine";

/// What there is to say, and where.
#[derive(Debug)]
pub(crate) enum Failure {
    /// What was asked for with `--help` or `--version`; not a failure to a shell.
    Help(String),
    /// Usage.
    Usage(String),
    /// For stderr: one line, and notes below it.
    Message(String),
    /// The same, of a kind that scripts may want to tell from others.
    WithReason(Reason, String),
    /// Everything has been said already.
    Reported,
    /// Nobody reads stdout any more, as after `| head`. Not a failure to a shell.
    PipeClosed,
}

/// Why a command failed, as far as its exit code tells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reason {
    /// What was typed makes no sense.
    Usage,
    /// The job ended without a result, or its single run with an error.
    JobFailed,
    /// The job is done, but some of its items have no result.
    ItemsFailed,
    /// The server does not accept the key, or there is none.
    KeyRejected,
    /// Nothing answers.
    Unreachable,
    /// Somebody ended the job.
    Cancelled,
    /// A single run took too long.
    TimedOut,
}

impl Failure {
    pub(crate) fn message(text: impl Into<String>) -> Self {
        Self::Message(text.into())
    }

    /// A mistake in what was typed.
    pub(crate) fn usage(text: impl Into<String>) -> Self {
        Self::WithReason(Reason::Usage, text.into())
    }

    /// What there is to say of it.
    pub(crate) fn into_text(self) -> String {
        match self {
            Self::Help(text)
            | Self::Usage(text)
            | Self::Message(text)
            | Self::WithReason(_, text) => text,
            Self::Reported | Self::PipeClosed => String::new(),
        }
    }
}

/// Scripts look for the server's words alone; people at a terminal are told what to do as well.
impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        let text = output::one_line(&error.to_string());
        match error {
            CallError::Refused { status, .. } if status == 401 => {
                let hint = output::hint(&format!(
                    "{KEY_LOCATION}; `cluster login` saves it on this machine"
                ));
                Self::WithReason(Reason::KeyRejected, text + &hint)
            }
            CallError::Unreachable(_) => Self::WithReason(Reason::Unreachable, text),
            CallError::Refused { status, .. } if status == 404 && text == "Not found." => {
                let hint = "the server has nothing at this address; `cluster doctor` with the same --host shows why";
                Self::Message(text + &output::hint(hint))
            }
            CallError::Refused { .. } | CallError::NotUnderstood { .. } => Self::Message(text),
        }
    }
}

impl From<HostError> for Failure {
    fn from(error: HostError) -> Self {
        Self::usage(error.to_string())
    }
}
