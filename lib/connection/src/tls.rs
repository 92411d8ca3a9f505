//! TLS for outbound connections: rustls with ring, and server verification policies.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use hermod_sdk::{
    ConnectorError, ErrorKind,
    access::{FileAccess, check_path},
};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    SupportedProtocolVersion,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
    version::{TLS12, TLS13},
};
use rustls_platform_verifier::BuilderVerifierExt as _;

/// How the server's certificate is verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerTrust {
    /// Verify against the system trust store.
    Platform,
    /// Verify against the CA certificates in this PEM file.
    CaFile(PathBuf),
    /// Verify against the CA certificates in this PEM file, but skip hostname verification.
    CaFileAnyHostname(PathBuf),
    /// Trust no server. For clients that must not use TLS at all.
    RejectAll,
    /// Trust any server. This protects against eavesdropping but not against impersonation.
    AcceptAll,
}

/// Paths of the PEM files with a client certificate and its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsClientIdentity {
    /// File with the certificate chain.
    pub certificate: PathBuf,
    /// File with the private key.
    pub key: PathBuf,
}

/// The TLS versions that are disabled. Versions before 1.2 are never supported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DisabledTlsVersions {
    /// Whether TLS 1.2 is disabled.
    pub tls12_disabled: bool,
    /// Whether TLS 1.3 is disabled.
    pub tls13_disabled: bool,
}

impl DisabledTlsVersions {
    fn enabled(self) -> Vec<&'static SupportedProtocolVersion> {
        let versions = [(&TLS13, self.tls13_disabled), (&TLS12, self.tls12_disabled)];
        let enabled = versions.into_iter().filter(|(_, is_disabled)| !is_disabled);
        enabled.map(|(version, _)| version).collect()
    }
}

/// Builds a TLS client configuration, optionally with a client certificate.
pub fn build_client_config(
    trust: &ServerTrust,
    identity: Option<&TlsClientIdentity>,
    versions: DisabledTlsVersions,
) -> Result<ClientConfig, ConnectorError> {
    let provider = hermod_tls::provider();
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&versions.enabled())
        .map_err(|error| tls_error("cannot set up TLS", error))?;
    let builder = match trust {
        ServerTrust::Platform => builder.with_platform_verifier().map_err(|error| {
            tls_error(
                "cannot load the system trust store. Install `ca-certificates` or configure a CA file",
                error,
            )
        })?,
        ServerTrust::CaFile(path) => builder.with_root_certificates(load_root_store(path)?),
        ServerTrust::CaFileAnyHostname(path) => {
            let roots = Arc::new(load_root_store(path)?);
            let verifier = WebPkiServerVerifier::builder_with_provider(roots, provider)
                .build()
                .map_err(|error| tls_error("cannot set up TLS", error))?;
            builder
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(LenientVerifier::AnyHostname(verifier)))
        }
        ServerTrust::RejectAll => builder.with_root_certificates(RootCertStore::empty()),
        ServerTrust::AcceptAll => builder
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(LenientVerifier::AnyCertificate)),
    };
    let Some(TlsClientIdentity { certificate, key }) = identity else {
        return Ok(builder.with_no_client_auth());
    };
    let chain = read_certificates(certificate, "client certificate")?;
    let private_key = PrivateKeyDer::from_pem_slice(&read_pem(key, "client key")?)
        .map_err(|error| pem_error(key, "client key", error))?;
    builder
        .with_client_auth_cert(chain, private_key)
        .map_err(|error| {
            let (certificate, key) = (certificate.display(), key.display());
            let message = if format!("{error:?}").contains("UnsupportedCertVersion") {
                format!(
                    "the client certificate `{certificate}` is an X.509 version 1 certificate; issue \
                     it as version 3, for example with `openssl x509 -req -extfile`"
                )
            } else {
                format!("the client certificate `{certificate}` does not match the key `{key}`")
            };
            tls_error(message, error)
        })
}

fn load_root_store(path: &Path) -> Result<RootCertStore, ConnectorError> {
    let mut roots = RootCertStore::empty();
    for certificate in read_certificates(path, "CA file")? {
        roots.add(certificate).map_err(|error| {
            let message = format!("`{}` contains an invalid certificate", path.display());
            tls_error(message, error)
        })?;
    }
    Ok(roots)
}

/// Reads the certificates in a PEM file. Fails if there are none.
fn read_certificates(
    path: &Path,
    description: &str,
) -> Result<Vec<CertificateDer<'static>>, ConnectorError> {
    let text = read_pem(path, description)?;
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    let certificates = certificates.map_err(|error| pem_error(path, description, error))?;
    if certificates.is_empty() {
        let message = format!(
            "the {description} `{}` contains no certificate",
            path.display()
        );
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
    }
    Ok(certificates)
}

/// Reads a PEM file, stripping any byte order mark that an editor added.
fn read_pem(path: &Path, description: &str) -> Result<Vec<u8>, ConnectorError> {
    let bytes = check_path(path, FileAccess::Read).and_then(|()| std::fs::read(path));
    let bytes = bytes.map_err(|error| pem_error(path, description, error))?;
    Ok(match bytes.strip_prefix(b"\xef\xbb\xbf") {
        Some(rest) => rest.to_vec(),
        None => bytes,
    })
}

fn pem_error(
    path: &Path,
    description: &str,
    error: impl std::error::Error + Send + Sync + 'static,
) -> ConnectorError {
    let message = format!("cannot read the {description} `{}` as PEM", path.display());
    tls_error(message, error)
}

fn tls_error(
    message: impl Into<String>,
    error: impl std::error::Error + Send + Sync + 'static,
) -> ConnectorError {
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_source(error)
}

#[derive(Debug)]
enum LenientVerifier {
    /// Verifies the certificate chain but accepts any hostname.
    AnyHostname(Arc<WebPkiServerVerifier>),
    /// Accepts any certificate, but still verifies that the server holds its private key.
    AnyCertificate,
}

impl ServerCertVerifier for LenientVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let chain = match self {
            Self::AnyHostname(chain) => chain,
            Self::AnyCertificate => return Ok(ServerCertVerified::assertion()),
        };
        match chain.verify_server_cert(certificate, intermediates, name, ocsp, now) {
            // The hostname is checked last, so the signature, validity period and issuer are
            // already verified.
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => Ok(ServerCertVerified::assertion()),
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &hermod_tls::provider().signature_verification_algorithms;
        crypto::verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &hermod_tls::provider().signature_verification_algorithms;
        crypto::verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        hermod_tls::provider()
            .signature_verification_algorithms
            .supported_schemes()
    }
}
