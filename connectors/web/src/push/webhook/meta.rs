//! The events in a request from Meta.
//!
//! A request has entries, an entry has changes or Messenger events, and a WhatsApp change has
//! messages or statuses. Any of these lists can have several items, and a retry may group them
//! differently. Each event keeps the envelope, which names its account and phone number.
//!
//! Source: developers.facebook.com, "Webhooks: Getting Started", event notifications.

mod contacts;
mod split;

use serde_json::json;

use super::content;
use crate::push::raw_json::RawJson;

pub(super) use split::split;

const ENTRY: &str = "/entry/0";
const ENTRY_TIME: &str = "/entry/0/time";
const WHATSAPP_CHANGE: &str = "/entry/0/changes/0/value";
const WHATSAPP_CONTACTS: &str = "/entry/0/changes/0/value/contacts";

/// The lists of events in a WhatsApp change.
const WHATSAPP_LISTS: [&str; 4] = ["messages", "statuses", "message_echoes", "calls"];

/// What identifies an event from Meta.
pub(super) struct MetaIdentity {
    pub(super) bytes: Vec<u8>,
    /// Whether the event has no ID, so that an equal one in the same request is another event.
    pub(super) is_anonymous: bool,
}

/// Identifies the one event in a document. Returns `None` if it has neither an ID nor a time, so
/// that a retry looks like a later, equal event.
pub(super) fn identity(document: RawJson<'_>) -> Option<MetaIdentity> {
    let entry = document.at(ENTRY)?;
    let change = entry.at("/changes/0/value").unwrap_or(RawJson::NULL);
    if let Some(text) = whatsapp_message_identity(document, change) {
        return Some(MetaIdentity {
            bytes: text.into_bytes(),
            is_anonymous: false,
        });
    }

    // I3: other IDs are shared. All statuses of a message carry its ID, and so do Messenger's
    // edits and reactions. So every field counts, unless it is known to vary between retries.
    let event = WHATSAPP_LISTS
        .iter()
        .find_map(|list| change.get(list)?.get("0"))
        .or_else(|| entry.at("/messaging/0"))
        .or_else(|| entry.at("/standby/0"))
        .unwrap_or(RawJson::NULL);
    let is_anonymous = event.get("id").is_none() && event.at("/message/mid").is_none();

    let mut ignored = Vec::new();
    if event.get("timestamp").is_some() {
        // The entry's time is then that of the request.
        ignored.push(ENTRY_TIME);
    } else if is_anonymous && entry.get("time").is_none() {
        return None;
    }
    if contacts::users_of(event).next().is_some() {
        // The contacts depend on the other events in the request.
        ignored.push(WHATSAPP_CONTACTS);
    }
    Some(MetaIdentity {
        bytes: content::digest(document, &ignored).to_vec(),
        is_anonymous,
    })
}

/// Identifies a change that holds nothing but an incoming message, whose ID is unique.
fn whatsapp_message_identity(document: RawJson<'_>, change: RawJson<'_>) -> Option<String> {
    let id = change.at("/messages/0/id")?.to_scalar()?;

    let mut has_other_fields = false;
    change.visit_fields(|name, _| {
        has_other_fields |= !matches!(
            &*name,
            "messaging_product" | "metadata" | "contacts" | "messages"
        );
    })?;
    if has_other_fields {
        return None;
    }

    let field = |pointer| document.at(pointer)?.to_scalar();
    let kind = change.at("/messages/0/type").and_then(RawJson::to_scalar);
    let message = json!(["message", field("/entry/0/changes/0/field"), id, kind]);
    Some(json!([field("/object"), field("/entry/0/id"), message]).to_string())
}
