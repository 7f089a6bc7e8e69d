//! Shard errors, grouped by message.

use shared::api::{ItemError, ShardError};
use shared::ids::WorkerId;
use shared::wire::ShardResult;

/// Maximum distinct errors per job.
const MAX_REASONS: usize = 50;
/// Messages are truncated to this length.
const MAX_CHARS: usize = 300;

#[derive(Debug, Default)]
pub(super) struct Errors {
    /// The errors, keyed by their message with numbers masked.
    reasons: Vec<(String, ShardError)>,
    others: u64,
}

impl Errors {
    pub(super) fn add(&mut self, shard: u64, result: &ShardResult, worker: &WorkerId) {
        let message = match result.error_message() {
            Some(message) => message.chars().take(MAX_CHARS).collect(),
            None => format!("exit code {}", result.status.exit_code()),
        };
        let line = || ItemError::of(result)?.line;
        let common = without_digits(&message);
        let known = self.reasons.iter_mut().find(|(it, _)| *it == common);
        if let Some((_, error)) = known {
            error.count += 1;
            if shard < error.first_shard {
                error.first_shard = shard;
                error.message = message;
                error.line = line();
                error.worker_id = Some(worker.clone());
            }
        } else if self.reasons.len() < MAX_REASONS {
            let error = ShardError {
                message,
                line: line(),
                count: 1,
                first_shard: shard,
                worker_id: Some(worker.clone()),
            };
            self.reasons.push((common, error));
        } else {
            self.others += 1;
        }
    }

    /// Returns the grouped errors, and the number of failures that did not fit.
    pub(super) fn view(&self) -> (Vec<ShardError>, u64) {
        let errors = self.reasons.iter().map(|(_, error)| error.clone());
        (errors.collect(), self.others)
    }
}

/// Whether two messages count as the same error.
pub(crate) fn same_reason(one: &str, other: &str) -> bool {
    without_digits(one) == without_digits(other)
}

/// Masks numbers with `#`, so that `no such city: 17` and `no such city: 4` count as one error.
fn without_digits(message: &str) -> String {
    let mut common = String::with_capacity(message.len());
    for character in message.chars() {
        if !character.is_ascii_digit() {
            common.push(character);
        } else if !common.ends_with('#') {
            common.push('#');
        }
    }
    common
}

#[cfg(test)]
mod tests {
    use shared::wire::ResultStatus;

    use super::*;

    #[test]
    fn errors_differing_only_in_numbers_are_grouped() {
        let mut errors = Errors::default();
        let worker = "a".parse().unwrap();
        for (shard, message) in [(9, "no city 17"), (4, "no city 3"), (5, "no luck")] {
            let result = ShardResult::failed(ResultStatus::Threw, 1, message.into());
            errors.add(shard, &result, &worker);
        }
        let (errors, others) = errors.view();
        let expected = errors
            .iter()
            .map(|it| (it.message.as_str(), it.count, it.first_shard));
        let expected: Vec<_> = expected.collect();
        assert_eq!(expected, [("no city 3", 2, 4), ("no luck", 1, 5)]);
        assert_eq!(others, 0);
    }
}
