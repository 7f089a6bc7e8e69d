//! Configuration sources, in order of precedence: arguments, the environment, `--env-file`, `./.env`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::{Arg, ArgAction, ArgMatches, Args, FromArgMatches, value_parser};
use setup::env_file;

use super::deploy;
use super::parts::{GROUPS, settings};
use crate::config::store::{DATA_DIR, DATABASE_URL};
use crate::http::listener::settings::{HOST, PORT, is_compilers_target};
use crate::settings::{Given, Group, Mistyped, Setting, SettingError, SettingErrors};
use crate::tls::settings::{TLS_CERT_FILE, TLS_DOMAIN, TLS_SELF_SIGNED};

/// The command given on the command line.
#[derive(Debug)]
pub enum Command {
    /// Run the server with these settings.
    Serve(Given),
    /// Print fresh secrets.
    GenSecrets,
    /// Print `.env.example`.
    EnvExample,
    /// Check the health of the server on this machine.
    Health(Given),
    /// Write man pages and completions.
    Manual { directory: PathBuf },
    /// Install or uninstall the server on this machine.
    Deploy(Box<deploy::Args>),
    /// Back up the database of the data directory to a file.
    Backup {
        /// The settings, of which only the data directory is used.
        given: Given,
        /// The destination.
        file: PathBuf,
        /// Overwrite an existing file.
        force: bool,
    },
    /// Restore the database of the data directory from a backup.
    Restore {
        /// The settings, of which only the data directory is used.
        given: Given,
        /// The backup file.
        file: PathBuf,
    },
    /// Drain the node that uses the data directory.
    Drain(Given),
    /// Migrate the database of the data directory to `DATABASE_URL`.
    Migrate {
        /// The settings, of which only `DATA_DIR` and `DATABASE_URL` are used.
        given: Given,
        /// Export the database at `DATABASE_URL` to this file instead.
        back: Option<PathBuf>,
    },
}

/// A failure to read the command line or an env file.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The arguments are invalid, or ask for help or the version.
    #[error(transparent)]
    Arguments(#[from] clap::Error),
    /// Environment variables are not valid UTF-8.
    #[error(transparent)]
    Environment(SettingErrors),
    #[error(
        "cannot read {path}: {cause}; check that it exists, is readable and contains NAME=value lines"
    )]
    EnvFile { path: String, cause: String },
}

const ENV_FILE: &str = "env-file";
const FILE: &str = "file";
const FORCE: &str = "force";
const GEN_SECRETS: &str = "gen-secrets";
const ENV_EXAMPLE: &str = "env-example";
const DEPLOY: &str = "deploy";
const HEALTH: &str = "health";
const BACKUP: &str = "backup";
const RESTORE: &str = "restore";
const DRAIN: &str = "drain";
const MIGRATE: &str = "migrate";
const BACK: &str = "back";

/// The settings that determine where a server listens.
const OF_HEALTH: [&Setting; 5] = [
    &HOST.setting,
    &PORT.setting,
    &TLS_DOMAIN.setting,
    &TLS_CERT_FILE.setting,
    &TLS_SELF_SIGNED.setting,
];

/// Parses the command line and, for serving, the other sources. `environment` looks a variable up; `default_env_file`
/// is read if it exists.
pub fn parse_args(
    args: impl IntoIterator<Item = OsString>,
    environment: impl Fn(&str) -> Option<OsString>,
    default_env_file: &Path,
) -> Result<Command, SourceError> {
    let matches = command().try_get_matches_from(args)?;
    let given = |matches: &ArgMatches, typed: &[&Setting]| {
        given(matches, typed, &environment, default_env_file)
    };
    let directory = [&DATA_DIR.setting];
    let shared = [&DATA_DIR.setting, &DATABASE_URL.setting];
    match matches.subcommand() {
        Some((GEN_SECRETS, _)) => Ok(Command::GenSecrets),
        Some((ENV_EXAMPLE, _)) => Ok(Command::EnvExample),
        Some((HEALTH, matches)) => Ok(Command::Health(given(matches, &OF_HEALTH)?)),
        Some((manpages::NAME, matches)) => Ok(Command::Manual {
            directory: matches
                .get_one::<String>(manpages::DIRECTORY)
                .map(PathBuf::from)
                .expect("clap requires this argument"),
        }),
        Some((DEPLOY, matches)) => {
            let typed = deploy::Args::from_arg_matches(matches)?;
            Ok(Command::Deploy(Box::new(typed)))
        }
        Some((BACKUP, matches)) => Ok(Command::Backup {
            given: given(matches, &directory)?,
            file: file(matches),
            force: matches.get_flag(FORCE),
        }),
        Some((RESTORE, matches)) => Ok(Command::Restore {
            given: given(matches, &directory)?,
            file: file(matches),
        }),
        Some((DRAIN, matches)) => Ok(Command::Drain(given(matches, &shared)?)),
        Some((MIGRATE, matches)) => Ok(Command::Migrate {
            given: given(matches, &shared)?,
            back: matches.get_one::<PathBuf>(BACK).cloned(),
        }),
        Some(_) | None => {
            let all: Vec<_> = settings().collect();
            Ok(Command::Serve(given(&matches, &all)?))
        }
    }
}

/// Collects the values from all sources. `typed` lists the settings that the command takes as arguments.
fn given(
    matches: &ArgMatches,
    typed: &[&Setting],
    environment: impl Fn(&str) -> Option<OsString>,
    default_env_file: &Path,
) -> Result<Given, SourceError> {
    let mut given = Given::default();
    for setting in typed {
        if let Some(text) = matches.get_one::<String>(&setting.argument()) {
            given.add(setting, text);
        }
    }
    add_environment(&mut given, typed, environment)?;
    for file in env_files(matches, default_env_file) {
        add_env_file(&mut given, &file)?;
    }
    Ok(given)
}

/// Adds the environment's values for `read`. A value that would apply but is not UTF-8 is an error, not skipped.
fn add_environment(
    given: &mut Given,
    read: &[&Setting],
    environment: impl Fn(&str) -> Option<OsString>,
) -> Result<(), SourceError> {
    let mut errors = Vec::new();
    for setting in read {
        if given.has(setting) {
            continue;
        }
        match environment(setting.name).map(OsString::into_string) {
            Some(Ok(text)) if setting.name == HOST.setting.name && is_compilers_target(&text) => {}
            Some(Ok(text)) => given.add(setting, &text),
            Some(Err(_)) => errors.push(not_text(setting)),
            None => {}
        }
    }
    if errors.is_empty() {
        Ok(())
    } else {
        Err(SourceError::Environment(SettingErrors(errors)))
    }
}

fn not_text(setting: &Setting) -> SettingError {
    SettingError {
        name: setting.name,
        value: "not UTF-8".into(),
        expected: setting.expected(),
    }
}

fn file(matches: &ArgMatches) -> PathBuf {
    let file = matches.get_one::<PathBuf>(FILE);
    file.cloned().expect("clap requires this argument")
}

fn env_files(matches: &ArgMatches, default: &Path) -> Vec<String> {
    let named = matches.get_one::<String>(ENV_FILE).cloned();
    // A dangling symlink counts as present, so that it causes an error instead of being skipped.
    let is_there = default.exists() || default.is_symlink();
    let default = is_there.then(|| default.display().to_string());
    named.into_iter().chain(default).collect()
}

fn add_env_file(given: &mut Given, path: &str) -> Result<(), SourceError> {
    let failed = |cause: String| SourceError::EnvFile {
        path: path.into(),
        cause,
    };
    let bytes = std::fs::read(path).map_err(|cause| failed(cause.to_string()))?;
    let text = http_api::encoding::text(&bytes).map_err(|cause| failed(cause.to_string()))?;
    let pairs = env_file::parse(&text).map_err(|malformed| failed(malformed.to_string()))?;
    for (name, value) in pairs {
        if let Some(secret) = secret_within(value) {
            return Err(failed(format!("{secret} has no line of its own")));
        }
        match settings().find(|setting| setting.name == name) {
            Some(setting) => given.add(setting, value),
            None => given.extend_mistyped(mistyped(name, path)),
        }
    }
    Ok(())
}

/// Finds a secret's `NAME=` inside another value, as happens when appending to a file without a final newline. The
/// secret would then leak in errors or on pages.
fn secret_within(value: &str) -> Option<&'static str> {
    let mut secrets = settings().filter(|setting| setting.is_secret());
    let found = secrets.find(|setting| value.contains(&format!("{}=", setting.name)));
    found.map(|setting| setting.name)
}

/// Detects an unknown name that is close to a setting's. Other unknown names are ignored, because the file may hold
/// other programs' variables.
fn mistyped(name: &str, path: &str) -> Option<Mistyped> {
    let meant = http_api::spelling::probably_meant(name, settings().map(|setting| setting.name))?;
    Some(Mistyped {
        path: path.into(),
        name: name.into(),
        meant,
    })
}

/// Builds the command-line parser, with all settings and subcommands.
pub fn command() -> clap::Command {
    clap::Command::new("cluster-server")
        .version(env!("CARGO_PKG_VERSION"))
.long_version(manpages::VERSION)
        .about("Serves the cluster: API, pages and worker connections")
        .after_help(
            "Every setting can also be given as an environment variable or in a file. Precedence: arguments, then \
             the environment, then --env-file, then ./.env.",
        )
        .arg(env_file())
        .args(GROUPS.iter().flat_map(arguments))
        .subcommand_value_name("COMMAND")
        .args_conflicts_with_subcommands(true)
        .subcommand(
            clap::Command::new(GEN_SECRETS)
                .about("Prints new secrets as five lines for an env file"),
        )
        .subcommand(
            clap::Command::new(ENV_EXAMPLE).about("Prints a commented env file of all settings"),
        )
        .subcommand(
            clap::Command::new(HEALTH)
                .about("Checks that a server responds on this machine; for container health checks")
                .arg(env_file())
                .args(OF_HEALTH.map(argument)),
        )
        .subcommand(manpages::command())
        .subcommand(deploy::Args::augment_args(clap::Command::new(DEPLOY)))
        .subcommand(
            of_data_dir(BACKUP, "The file to write")
                .about("Backs up the database to a file, even while a server runs; secrets are not included")
                .arg(
                    Arg::new(FORCE)
                        .long(FORCE)
                        .action(ArgAction::SetTrue)
                        .help("Overwrites the file if it exists"),
                ),
        )
        .subcommand(
            of_data_dir(RESTORE, "A file written by the backup command")
                .about("Restores the database from a backup, and keeps the replaced database next to it"),
        )
        .subcommand(
            clap::Command::new(DRAIN)
                .about("Drains this machine's node: hands its workers and shards to the other nodes, then stops it")
                .args(of_shared_database()),
        )
        .subcommand(
            clap::Command::new(MIGRATE)
                .about("Migrates the database of a stopped server to the empty PostgreSQL database at DATABASE_URL")
                .args(of_shared_database())
                .arg(
                    Arg::new(BACK)
                        .long(BACK)
                        .value_name("FILE")
                        .value_parser(value_parser!(PathBuf))
                        .help("Exports the database at DATABASE_URL to a file for the restore command"),
                ),
        )
}

/// Builds a subcommand that takes `DATA_DIR` and a file argument, whose help text is `file`.
fn of_data_dir(name: &'static str, file: &'static str) -> clap::Command {
    let file = Arg::new(FILE)
        .value_name("FILE")
        .required(true)
        .value_parser(value_parser!(PathBuf))
        .help(file);
    clap::Command::new(name)
        .arg(file)
        .arg(env_file())
        .arg(argument(&DATA_DIR.setting))
}

/// Arguments of the commands that use both the data directory and a PostgreSQL database.
fn of_shared_database() -> [Arg; 3] {
    [
        env_file(),
        argument(&DATA_DIR.setting),
        argument(&DATABASE_URL.setting),
    ]
}

fn env_file() -> Arg {
    Arg::new(ENV_FILE)
        .long(ENV_FILE)
        .value_name("PATH")
        .help("File of NAME=value lines; ./.env is also read if it exists")
}

fn arguments(group: &Group) -> impl Iterator<Item = Arg> {
    let arguments = group.settings.iter().map(argument);
    arguments.map(move |argument| argument.help_heading(group.title))
}

fn argument(setting: &Setting) -> Arg {
    // The variable has a prefix because many environments set DOMAIN for other programs.
    let alias = (setting.name == TLS_DOMAIN.setting.name).then_some("domain");
    Arg::new(setting.argument())
        .long(setting.argument())
        .visible_aliases(alias)
        .value_name("VALUE")
        .help(describe(setting))
}

fn describe(setting: &Setting) -> String {
    let default = match setting.default {
        "" => String::new(),
        default => format!(", default {default}"),
    };
    format!(
        "{}\n[{}: {}{default}]",
        setting.help,
        setting.name,
        setting.expected(),
    )
}
