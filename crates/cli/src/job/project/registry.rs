//! Pinned packages from the npm registry.

use std::io::{Cursor, Read};
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use flate2::read::GzDecoder;
use sha2::{Digest, Sha512};

use super::download;
use crate::terminal::failure::Failure;

const VARIABLES: [&str; 2] = ["npm_config_registry", "NPM_CONFIG_REGISTRY"];

/// Downloads the npm archive of `package`, using `directory` for the download, and checks it against `sha512`, which is
/// in base64.
pub(super) fn archive(
    package: &str,
    version: &str,
    sha512: &str,
    directory: &Path,
) -> Result<tar::Archive<GzDecoder<Cursor<Vec<u8>>>>, Failure> {
    let registry = download::base_url(&VARIABLES, "https://registry.npmjs.org")?;
    let name = package.rsplit('/').next().unwrap_or(package);
    let url = format!("{registry}/{package}/-/{name}-{version}.tgz");
    let unusable =
        |reason: &dyn std::fmt::Display| Failure::message(format!("Cannot use {url}: {reason}"));
    let file = download::get(&url, directory)?;
    let mut file = file.map_err(|missing| unusable(&format_args!("it {missing}")))?;
    let mut archive = Vec::new();
    file.read_to_end(&mut archive)
        .map_err(|error| unusable(&error))?;
    if BASE64.encode(Sha512::digest(&archive)) != sha512 {
        return Err(unusable(&"its SHA-512 is not the pinned one"));
    }
    Ok(tar::Archive::new(GzDecoder::new(Cursor::new(archive))))
}
