//! The `cluster` and `curl` commands that are equivalent to a body of `POST /api/jobs/run`.

use serde_json::value::RawValue;
use shared::ids::Digest32;

use crate::json::{self, Object, plain};

/// Fields whose option has the same name, in kebab case.
const SAME: [&str; 24] = [
    "argv0",
    "checkRate",
    "deterministic",
    "gpu",
    "group",
    "locale",
    "maxFailures",
    "memoryMb",
    "name",
    "onShardError",
    "priority",
    "private",
    "purpose",
    "random",
    "redundancy",
    "seed",
    "session",
    "stdin",
    "timeZone",
    "timeoutMs",
    "tolerance",
    "units",
    "unitsPerShard",
    "verifyOn",
];

/// Returns the `cluster` command. `input` has the options that give a dataset's items. A field without an option is
/// named in a comment, never dropped silently.
pub fn cluster(request: &str, input: &[(&str, String)], host: &str) -> String {
    let mut fields: Object = serde_json::from_str(request).unwrap_or_default();
    fields.0.extend(
        fields
            .get("requires")
            .and_then(|it| json::object(it))
            .unwrap_or_default()
            .0,
    );
    let file = match fields.get("language").map(|it| plain(it)).as_deref() {
        Some("python") => "script.py",
        Some("wasm") => "script.wasm",
        _ => "script.js",
    };
    let mut words = vec![format!(
        "cluster {} {file}",
        if input.is_empty() { "run" } else { "map" }
    )];
    words.extend(input.iter().map(|(name, value)| option(name, value)));
    let mut lacking = Vec::new();
    for (name, value) in &fields.0 {
        match options(name, value, &fields) {
            Some(options) => words.extend(options),
            None => lacking.push(name.as_str()),
        }
    }
    words.push(option("host", host));
    words.extend(fields.get("argv").map(|argv| {
        list(argv)
            .iter()
            .fold("--".to_owned(), |all, it| all + " " + &quoted(it))
    }));
    let program = fields
        .get("code")
        .map(|it| format!("cat > {file} {}\n", here_document(&plain(it))));
    let note = (!lacking.is_empty())
        .then(|| format!("# Only the curl command has: {}\n", lacking.join(", ")));
    program.unwrap_or_default() + &note.unwrap_or_default() + &words.join(" \\\n  ")
}

pub fn curl(request: &str, host: &str) -> String {
    format!(
        "curl {} -H \"Authorization: Bearer $CLIENT_API_KEY\" --json @- {}",
        quoted(&format!("{host}/api/jobs/run")),
        here_document(request)
    )
}

/// Returns the options for one field; `None` if the command cannot express it.
fn options(field: &str, value: &RawValue, fields: &Object) -> Option<Vec<String>> {
    let entries = || json::object(value).unwrap_or_default().0.into_iter();
    let kebab: String = field
        .chars()
        .flat_map(|it| {
            it.is_uppercase()
                .then_some('-')
                .into_iter()
                .chain([it.to_ascii_lowercase()])
        })
        .collect();
    let (name, values) = match (field, value.get()) {
        ("language" | "code" | "program" | "argv" | "quorum" | "items" | "requires", _)
        | ("args", "{}")
        | ("speculation", "true") => return Some(Vec::new()),
        ("speculation", _) => return Some(vec!["--no-speculation".into()]),
        ("args", json) => ("args-json", vec![json.into()]),
        ("reducer", json) => (
            field,
            vec![short_reducer(value).unwrap_or_else(|| json.into())],
        ),
        ("redundancy", "\"quorum\"") => (
            field,
            vec![
                fields
                    .get("quorum")
                    .map_or("quorum".into(), |it| format!("quorum:{it}")),
            ],
        ),
        ("features", _) => ("feature", list(value)),
        ("collect", _) => (field, list(value)),
        ("okExit", _) => ("ok-exit", vec![list(value).join(",")]),
        ("env", _) => (
            field,
            entries()
                .map(|(name, value)| format!("{name}={}", plain(&value)))
                .collect(),
        ),
        // The files are expected under the same names in the command's working directory.
        ("files", _) => ("file", entries().map(|it| it.0).collect()),
        // A copied job has only the hashes of its wheels.
        ("packages", _) if list(value).iter().all(|it| it.parse::<Digest32>().is_err()) => {
            ("package", list(value))
        }
        (_, "false") => return Some(Vec::new()),
        _ if !SAME.contains(&field) => return None,
        (_, "true") => return Some(vec![format!("--{kebab}")]),
        _ => (&*kebab, vec![plain(value)]),
    };
    Some(values.iter().map(|it| option(name, it)).collect())
}

/// Returns a reducer as in `top:lift,10`; `None` if only JSON can express it.
fn short_reducer(reducer: &RawValue) -> Option<String> {
    let (mut kind, mut parameters) = (String::new(), Vec::new());
    for (name, value) in json::object(reducer)?.0 {
        match name.as_str() {
            "type" => kind = plain(&value),
            "field" | "count" => parameters.push(plain(&value)),
            "fields" => parameters = list(&value),
            _ => return None,
        }
    }
    let separator = if parameters.is_empty() { "" } else { ":" };
    parameters
        .iter()
        .all(|it| !it.contains(','))
        .then(|| kind + separator + &parameters.join(","))
}

fn list(value: &RawValue) -> Vec<String> {
    let values: Vec<Box<RawValue>> = serde_json::from_str(value.get()).unwrap_or_default();
    values.iter().map(|it| plain(it)).collect()
}

fn option(name: &str, value: &str) -> String {
    format!(
        "--{name}{}{}",
        if value.starts_with('-') { '=' } else { ' ' },
        quoted(value)
    )
}

/// Unlike `shlex`, this leaves `a=1,2` unquoted.
fn quoted(word: &str) -> String {
    let is_plain = !word.is_empty()
        && word
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "_.,:/=%@+-".contains(it));
    if is_plain {
        word.into()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}

fn here_document(text: &str) -> String {
    let mut end = "END".to_owned();
    while text.lines().any(|it| it == end) {
        end.push('_');
    }
    format!("<<'{end}'\n{}\n{end}", text.trim_suffix('\n'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sweep_becomes_a_map_command_whose_values_stay_text() {
        let request = r#"{"code":"END","items":"ab","reducer":{"type":"top","field":"lift","count":3},"maxFailures":2,"name":"-$(it's)","tolerance":1e-9,"knownResults":[]}"#;
        let command = cluster(request, &[("grid", "a=0..1".into())], "h").replace("\\\n  ", "");
        let lines = [
            "cat > script.js <<'END_'\nEND\nEND_",
            "# Only the curl command has: knownResults",
            r"cluster map script.js --grid a=0..1 --reducer top:lift,3 --max-failures 2 --name='-$(it'\''s)' --tolerance 1e-9 --host h",
        ];
        assert_eq!(command, lines.join("\n"));
    }

    #[test]
    fn field_with_a_comma_needs_the_json_form() {
        let reducer = r#"{"type":"top","field":"a,5"}"#;
        assert!(cluster(&format!(r#"{{"reducer":{reducer}}}"#), &[], "h").contains(reducer));
    }
}
