//! Converts between messages and AMQP properties.
//!
//! AMQP headers are an unordered table with unique names. Repeated headers are therefore sent as an
//! array, which is expanded into separate headers on receipt.

use bytes::Bytes;
use hermod_sdk::{Message, MessageMetadata, Text};
use lapin::{
    BasicProperties,
    types::{AMQPValue, FieldArray, FieldTable, LongString, ShortString},
};

use super::{client::sanitizer::DeliveryDefect, consumer::AmqpDelivery, target::short_string};

/// Delivery mode that makes the broker write the message to disk.
const PERSISTENT: u8 = 2;

/// Header that carries a message's offset in its stream.
const OFFSET: &str = "x-stream-offset";

/// Dead-letter metadata key for the original values of unreadable properties, one per line.
const ORIGINAL_VALUES: &str = "amqp_original_values";

/// Headers added by the broker. They describe the delivery rather than the message.
const BROKER_HEADERS: [&str; 3] = [OFFSET, "x-delivery-count", "x-acquired-count"];

type AmqpPropertyGetter = fn(&BasicProperties) -> &Option<ShortString>;

/// Properties that are copied into message metadata, with their metadata keys.
const METADATA_GETTERS: [(&str, AmqpPropertyGetter); 5] = [
    (MessageMetadata::CONTENT_TYPE, BasicProperties::content_type),
    ("correlation_id", BasicProperties::correlation_id),
    ("reply_to", BasicProperties::reply_to),
    ("type", BasicProperties::kind),
    ("app_id", BasicProperties::app_id),
];

type AmqpPropertySetter = fn(BasicProperties, ShortString) -> BasicProperties;

/// Setters for the same properties, used when publishing.
const METADATA_SETTERS: [(&str, AmqpPropertySetter); 5] = [
    (
        MessageMetadata::CONTENT_TYPE,
        BasicProperties::with_content_type,
    ),
    ("correlation_id", BasicProperties::with_correlation_id),
    ("reply_to", BasicProperties::with_reply_to),
    ("type", BasicProperties::with_type),
    ("app_id", BasicProperties::with_app_id),
];

/// Builds the AMQP properties for a message, or returns the reason it cannot be sent.
pub(crate) fn from_message(message: &Message) -> Result<BasicProperties, String> {
    let id = short_string(&message.id).map_err(|reason| format!("the message ID {reason}"))?;
    let mut properties = BasicProperties::default()
        .with_delivery_mode(PERSISTENT)
        .with_message_id(id);
    // Metadata from another source may use the same key for a value that is too long for AMQP.
    let text = |name: &str| short_string(message.metadata.get(name)?).ok();
    for (name, set) in METADATA_SETTERS {
        if let Some(value) = text(name) {
            properties = set(properties, value);
        }
    }
    let seconds = message
        .event_time_ms
        .and_then(|time| u64::try_from(time / 1000).ok());
    if let Some(seconds) = seconds {
        properties = properties.with_timestamp(seconds);
    }
    if message.headers().is_empty() {
        return Ok(properties);
    }
    Ok(properties.with_headers(headers(message.headers())?))
}

fn headers(message_headers: &[(Text, Bytes)]) -> Result<FieldTable, String> {
    let mut table = FieldTable::default();
    for (index, (name, value)) in message_headers.iter().enumerate() {
        if BROKER_HEADERS.contains(&&**name)
            || message_headers[..index]
                .iter()
                .any(|(earlier, _)| earlier == name)
        {
            continue;
        }
        let name = short_string(name).map_err(|reason| format!("a header name {reason}"))?;
        let long_string = |value: &Bytes| AMQPValue::LongString(LongString::from(value.to_vec()));
        let same_name = message_headers[index + 1..]
            .iter()
            .filter(|(other_name, _)| *other_name == *name.as_str());
        let mut repeated: Vec<_> = same_name.map(|(_, value)| long_string(value)).collect();
        let value = if repeated.is_empty() {
            long_string(value)
        } else {
            repeated.insert(0, long_string(value));
            AMQPValue::FieldArray(FieldArray::from(repeated))
        };
        table.insert(name, value);
    }
    Ok(table)
}

/// Returns the stream offset of a message, if it came from a stream.
pub(crate) fn offset(properties: &BasicProperties) -> Option<u64> {
    let headers = properties.headers().as_ref()?;
    match headers.inner().get(OFFSET)? {
        AMQPValue::LongLongInt(offset) => u64::try_from(*offset).ok(),
        _ => None,
    }
}

/// Returns the message ID set by the publisher.
pub(crate) fn id(properties: &BasicProperties) -> Option<&str> {
    let id = properties.message_id().as_ref()?.as_str();
    Some(id).filter(|id| !id.is_empty())
}

/// Converts a delivery from `queue` into a message.
pub(crate) fn message(delivery: AmqpDelivery, id: Text, queue: &str) -> Message {
    let properties = delivery.properties;
    let mut message = Message::new(id, delivery.data).with_table(queue.to_owned());
    let metadata = &mut message.metadata;
    for (name, text) in [
        ("exchange", delivery.exchange.as_str()),
        ("routing_key", delivery.routing_key.as_str()),
    ] {
        if !text.is_empty() {
            metadata.set(name, text.to_owned());
        }
    }
    for (name, property) in METADATA_GETTERS {
        if let Some(text) = property(&properties) {
            metadata.set(name, text.as_str().to_owned());
        }
    }
    let seconds = properties
        .timestamp()
        .and_then(|time| i64::try_from(time).ok());
    message.event_time_ms = seconds.and_then(|seconds| seconds.checked_mul(1000));
    let headers = properties.headers().as_ref().map(FieldTable::inner);
    for (name, value) in headers.into_iter().flatten() {
        if BROKER_HEADERS.contains(&name.as_str()) {
            continue;
        }
        let values = match value {
            AMQPValue::FieldArray(values) => values.as_slice(),
            value => std::slice::from_ref(value),
        };
        for value in values {
            message = message.with_header(name.as_str().to_owned(), bytes(value));
        }
    }
    with_defects(message, &delivery.defects)
}

/// I13: a delivery with unreadable fields becomes a dead letter.
fn with_defects(mut message: Message, defects: &[DeliveryDefect]) -> Message {
    let Some(first) = defects.first() else {
        return message;
    };
    let problem = match first.original {
        Some(_) => format!("its {} is not valid UTF-8", first.field),
        None => "its headers are nested too deeply".to_owned(),
    };
    let originals = defects
        .iter()
        .filter_map(|defect| Some(format!("{}={}", defect.field, defect.original.as_ref()?)));
    message
        .metadata
        .set(ORIGINAL_VALUES, originals.collect::<Vec<_>>().join("\n"));
    let reason = format!(
        "cannot read message `{}` from `{}`: {problem}",
        message.id, message.table
    );
    message.with_unreadable(reason)
}

/// Returns string and byte values unchanged, and formats any other value as text.
fn bytes(value: &AMQPValue) -> Bytes {
    match value {
        AMQPValue::LongString(text) => text.as_bytes().to_vec().into(),
        AMQPValue::ShortString(text) => text.as_str().to_owned().into(),
        AMQPValue::ByteArray(bytes) => bytes.as_slice().to_vec().into(),
        value => value_text(value).into(),
    }
}

fn value_text(value: &AMQPValue) -> String {
    match value {
        AMQPValue::Boolean(value) => value.to_string(),
        AMQPValue::ShortShortInt(value) => value.to_string(),
        AMQPValue::ShortShortUInt(value) => value.to_string(),
        AMQPValue::ShortInt(value) => value.to_string(),
        AMQPValue::ShortUInt(value) => value.to_string(),
        AMQPValue::LongInt(value) => value.to_string(),
        AMQPValue::LongUInt(value) => value.to_string(),
        AMQPValue::LongLongInt(value) => value.to_string(),
        AMQPValue::Float(value) => value.to_string(),
        AMQPValue::Double(value) => value.to_string(),
        AMQPValue::Timestamp(value) => value.to_string(),
        AMQPValue::DecimalValue(value) => decimal(value.value as i32, value.scale),
        // Nested tables, such as those in the broker's `x-death` header.
        value => json(value).to_string(),
    }
}

fn decimal(mantissa: i32, scale: u8) -> String {
    let digits = format!("{:0>1$}", mantissa.unsigned_abs(), usize::from(scale) + 1);
    let (integer, fraction) = digits.split_at(digits.len() - usize::from(scale));
    let sign = if mantissa < 0 { "-" } else { "" };
    let point = if fraction.is_empty() { "" } else { "." };
    format!("{sign}{integer}{point}{fraction}")
}

fn json(value: &AMQPValue) -> serde_json::Value {
    match value {
        AMQPValue::Void => serde_json::Value::Null,
        AMQPValue::Boolean(value) => (*value).into(),
        AMQPValue::FieldArray(values) => values.as_slice().iter().map(json).collect(),
        AMQPValue::FieldTable(table) => {
            let fields = table.inner().iter();
            fields
                .map(|(name, value)| (name.as_str().to_owned(), json(value)))
                .collect()
        }
        AMQPValue::LongString(_) | AMQPValue::ShortString(_) | AMQPValue::ByteArray(_) => {
            String::from_utf8_lossy(&bytes(value)).into_owned().into()
        }
        value => {
            let text = value_text(value);
            serde_json::from_str(&text).unwrap_or_else(|_| text.into())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round_trip(message: &Message) -> Message {
        let delivery = AmqpDelivery {
            properties: from_message(message).unwrap(),
            data: b"{}".to_vec(),
            ..AmqpDelivery::default()
        };
        super::message(delivery, message.id.clone(), "q")
    }

    #[test]
    fn binary_and_repeated_headers_round_trip() {
        let mut message = Message::new("1", "{}")
            .with_header("a", vec![0xff, 0])
            .with_header("b", "1")
            .with_header("b", "2");
        message
            .metadata
            .set(MessageMetadata::CONTENT_TYPE, "text/plain");
        message.metadata.set("correlation_id", "c");
        message.event_time_ms = Some(1_767_225_600_123);
        let received = round_trip(&message);
        assert_eq!(received.headers(), message.headers());
        assert_eq!(received.metadata.get("content_type").unwrap(), "text/plain");
        assert_eq!(received.metadata.get("correlation_id").unwrap(), "c");
        assert_eq!(
            received.event_time_ms,
            Some(1_767_225_600_000),
            "whole seconds"
        );
    }

    #[test]
    fn rejects_id_longer_than_amqp_limit() {
        let reason = from_message(&Message::new("x".repeat(256), "{}")).unwrap_err();
        assert!(reason.contains("longer than the 255 bytes"), "{reason}");
    }

    #[test]
    fn typed_values_become_text() {
        for (value, expected) in [
            (AMQPValue::Boolean(true), "true"),
            (AMQPValue::LongLongInt(-7), "-7"),
            (AMQPValue::Void, "null"),
        ] {
            assert_eq!(bytes(&value), expected);
        }
        assert_eq!(decimal(-5, 2), "-0.05");
        assert_eq!(decimal(1234, 0), "1234");
        let mut table = FieldTable::default();
        table.insert("count".into(), AMQPValue::LongLongInt(2));
        assert_eq!(bytes(&AMQPValue::FieldTable(table)), r#"{"count":2}"#);
    }
}
