//! TLS of outgoing connections: rustls with ring, and what it trusts.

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
    crypto::{self, CryptoProvider, ring},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
    version::{TLS12, TLS13},
};
use rustls_platform_verifier::BuilderVerifierExt as _;

/// Which servers are believed to be who they say they are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    /// Those whose certificate the machine's own store vouches for.
    Platform,
    /// Those whose certificate is signed by an authority in this PEM file.
    Authority(PathBuf),
    /// Those whose certificate is signed by an authority in this PEM file, whatever name it is made out to.
    AnyNameOf(PathBuf),
    /// None of them: for a client that must not use TLS at all.
    Nobody,
    /// All of them: encryption against eavesdroppers, none against impostors.
    Anyone,
}

/// A client's certificate and its key, two PEM files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
}

/// Which versions of TLS are left out; older ones than 1.2 are never spoken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Versions {
    pub(crate) is_1_2_off: bool,
    pub(crate) is_1_3_off: bool,
}

impl Versions {
    fn spoken(self) -> Vec<&'static SupportedProtocolVersion> {
        let all = [(&TLS13, self.is_1_3_off), (&TLS12, self.is_1_2_off)];
        let spoken = all.into_iter().filter(|(_, is_off)| !is_off);
        spoken.map(|(version, _)| version).collect()
    }
}

/// Makes a client's configuration, perhaps with a certificate of its own.
pub(crate) fn client_config_as(
    trust: &Trust,
    identity: Option<&Identity>,
    versions: Versions,
) -> Result<ClientConfig, ConnectorError> {
    let provider = Arc::new(ring::default_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&versions.spoken())
        .map_err(|error| failed("TLS cannot be set up", error))?;
    let builder = match trust {
        Trust::Platform => builder.with_platform_verifier().map_err(|error| {
            failed(
                "the machine's certificate store cannot be used; install `ca-certificates` or name a CA file",
                error,
            )
        })?,
        Trust::Authority(path) => builder.with_root_certificates(authorities(path)?),
        Trust::AnyNameOf(path) => {
            let roots = Arc::new(authorities(path)?);
            let verifier = WebPkiServerVerifier::builder_with_provider(roots, provider)
                .build()
                .map_err(|error| failed("TLS cannot be set up", error))?;
            builder
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(Unnamed(verifier)))
        }
        Trust::Nobody => builder.with_root_certificates(RootCertStore::empty()),
        Trust::Anyone => builder
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Unverified(provider))),
    };
    let Some(Identity { certificate, key }) = identity else {
        return Ok(builder.with_no_client_auth());
    };
    let chain = certificates(certificate, "client certificate")?;
    let secret = PrivateKeyDer::from_pem_slice(&pem(key, "client key")?)
        .map_err(|error| unreadable(key, "client key", error))?;
    builder
        .with_client_auth_cert(chain, secret)
        .map_err(|error| {
            let message = format!(
                "the client certificate `{}` and the key `{}` do not go together",
                certificate.display(),
                key.display()
            );
            failed(message, error)
        })
}

fn authorities(path: &Path) -> Result<RootCertStore, ConnectorError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(path, "CA file")? {
        roots.add(certificate).map_err(|error| {
            let message = format!("a certificate in `{}` cannot be used", path.display());
            failed(message, error)
        })?;
    }
    Ok(roots)
}

/// Reads the certificates of a file, at least one.
fn certificates(path: &Path, what: &str) -> Result<Vec<CertificateDer<'static>>, ConnectorError> {
    let text = pem(path, what)?;
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    let all = all.map_err(|error| unreadable(path, what, error))?;
    if all.is_empty() {
        let message = format!("the {what} `{}` holds no certificate", path.display());
        return Err(ConnectorError::new(ErrorKind::Auth, message));
    }
    Ok(all)
}

/// Reads a PEM file. What an editor put before its first line, a byte-order mark, is no part of it.
fn pem(path: &Path, what: &str) -> Result<Vec<u8>, ConnectorError> {
    let bytes = check_path(path, FileAccess::Read).and_then(|()| std::fs::read(path));
    let bytes = bytes.map_err(|error| unreadable(path, what, error))?;
    Ok(match bytes.strip_prefix(b"\xef\xbb\xbf") {
        Some(rest) => rest.to_vec(),
        None => bytes,
    })
}

fn unreadable(
    path: &Path,
    what: &str,
    error: impl std::error::Error + Send + Sync + 'static,
) -> ConnectorError {
    let message = format!("the {what} `{}` cannot be read as PEM", path.display());
    failed(message, error)
}

fn failed(
    message: impl Into<String>,
    error: impl std::error::Error + Send + Sync + 'static,
) -> ConnectorError {
    ConnectorError::new(ErrorKind::Auth, message).with_source(error)
}

/// Takes a certificate of a known authority, made out to any name.
#[derive(Debug)]
struct Unnamed(Arc<WebPkiServerVerifier>);

impl ServerCertVerifier for Unnamed {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = self
            .0
            .verify_server_cert(certificate, intermediates, name, ocsp, now);
        match verified {
            // The name is looked at last: signature, dates and authority are in order.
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
        self.0
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

/// Takes any certificate, but still checks that the server holds its key.
#[derive(Debug)]
struct Unverified(Arc<CryptoProvider>);

impl ServerCertVerifier for Unverified {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        crypto::verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        crypto::verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
