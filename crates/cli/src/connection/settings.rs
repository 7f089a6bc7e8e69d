//! Server address and client key, from flags, the environment, `cluster login` or `cluster up`.
//!
//! Scripts match these error messages.

use std::ffi::OsString;
use std::time::Duration;

use sdk::{Client, Host};
use setup::{env_file, mnemonic, secrets};

use crate::connection::account::{self, Account};
use crate::connection::{connection_file, plain_http};
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::output;

/// The environment variable that holds the server address.
const HOST: &str = "CLUSTER_HOST";

#[derive(Debug, clap::Args)]
pub(crate) struct ServerArgs {
    #[arg(long, num_args = 0..=1, default_missing_value = "true", value_name = "URL", help = "Server address [env: CLUSTER_HOST] [default: the one saved by `cluster login` or that of `cluster up`, else http://127.0.0.1:8080]")]
    host: Option<String>,
    /// API key or its mnemonic (required) [env: CLIENT_API_KEY] [default: the one saved by `cluster login`, else that of `cluster up`]
    #[arg(long, num_args = 0..=1, default_missing_value = "true", value_name = "KEY")]
    pub(crate) client_token: Option<String>,
    /// Send the key over plain HTTP also to another machine; `cluster login` saves this choice [env: CLUSTER_ALLOW_PLAIN_HTTP=1]
    #[arg(long)]
    allow_plain_http: bool,
}

impl ServerArgs {
    pub(crate) fn host(&self) -> Result<Host, Failure> {
        let key = given_key(self.client_token.as_deref())?;
        host(self.host.as_deref(), key.as_deref())
    }

    pub(crate) fn key(&self) -> Result<Option<String>, Failure> {
        client_key(self.client_token.as_deref(), self.host.as_deref())
    }

    pub(crate) fn client(&self) -> Result<Client, Failure> {
        self.client_with(self.key()?)
    }

    /// Returns a client after checking its key with the server, so that later failures can be retried as outages.
    pub(crate) fn checked_client(&self) -> Result<Client, Failure> {
        let client = self.client()?;
        client.check_key()?;
        Ok(client)
    }

    /// A client that takes its key from `env_file`, unless `--client-token` is given.
    pub(crate) fn client_from(&self, env_file: Option<&str>) -> Result<Client, Failure> {
        match (&self.client_token, env_file) {
            (None, Some(path)) => self.client_with(key_of_env_file(path)?),
            (_, _) => self.client(),
        }
    }

    fn client_with(&self, key: Option<String>) -> Result<Client, Failure> {
        let key = key.ok_or_else(|| self.missing_key())?;
        check_key(&key)?;
        let host = host(self.host.as_deref(), Some(&key))?;
        self.check_encryption(&host)?;
        Ok(Client::new(host, &key).on_rate_limit(report_rate_limit))
    }

    /// Whether the flag, the environment or the login for `host` allows plain HTTP to another machine.
    pub(crate) fn allows_plain_http(&self, host: &Host) -> bool {
        let is_saved = |login: Account| login.allows_plain_http && login.key_for(host).is_some();
        self.allow_plain_http
            || std::env::var_os(plain_http::ALLOW).is_some_and(|it| it == "1")
            || Account::read().ok().flatten().is_some_and(is_saved)
    }

    /// Fails if a key must not be sent to `host`.
    pub(crate) fn check_encryption(&self, host: &Host) -> Result<(), Failure> {
        if self.allows_plain_http(host) || !plain_http::exposes_key(host) {
            return Ok(());
        }
        Err(Failure::usage(format!(
            "The key was not sent, because {host} is not encrypted. Use the https:// address that came with the key, \
             which the dashboard's \"Keys\" shows too, or add --allow-plain-http if others on the way may read the key"
        )))
    }

    /// Whether the command would use this user's local cluster if that were running.
    pub(crate) fn means_stopped_cluster(&self) -> bool {
        !self.names_server() && connection_file::has_stopped()
    }

    fn names_server(&self) -> bool {
        let is_unset = matches!((host_variable(), Account::read()), (Ok(None), Ok(None)));
        self.host.is_some() || !is_unset
    }

    fn missing_key(&self) -> Failure {
        const MISSING: &str =
            "Missing client token. Provide --client-token or set CLIENT_API_KEY env var.";
        const USE_UP: &str = "`cluster up` starts a cluster on this machine that needs neither";
        let text = if self.names_server() {
            let login = "`cluster login --host URL` saves a key for that server";
            format!("{MISSING}{}", output::hint(login))
        } else if self.means_stopped_cluster() {
            "The local cluster is not running. Start it with `cluster up`; its jobs and results are still there. \
             For another server, use `cluster login`."
                .into()
        } else {
            format!("{MISSING}\nNote: {USE_UP}")
        };
        Failure::WithReason(Reason::KeyRejected, text)
    }
}

/// `--host`, else the environment, else the login, else the local cluster unless `key` belongs to another server.
fn host(flag: Option<&str>, key: Option<&str>) -> Result<Host, Failure> {
    if let Some(host) = flag {
        return with_saved_fingerprint(host);
    }
    if let Some(host) = host_variable()? {
        return with_saved_fingerprint(&host);
    }
    let account = match (Account::read()?, connection_file::running()) {
        (Some(login), Some(local)) if login.host != local.host => {
            return Err(ambiguous(&Host::typed(&login.host)?, &local.host));
        }
        (Some(login), _) => Some(login),
        (None, local) => local.filter(|local| key.is_none_or(|key| key == local.key)),
    };
    Ok(account.map_or_else(|| Ok(Host::default()), |it| Host::typed(&it.host))?)
}

/// Parses an address. One without a fingerprint gets that of the login for the same address.
fn with_saved_fingerprint(typed: &str) -> Result<Host, Failure> {
    let host = Host::typed(typed)?;
    let login = Account::read().ok().flatten();
    let saved = login.and_then(|it| it.host.parse::<Host>().ok());
    let saved = saved.filter(|it| it.fingerprint().is_some() && it.as_str() == host.address());
    Ok(saved.unwrap_or(host))
}

fn host_variable() -> Result<Option<String>, Failure> {
    Ok(variable(HOST)?.filter(|host| !host.is_empty()))
}

/// A wrong guess would send data that was meant for this machine to other people's devices.
fn ambiguous(login: &Host, local: &str) -> Failure {
    let path = account::path().unwrap_or_default();
    Failure::usage(format!(
        "You are logged in to {login}, and a local cluster runs at {local}. Choose one for a single command with \
         --host {local} or --host {login}. To choose for good, set {HOST} to one of them, or remove {}",
        path.display()
    ))
}

/// Returns the ` --host` flag that a suggested command needs to reach `server`, or "" if that is the default.
pub(crate) fn same_server(server: &Host) -> String {
    match given_key(None).and_then(|key| host(None, key.as_deref())) {
        Ok(default) if default.address() == server.address() => String::new(),
        Ok(_) | Err(_) => format!(" --host {}", server.address()),
    }
}

/// Explains the setting that keeps commands from using the running local cluster, if there is one.
pub(crate) fn overriding_local_cluster() -> Option<String> {
    let local = connection_file::running()?;
    let key = given_key(None).ok()?;
    if key.is_some_and(|key| key != local.key) {
        return Some(format!(
            "CLIENT_API_KEY is set for another server. Unset it wherever you use this cluster, {}",
            local.host
        ));
    }
    let other = match host(None, None) {
        Ok(other) => other,
        Err(failure) => return Some(failure.into_text()),
    };
    (other.address() != local.host).then(|| {
        format!(
            "commands and clients still use {other}. For this cluster, add --host {0} or set CLUSTER_HOST={0}",
            local.host
        )
    })
}

/// Rate limit pauses up to this length are not reported.
const NOTED_PAUSE: Duration = Duration::from_secs(2);

fn report_rate_limit(host: &Host, pause: Duration) {
    if pause > NOTED_PAUSE {
        output::err(&format!(
            "Note: {host} is rate limiting this address; retrying in {} s",
            pause.as_secs()
        ));
    }
}

/// Rejects a key that is not printable ASCII, or that is a mistyped mnemonic.
pub(crate) fn check_key(key: &str) -> Result<(), Failure> {
    if !is_header_safe(key) {
        return Err(Failure::message(
            "The client token holds characters that no key has: it must be printable ASCII",
        ));
    }
    match mnemonic::slip(key) {
        Some(error) => Err(Failure::message(format!(
            "The client token is not right: {error}"
        ))),
        None => Ok(()),
    }
}

/// Parses an env file as the server does, and warns about misspelled secret names.
pub(crate) fn env_file(path: &str) -> Result<Vec<(String, String)>, Failure> {
    let unreadable =
        |cause: String| Failure::message(format!("Failed to read env file '{path}': {cause}"));
    let bytes = std::fs::read(path).map_err(|error| unreadable(error.to_string()))?;
    let text = http_api::encoding::text(&bytes).map_err(|error| unreadable(error.to_string()))?;
    let pairs = env_file::parse(&text).map_err(|error| unreadable(error.to_string()))?;
    for (name, _) in &pairs {
        if let Some(meant) = mistyped_secret(name) {
            output::err(&format!(
                "Note: {path} sets {name}, which nothing reads; {meant} is probably meant"
            ));
        }
    }
    let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    Ok(pairs.into_iter().map(owned).collect())
}

pub(crate) fn key_of_env_file(path: &str) -> Result<Option<String>, Failure> {
    let pairs = env_file(path)?.into_iter();
    let mut keys = pairs.filter(|(name, _)| name == secrets::CLIENT_KEY);
    Ok(keys
        .next()
        .map(|(_, key)| key)
        .filter(|key| !key.is_empty()))
}

/// Returns the secret of which `name` is probably a misspelling.
fn mistyped_secret(name: &str) -> Option<&'static str> {
    let known = [
        secrets::CLIENT_KEY,
        secrets::CLIENT_KEY_MNEMONIC,
        secrets::INVITE_SECRET,
        secrets::PRIVATE_KEY,
        secrets::PUBLIC_KEY,
    ];
    if known.contains(&name) {
        return None;
    }
    http_api::spelling::probably_meant(name, known)
}

/// Returns `--client-token`, else the environment's key, else that of the login or the local cluster for this server.
pub(crate) fn client_key(
    flag: Option<&str>,
    host_flag: Option<&str>,
) -> Result<Option<String>, Failure> {
    if let Some(key) = given_key(flag)? {
        return Ok(Some(key));
    }
    let host = host(host_flag, None)?;
    let saved = Account::read()?.and_then(|account| account.key_for(&host));
    Ok(saved.or_else(|| connection_file::running()?.key_for(&host)))
}

fn given_key(flag: Option<&str>) -> Result<Option<String>, Failure> {
    let key = match flag {
        Some(key) => Some(key.to_owned()),
        None => variable(secrets::CLIENT_KEY)?,
    };
    let key = key.map(|key| secrets::typed_key(&key));
    Ok(key.filter(|key| !key.is_empty()))
}

/// Returns whether the key is printable ASCII, which servers also require of their keys.
pub(crate) fn is_header_safe(key: &str) -> bool {
    key.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

/// Returns whether `text` could be a job or invite id. Ids go into URL paths, where other characters are special.
pub(crate) fn is_id(text: &str) -> bool {
    let is_of_ids = |it: char| it.is_ascii_alphanumeric() || it == '-';
    !text.is_empty() && text.chars().all(is_of_ids)
}

/// Reads an environment variable. Fails if it is not UTF-8.
pub(crate) fn variable(name: &str) -> Result<Option<String>, Failure> {
    let text = std::env::var_os(name).map(OsString::into_string);
    text.transpose().map_err(|_| {
        Failure::message(format!(
            "{name} in the environment is not UTF-8; set it again"
        ))
    })
}
