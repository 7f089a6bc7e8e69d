//! Local server settings: the environment, env files and generated secrets, in the server's order of precedence.
//!
//! They may belong to another server than the one being checked, unless `--env-file` names them.

use std::path::{Path, PathBuf};

use setup::env_file;
use setup::secrets::{CLIENT_KEY, PUBLIC_KEY};

use crate::connection::settings;
use crate::terminal::failure::Failure;

/// The env file that the server reads by default.
const DEFAULT_ENV_FILE: &str = ".env";
const DATA_DIR: &str = "DATA_DIR";
const DEFAULT_DATA_DIR: &str = "./data";
/// The file in the server's data directory that holds its generated secrets.
const SECRETS_FILE: &str = "secrets.env";

/// The sources of settings, highest precedence first.
#[derive(Debug, Default)]
pub(super) struct Files(Vec<Source>);

#[derive(Debug)]
struct Source {
    location: String,
    /// Whether this file was named on the command line.
    is_named: bool,
    pairs: Vec<(String, String)>,
}

/// The value of a server setting, with its source.
#[derive(Debug, Clone, Copy)]
pub(super) struct Value<'f> {
    pub(super) text: &'f str,
    /// The file or environment that the value came from.
    pub(super) location: &'f str,
    /// Whether the value came from `--env-file`, and so belongs to the server being checked.
    pub(super) is_named: bool,
}

impl Files {
    /// Reads all sources. Only the `named` file has to exist.
    pub(super) fn read(named: Option<&str>) -> Result<Self, Failure> {
        let mut files = Self::default();
        if let Some(path) = named {
            files.add(path.into(), true, settings::env_file(path)?);
        }
        files.add("the environment".into(), false, environment()?);
        files.add_found(Path::new(DEFAULT_ENV_FILE));
        let data_dir = files.value(DATA_DIR).map(|value| value.text.to_owned());
        let data_dir = PathBuf::from(data_dir.unwrap_or_else(|| DEFAULT_DATA_DIR.into()));
        files.add_found(&data_dir.join(SECRETS_FILE));
        Ok(files)
    }

    /// Returns the public key that verifies assignments.
    pub(super) fn public_key(&self) -> Option<Value<'_>> {
        self.value(PUBLIC_KEY)
    }

    /// Returns the client key from the files. The environment is not consulted.
    pub(super) fn client_key(&self) -> Option<Value<'_>> {
        self.value(CLIENT_KEY)
    }

    fn value(&self, name: &str) -> Option<Value<'_>> {
        self.0.iter().find_map(|source| {
            let pair = source.pairs.iter().find(|(known, _)| known == name);
            pair.filter(|(_, text)| !text.is_empty())
                .map(|(_, text)| Value {
                    text,
                    location: &source.location,
                    is_named: source.is_named,
                })
        })
    }

    /// Adds a file as a source. A missing or unreadable file counts as empty.
    fn add_found(&mut self, path: &Path) {
        let bytes = std::fs::read(path).unwrap_or_default();
        let text = http_api::encoding::text(&bytes).unwrap_or_default();
        let pairs = env_file::parse(&text).unwrap_or_default();
        let pairs = pairs.into_iter().map(owned).collect();
        self.add(path.display().to_string(), false, pairs);
    }

    fn add(&mut self, location: String, is_named: bool, pairs: Vec<(String, String)>) {
        self.0.push(Source {
            location,
            is_named,
            pairs,
        });
    }
}

/// Reads the settings in the environment, except the client key: that is the key under test, not a reference.
fn environment() -> Result<Vec<(String, String)>, Failure> {
    let mut pairs = Vec::new();
    for name in [PUBLIC_KEY, DATA_DIR] {
        let text = settings::variable(name)?;
        pairs.extend(text.map(|text| (name.to_owned(), text)));
    }
    Ok(pairs)
}

fn owned((name, value): (&str, &str)) -> (String, String) {
    (name.to_owned(), value.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_env_file_is_read_first_and_marked() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("server.env");
        let data = dir.path().join("data");
        std::fs::create_dir(&data).unwrap();
        std::fs::write(data.join(SECRETS_FILE), "CLIENT_API_KEY=kept\n").unwrap();
        let text = format!(
            "DATA_DIR={}\nJOB_SIGNING_PUBLIC_KEY_B64=MIIB\n",
            data.display()
        );
        std::fs::write(&file, text).unwrap();
        let files = Files::read(file.to_str()).unwrap();
        let public = files.public_key().unwrap();
        assert_eq!((public.text, public.is_named), ("MIIB", true));
        let client = files.client_key().unwrap();
        assert_eq!((client.text, client.is_named), ("kept", false));
        assert_eq!(client.location, data.join(SECRETS_FILE).to_str().unwrap());
        assert!(Files::read(Some("/no/such/file")).is_err());
    }
}
