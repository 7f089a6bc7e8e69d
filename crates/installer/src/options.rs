//! Installer options. Precedence: the command line, then the options saved by the last run, then defaults.
//!
//! An update therefore needs no arguments, except a non-default `--app-dir`.

use std::fs;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::ArgAction;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::proxy;

/// Default of `--app-dir`.
const APP_DIR: &str = "/opt/cluster-app";
/// The options of the last successful run, in the installation directory.
pub(crate) const REMEMBERED: &str = "deploy.json";

/// The command line of `cluster-server deploy`.
#[derive(Debug, Clone, clap::Args)]
#[command(
    about = "Installs this server on a VPS, under a domain that may already serve other sites",
    after_help = "Run it again to update. Omitted options keep their previous values, and a failed run is rolled \
                  back."
)]
pub struct Typed {
    #[command(flatten)]
    saved_options: SavedOptions,
    #[command(flatten)]
    pub(crate) action: Action,
}

/// Options that persist across runs. Each is optional, to tell which ones were given.
#[derive(Debug, Clone, Default, clap::Args, Serialize, Deserialize)]
#[serde(default)]
struct SavedOptions {
    /// Public domain of the cluster, such as example.org
    #[arg(long, value_name = "NAME")]
    domain: Option<String>,
    /// Path under the domain; / for the whole domain [default: /cluster]
    #[arg(long, value_name = "PATH")]
    base_path: Option<String>,
    /// System user that the server runs as; created if missing [default: cluster]
    #[arg(long, value_name = "NAME")]
    app_user: Option<String>,
    /// Group of that user [default: the group of the same name]
    #[arg(long, value_name = "NAME")]
    app_group: Option<String>,
    /// Source of the binaries: local builds an existing clone, remote clones first; auto builds the first available of
    /// --source-dir, --repo-url or --repo-branch, and the clone that this program was started from, and otherwise
    /// installs this program itself [default: auto]
    #[arg(long, value_name = "MODE")]
    source_mode: Option<SourceMode>,
    /// The clone to build
    #[arg(long, value_name = "FOLDER", value_parser = absolute)]
    source_dir: Option<PathBuf>,
    /// Repository to clone [default: the origin of the local clone]
    #[arg(long, value_name = "URL")]
    repo_url: Option<String>,
    /// Branch to clone [default: the repository's default branch]
    #[arg(long, value_name = "NAME")]
    repo_branch: Option<String>,
    /// Web server to configure as the reverse proxy [default: auto, the one that listens on ports 80 and 443]
    #[arg(long, value_name = "MODE")]
    proxy_mode: Option<proxy::Mode>,
    /// The container of the web server, if it runs in one
    #[arg(long, value_name = "NAME")]
    docker_proxy_container: Option<String>,
    /// Number of words in an invite phrase, 3 to 8 [default: 8]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(3..=8))]
    worker_invite_phrase_words: Option<u8>,
    /// Name of the systemd service [default: cluster-app]
    #[arg(long, value_name = "NAME")]
    service_name: Option<String>,
    /// Port that the server listens on, behind the web server [default: 18080]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    app_port: Option<u16>,
    /// Address that the server listens on [default: 127.0.0.1]
    #[arg(long, value_name = "ADDRESS")]
    app_host: Option<IpAddr>,
    /// The nginx file with the domain's server block, if it is not found automatically
    #[arg(long, value_name = "FILE", value_parser = absolute)]
    nginx_site_conf: Option<PathBuf>,
    /// Opens ports 80 and 443 in ufw and enables it; SSH stays open [default: only if ufw is already active]
    #[arg(long, value_name = "0|1", value_parser = zero_or_one())]
    enable_ufw: Option<bool>,
    /// Sets up fail2ban to ban addresses that guess client keys; do not use behind a CDN [default: 0]
    #[arg(long, value_name = "0|1", value_parser = zero_or_one())]
    install_fail2ban: Option<bool>,
    /// Publishes the cluster on a site without HTTPS, where others can read keys, jobs and results [default: 0]
    #[arg(long, value_name = "0|1", num_args = 0..=1, default_missing_value = "1", value_parser = zero_or_one())]
    allow_plain_http: Option<bool>,
}

/// Options that apply to this run only.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Action {
    /// Installation directory
    #[arg(long, value_name = "FOLDER", default_value = APP_DIR)]
    pub app_dir: PathBuf,
    /// Installs this cluster-server binary, and the cluster binary next to it, instead of building
    #[arg(long, value_name = "FILE")]
    pub binary: Option<PathBuf>,
    /// Pulls the clone first, if it has no local changes
    #[arg(long, value_name = "0|1", default_value = "1", action = ArgAction::Set, value_parser = zero_or_one())]
    pub pull_local_source: bool,
    /// Generates a new client key; the old one stays valid for another day
    #[arg(long, value_name = "0|1", default_value = "1", action = ArgAction::Set, value_parser = zero_or_one())]
    pub rotate_client_key: bool,
    /// Lists the changes without making them
    #[arg(long)]
    pub dry_run: bool,
    /// Skips confirmations
    #[arg(long, short)]
    pub yes: bool,
    /// Prints the report as JSON
    #[arg(long)]
    pub json: bool,
    /// Removes the installation
    #[arg(long, conflicts_with = "rollback")]
    pub uninstall: bool,
    /// With --uninstall: also deletes all jobs, results and keys, and the system user
    #[arg(long, requires = "uninstall")]
    pub delete_data: bool,
    /// Rolls back to the previous version
    #[arg(long)]
    pub rollback: bool,
    /// Ignored; accepted for compatibility with the old installer
    #[arg(long, value_name = "FOLDER")]
    venv_path: Option<PathBuf>,
    /// Ignored; accepted for compatibility with the old installer
    #[arg(long, num_args = 0..=1, value_name = "0|1")]
    skip_venv: Option<Option<String>>,
}

/// `--source-mode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum SourceMode {
    /// The first available source.
    Auto,
    /// A clone on this machine.
    Local,
    /// A remote repository.
    Remote,
}

/// The effective options.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Options {
    /// Lower-case domain; empty if there is none, which only `--proxy-mode none` allows.
    pub domain: String,
    /// URL prefix with a leading and without a trailing slash, or empty.
    pub base_path: String,
    pub user: String,
    pub group: String,
    pub app_dir: PathBuf,
    pub service: String,
    pub host: IpAddr,
    pub port: u16,
    /// `None` keeps the value in `.env`.
    pub phrase_words: Option<u8>,
    pub source_mode: SourceMode,
    pub source_dir: Option<PathBuf>,
    pub repo_url: Option<String>,
    pub repo_branch: Option<String>,
    pub proxy_mode: proxy::Mode,
    pub docker_container: Option<String>,
    pub nginx_site_conf: Option<PathBuf>,
    /// `None` adds rules only if ufw is already active.
    pub ufw: Option<bool>,
    /// `None` leaves fail2ban unchanged.
    pub fail2ban: Option<bool>,
    pub allows_plain_http: bool,
    /// The options to save, as JSON.
    pub remembered: String,
}

/// Makes a path absolute: saved paths must not depend on the next run's working directory.
fn absolute(text: &str) -> io::Result<PathBuf> {
    std::path::absolute(text)
}

fn zero_or_one() -> impl TypedValueParser<Value = bool> {
    PossibleValuesParser::new(["0", "1"]).map(|text| text == "1")
}

impl Typed {
    /// Returns the effective options, and those of the existing installation, if any.
    pub(crate) fn resolve(&self) -> Result<(Options, Option<Options>)> {
        let app_dir = directory(std::path::absolute(&self.action.app_dir)?)?;
        let Some(remembered) = remembered(&app_dir)? else {
            return Ok((self.saved_options.clone().resolve(app_dir)?, None));
        };
        let saved_options = self.saved_options.over(remembered.clone())?;
        let earlier: SavedOptions = serde_json::from_value(Value::Object(remembered))?;
        Ok((
            saved_options.resolve(app_dir.clone())?,
            Some(earlier.resolve(app_dir)?),
        ))
    }

    /// Returns a note for each ignored flag that was given.
    pub(crate) fn ignored(&self) -> Vec<String> {
        let flags = [
            ("--venv-path", self.action.venv_path.is_some()),
            ("--skip-venv", self.action.skip_venv.is_some()),
        ];
        let typed = flags.iter().filter(|(_, is_typed)| *is_typed);
        typed
            .map(|(flag, _)| format!("{flag} is ignored: the server does not use Python"))
            .collect()
    }
}

impl Options {
    /// Returns the requested proxy configuration, with the server's listening address.
    pub(crate) fn proxy(&self) -> proxy::Wanted {
        proxy::Wanted {
            domain: self.domain.clone(),
            base_path: self.base_path.clone(),
            upstream: (self.host, self.port).into(),
            mode: self.proxy_mode,
            docker_container: self.docker_container.clone(),
            nginx_site_conf: self.nginx_site_conf.clone(),
            earlier: None,
        }
    }
}

impl SavedOptions {
    /// Returns these options, with the missing ones taken from `earlier`.
    fn over(&self, mut earlier: Map<String, Value>) -> Result<Self> {
        if let Value::Object(typed) = serde_json::to_value(self)? {
            earlier.extend(typed.into_iter().filter(|(_, value)| !value.is_null()));
        }
        Ok(serde_json::from_value(Value::Object(earlier))?)
    }

    fn resolve(self, app_dir: PathBuf) -> Result<Options> {
        let remembered = format!("{:#}\n", serde_json::to_value(&self)?);
        let user = self.app_user.unwrap_or_else(|| "cluster".into());
        let service = self.service_name.unwrap_or_else(|| "cluster-app".into());
        Ok(Options {
            domain: domain(&self.domain.unwrap_or_default())?,
            base_path: base_path(self.base_path.as_deref().unwrap_or("/cluster"))?,
            user: name("--app-user", &user)?,
            group: name("--app-group", self.app_group.as_ref().unwrap_or(&user))?,
            app_dir,
            service: name("--service-name", service.trim_end_matches(".service"))?,
            host: self.app_host.unwrap_or(IpAddr::from([127, 0, 0, 1])),
            port: self.app_port.unwrap_or(18_080),
            phrase_words: self.worker_invite_phrase_words,
            source_mode: self.source_mode.unwrap_or(SourceMode::Auto),
            source_dir: self.source_dir,
            repo_url: self.repo_url,
            repo_branch: self.repo_branch,
            proxy_mode: self.proxy_mode.unwrap_or(proxy::Mode::Auto),
            docker_container: self.docker_proxy_container,
            nginx_site_conf: self.nginx_site_conf,
            ufw: self.enable_ufw,
            fail2ban: self.install_fail2ban,
            allows_plain_http: self.allow_plain_http == Some(true),
            remembered,
        })
    }
}

fn remembered(app_dir: &Path) -> Result<Option<Map<String, Value>>> {
    let path = app_dir.join(REMEMBERED);
    match fs::read(&path) {
        Ok(text) => serde_json::from_slice(&text).map(Some).with_context(|| {
            format!(
                "cannot parse {}; remove it and pass all options again",
                path.display()
            )
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
    }
}

fn domain(text: &str) -> Result<String> {
    let name = text.to_ascii_lowercase();
    let is_label = |label: &str| {
        !label.is_empty()
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    ensure!(
        name.is_empty() || name.split('.').all(is_label),
        "--domain {text} is not a valid domain: give only the host name, such as example.org, and pass the path as --base-path"
    );
    Ok(name)
}

fn base_path(text: &str) -> Result<String> {
    let path = text.trim_matches('/');
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '~' | '-');
    let is_segment = |segment: &str| {
        !segment.is_empty() && !matches!(segment, "." | "..") && segment.chars().all(is_plain)
    };
    if path.is_empty() {
        return Ok(String::new());
    }
    ensure!(
        path.split('/').all(is_segment),
        "--base-path {text} is invalid: use letters, digits and . _ ~ -, such as /cluster"
    );
    Ok(format!("/{path}"))
}

/// Validates a name for systemd, users and groups that needs no escaping in unit files and paths.
fn name(flag: &str, text: &str) -> Result<String> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    let begins = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
    ensure!(
        begins && text.len() <= 32 && text.bytes().all(is_plain),
        "{flag} {text} is invalid: use up to 32 letters, digits, _ and -, starting with a letter"
    );
    Ok(text.into())
}

/// Validates a dedicated directory, which uninstalling removes.
fn directory(path: PathBuf) -> Result<PathBuf> {
    let text = path.to_str().unwrap_or_default();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '/' | '.' | '_' | '-');
    ensure!(
        path.components().count() > 2 && text.chars().all(is_plain) && !text.contains(".."),
        "--app-dir {} cannot be used: give a dedicated directory without spaces, such as {APP_DIR}",
        path.display()
    );
    Ok(path)
}

#[cfg(test)]
mod tests {
    use clap::{Args, FromArgMatches};

    use super::*;

    fn typed(words: &[&str]) -> Result<Typed, clap::Error> {
        let command = Typed::augment_args(clap::Command::new("deploy"));
        let words = ["deploy"].iter().chain(words);
        Typed::from_arg_matches(&command.try_get_matches_from(words)?)
    }

    fn resolve(words: &[&str]) -> Result<Options> {
        typed(words)?.resolve().map(|(options, _)| options)
    }

    #[test]
    fn deploy_flags_are_parsed_and_normalized() {
        let options = resolve(&[
            "--domain=Example.org",
            "--base-path=grid/",
            "--app-user=web",
            "--app-group=www-data",
            "--app-dir=/srv/grid",
            "--source-mode=remote",
            "--source-dir=/src",
            "--pull-local-source=0",
            "--repo-url=https://example.org/x.git",
            "--repo-branch=main",
            "--proxy-mode=docker-proxy",
            "--docker-proxy-container=edge",
            "--rotate-client-key=0",
            "--worker-invite-phrase-words=3",
            "--service-name=grid.service",
            "--app-port=19000",
            "--app-host=::1",
            "--nginx-site-conf=/etc/nginx/x",
            "--enable-ufw=1",
            "--install-fail2ban=0",
            "--venv-path=/opt/venv",
            "--skip-venv",
        ]);
        let options = options.unwrap();
        assert_eq!(
            (&*options.domain, &*options.base_path),
            ("example.org", "/grid")
        );
        assert_eq!(
            (&*options.user, &*options.group, &*options.service),
            ("web", "www-data", "grid")
        );
        assert_eq!(options.proxy().upstream.to_string(), "[::1]:19000");
        assert_eq!((options.ufw, options.fail2ban), (Some(true), Some(false)));
        let old = typed(&["--venv-path=/opt/venv", "--skip-venv=1"]).unwrap();
        assert_eq!(old.ignored().len(), 2);
    }

    #[test]
    fn omitted_options_keep_their_saved_values() {
        let directory = tempfile::tempdir().unwrap();
        let app_dir = directory.path().join("app");
        fs::create_dir(&app_dir).unwrap();
        let app_dir = format!("--app-dir={}", app_dir.display());
        let words = [
            &*app_dir,
            "--domain=a.example",
            "--app-port=19000",
            "--source-dir=a",
        ];
        let first = resolve(&words).unwrap();
        assert_eq!(first.source_dir, std::path::absolute("a").ok());
        fs::write(first.app_dir.join(REMEMBERED), &first.remembered).unwrap();
        assert_eq!(resolve(&[&app_dir]).unwrap(), first);

        let (now, earlier) = typed(&[&app_dir, "--domain=b.example"])
            .unwrap()
            .resolve()
            .unwrap();
        assert_eq!((&*now.domain, now.port), ("b.example", 19_000));
        assert_eq!(earlier, Some(first));
    }

    #[test]
    fn invalid_option_error_names_the_flag() {
        for (flag, value) in [
            ("--domain", "https://example.org/x"),
            ("--domain", "a..b"),
            ("--base-path", "/a//b"),
            ("--base-path", "/a b"),
            ("--app-user", "root;ls"),
            ("--app-group", "-x"),
            ("--service-name", "a/b"),
            ("--app-dir", "/"),
            ("--app-dir", "/opt"),
            ("--app-dir", "/srv/a b"),
            ("--app-port", "0"),
            ("--worker-invite-phrase-words", "9"),
            ("--enable-ufw", "yes"),
            ("--proxy-mode", "apache"),
        ] {
            let error = resolve(&[&format!("{flag}={value}")])
                .unwrap_err()
                .to_string();
            assert!(error.contains(flag), "{flag} {value}: {error}");
        }
    }
}
