//! The server's secrets: configured, or generated once and stored in `DATA_DIR/secrets.env`.

pub(crate) mod previous_key;
pub(crate) mod settings;
pub(crate) mod signing_key;

use std::io::{Error, ErrorKind};
use std::path::{Path, PathBuf};

use setup::env_file;
use setup::secrets::{CLIENT_KEY, INVITE_SECRET, PRIVATE_KEY, PUBLIC_KEY, Secrets};
use store::data_dir::{DataDir, DataDirError};
use store::random;

use crate::secrets::signing_key::{SigningKey, SigningKeyError};
use crate::settings::{MIN_SECRET_BYTES, Secret};
use settings::SecretSettings;

/// All secrets, and where they come from.
#[derive(Debug, Clone)]
pub struct ServerSecrets {
    pub secrets: Secrets,
    /// The file that some of them come from, if any.
    pub kept_in: Option<PathBuf>,
}

/// A failure to load the secrets. The messages say what to do.
#[derive(Debug, thiserror::Error)]
pub enum SecretsError {
    #[error(
        "cannot use {path}: {cause}; check its permissions, or set the secrets by configuration"
    )]
    File {
        path: PathBuf,
        cause: std::io::Error,
    },
    #[error(
        "{path} has no {name} of {MIN_SECRET_BYTES} bytes or more; add it, or remove the file to regenerate all \
         secrets"
    )]
    Missing { path: PathBuf, name: &'static str },
    /// The keys in the file are invalid, or do not match.
    #[error("in {path}: {cause}, or remove the file to regenerate all secrets")]
    Key {
        path: PathBuf,
        cause: SigningKeyError,
    },
    /// The data directory cannot be locked; another server may be generating the secrets.
    #[error(transparent)]
    Directory(#[from] DataDirError),
}

impl ServerSecrets {
    /// Completes the configured secrets from the data directory, generating them there if necessary.
    pub fn complete(given: &SecretSettings, data_dir: &Path) -> Result<Self, SecretsError> {
        let text = |secret: &Option<Secret>| secret.as_ref().map(|it| it.reveal().to_owned());
        let client = text(&given.client_api_key);
        let invite = text(&given.worker_invite_secret);
        let pair = text(&given.private_key_b64).zip(given.public_key_b64.clone());
        if let (Some(client), Some(invite), Some((private, public))) = (&client, &invite, &pair) {
            let secrets = Secrets {
                client_api_key: client.clone(),
                worker_invite_secret: invite.clone(),
                private_key_b64: private.clone(),
                public_key_b64: public.clone(),
            };
            return Ok(Self {
                secrets,
                kept_in: None,
            });
        }
        let (path, kept) = load_or_generate(data_dir)?;
        let (private, public) = match pair {
            Some(pair) => pair,
            None => checked_key_pair(&kept, &path)?,
        };
        let secrets = Secrets {
            client_api_key: client.unwrap_or(kept.client_api_key),
            worker_invite_secret: invite.unwrap_or(kept.worker_invite_secret),
            private_key_b64: private,
            public_key_b64: public,
        };
        Ok(Self {
            secrets,
            kept_in: Some(path),
        })
    }
}

/// Generates fresh secrets. The RSA key takes a few tenths of a second.
pub fn generate() -> Secrets {
    Secrets::generate(&mut random::fill)
}

/// Returns the stored private and public key after checking that they match. The error names their file.
fn checked_key_pair(kept: &Secrets, path: &Path) -> Result<(String, String), SecretsError> {
    let (private, public) = (&kept.private_key_b64, &kept.public_key_b64);
    SigningKey::from_base64(private, public).map_err(|cause| SecretsError::Key {
        path: path.into(),
        cause,
    })?;
    Ok((private.clone(), public.clone()))
}

fn load_or_generate(data_dir: &Path) -> Result<(PathBuf, Secrets), SecretsError> {
    let directory = DataDir(data_dir);
    let path = directory.secrets();
    let secrets = match kept(&path)? {
        Some(secrets) => secrets,
        None => generate_and_store(directory, &path)?,
    };
    Ok((path, secrets))
}

/// Reads the secrets file, or returns `None` if there is none. A dangling symlink is an error, because the operator
/// meant existing secrets to be used.
fn kept(path: &Path) -> Result<Option<Secrets>, SecretsError> {
    let failed = |cause| SecretsError::File {
        path: path.into(),
        cause,
    };
    match std::fs::read_to_string(path) {
        Ok(text) => parse(&text, path).map(Some),
        Err(error) if error.kind() != ErrorKind::NotFound => Err(failed(error)),
        Err(_) if path.is_symlink() => Err(failed(Error::other("it is a dangling symlink"))),
        Err(_) => Ok(None),
    }
}

/// Generates the secrets under the directory lock, unless another server already has.
fn generate_and_store(directory: DataDir<'_>, path: &Path) -> Result<Secrets, SecretsError> {
    let failed = |cause| SecretsError::File {
        path: path.into(),
        cause,
    };
    directory.make().map_err(failed)?;
    let _held = directory.hold()?;
    if let Some(secrets) = kept(path)? {
        return Ok(secrets);
    }
    let secrets = generate();
    directory
        .write_secrets(&secrets.to_lines())
        .map_err(failed)?;
    Ok(secrets)
}

fn parse(text: &str, path: &Path) -> Result<Secrets, SecretsError> {
    let pairs = env_file::parse(text).map_err(|malformed| SecretsError::File {
        path: path.into(),
        cause: Error::new(ErrorKind::InvalidData, malformed),
    })?;
    let find = |name: &'static str| {
        pairs
            .iter()
            .find(|(known, value)| *known == name && value.len() >= MIN_SECRET_BYTES)
            .map(|(_, value)| (*value).to_owned())
            .ok_or_else(|| SecretsError::Missing {
                path: path.into(),
                name,
            })
    };
    Ok(Secrets {
        client_api_key: find(CLIENT_KEY)?,
        worker_invite_secret: find(INVITE_SECRET)?,
        private_key_b64: find(PRIVATE_KEY)?,
        public_key_b64: find(PUBLIC_KEY)?,
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::settings::{Given, Reader, Setting};
    use settings::{CLIENT_API_KEY, JOB_SIGNING_PRIVATE_KEY_B64, JOB_SIGNING_PUBLIC_KEY_B64};

    fn complete(data_dir: &Path) -> Secrets {
        ServerSecrets::complete(&given(&[]), data_dir)
            .unwrap()
            .secrets
    }

    fn given(texts: &[(&Setting, &str)]) -> SecretSettings {
        let mut given = Given::default();
        for (setting, text) in texts {
            given.add(setting, text);
        }
        let mut reader = Reader::new(&given);
        let settings = SecretSettings::read(&mut reader);
        reader.finish(settings).unwrap()
    }

    fn mode(path: &Path) -> u32 {
        path.metadata().unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn secrets_are_generated_once_with_private_permissions() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = dir.path().join("deep/data");
        let generated = ServerSecrets::complete(&given(&[]), &data_dir).unwrap();
        let file = generated.kept_in.unwrap();
        assert_eq!((mode(&file), mode(&data_dir)), (0o600, 0o700));
        assert_eq!(complete(&data_dir), generated.secrets);
    }

    #[test]
    fn configured_secrets_override_stored_ones() {
        let dir = tempfile::tempdir().unwrap();
        let kept = complete(dir.path());
        let own = given(&[(&CLIENT_API_KEY.setting, "a key of my own choice")]);
        let mixed = ServerSecrets::complete(&own, dir.path()).unwrap().secrets;
        assert_eq!(mixed.client_api_key, "a key of my own choice");
        assert_eq!(mixed.worker_invite_secret, kept.worker_invite_secret);
    }

    fn error_message(data_dir: &Path) -> String {
        let error = ServerSecrets::complete(&given(&[]), data_dir).unwrap_err();
        let text = error.to_string();
        assert!(!text.contains('\n'), "{text}");
        assert!(text.contains("secrets.env"), "{text}");
        text
    }

    #[test]
    fn incomplete_secrets_file_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let file = DataDir(dir.path()).secrets();
        for (text, missing) in [
            ("", CLIENT_KEY),
            ("CLIENT_API_KEY=abcdefghijklmnop\n", INVITE_SECRET),
            ("CLIENT_API_KEY=short\n", CLIENT_KEY),
            (
                "export CLIENT_API_KEY='abcdefghijklmnop' # mine\n",
                INVITE_SECRET,
            ),
        ] {
            std::fs::write(&file, text).unwrap();
            let error = error_message(dir.path());
            assert!(error.contains(&format!("has no {missing}")), "{error}");
            assert_eq!(std::fs::read_to_string(&file).unwrap(), text, "left alone");
        }
    }

    #[test]
    fn unreadable_secrets_file_is_an_error_and_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let file = DataDir(dir.path()).secrets();
        std::fs::create_dir(&file).unwrap();
        assert!(error_message(dir.path()).contains("check its permissions"));
        std::fs::remove_dir(&file).unwrap();

        std::fs::write(&file, [0xff, 0xfe, 0, 1]).unwrap();
        assert!(error_message(dir.path()).contains("check its permissions"));
        std::fs::remove_file(&file).unwrap();

        std::os::unix::fs::symlink(dir.path().join("not-mounted"), &file).unwrap();
        assert!(error_message(dir.path()).contains("check its permissions"));
        assert!(file.is_symlink(), "a link is not replaced by fresh secrets");
    }

    #[test]
    fn invalid_stored_key_error_names_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let file = DataDir(dir.path()).secrets();
        let good = complete(dir.path());
        let cut = &good.private_key_b64[..400];
        let lines = good.to_lines().replace(&good.private_key_b64, cut);
        std::fs::write(&file, &lines).unwrap();
        let error = error_message(dir.path());
        assert!(
            error.contains(PRIVATE_KEY) && !error.contains(cut),
            "{error}"
        );

        let pair = given(&[
            (&JOB_SIGNING_PRIVATE_KEY_B64.setting, &good.private_key_b64),
            (&JOB_SIGNING_PUBLIC_KEY_B64.setting, &good.public_key_b64),
        ]);
        let mixed = ServerSecrets::complete(&pair, dir.path()).unwrap();
        assert_eq!(mixed.secrets.client_api_key, good.client_api_key);
    }

    #[test]
    fn concurrent_servers_generate_secrets_only_once() {
        let dir = tempfile::tempdir().unwrap();
        let start = || {
            let data_dir = dir.path().to_owned();
            std::thread::spawn(move || ServerSecrets::complete(&given(&[]), &data_dir))
        };
        let both = [start(), start()].map(|thread| thread.join().unwrap());
        let kept = std::fs::read_to_string(DataDir(dir.path()).secrets()).unwrap();
        let mut makers = 0;
        for secrets in both {
            match secrets {
                Ok(secrets) => {
                    makers += 1;
                    assert_eq!(secrets.secrets.to_lines(), kept);
                }
                Err(SecretsError::Directory(DataDirError::InUse(_))) => {}
                Err(error) => panic!("{error}"),
            }
        }
        assert!(makers >= 1);
    }
}
