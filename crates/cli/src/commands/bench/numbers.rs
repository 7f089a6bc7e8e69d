//! The check that local and cluster runs computed the same numbers.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

/// Relative tolerance for fractional sums, which depend on the order of addition.
const ROUNDING: f64 = 1e-9;

/// The sums from all runs of one benchmark at one size.
#[derive(Debug)]
pub(super) struct Numbers<'a> {
    /// The expected sums from the preset, if it has them for this size.
    pub(super) recorded: Option<&'a Map<String, Value>>,
    /// The name of the side and the sums of each run.
    pub(super) jobs: Vec<(&'static str, &'a Map<String, Value>)>,
}

impl Numbers<'_> {
    /// Returns whether there are at least two sets of sums to compare.
    pub(super) fn are_compared(&self) -> bool {
        let others = self.jobs.len().saturating_sub(1);
        !self.fields().is_empty() && (self.recorded.is_some() || others > 0)
    }

    /// Returns a message for each sum that differs from its expected value.
    pub(super) fn differences(&self) -> Vec<String> {
        let mut differences = Vec::new();
        for field in self.fields() {
            let (whose, expected) = self.expected(field);
            for (side, sums) in &self.jobs {
                let got = sums.get(field);
                if !is_same(expected, got) {
                    let (got, expected) = (shown(got), shown(expected));
                    differences.push(format!(
                        "{field} is {got} ({side}), not {expected} ({whose})"
                    ));
                }
            }
        }
        differences
    }

    fn fields(&self) -> BTreeSet<&str> {
        let sums = self.jobs.iter().map(|(_, sums)| *sums);
        let all = sums.chain(self.recorded).flat_map(Map::keys);
        all.map(String::as_str).collect()
    }

    /// Returns the source and expected value of a field: the recorded sum, or else that of the first run.
    fn expected(&self, field: &str) -> (&'static str, Option<&Value>) {
        let recorded = self.recorded.and_then(|recorded| recorded.get(field));
        match (recorded, self.jobs.first()) {
            (None, Some((side, sums))) => (side, sums.get(field)),
            (recorded, _) => ("recorded", recorded),
        }
    }
}

fn shown(value: Option<&Value>) -> String {
    value.map_or_else(|| "missing".to_owned(), Value::to_string)
}

fn is_same(one: Option<&Value>, other: Option<&Value>) -> bool {
    let number = |value: Option<&Value>| value.and_then(Value::as_f64);
    let (Some(one), Some(other)) = (number(one), number(other)) else {
        return one.is_none() && other.is_none();
    };
    one == other
        || (one.fract() != 0.0 && (one - other).abs() <= ROUNDING * one.abs().max(other.abs()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn differences(local: &Value, cluster: &Value) -> Vec<String> {
        let sums = [local, cluster].map(|sums| sums.as_object().unwrap());
        let numbers = Numbers {
            recorded: None,
            jobs: vec![("local", sums[0]), ("cluster", sums[1])],
        };
        numbers.differences()
    }

    #[test]
    fn field_missing_on_one_side_is_a_difference() {
        let (one, two) = (json!({"a": 1}), json!({"a": 1, "b": 2}));
        assert_eq!(
            differences(&one, &two),
            ["b is 2 (cluster), not missing (local)"]
        );
        assert_eq!(
            differences(&two, &one),
            ["b is missing (cluster), not 2 (local)"]
        );
    }

    #[test]
    fn unrecorded_fields_are_compared_between_sides() {
        let recorded = json!({"a": 1});
        let (one, two) = (json!({"a": 2, "b": 1}), json!({"a": 1, "b": 2}));
        let numbers = Numbers {
            recorded: recorded.as_object(),
            jobs: vec![
                ("local", one.as_object().unwrap()),
                ("cluster", two.as_object().unwrap()),
            ],
        };
        let expected = [
            "a is 2 (local), not 1 (recorded)",
            "b is 2 (cluster), not 1 (local)",
        ];
        assert_eq!(numbers.differences(), expected);
    }

    #[test]
    fn single_run_or_empty_sums_are_not_compared() {
        let (none, one) = (Map::new(), json!({"a": 1}));
        let are_compared = |jobs: &[&Map<String, Value>]| {
            let numbers = Numbers {
                recorded: None,
                jobs: jobs.iter().map(|sums| ("local", *sums)).collect(),
            };
            numbers.are_compared()
        };
        let one = one.as_object().unwrap();
        assert!(!are_compared(&[one]) && !are_compared(&[&none, &none]));
        assert!(are_compared(&[one, one]) && are_compared(&[&none, one]));
    }

    #[test]
    fn only_fractions_may_differ_by_rounding() {
        let is_same = |one: Value, other: Value| is_same(Some(&one), Some(&other));
        assert!(is_same(json!(0.1), json!(0.100_000_000_000_1)));
        assert!(is_same(json!(7), json!(7.0)));
        assert!(!is_same(json!(0.1), json!(0.1001)));
        assert!(!is_same(
            json!(10_000_000_000_u64),
            json!(10_000_000_001_u64)
        ));
    }
}
