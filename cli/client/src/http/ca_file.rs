//! The certificates that a client trusts besides those of the system.

use crate::{Error, Result};
use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, pem::PemObject},
};
use std::{
    fs::File,
    io::Read,
    path::Path,
    sync::{Arc, OnceLock},
};

/// The code of the error for a server's certificate that is not accepted, or a CA file that cannot
/// be used. Nothing was sent.
pub const BAD_CERTIFICATE_CODE: &str = "bad_certificate";
/// Debian's bundle of all public authorities has about 200 KiB.
const FILE_BYTES_MAX: u64 = 4 << 20;

static DEFAULT: OnceLock<Result<Option<CaFile>>> = OnceLock::new();

/// The certificates of a PEM file: private authorities, or self-signed certificates of servers.
///
/// ```no_run
/// # use client::{CaFile, Client};
/// let ca_file = CaFile::read("ca.pem")?;
/// let node = Client::new("rome", "https://rome.example/tintype").with_ca_file(ca_file);
/// # Ok::<(), client::Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct CaFile(Arc<[CertificateDer<'static>]>);

impl CaFile {
    /// # Errors
    /// [`BAD_CERTIFICATE_CODE`] if the file cannot be read, or has no certificate or a damaged one.
    pub fn read(path: impl AsRef<Path>) -> Result<Self> {
        let path = path.as_ref();
        let mut pem = Vec::new();
        File::open(path)
            .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut pem))
            .map_err(|error| error.to_string())
            .and_then(|_| Self::parse(&pem))
            .map_err(|why| {
                let message = format!("cannot use the CA file {}: {why}", path.display());
                Error::failed(BAD_CERTIFICATE_CODE, message)
                    .help("give a PEM file, with the line -----BEGIN CERTIFICATE-----")
            })
    }

    fn parse(pem: &[u8]) -> std::result::Result<Self, String> {
        if pem.len() as u64 > FILE_BYTES_MAX {
            return Err(format!("it has more than {FILE_BYTES_MAX} bytes"));
        }
        let mut certificates = Vec::new();
        for (index, found) in CertificateDer::pem_slice_iter(pem).enumerate() {
            let is_valid = |der: &CertificateDer| RootCertStore::empty().add(der.clone()).is_ok();
            let damaged = || format!("its certificate number {} is damaged", index + 1);
            certificates.push(found.ok().filter(is_valid).ok_or_else(damaged)?);
        }
        match certificates.is_empty() {
            true => Err("it has no certificate".into()),
            false => Ok(Self(certificates.into())),
        }
    }

    /// Makes this the file of all clients that have none of their own. Returns false, and changes
    /// nothing, if the process has already set or used its default.
    pub fn set_as_default(self) -> bool {
        DEFAULT.set(Ok(Some(self))).is_ok()
    }

    /// The file of [`CaFile::set_as_default`], or else the one that `TINTYPE_CA_FILE` names.
    ///
    /// # Errors
    /// As for [`CaFile::read`].
    pub fn of_process() -> Result<Option<Self>> {
        let named = || std::env::var_os("TINTYPE_CA_FILE").filter(|path| !path.is_empty());
        let default = DEFAULT.get_or_init(|| named().map(Self::read).transpose());
        default.clone()
    }

    /// Each certificate in DER.
    pub fn certificates(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().map(|der| &der[..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_without_usable_certificates_is_refused() {
        let section = |name| format!("-----BEGIN {name}-----\nAAAA\n-----END {name}-----\n");
        for (text, why) in [
            (String::new(), "no certificate"),
            (section("PRIVATE KEY"), "no certificate"),
            (section("CERTIFICATE"), "number 1 is damaged"),
            ("-----BEGIN CERTIFICATE-----\n".into(), "is damaged"),
        ] {
            let error = CaFile::parse(text.as_bytes()).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
        let endless = CaFile::read("/dev/zero").unwrap_err();
        assert!(endless.message.contains("more than"), "{endless}");
    }
}
