//! Maps NATS errors to connector errors with suggested fixes.

use async_nats::{
    ConnectError, ConnectErrorKind,
    jetstream::{
        self, ErrorCode,
        context::{GetStreamError, GetStreamErrorKind, RequestError, RequestErrorKind},
        stream::{ConsumerError, ConsumerErrorKind},
    },
};
use hermod_sdk::{ConnectorError, ErrorCause, ErrorKind};

/// Protocol errors that a new connection resolves. Source: the NATS client protocol, `-ERR`.
const TRANSIENT_SERVER_ERRORS: &[&str] = &[
    "stale connection",
    "slow consumer",
    "connections exceeded",
    "authentication expired",
    "authentication timeout",
];

/// Converts a connection error.
pub(crate) fn connect_error(servers: &str, error: &ConnectError) -> ConnectorError {
    if let Some(reason) = certificate_error(error) {
        let message = format!("the certificate of `{servers}` is not trusted: {reason}");
        let error = ConnectorError::new(ErrorKind::Unavailable, message);
        return error.with_remedy("set `tls.ca_file` to the CA certificate that signed it");
    }
    if root_cause(error).contains("maximum") && root_cause(error).contains("connections") {
        let message = format!("`{servers}` refused the connection: {}", root_cause(error));
        let error = ConnectorError::new(ErrorKind::Unavailable, message);
        return error.with_remedy("close unused connections, or raise `max_connections`");
    }
    let (kind, message) = match error.kind() {
        ConnectErrorKind::AuthorizationViolation | ConnectErrorKind::Authentication => (
            ErrorKind::ACTION_REQUIRED,
            format!(
                "authentication with `{servers}` failed: the user, password, token or key is wrong or missing"
            ),
        ),
        ConnectErrorKind::Tls => (
            ErrorKind::Unavailable,
            format!(
                "TLS connection to `{servers}` failed: {}",
                root_cause(error)
            ),
        ),
        ConnectErrorKind::TimedOut => (
            ErrorKind::Unavailable,
            format!("connection to `{servers}` timed out"),
        ),
        ConnectErrorKind::ServerParse
        | ConnectErrorKind::Dns
        | ConnectErrorKind::Io
        | ConnectErrorKind::MaxReconnects
        | ConnectErrorKind::Configuration => (
            ErrorKind::Unavailable,
            format!("cannot connect to `{servers}`: {}", root_cause(error)),
        ),
    };
    ConnectorError::new(kind, message).denied()
}

/// Returns why the server's certificate was rejected, if that caused the error.
fn certificate_error(error: &ConnectError) -> Option<String> {
    let mut cause = std::error::Error::source(error);
    while let Some(error) = cause {
        // `io::Error` does not expose the error it wraps through `source`.
        let inner = error.downcast_ref::<std::io::Error>();
        let inner = inner.and_then(std::io::Error::get_ref);
        let inner = inner.and_then(|inner| inner.downcast_ref::<rustls::Error>());
        if let Some(rustls::Error::InvalidCertificate(reason)) = inner {
            return Some(reason.to_string());
        }
        cause = error.source();
    }
    None
}

/// Returns the message of the root cause.
fn root_cause(error: &dyn std::error::Error) -> String {
    let mut innermost = error;
    while let Some(cause) = innermost.source() {
        innermost = cause;
    }
    innermost.to_string()
}

/// Converts an error reported by the server, keeping its message.
pub(crate) fn server_error(text: &str) -> ConnectorError {
    let lowercase = text.to_ascii_lowercase();
    if TRANSIENT_SERVER_ERRORS
        .iter()
        .any(|cause| lowercase.contains(cause))
    {
        let message = format!("the server closed the connection: {text}");
        return ConnectorError::new(ErrorKind::Unavailable, message);
    }
    let is_denied = lowercase.contains("permission") || lowercase.contains("auth");
    let error = ConnectorError::new(
        ErrorKind::ACTION_REQUIRED,
        format!("the server rejected the operation: {text}"),
    )
    .denied_if(is_denied);
    if text.contains("$JS.") {
        return error.with_remedy("allow the user to publish to `$JS.API.>` and `$JS.ACK.>`");
    }
    if text.contains("_INBOX") {
        return error
            .with_remedy("allow the user to subscribe to `_INBOX.>`, or set `inbox_prefix`");
    }
    error
}

/// Converts an error from a stream lookup.
pub(crate) fn stream_error(name: &str, error: &GetStreamError) -> ConnectorError {
    match error.kind() {
        GetStreamErrorKind::JetStream(error) => api_error(&format!("stream `{name}`"), &error),
        GetStreamErrorKind::Request => request_error(error),
        GetStreamErrorKind::EmptyName | GetStreamErrorKind::InvalidStreamName => {
            ConnectorError::new(
                ErrorKind::ACTION_REQUIRED,
                format!("`{name}` is not a valid stream name"),
            )
        }
    }
}

/// Converts an error from a consumer operation.
pub(crate) fn consumer_error(name: &str, error: &ConsumerError) -> ConnectorError {
    match error.kind() {
        ConsumerErrorKind::JetStream(error) => api_error(&format!("consumer `{name}`"), &error),
        ConsumerErrorKind::TimedOut | ConsumerErrorKind::Request | ConsumerErrorKind::Other => {
            request_error(error)
        }
        ConsumerErrorKind::InvalidName | ConsumerErrorKind::InvalidConsumerType => {
            let message = format!("`{name}` is not a valid name for a pull consumer");
            ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        }
    }
}

/// Converts a JetStream API error. Source: `server/errors.json` in nats-server.
pub(crate) fn api_error(resource: &str, error: &jetstream::Error) -> ConnectorError {
    match error.error_code() {
        ErrorCode::JETSTREAM_NOT_ENABLED | ErrorCode::JETSTREAM_NOT_ENABLED_FOR_ACCOUNT => {
            jetstream_disabled()
        }
        ErrorCode::INSUFFICIENT_RESOURCES
        | ErrorCode::STORAGE_RESOURCES_EXCEEDED
        | ErrorCode::MEMORY_RESOURCES_EXCEEDED
        | ErrorCode::ACCOUNT_RESOURCES_EXCEEDED => {
            ConnectorError::new(ErrorKind::Unavailable, format!("{resource}: {error}"))
                .with_remedy("free JetStream storage, or raise the limits of the server or account")
        }
        ErrorCode::CLUSTER_NOT_AVAILABLE => {
            ConnectorError::new(ErrorKind::Unavailable, format!("{resource}: {error}")).with_remedy(
                "JetStream has no leader. Check that a majority of its servers is running",
            )
        }
        ErrorCode::STREAM_NOT_FOUND => {
            let message = format!("{resource} does not exist");
            let error = ConnectorError::new(ErrorKind::Unavailable, message)
                .with_cause(ErrorCause::MissingObject);
            error.with_remedy("create it with `nats stream add`, or check the account and `domain`")
        }
        _ => ConnectorError::new(ErrorKind::Unavailable, format!("{resource}: {error}")),
    }
}

fn jetstream_disabled() -> ConnectorError {
    let message = "JetStream is not enabled on the server or for this account";
    ConnectorError::new(ErrorKind::Unavailable, message)
        .with_remedy("add `jetstream {}` to the server's configuration")
}

/// No server subscribes to the JetStream API subject, which has several causes.
fn no_responders() -> ConnectorError {
    let message = "no server answers JetStream requests";
    ConnectorError::new(ErrorKind::Unavailable, message).with_remedy(
        "add `jetstream {}` to the server's configuration and enable it for the account. If it is \
         enabled, check `domain` and that a majority of the servers is running",
    )
}

/// Converts an unanswered request. JetStream does not respond if it is overloaded or the user lacks
/// permission.
pub(crate) fn request_error(error: &(dyn std::error::Error + 'static)) -> ConnectorError {
    let mut cause = Some(error);
    while let Some(error) = cause {
        if let Some(error) = error.downcast_ref::<async_nats::RequestError>()
            && error.kind() == async_nats::RequestErrorKind::NoResponders
        {
            return no_responders();
        }
        if let Some(error) = error.downcast_ref::<RequestError>()
            && error.kind() == RequestErrorKind::NoResponders
        {
            return no_responders();
        }
        cause = error.source();
    }
    let message = format!("JetStream did not respond: {}", root_cause(error));
    ConnectorError::new(ErrorKind::Unavailable, message)
}
