//! The generator of `docs/CLI.md`, and the test that it is up to date.

use std::path::Path;

use clap::{Arg, Args, Command, CommandFactory};

use crate::command_line::Cli;
use crate::connection::settings::ServerArgs;

const HEAD: &str = "\
# The command `cluster`

<!-- Generated from crates/cli/src/commands/ by `WRITE_CLI=1 cargo test -p cluster reference`. -->

Flags are written `--name value` or `--name=value`; a flag without a value means `true`.
[OUTPUT.md](OUTPUT.md) documents the output and the exit codes.

Commands that talk to a server take its address and your API key:

";

fn page() -> String {
    let common = ServerArgs::augment_args(Command::new("any"));
    let mut page = HEAD.to_owned() + &list(&arguments(&common, |_| true));
    let mut of_map = Vec::new();
    for command in Cli::command().get_subcommands() {
        let about = text(command.get_about());
        let example = text(command.get_after_help());
        let example = example.strip_prefix("Example: ").expect("an example");
        let has =
            |command: &Command, id: &str| command.get_arguments().any(|arg| arg.get_id() == id);
        let talks_to_server = has(command, "host");
        let is_own = |arg: &Arg| !talks_to_server || !has(&common, arg.get_id().as_str());
        page += &format!(
            "\n## {}\n\n{about}.\n\n```sh\n{example}\n```\n",
            command.get_name()
        );
        let (as_in_map, own): (Vec<_>, Vec<_>) = arguments(command, is_own)
            .into_iter()
            .partition(|argument| of_map.contains(argument));
        if !own.is_empty() {
            page += &format!("\n{}", list(&own));
        }
        if !as_in_map.is_empty() {
            let names: Vec<_> = as_in_map.into_iter().map(|it| it.name).collect();
            page += &format!("\nAs in [`map`](#map): `{}`.\n", names.join("`, `"));
        }
        if command.get_name() == "map" {
            of_map = own;
        }
    }
    page
}

#[derive(PartialEq)]
struct Argument {
    name: String,
    help: String,
}

fn arguments(command: &Command, is_shown: impl Fn(&Arg) -> bool) -> Vec<Argument> {
    let shown = command
        .get_arguments()
        .filter(|arg| !arg.is_hide_set() && is_shown(arg));
    let argument = |arg: &Arg| Argument {
        name: match (arg.get_short(), arg.get_long()) {
            (Some(short), Some(long)) => format!("-{short}, --{long}"),
            (Some(short), None) => format!("-{short}"),
            (None, Some(long)) => format!("--{long}"),
            (None, None) => arg.get_id().as_str().to_uppercase(),
        },
        help: text(arg.get_help()) + &default(arg),
    };
    shown.map(argument).collect()
}

/// Returns a default that clap applies, as `--help` shows it.
fn default(arg: &Arg) -> String {
    match arg.get_default_values() {
        [value] if arg.get_action().takes_values() => format!(" [default: {}]", value.display()),
        _ => String::new(),
    }
}

fn list(arguments: &[Argument]) -> String {
    let line = |Argument { name, help }: &Argument| format!("- `{name}`: {help}\n");
    arguments.iter().map(line).collect()
}

fn text(text: Option<&clap::builder::StyledStr>) -> String {
    text.expect("every command and flag is explained")
        .to_string()
}

#[test]
fn help_names_no_file_that_only_a_clone_has() {
    let page = page();
    assert!(!page.contains("docs/") && !page.contains("examples/"));
}

/// With `WRITE_CLI` set, the page is written instead.
#[test]
fn cli_reference_is_up_to_date() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/CLI.md");
    if std::env::var_os("WRITE_CLI").is_some() {
        std::fs::write(&path, page()).unwrap();
    }
    assert!(
        std::fs::read_to_string(&path).unwrap_or_default() == page(),
        "docs/CLI.md is out of date; run `WRITE_CLI=1 cargo test -p cluster reference`"
    );
}
