//! Man pages and shell completions, generated from a program's command line definition.
//!
//! The files follow the layout of `/usr/share`, `/usr/local/share` and `~/.local/share`.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::{Arg, Command};
use clap_complete::{Shell, generate_to};

/// The text of `--version`: the version, and the commit that was built.
pub const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("CLUSTER_BUILD"), ")");

/// The directory in which each shell looks for completions.
const COMPLETIONS: [(Shell, &str); 3] = [
    (Shell::Bash, "bash-completion/completions"),
    (Shell::Fish, "fish/vendor_completions.d"),
    (Shell::Zsh, "zsh/site-functions"),
];
const MAN_PAGES: &str = "man/man1";

/// Name of the subcommand.
pub const NAME: &str = "manual";
/// Id of the subcommand's directory argument.
pub const DIRECTORY: &str = "folder";

/// Returns the subcommand's definition.
pub fn command() -> Command {
    let directory = Arg::new(DIRECTORY)
        .value_name("FOLDER")
        .required(true)
        .help("Target directory: ~/.local/share, or /usr/local/share for all users");
    Command::new(NAME)
        .about("Writes man pages, and completions for bash, fish and zsh")
        .arg(directory)
}

/// Writes the man pages and completions of `program` under `share`. Returns a message for the user.
pub fn write(mut program: Command, share: &Path) -> io::Result<String> {
    let name = program.get_name().to_owned();
    clap_mangen::generate_to(program.clone(), create_directory(share, MAN_PAGES)?)?;
    for (shell, directory) in COMPLETIONS {
        let directory = create_directory(share, directory)?;
        let file = generate_to(shell, &mut program, &name, &directory)?;
        if shell == Shell::Bash {
            // bash-completion looks for the program's name without an extension.
            fs::rename(file, directory.join(&name))?;
        }
    }
    Ok(format!(
        "man pages and completions of {name} are in {}",
        share.display()
    ))
}

fn create_directory(share: &Path, directory: &str) -> io::Result<PathBuf> {
    let directory = share.join(directory);
    let failed =
        |error| io::Error::other(format!("cannot create {}: {error}", directory.display()));
    fs::create_dir_all(&directory).map_err(failed)?;
    Ok(directory)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn man_pages_and_completions_use_standard_paths() {
        let share = tempfile::tempdir().unwrap();
        let program = Command::new("tool").about("Does things").subcommand(
            Command::new("do")
                .about("Does one")
                .arg(Arg::new("twice").long("twice")),
        );
        write(program, share.path()).unwrap();
        for (file, word) in [
            ("man/man1/tool.1", "Does things"),
            ("man/man1/tool-do.1", "twice"),
            ("bash-completion/completions/tool", "--twice"),
            ("fish/vendor_completions.d/tool.fish", "-l twice"),
            ("zsh/site-functions/_tool", "--twice"),
        ] {
            let text = fs::read_to_string(share.path().join(file)).expect(file);
            assert!(text.contains(word), "{file} lacks {word}:\n{text}");
        }
    }
}
