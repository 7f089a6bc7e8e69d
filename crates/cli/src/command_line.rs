//! The command line as a whole: all commands, and which of them was typed.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Command;

use crate::commands;
use crate::exit_code::{self, ExitStyle};
use crate::failure::Failure;
use crate::output;
use crate::typed::Typed;

/// The program with all commands and flags.
pub(crate) fn program() -> Command {
    Command::new("cluster")
        .about("Submits jobs to a cluster of browsers")
        .version(env!("CARGO_PKG_VERSION"))
        .disable_help_subcommand(true)
        .subcommands(commands::all().map(|entry| (entry.define)()))
}

/// Does what the command line says.
pub(crate) fn run(args: &[OsString]) -> ExitCode {
    let name = args.get(1).and_then(|name| name.to_str());
    let is_late = name.is_some_and(|name| {
        let mut late = commands::LATER.iter().map(|entry| (entry.define)());
        late.any(|command| {
            command.get_name() == name || command.get_all_aliases().any(|it| it == name)
        })
    });
    // What came later than the first release may tell failures apart.
    let submits = ["submit", "run-js", "submit-js", "watch"]
        .map(Some)
        .contains(&name);
    let is_json = submits && args.iter().any(|arg| arg == "--json");
    let style = if is_late || is_json {
        ExitStyle::Detailed
    } else {
        ExitStyle::Legacy
    };
    exit_code::of(outcome(args), style)
}

/// Usage for no command, a message for one that does not exist, clap's words about a flag, or what comes of the
/// command.
fn outcome(args: &[OsString]) -> Result<(), Failure> {
    let mut program = program();
    let usage = program.render_help().to_string();
    match Typed::read(program, args.iter().cloned()) {
        Ok(Some(typed)) => {
            let mut all = commands::all();
            let entry = all.find(|entry| (entry.define)().get_name() == typed.command);
            (entry.expect("clap knows the commands of the list").run)(&typed)
        }
        Ok(None) => Err(Failure::Usage(usage)),
        Err(error) => Err(refusal(&error, &usage)),
    }
}

fn refusal(error: &clap::Error, usage: &str) -> Failure {
    use clap::error::{ContextKind, ErrorKind};
    if error.kind() == ErrorKind::InvalidSubcommand {
        let name = error.get(ContextKind::InvalidSubcommand);
        let name = name.map_or_else(String::new, ToString::to_string);
        let meant = error.get(ContextKind::SuggestedSubcommand);
        let hint = meant.map(|meant| output::hint(&format!("did you mean {meant}?")));
        return Failure::Message(format!(
            "Unknown command: {name}{}",
            hint.unwrap_or_default()
        ));
    }
    // A complaint about a command has the usage of that; others come with the list of all.
    let is_of_command = error.get(ContextKind::Usage).is_some();
    if !error.use_stderr() {
        Failure::Help(error.to_string())
    } else if is_of_command {
        Failure::Usage(error.to_string())
    } else {
        Failure::Usage(format!("{error}\n{usage}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn typed(args: &[&str]) -> Typed {
        let typed = Typed::read(program(), args.iter().map(Into::into));
        typed.unwrap().unwrap()
    }

    #[test]
    fn a_flag_without_value_is_true() {
        let args = typed(&["cluster", "invite", "--qr", "--ttl-sec", "60"]);
        assert!(args.is_set("qr"));
        assert_eq!(args.flag("ttl-sec"), Some("60"));
        assert_eq!(args.flag("label"), None);
        assert!(!typed(&["cluster", "invite", "--qr", "false"]).is_set("qr"));
    }

    #[test]
    fn a_switch_takes_no_value() {
        let args = typed(&["cluster", "map", "--json", "score.js", "--arg", "a=-1"]);
        assert!(args.is_set("json"));
        assert_eq!(args.flag("program"), Some("score.js"));
        assert_eq!(args.all("arg").collect::<Vec<_>>(), ["a=-1"]);
        assert!(!typed(&["cluster", "map", "score.js"]).is_set("json"));
    }

    #[test]
    fn values_may_begin_with_a_hyphen() {
        for value in ["-5", "-x", "-"] {
            let args = typed(&["cluster", "submit", "--a", value, "--b", "2"]);
            assert_eq!((args.flag("a"), args.flag("b")), (Some(value), Some("2")));
        }
    }

    #[test]
    fn values_may_hold_an_equals_sign() {
        let code = "let a = 1; return a == 1";
        let args = typed(&["cluster", "run-js", "--code", code, "--reducer=min"]);
        assert_eq!(
            (args.flag("code"), args.flag("reducer")),
            (Some(code), Some("min"))
        );
    }

    #[test]
    fn old_names_are_kept() {
        let args = typed(&["cluster", "submit-js", "--args", "{}", "--code", "return 1"]);
        assert_eq!(
            (args.command.as_str(), args.flag("args-json")),
            ("run-js", Some("{}"))
        );
    }

    #[test]
    fn commands_are_well_formed() {
        program().debug_assert();
    }
}
