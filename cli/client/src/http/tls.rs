//! TLS for the connections of a client. It trusts the authorities of the system and a [`CaFile`].
//!
//! ureq's own TLS needs all certificates before the first request, and cannot accept the
//! self-signed certificates that `openssl req -x509` makes.

use super::ca_file::CaFile;
use rustls::{
    CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, RootCertStore,
    SignatureScheme, StreamOwned,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};
use std::{
    fmt,
    io::{Read, Write},
    sync::{Arc, LazyLock, OnceLock},
};
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, LazyBuffers, NextTimeout, Transport, TransportAdapter,
};

/// Read at the first handshake, which most commands never make. A file that cannot be read costs
/// only its own authority.
static SYSTEM_ROOTS: LazyLock<RootCertStore> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
});

#[derive(Debug)]
pub(super) struct TlsConnector {
    /// `None` stands for that of the process.
    ca_file: Option<CaFile>,
    config: OnceLock<Arc<ClientConfig>>,
}

impl TlsConnector {
    pub const fn new(ca_file: Option<CaFile>) -> Self {
        Self {
            ca_file,
            config: OnceLock::new(),
        }
    }

    /// Makes the handshake over `plain`, if the URL asks for TLS.
    pub fn secure(
        &self,
        details: &ConnectionDetails,
        plain: Box<dyn Transport>,
    ) -> Result<Box<dyn Transport>, ureq::Error> {
        if !details.needs_tls() {
            return Ok(plain);
        }
        let host = details.uri.host().unwrap_or_default();
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())
            .map_err(|_| ureq::Error::BadUri(format!("{host} is not a host name")))?;
        let mut session = ClientConnection::new(self.config()?, name)?;
        let mut socket = TransportAdapter::new(plain, Arc::clone(&details.current_time));
        socket.set_timeout(details.timeout);
        if let Err(error) = session.complete_io(&mut socket) {
            let of_tls = error.get_ref().and_then(|e| e.downcast_ref().cloned());
            return Err(of_tls.map_or_else(|| error.into(), ureq::Error::Rustls));
        }
        let config = details.config;
        Ok(Box::new(TlsTransport {
            stream: StreamOwned::new(session, socket),
            buffers: LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size()),
        }))
    }

    fn config(&self) -> Result<Arc<ClientConfig>, ureq::Error> {
        if let Some(config) = self.config.get() {
            return Ok(Arc::clone(config));
        }
        let ca_file = match &self.ca_file {
            Some(own) => Some(own.clone()),
            None => CaFile::of_process().map_err(|e| ureq::Error::Other(e.into()))?,
        };
        let mut roots = SYSTEM_ROOTS.clone();
        let added = ca_file.iter().flat_map(CaFile::certificates);
        roots.add_parsable_certificates(added.map(CertificateDer::from));
        #[allow(deprecated, reason = "the alternative, aws-lc, slows every build")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let chains = WebPkiServerVerifier::builder_with_provider(roots.into(), provider.clone())
            .build()
            // The system has no authorities, as in a small container.
            .map_err(|_| rustls::Error::from(CertificateError::UnknownIssuer))?;
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(CertificateChecker { chains, ca_file }))
            .with_no_client_auth();
        Ok(Arc::clone(self.config.get_or_init(|| config.into())))
    }
}

/// The standard checks, with one exception that curl and Go make, too: a server may show the
/// certificate of an authority as its own if the CA file has exactly that certificate.
#[derive(Debug)]
struct CertificateChecker {
    chains: Arc<WebPkiServerVerifier>,
    ca_file: Option<CaFile>,
}

impl ServerCertVerifier for CertificateChecker {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let chains = &self.chains;
        match chains.verify_server_cert(shown, intermediates, name, ocsp, now) {
            // rustls does not export the type of this error. The dates are checked before it.
            Err(rustls::Error::InvalidCertificate(CertificateError::Other(why)))
                if format!("{why:?}").contains("CaUsedAsEndEntity") =>
            {
                let mut trusted = self.ca_file.iter().flat_map(CaFile::certificates);
                if !trusted.any(|der| der == &shown[..]) {
                    return Err(CertificateError::UnknownIssuer.into());
                }
                verify_server_name(&ParsedCertificate::try_from(shown)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.chains.verify_tls12_signature(message, shown, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.chains.verify_tls13_signature(message, shown, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}

struct TlsTransport {
    stream: StreamOwned<ClientConnection, TransportAdapter>,
    buffers: LazyBuffers,
}

impl fmt::Debug for TlsTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsTransport")
    }
}

impl Transport for TlsTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), ureq::Error> {
        self.stream.sock.set_timeout(timeout);
        self.stream.write_all(&self.buffers.output()[..amount])?;
        // Only a flush reports the socket's error for the last part.
        Ok(self.stream.flush()?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, ureq::Error> {
        self.stream.sock.set_timeout(timeout);
        let count = self.stream.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(count);
        Ok(count > 0)
    }

    fn is_open(&mut self) -> bool {
        self.stream.sock.get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}
