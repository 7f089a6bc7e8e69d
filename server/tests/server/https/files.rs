//! Certificates from `TLS_CERT_FILE` and `TLS_KEY_FILE`.

use std::fs;

use rcgen::KeyPair;

use super::{DOMAIN, ask, logged, tls, with_files, write_certificate};

#[test]
fn changed_certificate_files_are_reloaded_unless_invalid() {
    let data = tempfile::tempdir().unwrap();
    let old = write_certificate(data.path());
    let server = with_files(data.path()).start().unwrap();
    tls(&server, DOMAIN, &old).unwrap();

    let other_key = KeyPair::generate().unwrap().serialize_pem();
    fs::write(data.path().join("key.pem"), other_key).unwrap();
    let line = logged(&server, "The previous certificate stays in use", 1);
    assert!(line.contains("does not match"), "{line}");
    tls(&server, DOMAIN, &old).unwrap();

    let new = write_certificate(data.path());
    logged(&server, "TLS certificate loaded", 2);
    let stream = tls(&server, DOMAIN, &new).unwrap();
    assert_eq!(ask(stream, "GET /api/jobs", DOMAIN, "").status, 200);
}

#[test]
fn certificate_files_with_bom_crlf_or_utf16_load() {
    let data = tempfile::tempdir().unwrap();
    let root = write_certificate(data.path());
    let (cert, key) = (data.path().join("cert.pem"), data.path().join("key.pem"));
    let windows =
        |path| format!("\u{feff}{}", fs::read_to_string(path).unwrap()).replace('\n', "\r\n");
    fs::write(&cert, windows(&cert)).unwrap();
    let utf16: Vec<u8> = windows(&key)
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    fs::write(&key, utf16).unwrap();
    tls(&with_files(data.path()).start().unwrap(), DOMAIN, &root).unwrap();
}

#[test]
fn invalid_certificate_files_prevent_startup_with_advice() {
    let data = tempfile::tempdir().unwrap();
    let cert = write_certificate(data.path());
    let other = rcgen::generate_simple_self_signed([DOMAIN.into()]).unwrap();
    let key = other.signing_key.serialize_pem();
    for (name, bytes) in [
        ("cert.der", other.cert.der().to_vec()),
        ("key.der", other.signing_key.serialize_der()),
        ("cut.pem", cert[..200].into()),
        (
            "locked.pem",
            key.replace("PRIVATE", "ENCRYPTED PRIVATE").into(),
        ),
        ("other.pem", key.into()),
    ] {
        fs::write(data.path().join(name), bytes).unwrap();
    }
    for (name, value, advice) in [
        ("TLS_CERT_FILE", "missing.pem", "cannot read it"),
        ("TLS_CERT_FILE", "cert.der", "openssl x509 -inform der"),
        ("TLS_CERT_FILE", "cut.pem", "damaged or incomplete"),
        ("TLS_KEY_FILE", "key.der", "openssl pkey -inform der"),
        ("TLS_KEY_FILE", "locked.pem", "has a passphrase"),
        ("TLS_KEY_FILE", "other.pem", "does not match"),
        ("TLS_DOMAIN", "other.test", "is not valid for"),
    ] {
        let ended = with_files(data.path())
            .env(name, value)
            .run_until_exit()
            .unwrap();
        assert_eq!(ended.status.code(), Some(1));
        for part in [name, value, advice] {
            assert!(ended.stderr.contains(part), "{}", ended.stderr);
        }
    }
}
