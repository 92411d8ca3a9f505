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

/// What is behind an error reply.
#[derive(Clone, Copy)]
enum Cause {
    /// A condition that passes without a change to the connector.
    Outage,
    /// The configuration does not match the broker's.
    Setup,
    Permission,
    /// A single message is at fault; the engine isolates it.
    Message,
}

/// The meaning of the replies with a given code whose text contains `fragment`.
struct Diagnosis {
    code: u16,
    fragment: &'static str,
    cause: Cause,
    /// Empty if the reply says all there is to say.
    remedy: &'static str,
}

const fn diagnosis(
    code: u16,
    fragment: &'static str,
    cause: Cause,
    remedy: &'static str,
) -> Diagnosis {
    Diagnosis {
        code,
        fragment,
        cause,
        remedy,
    }
}

const QUEUE_DOWN: &str = "the queue exists, but the node that hosts it is down or restarting";

/// RabbitMQ uses each code for several unrelated causes. The first match applies.
#[rustfmt::skip]
const DIAGNOSES: &[Diagnosis] = &[
    diagnosis(code::ACCESS_REFUSED, "in exclusive use", Cause::Outage,
        "stop the other consumer, or set `shared`, which does not preserve order"),
    diagnosis(code::ACCESS_REFUSED, "reserved prefix", Cause::Setup,
        "use a name that does not start with `amq.`"),
    diagnosis(code::ACCESS_REFUSED, "internal exchange", Cause::Setup,
        "publish to an exchange that is not internal"),
    diagnosis(code::ACCESS_REFUSED, "default exchange", Cause::Setup,
        "use a named exchange"),
    diagnosis(code::ACCESS_REFUSED, "access to topic", Cause::Permission,
        "allow the routing key with `rabbitmqctl set_topic_permissions`"),
    diagnosis(code::ACCESS_REFUSED, "", Cause::Permission,
        "grant the user the permission with `rabbitmqctl set_permissions`"),
    diagnosis(code::NOT_FOUND, "down or inaccessible", Cause::Outage, QUEUE_DOWN),
    diagnosis(code::NOT_FOUND, "stopped by supervisor", Cause::Outage, QUEUE_DOWN),
    diagnosis(code::NOT_FOUND, "has crashed", Cause::Outage, QUEUE_DOWN),
    diagnosis(code::NOT_FOUND, "due to timeout", Cause::Outage, QUEUE_DOWN),
    diagnosis(code::NOT_FOUND, "", Cause::Setup,
        "create the missing queue or exchange, or use a different name"),
    diagnosis(code::RESOURCE_LOCKED, "", Cause::Setup,
        "the queue is exclusive to another connection. Use a different queue"),
    // The server waits 30 minutes for an acknowledgment, then redelivers the messages.
    diagnosis(code::PRECONDITION_FAILED, "timed out", Cause::Outage, ""),
    diagnosis(code::PRECONDITION_FAILED, "unknown delivery tag", Cause::Outage, ""),
    diagnosis(code::PRECONDITION_FAILED, "message size", Cause::Message, ""),
    diagnosis(code::PRECONDITION_FAILED, "invalid message", Cause::Message, ""),
    diagnosis(code::PRECONDITION_FAILED, "arg 'x-priority'", Cause::Setup,
        "this is a stream. Use the connector type `rabbitmq`"),
    diagnosis(code::PRECONDITION_FAILED, "arg 'x-stream-offset'", Cause::Setup,
        "this is a queue, not a stream. Use the connector type `rabbitmq_queue`"),
    diagnosis(code::PRECONDITION_FAILED, "queue limit", Cause::Setup,
        "delete unused queues, or raise `max-queues` with `rabbitmqctl set_vhost_limits`"),
    diagnosis(code::PRECONDITION_FAILED, "inequivalent arg", Cause::Setup,
        "it already exists with different arguments; match them, or use a different name"),
    diagnosis(code::PRECONDITION_FAILED, "", Cause::Setup, ""),
    diagnosis(code::NOT_ALLOWED, "limit", Cause::Outage,
        "close unused connections, or raise the limit of the virtual host or the user"),
    diagnosis(code::NOT_ALLOWED, "refused", Cause::Permission,
        "give the user access to the virtual host with `rabbitmqctl set_permissions`"),
    diagnosis(code::NOT_ALLOWED, "not found", Cause::Setup,
        "use a virtual host that exists; in a URL, the default virtual host `/` is written `%2f`"),
    diagnosis(code::NOT_ALLOWED, "", Cause::Setup, ""),
];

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
    let message = format!("{operation} failed: {text}");
    let is_match = |diagnosis: &&Diagnosis| {
        diagnosis.code == reply.get_id() && text.contains(diagnosis.fragment)
    };
    let Some(diagnosis) = DIAGNOSES.iter().find(is_match) else {
        return ConnectorError::new(ErrorKind::Unavailable, message);
    };
    let error = match diagnosis.cause {
        Cause::Outage => ConnectorError::new(ErrorKind::Unavailable, message),
        Cause::Setup => ConnectorError::new(ErrorKind::ACTION_REQUIRED, message),
        Cause::Permission => ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).denied(),
        Cause::Message => ConnectorError::new(ErrorKind::Rejected, message),
    };
    match diagnosis.remedy {
        "" => error,
        remedy => error.with_remedy(remedy),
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
    let hint = match server.rsplit(':').next() {
        Some("15671" | "15672") => "; that is the management port, and AMQP uses 5672 or 5671",
        Some("5551" | "5552") => "; that is the stream protocol's port, and AMQP uses 5672 or 5671",
        _ => hint,
    };
    let message = format!("`{server}` closed the connection{hint}");
    ConnectorError::new(ErrorKind::Unavailable, message).with_source(error.clone())
}
