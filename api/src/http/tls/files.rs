//! Builds rustls configurations from PEM files.

use std::{
    fs::File,
    io::{self, Read as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::{
    RootCertStore, ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::{WebPkiClientVerifier, danger::ClientCertVerifier},
    sign::{CertifiedKey, SingleCertAndKey},
};
use sha2::{Digest as _, Sha256};
use x509_cert::{
    Certificate,
    der::Decode as _,
    ext::pkix::{SubjectAltName, name::GeneralName},
};

use super::TlsFiles;

/// Maximum file size (I9). The full bundle of public web CAs is about a quarter of this.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Error returned when the TLS files cannot be loaded.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TlsError {
    /// A file cannot be read.
    #[error("cannot read `{}`: {source}", path.display())]
    Unreadable {
        /// The file path.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// A file lacks the expected PEM item.
    #[error("`{}` contains no {what} in PEM format", path.display())]
    Missing {
        /// The file path.
        path: PathBuf,
        /// The expected item.
        what: &'static str,
    },
    /// A file has invalid or unsupported contents.
    #[error("cannot use `{}`: {reason}", path.display())]
    Unusable {
        /// The file path.
        path: PathBuf,
        /// The underlying error.
        reason: String,
    },
    /// The private key does not match the certificate.
    #[error("the certificate `{}` does not match the private key `{}`", certificate.display(), key.display())]
    Mismatch {
        /// The certificate path.
        certificate: PathBuf,
        /// The private key path.
        key: PathBuf,
    },
}

/// A snapshot of the raw contents of the TLS files.
pub(super) struct TlsFileContents {
    certificate: Vec<u8>,
    key: Vec<u8>,
    client_authority: Option<Vec<u8>>,
}

impl TlsFileContents {
    pub(super) fn read(files: &TlsFiles) -> Result<Self, TlsError> {
        let client_authority = files.client_authority.as_deref().map(read).transpose()?;
        Ok(Self {
            certificate: read(&files.certificate)?,
            key: read(&files.key)?,
            client_authority,
        })
    }

    /// Returns a hash for detecting changes. It reveals nothing about the key (I10).
    pub(super) fn fingerprint(&self) -> [u8; 32] {
        let mut hasher = Sha256::new();
        let authority = self.client_authority.as_deref().unwrap_or_default();
        for part in [&*self.certificate, &*self.key, authority] {
            hasher.update((part.len() as u64).to_le_bytes());
            hasher.update(part);
        }
        hasher.finalize().into()
    }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    let unreadable = |source| TlsError::Unreadable {
        path: path.to_owned(),
        source,
    };
    let file = File::open(path).map_err(unreadable)?;
    let mut bytes = Vec::new();
    file.take(MAX_FILE_BYTES + 1)
        .read_to_end(&mut bytes)
        .map_err(unreadable)?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(unreadable(io::ErrorKind::FileTooLarge.into()));
    }
    Ok(bytes)
}

/// The rustls configurations built from a valid set of files.
#[derive(Debug)]
pub(super) struct LoadedTlsConfig {
    pub(super) http: Arc<ServerConfig>,
    pub(super) probes: Arc<ServerConfig>,
    pub(super) grpc: Arc<ServerConfig>,
    pub(super) name: Option<String>,
    /// Earliest expiry in the certificate chain, as a Unix timestamp in seconds.
    pub(super) expires_at: u64,
    pub(super) fingerprint: [u8; 32],
}

impl LoadedTlsConfig {
    pub(super) fn new(files: &TlsFiles, contents: &TlsFileContents) -> Result<Self, TlsError> {
        let chain = parse_certificates(&files.certificate, &contents.certificate)?;
        let (name, expires_at) = name_and_expiry(&files.certificate, &chain)?;
        let key = PrivateKeyDer::from_pem_slice(&contents.key).map_err(|_| TlsError::Missing {
            path: files.key.clone(),
            what: "unencrypted private key",
        })?;
        let provider = hermod_tls::provider();
        let certified = CertifiedKey::from_der(chain, key, &provider).map_err(|error| {
            if let rustls::Error::InconsistentKeys(_) = error {
                return TlsError::Mismatch {
                    certificate: files.certificate.clone(),
                    key: files.key.clone(),
                };
            }
            unusable(&files.key, error)
        })?;
        let certified = Arc::new(certified);
        let authority = files
            .client_authority
            .as_deref()
            .zip(contents.client_authority.as_deref());
        let verifier = match authority {
            Some((path, pem)) => Some(build_client_verifier(path, pem)?),
            None => None,
        };
        // Each configuration has its own session cache, so a session established without a client
        // certificate cannot be resumed where one is required.
        let config = |verifier: Option<&Arc<dyn ClientCertVerifier>>, protocol: &[u8]| {
            let builder = ServerConfig::builder_with_provider(provider.clone())
                .with_safe_default_protocol_versions()
                .map_err(|error| unusable(&files.certificate, error))?;
            let builder = match verifier {
                Some(verifier) => builder.with_client_cert_verifier(verifier.clone()),
                None => builder.with_no_client_auth(),
            };
            let certificate = SingleCertAndKey::from(certified.clone());
            let mut config = builder.with_cert_resolver(Arc::new(certificate));
            config.alpn_protocols = vec![protocol.to_vec()];
            Ok::<_, TlsError>(Arc::new(config))
        };
        Ok(Self {
            http: config(verifier.as_ref(), b"http/1.1")?,
            probes: config(None, b"http/1.1")?,
            grpc: config(verifier.as_ref(), b"h2")?,
            name,
            expires_at,
            fingerprint: contents.fingerprint(),
        })
    }
}

fn unusable(path: &Path, reason: impl std::fmt::Display) -> TlsError {
    TlsError::Unusable {
        path: path.to_owned(),
        reason: reason.to_string(),
    }
}

/// Parses the certificates in a PEM file. Fails if there are none.
fn parse_certificates(path: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match certificates {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        _ => Err(TlsError::Missing {
            path: path.to_owned(),
            what: "certificate",
        }),
    }
}

/// Returns the first non-wildcard DNS name of the leaf certificate and the earliest expiry in the
/// chain.
fn name_and_expiry(
    path: &Path,
    chain: &[CertificateDer<'_>],
) -> Result<(Option<String>, u64), TlsError> {
    let parse = |der: &CertificateDer<'_>| Certificate::from_der(der);
    let chain: Vec<_> = chain
        .iter()
        .map(parse)
        .collect::<Result<_, _>>()
        .map_err(|error| unusable(path, error))?;
    let expires_at = chain.iter().map(|certificate| {
        let not_after = certificate.tbs_certificate().validity().not_after;
        not_after.to_unix_duration().as_secs()
    });
    let names = chain.first().and_then(|certificate| {
        let names = certificate
            .tbs_certificate()
            .get_extension::<SubjectAltName>();
        names.ok().flatten()
    });
    let names = names.map_or_default(|(_, names)| names.0);
    let name = names.into_iter().find_map(|name| match name {
        GeneralName::DnsName(name) if !name.as_str().contains('*') => Some(name.to_string()),
        _ => None,
    });
    Ok((name, expires_at.min().unwrap_or_default()))
}

fn build_client_verifier(path: &Path, pem: &[u8]) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in parse_certificates(path, pem)? {
        roots
            .add(certificate)
            .map_err(|error| unusable(path, error))?;
    }
    let provider = hermod_tls::provider();
    WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider)
        .build()
        .map_err(|error| unusable(path, error))
}
