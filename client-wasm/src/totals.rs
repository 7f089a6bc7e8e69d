//! The aggregate of a job's shards, formatted for display.

use shared::api::{AggregateValue, AggregateView, JsNumber, ReducedResult};

use crate::headline::Figure;

/// A partial or final aggregate.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Totals {
    /// The estimate of pi from the `hits` and `samples` fields.
    pub pi: Option<String>,
    pub rows: Vec<Figure>,
}

impl Totals {
    /// Formats the aggregate; a collected list gives no rows. The estimate of pi is included only if `is_about_pi`.
    pub fn of(result: &ReducedResult, is_about_pi: bool) -> Self {
        let rows = match &result.aggregate {
            AggregateView::Rows(_) | AggregateView::Best(_) | AggregateView::Hit(_) => Vec::new(),
            AggregateView::Numbers(numbers) => {
                let numbers = numbers.0.iter();
                numbers
                    .map(|(name, value)| match value {
                        AggregateValue::Number(nearest) => row(result, name, *nearest),
                        AggregateValue::Counts(counts) => list(name, counts),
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
        }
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

fn list(name: &str, counts: &[u64]) -> Figure {
    let counts: Vec<String> = counts.iter().map(u64::to_string).collect();
    Figure::new(name, &counts.join(" "))
}

fn or_none(value: String) -> String {
    if value == "null" {
        "no value".to_owned()
    } else {
        value
    }
}

/// Formats a number as JavaScript does. Leaving that to the browser saves 10 kB of tables.
#[cfg(target_family = "wasm")]
fn number(number: JsNumber) -> String {
    let text = js_sys::JSON::stringify(&number.0.into());
    text.map_or_else(|_| String::new(), String::from)
}

/// Formats a number as JavaScript does.
#[cfg(not(target_family = "wasm"))]
fn number(number: JsNumber) -> String {
    serde_json::to_string(&number).expect("a number always serializes")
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
    fn mean_and_histogram_rows_are_labelled() {
        let mean = totals(
            json!({"type": "mean", "fields": ["x"]}),
            json!({"aggregate": {"x": null}}),
        );
        assert_eq!(mean.rows, rows(&[("mean x", "no value")]));
        let histogram = totals(
            json!({"type": "histogram", "field": "x", "from": 0, "to": 1, "bins": 3}),
            json!({"aggregate": {"counts": [0, 7, 12], "below": 0, "above": 1}}),
        );
        assert_eq!(
            histogram.rows,
            rows(&[("counts", "0 7 12"), ("below", "0"), ("above", "1")])
        );
    }

    #[test]
    fn collected_results_have_no_totals() {
        let list = totals(json!({"type": "collect"}), json!({"aggregate": [{}, {}]}));
        assert_eq!(list, Totals::default());
    }
}
