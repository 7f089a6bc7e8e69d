//! PEM files, in UTF-8 or with a byte order mark, and with any line endings.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// Several times a bundle of all public CAs.
const MAX_BYTES: u64 = 1 << 20;

pub(super) fn read(path: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut bytes));
    read.context("cannot read it")?;
    let text = http_api::encoding::text(&bytes).context(
        "it is not PEM text; convert a DER file with `openssl x509 -inform der -in FILE`, or with \
         `openssl pkey -inform der -in FILE` if it is a key",
    )?;
    // Files that were concatenated have a byte order mark each.
    Ok(text.replace('\u{feff}', ""))
}

/// Parses all certificates in a PEM text, and fails if there are none.
pub(super) fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    let found = found.ok().context("its PEM is damaged or incomplete")?;
    ensure!(
        !found.is_empty(),
        "it has no PEM certificate (BEGIN CERTIFICATE); convert a DER file with `openssl x509 -inform der -in FILE`"
    );
    Ok(found)
}

/// Parses the first private key in a PEM text. The parser's errors are dropped, because they may quote the key.
pub(super) fn private_key(text: &str) -> Result<PrivateKeyDer<'static>> {
    ensure!(
        !text.contains("BEGIN ENCRYPTED") && !text.contains("4,ENCRYPTED"),
        "the key has a passphrase; remove it with `openssl pkey -in FILE`"
    );
    PrivateKeyDer::from_pem_slice(text.as_bytes()).ok().context(
        "it has no complete PEM private key (BEGIN PRIVATE KEY); convert a DER file with `openssl pkey -inform der -in FILE`",
    )
}
