//! Settings for secrets.

use crate::secrets::previous_key::PreviousKey;
use crate::settings::{
    Reader, Secret, Setting, any_secret, header_secret, optional, secret, settings, text,
};

settings! {
    /// The configured secrets; missing ones are generated.
    #[derive(Debug, Clone)]
    pub struct SecretSettings: "Secrets";

    /// `production` makes the four secrets mandatory; otherwise missing ones are generated and stored in DATA_DIR.
    NODE_ENV = "development", text("a name", is_production) => is_production: bool;
    /// API key for clients, with full access.
    CLIENT_API_KEY = "", secret("a key of at least 16 bytes of printable ASCII", header_secret) => client_api_key: Option<Secret>;
    /// Rotated keys that are still accepted, each with its expiry: `key:KEY@2027-01-31T12:00:00.000Z`, or their digests
    /// as `cluster-server deploy` writes them.
    CLIENT_API_KEY_PREVIOUS = "", secret("a list of DIGESTS@TIME, separated by commas", PreviousKey::parse_list) => previous_client_keys: Vec<PreviousKey>;
    /// HMAC secret that signs invites.
    WORKER_INVITE_SECRET = "", secret("a string of at least 16 bytes", any_secret) => worker_invite_secret: Option<Secret>;
    /// The previous invite secret, whose tokens stay valid. Remove it after DEVICE_ABSENCE_DAYS.
    WORKER_INVITE_SECRET_PREVIOUS = "", secret("a string of at least 16 bytes", any_secret) => previous_invite_secret: Option<Secret>;
    /// RSA key that signs assignments: PKCS#8 DER in base64.
    JOB_SIGNING_PRIVATE_KEY_B64 = "", secret("an RSA key of 2048 to 4096 bits as PKCS#8 DER in base64", any_secret) => private_key_b64: Option<Secret>;
    /// The matching public key: SPKI DER in base64.
    JOB_SIGNING_PUBLIC_KEY_B64 = "", text("the public key of JOB_SIGNING_PRIVATE_KEY_B64 as SPKI DER in base64", optional) => public_key_b64: Option<String>;
    /// The previous signing key, which endorses the new one to devices that know only the old. Remove it after DEVICE_ABSENCE_DAYS.
    JOB_SIGNING_PRIVATE_KEY_B64_PREVIOUS = "", secret("an RSA key of 2048 to 4096 bits as PKCS#8 DER in base64", any_secret) => previous_private_key_b64: Option<Secret>;
    /// The previous public key.
    JOB_SIGNING_PUBLIC_KEY_B64_PREVIOUS = "", text("the public key of JOB_SIGNING_PRIVATE_KEY_B64_PREVIOUS as SPKI DER in base64", optional) => previous_public_key_b64: Option<String>;
}

fn is_production(name: &str) -> Option<bool> {
    Some(name.eq_ignore_ascii_case("production"))
}

impl SecretSettings {
    /// Reports incomplete key pairs and, in production, any missing secret.
    pub(crate) fn check(&self, reader: &mut Reader<'_>) {
        let private = &JOB_SIGNING_PRIVATE_KEY_B64.setting;
        let public = &JOB_SIGNING_PUBLIC_KEY_B64.setting;
        if !is_pair_given(reader, private, public) && self.is_production {
            require(reader, &[private, public]);
        }
        is_pair_given(
            reader,
            &JOB_SIGNING_PRIVATE_KEY_B64_PREVIOUS.setting,
            &JOB_SIGNING_PUBLIC_KEY_B64_PREVIOUS.setting,
        );
        if self.is_production {
            require(
                reader,
                &[&CLIENT_API_KEY.setting, &WORKER_INVITE_SECRET.setting],
            );
        }
    }
}

/// Whether either key of a pair is set. Reports an error if only one is.
fn is_pair_given(reader: &mut Reader<'_>, private: &Setting, public: &Setting) -> bool {
    match (reader.is_given(private), reader.is_given(public)) {
        (true, false) => reader.reject(public, together_with(private)),
        (false, true) => reader.reject(private, together_with(public)),
        (true, true) => {}
        (false, false) => return false,
    }
    true
}

fn together_with(other: &Setting) -> String {
    format!("set together with {}", other.name)
}

fn require(reader: &mut Reader<'_>, settings: &[&Setting]) {
    let advice = "set when NODE_ENV is production (`cluster-server gen-secrets` makes one)";
    for setting in settings {
        if !reader.is_given(setting) {
            reader.reject(setting, advice.into());
        }
    }
}
