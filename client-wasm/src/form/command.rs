//! The form fields of a WASI command, and the request fields that they stand for.

use serde_json::{Map, Value};

use super::draft::Draft;
use super::field::{Field, FieldError};

/// The request fields of command mode.
pub(super) const COMMAND_FIELDS: [&str; 5] = ["argv", "stdin", "env", "okExit", "collect"];

impl Draft {
    /// Whether the per-item program is a WASI command, as opposed to a program that reads and prints JSON.
    pub fn is_command(&self) -> bool {
        self[Field::ItemLanguage] == "wasm" && self[Field::Stdin] != "json"
    }

    /// Returns the command's request fields as JSON without braces, or the first invalid field.
    pub fn command(&self) -> Result<String, FieldError> {
        let mut fields = Map::new();
        let mut set = |name: &str, value: Value| fields.insert(name.to_owned(), value);
        if self[Field::Stdin] != "json" {
            set("argv", self.words(Field::Argv)?.into());
        }
        if self[Field::Stdin] == "item" {
            set("stdin", "item".into());
        }
        let env = self.words(Field::Env)?;
        let env = env.iter().map(|word| {
            let (name, value) = word.split_once('=')?;
            Some((name.to_owned(), Value::from(value)))
        });
        let env: Map<String, Value> = env
            .collect::<Option<_>>()
            .ok_or_else(|| FieldError::new(Field::Env, "Write each variable as NAME=VALUE."))?;
        if !env.is_empty() {
            set("env", env.into());
        }
        let codes = self[Field::OkExit].split([',', ' ']);
        let codes = codes.filter(|it| !it.is_empty()).map(str::parse::<u8>);
        let codes: Vec<u8> = codes.collect::<Result<_, _>>().map_err(|_| {
            FieldError::new(
                Field::OkExit,
                "Exit codes are numbers up to 255, such as 0, 10, 20.",
            )
        })?;
        if !codes.is_empty() {
            set("okExit", codes.into());
        }
        let patterns = self.words(Field::Collect)?;
        if !patterns.is_empty() && self[Field::Stdin] != "json" {
            set("collect", patterns.into());
        }
        let json = Value::from(fields).to_string();
        Ok(json[1..json.len() - 1].to_owned())
    }

    /// Fills the form fields from a request.
    pub(super) fn load_command(&mut self, request: &Value) {
        let line = |words: Vec<String>| {
            let words = words.iter().map(|word| {
                match word.contains([' ', '\t', '\n', '"', '\'', '\\', '#']) || word.is_empty() {
                    true => shlex::try_quote(word).unwrap_or_default(),
                    false => word.into(),
                }
            });
            words.collect::<Vec<_>>().join(" ")
        };
        let plain = |value: &Value| {
            value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned)
        };
        for (field, name) in [
            (Field::Argv, "argv"),
            (Field::OkExit, "okExit"),
            (Field::Collect, "collect"),
        ] {
            let words = request[name].as_array().into_iter().flatten();
            self[field] = line(words.map(plain).collect());
        }
        let env = request["env"].as_object().into_iter().flatten();
        self[Field::Env] = line(
            env.map(|(name, value)| format!("{name}={}", plain(value)))
                .collect(),
        );
        let stdin = match (request["stdin"].as_str(), request["argv"].is_array()) {
            (Some("item"), _) => "item",
            (None, false) => "json",
            _ => "",
        };
        stdin.clone_into(&mut self[Field::Stdin]);
    }

    /// Splits like a shell, without any expansion.
    fn words(&self, field: Field) -> Result<Vec<String>, FieldError> {
        shlex::split(&self[field]).ok_or_else(|| FieldError::new(field, "A quote is not closed."))
    }
}
