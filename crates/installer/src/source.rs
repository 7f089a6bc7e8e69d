//! Source of the binaries: a given file, a build from a clone, or this executable.
//!
//! git and cargo run as the owner of the clone, because the clone and the Rust toolchain belong to that user.

use std::env;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use crate::account;
use crate::changes::Changes;
use crate::command::Run;
use crate::options::{Action, Options, SourceMode};
use crate::programs::{Programs, SERVER};
use crate::report::Report;

/// Build timeout, long enough for a small machine.
const BUILD_LIMIT: Duration = Duration::from_secs(3 * 3600);
/// Timeout for a clone or a pull.
const GIT_LIMIT: Duration = Duration::from_secs(600);
/// Credential helper that reads the name and token from the environment, because arguments are visible to all users.
const CREDENTIALS: &str = r#"!echo "url=$REPOSITORY" #"#;
/// Directory for clones, in the installation directory.
const CLONE: &str = "source";

/// The resolved source of the binaries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Source {
    /// A prebuilt server binary.
    Given(PathBuf),
    /// A local clone to build.
    Clone(PathBuf),
    /// The URL of a repository to clone and build.
    Repository(String),
}

impl Source {
    /// Chooses a source from the options and what is available.
    pub(crate) fn choose(options: &Options, action: &Action) -> Result<Self> {
        if let Some(binary) = &action.binary {
            ensure!(
                binary.is_file(),
                "--binary {} is not a file",
                binary.display()
            );
            return Ok(Self::Given(std::path::absolute(binary)?));
        }
        let me = env::current_exe().context("cannot find this program's executable")?;
        let around = me
            .ancestors()
            .nth(3)
            .filter(|directory| is_clone(directory));
        let is_repository_typed = options.repo_url.is_some() || options.repo_branch.is_some();
        let is_remote = match options.source_mode {
            SourceMode::Remote => true,
            SourceMode::Auto => options.source_dir.is_none() && is_repository_typed,
            SourceMode::Local => false,
        };
        let clone = options.source_dir.clone().or(around.map(Path::to_owned));
        if is_remote {
            let url = options.repo_url.clone();
            let url = url.or_else(|| clone.and_then(|clone| origin(&clone)));
            return Ok(Self::Repository(
                url.context("no repository to clone: pass --repo-url URL")?,
            ));
        }
        match clone {
            Some(clone) => {
                ensure!(
                    is_clone(&clone),
                    "{} is not a clone of this project: pass the clone's directory as --source-dir",
                    clone.display()
                );
                Ok(Self::Clone(clone))
            }
            None if options.source_mode == SourceMode::Local => {
                bail!("--source-mode local needs the directory of a clone: pass it as --source-dir")
            }
            None => Ok(Self::Given(me)),
        }
    }

    /// Describes the source for the report.
    pub(crate) fn shown(&self) -> String {
        match self {
            Self::Given(file) => file.display().to_string(),
            Self::Clone(directory) => format!("built from {}", directory.display()),
            Self::Repository(url) => format!("built from {}", without_user(url)),
        }
    }

    /// Returns the binaries, building them first if needed.
    pub(crate) fn programs(
        &self,
        options: &Options,
        action: &Action,
        changes: &mut Changes,
        report: &mut Report,
    ) -> Result<Programs> {
        match self {
            Self::Given(server) => Ok(Programs::beside(server)),
            Self::Clone(directory) => {
                if action.pull_local_source {
                    let note = pull(directory)?;
                    report.note("source", note);
                }
                build(directory)
            }
            Self::Repository(url) => {
                let directory = options.app_dir.join(CLONE);
                fetch(url, options.repo_branch.as_deref(), &directory, changes)?;
                build(&directory)
            }
        }
    }
}

/// Checks for two files that every release has had in the same place.
fn is_clone(directory: &Path) -> bool {
    ["server/Cargo.toml", "deploy/setup_vps.sh"]
        .iter()
        .all(|file| directory.join(file).is_file())
}

fn build(directory: &Path) -> Result<Programs> {
    let cargo = as_owner(directory, "cargo")?;
    ensure!(
        cargo.clone().arg("--version").succeeds(),
        "Rust is missing, and is needed to build {}: install it for the owner of that directory \
         (https://rustup.rs), or build elsewhere and pass --binary FILE",
        directory.display()
    );
    cargo
        .args(["xtask", "build"])
        .limit(BUILD_LIMIT)
        .show_output()
        .output()
        .context("the build failed; it needs at least 2 GB of memory. On a smaller machine, build elsewhere and pass --binary FILE")?;
    Ok(Programs::beside(
        &directory.join("target/release").join(SERVER),
    ))
}

/// Fast-forwards a clone, unless it has local changes or no upstream branch. Returns a note for the report.
fn pull(directory: &Path) -> Result<String> {
    let git = || as_owner(directory, "git").map(|git| git.limit(GIT_LIMIT));
    let is_changed = |changes: String| !changes.trim().is_empty();
    let status = git()?
        .args(["status", "--porcelain", "--untracked-files=no"])
        .output()?;
    if is_changed(status.stdout) {
        return Ok(format!(
            "{} has local changes: built without pulling",
            directory.display()
        ));
    }
    if !git()?
        .args(["rev-parse", "--abbrev-ref", "@{upstream}"])
        .succeeds()
    {
        return Ok(format!(
            "{} has no upstream branch: built without pulling",
            directory.display()
        ));
    }
    git()?.args(["pull", "--ff-only", "--quiet"]).output().context(
        "the clone cannot be fast-forwarded; merge by hand, or build it as it is with --pull-local-source 0",
    )?;
    let head = git()?.args(["log", "-1", "--format=%h %s"]).output()?;
    Ok(format!(
        "{} is at {}",
        directory.display(),
        head.stdout.trim()
    ))
}

/// Fetches into the installer's own shallow clone, and hard-resets that to the branch.
fn fetch(url: &str, branch: Option<&str>, directory: &Path, changes: &mut Changes) -> Result<()> {
    let shown = without_user(url);
    let git = |words: &[&str]| {
        let git = Run::new("git").args(words).limit(GIT_LIMIT);
        let git = git
            .env("REPOSITORY", url)
            .env("GIT_CONFIG_COUNT", "1")
            .env("GIT_CONFIG_KEY_0", "credential.helper")
            .env("GIT_CONFIG_VALUE_0", CREDENTIALS)
            .env("GIT_TERMINAL_PROMPT", "0");
        git.output()
            .with_context(|| format!("cannot fetch {shown}; check --repo-url and --repo-branch"))
    };
    let path = directory.display().to_string();
    if !is_clone(directory) {
        changes.create_directory(directory, 0o755)?;
        git(&["init", "--quiet", &path])?;
    }
    git(&[
        "-C",
        &path,
        "fetch",
        "--quiet",
        "--depth=1",
        &shown,
        branch.unwrap_or("HEAD"),
    ])?;
    git(&["-C", &path, "reset", "--quiet", "--hard", "FETCH_HEAD"])?;
    Ok(())
}

/// Strips the user name and token from an HTTP(S) URL. SSH URLs are unchanged, as their user name is no secret.
fn without_user(url: &str) -> String {
    let Some((scheme @ ("https" | "http"), rest)) = url.split_once("://") else {
        return url.into();
    };
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let host = authority.rsplit('@').next().unwrap_or(authority);
    format!("{scheme}://{host}{path}")
}

fn origin(clone: &Path) -> Option<String> {
    let git = as_owner(clone, "git").ok()?;
    let origin = git.args(["remote", "get-url", "origin"]).output().ok()?;
    Some(origin.stdout.trim().to_owned())
}

/// Builds a command that runs in `directory` as its owner, with that user's Rust toolchain.
fn as_owner(directory: &Path, program: &str) -> Result<Run> {
    let failed = || format!("cannot read {}", directory.display());
    let owner = fs::metadata(directory).with_context(failed)?.uid();
    let entry = account::entry("passwd", &owner.to_string());
    let entry = entry
        .with_context(|| format!("the owner of {} is not a known user", directory.display()))?;
    let [name, home] = [0, 5].map(|field| entry.get(field).map_or("", String::as_str));
    let path = env::var("PATH").unwrap_or_default();
    let run = if owner == rustix::process::geteuid().as_raw() {
        Run::new(program)
    } else {
        Run::new("runuser").args(["-u", name, "--", program])
    };
    let run = run.in_directory(directory).env("HOME", home);
    Ok(run.env("PATH", &format!("{home}/.cargo/bin:{path}")))
}

#[cfg(test)]
mod tests {
    use clap::{Args, FromArgMatches};

    use super::*;
    use crate::options::Typed;

    /// Returns the source that these flags select.
    fn choose(words: &[&str]) -> Source {
        let command = Typed::augment_args(clap::Command::new("deploy"));
        let words = ["deploy", "--app-dir=/nowhere/app"].iter().chain(words);
        let typed = Typed::from_arg_matches(&command.get_matches_from(words)).unwrap();
        let (options, _) = typed.resolve().unwrap();
        Source::choose(&options, &typed.action).unwrap()
    }

    #[test]
    fn flags_select_the_binary_source() {
        let root = testkit::artifacts::root();
        let here = format!("--source-dir={}", root.display());
        let url = "https://example.org/x.git";
        let repository = Source::Repository(url.into());
        let clone = Source::Clone(root);
        let from = format!("--repo-url={url}");
        assert_eq!(choose(&[&from]), repository);
        assert_eq!(choose(&[&here, &from, "--source-mode=remote"]), repository);
        assert_eq!(choose(&[&here, &from]), clone);
        assert_eq!(choose(&[&here]), clone);
    }

    #[test]
    fn repository_url_is_shown_without_credentials() {
        for (url, shown) in [
            (
                "https://me:token@example.org/a@b.git",
                "https://example.org/a@b.git",
            ),
            ("https://token@example.org", "https://example.org"),
            ("https://example.org/x.git", "https://example.org/x.git"),
            ("git@example.org:x.git", "git@example.org:x.git"),
            ("ssh://git@example.org/x.git", "ssh://git@example.org/x.git"),
            ("/srv/x.git", "/srv/x.git"),
        ] {
            let source = Source::Repository(url.into());
            assert_eq!(source.shown(), format!("built from {shown}"));
        }
    }
}
