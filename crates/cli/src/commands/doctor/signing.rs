//! The signing key check: compares the published key with its id and with the local settings.

use std::fmt::Display;

use http_api::PublicConfig;
use shared::envelope::VerifyingKey;

use super::files::Files;
use super::finding::Finding;

/// The number of leading characters shown of a key id.
const SHOWN: usize = 12;

pub(super) fn check(config: &PublicConfig, files: &Files) -> Finding {
    let Ok(key) = VerifyingKey::from_spki_b64(&config.job_signing_public_key_spki_b64) else {
        return Finding::fail(
            "the server publishes no key that workers can read",
            "see whether a proxy changes /api/public-config; `cluster gen-secrets` makes a key pair",
        );
    };
    let kid = key.kid();
    if kid != config.job_signing_key_id {
        return Finding::fail(
            format!(
                "the id {} is not that of the published key, {}",
                short(&config.job_signing_key_id),
                short(&kid)
            ),
            "see whether a proxy caches or changes /api/public-config; workers will refuse the work",
        );
    }
    let kid = short(&kid);
    let Some(local) = files.public_key() else {
        return Finding::ok(format!("its id {kid} matches"));
    };
    let location = local.location;
    if VerifyingKey::from_spki_b64(local.text).is_ok_and(|local| local.kid() == key.kid()) {
        return Finding::ok(format!(
            "its id {kid} matches, and {location} has the same key"
        ));
    }
    let seen = format!("the server signs with {kid}, which is not the key in {location}");
    if local.is_named {
        Finding::fail(
            seen,
            "start the server again with that file, and make a new invite: the old one names the \
             old key",
        )
    } else {
        Finding::warn(
            seen,
            "if that file is this server's, start it again; else run the doctor in another directory",
        )
    }
}

/// Shortens a key id as the worker page does.
pub(super) fn short(kid: &impl Display) -> String {
    kid.to_string().chars().take(SHOWN).collect()
}

#[cfg(test)]
mod tests {
    use http_api::CustomJobLimits;
    use setup::secrets::Secrets;
    use shared::ids::Digest32;

    use super::*;

    fn config(key: &str, kid: Digest32) -> PublicConfig {
        PublicConfig {
            api_revision: http_api::API_REVISION,
            job_signing_public_key_spki_b64: key.into(),
            job_signing_key_id: kid,
            previous_job_signing_public_key_spki_b64: None,
            job_signing_key_announcement: None,
            signed_job_ttl_sec: 120,
            max_file_bytes: 0,
            max_storage_bytes: 0,
            custom_job_limits: CustomJobLimits {
                max_code_bytes: 1,
                max_args_bytes: 1,
                max_result_bytes: 1,
                min_timeout_ms: 0,
                max_timeout_ms: 1,
                default_timeout_ms: 0,
            },
        }
    }

    #[test]
    fn invalid_signing_key_or_mismatched_id_fails() {
        let fill = &mut |bytes: &mut [u8]| getrandom::fill(bytes).unwrap();
        let key = Secrets::generate(fill).public_key_b64;
        let kid = VerifyingKey::from_spki_b64(&key).unwrap().kid();
        let files = Files::default();
        assert!(matches!(check(&config(&key, kid), &files), Finding::Ok(_)));
        let other = Digest32::from_bytes([7; 32]);
        let Finding::Fail { seen, .. } = check(&config(&key, other), &files) else {
            panic!("a mismatched id must fail");
        };
        assert!(seen.contains("is not that of the published key"), "{seen}");
        let Finding::Fail { seen, .. } = check(&config("AAAA", kid), &files) else {
            panic!("an invalid key must fail");
        };
        assert!(seen.contains("no key that workers can read"), "{seen}");
    }
}
