//! Turns a provider's request into one message per event.

use std::collections::HashMap;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use hermod_sdk::{Message, MessageMetadata};
use http::HeaderMap;

use super::{
    batch::{self, BatchError},
    headers,
    identity::{EventIdentity, ProviderEvent, usable_id},
    meta,
    provider::WebhookProvider,
};
use crate::push::{PushBody, raw_json::RawJson};

const CLOUD_EVENTS_BATCH: &str = "application/cloudevents-batch+json";
const CLOUD_EVENT: &str = "application/cloudevents+json";

/// An authenticated request from a provider.
pub(super) struct ProviderRequest<'a> {
    pub(super) provider: WebhookProvider,
    pub(super) unwraps_batches: bool,
    /// Whether the request has an ID in a header that the user chose, which wins over the vendor's.
    pub(super) has_own_id: bool,
    pub(super) headers: &'a HeaderMap,
    pub(super) query: &'a str,
    pub(super) body: &'a PushBody<'a>,
}

impl ProviderRequest<'_> {
    /// Converts the message for the whole request. A sender may retry an event in another batch, so
    /// no event can lend its ID or name to the others.
    pub(super) fn into_events(self, mut request: Message) -> Result<Vec<Message>, BatchError> {
        let body = self.body.bytes();
        if self.provider == WebhookProvider::Meta {
            return self.meta_events(request, body);
        }
        let Some(array) = self.array_of_events(body) else {
            self.describe(&mut request, body);
            return Ok(vec![request]);
        };

        let events = batch::items(array)?;
        check_copies(&request, events.len())?;
        if !self.unwraps_batches && events.len() <= 1 {
            let event = events.first().map_or("", |event| event.text());
            self.describe(&mut request, event.as_bytes());
            return Ok(vec![request]);
        }

        let content_type = request.metadata.get(MessageMetadata::CONTENT_TYPE);
        let media_type = content_type.and_then(|text| text.split(';').next());
        let is_batch_type =
            media_type.is_some_and(|name| name.trim().eq_ignore_ascii_case(CLOUD_EVENTS_BATCH));
        if self.unwraps_batches && is_batch_type {
            (request.metadata).set(MessageMetadata::CONTENT_TYPE, CLOUD_EVENT);
        }

        let mut messages = Vec::with_capacity(events.len());
        for (index, event) in events.into_iter().enumerate() {
            let payload = if self.unwraps_batches {
                event.text().to_owned()
            } else {
                format!("[{}]", event.text())
            };
            let mut message = part_of(&request, index, payload);
            self.describe(&mut message, event.text().as_bytes());
            self.key_by_request_id(&mut message);
            messages.push(message);
        }
        Ok(messages)
    }

    /// Returns the events of a request whose body is an array of them.
    fn array_of_events<'b>(&self, body: &'b [u8]) -> Option<RawJson<'b>> {
        let sends_arrays = match self.provider {
            // In binary mode, an array is the data of one event.
            WebhookProvider::EventGrid | WebhookProvider::Cloudevents => {
                !headers::is_binary_cloud_event(self.headers)
            }
            // Event Streams sends arrays of CloudEvents.
            WebhookProvider::Twilio => self.unwraps_batches,
            _ => false,
        };
        sends_arrays
            .then(|| RawJson::new(body))
            .filter(|body| body.is_array())
    }

    /// Sets the event name, the message ID and the event keys.
    fn describe(&self, message: &mut Message, event: &[u8]) {
        let document = match self.provider {
            // Their headers say everything, and their bodies can be large.
            WebhookProvider::Github | WebhookProvider::Gitlab | WebhookProvider::Shopify => {
                RawJson::NULL
            }
            _ => RawJson::new(event),
        };
        let event = self.event(document, event);
        if let Some(name) = event.name(self.provider) {
            message.metadata.set(headers::EVENT, name);
        }

        let Some(mut identity) = event.identity(self.provider) else {
            return;
        };
        // Publishers choose these IDs, and sinks would take two events with one ID for a repeat.
        if self.provider == WebhookProvider::EventGrid
            && self.unwraps_batches
            && event.field("/topic").is_some()
        {
            let digest = BASE64_URL_SAFE_NO_PAD.encode(&identity.keys[0][..12]);
            identity.message_id = usable_id(format!("{}#{digest}", identity.message_id));
        }
        self.identify(message, identity);
    }

    fn identify(&self, message: &mut Message, identity: EventIdentity) {
        if !self.has_own_id {
            message.id = identity.message_id.into();
            message.set_event_keys(identity.keys);
        }
    }

    /// Identifies an event without an ID by the ID of its request, if that has one.
    fn key_by_request_id(&self, message: &mut Message) {
        if message.event_keys().is_empty() && !message.id.is_empty() {
            let payload = message.payload.bytes();
            let event = self.event(RawJson::NULL, &payload);
            let identity = event.identified_with_content(message.id.to_string());
            self.identify(message, identity);
        }
    }

    fn meta_events(&self, mut request: Message, body: &[u8]) -> Result<Vec<Message>, BatchError> {
        let document = RawJson::new(body);
        if let Some(name) = self.event(document, body).name(self.provider) {
            request.metadata.set(headers::EVENT, name);
        }

        let split = meta::split(document);
        if !self.unwraps_batches {
            // The request stays one message, which is a repeat if it has the same events.
            let identities = self.meta_identities(&split.unwrap_or_default());
            let identities: Option<Vec<_>> = identities.into_iter().collect();
            if let Some(identities) = identities.filter(|all| !all.is_empty() && !self.has_own_id) {
                let keys: Vec<&[u8]> = identities.iter().map(|event| &*event.keys[0]).collect();
                request.set_event_keys(vec![self.event(RawJson::NULL, body).key(&keys)]);
            }
            return Ok(vec![request]);
        }

        let documents = split?;
        check_copies(&request, documents.len())?;
        let is_alone = documents.len() == 1;
        let identities = self.meta_identities(&documents);
        let mut messages = Vec::with_capacity(documents.len());
        for (index, (document, identity)) in documents.into_iter().zip(identities).enumerate() {
            let mut message = if is_alone {
                request.clone()
            } else {
                part_of(&request, index, document)
            };
            match identity {
                Some(identity) => self.identify(&mut message, identity),
                None => self.key_by_request_id(&mut message),
            }
            messages.push(message);
        }
        Ok(messages)
    }

    /// Identifies the events of one request. Equal events without an ID are numbered.
    fn meta_identities(&self, documents: &[String]) -> Vec<Option<EventIdentity>> {
        let mut occurrences: HashMap<Bytes, u32> = HashMap::new();
        let identities = documents.iter().map(|document| {
            let identity = meta::identity(RawJson::new(document.as_bytes()))?;
            let event = self.event(RawJson::NULL, &[]);
            let mut key = event.key(&[&identity.bytes]);
            if identity.is_anonymous {
                let occurrence = occurrences.entry(key.clone()).or_default();
                *occurrence += 1;
                key = event.key(&[&key, &occurrence.to_le_bytes()]);
            }
            Some(EventIdentity {
                message_id: BASE64_URL_SAFE_NO_PAD.encode(&key),
                keys: vec![key],
            })
        });
        identities.collect()
    }

    fn event<'b>(&'b self, document: RawJson<'b>, payload: &'b [u8]) -> ProviderEvent<'b> {
        ProviderEvent {
            headers: self.headers,
            query: self.query,
            document,
            payload,
        }
    }
}

/// Checks that each of a request's events can have a copy of its query and headers.
fn check_copies(request: &Message, events: usize) -> Result<(), BatchError> {
    batch::check(events, events * (request.size() - request.payload.size()))
}

/// Returns the message for the event at `index` of a request.
fn part_of(request: &Message, index: usize, payload: String) -> Message {
    let mut message = request.clone();
    if !request.id.is_empty() {
        message.id = format!("{}/{index}", request.id).into();
    }
    message.payload = payload.into();
    message
}
