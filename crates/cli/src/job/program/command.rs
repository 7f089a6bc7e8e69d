//! The flags that run a WASI program as a command, and its arguments after `--`.

use std::collections::BTreeMap;

use http_api::{CommandFields, RunRequest, Stdin};
use shared::language::Language;

use super::ProgramArgs;
use crate::connection::secret_search;
use crate::terminal::failure::Failure;

/// The placeholders that need no column.
const PLACEHOLDERS: [&str; 8] = [
    "{in}", "{out}", "{name}", "{stem}", "{index}", "{seed}", "{offset}", "{units}",
];

#[derive(Debug, Default, clap::Args)]
pub(crate) struct CommandArgs {
    /// The name that a .wasm program gets as its first argument, by which programs such as busybox choose their work [default: job.wasm]
    #[arg(long, value_name = "NAME")]
    argv0: Option<String>,
    /// Give a .wasm command the item's file or text as standard input [default: empty]
    #[arg(long, value_name = "item", value_parser = ["item"], hide_possible_values = true)]
    stdin: Option<String>,
    /// Set an environment variable of a command (repeatable)
    #[arg(long, value_name = "NAME=VALUE", value_parser = variable)]
    env: Vec<(String, String)>,
    /// Exit codes of a command that count as success, such as 10,20 [default: 0]
    #[arg(long, value_name = "CODES", value_delimiter = ',')]
    ok_exit: Vec<u8>,
    /// Return the files that a command wrote and that match, such as 'out/*.png' (repeatable)
    #[arg(long, value_name = "GLOB")]
    collect: Vec<String>,
    /// After --, the arguments of a command. For a .wasm program, {in}, {out}, {name}, {stem}, {index}, {seed}, {offset}, {units}, {}, {.}, {/}, {//}, {/.}, {#} and {COLUMN} are filled in
    #[arg(last = true, id = "arguments", value_name = "ARGUMENTS")]
    // Starts with the `--` itself, which `command_line` repeats because clap does not report one without arguments.
    separated: Vec<String>,
}

/// The flags that this machine applies itself to command lines.
#[derive(Debug)]
pub(crate) struct CommandFlags {
    pub(crate) argv0: Option<String>,
    pub(crate) env: BTreeMap<String, String>,
    pub(crate) ok_exit: Vec<u8>,
    pub(crate) collect: Vec<String>,
    pub(crate) files: Vec<String>,
}

impl ProgramArgs {
    /// Takes the flags of a job over command lines, which must not reach its request.
    pub(crate) fn take_command_flags(&mut self) -> Result<CommandFlags, Failure> {
        if !self.arg.is_empty() || self.args_json.is_some() || self.reducer.is_some() || self.json {
            return Err(Failure::usage(
                "A script with arguments is a command, and takes none of --arg, --args-json, --reducer and --json",
            ));
        }
        let command = std::mem::take(&mut self.command);
        secret_search::allow(command.env.clone());
        Ok(CommandFlags {
            argv0: command.argv0,
            env: command.env.into_iter().collect(),
            ok_exit: command.ok_exit,
            collect: command.collect,
            files: std::mem::take(&mut self.file),
        })
    }
}

fn variable(text: &str) -> Result<(String, String), &'static str> {
    let parts = text.split_once('=').filter(|(name, _)| !name.is_empty());
    let (name, value) = parts.ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

impl CommandArgs {
    /// Takes the program from `cluster run -- PROGRAM`, where `--` only ends the flags.
    pub(crate) fn take_program(&mut self) -> Option<String> {
        if self.separated.len() != 2 {
            return None;
        }
        std::mem::take(&mut self.separated).pop()
    }

    pub(crate) fn arguments(&self) -> &[String] {
        &self.separated
    }

    pub(crate) const fn has_stdin(&self) -> bool {
        self.stdin.is_some()
    }

    /// Returns whether an argument has the placeholder `{in}`.
    pub(crate) fn needs_file(&self) -> bool {
        let has_in = |argument: &String| argument.split("{{in}}").any(|it| it.contains("{in}"));
        self.separated.iter().any(has_in)
    }

    /// Sets the command fields of a request that has its language and `args`.
    pub(super) fn apply(&self, request: &mut RunRequest) -> Result<(), Failure> {
        let is_wasm = request.language == Some(Language::Wasm);
        let argv = self.separated.get(1..);
        let argv = argv.filter(|argv| is_wasm || !argv.is_empty());
        let command = CommandFields {
            argv: argv.map(<[String]>::to_vec),
            argv0: self.argv0.clone(),
            stdin: self.stdin.as_ref().map(|_| Stdin::Item),
            env: self.env.iter().cloned().collect(),
            ok_exit: self.ok_exit.clone(),
            collect: self.collect.clone(),
        };
        if !is_wasm && command != CommandFields::default() {
            return Err(Failure::usage(
                "--argv0, --stdin, --env, --ok-exit, --collect and arguments after -- need a .wasm program, or \
                 a script with values after :::; pass values to other programs with --arg",
            ));
        }
        let has_args = request.args.as_ref().is_some_and(|it| it.text() != "{}");
        if has_args && (command.argv.is_some() || command.stdin.is_some()) {
            return Err(Failure::usage(
                "A command does not receive --arg or --args-json; pass values after --, or with --env",
            ));
        }
        let literal = command.env.values().chain(&command.collect);
        let is_used = |it: &&str| literal.clone().any(|text| text.contains(it));
        if let Some(placeholder) = PLACEHOLDERS.into_iter().find(is_used) {
            return Err(Failure::usage(format!(
                "{placeholder} is not filled in for --env and --collect; pass it in the arguments after --"
            )));
        }
        secret_search::allow(self.env.clone());
        request.command = command;
        Ok(())
    }
}
