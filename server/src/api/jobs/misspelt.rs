//! Detection of probably misspelt fields in a submission.
//!
//! Other unknown fields are ignored, because programs may send fields of their own.

use http_api::spelling::probably_meant;
use serde_json::{Map, Value};

/// Top-level fields of the request.
const OF_JOB: &[&str] = &[
    "code",
    "args",
    "timeoutMs",
    "executionModel",
    "shardConfig",
    "reducer",
    "allowDowngrade",
    "seed",
    "random",
    "priority",
    "onShardError",
    "speculation",
    "maxFailures",
    "redundancy",
    "tolerance",
    "requires",
    "private",
    "purpose",
];
/// Fields of `shardConfig`.
const OF_SHARDS: &[&str] = &["totalUnits", "unitsPerShard"];

/// Maximum unknown fields examined; a client that sends more does so on purpose.
const MOST: usize = 20;

/// Returns a note with one sentence per misspelt field, or `None` if there are none.
pub(in crate::api) fn note(body: &Value) -> Option<String> {
    let shards = body.get("shardConfig").and_then(Value::as_object);
    let fields = [(body.as_object(), OF_JOB), (shards, OF_SHARDS)];
    let sentences: Vec<String> = fields
        .into_iter()
        .filter_map(|(given, known)| Some(misspellings(given?, known)))
        .flatten()
        .collect();
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

fn misspellings(given: &Map<String, Value>, known: &'static [&'static str]) -> Vec<String> {
    let plain = |name: &str| name.replace(['_', '-'], "").to_ascii_uppercase();
    let names: Vec<String> = known.iter().map(|name| plain(name)).collect();
    let unknown = given.keys().filter(|name| !known.contains(&name.as_str()));
    unknown
        .take(MOST)
        .filter_map(|name| {
            let meant = probably_meant(&plain(name), names.iter().map(String::as_str))?;
            let index = names.iter().position(|name| name == meant)?;
            let meant = known[index];
            // A client that also sets the correct field needs no hint.
            (!given.contains_key(meant))
                .then(|| format!("The field '{name}' was ignored; '{meant}' is probably meant."))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_misspelt_fields_get_a_note() {
        let note = |body| note(&body).unwrap_or_default();
        assert_eq!(
            note(json!({"code": "1", "execution_model": "sharded"})),
            "The field 'execution_model' was ignored; 'executionModel' is probably meant."
        );
        assert!(note(json!({"timeout": 5})).contains("'timeoutMs'"));
        assert!(note(json!({"shardConfig": {"total_units": 5}})).contains("'totalUnits'"));
        assert_eq!(note(json!({"code": "1", "label": "x", "id": 7})), "");
        assert_eq!(note(json!({"timeout": 5, "timeoutMs": 5})), "");
        assert_eq!(note(json!([1])), "");
    }
}
