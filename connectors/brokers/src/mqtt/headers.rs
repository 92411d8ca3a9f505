//! Conversion between MQTT properties and message headers.
//!
//! User properties map directly to headers: names may repeat, and order is preserved. Properties
//! defined by the protocol use dedicated header names.

use bytes::Bytes;
use hermod_sdk::{Message, MessageMetadata, Text};

use super::packet::{
    PublishPacket,
    properties::{
        CONTENT_TYPE, CORRELATION_DATA, MESSAGE_EXPIRY, MqttProperties, MqttPropertyValue,
        RESPONSE_TOPIC, USER_PROPERTY,
    },
};

/// The header for the payload's content type.
const CONTENT_TYPE_HEADER: &str = "Content-Type";
const RESPONSE_TOPIC_HEADER: &str = "MQTT-Response-Topic";
const CORRELATION_HEADER: &str = "MQTT-Correlation-Data";
const EXPIRY_HEADER: &str = "MQTT-Message-Expiry";

/// Metadata key that marks a retained message, which is a topic's last value rather than an event.
const RETAINED: &str = "mqtt_retained";

/// Returns the properties to publish a message with, or the reason it cannot be published.
pub(crate) fn to_properties(message: &Message) -> Result<MqttProperties, String> {
    let mut properties = Vec::new();
    let media_type = message.metadata.get(MessageMetadata::CONTENT_TYPE);
    let mut media_type = media_type.map(ToString::to_string);
    for (name, value) in message.headers() {
        if name.eq_ignore_ascii_case(CORRELATION_HEADER) {
            properties.push((CORRELATION_DATA, MqttPropertyValue::Bytes(value.clone())));
            continue;
        }
        let text = std::str::from_utf8(value).ok();
        let text = text.filter(|text| !text.contains('\0') && !name.contains('\0'));
        let text = text.ok_or_else(|| {
            format!("the header `{name}` is not a valid UTF-8 string without NUL characters, which MQTT requires")
        })?;
        let text = text.to_owned();
        if name.eq_ignore_ascii_case(CONTENT_TYPE_HEADER) {
            media_type = Some(text);
        } else if name.eq_ignore_ascii_case(RESPONSE_TOPIC_HEADER) {
            properties.push((RESPONSE_TOPIC, MqttPropertyValue::Text(text)));
        } else if name.eq_ignore_ascii_case(EXPIRY_HEADER) {
            let seconds = text.parse();
            let seconds = seconds.map_err(|_| {
                format!("the header `{name}` must be a number of seconds, but is `{text}`")
            })?;
            properties.push((MESSAGE_EXPIRY, MqttPropertyValue::Number(seconds)));
        } else {
            properties.push((
                USER_PROPERTY,
                MqttPropertyValue::Pair(name.to_string(), text),
            ));
        }
    }
    if let Some(media_type) = media_type {
        properties.push((CONTENT_TYPE, MqttPropertyValue::Text(media_type)));
    }
    Ok(MqttProperties(properties))
}

/// Converts a PUBLISH to a message. The topic becomes both table and key, because MQTT orders
/// messages per topic and users expect that order.
pub(crate) fn to_message(id: String, publish: PublishPacket) -> Message {
    let topic = Text::from(publish.topic);
    let key = topic.as_bytes().clone();
    let mut message = Message::new(id, publish.payload)
        .with_table(topic)
        .with_key(key);
    if let Some(defect) = publish.malformed {
        let reason = format!(
            "cannot read an MQTT message on `{}`: {defect}",
            message.table.escape_debug()
        );
        message = message.with_unreadable(reason);
    }
    if publish.retain {
        message.metadata.set(RETAINED, "true");
    }
    for (property, value) in publish.properties.0 {
        let (name, value) = match (property, value) {
            (USER_PROPERTY, MqttPropertyValue::Pair(name, value)) => (name, Bytes::from(value)),
            (CONTENT_TYPE, MqttPropertyValue::Text(text)) => {
                message
                    .metadata
                    .set(MessageMetadata::CONTENT_TYPE, text.clone());
                (CONTENT_TYPE_HEADER.to_owned(), Bytes::from(text))
            }
            (RESPONSE_TOPIC, MqttPropertyValue::Text(text)) => {
                (RESPONSE_TOPIC_HEADER.to_owned(), Bytes::from(text))
            }
            (CORRELATION_DATA, MqttPropertyValue::Bytes(bytes)) => {
                (CORRELATION_HEADER.to_owned(), bytes)
            }
            (MESSAGE_EXPIRY, MqttPropertyValue::Number(seconds)) => {
                (EXPIRY_HEADER.to_owned(), Bytes::from(seconds.to_string()))
            }
            _ => continue,
        };
        message = message.with_header(name, value);
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_round_trip_through_headers() {
        let pair = |value: &str| {
            (
                USER_PROPERTY,
                MqttPropertyValue::Pair("trace".into(), value.into()),
            )
        };
        let properties = MqttProperties(vec![
            (MESSAGE_EXPIRY, MqttPropertyValue::Number(60)),
            pair("1"),
            (
                CORRELATION_DATA,
                MqttPropertyValue::Bytes(Bytes::from_static(b"\xff")),
            ),
            pair("2"),
            (RESPONSE_TOPIC, MqttPropertyValue::Text("answers".into())),
            (CONTENT_TYPE, MqttPropertyValue::Text("text/csv".into())),
        ]);
        let publish = PublishPacket {
            is_duplicate: false,
            qos: 1,
            retain: true,
            topic: "a/b".into(),
            id: 1,
            properties: properties.clone(),
            payload: Bytes::from_static(b"x"),
            malformed: None,
        };
        let message = to_message("1".into(), publish);
        assert_eq!(
            (&*message.table, message.key.as_deref()),
            ("a/b", Some(&b"a/b"[..]))
        );
        let metadata = |name| message.metadata.get(name).map(ToString::to_string);
        assert_eq!(metadata(RETAINED).as_deref(), Some("true"));
        assert_eq!(
            metadata(MessageMetadata::CONTENT_TYPE).as_deref(),
            Some("text/csv")
        );
        assert_eq!(to_properties(&message), Ok(properties));
    }

    #[test]
    fn rejects_invalid_header_and_names_it() {
        for (name, value) in [("x", &b"\xff"[..]), ("x", b"a\0"), (EXPIRY_HEADER, b"soon")] {
            let message = Message::new("1", "").with_header(name, value.to_vec());
            assert!(
                to_properties(&message)
                    .unwrap_err()
                    .contains(&format!("`{name}`"))
            );
        }
    }
}
