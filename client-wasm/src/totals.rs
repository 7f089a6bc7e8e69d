//! The aggregate of a job's shards, formatted for display.

use http_api::{AggregateValue, AggregateView, JsNumber, ReducedResult};
use shared::reduce::Parameter;

use crate::format::number;
use crate::headline::Figure;
use crate::histogram::Histogram;

/// A partial or final aggregate.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Totals {
    /// The estimate of pi from the `hits` and `samples` fields.
    pub pi: Option<String>,
    pub rows: Vec<Figure>,
    pub histogram: Option<Histogram>,
}

impl Totals {
    /// Formats the aggregate; a collected list gives no rows. The estimate of pi is included only if `is_about_pi`.
    pub fn of(result: &ReducedResult, is_about_pi: bool) -> Self {
        let histogram = Histogram::of(result);
        let rows = match &result.aggregate {
            _ if histogram.is_some() => Vec::new(),
            AggregateView::Rows(_) | AggregateView::Best(_) | AggregateView::Hit(_) => Vec::new(),
            AggregateView::Numbers(numbers) => {
                let numbers = numbers.0.iter();
                // Over plain numbers, `*` also adds up the fields of the runs themselves, which nobody asked for.
                let is_plain = result.aggregate.number("returnValue").is_some()
                    && matches!(result.reducer.parameters.get("fields"), Some(Parameter::Texts(it)) if *it == ["*"]);
                numbers
                    .filter(|(name, _)| {
                        !is_plain || !["ok", "exitCode", "durationMs"].contains(&name.as_str())
                    })
                    .filter_map(|(name, value)| match value {
                        AggregateValue::Number(nearest) => Some(row(result, name, *nearest)),
                        AggregateValue::Counts(_) => None,
                    })
                    .collect()
            }
        };
        Self {
            pi: result
                .derived
                .filter(|_| is_about_pi)
                .map(|derived| number(derived.pi_estimate)),
            rows,
            histogram,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty() && self.histogram.is_none()
    }
}

/// Formats one number. An integer is shown with all its digits, even beyond 2^53. A fraction is shown as the nearest
/// double, because its summands were already rounded.
fn row(result: &ReducedResult, name: &str, nearest: JsNumber) -> Figure {
    let exact = result.aggregate_exact.get(name).cloned();
    let is_whole = |digits: &String| {
        digits
            .trim_start_matches('-')
            .bytes()
            .all(|it| it.is_ascii_digit())
    };
    let (value, exact) = match exact {
        Some(digits) if is_whole(&digits) => (digits, None),
        exact => (number(nearest), exact),
    };
    let field = || result.reducer.text("field").unwrap_or(name);
    let name = match result.reducer.name.as_str() {
        "min" => format!("least {}", field()),
        "max" => format!("greatest {}", field()),
        "mean" => format!("mean {name}"),
        _ => name.to_owned(),
    };
    Figure {
        exact,
        ..Figure::new(&name, &or_none(value))
    }
}

fn or_none(value: String) -> String {
    if value == "null" {
        "no value".to_owned()
    } else {
        value
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn totals(reducer: Value, more: Value) -> Totals {
        let mut result = json!({"reducer": reducer, "completedShards": 2, "totalShards": 2});
        let fields = more.as_object().unwrap().clone();
        result.as_object_mut().unwrap().extend(fields);
        Totals::of(&serde_json::from_value(result).unwrap(), true)
    }

    fn rows(rows: &[(&str, &str)]) -> Vec<Figure> {
        let owned = |&(name, value): &(&str, &str)| Figure {
            name: name.to_owned(),
            value: value.to_owned(),
            exact: None,
        };
        rows.iter().map(owned).collect()
    }

    #[test]
    fn sums_keep_their_names_and_exact_digits() {
        let shown = totals(
            json!({"type": "sum", "fields": ["hits", "samples", "*"]}),
            json!({
                "aggregate": {"hits": 3, "samples": 9_007_199_254_740_992_u64},
                "aggregateExact": {"samples": "9007199254740993"},
                "derived": {"piEstimate": 3.25, "hitRatio": 0.8125},
            }),
        );
        assert_eq!(shown.pi.as_deref(), Some("3.25"));
        assert_eq!(
            shown.rows,
            rows(&[("hits", "3"), ("samples", "9007199254740993")])
        );
    }

    #[test]
    fn sum_is_shown_rounded_beside_its_exact_digits() {
        let digits = "2.00000000000000011102230246251565404236316680908203125";
        let shown = totals(
            json!({"type": "sum", "fields": ["x"]}),
            json!({"aggregate": {"x": 2}, "aggregateExact": {"x": digits}}),
        );
        let expected = Figure {
            name: "x".into(),
            value: "2".into(),
            exact: Some(digits.into()),
        };
        assert_eq!(shown.rows, [expected]);
    }

    #[test]
    fn min_and_max_rows_name_their_field_and_handle_null() {
        let least = |value: Value| {
            totals(
                json!({"type": "min", "field": "score"}),
                json!({"aggregate": {"value": value}}),
            )
            .rows
        };
        assert_eq!(least(json!(0.5)), rows(&[("least score", "0.5")]));
        assert_eq!(least(json!(null)), rows(&[("least score", "no value")]));
        let greatest = totals(
            json!({"type": "max", "field": "x"}),
            json!({"aggregate": {"value": 1e21}}),
        );
        assert_eq!(greatest.rows, rows(&[("greatest x", "1e+21")]));
    }

    #[test]
    fn sum_of_plain_numbers_is_shown_alone() {
        let sum = totals(
            json!({"type": "sum", "fields": ["*"]}),
            json!({"aggregate": {"durationMs": 9, "exitCode": 0, "ok": 2, "returnValue": 42}}),
        );
        assert_eq!(sum.rows, rows(&[("returnValue", "42")]));
    }

    #[test]
    fn mean_rows_are_labelled() {
        let mean = totals(
            json!({"type": "mean", "fields": ["x"]}),
            json!({"aggregate": {"x": null}}),
        );
        assert_eq!(mean.rows, rows(&[("mean x", "no value")]));
    }

    #[test]
    fn collected_results_have_no_totals() {
        let list = totals(json!({"type": "collect"}), json!({"aggregate": [{}, {}]}));
        assert_eq!(list, Totals::default());
    }
}
