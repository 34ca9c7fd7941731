//! TLS for the API, with a certificate that the operator can replace while the node runs.
//!
//! One port serves both TLS and plain HTTP, and the first byte of a connection tells them apart.
//! So commands, backups and probes on the node's own host need no trusted certificate. `access`
//! refuses the plain requests of other hosts.

use node_folder::config::{ConfigError, TlsFiles, read_text};
use rustls::{
    CertificateError, InconsistentKeys, RootCertStore, ServerConfig,
    client::{verify_server_cert_signed_by_trust_anchor, verify_server_name},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
    server::ParsedCertificate,
};
use std::{
    io,
    path::Path,
    sync::{Arc, Mutex, PoisonError},
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tokio_rustls::TlsAcceptor;

/// The first byte of a TLS handshake. No HTTP method begins with it.
const HANDSHAKE_RECORD: u8 = 22;

/// The certificate and the key that a node serves.
pub struct ServerCertificate {
    files: TlsFiles,
    current: Mutex<Arc<Loaded>>,
}

struct Loaded {
    /// The texts of the two files.
    pem: [String; 2],
    leaf: CertificateDer<'static>,
    acceptor: TlsAcceptor,
}

impl ServerCertificate {
    /// # Errors
    /// If a file cannot be read, or the two are not a certificate and its key.
    pub fn open(files: TlsFiles) -> Result<Self, ConfigError> {
        let loaded = Loaded::parse(&files, read_pem(&files)?)?;
        Ok(Self {
            files,
            current: Mutex::new(Arc::new(loaded)),
        })
    }

    /// Reads the files again. If they have changed, new connections get the new certificate.
    ///
    /// # Errors
    /// As for [`Self::open`]. The old certificate then stays in use.
    pub fn reload(&self) -> Result<(), ConfigError> {
        let pem = read_pem(&self.files)?;
        if pem != self.current().pem {
            let loaded = Arc::new(Loaded::parse(&self.files, pem)?);
            if loaded.has_expired() && !self.has_expired() {
                return Err(ConfigError::Tls {
                    path: self.files.certificate.clone(),
                    why: "the new certificate has expired".into(),
                });
            }
            *self.current.lock().unwrap_or_else(PoisonError::into_inner) = loaded;
            tracing::info!(target: "node::api::tls", "the API serves a new certificate");
        }
        Ok(())
    }

    /// Whether clients refuse the certificate because of its age.
    pub fn has_expired(&self) -> bool {
        self.current().has_expired()
    }

    /// Whether the certificate lists this name or IP address.
    pub fn is_valid_for(&self, host: &str) -> bool {
        let current = self.current();
        let (Ok(leaf), Ok(name)) = (
            ParsedCertificate::try_from(&current.leaf),
            ServerName::try_from(host),
        ) else {
            return false;
        };
        verify_server_name(&leaf, &name).is_ok()
    }

    /// The certificate's first DNS name that another host could connect to.
    pub fn public_name(&self) -> Option<String> {
        let current = self.current();
        let leaf = webpki::EndEntityCert::try_from(&current.leaf).ok()?;
        let is_public = |name: &&str| !name.starts_with('*') && *name != "localhost";
        leaf.valid_dns_names().find(is_public).map(str::to_owned)
    }

    fn current(&self) -> Arc<Loaded> {
        Arc::clone(&self.current.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

fn read_pem(files: &TlsFiles) -> Result<[String; 2], ConfigError> {
    Ok([read_text(&files.certificate)?, read_text(&files.key)?])
}

impl Loaded {
    /// rustls has no getter for the dates, but checks them before it looks for an issuer.
    fn has_expired(&self) -> bool {
        let no_roots = RootCertStore::empty();
        let checked = ParsedCertificate::try_from(&self.leaf).and_then(|leaf| {
            verify_server_cert_signed_by_trust_anchor(&leaf, &no_roots, &[], UnixTime::now(), &[])
        });
        matches!(
            checked,
            Err(rustls::Error::InvalidCertificate(
                CertificateError::Expired | CertificateError::ExpiredContext { .. }
            ))
        )
    }

    fn parse(files: &TlsFiles, pem: [String; 2]) -> Result<Self, ConfigError> {
        let unusable = |path: &Path, why: String| ConfigError::Tls {
            path: path.to_owned(),
            why,
        };
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem[0].as_bytes()).collect();
        let chain = chain.unwrap_or_default();
        let is_readable = |leaf: &&CertificateDer<'_>| ParsedCertificate::try_from(*leaf).is_ok();
        let Some(leaf) = chain.first().filter(is_readable).cloned() else {
            let why = "expected an X.509 version 3 certificate in PEM format, which begins with \
                       -----BEGIN CERTIFICATE-----";
            return Err(unusable(&files.certificate, why.into()));
        };
        // The parser's own error could quote a line of the key.
        let key = PrivateKeyDer::from_pem_slice(pem[1].as_bytes()).map_err(|_| {
            let why = "expected a private key in PEM format, without a passphrase";
            unusable(&files.key, why.into())
        })?;
        #[allow(deprecated, reason = "the alternative, aws-lc, slows every build")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, key))
            .map_err(|error| {
                let why = match error {
                    rustls::Error::InconsistentKeys(InconsistentKeys::KeyMismatch) => format!(
                        "it is not the key of the first certificate in {}",
                        files.certificate.display()
                    ),
                    other => other.to_string(),
                };
                unusable(&files.key, why)
            })?;
        Ok(Self {
            pem,
            leaf,
            acceptor: Arc::new(config).into(),
        })
    }
}

/// A connection with or without TLS. Behind a box, the HTTP server is compiled only once.
pub(super) trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

/// Marks a request that another host has sent without TLS to a node that serves TLS.
#[derive(Clone, Copy)]
pub(super) struct LacksTls;

/// Makes the handshake if the node has a certificate and the client begins one.
pub(super) async fn accept(
    stream: TcpStream,
    certificate: Option<&ServerCertificate>,
) -> io::Result<(Box<dyn Transport>, Option<LacksTls>)> {
    let Some(certificate) = certificate else {
        return Ok((Box::new(stream), None));
    };
    let mut first = [0];
    stream.peek(&mut first).await?;
    if first == [HANDSHAKE_RECORD] {
        let secured = certificate.current().acceptor.accept(stream).await?;
        return Ok((Box::new(secured), None));
    }
    let (peer, own) = (stream.peer_addr()?.ip(), stream.local_addr()?.ip());
    let is_same_host = peer.to_canonical().is_loopback() || peer == own;
    Ok((Box::new(stream), (!is_same_host).then_some(LacksTls)))
}
