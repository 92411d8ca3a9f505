//! Reads parts of JSON text in place. A tree of tiny values takes forty times the memory of its
//! text, so the push sources build none of a large body (I9).

use std::{borrow::Cow, fmt};

use hermod_sdk::internal::{for_each_field, json_tokens};
use serde::{
    Deserializer as _,
    de::{SeqAccess, Visitor},
};
use serde_json::{Value, value::RawValue};

/// The text of one valid JSON value, without surrounding whitespace.
#[derive(Clone, Copy)]
pub(super) struct RawJson<'a>(&'a str);

impl<'a> RawJson<'a> {
    pub(super) const NULL: Self = Self("null");

    /// Validates a document. Anything that is not JSON reads as null.
    pub(super) fn new(text: &'a [u8]) -> Self {
        serde_json::from_slice::<&RawValue>(text).map_or(Self::NULL, |value| Self(value.get()))
    }

    /// Returns the text, which is a slice of the document.
    pub(super) fn text(self) -> &'a str {
        self.0
    }

    pub(super) fn is_object(self) -> bool {
        self.0.starts_with('{')
    }

    pub(super) fn is_array(self) -> bool {
        self.0.starts_with('[')
    }

    /// Returns a number's digits or a string's content, unless that is empty.
    pub(super) fn to_scalar(self) -> Option<String> {
        let text: String = match self.0.as_bytes().first()? {
            b'"' => serde_json::from_str(self.0).ok()?,
            b'-' | b'0'..=b'9' => self.0.to_owned(),
            _ => return None,
        };
        (!text.is_empty()).then_some(text)
    }

    /// Returns the value at a JSON pointer that needs no escapes.
    pub(super) fn at(self, pointer: &str) -> Option<Self> {
        pointer.split('/').skip(1).try_fold(self, Self::get)
    }

    /// Returns the last field of an object with this name, or the item of an array with this index.
    pub(super) fn get(self, name: &str) -> Option<Self> {
        let mut found = None;
        if self.is_object() {
            self.visit_fields(|candidate, value| {
                if candidate == name {
                    found = Some(value);
                }
            })?;
        } else {
            let is_canonical = name == "0" || !name.starts_with(['0', '+']);
            let wanted: usize = name.parse().ok().filter(|_| is_canonical)?;
            self.visit_items(|index, item| {
                if index == wanted {
                    found = Some(item);
                }
            })?;
        }
        found
    }

    /// Visits the fields of an object. Returns `None` for any other value, and after a name that is
    /// not valid Unicode.
    pub(super) fn visit_fields(self, mut visit: impl FnMut(Cow<'a, str>, Self)) -> Option<()> {
        if !self.is_object() {
            return None;
        }
        for_each_field(self.0.as_bytes(), |name, value| visit(name, Self(value))).ok()
    }

    /// Visits the items of an array with their indexes. Returns `None` for any other value.
    pub(super) fn visit_items(self, visit: impl FnMut(usize, Self)) -> Option<()> {
        if !self.is_array() {
            return None;
        }
        serde_json::Deserializer::from_str(self.0)
            .deserialize_seq(ItemVisitor(visit))
            .ok()
    }

    /// Returns the text without whitespace and without needless escapes.
    pub(super) fn to_compact(self) -> String {
        let mut compact = String::with_capacity(self.0.len());
        for (first, range) in json_tokens(self.0.as_bytes()) {
            let token = &self.0[range];
            if first == b'"'
                && token.contains('\\')
                && let Ok(string) = serde_json::from_str::<Value>(token)
            {
                compact.push_str(&string.to_string());
            } else {
                compact.push_str(token);
            }
        }
        compact
    }
}

struct ItemVisitor<F>(F);

impl<'a, F: FnMut(usize, RawJson<'a>)> Visitor<'a> for ItemVisitor<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON array")
    }

    fn visit_seq<A: SeqAccess<'a>>(mut self, mut items: A) -> Result<(), A::Error> {
        let mut index = 0;
        while let Some(item) = items.next_element::<&'a RawValue>()? {
            self.0(index, RawJson(item.get()));
            index += 1;
        }
        Ok(())
    }
}
