//! The HTTP client for ACME requests. `instant-acme`'s own would add a second HTTP stack, and hides `Retry-After`.

use std::path::Path;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, anyhow};
use axum::body::{Body, Bytes, to_bytes};
use axum::http::{Request, Response, header};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use tokio::sync::oneshot;
use ureq::Agent;
use ureq::tls::{Certificate, RootCerts};

use crate::tls::pem;

const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Clone)]
pub(super) struct Transport {
    agent: Agent,
    /// The `Retry-After` of the last error response that had one.
    retry_after: Arc<Mutex<Duration>>,
}

impl Transport {
    pub(super) fn new(directory_url: &str, ca_file: Option<&Path>) -> Result<Self> {
        let ca = directory_url.parse().ok();
        let proxy = ca.and_then(|ca| sdk::Proxy::of_environment(&ca));
        let roots = match ca_file {
            Some(path) => {
                roots(path).with_context(|| format!("ACME_CA_FILE {}", path.display()))?
            }
            None => sdk::roots(),
        };
        let config = Agent::config_builder()
            .http_status_as_error(false)
            .https_only(true)
            .proxy(proxy.map(Into::into))
            .tls_config(sdk::agent_tls().root_certs(roots).build())
            .timeout_global(Some(TIMEOUT));
        Ok(Self {
            agent: config.build().new_agent(),
            retry_after: Arc::default(),
        })
    }

    /// Returns the delay that the CA has asked for since the last call, or zero.
    pub(super) fn take_retry_after(&self) -> Duration {
        let mut asked = self
            .retry_after
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        std::mem::take(&mut asked)
    }

    async fn send(self, request: Request<BodyWrapper<Bytes>>) -> Result<BytesResponse> {
        let (head, body) = request.into_parts();
        let body = to_bytes(Body::new(body), usize::MAX).await?;
        let (sender, response) = oneshot::channel();
        // Not `spawn_blocking`, for which the process would wait at exit.
        std::thread::Builder::new().spawn(move || {
            let url = head.uri.to_string();
            let response = self.exchange(Request::from_parts(head, &body[..]));
            let _ = sender.send(response.map_err(|error| {
                anyhow!("no response from {url} ({error}). Check the network, ACME_DIRECTORY_URL and ACME_CA_FILE")
            }));
        })?;
        Ok(response.await??.map(Body::from).into())
    }

    fn exchange(&self, request: Request<&[u8]>) -> Result<Response<Vec<u8>>> {
        let response = match request.body().is_empty() {
            true => self.agent.run(request.map(|_| ())),
            false => self.agent.run(request),
        };
        let (head, mut body) = response?.into_parts();
        let asked = head.headers.get(header::RETRY_AFTER);
        let asked = asked.and_then(|value| retry_after(value.to_str().ok()?, SystemTime::now()));
        if let Some(asked) = asked.filter(|_| !head.status.is_success()) {
            *self
                .retry_after
                .lock()
                .unwrap_or_else(PoisonError::into_inner) = asked;
        }
        Ok(Response::from_parts(head, body.read_to_vec()?))
    }
}

impl HttpClient for Transport {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let response = self.clone().send(request);
        Box::pin(async { response.await.map_err(|error| Error::Other(error.into())) })
    }
}

fn roots(path: &Path) -> Result<RootCerts> {
    let all = pem::certificates(&pem::read(path)?)?;
    let all = all.iter().map(|der| Certificate::from_der(der).to_owned());
    Ok(RootCerts::new_with_certs(&all.collect::<Vec<_>>()))
}

/// Parses seconds or a date.
fn retry_after(text: &str, now: SystemTime) -> Option<Duration> {
    let seconds = text.parse().ok().map(Duration::from_secs);
    seconds.or_else(|| {
        httpdate::parse_http_date(text)
            .ok()?
            .duration_since(now)
            .ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let parsed = |text| retry_after(text, SystemTime::UNIX_EPOCH).map(|it| it.as_secs());
        assert_eq!(parsed("90"), Some(90));
        assert_eq!(parsed("Thu, 01 Jan 1970 01:00:00 GMT"), Some(3600));
        assert_eq!(parsed("soon"), None);
    }
}
