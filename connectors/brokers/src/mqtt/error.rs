//! Interpretation of broker reason codes. Source: MQTT 5.0, section 2.4; MQTT 3.1.1, section
//! 3.2.2.3.

use hermod_sdk::{ConnectorError, ErrorKind};

use super::packet::{MqttReason, MqttVersion};

/// Session taken over: another client connected with the same client ID.
pub(crate) const TAKEN_OVER: u8 = 0x8e;
pub(crate) const NOT_AUTHORIZED: u8 = 0x87;

/// Describes a reason code, including the broker's reason string.
pub(crate) fn describe_reason(reason: &MqttReason) -> String {
    let meaning = match reason.code {
        0x10 => "no matching subscribers",
        0x80 => "unspecified error",
        0x81 => "malformed packet",
        0x82 => "protocol error",
        0x83 => "implementation-specific error",
        0x84 => "unsupported protocol version",
        0x85 => "invalid client ID",
        0x86 => "bad username or password",
        NOT_AUTHORIZED => "not authorized",
        0x88 => "server unavailable",
        0x89 => "server busy",
        0x8a => "client banned",
        0x8b => "server shutting down",
        0x8d => "keep-alive timeout",
        TAKEN_OVER => "session taken over by another client with the same ID",
        0x8f => "invalid topic filter",
        0x90 => "invalid topic name",
        0x91 => "packet identifier in use",
        0x92 => "packet identifier not found",
        0x93 => "receive maximum exceeded",
        0x95 => "packet too large",
        0x96 => "message rate too high",
        0x97 => "quota exceeded",
        0x99 => "invalid payload format",
        0x9a => "retained messages not supported",
        0x9b => "QoS not supported",
        0x9c | 0x9d => "use another server",
        0x9e => "shared subscriptions not supported",
        0x9f => "connection rate exceeded",
        0xa2 => "wildcard subscriptions not supported",
        _ => "",
    };
    let prefix = match (meaning, &reason.text) {
        ("", None) => String::new(),
        ("", Some(detail)) => format!("{detail} "),
        (meaning, None) => format!("{meaning} "),
        (meaning, Some(detail)) => format!("{meaning}: {detail} "),
    };
    format!("{prefix}(reason 0x{:02x})", reason.code)
}

/// Returns the error for a CONNACK that rejects the connection.
pub(crate) fn connack_error(
    endpoint: &str,
    version: MqttVersion,
    client_id: &str,
    reason: &MqttReason,
) -> ConnectorError {
    // Version 3.1.1 has its own return codes, and brokers without version 5 support send them to
    // every client.
    let code = match reason.code {
        1 => 0x84,
        2 => 0x85,
        3 => 0x88,
        4 => 0x86,
        5 => NOT_AUTHORIZED,
        code => code,
    };
    let reason = MqttReason {
        code,
        text: reason.text.clone(),
    };
    match code {
        0x84 => {
            let (requested, alternative) = match version {
                MqttVersion::V3 => ("3.1.1", "v5"),
                MqttVersion::V5 => ("5", "v3.1.1"),
            };
            let message = format!("`{endpoint}` does not support MQTT version {requested}");
            let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
            error.with_remedy(format!("set `version` to `{alternative}`"))
        }
        0x85 => {
            let message = format!("`{endpoint}` rejected the client ID `{client_id}`");
            let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
            error.with_remedy("set `client_id` to an ID that the broker accepts")
        }
        0x86 | NOT_AUTHORIZED => {
            let message = format!(
                "authentication with `{endpoint}` failed: the username or password is wrong or missing"
            );
            ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).denied()
        }
        _ => {
            let message = format!(
                "`{endpoint}` rejected the connection: {}",
                describe_reason(&reason)
            );
            ConnectorError::new(kind(code), message).denied_if(is_denial(code))
        }
    }
}

/// Returns the error for a DISCONNECT from the broker.
pub(crate) fn disconnect_error(
    endpoint: &str,
    client_id: &str,
    reason: &MqttReason,
) -> ConnectorError {
    if reason.code == TAKEN_OVER {
        let message = format!(
            "client ID `{client_id}` is in use: another client connected to `{endpoint}` with it"
        );
        let error = ConnectorError::new(ErrorKind::Fenced, message);
        return error.with_remedy("stop the other client, or set `client_id` to a unique ID");
    }
    let message = format!(
        "`{endpoint}` closed the connection: {}",
        describe_reason(reason)
    );
    ConnectorError::new(kind(reason.code), message).denied_if(is_denial(reason.code))
}

/// Returns whether a reason code means bad credentials, not authorized, or banned.
pub(super) fn is_denial(code: u8) -> bool {
    matches!(code, 0x86 | NOT_AUTHORIZED | 0x8a)
}

/// Returns the error kind for a reason code that ends a connection.
fn kind(code: u8) -> ErrorKind {
    match code {
        0x81 | 0x82 => ErrorKind::Internal,
        0x83..=0x87 | 0x8a | 0x8c => ErrorKind::ACTION_REQUIRED,
        0x96 | 0x97 | 0x9f => ErrorKind::Throttled,
        _ => ErrorKind::Unavailable,
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::ErrorPolicy;

    use super::*;

    #[test]
    fn session_takeover_stops_and_names_client_id() {
        let policy = |code| {
            let error = disconnect_error("host:1883", "sensors", &MqttReason { code, text: None });
            assert!(code != TAKEN_OVER || error.to_string().contains("`sensors` is in use"));
            error.kind().policy()
        };
        assert_eq!(policy(TAKEN_OVER), ErrorPolicy::Stop);
        for code in [0, 0x87, 0x8b, 0x96, 0xfe] {
            assert_eq!(policy(code), ErrorPolicy::Pause, "{code:x}");
        }
    }
}
