//! Splits a request from Meta into its events, each in a copy of the envelope.

use serde_json::Value;

use super::{ENTRY, WHATSAPP_CHANGE, WHATSAPP_LISTS, contacts::WhatsappContacts};
use crate::push::{
    raw_json::RawJson,
    webhook::batch::{self, BatchError},
};

/// The lists of events, outermost first, each with the object that holds them.
const LISTS: [(&str, &[&str]); 3] = [
    ("", &["entry"]),
    (ENTRY, &["changes", "messaging", "standby"]),
    (WHATSAPP_CHANGE, &WHATSAPP_LISTS),
];

/// Splits a request into JSON documents with one event each.
pub(in crate::push::webhook) fn split(request: RawJson<'_>) -> Result<Vec<String>, BatchError> {
    let mut documents = vec![request.to_compact()];
    for (pointer, lists) in LISTS {
        let mut events = EventList::default();
        for document in documents {
            split_lists(document, pointer, lists, &mut events)?;
        }
        documents = events.documents;
    }
    Ok(documents)
}

#[derive(Default)]
struct EventList {
    documents: Vec<String>,
    bytes: usize,
}

impl EventList {
    fn push(&mut self, document: String) -> Result<(), BatchError> {
        self.bytes += document.len();
        self.documents.push(document);
        batch::check(self.documents.len(), self.bytes)
    }
}

/// Adds one copy of `document` for each item in the `lists` of the object at `pointer`.
fn split_lists(
    document: String,
    pointer: &str,
    lists: &[&str],
    events: &mut EventList,
) -> Result<(), BatchError> {
    let Some(holder) = RawJson::new(document.as_bytes()).at(pointer) else {
        return events.push(document);
    };
    let mut items = Vec::new();
    for name in lists {
        let list = batch::items(holder.get(name).unwrap_or(RawJson::NULL))?;
        items.extend(list.into_iter().map(|item| (*name, item)));
    }
    if items.len() <= 1 {
        return events.push(document);
    }

    // The holder is a slice of the document. Each copy keeps the text around it and its other fields.
    let start = holder.text().as_ptr().addr() - document.as_ptr().addr();
    let tail = &document[start + holder.text().len()..];
    let mut head = document[..=start].to_owned();
    let mut contacts = None;
    holder.visit_fields(|name, value| {
        if pointer == WHATSAPP_CHANGE && name == "contacts" && value.is_array() {
            contacts = Some(value).filter(|list| list.text() != "[]");
        } else if !(lists.contains(&&*name) && value.is_array()) {
            head.extend([&Value::from(name).to_string(), ":", value.text(), ","]);
        }
    });
    let contacts = contacts.map(WhatsappContacts::new).transpose()?;

    for (name, item) in items {
        let contacts = contacts
            .as_ref()
            .map_or_default(|contacts| format!(r#""contacts":{},"#, contacts.of(item)));
        let list_start = format!(r#""{name}":["#);
        events.push([&head, &contacts, &list_start, item.text(), "]}", tail].concat())?;
    }
    Ok(())
}
