//! The `--reducer NAME:FIELDS` parser.

use http_api::ReducerView;
use shared::reduce::{self, Parameter};

use crate::terminal::failure::Failure;

pub(super) fn help() -> String {
    format!(
        "How to combine the results: {}. Takes fields, like sum:hits,samples, min:value or top:score,10, or JSON \
         [default: collect for items, sum:hits,samples with --units]",
        reduce::names().join(", ")
    )
}

/// Parses `--reducer`. The server validates the parameters.
pub(super) fn read(typed: &str) -> Result<ReducerView, Failure> {
    if typed.trim_start().starts_with('{') {
        let whole = serde_json::from_str(typed);
        return whole.map_err(|error| {
            Failure::usage(format!("--reducer is not a valid reducer in JSON: {error}"))
        });
    }
    let (name, fields) = match typed.split_once(':') {
        Some((name, fields)) => (name.to_lowercase(), Some(fields)),
        None => (typed.to_lowercase(), None),
    };
    if !reduce::names().contains(&name.as_str()) {
        return Err(Failure::usage(format!(
            "--reducer must be one of: {}",
            reduce::names().join(", ")
        )));
    }
    let reducer = ReducerView::new(name.as_str());
    Ok(match (name.as_str(), fields) {
        (_, None) => reducer,
        ("min" | "max", Some(field)) => reducer.with("field", Parameter::Text(field.to_owned())),
        ("top" | "bottom", Some(fields)) => {
            let (field, count) = fields.rsplit_once(',').unwrap_or((fields, "1"));
            let count: u32 = count.trim().parse().map_err(|_| {
                Failure::usage(format!("--reducer {typed}: write one field and the number of results, like {name}:score,10"))
            })?;
            reducer
                .with("field", Parameter::Text(field.to_owned()))
                .with("count", Parameter::Number(count.into()))
        }
        ("first" | "count" | "collect", Some(_)) => {
            return Err(Failure::usage(format!("--reducer {name} takes no fields")));
        }
        ("sum" | "mean", Some(fields)) => {
            let fields = fields.split(',').map(|field| field.trim().to_owned());
            reducer.with("fields", Parameter::Texts(fields.collect()))
        }
        (name, Some(_)) => {
            return Err(Failure::usage(format!(
                "--reducer {typed}: write it in JSON, like '{{\"type\": \"{name}\", …}}'"
            )));
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reducer_parses_from_name_and_fields_or_json() {
        for (typed, sent) in [
            ("count", r#"{"type":"count"}"#),
            (
                "sum:hits, samples",
                r#"{"type":"sum","fields":["hits","samples"]}"#,
            ),
            ("top:x,10", r#"{"type":"top","field":"x","count":10}"#),
            ("Min:value", r#"{"type":"min","field":"value"}"#),
            (
                r#"{"type":"max","field":"x"}"#,
                r#"{"type":"max","field":"x"}"#,
            ),
        ] {
            assert_eq!(serde_json::to_string(&read(typed).unwrap()).unwrap(), sent);
        }
        for typed in ["median", "top:x,y", "first:x", "histogram:x", "{}"] {
            assert!(read(typed).is_err(), "{typed}");
        }
    }
}
