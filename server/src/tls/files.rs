//! A certificate from `TLS_CERT_FILE` and `TLS_KEY_FILE`, reloaded when they change.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};

use super::certificate::Certificate;
use super::pem;
use super::resolver::Resolver;

#[derive(Debug, Clone)]
pub(crate) struct CertificateFiles {
    chain: PathBuf,
    key: PathBuf,
    domains: Vec<String>,
    resolver: Arc<Resolver>,
    installed: Option<Arc<Certificate>>,
}

impl CertificateFiles {
    /// Installs the certificate, which must be valid for all `domains`.
    pub(super) fn open(
        chain: &Path,
        key: &Path,
        domains: &[String],
        resolver: Arc<Resolver>,
    ) -> Result<Self> {
        let mut files = Self {
            chain: chain.into(),
            key: key.into(),
            domains: domains.into(),
            resolver,
            installed: None,
        };
        files.install(files.load()?);
        Ok(files)
    }

    /// Compares contents, because timestamps miss a replaced symlink or a copy that preserves them. An error is logged
    /// once, when it is seen for the second time: the two files are not replaced at the same instant.
    pub(super) async fn reload_every(mut self, interval: Duration) {
        let (mut last_error, mut logged) = (None, None);
        loop {
            tokio::time::sleep(interval).await;
            let files = self.clone();
            let Ok(loaded) = tokio::task::spawn_blocking(move || files.load()).await else {
                return;
            };
            let error = loaded.map(|certificate| self.install(certificate)).err();
            let error = error.map(|error| format!("{error:#}"));
            if error == last_error && error != logged {
                if let Some(error) = &error {
                    tracing::error!("{error}. The previous certificate stays in use");
                }
                logged.clone_from(&error);
            }
            last_error = error;
        }
    }

    fn install(&mut self, new: Certificate) {
        let installed = self.installed.as_ref();
        if installed.is_none_or(|old| old.key.cert != new.key.cert) {
            self.resolver.install(&new);
            self.installed = Some(Arc::new(new));
        }
    }

    fn load(&self) -> Result<Certificate> {
        let chain_file = format!("TLS_CERT_FILE {}", self.chain.display());
        let key_file = format!("TLS_KEY_FILE {}", self.key.display());
        let chain = pem::read(&self.chain).and_then(|text| pem::certificates(&text));
        let chain = chain.with_context(|| chain_file.clone())?;
        let key = pem::read(&self.key).and_then(|text| pem::private_key(&text));
        let key = key.with_context(|| key_file.clone())?;
        let certificate = Certificate::new(chain, &key)
            .with_context(|| format!("{chain_file} and {key_file}"))?;
        if let Some(domain) = certificate.missing(&self.domains) {
            bail!("{chain_file} is not valid for {domain}; correct TLS_DOMAIN or replace the file");
        }
        Ok(certificate)
    }
}
