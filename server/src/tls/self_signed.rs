//! Certificates that the server signs itself, for a network without a domain. They are kept in `DATA_DIR/self-signed`.
//!
//! A browser's exception holds for one certificate at one address. So a connection gets the oldest valid certificate
//! that covers the address at which it arrived, and a laptop's visit to another network adds one instead of replacing it.
//! The command and the clients ask for the pinned certificate instead, which never changes.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair, SanType,
};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use rustls::sign::CertifiedKey;
use sha2::{Digest, Sha256};
use shared::ids::Digest32;

use super::certificate::Certificate;
use super::pem;
use super::storage::Storage;
use crate::net::reach;

const DIRECTORY: &str = "self-signed";
/// The key of all certificates. It has a file of its own, because users copy those to other machines.
const KEY: &str = "private.key";
/// The certificate whose fingerprint is in the addresses that holders of keys have saved.
const PINNED: &str = "pinned.crt";
const DAY: Duration = Duration::from_secs(86_400);
/// Apple's systems reject a server certificate that is valid for more than 825 days.
const LIFETIME: Duration = DAY.saturating_mul(820);
/// A start replaces a certificate that expires this soon. Connected tabs could not return after a replacement mid-run.
const MIN_REMAINING: Duration = DAY.saturating_mul(14);

#[derive(Debug)]
pub(crate) struct SelfSigned {
    storage: Storage,
    key: Box<KeyPair>,
    listener: SocketAddr,
    pub(super) pinned: Arc<CertifiedKey>,
    /// The oldest first.
    issued: Mutex<Vec<Arc<Issued>>>,
}

/// A certificate, and the file that has it without its key.
#[derive(Debug)]
pub(crate) struct Issued {
    certificate: Certificate,
    pub(crate) path: PathBuf,
}

impl SelfSigned {
    pub(super) fn open(data_dir: &Path, listener: SocketAddr) -> Result<Self> {
        let storage = Storage::open(std::path::absolute(data_dir.join(DIRECTORY))?)?;
        let key = match storage.load(KEY, |text| Ok(KeyPair::from_pem(text)?))? {
            Some(key) => key,
            None => {
                // ring signs a handshake much faster with this curve than with rcgen's default.
                let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
                storage.save_blocking(KEY, &key.serialize_pem())?;
                key
            }
        };
        let mut issued = Vec::new();
        for name in storage.names()?.iter().filter(|it| it.ends_with(".pem")) {
            let chain = storage.load(name, pem::certificates)?;
            // The certificates of a lost key are useless.
            let certificate = chain.and_then(|chain| with_key(chain, &key).ok());
            let path = storage.path(name);
            issued.extend(certificate.map(|certificate| Arc::new(Issued { certificate, path })));
        }
        issued.retain(|it| it.certificate.is_valid_for(MIN_REMAINING));
        issued.sort_by_key(|it| (it.certificate.expires().to_unix_duration(), it.path.clone()));
        Ok(Self {
            pinned: pinned(&storage, &key)?.key,
            storage,
            key: Box::new(key),
            listener,
            issued: Mutex::new(issued),
        })
    }

    /// Returns the SHA-256 of the pinned certificate.
    pub(super) fn fingerprint(&self) -> Digest32 {
        Digest32::of(&self.pinned.cert[0])
    }

    /// Returns the certificate at the address that invites have.
    pub(crate) fn for_invites(&self) -> Result<Arc<Issued>> {
        let likeliest = reach::in_network(self.listener).into_iter().next();
        self.covering(likeliest.map_or(Ipv4Addr::LOCALHOST.into(), |it| it.ip()))
    }

    /// Returns the certificate for a connection that has arrived at `address`. Only an interface's address gets one of
    /// its own, which bounds their number on a machine that accepts a whole range.
    pub(super) fn for_connection(&self, address: IpAddr) -> Result<Arc<CertifiedKey>> {
        let address = address.to_canonical();
        let issued = match !address.is_loopback() && reach::is_own(address) {
            true => self.covering(address)?,
            false => self.for_invites()?,
        };
        Ok(Arc::clone(&issued.certificate.key))
    }

    fn covering(&self, address: IpAddr) -> Result<Arc<Issued>> {
        let mut issued = self.issued.lock().unwrap_or_else(PoisonError::into_inner);
        issued.retain(|it| it.certificate.is_valid_for(Duration::ZERO));
        let names = [address.to_string()];
        let covers = |it: &&Arc<Issued>| it.certificate.missing(&names).is_none();
        if let Some(found) = issued.iter().find(covers) {
            return Ok(Arc::clone(found));
        }
        let new = self.issue(address);
        let new = Arc::new(new.context("cannot make a self-signed certificate")?);
        issued.push(Arc::clone(&new));
        Ok(new)
    }

    /// The certificate also covers the machine's other present addresses, so that one file and fingerprint serve all.
    fn issue(&self, address: IpAddr) -> Result<Issued> {
        let others = reach::in_network(self.listener).into_iter();
        let params = leaf(address, others.map(|it| it.ip()), SystemTime::now())?;
        let signed = params.self_signed(&*self.key)?;
        let name = format!("{address}.pem").replace(':', "-");
        self.storage.save_blocking(&name, &signed.pem())?;
        let issued = Issued {
            certificate: with_key(vec![signed.into()], &self.key)?,
            path: self.storage.path(&name),
        };
        let (path, sha256) = (issued.path.display(), issued.fingerprint());
        tracing::info!(%address, %path, sha256, "made a self-signed TLS certificate");
        Ok(issued)
    }
}

impl Issued {
    /// Returns the SHA-256 fingerprint as `openssl x509` writes it.
    pub(crate) fn fingerprint(&self) -> String {
        let digest = Sha256::digest(&self.certificate.key.cert[0]);
        let bytes: Vec<String> = digest.iter().map(|byte| format!("{byte:02X}")).collect();
        bytes.join(":")
    }
}

/// Loads or makes the pinned certificate. Clients compare only its hash, so it needs no address and no renewal.
fn pinned(storage: &Storage, key: &KeyPair) -> Result<Certificate> {
    let kept = storage.load(PINNED, pem::certificates)?;
    if let Some(kept) = kept.and_then(|chain| with_key(chain, key).ok()) {
        return Ok(kept);
    }
    let signed = CertificateParams::new([sdk::PINNED_NAME.to_owned()])?.self_signed(key)?;
    storage.save_blocking(PINNED, &signed.pem())?;
    with_key(vec![signed.into()], key)
}

fn with_key(chain: Vec<CertificateDer<'static>>, key: &KeyPair) -> Result<Certificate> {
    Certificate::new(
        chain,
        &PrivatePkcs8KeyDer::from(key.serialized_der()).into(),
    )
}

/// Describes a server certificate that is no CA, and that meets Apple's requirements: <https://support.apple.com/103769>.
fn leaf(
    address: IpAddr,
    others: impl Iterator<Item = IpAddr>,
    now: SystemTime,
) -> Result<CertificateParams> {
    let mut params = CertificateParams::new(["localhost".to_owned()])?;
    let loopback = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
    let others = others.chain(loopback).filter(|it| *it != address);
    let addresses = std::iter::once(address).chain(others);
    (params.subject_alt_names).extend(addresses.map(SanType::IpAddress));
    params.distinguished_name = DistinguishedName::new();
    (params.distinguished_name).push(DnType::CommonName, format!("Cluster at {address}"));
    params.is_ca = IsCa::ExplicitNoCa;
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    // The default is derived from the key, and Firefox allows no exception for an issuer that repeats a serial number.
    let mut serial = [0; 16];
    getrandom::fill(&mut serial).map_err(anyhow::Error::msg)?;
    params.serial_number = Some(serial.to_vec().into());
    // A device's clock may be behind.
    let start = now - DAY;
    (params.not_before, params.not_after) = (start.into(), (start + LIFETIME).into());
    Ok(params)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tempfile::TempDir;
    use x509_cert::der::Decode;
    use x509_cert::der::oid::ObjectIdentifier;
    use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage};

    use super::*;

    const SCHOOL: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 20));
    const HOME: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 51, 100, 7));
    const SERVER_AUTH: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.1");

    /// Returns the certificate after a start at this address. No socket is opened.
    fn started(data: &TempDir, address: IpAddr) -> Arc<Issued> {
        let opened = SelfSigned::open(data.path(), (address, 8080).into()).unwrap();
        opened.for_invites().unwrap()
    }

    fn fields(issued: &Issued) -> x509_cert::TbsCertificate {
        let parsed = x509_cert::Certificate::from_der(&issued.certificate.key.cert[0]);
        parsed.unwrap().tbs_certificate().clone()
    }

    #[test]
    fn certificate_is_a_leaf_that_meets_apples_rules_and_its_file_has_no_key() {
        let data = TempDir::new().unwrap();
        let issued = started(&data, SCHOOL);
        let fields = fields(&issued);
        assert!(
            !fields
                .get_extension::<BasicConstraints>()
                .unwrap()
                .unwrap()
                .1
                .ca
        );
        let (_, usage) = fields.get_extension::<ExtendedKeyUsage>().unwrap().unwrap();
        assert_eq!(usage.0, [SERVER_AUTH]);
        let ecdsa_with_sha256 = "1.2.840.10045.4.3.2";
        assert_eq!(fields.signature().oid.to_string(), ecdsa_with_sha256);
        let validity = fields.validity();
        let lifetime =
            validity.not_after.to_unix_duration() - validity.not_before.to_unix_duration();
        assert!(lifetime < 825 * DAY);
        let names = ["192.0.2.20", "localhost", "127.0.0.1", "::1"].map(String::from);
        assert_eq!(issued.certificate.missing(&names), None);
        assert!(
            !fs::read_to_string(&issued.path)
                .unwrap()
                .contains("PRIVATE")
        );
    }

    #[test]
    fn each_network_keeps_its_certificate() {
        let data = TempDir::new().unwrap();
        let [school, home] = [SCHOOL, HOME].map(|it| started(&data, it));
        assert_eq!(home.certificate.missing(&[HOME.to_string()]), None);
        assert_ne!(
            fields(&school).serial_number(),
            fields(&home).serial_number()
        );
        assert_eq!(started(&data, SCHOOL).fingerprint(), school.fingerprint());
        assert_eq!(started(&data, HOME).fingerprint(), home.fingerprint());
    }

    #[test]
    fn certificate_is_replaced_only_near_its_end_or_before_its_start() {
        let now = SystemTime::now();
        for (made_at, is_kept) in [
            (now - 800 * DAY, true),
            (now - 810 * DAY, false),
            (now - 900 * DAY, false),
            (now + 30 * DAY, false),
        ] {
            let data = TempDir::new().unwrap();
            let path = started(&data, SCHOOL).path.clone();
            let key = fs::read_to_string(path.with_file_name(KEY)).unwrap();
            let params = leaf(SCHOOL, std::iter::empty(), made_at).unwrap();
            let old = params.self_signed(&KeyPair::from_pem(&key).unwrap());
            let old = old.unwrap().pem();
            fs::write(&path, &old).unwrap();
            assert!(started(&data, SCHOOL).certificate.is_valid_for(DAY));
            assert_eq!(fs::read_to_string(&path).unwrap() == old, is_kept);
        }
    }

    #[test]
    fn fingerprint_outlasts_addresses_and_renewals_but_not_the_key() {
        let data = TempDir::new().unwrap();
        let fingerprint = |address: IpAddr| {
            let opened = SelfSigned::open(data.path(), (address, 8080).into());
            opened.unwrap().fingerprint()
        };
        let (first, issued) = (fingerprint(SCHOOL), started(&data, SCHOOL));
        fs::remove_file(&issued.path).unwrap();
        assert_ne!(started(&data, SCHOOL).fingerprint(), issued.fingerprint());
        assert_eq!([SCHOOL, HOME].map(fingerprint), [first; 2]);
        fs::remove_file(issued.path.with_file_name(KEY)).unwrap();
        assert_ne!(fingerprint(SCHOOL), first);
    }

    #[test]
    fn damaged_certificate_or_key_is_replaced_once() {
        for name in ["192.0.2.20.pem", KEY] {
            let data = TempDir::new().unwrap();
            let first = started(&data, SCHOOL);
            fs::write(first.path.with_file_name(name), "-----BEGIN").unwrap();
            let second = started(&data, SCHOOL).fingerprint();
            assert_ne!(second, first.fingerprint(), "{name}");
            assert_eq!(started(&data, SCHOOL).fingerprint(), second, "{name}");
        }
    }
}
