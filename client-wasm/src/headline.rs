//! The few named values that state a job's answer, which its page shows in large type.

use serde_json::value::RawValue;

use crate::format::undirected;
use crate::json;
use crate::results::{Cell, ResultTable};

/// More values are no headline, and are left to a table or to the JSON.
const MAX_FIGURES: usize = 8;
/// A longer value is not legible in large type on a phone.
pub const MAX_LARGE_CHARS: usize = 26;

/// A value with its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Figure {
    pub name: String,
    pub value: String,
    /// The exact decimal value, if `value` is rounded.
    pub exact: Option<String>,
}

impl Figure {
    pub fn new(name: &str, value: &str) -> Self {
        Self {
            name: undirected(name),
            value: undirected(value),
            exact: None,
        }
    }
}

/// The hit of a search, or the best row of a ranking.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BestRow {
    /// The value by which it was ranked, then its inputs, then its other values.
    pub figures: Vec<Figure>,
    /// The item or shard, as in `Item 12`.
    pub origin: String,
    /// Whether the table has anything that the figures lack.
    pub has_more: bool,
}

impl BestRow {
    /// Takes the first row of a table, whose results are ranked by the field `ranked` unless it is that of a search.
    pub fn of(table: &ResultTable, ranked: Option<&str>) -> Option<Self> {
        let (entry, (unit, heads)) = (table.entries.first()?, table.heads.split_first()?);
        let (input_heads, result_heads) = heads.split_at_checked(entry.inputs.len())?;
        let inputs = input_heads.iter().zip(&entry.inputs);
        let mut figures = Vec::from_iter(inputs.map(|(name, value)| Figure::new(name, value)));
        let cells = entry.rows.first()?;
        let mut has_more = table.entries.len() > 1 || entry.rows.len() > 1;
        for (name, cell) in result_heads.iter().zip(cells) {
            let Cell::Value(value) = cell else {
                has_more = true;
                continue;
            };
            // A plain value among records spans all their columns.
            let name = if cells.len() < result_heads.len() {
                "Result"
            } else {
                name
            };
            let figure = Figure::new(name, value);
            if ranked.is_some_and(|field| field == name || cells.len() == 1) {
                figures.retain(|it| *it != figure);
                figures.insert(0, figure);
            } else if !figures.contains(&figure) {
                figures.push(figure);
            }
        }
        figures.retain(|it| !it.value.is_empty());
        has_more |= figures.len() > MAX_FIGURES;
        figures.truncate(MAX_FIGURES);
        Some(Self {
            figures,
            origin: format!("{unit} {}", undirected(&entry.label)),
            has_more,
        })
    }
}

/// Whether a value is short, and has no parts.
pub fn is_brief(value: &RawValue) -> bool {
    let json = value.get();
    !json.starts_with(['{', '[']) && json.chars().nth(MAX_LARGE_CHARS).is_none()
}

/// Returns the fields of a run's result, as JSON, if it is an object of a few brief values.
pub fn fields(value: &RawValue) -> Option<Vec<Figure>> {
    let fields = json::object(value)?.0;
    let fits = (1..=MAX_FIGURES).contains(&fields.len()) && fields.iter().all(|it| is_brief(&it.1));
    fits.then(|| Vec::from_iter(fields.iter().map(|(name, it)| Figure::new(name, it.get()))))
}

#[cfg(test)]
mod tests {
    use serde_json::from_str;

    use super::*;

    fn best(item: &str, values: &[&str], ranked: Option<&str>) -> (String, bool) {
        let pairs = values.iter().map(|it| {
            let line = format!(r#"{{"index":5,"value":{it}}}"#);
            (from_str(&line).unwrap(), from_str(item).ok())
        });
        let table = ResultTable::of(&Vec::from_iter(pairs), "Item", 30);
        let best = BestRow::of(&table, ranked).unwrap();
        assert_eq!(best.origin, "Item 5");
        let figures = best
            .figures
            .iter()
            .map(|it| format!("{}={}", it.name, it.value));
        (Vec::from_iter(figures).join(" "), best.has_more)
    }

    #[test]
    fn ranked_value_comes_first_and_a_repeated_input_once() {
        let record = r#"{"x":2,"time":7,"score":9}"#;
        assert_eq!(
            best(r#"{"x":2}"#, &[record], Some("score")),
            ("score=9 x=2 time=7".into(), false)
        );
        assert_eq!(
            best(r#"{"x":2}"#, &["10", record], Some("score")),
            ("Result=10 x=2".into(), true)
        );
    }

    #[test]
    fn hit_follows_its_input_and_leaves_files_to_the_table() {
        assert_eq!(
            best("3", &["true"], None),
            ("Input=3 Result=true".into(), false)
        );
        assert_eq!(
            best("", &[r#"{"n":1,"image":{"$bytes":"AA=="}}"#], None),
            ("n=1".into(), true)
        );
    }

    #[test]
    fn only_a_flat_object_of_brief_values_has_fields() {
        let count = |json| fields(from_str(json).unwrap()).map(|it| it.len());
        assert_eq!(count(r#"{"pi":3.14,"unit":"m"}"#), Some(2));
        for other in [
            "{}",
            "[1]",
            r#"{"a":[1]}"#,
            r#"{"a":"abcdefghijklmnopqrstuvwxyz"}"#,
        ] {
            assert_eq!(count(other), None, "{other}");
        }
    }
}
