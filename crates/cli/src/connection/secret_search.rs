//! The search for secrets in what a job sends, because volunteers can read all of it.
//!
//! `known` finds the values of API keys and of secret variables, and `scanner` finds values by their name or shape. The
//! user may allow any secret but an API key.

mod known;
mod patterns;
mod scanner;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::{env, fmt};

use serde::Serialize;
use setup::secrets;

use crate::connection::account::Account;
use crate::connection::connection_file;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use known::Known;
use patterns::PATTERNS;
use scanner::{Finding, Scanner};

/// The environment variable with the names of the secrets that the user sends on purpose, separated by commas.
const ALLOW: &str = "CLUSTER_ALLOW_SECRETS";

static ENVIRONMENT: LazyLock<Known<Finding>> = LazyLock::new(Known::environment);
/// The names that the user has allowed, each with its value if that is known. Like the variable, the flags hold for all
/// that this process sends.
static ALLOWED: LazyLock<Mutex<Vec<(String, String)>>> = LazyLock::new(|| {
    let names = env::var(ALLOW).unwrap_or_default();
    Mutex::new(names.split([',', ' ']).map(with_value).collect())
});

#[derive(Debug, Default, clap::Args)]
pub(crate) struct SecretArgs {
    /// Send the value with this name although it looks like a secret; volunteers can read it (repeatable) [env: CLUSTER_ALLOW_SECRETS]
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    allow_secret: Vec<String>,
}

impl SecretArgs {
    pub(crate) fn apply(&self) {
        allow(self.allow_secret.iter().map(|name| with_value(name)));
    }
}

/// Lets the secrets with these names, and those within these values, pass every later search.
pub(crate) fn allow(variables: impl IntoIterator<Item = (String, String)>) {
    let mut allowed = ALLOWED.lock().unwrap_or_else(PoisonError::into_inner);
    allowed.extend(variables);
}

fn with_value(name: &str) -> (String, String) {
    let value = env::vars_os().find(|(it, _)| it == name);
    let value = value.map_or_default(|(_, it)| it.to_string_lossy().into_owned());
    (name.to_owned(), value)
}

fn is_allowed(finding: &Finding) -> bool {
    let allowed = ALLOWED.lock().unwrap_or_else(PoisonError::into_inner);
    (allowed.iter()).any(|(name, value)| *name == finding.name || value.contains(&finding.value))
}

/// A search through one stream of bytes. Clone an unused one for each further stream.
#[derive(Clone)]
pub(crate) struct SecretSearch {
    keys: Known<()>,
    variables: Known<Finding>,
    scanner: Option<Scanner>,
}

/// Omits the secrets.
impl fmt::Debug for SecretSearch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecretSearch").finish_non_exhaustive()
    }
}

impl SecretSearch {
    /// The API keys are the `given` one, and those of the environment, the login and the local cluster.
    pub(crate) fn new(given: Option<&str>) -> Self {
        let variables = [secrets::CLIENT_KEY, secrets::CLIENT_KEY_MNEMONIC];
        let variables = variables.into_iter().flat_map(env::var);
        let accounts = [Account::read().ok().flatten(), connection_file::running()];
        let saved = accounts.into_iter().flatten().map(|account| account.key);
        Self {
            keys: Known::keys(variables.chain(saved).chain(given.map(str::to_owned))),
            variables: ENVIRONMENT.clone(),
            scanner: Some(Scanner::new(PATTERNS.column_values.file)),
        }
    }

    /// Returns a search for a dataset, where a name whose value varies is a column.
    pub(crate) fn of_rows(&self) -> Self {
        Self {
            scanner: Some(Scanner::new(PATTERNS.column_values.rows)),
            ..self.clone()
        }
    }

    /// Returns a search for the content of a file, whose name may show that it has no code.
    pub(crate) fn of_file(&self, path: &Path) -> Self {
        let mut search = self.clone();
        search.scanner.iter_mut().for_each(|it| it.set_file(path));
        search
    }

    /// Returns a search for known values alone. It is for published code, whose examples have passwords.
    pub(crate) fn of_library(&self) -> Self {
        Self {
            scanner: None,
            ..self.clone()
        }
    }

    /// Searches the next `bytes` of the stream for known values. `subject` names it in the error. The other secrets are
    /// reported by [`Self::check`] and [`Self::finish`], because later bytes may show that their name is a column.
    pub(crate) fn push(&mut self, bytes: &[u8], subject: impl fmt::Display) -> Result<(), Failure> {
        let (mut has_key, mut found) = (false, BTreeSet::new());
        self.keys.push(bytes, |()| has_key = true);
        if has_key {
            return Err(Failure::usage(output::one_line(&format!(
                "{subject} contains one of your API keys, which volunteers could read, so no job was submitted. \
                 Remove the key from it, or leave it out"
            ))));
        }
        self.variables
            .push(bytes, |it| _ = found.insert(it.clone()));
        if let Some(scanner) = &mut self.scanner {
            scanner.push(bytes);
        }
        refuse(found.iter(), subject)
    }

    /// Fails if the stream so far has a secret with a telling name or shape.
    pub(crate) fn check(&self, subject: impl fmt::Display) -> Result<(), Failure> {
        refuse(self.scanner.iter().flat_map(Scanner::findings), subject)
    }

    /// Does the same at the end of the stream.
    pub(crate) fn finish(&mut self, subject: impl fmt::Display) -> Result<(), Failure> {
        self.scanner.iter_mut().for_each(Scanner::finish);
        self.check(subject)
    }

    /// Searches a whole stream.
    pub(crate) fn check_bytes(
        &self,
        bytes: &[u8],
        subject: impl fmt::Display,
    ) -> Result<(), Failure> {
        let mut search = self.clone();
        search.push(bytes, &subject)?;
        search.finish(subject)
    }

    /// Searches a job's request.
    pub(crate) fn check_request(&self, request: &impl Serialize) -> Result<(), Failure> {
        let json = serde_json::to_vec(request).expect("a request has no unserialisable part");
        self.check_bytes(&json, "The job's code, an argument, a variable or a name")
    }

    /// Searches a file while `consume` reads it. The inner error is that of reading.
    pub(crate) fn read_file<T>(
        &self,
        path: &Path,
        subject: &dyn fmt::Display,
        consume: impl FnOnce(&mut dyn Read) -> io::Result<T>,
    ) -> Result<io::Result<T>, Failure> {
        let (mut search, mut found) = (self.of_file(path), Ok(()));
        let consumed = File::open(path).and_then(|file| {
            consume(&mut Inspected(file, |bytes: &[u8]| {
                found = search.push(bytes, subject);
                found.is_ok()
            }))
        });
        found?;
        search.finish(subject).map(|()| consumed)
    }
}

/// Fails if a secret in the `source` of a bundle has reached that bundle, which leaves unused exports out.
pub(crate) fn check_bundled(
    source: &[u8],
    subject: impl fmt::Display,
    bundle: &str,
) -> Result<(), Failure> {
    let mut scanner = Scanner::new(PATTERNS.column_values.file);
    scanner.push(source);
    scanner.finish();
    // The bundler may escape other characters.
    let is_bundled = |it: &&Finding| {
        let mut parts = it.value.split(|it: char| !it.is_ascii_alphanumeric());
        parts.all(|part| bundle.contains(part))
    };
    refuse(scanner.findings().filter(is_bundled), subject)
}

/// Fails unless the user has allowed all `findings`.
fn refuse<'f>(
    findings: impl Iterator<Item = &'f Finding>,
    subject: impl fmt::Display,
) -> Result<(), Failure> {
    let refused = Vec::from_iter(findings.filter(|it| !is_allowed(it)));
    let Some(Finding { description, .. }) = refused.first() else {
        return Ok(());
    };
    let mut names = Vec::from_iter(refused.iter().map(|it| it.name.as_str()));
    names.dedup();
    let names = names.join(",");
    Err(Failure::usage(output::one_line(&format!(
        "{subject} contains {description}, which looks like a secret. Volunteers could read it, so no job was \
         submitted. Move it to a file that the job does not use, or send it on purpose with --allow-secret {names} or {ALLOW}={names}"
    ))))
}

/// A file whose bytes pass through a test as they are read.
struct Inspected<F>(File, F);

impl<F: FnMut(&[u8]) -> bool> Read for Inspected<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.0.read(buffer)?;
        match self.1(&buffer[..read]) {
            true => Ok(read),
            false => Err(io::ErrorKind::InvalidData.into()),
        }
    }
}
