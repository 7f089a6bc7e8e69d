//! One ACME order: account, TLS-ALPN-01 challenges and download.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use instant_acme::{
    Account, AccountBuilder, AuthorizationStatus, ChallengeType, Error, Identifier, NewAccount,
    NewOrder, Order, OrderStatus, RetryPolicy,
};

use super::transport::Transport;
use crate::tls::resolver::Resolver;
use crate::tls::settings::TlsSettings;
use crate::tls::storage::Storage;

const ACCOUNT: &str = "account.json";
const POLLING: RetryPolicy = RetryPolicy::new().timeout(Duration::from_secs(180));
const NO_ACCOUNT: &str = "urn:ietf:params:acme:error:accountDoesNotExist";

#[derive(Debug)]
pub(super) struct Issuer {
    pub(super) settings: TlsSettings,
    pub(super) transport: Transport,
    pub(super) storage: Storage,
    pub(super) resolver: Arc<Resolver>,
}

impl Issuer {
    /// Orders a certificate, and returns the new key and its chain as PEM.
    pub(super) async fn issue(&self) -> Result<String> {
        let mut order = self.place_order().await.map_err(explain_non_acme)?;
        self.validate(&mut order).await?;
        let key = order.finalize().await?;
        Ok(key + &order.poll_certificate(&POLLING).await?)
    }

    /// Uses the stored account, or registers one if there is none or the CA no longer knows it.
    async fn place_order(&self) -> Result<Order> {
        let domains = self.settings.domains.iter().cloned();
        let identifiers: Vec<_> = domains.map(Identifier::Dns).collect();
        let order = NewOrder::new(&identifiers);
        let email = self.settings.email.as_ref();
        let email = email.map(|email| format!("mailto:{email}"));
        let contact = Vec::from_iter(email.as_deref());
        let stored = self
            .storage
            .load(ACCOUNT, |text| Ok(serde_json::from_str(text)?))?;
        if let Some(credentials) = stored {
            let account = self.builder().from_credentials(credentials).await?;
            if !contact.is_empty()
                && let Err(error) = account.update_contacts(&contact).await
            {
                tracing::warn!(%error, "cannot update ACME_EMAIL at the CA");
            }
            match account.new_order(&order).await {
                Err(Error::Api(problem)) if problem.r#type.as_deref() == Some(NO_ACCOUNT) => {}
                placed => return Ok(placed?),
            }
        }
        let new = NewAccount {
            contact: &contact,
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let url = self.settings.directory_url.clone();
        let (account, credentials) = self.builder().create(&new, url, None).await?;
        let credentials = serde_json::to_string(&credentials)?;
        self.storage.save(ACCOUNT, credentials).await?;
        Ok(account.new_order(&order).await?)
    }

    fn builder(&self) -> AccountBuilder {
        Account::builder_with_http(Box::new(self.transport.clone()))
    }

    async fn validate(&self, order: &mut Order) -> Result<()> {
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            if authorization.status != AuthorizationStatus::Pending {
                continue;
            }
            let challenge = authorization.challenge(ChallengeType::TlsAlpn01);
            let mut challenge = challenge.context(
                "the CA does not offer the TLS-ALPN-01 challenge; use another ACME client and TLS_CERT_FILE",
            )?;
            let domain = challenge.identifier().to_string();
            let proof = challenge.key_authorization();
            self.resolver
                .add_challenge(&domain, proof.digest().as_ref())?;
            match challenge.set_ready().await {
                // Some CAs validate before they respond.
                Err(Error::Api(problem)) => bail!(failed_challenge(&domain, &problem)),
                sent => sent?,
            }
        }
        let status = order.poll_ready(&POLLING).await;
        if matches!(status, Ok(OrderStatus::Ready)) {
            return Ok(());
        }
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            let state = authorization.refresh().await?;
            if let Some(problem) = state.challenges.iter().find_map(|it| it.error.as_ref()) {
                bail!(failed_challenge(&state.identifier().to_string(), problem));
            }
        }
        bail!("the CA reports the order as {:?}", status?)
    }
}

fn failed_challenge(domain: &str, problem: &instant_acme::Problem) -> String {
    let detail = problem.detail.as_deref().unwrap_or("no reason given");
    format!(
        "the CA could not validate {domain} ({detail}). Check that its A and AAAA records point to this machine, and \
         that port 443 reaches this server through any firewall or NAT, with no proxy or CDN that terminates TLS"
    )
}

/// Explains a response that is not ACME's JSON, such as a web page.
fn explain_non_acme(error: anyhow::Error) -> anyhow::Error {
    match error.downcast_ref() {
        Some(Error::Json(_)) => error.context("the response is not ACME; check ACME_DIRECTORY_URL"),
        _ => error,
    }
}
