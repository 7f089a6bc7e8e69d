//! Command-line parsing and dispatch.

use std::ffi::{OsStr, OsString};
use std::process::ExitCode;

use clap::error::{ContextKind, ErrorKind};
use clap::{CommandFactory, FromArgMatches, Parser};

use crate::command_groups::with_grouped_help;
use crate::commands::Command;
use crate::job::parallel;
use crate::terminal::exit_code::{self, ExitStyle};
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// Commands added after the first release. They always use detailed exit codes.
const DETAILED: [&str; 17] = [
    "map",
    "run",
    "results",
    "result",
    "logs",
    "retry",
    "delete",
    "bundle",
    "login",
    "join",
    "keys",
    "top",
    "up",
    "name",
    "report",
    "pause-device",
    "resume-device",
];
/// Commands of the first release that use detailed exit codes with `--json`.
const DETAILED_WITH_JSON: [&str; 4] = ["submit", "run-js", "submit-js", "watch"];

/// The length of a generated API key.
const KEY_CHARACTERS: usize = 43;

/// Runs jobs on a cluster of browsers
#[derive(Debug, Parser)]
#[command(
    name = "cluster",
    version,
    long_version = manpages::VERSION,
    disable_help_subcommand = true,
    args_override_self = true
)]
pub(crate) struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
}

pub(crate) fn run(args: &[OsString]) -> ExitCode {
    // Decided before parsing, because it also applies to usage errors.
    let name = args.get(1).and_then(|name| name.to_str()).unwrap_or("");
    let has_json = args.iter().any(|arg| arg == "--json");
    let style = match DETAILED.contains(&name) || (has_json && DETAILED_WITH_JSON.contains(&name)) {
        true => ExitStyle::Detailed,
        false => ExitStyle::Legacy,
    };
    exit_code::of(
        parse(args).and_then(|command| command.run(Cli::command)),
        style,
    )
}

fn parse(args: &[OsString]) -> Result<Command, Failure> {
    let command = with_grouped_help(Cli::command());
    let map = command.find_subcommand("map");
    let rearranged = match map.filter(|_| args.get(1).is_some_and(|name| name == "map")) {
        Some(map) => parallel::rearranged(&args[2..], map)?.map(|it| [&args[..2], &it].concat()),
        None => None,
    };
    let cli = command
        .try_get_matches_from(attach_values(rearranged.as_deref().unwrap_or(args)))
        .and_then(|matches| Cli::from_arg_matches(&matches))
        .map_err(|error| parse_failure(&error))?;
    cli.command.ok_or_else(|| Failure::Usage(usage()))
}

fn usage() -> String {
    with_grouped_help(Cli::command()).render_help().to_string()
}

/// Rewrites `--name -value` as `--name=-value`, so that a value may start with one hyphen. clap's
/// `allow_hyphen_values` would also take the next `--flag` as a value.
fn attach_values(args: &[OsString]) -> Vec<OsString> {
    let cli = Cli::command();
    let command = args.get(1).and_then(|name| cli.find_subcommand(name));
    let is_long = |arg: &OsStr| arg.as_encoded_bytes().starts_with(b"--");
    let takes_value = |arg: &OsStr| {
        let name = arg.to_str().and_then(|arg| arg.strip_prefix("--"));
        let mut known = command.into_iter().flat_map(clap::Command::get_arguments);
        name.is_some_and(|name| !name.contains('='))
            && !known.any(|it| it.get_long() == name && !it.get_action().takes_values())
    };
    let mut args = args.iter().cloned().peekable();
    let mut attached = Vec::new();
    while let Some(mut arg) = args.next() {
        if arg == "--" {
            // See `CommandArgs::separated`.
            let mut known = command.into_iter().flat_map(clap::Command::get_arguments);
            attached.extend(known.any(clap::Arg::is_last_set).then(|| arg.clone()));
            attached.push(arg);
            attached.extend(args);
            break;
        }
        // One generated key in 4,096 starts with two hyphens.
        let is_key = |next: &OsStr| arg == "--client-token" && next.len() == KEY_CHARACTERS;
        if takes_value(&arg)
            && let Some(value) = args.next_if(|next| {
                next.as_encoded_bytes().starts_with(b"-")
                    && next != "-"
                    && (!is_long(next) || is_key(next))
            })
        {
            arg.push("=");
            arg.push(value);
        }
        attached.push(arg);
    }
    attached
}

fn parse_failure(error: &clap::Error) -> Failure {
    if error.kind() == ErrorKind::InvalidSubcommand {
        let name = error.get(ContextKind::InvalidSubcommand);
        let name = name.map_or_else(String::new, ToString::to_string);
        let meant = error.get(ContextKind::SuggestedSubcommand);
        let hint = meant.map_or_else(
            || "`cluster --help` lists the commands".to_owned(),
            |meant| format!("did you mean {meant}?"),
        );
        return Failure::Message(format!("Unknown command: {name}{}", output::hint(&hint)));
    }
    if !error.use_stderr() {
        Failure::Help(error.to_string())
    } else if error.get(ContextKind::Usage).is_some() || error.kind() == ErrorKind::ValueValidation
    {
        // The list of commands would push the reason off the screen.
        Failure::Usage(error.to_string())
    } else {
        Failure::Usage(format!("{error}\n{}", usage()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Asserts that the parsed command has these fields, in `Debug` notation.
    fn assert_fields(args: &[&str], fields: &[&str]) {
        let args: Vec<OsString> = ["cluster"].iter().chain(args).map(Into::into).collect();
        let parsed = format!("{:?}", parse(&args).unwrap());
        for field in fields {
            assert!(parsed.contains(field), "{field} is not in {parsed}");
        }
    }

    #[test]
    fn a_flag_without_value_is_true() {
        assert_fields(
            &["invite", "--qr", "--ttl-sec", "60", "--host"],
            &[
                "qr: Some(true)",
                r#"ttl_sec: Some("60")"#,
                "label: None",
                r#"host: Some("true")"#,
            ],
        );
        assert_fields(&["invite", "--qr", "false"], &["qr: Some(false)"]);
    }

    #[test]
    fn arguments_of_a_command_are_not_rewritten() {
        assert_fields(
            &[
                "run",
                "a.wasm",
                "--ok-exit",
                "10,20",
                "--",
                "--name",
                "-1",
                "--",
            ],
            &[
                r#"separated: ["--", "--name", "-1", "--"]"#,
                "ok_exit: [10, 20]",
                "name: None",
            ],
        );
        assert_fields(&["run", "a.wasm", "--"], &[r#"separated: ["--"]"#]);
        assert_fields(&["run", "a.wasm"], &["separated: []"]);
    }

    #[test]
    fn a_switch_takes_no_value() {
        assert_fields(
            &["map", "--json", "score.js", "--arg", "a=-1", "--input", "a"],
            &[
                "json: true",
                r#"program: Some("score.js")"#,
                r#"arg: ["a=-1"]"#,
            ],
        );
        assert_fields(&["map", "score.js", "--input", "a"], &["json: false"]);
    }

    #[test]
    fn the_last_value_wins_unless_the_flag_is_repeatable() {
        assert_fields(
            &[
                "run", "--name", "a", "--name", "b", "--json", "--json", "--arg", "x=1", "--arg",
                "y=2",
            ],
            &[r#"name: Some("b")"#, r#"arg: ["x=1", "y=2"]"#],
        );
    }

    #[test]
    fn values_may_begin_with_a_hyphen() {
        for value in ["-5", "-x", "-"] {
            let a = format!("a: Some({value:?})");
            assert_fields(
                &["submit", "--a", value, "--b", "2"],
                &[&a, r#"b: Some("2")"#],
            );
        }
    }

    #[test]
    fn a_key_may_begin_with_two_hyphens() {
        let key = "--HuUx8ke9BT4AAECAwQFBgcICQoLDA0ODxAREhMUFQ";
        let field = format!("client_token: Some({key:?})");
        assert_fields(&["top", "--client-token", key], &[&field]);
    }

    #[test]
    fn values_may_hold_an_equals_sign() {
        assert_fields(
            &["run-js", "--code", "let a = 1", "--reducer=min"],
            &[r#"code: Some("let a = 1")"#, r#"reducer: Some("min")"#],
        );
    }

    #[test]
    fn old_command_and_flag_aliases_parse() {
        assert_fields(
            &["submit-js", "--args", "{}"],
            &["RunJs(", r#"args_json: Some("{}")"#],
        );
    }

    #[test]
    fn commands_are_well_formed() {
        Cli::command().debug_assert();
    }
}
