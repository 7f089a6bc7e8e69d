//! Installation and update, as one sequence of idempotent steps. If a step fails, all changes are rolled back.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context, Result, ensure};
use shared::time::UnixMillis;

use crate::account::{self, Owner};
use crate::changes::Changes;
use crate::data::Data;
use crate::env_file::{EnvFile, GRACE_MS, KeyChange};
use crate::health::{self, Site};
use crate::options::{Action, Options, REMEMBERED};
use crate::proxy::{self, Found, Installed, Wanted};
use crate::release::{self, Release};
use crate::report::Report;
use crate::service::{self, Service};
use crate::source::Source;
use crate::{ROLLBACK_STEP, fail2ban, firewall, interrupt, packages};

/// The step that failed, and why.
type StepError = (&'static str, anyhow::Error);

/// One run of an installation or update.
#[derive(Debug)]
pub(crate) struct Installation<'r> {
    pub options: &'r Options,
    /// The previous run's options, if this is an update.
    pub earlier: Option<&'r Options>,
    pub action: &'r Action,
    pub changes: Changes,
    pub report: &'r mut Report,
    /// Whether this run restarted the service, so that a rollback must restart it again.
    is_restarted: bool,
}

impl<'r> Installation<'r> {
    pub(crate) fn new(
        options: &'r Options,
        earlier: Option<&'r Options>,
        action: &'r Action,
        report: &'r mut Report,
    ) -> Self {
        Self {
            options,
            earlier,
            action,
            changes: crate::undo_journal(options, action),
            report,
            is_restarted: false,
        }
    }

    /// Installs, or rolls back on failure. On success, returns the settings and the change to the client key.
    pub(crate) fn run(mut self) -> Option<(EnvFile, KeyChange)> {
        let was_active = Service(&self.options.service).is_active();
        match self.steps() {
            Ok(made) => {
                self.report.close(self.changes.kept(), Vec::new());
                if !self.changes.is_dry() {
                    release::prune(&self.options.app_dir);
                }
                Some(made)
            }
            Err((step, error)) => {
                self.report.failed(step, format!("{error:#}"));
                if !self.changes.is_dry() {
                    self.roll_back(was_active);
                }
                None
            }
        }
    }

    fn roll_back(self, was_active: bool) {
        let env = self.env_path();
        let mut left = self.changes.undo();
        if was_active && self.is_restarted {
            let env = EnvFile::read(&env).map(|env| env.data_dir(&self.options.app_dir));
            let directory = env.unwrap_or_default();
            let data = Data {
                options: self.options,
                directory: &directory,
            };
            match data.start() {
                Ok(None) => self
                    .report
                    .note(ROLLBACK_STEP, "the previous version is running again"),
                Ok(Some(note)) => self.report.note(
                    ROLLBACK_STEP,
                    format!("the previous version is running again. {note}"),
                ),
                Err(error) => left.push(format!("{error:#}")),
            }
        } else if left.is_empty() {
            self.report
                .note(ROLLBACK_STEP, "all changes of this run were rolled back");
        }
        self.report.close(&[], left);
    }

    fn steps(&mut self) -> Result<(EnvFile, KeyChange), StepError> {
        let source = step("machine", self.check_machine())?;
        let found = step("web server", self.find_proxy())?;
        if !matches!(source, Source::Given(_)) {
            let git = packages::ensure("git", &["git"], &mut self.changes);
            step("packages", git)?;
        }
        let owner = step("user", account::ensure(self.options, &mut self.changes))?;
        self.report
            .done("user", format!("the server runs as {}", self.options.user));
        let old_env = step("settings", EnvFile::read(&self.env_path()))?;
        step("programs", self.install_programs(&source, owner, &old_env))?;
        let written = self.write_settings(old_env, found.as_ref(), owner);
        let (env, key) = step("settings", written)?;
        let upstream = found
            .as_ref()
            .map_or((self.options.host, self.options.port).into(), |found| {
                found.upstream
            });
        step("service", self.start(&env, owner, upstream))?;
        step("web server", self.connect_proxy(found.as_ref(), &env))?;
        step("firewall", self.open_firewall(found.as_ref()))?;
        let fail2ban = fail2ban::install(self.options, &mut self.changes, self.report);
        step("fail2ban", fail2ban)?;
        let remembered = self.options.app_dir.join(REMEMBERED);
        let text = self.options.remembered.as_bytes();
        // Mode 0600, because a repository URL may contain a token.
        step("options", self.changes.write(&remembered, text, 0o600))?;
        Ok((env, key))
    }

    fn env_path(&self) -> PathBuf {
        self.options.app_dir.join(".env")
    }

    /// Checks the preconditions before anything is changed, and chooses the source of the binaries.
    fn check_machine(&self) -> Result<Source> {
        let options = self.options;
        ensure!(
            !options.domain.is_empty() || options.proxy_mode == proxy::Mode::None,
            "--domain is missing: give this machine's public host name, such as --domain example.org"
        );
        service::check_systemd()?;
        if let Some(earlier) = self.earlier {
            ensure!(
                (&earlier.user, &earlier.service) == (&options.user, &options.service),
                "{} is installed as the service {} of the user {}; uninstall it before you change that",
                options.app_dir.display(),
                earlier.service,
                earlier.user
            );
        }
        let service = Service(&options.service);
        service.check_free(&release::server(&options.app_dir))?;
        let address = SocketAddr::from((options.host, options.port));
        if !service.is_active() {
            TcpListener::bind(address).with_context(|| {
                format!(
                    "cannot listen on {address}: choose a free port with --app-port{}",
                    proxy::describe_listener(options.port)
                )
            })?;
        }
        Source::choose(options, self.action)
    }

    /// Returns the requested proxy configuration, with the previous domain and base path.
    fn wanted(&self) -> Wanted {
        let earlier = self.earlier;
        Wanted {
            earlier: earlier.map(|it| (it.domain.clone(), it.base_path.clone())),
            ..self.options.proxy()
        }
    }

    fn find_proxy(&mut self) -> Result<Option<Found>> {
        let found = proxy::find(&self.wanted())?;
        if let Some(found) = &found {
            ensure!(
                !found.is_unencrypted || self.options.allows_plain_http,
                "{0} has no HTTPS, so others could read keys, jobs and results. Get a certificate, such as by `certbot \
                 --nginx -d {0}`, and run this again; or add --allow-plain-http to publish it anyway",
                self.options.domain
            );
            self.report
                .done("web server", format!("found {}", found.name));
        }
        Ok(found)
    }

    fn install_programs(
        &mut self,
        source: &Source,
        owner: Option<Owner>,
        env: &EnvFile,
    ) -> Result<()> {
        let app_dir = &self.options.app_dir;
        self.changes.create_directory(app_dir, 0o755)?;
        if self.changes.is_dry() {
            self.changes
                .note(format!("installed programs: {}", source.shown()));
            return Ok(());
        }
        let programs =
            source.programs(self.options, self.action, &mut self.changes, self.report)?;
        let release = Release::of(&programs)?;
        if release.is_current(app_dir) {
            self.report
                .done("programs", "this version is installed already");
            return Ok(());
        }
        if let Some(owner) = owner {
            let directory = env.data_dir(app_dir);
            let data = Data {
                options: self.options,
                directory: &directory,
            };
            data.back_up(owner)?;
        }
        release.install(app_dir, &mut self.changes)?;
        self.report.done("programs", source.shown());
        Ok(())
    }

    fn write_settings(
        &mut self,
        mut env: EnvFile,
        found: Option<&Found>,
        owner: Option<Owner>,
    ) -> Result<(EnvFile, KeyChange)> {
        let options = self.options;
        let listen = found.map_or((options.host, options.port).into(), |found| found.upstream);
        let is_behind = found.is_some() || options.host.is_loopback();
        let trust = found.map_or(if is_behind { "1" } else { "0" }, |found| {
            &found.trust_proxy
        });
        let trust = match env.get("TRUST_PROXY") {
            Some(listed) if self.keeps_proxies(trust, listed) => listed.to_owned(),
            _ => trust.to_owned(),
        };
        for (name, value) in [
            ("NODE_ENV", "production"),
            ("HOST", &*listen.ip().to_string()),
            ("PORT", &*listen.port().to_string()),
            ("BASE_PATH", &*options.base_path),
            ("TRUST_PROXY", &trust),
        ] {
            env.set(name, value);
        }
        if let Some(words) = options.phrase_words {
            env.set("WORKER_INVITE_PHRASE_WORDS", &words.to_string());
        }
        env.set_missing(
            "DATA_DIR",
            &options.app_dir.join("data").display().to_string(),
        );
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?;
        let now = UnixMillis(u64::try_from(now.as_millis())?);
        let key = env.complete_secrets(self.action.rotate_client_key, now);
        let path = self.env_path();
        self.changes.write(&path, env.text().as_bytes(), 0o600)?;
        let directory = env.data_dir(&options.app_dir);
        let is_ours = self.changes.create_directory(&directory, 0o700)? || is_empty(&directory);
        if let Some(owner) = owner {
            self.changes.set_owner(&path, owner)?;
            // The server's user can point `DATA_DIR` at any directory, so only a new or empty one is handed over.
            if is_ours {
                self.changes.set_owner(&directory, owner)?;
            }
        }
        self.report.done(
            "settings",
            match key {
                KeyChange::Generated => "generated all secrets".into(),
                KeyChange::Kept => "kept all secrets".into(),
                KeyChange::Rotated(until) => {
                    format!(
                        "generated a new API key; the old one stays valid for {} hours, until {until}",
                        GRACE_MS / 3_600_000
                    )
                }
            },
        );
        Ok((env, key))
    }

    /// Whether to keep the operator's own `TRUST_PROXY` list (`listed`): only if the proxy options are unchanged and
    /// the computed value (`trust`) is just 0 or 1.
    fn keeps_proxies(&self, trust: &str, listed: &str) -> bool {
        let is_plain = |value: &str| ["0", "1"].contains(&value);
        let wanted = self.options.proxy();
        let is_same = self
            .earlier
            .is_some_and(|earlier| earlier.proxy() == wanted);
        is_same && is_plain(trust) && !is_plain(listed)
    }

    /// Restarts the service unless it is already up to date, then checks its health directly.
    fn start(&mut self, env: &EnvFile, owner: Option<Owner>, address: SocketAddr) -> Result<()> {
        let service = Service(&self.options.service);
        Service::reload_units_on_undo(&mut self.changes);
        let unit = service::unit_text(
            self.options,
            address.ip(),
            &env.data_dir(&self.options.app_dir),
            env.get("PYTHON_PACKAGES_URL") != Some("off"),
        );
        self.changes
            .write(&service.unit(), unit.as_bytes(), 0o644)?;
        let program = release::server(&self.options.app_dir);
        if self.changes.kept().is_empty() && service.is_active() && service.runs(&program) {
            self.report.done(
                "service",
                format!("{} is running and needs no restart", service.0),
            );
            return Ok(());
        }
        self.is_restarted = owner.is_some();
        service.start(&mut self.changes)?;
        if !self.changes.is_dry() {
            let site = Site::direct(address, &self.options.base_path);
            self.report.done("service", health::wait_for(&site, env)?);
        }
        Ok(())
    }

    fn open_firewall(&mut self, found: Option<&Found>) -> Result<()> {
        firewall::install(self.options, &mut self.changes, self.report)?;
        // ufw may have been enabled just now, after the first `let_in` found it inactive.
        found.map_or(Ok(()), |found| self.let_in(found))
    }

    /// Adds the firewall rules for a web server in a container, which connects from another network.
    fn let_in(&mut self, found: &Found) -> Result<()> {
        let (networks, server) = (&found.trust_proxy, found.upstream);
        firewall::let_in(self.options, networks, server, &mut self.changes)
    }

    /// Configures the reverse proxy, then checks the server's health through it.
    fn connect_proxy(&mut self, found: Option<&Found>, env: &EnvFile) -> Result<()> {
        let wanted = self.wanted();
        if let Some(earlier) = self
            .earlier
            .map(Options::proxy)
            .filter(|earlier| *earlier != self.options.proxy())
        {
            proxy::uninstall(&earlier, &mut self.changes)?;
        }
        let Some(found) = found else {
            self.report
                .note("web server", "none was set up (--proxy-mode none)");
            self.report.url = Some(format!("http://{}{}", wanted.upstream, wanted.base_path));
            return Ok(());
        };
        let Installed {
            address,
            is_tls,
            notes,
        } = proxy::install(&wanted, found, &mut self.changes)?;
        self.let_in(found)?;
        for note in notes {
            self.report.note("web server", note);
        }
        let site = Site::behind(&wanted.domain, is_tls, address, &wanted.base_path);
        self.report.url = Some(site.url());
        if !self.changes.is_dry() {
            let summary = health::wait_for(&site, env).with_context(|| {
                format!(
                    "the cluster cannot be used through the web server{}",
                    proxy::describe_listener(address.port())
                )
            })?;
            self.report.done("web server", summary);
        }
        Ok(())
    }
}

fn is_empty(directory: &Path) -> bool {
    fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_none())
}

/// Tags an error with the step's name. A pending interrupt also fails the step.
fn step<T>(name: &'static str, done: Result<T>) -> Result<T, StepError> {
    done.and_then(|made| interrupt::check().map(|()| made))
        .map_err(|error| (name, error))
}
