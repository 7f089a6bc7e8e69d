//! What a command is, and what its flags are made of.

use clap::{Arg, ArgAction, Command};
use shared::job::typed_integer;

use crate::failure::Failure;
use crate::typed::Typed;

/// A command. It is there once it stands in the list of all.
pub(crate) struct Entry {
    /// Name, flags and help. What follows the help is an example.
    pub(crate) define: fn() -> Command,
    pub(crate) run: fn(&Typed) -> Result<(), Failure>,
}

/// `--name value`, or `--name` for `true`. The last one counts.
pub(crate) fn flag(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name)
        .long(name)
        .help(help)
        .num_args(0..=1)
        .default_missing_value("true")
        .value_name("VALUE")
        .overrides_with(name)
}

/// `--name value`. The last one counts.
pub(crate) fn option(name: &'static str, value: &'static str, help: &'static str) -> Arg {
    Arg::new(name)
        .long(name)
        .help(help)
        .value_name(value)
        .overrides_with(name)
}

/// `--name 12`
pub(crate) fn number(name: &'static str, value: &'static str, help: &'static str) -> Arg {
    option(name, value, help).value_parser(whole)
}

fn whole(typed: &str) -> Result<u64, &'static str> {
    let number = typed_integer(typed).and_then(|number| number.try_into().ok());
    number.ok_or("a whole number is needed, such as 200000 or 2e5")
}

/// `--name value`, as often as one likes.
pub(crate) fn repeated(name: &'static str, value: &'static str, help: &'static str) -> Arg {
    Arg::new(name)
        .long(name)
        .help(help)
        .value_name(value)
        .action(ArgAction::Append)
}

/// `--name`
pub(crate) fn switch(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name)
        .long(name)
        .help(help)
        .action(ArgAction::SetTrue)
        .overrides_with(name)
}

/// Something that is named without a flag.
pub(crate) fn named(id: &'static str, shown: &'static str, help: &'static str) -> Arg {
    Arg::new(id).value_name(shown).help(help)
}

/// With the flags of all commands that talk to a server.
pub(crate) fn with_server(command: Command) -> Command {
    command
        .arg(flag(
            "host",
            "Server's address [env: CLUSTER_HOST] [default: that of `cluster login`, else http://127.0.0.1:8080]",
        ))
        .arg(flag(
            "client-token",
            "Client key or mnemonic (required) [env: CLIENT_API_KEY] [default: that of `cluster login`]",
        ))
}
