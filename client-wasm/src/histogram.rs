//! The bins of a histogram, each with the range that it counts.

use http_api::{AggregateValue, AggregateView, JsNumber, ReducedResult};
use shared::reduce::Parameter;

use crate::format::{number, undirected};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Histogram {
    /// The result field that was counted.
    pub field: String,
    /// Each range with its count, in ascending order. The first and the last have the values outside all bins.
    pub ranges: Vec<(String, u64)>,
}

impl Histogram {
    /// Returns `None` for the result of another reducer.
    pub fn of(result: &ReducedResult) -> Option<Self> {
        let AggregateView::Numbers(numbers) = &result.aggregate else {
            return None;
        };
        let AggregateValue::Counts(counts) = numbers.get("counts")? else {
            return None;
        };
        let bound = |name| match result.reducer.parameters.get(name)? {
            Parameter::Number(bound) => Some(bound.get()),
            Parameter::Text(_) | Parameter::Texts(_) => None,
        };
        let outside = |name| result.aggregate.number(name).map(|count| count as u64);
        let edges = edges(bound("from")?, bound("to")?, counts.len());
        let mut ranges = vec![(format!("below {}", edges[0]), outside("below")?)];
        for (bin, &count) in counts.iter().enumerate() {
            // Only the last bin includes its upper edge.
            let to = if bin + 1 == counts.len() {
                "to"
            } else {
                "to under"
            };
            ranges.push((format!("{} {to} {}", edges[bin], edges[bin + 1]), count));
        }
        ranges.push((format!("above {}", edges[counts.len()]), outside("above")?));
        Some(Self {
            field: undirected(result.reducer.text("field")?),
            ranges,
        })
    }
}

/// Formats the edges of `bins` equal parts. The inner ones are rounded to a thousandth of a bin or finer, so that 0.6
/// does not read 0.6000000000000001.
fn edges(from: f64, to: f64, bins: usize) -> Vec<String> {
    let width = (to - from) / bins as f64;
    let mut scale = 1.0;
    while width * scale < 1e3 && scale < 1e300 {
        scale *= 10.0;
    }
    let inner = (1..bins).map(|bin| ((bin as f64 * width + from) * scale).round() / scale);
    let all = [from].into_iter().chain(inner).chain([to]);
    all.map(|edge| number(JsNumber(edge))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn each_count_has_its_range() {
        let result = json!({
            "reducer": {"type": "histogram", "field": "x", "from": 0, "to": 1, "bins": 3},
            "aggregate": {"counts": [0, 7, 12], "below": 2, "above": 1}, "completedShards": 22, "totalShards": 22,
        });
        let ranges = [
            ("below 0", 2),
            ("0 to under 0.3333", 0),
            ("0.3333 to under 0.6667", 7),
            ("0.6667 to 1", 12),
            ("above 1", 1),
        ];
        let histogram = Histogram::of(&from_value(result).unwrap()).unwrap();
        assert_eq!(histogram.field, "x");
        assert_eq!(
            histogram.ranges,
            ranges.map(|(range, count)| (range.to_owned(), count))
        );
    }

    #[test]
    fn edges_are_short_and_distinct_at_any_scale() {
        assert_eq!(edges(0.0, 1.0, 5), ["0", "0.2", "0.4", "0.6", "0.8", "1"]);
        assert_eq!(edges(-0.3, 0.3, 2), ["-0.3", "0", "0.3"]);
        assert_eq!(
            edges(1e9, 1e9 + 0.5, 2),
            ["1000000000", "1000000000.25", "1000000000.5"]
        );
        assert_eq!(edges(0.0, 4e-9, 2), ["0", "2e-9", "4e-9"]);
    }
}
