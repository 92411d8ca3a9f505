//! Client TLS configuration: the system trust store and an optional client certificate.

use std::path::Path;

use hermod_api::ErrorCode;
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use rustls_platform_verifier::BuilderVerifierExt as _;

use super::env_var;
use crate::{
    config::variable::{CERTIFICATE_VARIABLE, KEY_VARIABLE},
    error::CommandError,
};

/// Builds the TLS configuration. For an unencrypted connection, no roots or client certificate are
/// loaded.
pub fn client_config(encrypted: bool) -> Result<ClientConfig, CommandError> {
    let trust_store_error = |error: rustls::Error| {
        let message = format!("cannot use the system certificate store: {error}");
        CommandError::new(ErrorCode::Control, message)
            .with_hint("install `ca-certificates`, or set SSL_CERT_FILE to a CA bundle")
    };
    let builder = ClientConfig::builder_with_provider(hermod_tls::provider())
        .with_safe_default_protocol_versions()
        .map_err(trust_store_error)?;
    let builder = if encrypted {
        builder
            .with_platform_verifier()
            .map_err(trust_store_error)?
    } else {
        builder.with_root_certificates(RootCertStore::empty())
    };
    let files = match (env_var(CERTIFICATE_VARIABLE), env_var(KEY_VARIABLE)) {
        (Some(certificate), Some(key)) => Some((certificate, key)),
        (None, None) => None,
        _ => return Err(invalid_identity("must be set together")),
    };
    let mut config = match files.filter(|_| encrypted) {
        Some((certificate, key)) => {
            let (chain, private_key) = load_identity(Path::new(&certificate), Path::new(&key))?;
            builder
                .with_client_auth_cert(chain, private_key)
                .map_err(|error| invalid_identity(&format!("do not match: {error}")))?
        }
        None => builder.with_no_client_auth(),
    };
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(config)
}

type ClientTlsIdentity = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

/// Reads a certificate chain and its private key.
fn load_identity(certificate: &Path, key: &Path) -> Result<ClientTlsIdentity, CommandError> {
    let unreadable = |path: &Path, error: &dyn std::error::Error| {
        invalid_identity(&format!("cannot be read: `{}`: {error}", path.display()))
    };
    let chain: Result<Vec<_>, _> =
        CertificateDer::pem_file_iter(certificate).and_then(Iterator::collect);
    let chain = chain.map_err(|error| unreadable(certificate, &error))?;
    let private_key = PrivateKeyDer::from_pem_file(key).map_err(|error| unreadable(key, &error))?;
    Ok((chain, private_key))
}

fn invalid_identity(reason: &str) -> CommandError {
    let message = format!("the client certificate and key {reason}");
    CommandError::new(ErrorCode::Configuration, message)
        .with_hint("set both HERMOD_CLIENT_CERT and HERMOD_CLIENT_KEY to PEM files, or set neither")
}
