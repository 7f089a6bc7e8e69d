//! Error response bodies.

use serde::{Deserialize, Serialize};

/// The body of every error response: the text that clients print, and the fields of a problem document (RFC 9457,
/// section 3.1).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Problem {
    /// A short sentence; the same as `detail`.
    pub error: String,
    /// Identifies the problem type.
    #[serde(rename = "type")]
    pub kind: String,
    /// A short description of the type.
    pub title: String,
    /// HTTP status.
    pub status: u16,
    /// A description of this occurrence.
    pub detail: String,
}

/// A problem type on which a client acts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProblemKind {
    /// The program may use input that is in doubt. The text has a line for each doubt.
    DoubtfulInput,
    /// The program does not take the names of its grid.
    GridMismatch,
    /// The results do not fit the requested format, but CSV takes them.
    NeedsCsv,
    /// Only NDJSON takes the results.
    NeedsNdjson,
}

impl ProblemKind {
    /// Returns the problem's `type`.
    pub const fn uri(self) -> &'static str {
        match self {
            Self::DoubtfulInput => "urn:cluster:problem:doubtful-input",
            Self::GridMismatch => "urn:cluster:problem:grid-mismatch",
            Self::NeedsCsv => "urn:cluster:problem:needs-csv",
            Self::NeedsNdjson => "urn:cluster:problem:needs-ndjson",
        }
    }

    /// Returns the kind with this `type`, if there is one.
    pub fn of(uri: &str) -> Option<Self> {
        [
            Self::DoubtfulInput,
            Self::GridMismatch,
            Self::NeedsCsv,
            Self::NeedsNdjson,
        ]
        .into_iter()
        .find(|it| it.uri() == uri)
    }
}

#[cfg(test)]
mod tests {
    use super::Problem;

    #[test]
    fn problem_has_error_and_rfc_9457_fields() {
        let problem = Problem {
            error: "Job not found.".into(),
            kind: "about:blank".into(),
            title: "Not Found".into(),
            status: 404,
            detail: "Job not found.".into(),
        };
        assert_eq!(
            serde_json::to_string(&problem).unwrap(),
            concat!(
                r#"{"error":"Job not found.","type":"about:blank","title":"Not Found","#,
                r#""status":404,"detail":"Job not found."}"#
            )
        );
    }
}
