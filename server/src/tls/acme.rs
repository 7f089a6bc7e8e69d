//! A certificate from an ACME CA (RFC 8555): when to order one, and what to do when that fails.

mod order;
mod transport;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::certificate::Certificate;
use super::pem;
use super::resolver::Resolver;
use super::settings::TlsSettings;
use super::storage::Storage;
use order::Issuer;
use transport::Transport;

/// The key and its chain share a file, so that they are replaced together.
const CERTIFICATE: &str = "certificate.pem";
/// Doubles with each failure, which keeps within Let's Encrypt's five failed validations an hour.
const FIRST_BACKOFF: Duration = Duration::from_secs(2 * 60);
const MAX_BACKOFF: Duration = Duration::from_secs(6 * 3600);
/// The longest `Retry-After` that is obeyed.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(7 * 24 * 3600);
const ORDER_TIMEOUT: Duration = Duration::from_secs(10 * 60);

#[derive(Debug)]
pub(crate) struct Acme {
    issuer: Box<Issuer>,
    current: Option<Certificate>,
}

impl Acme {
    /// Installs the stored certificate, if there is one.
    pub(super) fn open(
        settings: &TlsSettings,
        data_dir: &Path,
        resolver: Arc<Resolver>,
    ) -> Result<Self> {
        let transport = Transport::new(&settings.directory_url, settings.ca_file.as_deref())?;
        let storage = Storage::open(directory_of(data_dir, &settings.directory_url))?;
        let current = storage.load(CERTIFICATE, parse)?;
        if let Some(certificate) = &current {
            resolver.install(certificate);
        }
        let issuer = Box::new(Issuer {
            settings: settings.clone(),
            transport,
            storage,
            resolver,
        });
        Ok(Self { issuer, current })
    }

    pub(super) async fn renew_when_due(mut self, interval: Duration) {
        let mut failures = 0;
        loop {
            while !self.is_due() {
                tokio::time::sleep(interval).await;
            }
            let Err(error) = self.renew().await else {
                failures = 0;
                continue;
            };
            let pause = backoff(failures, self.issuer.transport.take_retry_after());
            failures += 1;
            let meanwhile = match self.current.as_ref().filter(|it| !it.is_expired()) {
                Some(it) => format!("The current one stays in use until {}", it.expires()),
                None => "HTTPS does not work without one".into(),
            };
            tracing::error!(
                "cannot get a TLS certificate: {error:#}. {meanwhile}. Next attempt in {} minutes, or after a restart",
                pause.as_secs().div_ceil(60)
            );
            tokio::time::sleep(pause).await;
        }
    }

    fn is_due(&self) -> bool {
        let domains = &self.issuer.settings.domains;
        let current = self.current.as_ref();
        current.is_none_or(|it| it.is_due() || it.missing(domains).is_some())
    }

    async fn renew(&mut self) -> Result<()> {
        let issuer = &self.issuer;
        tracing::info!(
            domains = issuer.settings.domains.join(","),
            directory = issuer.settings.directory_url,
            "ordering a TLS certificate"
        );
        let text = tokio::time::timeout(ORDER_TIMEOUT, issuer.issue()).await;
        issuer.resolver.clear_challenges();
        let text = text.context("the CA did not complete the order in time")??;
        let certificate = parse(&text).context("the CA's certificate is unusable")?;
        if let Err(error) = issuer.storage.save(CERTIFICATE, text).await {
            tracing::error!("{error:#}. A restart will have to order another certificate");
        }
        issuer.resolver.install(&certificate);
        self.current = Some(certificate);
        // Without a backoff, this would order certificates until the CA refuses.
        ensure!(
            !self.is_due(),
            "the one just issued is already due for renewal or lacks a domain; check this machine's clock"
        );
        Ok(())
    }
}

/// Returns the directory for one CA, so that a staging certificate is not reused in production.
fn directory_of(data_dir: &Path, directory_url: &str) -> PathBuf {
    let name = directory_url.trim_start_matches("https://");
    let name = name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
    data_dir.join("acme").join(name)
}

/// Parses a key and its chain.
fn parse(text: &str) -> Result<Certificate> {
    Certificate::new(pem::certificates(text)?, &pem::private_key(text)?)
}

/// Returns the delay after a failure that follows `earlier` others.
fn backoff(earlier: u32, retry_after: Duration) -> Duration {
    let doubled = FIRST_BACKOFF.saturating_mul(2u32.saturating_pow(earlier));
    let asked = retry_after.min(MAX_RETRY_AFTER);
    doubled.min(MAX_BACKOFF).max(asked)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    #[test]
    fn backoff_allows_five_failures_an_hour_and_obeys_the_ca() {
        let pause = |earlier| backoff(earlier, Duration::ZERO);
        let sixth_attempt: Duration = (0..5).map(pause).sum();
        assert!(sixth_attempt > HOUR);
        assert_eq!(pause(u32::MAX), MAX_BACKOFF);
        assert_eq!(backoff(0, 30 * HOUR), 30 * HOUR);
        assert_eq!(backoff(0, Duration::MAX), MAX_RETRY_AFTER);
    }
}
