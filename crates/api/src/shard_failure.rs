//! The error of a shard that has ended its job.
//!
//! A job's `error` is stored as text, whose start programs read. It names the rule that ended the job first, and
//! the program's own error last. People need the opposite order.

/// A shard's error, as a job's `error` quotes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShardFailure<'e> {
    pub shard: u64,
    /// The program's own error. It comes from a device, and may have any characters.
    pub message: &'e str,
    /// The job's `maxFailures`, if this failure has reached it.
    pub failure_limit: Option<u64>,
}

impl<'e> ShardFailure<'e> {
    /// Parses a job's `error`. Returns `None` unless a shard's failure has ended the job.
    pub fn in_job_error(error: &'e str) -> Option<Self> {
        let (mut failure_limit, mut cause) = (None, "failed after ");
        let blame = if let Some(rest) = error.strip_prefix("reducer_error:") {
            cause = "had failed with exit code ";
            rest.split_once(" Shard ")?.1
        } else if let Some(rest) = error.strip_prefix("The failure limit of ") {
            let (limit, rest) = rest.split_once(" was reached; shard ")?;
            (failure_limit, cause) = (Some(limit.parse().ok()?), "failed with");
            rest
        } else {
            error.strip_prefix("Shard ")?
        };
        let (shard, rest) = blame.split_once(' ')?;
        Some(Self {
            shard: shard.parse().ok()?,
            message: rest.strip_prefix(cause)?.split_once(": ")?.1,
            failure_limit,
        })
    }

    /// Says what the failure did to the job, as a clause. `unit` is `shard` or `item`.
    pub fn consequence(&self, unit: &str) -> String {
        let shard = self.shard;
        match self.failure_limit {
            None => format!("this error in {unit} {shard} ended the job"),
            Some(limit) => {
                format!("this error in {unit} {shard} reached the failure limit of {limit}")
            }
        }
    }

    /// Returns the program's error, and then its consequence on a line of its own.
    pub fn describe(&self, unit: &str) -> String {
        let mut consequence = self.consequence(unit);
        consequence[..1].make_ascii_uppercase();
        format!("{}\n{consequence}.", self.message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn description_begins_with_the_programs_error() {
        for (error, expected) in [
            (
                "reducer_error:sum reducer field 'hits' must be numeric. Shard 4 had failed with exit code 1: Error: a: b (line 2)",
                "Error: a: b (line 2)\nThis error in item 4 ended the job.",
            ),
            (
                "Shard 7 failed after 3/3 attempts: Error: Shard 1 failed after all: x",
                "Error: Shard 1 failed after all: x\nThis error in item 7 ended the job.",
            ),
            (
                "The failure limit of 3 was reached; shard 9 failed with: boom",
                "boom\nThis error in item 9 reached the failure limit of 3.",
            ),
        ] {
            let failure = ShardFailure::in_job_error(error).unwrap();
            assert_eq!(failure.describe("item"), expected);
        }
    }

    #[test]
    fn other_errors_blame_no_shard() {
        for error in [
            "stopped_by_client",
            "The failure limit of 3 was reached",
            "SyntaxError in line 1: Shard 1 failed after 3/3 attempts: x",
            "reducer_error:sum reducer field 'hits' must be numeric. Shard 2 returned \" Shard 1 had failed with exit code 1: x\"",
        ] {
            assert_eq!(ShardFailure::in_job_error(error), None, "{error}");
        }
    }
}
