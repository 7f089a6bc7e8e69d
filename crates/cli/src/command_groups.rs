//! The list of commands in `cluster --help`, grouped by task. clap itself has only one heading for all subcommands.

use clap::Command;

/// The headings of `cluster --help`, each with its commands, the most common first.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Get started", &["up", "invite", "join", "login", "top"]),
    ("Run programs", &["run", "map", "bundle", "run-js"]),
    (
        "Follow jobs",
        &["jobs", "results", "logs", "report", "watch"],
    ),
    (
        "Control jobs",
        &["cancel", "pause", "resume", "retry", "delete", "stop-all"],
    ),
    (
        "Manage devices",
        &[
            "workers",
            "name",
            "pause-device",
            "resume-device",
            "drain",
            "disconnect",
            "ban",
            "unban",
        ],
    ),
    (
        "Manage access",
        &[
            "keys",
            "invites",
            "revoke-invite",
            "gen-secrets",
            "token-mnemonic",
            "mnemonic-token",
        ],
    ),
    ("Check and set up", &["doctor", "submit", "bench", "manual"]),
];

pub(crate) fn with_grouped_help(cli: Command) -> Command {
    let groups = GROUPS.map(|(heading, names)| render_group(&cli, heading, names));
    let groups = groups.join("\n");
    cli.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{groups}\nOptions:\n{{options}}\n\n\
         `cluster COMMAND --help` shows a command's options and an example."
    ))
}

fn render_group(cli: &Command, heading: &str, names: &[&str]) -> String {
    let commands = names.iter().filter_map(|name| cli.find_subcommand(name));
    let summaries = commands.map(|command| {
        let about = command.get_about().cloned().unwrap_or_default();
        Command::new(command.get_name().to_owned()).about(about)
    });
    Command::new("cluster")
        .disable_help_subcommand(true)
        .subcommands(summaries)
        .help_template(format!("{heading}:\n{{subcommands}}"))
        .render_help()
        .to_string()
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::command_line::Cli;

    #[test]
    fn help_lists_every_command_exactly_once() {
        let cli = Cli::command();
        let help = with_grouped_help(cli.clone()).render_help().to_string();
        for name in cli.get_subcommands().map(Command::get_name) {
            let row = format!("\n  {name}  ");
            assert_eq!(help.matches(&row).count(), 1, "{name} in:\n{help}");
        }
    }
}
