//! What reasons of a server mean. Source: MQTT 5.0, section 2.4; MQTT 3.1.1, section 3.2.2.3.

use hermod_sdk::{ConnectorError, ErrorKind};

use super::packet::{MqttVersion, Reason};

/// The server takes the client for one that connected later under the same name.
pub(super) const TAKEN_OVER: u8 = 0x8e;
pub(super) const NOT_AUTHORIZED: u8 = 0x87;

/// Returns what a reason says, with the server's own words.
pub(super) fn words(reason: &Reason) -> String {
    let meaning = match reason.code {
        0x10 => "nobody has subscribed",
        0x80 => "it gives no reason",
        0x81 => "it could not read a packet",
        0x82 => "a packet was against the protocol",
        0x83 => "it does not take this",
        0x84 => "it does not speak this version",
        0x85 => "the client's name is not allowed",
        0x86 => "user or password are wrong",
        NOT_AUTHORIZED => "not authorized",
        0x88 => "it is not available",
        0x89 => "it is busy",
        0x8a => "the client is banned",
        0x8b => "it shuts down",
        0x8d => "it has heard nothing for too long",
        TAKEN_OVER => "another client has connected under the same name",
        0x8f => "the topic's filter is not allowed",
        0x90 => "the topic's name is not allowed",
        0x91 => "the packet's number is in use",
        0x92 => "it does not know the packet identifier",
        0x93 => "too many messages were on their way",
        0x95 => "too large",
        0x96 => "messages come too fast",
        0x97 => "quota exceeded",
        0x99 => "the payload is not as it says",
        0x9a => "it keeps no retained messages",
        0x9b => "it does not speak this QoS",
        0x9c | 0x9d => "another server is to be used",
        0x9e => "it has no shared subscriptions",
        0x9f => "connections come too fast",
        0xa2 => "it has no wildcards",
        _ => "",
    };
    let told = match (meaning, &reason.words) {
        ("", None) => String::new(),
        ("", Some(words)) => format!("{words} "),
        (meaning, None) => format!("{meaning} "),
        (meaning, Some(words)) => format!("{meaning}: {words} "),
    };
    format!("{told}(reason 0x{:02x})", reason.code)
}

/// Says why the server does not let the client in.
pub(super) fn of_welcome(
    place: &str,
    version: MqttVersion,
    client: &str,
    reason: &Reason,
) -> ConnectorError {
    // Version 3.1.1 has reasons of its own, and servers that do not know version 5 give them to everybody.
    let code = match reason.code {
        1 => 0x84,
        2 => 0x85,
        3 => 0x88,
        4 => 0x86,
        5 => NOT_AUTHORIZED,
        code => code,
    };
    let reason = Reason {
        code,
        words: reason.words.clone(),
    };
    match code {
        0x84 => {
            let (spoken, other) = match version {
                MqttVersion::V3 => ("3.1.1", "v5"),
                MqttVersion::V5 => ("5", "v3.1.1"),
            };
            let message = format!("`{place}` does not speak version {spoken} of MQTT");
            let error = ConnectorError::new(ErrorKind::Auth, message);
            error.with_mend(format!("set `version` to `{other}`"))
        }
        0x85 => {
            let message = format!("`{place}` does not take the client's name `{client}`");
            let error = ConnectorError::new(ErrorKind::Auth, message);
            error.with_mend("set `client_id` to a name that the server allows")
        }
        0x86 | NOT_AUTHORIZED => {
            let message =
                format!("`{place}` does not let Hermod in: user or password are wrong or missing");
            ConnectorError::new(ErrorKind::Auth, message)
        }
        _ => {
            let message = format!("`{place}` refuses the connection: {}", words(&reason));
            ConnectorError::new(kind(code), message)
        }
    }
}

/// Says why the server has ended a connection.
pub(super) fn of_goodbye(place: &str, client: &str, reason: &Reason) -> ConnectorError {
    if reason.code == TAKEN_OVER {
        let message =
            format!("client id `{client}` is in use: `{place}` has let another client in under it");
        let error = ConnectorError::new(ErrorKind::Fenced, message);
        return error.with_mend("end the other program, or set `client_id` to a name of its own");
    }
    let message = format!("`{place}` has ended the connection: {}", words(reason));
    ConnectorError::new(kind(reason.code), message)
}

/// What is to be done about a reason that ends a connection.
fn kind(code: u8) -> ErrorKind {
    match code {
        0x81 | 0x82 => ErrorKind::Internal,
        0x83..=0x87 | 0x8a | 0x8c => ErrorKind::Auth,
        0x96 | 0x97 | 0x9f => ErrorKind::Throttled,
        _ => ErrorKind::Unavailable,
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Policy;

    use super::*;

    #[test]
    fn a_client_that_is_thrown_out_by_another_stops_and_names_it() {
        let policy = |code| {
            let error = of_goodbye("host:1883", "sensors", &Reason { code, words: None });
            assert!(code != TAKEN_OVER || error.to_string().contains("`sensors` is in use"));
            error.kind().policy()
        };
        assert_eq!(policy(TAKEN_OVER), Policy::Stop);
        for code in [0, 0x87, 0x8b, 0x96, 0xfe] {
            assert_eq!(policy(code), Policy::Pause, "{code:x}");
        }
    }
}
