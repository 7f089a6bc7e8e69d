//! Value parsers shared by the subcommands.
//!
//! Flags of the first release stay strings and are validated after parsing, because scripts match their error messages.

use std::convert::Infallible;

use clap::Arg;
use http_api::validation::typed_integer;

use crate::terminal::failure::Failure;
use crate::terminal::output;

/// Makes the value of a flag optional, as in the first release: a bare `--name` means `--name true`. A bare
/// `--group` must not name a group "true".
pub(crate) fn optional_value(arg: Arg) -> Arg {
    match !arg.is_positional() && arg.get_action().takes_values() && arg.get_id() != "group" {
        true => arg.num_args(0..=1).default_missing_value("true"),
        false => arg,
    }
}

/// Parses a boolean of the first release: any value except `false` is true.
pub(crate) fn truthy(text: &str) -> Result<bool, Infallible> {
    Ok(text != "false")
}

pub(crate) fn count(text: &str) -> Result<u64, &'static str> {
    let number = typed_integer(text).and_then(|number| number.try_into().ok());
    number.ok_or("expected a whole number, such as 200000 or 2e5")
}

/// Parses the value of the required flag `--name`.
pub(crate) fn integer(name: &str, text: Option<&str>) -> Result<i64, Failure> {
    let text = text.ok_or_else(|| Failure::message(format!("Missing required flag --{name}")))?;
    typed_integer(text).ok_or_else(|| {
        let hint = output::hint("write it like 200000, with at most 18 digits");
        Failure::message(format!("--{name} must be an integer{hint}"))
    })
}

/// Like [`integer`], but at least 1.
pub(crate) fn positive(name: &str, text: Option<&str>) -> Result<u64, Failure> {
    let number = u64::try_from(integer(name, text)?).ok();
    let number = number.filter(|number| *number > 0);
    number.ok_or_else(|| Failure::message(format!("--{name} must be a positive integer")))
}
