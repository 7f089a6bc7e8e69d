//! Parser for `DATABASE_URL` and the `PG*` variables, following libpq.
//!
//! `tokio-postgres` knows only some of libpq's options and none of its variables, so both forms of address are first
//! reduced to one list of options. Errors never repeat a part of the address that could be a password.

use std::collections::BTreeMap;
use std::path::PathBuf;

use percent_encoding::percent_decode_str;
use tokio_postgres::Config;
use tokio_postgres::config::{SslMode, TargetSessionAttrs};

use super::errors::describe;
use super::tls::{TlsOptions, Verification};

/// Variables, and the options that they supply when the address omits them.
const VARIABLES: [(&str, &str); 13] = [
    ("PGHOST", "host"),
    ("PGHOSTADDR", "hostaddr"),
    ("PGPORT", "port"),
    ("PGDATABASE", "dbname"),
    ("PGUSER", "user"),
    ("PGPASSWORD", "password"),
    ("PGOPTIONS", "options"),
    ("PGSSLMODE", "sslmode"),
    ("PGSSLROOTCERT", "sslrootcert"),
    ("PGSSLCERT", "sslcert"),
    ("PGSSLKEY", "sslkey"),
    ("PGSSLNEGOTIATION", "sslnegotiation"),
    ("PGCHANNELBINDING", "channel_binding"),
];
/// Ignoring these could select another database, or accept a revoked certificate.
const UNSUPPORTED_VARIABLES: [&str; 3] = ["PGSERVICE", "PGSSLCRL", "PGSSLCRLDIR"];

/// Connection settings.
#[derive(Debug)]
pub(super) struct Address {
    pub(super) config: Config,
    pub(super) tls: TlsOptions,
}

impl Address {
    /// Parses a URL or a list of `key=value` pairs. `variable` looks up the environment.
    pub(super) fn parse(
        text: &str,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, String> {
        let schemes = ["postgres://", "postgresql://"];
        let mut options = match schemes.iter().find_map(|it| text.strip_prefix(it)) {
            Some(url) => Options::from_url(url)?,
            None => Options::from_pairs(text)?,
        };
        // A list of omitted ports is no port at all.
        options.0.retain(|key, value| {
            let is_omitted = |byte: &u8| key == "port" && *byte == b',';
            !value.iter().all(is_omitted)
        });
        for (name, key) in VARIABLES {
            if let Some(value) = variable(name).filter(|value| !value.is_empty()) {
                options.0.entry(key.into()).or_insert(value.into());
            }
        }
        for name in UNSUPPORTED_VARIABLES {
            if variable(name).is_some_and(|value| !value.is_empty()) {
                return Err(format!(
                    "{name} is set, but is not supported; unset it for the server"
                ));
            }
        }
        options.into_address()
    }
}

/// Values are bytes because a password need not be UTF-8.
#[derive(Default)]
struct Options(BTreeMap<String, Vec<u8>>);

impl Options {
    /// Parses the part of a URL after its scheme.
    fn from_url(url: &str) -> Result<Self, String> {
        let mut options = Self::default();
        let mut set = |key: &str, value| options.set(key, percent_decode_str(value).collect());
        let (credentials, rest) = url.split_once('@').unwrap_or(("", url));
        let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (hosts, dbname) = rest.split_once('/').unwrap_or((rest, ""));
        set("user", user);
        set("password", password);
        set("dbname", dbname);
        for host in hosts.split_terminator(',') {
            let (name, port) = match host.strip_prefix('[').and_then(|it| it.split_once(']')) {
                Some((name, port)) => (name, port.trim_prefix(':')),
                None => host.split_once(':').unwrap_or((host, "")),
            };
            set("host", name);
            set("port", port);
        }
        for pair in query.split_terminator('&') {
            let (key, value) = pair.split_once('=').ok_or("an option has no value")?;
            set(key, value);
        }
        Ok(options)
    }

    fn from_pairs(mut text: &str) -> Result<Self, String> {
        let mut options = Self::default();
        while !text.trim().is_empty() {
            let (key, rest) = text.split_once('=').ok_or("it is not a PostgreSQL URL")?;
            let rest = rest.trim_start();
            let is_quoted = rest.starts_with('\'');
            let mut chars = rest[usize::from(is_quoted)..].chars();
            let mut value = String::new();
            loop {
                match chars.next() {
                    Some('\\') => value.extend(chars.next()),
                    Some('\'') if is_quoted => break,
                    Some(next) if is_quoted || !next.is_whitespace() => value.push(next),
                    None if is_quoted => return Err("a quote is not closed".into()),
                    Some(_) | None => break,
                }
            }
            options.set(key.trim(), value.into());
            text = chars.as_str();
        }
        Ok(options)
    }

    /// Hosts and ports accumulate; any other option keeps its last value.
    fn set(&mut self, key: &str, mut value: Vec<u8>) {
        let is_list = matches!(key, "host" | "hostaddr" | "port");
        if let Some(earlier) = self.0.get(key).filter(|_| is_list) {
            value = [earlier.as_slice(), b",", &value].concat();
        }
        self.0.insert(key.into(), value);
    }

    fn take(&mut self, key: &str) -> Option<String> {
        let value = self.0.remove(key)?;
        Some(String::from_utf8_lossy_owned(value))
    }

    fn into_address(mut self) -> Result<Address, String> {
        let (ssl_mode, tls) = self.take_tls()?;
        let target = self.take("target_session_attrs");
        if !matches!(
            target.as_deref(),
            None | Some("any" | "read-write" | "primary")
        ) {
            return Err("target_session_attrs must be any, read-write or primary, because the server writes".into());
        }
        if !matches!(
            self.take("gssencmode").as_deref(),
            None | Some("disable" | "prefer")
        ) {
            return Err(
                "gssencmode must be disable or prefer, because GSSAPI is not supported".into(),
            );
        }
        // In `host/db?port=N` the host contributed an omitted port of its own.
        let count = |list: &Vec<u8>| list.split(|byte| *byte == b',').count();
        let hosts = self.0.get("host").map_or(0, count);
        if let Some(ports) = self.0.get_mut("port").filter(|ports| count(ports) > hosts) {
            ports.drain(..ports.iter().take_while(|byte| **byte == b',').count());
        }
        let password = self.0.remove("password");
        let mut pairs = String::new();
        for (key, value) in &self.0 {
            if !key.bytes().all(|it| it.is_ascii_alphabetic() || it == b'_') || key.is_empty() {
                return Err("an option has an invalid name".into());
            }
            let value = String::from_utf8_lossy(value);
            let value = value.replace('\\', "\\\\").replace('\'', "\\'");
            pairs += &format!("{key}='{value}' ");
        }
        let mut config: Config = pairs.parse().map_err(|error| describe(&error))?;
        if let Some(password) = password {
            config.password(password);
        }
        config
            .ssl_mode(ssl_mode)
            .target_session_attrs(TargetSessionAttrs::ReadWrite);
        Ok(Address { config, tls })
    }

    fn take_tls(&mut self) -> Result<(SslMode, TlsOptions), String> {
        let [mode, root, certificate, key] =
            ["sslmode", "sslrootcert", "sslcert", "sslkey"].map(|key| self.take(key));
        let is_system = root.as_deref() == Some("system");
        let file = root.filter(|_| !is_system).map(PathBuf::from);
        let default = if is_system { "verify-full" } else { "prefer" };
        let mode = mode.as_deref().unwrap_or(default);
        let ssl_mode = match mode {
            "disable" => SslMode::Disable,
            "allow" | "prefer" => SslMode::Prefer,
            "require" | "verify-ca" | "verify-full" => SslMode::Require,
            _ => {
                return Err(
                    "sslmode must be disable, allow, prefer, require, verify-ca or verify-full"
                        .into(),
                );
            }
        };
        // Like libpq, never use TLS on a Unix socket.
        let is_socket = |host: &[u8]| host.starts_with(b"/");
        let hosts = self
            .0
            .get("host")
            .filter(|_| !self.0.contains_key("hostaddr"));
        let is_local = hosts.is_some_and(|it| it.split(|byte| *byte == b',').all(is_socket));
        if is_local || ssl_mode == SslMode::Disable {
            return Ok((SslMode::Disable, TlsOptions::default()));
        }
        let verification = match (mode, file) {
            ("verify-full", Some(file)) => Verification::ChainAndName(file),
            (_, Some(file)) => Verification::Chain(file),
            // Anybody can get a certificate from a public CA, so its chain alone proves nothing.
            ("verify-full" | "verify-ca", None) => Verification::System,
            (_, None) if is_system => {
                return Err("sslrootcert=system needs sslmode=verify-full".into());
            }
            (_, None) => Verification::None,
        };
        let identity = match (certificate, key) {
            (None, None) => None,
            (Some(certificate), Some(key)) => Some((certificate.into(), key.into())),
            _ => return Err("sslcert and sslkey must be given together".into()),
        };
        Ok((
            ssl_mode,
            TlsOptions {
                verification,
                identity,
            },
        ))
    }
}

#[cfg(test)]
mod tests;
