//! Types of the health, key check, configuration and connection routes.

use core::net::IpAddr;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use shared::ids::Digest32;

use super::{IsoTime, KeyRole};

/// `GET /health`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Health {
    /// True.
    pub ok: bool,
    /// The server's clock.
    pub now: IsoTime,
}

/// `GET /api/auth/check`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AuthCheck {
    /// Always true: an invalid key gets status 401.
    pub ok: bool,
    /// The key's role; `None` for `CLIENT_API_KEY`, which has full access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<KeyRole>,
    /// The key's name; `None` for `CLIENT_API_KEY`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
}

/// `GET /api/public-config`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PublicConfig {
    /// The API revision. The command and the clients submit work only to a server of their own.
    pub api_revision: u64,
    /// The public key that signs work: SPKI DER, standard base64.
    pub job_signing_public_key_spki_b64: String,
    /// SHA-256 of that public key.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub job_signing_key_id: Digest32,
    /// The previous public key, during a key rotation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_job_signing_public_key_spki_b64: Option<String>,
    /// A JWS in which the previous key endorses the current one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job_signing_key_announcement: Option<String>,
    /// Maximum seconds between signing an assignment and starting it.
    pub signed_job_ttl_sec: u64,
    /// Maximum size of one uploaded file.
    pub max_file_bytes: u64,
    /// The storage quota of all keys together.
    pub max_storage_bytes: u64,
    /// Limits of scripts.
    pub custom_job_limits: CustomJobLimits,
}

/// `GET /api/connection`: how a request reached the server, for setting up reverse proxies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Connection {
    /// The TCP peer: the client, or the last proxy.
    pub peer: IpAddr,
    /// The client address as the server sees it, to which limits apply.
    pub client: IpAddr,
    /// The proxies that the server trusts.
    pub trust_proxy: ProxiesTrusted,
    /// Whether the peer is one of them.
    pub is_peer_trusted: bool,
    /// The base URL used in invites for this client, without a trailing slash.
    pub url: String,
    /// Whether `url` is the server's `PUBLIC_URL`, and so the same for all clients; omitted if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_public_url: bool,
    /// The base URL for other devices on the network, if `url` opens only on the server's machine and they have one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network_url: Option<String>,
    /// The address for holders of keys, if they reach the server over HTTPS with its self-signed certificate. It ends in
    /// `#sha256=` and the fingerprint by which the command and the clients trust the server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pinned_url: Option<String>,
    /// The forwarding headers as received, trusted or not.
    pub forwarded: BTreeMap<String, String>,
}

impl Connection {
    /// Returns the address to hand out with a key.
    pub fn address_for_keys(&self) -> &str {
        let url = self.pinned_url.as_ref().or(self.network_url.as_ref());
        url.unwrap_or(&self.url)
    }
}

/// `TRUST_PROXY`, without the networks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum ProxiesTrusted {
    /// None.
    Nobody,
    /// One hop: whichever peer connects.
    OneHop,
    /// Proxies in the configured networks.
    Networks,
}

/// Limits of scripts that the operator has set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct CustomJobLimits {
    /// Bytes of code.
    pub max_code_bytes: usize,
    /// Bytes of args.
    pub max_args_bytes: usize,
    /// Bytes of one result.
    pub max_result_bytes: usize,
    /// Reported, but not a limit of requests.
    pub min_timeout_ms: u64,
    /// Reported, but not a limit of requests.
    pub max_timeout_ms: u64,
    /// Timeout for requests that set none; 0 for none.
    pub default_timeout_ms: u64,
}

#[cfg(test)]
mod tests {
    use shared::time::UnixMillis;

    use super::*;

    #[test]
    fn service_responses_serialise_as_documented() {
        let health = Health {
            ok: true,
            now: IsoTime(UnixMillis(1_767_225_600_000)),
        };
        assert_eq!(
            serde_json::to_string(&health).unwrap(),
            r#"{"ok":true,"now":"2026-01-01T00:00:00.000Z"}"#
        );
        let config = PublicConfig {
            api_revision: 2,
            job_signing_public_key_spki_b64: "MIIB".into(),
            job_signing_key_id: Digest32::from_bytes([0xab; 32]),
            previous_job_signing_public_key_spki_b64: None,
            job_signing_key_announcement: None,
            signed_job_ttl_sec: 120,
            max_file_bytes: 1,
            max_storage_bytes: 2,
            custom_job_limits: CustomJobLimits {
                max_code_bytes: 32_768,
                max_args_bytes: 32_768,
                max_result_bytes: 1_048_576,
                min_timeout_ms: 0,
                max_timeout_ms: 9_007_199_254_740_991,
                default_timeout_ms: 0,
            },
        };
        let text = serde_json::to_string(&config).unwrap();
        assert_eq!(
            text,
            format!(
                concat!(
                    r#"{{"apiRevision":2,"jobSigningPublicKeySpkiB64":"MIIB","jobSigningKeyId":"{}","#,
                    r#""signedJobTtlSec":120,"maxFileBytes":1,"maxStorageBytes":2,"#,
                    r#""customJobLimits":{{"maxCodeBytes":32768,"maxArgsBytes":32768,"#,
                    r#""maxResultBytes":1048576,"minTimeoutMs":0,"#,
                    r#""maxTimeoutMs":9007199254740991,"defaultTimeoutMs":0}}}}"#
                ),
                "ab".repeat(32)
            )
        );
        assert_eq!(serde_json::from_str::<PublicConfig>(&text).unwrap(), config);
        let connection = Connection {
            peer: [127, 0, 0, 1].into(),
            client: [203, 0, 113, 9].into(),
            trust_proxy: ProxiesTrusted::OneHop,
            is_peer_trusted: true,
            url: "https://h.example/base".into(),
            is_public_url: false,
            network_url: None,
            pinned_url: None,
            forwarded: [("x-forwarded-for".into(), "203.0.113.9".into())].into(),
        };
        let text = serde_json::to_string(&connection).unwrap();
        assert_eq!(
            text,
            concat!(
                r#"{"peer":"127.0.0.1","client":"203.0.113.9","trustProxy":"oneHop","#,
                r#""isPeerTrusted":true,"url":"https://h.example/base","#,
                r#""forwarded":{"x-forwarded-for":"203.0.113.9"}}"#
            )
        );
        assert_eq!(
            serde_json::from_str::<Connection>(&text).unwrap(),
            connection
        );
    }
}
