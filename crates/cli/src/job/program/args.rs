//! `--arg` and `--args-json`: the program's `args` object.

use std::collections::BTreeMap;

use datasets::{text_note, typed_values};
use http_api::Args;
use serde_json::json;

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
    let mut given = BTreeMap::new();
    for field in fields {
        let (name, value) = field?;
        if let Some(earlier) = given.insert(name.clone(), value.clone())
            && earlier != value
        {
            return Err(Failure::usage(format!(
                "--arg {name} has two values, {earlier} and {value}; keep one, or run both with `cluster map --grid`"
            )));
        }
        all.push(format!("{}:{value}", json!(name)));
    }
    // The last of two members with one name counts.
    let merged = Args::from_text(&format!("{{{}}}", all.join(",")));
    Ok(Some(
        merged.expect("members of JSON objects form an object"),
    ))
}

/// Returns the name of an `--arg`, and its value as JSON.
fn field(typed: &str) -> Result<(String, String), Failure> {
    let (name, text) = typed.split_once('=').ok_or_else(|| {
        Failure::usage(format!(
            "--arg {typed} has no value; write --arg {typed}=VALUE"
        ))
    })?;
    let values = typed_values(&[text]).map_err(|(_, problem)| {
        Failure::usage(format!(
            "--arg {typed} {problem}; write it another way, or use --args-json '{}' for text",
            json!({name: text})
        ))
    })?;
    let value = values.concat();
    if value.starts_with('"') {
        run_notes::print(text_note(name, text).as_slice());
    }
    Ok((name.to_owned(), value))
}

#[cfg(test)]
mod tests {
    use super::{field, read};

    #[test]
    fn arg_may_replace_a_member_of_the_json_but_not_another_arg() {
        let pairs = ["x=1", "x=1", "x=2"].map(str::to_owned);
        assert!(read(Some(r#"{"x":0}"#), &pairs[..2]).is_ok());
        let refusal = read(None, &pairs).unwrap_err().into_text();
        assert!(refusal.contains("two values, 1 and 2"), "{refusal}");
    }

    #[test]
    fn arg_is_read_like_a_cell() {
        for (text, json) in [
            ("12", "12"),
            ("-.5", "-0.5"),
            ("+20", "20"),
            ("2.50", "2.50"),
            ("1e3", "1000"),
            ("1e30", "1e30"),
            ("False", "false"),
            ("null", "null"),
            ("None", "null"),
            ("31.01.2026", r#""2026-01-31""#),
        ] {
            assert_eq!(field(&format!("x={text}")).unwrap().1, json);
        }
        for text in [
            "01234",
            "12345678901234567",
            "+4915112345678",
            "1e999",
            "inf",
            "none",
            "NA",
            "64,128",
            " 1",
            "0x10",
            "",
            "a=b",
        ] {
            assert_eq!(
                field(&format!("x={text}")).unwrap().1,
                format!("\"{text}\"")
            );
        }
        for text in ["x=01/02/2026", "x=0.12345678901234567890123"] {
            assert!(field(text).unwrap_err().into_text().contains("--args-json"));
        }
    }
}
