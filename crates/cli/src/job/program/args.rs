//! `--arg` and `--args-json`: the program's `args` object.

use datasets::{may_be_version, text_note, typed_value};
use http_api::Args;
use serde_json::{Value, json};

use crate::job::{json_arg, run_notes};
use crate::terminal::failure::Failure;

/// Merges `--args-json` and the `--arg` pairs, which take precedence.
pub(super) fn read(json: Option<&str>, pairs: &[String]) -> Result<Option<Args>, Failure> {
    let whole = json.map(json_arg::read).transpose()?;
    let mut fields = pairs.iter().map(|pair| field(pair)).peekable();
    if fields.peek().is_none() {
        return Ok(whole);
    }
    let members = match &whole {
        None => "",
        // It stays text, because parsing would round long integers.
        Some(whole) => (whole
            .text()
            .strip_prefix('{')
            .and_then(|it| it.strip_suffix('}')))
        .ok_or_else(|| Failure::usage("--args-json must be an object when --arg is also given"))?,
    };
    let mut all = Vec::from_iter((!members.trim().is_empty()).then(|| members.to_owned()));
    for field in fields {
        let (name, value) = field?;
        all.push(format!("{}:{value}", json!(name)));
    }
    // The last of two members with one name counts.
    let merged = Args::from_text(&format!("{{{}}}", all.join(",")));
    Ok(Some(
        merged.expect("members of JSON objects form an object"),
    ))
}

fn field(typed: &str) -> Result<(String, Value), Failure> {
    let (name, text) = typed.split_once('=').ok_or_else(|| {
        Failure::usage(format!(
            "--arg {typed} has no value; write --arg {typed}=VALUE"
        ))
    })?;
    if may_be_version(text) {
        return Err(Failure::usage(format!(
            "--arg {typed} would lose its final zero; write --arg {name}={} for the number, or --args-json '{}' for text",
            typed_value(text),
            json!({name: text})
        )));
    }
    run_notes::print(text_note(name, text).as_slice());
    Ok((name.to_owned(), typed_value(text)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::typed_value;

    #[test]
    fn arg_is_a_number_only_if_lossless() {
        for (text, meant) in [
            ("12", json!(12)),
            ("-0.5", json!(-0.5)),
            ("1e3", json!(1000.0)),
            ("true", json!(true)),
            ("null", json!(null)),
            ("01234", json!("01234")),
            ("12345678901234567", json!("12345678901234567")),
            ("1e999", json!("1e999")),
            (" 1", json!(" 1")),
            ("0x10", json!("0x10")),
            ("", json!("")),
            ("a=b", json!("a=b")),
        ] {
            assert_eq!(typed_value(text), meant, "{text}");
        }
    }
}
