//! TLS over a connection that is open already.

use std::{io, sync::Arc};

use hermod_sdk::ConnectorError;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::{
    access::TlsSettings,
    proxy::failure_kind,
    tls::{Trust, Versions, client_config_as},
};

/// Says why there is no connection to `place`; `hint` stands behind it and begins with a semicolon.
pub(crate) fn unreachable(place: &str, hint: &str, error: io::Error) -> ConnectorError {
    let message = format!("connecting to `{place}` failed{hint}");
    ConnectorError::new(failure_kind(&error), message).with_source(error)
}

/// Encrypts a connection to `host`, which people know as `place`. `is_plain` is the hint for a server that speaks no TLS.
pub(crate) async fn encrypt(
    tls: Option<&TlsSettings>,
    (host, place): (&str, &str),
    is_plain: &str,
    stream: TcpStream,
) -> Result<TlsStream<TcpStream>, ConnectorError> {
    let trust = tls.map_or(Trust::Platform, TlsSettings::trust);
    let identity = tls.and_then(TlsSettings::identity);
    let config = client_config_as(&trust, identity.as_ref(), Versions::default())?;
    let name = ServerName::try_from(host.to_owned())
        .map_err(|error| unreachable(place, "", io::Error::other(error)))?;
    let stream = TlsConnector::from(Arc::new(config))
        .connect(name, stream)
        .await;
    stream.map_err(|error| {
        let cause = error.get_ref();
        let cause = cause.and_then(|cause| cause.downcast_ref::<rustls::Error>());
        let hint = match cause {
            Some(rustls::Error::InvalidCertificate(_)) => {
                "; its certificate is not trusted: name the authority that has signed it in `tls.ca_file`"
            }
            // It answers in its own way, or hangs up.
            Some(rustls::Error::InvalidMessage(_)) | None => is_plain,
            Some(_) => "",
        };
        unreachable(place, hint, error)
    })
}
