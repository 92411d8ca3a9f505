//! Matches WhatsApp events with the contacts of their change.
//!
//! A user who has a username may have no phone number, but only a business-scoped user ID.
//!
//! Source: developers.facebook.com, WhatsApp's `messages` webhook reference, "User identifiers".

use std::collections::HashMap;

use crate::push::{
    raw_json::RawJson,
    webhook::batch::{self, BatchError},
};

/// The fields of an event that name a user.
const USER_FIELDS: [&str; 8] = [
    "from_user_id",
    "recipient_participant_user_id",
    "recipient_user_id",
    "to_user_id",
    "from",
    "recipient_participant_id",
    "recipient_id",
    "to",
];

/// Returns the user IDs and phone numbers that an event names.
pub(super) fn users_of(event: RawJson<'_>) -> impl Iterator<Item = String> {
    let recipient_type = event.get("recipient_type").and_then(RawJson::to_scalar);
    let is_to_group = recipient_type.as_deref() == Some("group");
    USER_FIELDS
        .into_iter()
        .filter(move |name| !(is_to_group && *name == "recipient_id"))
        .filter_map(move |name| event.get(name)?.to_scalar())
}

/// The contacts of a change.
pub(super) struct WhatsappContacts<'a> {
    all: RawJson<'a>,
    by_user: HashMap<String, RawJson<'a>>,
}

impl<'a> WhatsappContacts<'a> {
    pub(super) fn new(all: RawJson<'a>) -> Result<Self, BatchError> {
        let mut by_user = HashMap::new();
        for contact in batch::items(all)? {
            for name in ["user_id", "wa_id"] {
                if let Some(user) = contact.get(name).and_then(RawJson::to_scalar) {
                    by_user.entry(user).or_insert(contact);
                }
            }
        }
        Ok(Self { all, by_user })
    }

    /// Returns a JSON array of the contact that an event concerns, or of all if none matches.
    pub(super) fn of(&self, event: RawJson<'_>) -> String {
        match users_of(event).find_map(|user| self.by_user.get(&user)) {
            Some(contact) => format!("[{}]", contact.text()),
            None => self.all.text().to_owned(),
        }
    }
}
