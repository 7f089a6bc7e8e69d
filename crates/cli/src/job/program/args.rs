//! `--arg` and `--args-json`: the program's `args` object.

use datasets::{text_note, typed_value};
use serde_json::{Map, Value};
use shared::api::Args;

use crate::job::{json_arg, run_notes};
use crate::terminal::failure::Failure;

/// Merges `--args-json` and the `--arg` pairs, which take precedence.
pub(super) fn read(json: Option<&str>, pairs: &[String]) -> Result<Option<Args>, Failure> {
    let whole = json.map(json_arg::read).transpose()?;
    let mut fields = pairs.iter().map(|pair| field(pair)).peekable();
    if fields.peek().is_none() {
        return Ok(whole);
    }
    let mut object: Map<String, Value> = match whole {
        None => Map::new(),
        Some(whole) => serde_json::from_str(whole.text()).map_err(|_| {
            Failure::usage("--args-json must be an object when --arg is also given")
        })?,
    };
    for field in fields {
        let (name, value) = field?;
        object.insert(name, value);
    }
    Ok(Some(Value::Object(object).into()))
}

fn field(typed: &str) -> Result<(String, Value), Failure> {
    let (name, text) = typed.split_once('=').ok_or_else(|| {
        Failure::usage(format!(
            "--arg {typed} has no value; write --arg {typed}=VALUE"
        ))
    })?;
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
