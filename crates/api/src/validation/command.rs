//! Validation of the WASI command fields, and their place in a job's `code`.
//!
//! A compiled program has no source, so its `code` is a line that names its hash and, if there are command fields, a
//! line of JSON. They are signed, stored and shown to volunteers like any other code.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::Value;
use shared::ids::Digest32;
use shared::language::Language;

use super::request::{Fields, JobLimits, given};
use crate::CommandFields;

const NAMES: [&str; 6] = ["argv", "argv0", "stdin", "env", "okExit", "collect"];

/// An invalid command field. The message is shown to clients.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    #[error("{0} requires language 'wasm'; pass values to other programs as 'args'.")]
    Language(&'static str),
    #[error("argv must be a list of strings without NUL characters.")]
    Argv,
    #[error("argv0 must be a string without NUL characters.")]
    Argv0,
    #[error("stdin must be 'item', and requires 'items'.")]
    Stdin,
    #[error(
        "env must be an object that maps names without '=' to strings, all without NUL characters."
    )]
    Env,
    #[error("okExit must be a list of one or more exit codes from 0 to 255.")]
    OkExit,
    #[error("collect must be a glob pattern without '..', such as 'out/*.png', or a list of them.")]
    Collect,
    #[error(
        "The command fields have {bytes} bytes as JSON, and the limit is {max}; pass large data as 'files'."
    )]
    TooLong { bytes: usize, max: usize },
}

pub(super) fn read(
    fields: &Fields,
    language: Language,
    limits: &JobLimits,
) -> Result<CommandFields, CommandError> {
    match NAMES.into_iter().find(|name| given(fields, name).is_some()) {
        None => return Ok(CommandFields::default()),
        Some(name) if language != Language::Wasm => return Err(CommandError::Language(name)),
        Some(_) => {}
    }
    let is_c_string = |text: &String| !text.contains('\0');
    let are_arguments = |argv: &Vec<String>| argv.iter().all(is_c_string);
    let are_variables = |env: &BTreeMap<String, String>| {
        let is_name = |name: &String| !name.is_empty() && !name.contains(['=', '\0']);
        env.keys().all(is_name) && env.values().all(is_c_string)
    };
    let is_glob = |glob: &String| !glob.is_empty() && glob.split('/').all(|part| part != "..");
    let are_globs = |globs: &Vec<String>| globs.iter().all(is_glob);
    let has_codes = |codes: &Vec<u8>| !codes.is_empty();
    let has_items = given(fields, "items").is_some();
    let globs = given(fields, "collect").map(|globs| match globs.is_string() {
        true => Value::Array(vec![globs.clone()]),
        false => globs.clone(),
    });
    let command = CommandFields {
        argv: typed(given(fields, "argv"), are_arguments, CommandError::Argv)?,
        argv0: typed(given(fields, "argv0"), is_c_string, CommandError::Argv0)?,
        stdin: typed(given(fields, "stdin"), |_| has_items, CommandError::Stdin)?,
        env: typed(given(fields, "env"), are_variables, CommandError::Env)?.unwrap_or_default(),
        ok_exit: typed(given(fields, "okExit"), has_codes, CommandError::OkExit)?
            .unwrap_or_default(),
        collect: typed(globs.as_ref(), are_globs, CommandError::Collect)?.unwrap_or_default(),
    };
    let (bytes, max) = (json_of(&command).len(), limits.max_code_bytes);
    if bytes > max {
        return Err(CommandError::TooLong { bytes, max });
    }
    Ok(command)
}

fn typed<T: DeserializeOwned>(
    value: Option<&Value>,
    is_valid: impl FnOnce(&T) -> bool,
    error: CommandError,
) -> Result<Option<T>, CommandError> {
    let read = |value| T::deserialize(value).ok().filter(is_valid).ok_or(error);
    value.map(read).transpose()
}

fn json_of(command: &CommandFields) -> String {
    serde_json::to_string(command).expect("strings and numbers are JSON")
}

/// Returns the `code` of a compiled program.
pub(super) fn code_of(program: Digest32, command: &CommandFields) -> String {
    let title = format!("A compiled program with the SHA-256 {program}\n");
    if *command == CommandFields::default() {
        return title;
    }
    format!("{title}{}\n", json_of(command))
}

/// Returns the command fields in the `code` of a compiled program.
pub fn command_in(code: &str) -> CommandFields {
    let json = code.lines().nth(1);
    let command = json.and_then(|json| serde_json::from_str(json).ok());
    command.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const LIMITS: JobLimits = JobLimits {
        max_code_bytes: 200,
        max_args_bytes: 1000,
        default_timeout_ms: 0,
        max_collect_bytes: 1 << 20,
    };

    fn read_wasm(body: &Value) -> Result<CommandFields, CommandError> {
        read(body.as_object().unwrap(), Language::Wasm, &LIMITS)
    }

    #[test]
    fn command_fields_round_trip_through_code() {
        let program = Digest32::of(b"program");
        for fields in [
            json!({}),
            json!({"argv": []}),
            json!({"argv0": "gunzip"}),
            json!({"argv": ["a\nb", "{in}"], "stdin": "item", "env": {"A": "b=c"}, "okExit": [10, 20], "collect": ["*"]}),
        ] {
            let mut body = fields.clone();
            body["items"] = json!("dataset");
            let code = code_of(program, &read_wasm(&body).unwrap());
            assert_eq!(json!(command_in(&code)), fields);
        }
        let released = format!("A compiled program with the SHA-256 {program}\n");
        assert_eq!(code_of(program, &CommandFields::default()), released);
        let one_glob = read_wasm(&json!({"collect": "*.png"})).unwrap();
        assert_eq!(one_glob.collect, ["*.png"]);
    }

    #[test]
    fn invalid_command_fields_get_specific_errors() {
        let too_long = CommandError::TooLong {
            bytes: 213,
            max: 200,
        };
        for (body, error) in [
            (json!({"argv": "-i 12"}), CommandError::Argv),
            (json!({"argv": [12]}), CommandError::Argv),
            (json!({"argv": ["a\0"]}), CommandError::Argv),
            (json!({"argv0": "a\0"}), CommandError::Argv0),
            (json!({"stdin": "item"}), CommandError::Stdin),
            (json!({"stdin": "text", "items": "x"}), CommandError::Stdin),
            (json!({"env": ["A=b"]}), CommandError::Env),
            (json!({"env": {"A=": "b"}}), CommandError::Env),
            (json!({"env": {"": "b"}}), CommandError::Env),
            (json!({"okExit": []}), CommandError::OkExit),
            (json!({"okExit": [256]}), CommandError::OkExit),
            (json!({"collect": "a/../*"}), CommandError::Collect),
            (json!({"collect": [""]}), CommandError::Collect),
            (json!({"argv": ["x".repeat(200)]}), too_long),
        ] {
            assert_eq!(read_wasm(&body), Err(error), "{body}");
        }
        let body = json!({"okExit": [1]});
        let python = read(body.as_object().unwrap(), Language::Python, &LIMITS);
        assert_eq!(python, Err(CommandError::Language("okExit")));
    }
}
