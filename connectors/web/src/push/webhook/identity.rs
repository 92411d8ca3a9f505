//! How each provider identifies an event.
//!
//! Two requests with the same event key are the same event, and only the first is stored. So a key
//! holds the vendor's ID and everything within which that ID is unique, but nothing that a retry may
//! change. Where the vendor promises no unique ID, it holds all of the event but the fields that are
//! known to vary between retries, so that an unknown field costs a duplicate and never a loss.

use std::borrow::Cow;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use http::HeaderMap;
use ring::digest;

use super::{content, headers, provider::WebhookProvider, twilio};
use crate::push::{self, raw_json::RawJson};

/// The headers, without their prefix, in which Shopify says what an event's body may not.
const SHOPIFY_DETAILS: [&str; 6] = [
    "sub-topic",
    "name",
    "handle",
    "action",
    "resource-id",
    "triggered-at",
];

/// One event of a request.
pub(super) struct ProviderEvent<'a> {
    pub(super) headers: &'a HeaderMap,
    /// The query without the secret. Users put the tenant in it, and a retry goes to the same URL.
    pub(super) query: &'a str,
    /// The event as JSON, or null.
    pub(super) document: RawJson<'a>,
    pub(super) payload: &'a [u8],
}

/// What identifies an event.
pub(super) struct EventIdentity {
    pub(super) message_id: String,
    pub(super) keys: Vec<Bytes>,
}

impl ProviderEvent<'_> {
    /// Returns the name of the event's type.
    pub(super) fn name(&self, provider: WebhookProvider) -> Option<String> {
        let first_field = |pointers: &[&str]| pointers.iter().find_map(|at| self.field(at));
        match provider {
            WebhookProvider::Github => self.header("x-github-event"),
            WebhookProvider::Gitlab => self.header("x-gitlab-event"),
            WebhookProvider::Shopify => self.shopify_header("topic"),
            WebhookProvider::Stripe | WebhookProvider::StandardWebhooks => self.field("/type"),
            WebhookProvider::Slack => first_field(&["/event/type", "/type", "/command"]),
            WebhookProvider::Twilio if self.is_cloud_event() => self.field("/type"),
            WebhookProvider::Twilio => {
                first_field(&["/MessageStatus", "/SmsStatus", "/CallStatus", "/EventType"])
            }
            WebhookProvider::Meta => self.field("/object"),
            WebhookProvider::Telegram => None,
            WebhookProvider::EventGrid => {
                self.field("/eventType").or_else(|| self.attribute("type"))
            }
            WebhookProvider::Cloudevents => self.attribute("type"),
        }
    }

    /// Returns the event's identity, or `None` if nothing tells it from an equal event.
    pub(super) fn identity(&self, provider: WebhookProvider) -> Option<EventIdentity> {
        let name = self.name(provider);
        match provider {
            // Every webhook that subscribes to an event gets it with the same GUID.
            WebhookProvider::Github => Some(self.identified(
                self.header("x-github-delivery")?,
                &[name, self.header("x-github-hook-id")],
            )),
            // `X-Gitlab-Event-UUID` will not do: an event shares it with those that it triggers.
            WebhookProvider::Gitlab => {
                let id = self
                    .header("idempotency-key")
                    .or_else(|| self.header("webhook-id"))?;
                Some(self.identified(id.trim_matches('"').to_owned(), &[name]))
            }
            WebhookProvider::Stripe => {
                Some(self.identified(self.field("/id")?, &[name, self.field("/account")]))
            }
            WebhookProvider::Shopify => self.shopify_identity(),
            WebhookProvider::Slack => Some(self.identified(
                self.field("/event_id")?,
                &[name, self.field("/api_app_id"), self.field("/team_id")],
            )),
            WebhookProvider::StandardWebhooks => {
                let id = self.header("webhook-id").or_else(|| self.header("svix-id"));
                Some(self.identified(id?, &[name]))
            }
            WebhookProvider::Twilio if self.is_cloud_event() => self.cloud_event_identity(),
            WebhookProvider::Twilio => {
                Some(self.identified_with_content(self.header("i-twilio-idempotency-token")?))
            }
            // Each bot counts its own updates, and an update does not name its bot.
            WebhookProvider::Telegram => {
                Some(self.identified_with_content(self.field("/update_id")?))
            }
            // Its events depend on the others in their request; see `meta`.
            WebhookProvider::Meta => None,
            // The publisher chooses the ID, and Event Grid does not check that it is unique.
            WebhookProvider::EventGrid if self.attribute("source").is_none() => {
                Some(EventIdentity {
                    message_id: usable_id(self.field("/id")?),
                    keys: vec![self.key(&[&content::digest(self.document, &[])])],
                })
            }
            WebhookProvider::EventGrid | WebhookProvider::Cloudevents => {
                self.cloud_event_identity()
            }
        }
    }

    /// Source: CloudEvents 1.0, the attribute `id`: `source` and `id` are unique for each event.
    fn cloud_event_identity(&self) -> Option<EventIdentity> {
        let id = self.attribute("id")?;
        let Some(source) = self.attribute("source") else {
            return Some(self.identified_with_content(id));
        };

        let key = self.key(&[source.as_bytes(), id.as_bytes()]);
        // A source may contain `#` too, and then two events could get the same text.
        let message_id = if id.contains('#') {
            BASE64_URL_SAFE_NO_PAD.encode(&key)
        } else {
            usable_id(format!("{source}#{id}"))
        };
        Some(EventIdentity {
            message_id,
            keys: vec![key],
        })
    }

    /// A repeat has the same delivery ID or the same event ID. The event ID stands for a merchant's
    /// action, which may concern several topics, resources and subscriptions, so it counts only with
    /// everything else that describes the event.
    ///
    /// Source: shopify.dev, "Ignore duplicate webhooks".
    fn shopify_identity(&self) -> Option<EventIdentity> {
        let origin = ["shop-domain", "topic"].map(|name| self.shopify_header(name));
        let event_key = self.shopify_header("event-id").map(|id| {
            let [shop, topic] = origin.clone().map(Option::unwrap_or_default);
            let details: Vec<String> = SHOPIFY_DETAILS
                .iter()
                .filter_map(|name| Some(format!("{name}={}", self.shopify_header(name)?)))
                .collect();
            let mut parts = vec![
                id.as_bytes(),
                shop.as_bytes(),
                topic.as_bytes(),
                self.payload,
            ];
            parts.extend(details.iter().map(String::as_bytes));
            self.key(&parts)
        });

        let mut identity = match self.shopify_header("webhook-id") {
            Some(id) => self.identified(id, &origin),
            None => EventIdentity {
                message_id: BASE64_URL_SAFE_NO_PAD.encode(event_key.as_ref()?),
                keys: Vec::new(),
            },
        };
        identity.keys.extend(event_key);
        Some(identity)
    }

    /// Returns the identity of an event whose ID is unique within `scope`.
    fn identified(&self, id: String, scope: &[Option<String>]) -> EventIdentity {
        let mut parts = vec![id.as_bytes()];
        for part in scope {
            parts.push(part.as_deref().unwrap_or_default().as_bytes());
        }
        EventIdentity {
            keys: vec![self.key(&parts)],
            message_id: usable_id(id),
        }
    }

    /// Returns the identity of an event whose ID another event may have too.
    pub(super) fn identified_with_content(&self, id: String) -> EventIdentity {
        EventIdentity {
            keys: vec![self.key(&[id.as_bytes(), b"content", self.payload])],
            message_id: usable_id(id),
        }
    }

    /// Hashes the parts of a key. Changing them makes the stored keys useless.
    pub(super) fn key(&self, parts: &[&[u8]]) -> Bytes {
        let mut context = digest::Context::new(&digest::SHA256);
        for part in [self.query.as_bytes()].iter().chain(parts) {
            context.update(&(part.len() as u32).to_le_bytes());
            context.update(part);
        }
        Bytes::copy_from_slice(context.finish().as_ref())
    }

    fn is_cloud_event(&self) -> bool {
        self.field("/specversion").is_some()
    }

    /// Returns an attribute of a CloudEvent. In binary mode, the body is only the event's data.
    fn attribute(&self, name: &str) -> Option<String> {
        if !headers::is_binary_cloud_event(self.headers) {
            return self.field(&format!("/{name}"));
        }
        let value = self.headers.get(format!("ce-{name}"))?;
        Some(headers::decode_attribute(value.as_bytes())).filter(|text| !text.is_empty())
    }

    /// Shopify's webhooks have the prefix `X-`, and its Events do not.
    fn shopify_header(&self, name: &str) -> Option<String> {
        self.header(&format!("x-shopify-{name}"))
            .or_else(|| self.header(&format!("shopify-{name}")))
    }

    fn header(&self, name: &str) -> Option<String> {
        let text = self.headers.get(name)?.to_str().ok()?.trim();
        (!text.is_empty()).then(|| text.to_owned())
    }

    pub(super) fn field(&self, pointer: &str) -> Option<String> {
        self.document.at(pointer)?.to_scalar()
    }
}

/// Returns the part of a query that is the same whichever batch an event comes in.
pub(super) fn stable_query(provider: WebhookProvider, query: &str) -> Cow<'_, str> {
    if provider != WebhookProvider::Twilio {
        return query.into();
    }
    let pairs: Vec<_> = query
        .split('&')
        .filter(|pair| pair.split('=').next() != Some(twilio::BODY_HASH_PARAMETER))
        .collect();
    pairs.join("&").into()
}

/// Returns an ID as it is, or its hash if it cannot be a message ID.
pub(super) fn usable_id(id: String) -> String {
    if id.len() <= push::ID_BYTES_MAX && id.bytes().all(|byte| byte.is_ascii_graphic()) {
        return id;
    }
    BASE64_URL_SAFE_NO_PAD.encode(digest::digest(&digest::SHA256, id.as_bytes()))
}
