//! Upgrades an established TCP connection to TLS.

use std::{io, sync::Arc};

use hermod_sdk::{ConnectorError, ErrorCause, error_chain};
use rustls::{CertificateError, pki_types::ServerName};
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::{
    access::TlsSettings,
    proxy::connect_error_kind,
    tls::{DisabledTlsVersions, ServerTrust, build_client_config},
};

/// Builds the error for a failed connection to `address`. `hint` is appended and must be empty or
/// start with its separator.
pub fn connect_error(address: &str, hint: &str, error: io::Error) -> ConnectorError {
    let message = format!("cannot connect to `{address}`: {error}{hint}");
    ConnectorError::new(connect_error_kind(&error), message)
        .denied()
        .with_cause(network_cause(&error))
        .with_source(error)
}

/// Returns why a connection or a request failed, if the error shows it.
pub fn network_cause(error: &(dyn std::error::Error + 'static)) -> Option<ErrorCause> {
    if error_chain(error).any(<dyn std::error::Error>::is::<rustls::Error>) {
        return Some(ErrorCause::Tls);
    }
    ErrorCause::of(error)
}

/// Returns the hint for a rejected server certificate. It starts with its separator.
pub fn certificate_hint(problem: &CertificateError) -> &'static str {
    use CertificateError as E;
    match problem {
        E::NotValidForName | E::NotValidForNameContext { .. } => {
            ". Connect with a host name that the server's certificate lists"
        }
        E::Expired | E::ExpiredContext { .. } | E::NotValidYet | E::NotValidYetContext { .. } => {
            ". Renew the server's certificate, or correct this host's clock"
        }
        _ => {
            "; the server's certificate is not trusted: set `tls.ca_file` to the CA that signed it"
        }
    }
}

/// Performs the TLS handshake with `host`, which errors show as `address`. `plaintext_hint` is the
/// hint for a server that does not support TLS.
pub async fn connect_tls(
    tls: Option<&TlsSettings>,
    (host, address): (&str, &str),
    plaintext_hint: &str,
    stream: TcpStream,
) -> Result<TlsStream<TcpStream>, ConnectorError> {
    let trust = tls.map_or(ServerTrust::Platform, TlsSettings::trust);
    let identity = tls.and_then(TlsSettings::identity);
    let config = build_client_config(&trust, identity.as_ref(), DisabledTlsVersions::default())?;
    let name = ServerName::try_from(host.to_owned())
        .map_err(|error| connect_error(address, "", io::Error::other(error)))?;
    let stream = TlsConnector::from(Arc::new(config))
        .connect(name, stream)
        .await;
    stream.map_err(|error| {
        let cause = error.get_ref();
        let cause = cause.and_then(|cause| cause.downcast_ref::<rustls::Error>());
        let hint = match cause {
            Some(rustls::Error::InvalidCertificate(problem)) => certificate_hint(problem),
            // The server replied in another protocol or closed the connection.
            Some(rustls::Error::InvalidMessage(_)) | None => plaintext_hint,
            Some(_) => "",
        };
        connect_error(address, hint, error)
    })
}
