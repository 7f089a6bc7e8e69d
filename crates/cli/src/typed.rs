//! What was typed.
//!
//! `--name value`; a flag of the first release that is followed by another flag, or by nothing, holds `true`.
//! Values stay texts here: `settings` says what they mean, in the words that scripts look for.

use std::ffi::{OsStr, OsString};

use clap::{ArgAction, ArgMatches, Command};

/// One command with its flags.
#[derive(Debug)]
pub(crate) struct Typed {
    /// Its name.
    pub(crate) command: String,
    /// What it is a command of.
    pub(crate) program: Command,
    flags: ArgMatches,
}

impl Typed {
    /// Reads the command line of `program`; `None` if it names no command.
    pub(crate) fn read(
        mut program: Command,
        args: impl IntoIterator<Item = OsString>,
    ) -> Result<Option<Self>, clap::Error> {
        let args = joined(&program, args);
        let mut matches = program.try_get_matches_from_mut(args)?;
        let command = matches.remove_subcommand();
        Ok(command.map(|(command, flags)| Self {
            command,
            program,
            flags,
        }))
    }

    /// The value of `--name`.
    pub(crate) fn flag(&self, name: &str) -> Option<&str> {
        self.flags
            .try_get_one::<String>(name)
            .ok()
            .flatten()
            .map(String::as_str)
    }

    /// The value of a `--name` that is a number.
    pub(crate) fn number(&self, name: &str) -> Option<u64> {
        self.flags.try_get_one(name).ok().flatten().copied()
    }

    /// All values of a `--name` that may be repeated.
    pub(crate) fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        let values = self.flags.try_get_many::<String>(name).ok().flatten();
        values.into_iter().flatten().map(String::as_str)
    }

    /// Whether `--name` is there and not `false`.
    pub(crate) fn is_set(&self, name: &str) -> bool {
        match self.flags.try_get_one::<bool>(name) {
            Ok(is_set) => is_set == Some(&true),
            Err(_) => self.flag(name).is_some_and(|value| value != "false"),
        }
    }
}

/// Writes `--name value` as `--name=value`, so that a value may begin with a hyphen of its own.
fn joined(program: &Command, args: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut args = args.into_iter().peekable();
    let mut joined: Vec<OsString> = args.next().into_iter().collect();
    let command = args.peek().and_then(|name| program.find_subcommand(name));
    let is_switch = |flag: &OsStr| {
        let name = flag.to_str().and_then(|flag| flag.strip_prefix("--"));
        let mut args = command.into_iter().flat_map(Command::get_arguments);
        args.any(|arg| arg.get_long() == name && matches!(arg.get_action(), ArgAction::SetTrue))
    };
    while let Some(mut arg) = args.next() {
        if is_flag(&arg)
            && !is_switch(&arg)
            && !arg.as_encoded_bytes().contains(&b'=')
            && let Some(value) = args.next_if(|next| !is_flag(next))
        {
            arg.push("=");
            arg.push(value);
        }
        joined.push(arg);
    }
    joined
}

fn is_flag(arg: &OsStr) -> bool {
    arg.as_encoded_bytes().starts_with(b"--")
}
