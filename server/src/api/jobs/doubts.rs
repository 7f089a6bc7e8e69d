//! Refuses a program that may use a column about which its dataset has a doubt.
//!
//! A program is spared only if it visibly takes nothing from its item but other columns.

use std::collections::BTreeSet;

use http_api::program_reads::{Use, is_in_word, item_use};
use http_api::{DatasetView, ProblemKind};
use serde_json::Value;
use shared::language::Language;

use crate::http::problem::ApiError;

/// The most doubts in a refusal.
const MAX_LISTED: usize = 10;

/// `body` is the submission, and `code` the source of a program that is not compiled.
pub(super) fn check(
    dataset: &DatasetView,
    body: &Value,
    language: Language,
    code: &str,
) -> Result<(), ApiError> {
    if dataset.doubts.is_empty() {
        return Ok(());
    }
    let words = BTreeSet::from_iter(code.split(|it| !is_in_word(it)));
    let names = |column: &str| match column.chars().all(is_in_word) {
        true => words.contains(column),
        false => code.contains(column),
    };
    let may_use_any = match language {
        // A command gets the cells in its arguments as they were written.
        Language::Wasm => body["argv"].as_array().is_none_or(|argv| {
            let has_item = |word: &Value| word.as_str().is_some_and(|it| it.contains("{}"));
            !body["stdin"].is_null() || argv.iter().any(has_item)
        }),
        Language::Javascript | Language::Python => {
            let columns = Vec::from_iter(dataset.columns.iter().map(|it| it.name.clone()));
            let columns = [columns, fields_of_first_item(dataset)].concat();
            match item_use(code, language, &columns).0 {
                Use::Fields => false,
                Use::PassedOn => !columns.iter().any(|it| names(it)),
                Use::Unknown => true,
            }
        }
    };
    let reducer = body["reducer"].to_string();
    let is_reduced = |column: &str| reducer.contains(&Value::from(column).to_string());
    let found = dataset.doubts.iter().filter(|doubt| {
        let column = doubt.column.as_deref();
        column.is_none_or(|it| may_use_any || names(it) || is_reduced(it))
    });
    let lines = Vec::from_iter(found.take(MAX_LISTED).map(|it| format!("{}.", it.message)));
    match lines.is_empty() {
        true => Ok(()),
        false => Err(ApiError::Refused(
            ProblemKind::DoubtfulInput,
            lines.join("\n"),
        )),
    }
}

/// A dataset that was joined from several tables lists no columns.
fn fields_of_first_item(dataset: &DatasetView) -> Vec<String> {
    type Fields = std::collections::BTreeMap<String, serde::de::IgnoredAny>;
    let first = dataset.sample.first().map_or("", |item| item.get());
    let fields: Fields = serde_json::from_str(first).unwrap_or_default();
    fields.into_keys().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Whether a submission is refused over a table whose column `width` is in doubt.
    fn is_refused(language: Language, code: &str, body: &Value) -> bool {
        let dataset = json!({
            "dataset": "0".repeat(32), "items": 1, "bytes": 1, "format": "ndjson", "jobs": 0,
            "createdAt": "2026-01-01T00:00:00.000Z", "expiresAt": null,
            "sample": [{"part": "rail", "width": "-", "margin": 5}],
            "doubts": [{"column": "width", "message": "Line 2 is odd"}],
        });
        let dataset = serde_json::from_str(&dataset.to_string()).unwrap();
        check(&dataset, body, language, code).is_err()
    }

    #[test]
    fn javascript_is_spared_only_if_it_takes_other_columns() {
        for code in [
            "return 1",
            "return (item.margin * 2)",
            "const { margin } = item;\nreturn margin",
            "// Doubles a row.\nexport default (row) => row.margin * 2;",
            "export default row => ({ ...row, twice: row['margin'] * 2 });",
            "export default async function* ({ margin }, { args }) { yield args.list[margin]; }",
            "function f(r) { r.twice = r?.margin * 2; return r; }\nexport default f;",
            "var p_default = (row) => row.margin;\nexport {\n  p_default as default\n};",
        ] {
            assert!(
                !is_refused(Language::Javascript, code, &json!({})),
                "{code}"
            );
        }
        for code in [
            "return item.width + item.margin",
            "export default ({ width }) => width;",
            "export default (row) => row;",
            "export default (row, job) => row[job.args.column] + row.margin;",
            "export default (row) => row['wid' + 'th'] + row.margin;",
            "export default (r) => Object.values(r).length + r.margin;",
            "export default ({ part, ...rest }) => Object.values(rest);",
            "export default (r) => { for (const k in r) if (k != 'part') f(r[k]); };",
            "export default wrap(score);",
            "return row => Object.values(row);",
            "module.exports = (row) => row.margin;",
        ] {
            assert!(is_refused(Language::Javascript, code, &json!({})), "{code}");
        }
        let copy = "export default (row) => ({ ...row, twice: row.margin * 2 });";
        let reduced = json!({"reducer": {"type": "sum", "fields": ["width"]}});
        assert!(is_refused(Language::Javascript, copy, &reduced));
    }

    #[test]
    fn python_is_spared_only_if_it_takes_other_columns() {
        for (code, expected) in [
            ("item['margin'] * 2", false),
            (
                "def run(row):\n    return row['margin'] + row.get('part', 0)",
                false,
            ),
            ("def twice(margin, part):\n    return margin * 2", false),
            (
                "def run(item):\n    return {**item, 'x': item['margin']}",
                false,
            ),
            ("def run(width):\n    return width", true),
            (
                "def run(margin, **rest):\n    return sum(rest.values())",
                true,
            ),
            (
                "def run(row):\n    return row['margin'], sum(row.values())",
                true,
            ),
            (
                "def run(row):\n    return row['part'], predict([row])",
                true,
            ),
            ("from model import run", true),
        ] {
            assert_eq!(
                is_refused(Language::Python, code, &json!({})),
                expected,
                "{code}"
            );
        }
    }

    #[test]
    fn command_is_spared_unless_it_gets_the_whole_item() {
        for (body, expected) in [
            (json!({"argv": ["{width}"]}), false),
            (json!({"argv": ["{}"]}), true),
            (json!({"argv": [], "stdin": "item"}), true),
            (json!({}), true),
        ] {
            assert_eq!(is_refused(Language::Wasm, "", &body), expected, "{body}");
        }
    }
}
