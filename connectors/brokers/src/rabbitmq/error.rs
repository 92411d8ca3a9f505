//! Classifies RabbitMQ errors and attaches remedies.

use hermod_sdk::{ConnectorError, ErrorKind};
use lapin::{Error, ErrorKind as LapinErrorKind, protocol::AMQPError};

/// AMQP reply codes. Source: the AMQP 0.9.1 specification, section 1.2, and RabbitMQ's
/// `amqp0-9-1.extended.xml`.
pub(crate) mod code {
    pub(crate) const ACCESS_REFUSED: u16 = 403;
    pub(crate) const NOT_FOUND: u16 = 404;
    pub(crate) const RESOURCE_LOCKED: u16 = 405;
    pub(crate) const PRECONDITION_FAILED: u16 = 406;
    pub(crate) const NOT_ALLOWED: u16 = 530;
}

/// Returns the server's error reply, if the error is one.
pub(crate) fn server_error(error: &Error) -> Option<&AMQPError> {
    match error.kind() {
        LapinErrorKind::ProtocolError(reply) => Some(reply),
        _ => None,
    }
}

/// Converts a client error into a `ConnectorError` that names the failed operation.
pub(crate) fn connector_error(error: &Error, operation: &str) -> ConnectorError {
    let Some(reply) = server_error(error) else {
        let message = format!("{operation} failed: {error}");
        return ConnectorError::new(ErrorKind::Unavailable, message);
    };
    let text = reply.get_message().as_str();
    let new_error = ConnectorError::new;
    let message = format!("{operation} failed: {text}");
    match reply.get_id() {
        code::ACCESS_REFUSED if text.contains("in exclusive use") => {
            new_error(ErrorKind::Unavailable, message).with_remedy(
                "stop the other consumer, or set `shared`, which does not preserve order",
            )
        }
        code::ACCESS_REFUSED => new_error(ErrorKind::ACTION_REQUIRED, message)
            .denied()
            .with_remedy("grant the user the permission with `rabbitmqctl set_permissions`"),
        code::NOT_FOUND => new_error(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("create the missing queue or exchange, or use a different name"),
        code::RESOURCE_LOCKED => new_error(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("the queue is exclusive to another connection; use a different queue"),
        // The server waits 30 minutes for an acknowledgment, then redelivers the messages.
        code::PRECONDITION_FAILED if text.contains("timed out") => {
            new_error(ErrorKind::Unavailable, message)
        }
        // A single message is at fault; the engine isolates it.
        code::PRECONDITION_FAILED if text.contains("message size") => {
            new_error(ErrorKind::Rejected, message)
        }
        code::PRECONDITION_FAILED if text.contains("arg 'x-priority'") => {
            new_error(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy("this is a stream; use the connector type `rabbitmq`")
        }
        code::PRECONDITION_FAILED if text.contains("arg 'x-stream-offset'") => {
            new_error(ErrorKind::ACTION_REQUIRED, message).with_remedy(
                "this is a queue, not a stream; use the connector type `rabbitmq_queue`",
            )
        }
        code::PRECONDITION_FAILED => new_error(ErrorKind::ACTION_REQUIRED, message).with_remedy(
            "it already exists with different arguments; match them, or use a different name",
        ),
        code::NOT_ALLOWED => new_error(ErrorKind::ACTION_REQUIRED, message)
            .denied_if(text.contains("refused"))
            .with_remedy("use a virtual host that exists and that the user may access"),
        _ => new_error(ErrorKind::Unavailable, message),
    }
}

/// Converts an error that occurred while opening the connection.
pub(crate) fn login_error(error: &Error, server: &str, hint: &str) -> ConnectorError {
    if let Some(reply) = server_error(error) {
        return match reply.get_id() {
            // I10: the server's message names the authentication mechanism, but not the password.
            code::ACCESS_REFUSED => {
                let message = format!("`{server}` rejected the user name or password");
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                    .denied()
                    .with_source(error.clone())
                    .with_remedy(
                        "set `username` and `password` to valid credentials; `guest` can connect \
                     only from localhost",
                    )
            }
            _ => self::connector_error(error, &format!("logging in to `{server}`")),
        };
    }
    let message = format!("`{server}` closed the connection{hint}");
    ConnectorError::new(ErrorKind::Unavailable, message).with_source(error.clone())
}
