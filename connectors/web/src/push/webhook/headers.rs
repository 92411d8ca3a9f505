//! Chooses the request headers that reach the workflow.

use hermod_sdk::{
    Message,
    internal::stored_header::{SEPARATOR, decode_text, entry_of, is_credential},
};
use http::{HeaderMap, header::CONTENT_TYPE};
use percent_encoding::percent_decode;

/// The metadata key of the event name.
pub(super) const EVENT: &str = "event";

/// Headers in which common senders name the event.
const EVENT_HEADERS: &[&str] = &[
    "x-github-event",
    "x-gitlab-event",
    "x-gitea-event",
    "x-event-key",
    "x-shopify-topic",
    "shopify-topic",
    "x-wc-webhook-topic",
    "linear-event",
    "sentry-hook-resource",
    "x-amz-sns-message-type",
    "x-event-type",
    "x-event-name",
];

/// Headers that identify a delivery or its origin, which the body often does not.
const DELIVERY_HEADERS: &[&str] = &[
    "x-github-delivery",
    "x-github-hook-id",
    "x-gitlab-event-uuid",
    "x-gitlab-instance",
    "x-shopify-shop-domain",
    "x-shopify-event-id",
    "x-shopify-webhook-id",
    "x-shopify-triggered-at",
    "x-shopify-api-version",
    "shopify-shop-domain",
    "shopify-webhook-id",
    "shopify-triggered-at",
    "shopify-api-version",
    "shopify-handle",
    "shopify-action",
    "x-wc-webhook-source",
    "aeg-event-type",
    "aeg-subscription-name",
];

/// Copies headers to a message. `included` holds lowercase names and prefixes that end in `*`.
/// `is_secret` recognizes a value that contains the source's secret.
pub(super) fn copy(
    headers: &HeaderMap,
    included: &[String],
    is_secret: impl Fn(&[u8]) -> bool,
    message: &mut Message,
) {
    let is_binary_event = headers.contains_key("ce-specversion") && !is_structured(headers);
    for header in headers.keys() {
        let name = header.as_str();
        let is_event = EVENT_HEADERS.contains(&name);
        let attribute = name.strip_prefix("ce-").filter(|_| is_binary_event);
        let is_included = included
            .iter()
            .any(|pattern| match pattern.strip_suffix('*') {
                Some(prefix) => name.starts_with(prefix),
                None => name == pattern,
            });
        let is_wanted =
            is_event || is_included || attribute.is_some() || DELIVERY_HEADERS.contains(&name);
        if !is_wanted || attribute.is_none() && is_credential(name) {
            continue;
        }
        let values: Vec<&[u8]> = headers
            .get_all(header)
            .iter()
            .map(http::HeaderValue::as_bytes)
            .collect();
        if values.iter().any(|value| is_secret(value)) {
            continue;
        }
        let value = values.join(SEPARATOR.as_bytes());
        if let Some(attribute) = attribute {
            set_attribute(message, attribute, &value);
            continue;
        }
        let value = decode_text(value);
        if is_event && message.metadata.get(EVENT).is_none() {
            message.metadata.set(EVENT, value.clone());
        }
        message.metadata.set(entry_of(name), value);
    }
}

/// Returns whether a request is a CloudEvent whose attributes are in the headers.
pub(super) fn is_binary_cloud_event(headers: &HeaderMap) -> bool {
    headers.contains_key("ce-id") && !is_structured(headers)
}

/// Returns whether the body holds whole CloudEvents, whatever the other headers say.
fn is_structured(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|value| {
        let content_type = value.as_bytes().to_ascii_lowercase();
        content_type.starts_with(b"application/cloudevents")
    })
}

/// Stores an attribute of a binary-mode CloudEvent as the `cloudevents` format does, and as the
/// header of the Kafka binding.
fn set_attribute(message: &mut Message, name: &str, value: &[u8]) {
    let value = decode_attribute(value);
    if name == "type" {
        message.metadata.set(EVENT, value.clone());
    }
    message.set_header(format!("ce_{name}"), value.clone());
    message.metadata.set(format!("ce_{name}"), value);
}

/// Decodes the header of a CloudEvent's attribute.
///
/// Source: CloudEvents HTTP protocol binding 1.0.2, section 3.1.3.2.
pub(super) fn decode_attribute(value: &[u8]) -> String {
    let unquoted = value
        .strip_prefix(b"\"")
        .and_then(|rest| rest.strip_suffix(b"\""));
    let value = unquoted.map_or_else(
        || decode_text(value.to_vec()),
        |text| {
            decode_text(text.to_vec())
                .replace("\\\"", "\"")
                .replace("\\\\", "\\")
        },
    );
    let decoded = percent_decode(value.as_bytes()).decode_utf8();
    decoded.map_or_else(|_| value.clone(), std::borrow::Cow::into_owned)
}
