//! Properties of messages as headers, in both directions.
//!
//! User properties are headers as they are: names may repeat and keep their order. What the protocol itself knows of a message has
//! headers with names of its own.

use bytes::Bytes;
use hermod_sdk::{Message, Metadata, Text};

use super::packet::{
    Publish,
    properties::{
        CONTENT_TYPE, CORRELATION_DATA, MESSAGE_EXPIRY, Properties, RESPONSE_TOPIC, USER_PROPERTY,
        Value,
    },
};

/// How the media type of a payload is called in headers.
const MEDIA_TYPE: &str = "Content-Type";
const ANSWER_TO: &str = "MQTT-Response-Topic";
const CORRELATION: &str = "MQTT-Correlation-Data";
const EXPIRY: &str = "MQTT-Message-Expiry";

/// Metadata that marks what the server had kept: the last value of a topic, not an event.
const RETAINED: &str = "mqtt_retained";

/// Returns the properties that a message is sent with, or why it cannot be.
pub(super) fn of(message: &Message) -> Result<Properties, String> {
    let mut properties = Vec::new();
    let media_type = message.metadata.get(Metadata::CONTENT_TYPE);
    let mut media_type = media_type.map(ToString::to_string);
    for (name, value) in message.headers() {
        if name.eq_ignore_ascii_case(CORRELATION) {
            properties.push((CORRELATION_DATA, Value::Bytes(value.clone())));
            continue;
        }
        let text = std::str::from_utf8(value).ok();
        let text = text.filter(|text| !text.contains('\0') && !name.contains('\0'));
        let text = text.ok_or_else(|| {
            format!("the header `{name}` is no text, which is all that MQTT carries")
        })?;
        let text = text.to_owned();
        if name.eq_ignore_ascii_case(MEDIA_TYPE) {
            media_type = Some(text);
        } else if name.eq_ignore_ascii_case(ANSWER_TO) {
            properties.push((RESPONSE_TOPIC, Value::Text(text)));
        } else if name.eq_ignore_ascii_case(EXPIRY) {
            let seconds = text.parse();
            let seconds = seconds.map_err(|_| {
                format!("the header `{name}` is `{text}`, which is no number of seconds")
            })?;
            properties.push((MESSAGE_EXPIRY, Value::Number(seconds)));
        } else {
            properties.push((USER_PROPERTY, Value::Pair(name.to_string(), text)));
        }
    }
    if let Some(media_type) = media_type {
        properties.push((CONTENT_TYPE, Value::Text(media_type)));
    }
    Ok(Properties(properties))
}

/// Makes a message with its topic as table and key: MQTT keeps order, and people look for order, by topic.
pub(super) fn message(id: String, publish: Publish) -> Message {
    let topic = Text::from(publish.topic);
    let key = topic.as_bytes().clone();
    let mut message = Message::new(id, publish.payload)
        .with_table(topic)
        .with_key(key);
    if let Some(what) = publish.malformed {
        let reason = format!(
            "an MQTT message on `{}` cannot be read: {what}",
            message.table.escape_debug()
        );
        message = message.with_unreadable(reason);
    }
    if publish.retain {
        message.metadata.set(RETAINED, "true");
    }
    for (property, value) in publish.properties.0 {
        let (name, value) = match (property, value) {
            (USER_PROPERTY, Value::Pair(name, value)) => (name, Bytes::from(value)),
            (CONTENT_TYPE, Value::Text(text)) => {
                message.metadata.set(Metadata::CONTENT_TYPE, text.clone());
                (MEDIA_TYPE.to_owned(), Bytes::from(text))
            }
            (RESPONSE_TOPIC, Value::Text(text)) => (ANSWER_TO.to_owned(), Bytes::from(text)),
            (CORRELATION_DATA, Value::Bytes(bytes)) => (CORRELATION.to_owned(), bytes),
            (MESSAGE_EXPIRY, Value::Number(seconds)) => {
                (EXPIRY.to_owned(), Bytes::from(seconds.to_string()))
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
    fn properties_come_out_as_they_went_in() {
        let pair = |value: &str| (USER_PROPERTY, Value::Pair("trace".into(), value.into()));
        let properties = Properties(vec![
            (MESSAGE_EXPIRY, Value::Number(60)),
            pair("1"),
            (CORRELATION_DATA, Value::Bytes(Bytes::from_static(b"\xff"))),
            pair("2"),
            (RESPONSE_TOPIC, Value::Text("answers".into())),
            (CONTENT_TYPE, Value::Text("text/csv".into())),
        ]);
        let publish = Publish {
            is_again: false,
            qos: 1,
            retain: true,
            topic: "a/b".into(),
            id: 1,
            properties: properties.clone(),
            payload: Bytes::from_static(b"x"),
            malformed: None,
        };
        let message = message("1".into(), publish);
        assert_eq!(
            (&*message.table, message.key.as_deref()),
            ("a/b", Some(&b"a/b"[..]))
        );
        let known = |name| message.metadata.get(name).map(ToString::to_string);
        assert_eq!(known(RETAINED).as_deref(), Some("true"));
        assert_eq!(known(Metadata::CONTENT_TYPE).as_deref(), Some("text/csv"));
        assert_eq!(of(&message), Ok(properties));
    }

    #[test]
    fn a_header_that_is_no_text_is_refused_with_its_name() {
        for (name, value) in [("x", &b"\xff"[..]), ("x", b"a\0"), (EXPIRY, b"soon")] {
            let message = Message::new("1", "").with_header(name, value.to_vec());
            assert!(of(&message).unwrap_err().contains(&format!("`{name}`")));
        }
    }
}
