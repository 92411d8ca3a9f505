//! The syntax that sources, steps and sinks share: `TYPE`, `{type: TYPE, …}` or `{TYPE: …}`.

use hermod_sdk::ConfigProblems;
use serde_json::{Map, Value};

use super::{PointerMap, pointer_map::STAND_IN};
use crate::plan::escape;

/// Maximum number of entries in a section (I9).
const ENTRIES_MAX: usize = 1000;

/// A member of an object, and where the user wrote it.
#[derive(Clone)]
pub(super) struct LocatedField {
    pub(super) key: String,
    pub(super) value: Value,
    pub(super) pointer: String,
}

impl LocatedField {
    pub(super) fn new(key: &str, value: impl Into<Value>, pointer: &str) -> Self {
        Self {
            key: key.to_owned(),
            value: value.into(),
            pointer: pointer.to_owned(),
        }
    }

    /// Returns the members of the value, if it is an object.
    pub(super) fn members(&self) -> Vec<Self> {
        let members = self.value.as_object().into_iter().flatten();
        members
            .map(|(key, value)| Self::new(key, value.clone(), &child(&self.pointer, key)))
            .collect()
    }

    /// Returns the entries of a section: the items of an array, or else the value itself.
    pub(super) fn entries(&self, problems: &mut ConfigProblems) -> Vec<Self> {
        let entries = match &self.value {
            Value::Null => Vec::new(),
            Value::Array(items) => items
                .iter()
                .enumerate()
                .map(|(index, item)| {
                    Self::new("", item.clone(), &format!("{}/{index}", self.pointer))
                })
                .collect(),
            // As in Vector, the keys of `sinks: {archive: {type: file}}` are IDs.
            Value::Object(named)
                if matches!(self.key.as_str(), "sources" | "sinks")
                    && named.values().all(|entry| {
                        entry.get("type").is_some() || super::connector::is_reference(entry)
                    }) =>
            {
                self.members()
            }
            single => vec![Self::new("", single.clone(), &self.pointer)],
        };

        if entries.len() > ENTRIES_MAX {
            problems.add(
                &self.pointer,
                format!("has more than {ENTRIES_MAX} entries"),
            );
            return Vec::new();
        }
        entries
    }
}

/// A source, step or sink, however it was spelled.
pub(super) struct ShortEntry {
    pub(super) kind: String,
    pub(super) pointer: String,
    /// All its keys, including `type`.
    pub(super) fields: Vec<LocatedField>,
    /// The value in `{TYPE: VALUE}`, unless it is an object.
    pub(super) argument: Option<LocatedField>,
}

impl ShortEntry {
    /// Parses an entry, or returns `None` if it names no type. In `{TYPE: …}`, the type is the only
    /// key that is not one of `companions`.
    pub(super) fn parse(entry: &LocatedField, companions: &[&str]) -> Option<Self> {
        let mut fields = entry.members();
        let mut argument = None;

        if entry.value.is_string() {
            fields.push(LocatedField::new(
                "type",
                entry.value.clone(),
                &entry.pointer,
            ));
        } else if entry.value.get("type").is_none() {
            let candidates: Vec<_> = fields
                .extract_if(.., |field| !companions.contains(&field.key.as_str()))
                .collect();
            let [keyed] = <[LocatedField; 1]>::try_from(candidates).ok()?;

            fields.push(LocatedField::new(
                "type",
                keyed.key.as_str(),
                &keyed.pointer,
            ));
            fields.extend(keyed.members());
            argument =
                Some(keyed).filter(|keyed| !keyed.value.is_object() && !keyed.value.is_null());
        }

        // I10: errors quote the type, so a URL must not be taken for one.
        let kind = find(&fields, "type")?
            .value
            .as_str()
            .filter(|kind| is_word(kind))?;
        Some(Self {
            kind: kind.to_owned(),
            pointer: entry.pointer.clone(),
            fields,
            argument,
        })
    }

    /// Returns an entry that takes the place of a missing or malformed source or sink, so that the
    /// rest of the workflow can be validated.
    pub(super) fn stand_in(id: &str) -> Self {
        Self {
            kind: String::new(),
            pointer: STAND_IN.to_owned(),
            fields: vec![
                LocatedField::new("id", id, STAND_IN),
                LocatedField::new("type", "unknown", STAND_IN),
            ],
            argument: None,
        }
    }

    /// Returns the entry's ID, or an empty string if it has no valid one.
    pub(super) fn id(&self) -> &str {
        find(&self.fields, "id")
            .and_then(|id| id.value.as_str())
            .unwrap_or_default()
    }

    pub(super) fn is_reference(&self) -> bool {
        self.kind == super::keys::REFERENCE && !self.has("type")
    }

    pub(super) fn set_id(&mut self, id: &str) {
        self.fields
            .insert(0, LocatedField::new("id", id, &self.pointer));
    }

    pub(super) fn has(&self, key: &str) -> bool {
        find(&self.fields, key).is_some()
    }

    /// Returns an option, whether or not it is nested in `config`.
    pub(super) fn option(&self, key: &str) -> Option<&Value> {
        match find(&self.fields, "config") {
            Some(config) => config.value.get(key),
            None => find(&self.fields, key).map(|field| &field.value),
        }
    }

    /// Reports repeated keys, and reports and removes an ID that the graph cannot refer to.
    pub(super) fn check(&mut self, problems: &mut ConfigProblems) {
        reject_repeated_keys(&self.fields, problems);
        if self.id().is_empty()
            && let Some(id) = take(&mut self.fields, "id")
        {
            problems.add(&id.pointer, "must be a string that is not empty");
        }
    }

    /// Returns the long form, which will be at `pointer`. Keys other than settings move into
    /// `config`, unless the entry already has one.
    pub(super) fn to_long_form(
        &self,
        is_setting: fn(&str) -> bool,
        pointer: &str,
        origins: &mut PointerMap,
    ) -> Value {
        let is_nested = self.has("config");
        let is_queue_name = |field: &LocatedField| self.kind == "queue" && field.key == "name";
        let (settings, options): (Vec<_>, Vec<_>) = self
            .fields
            .iter()
            .cloned()
            .partition(|field| is_nested || (is_setting(&field.key) && !is_queue_name(field)));

        origins.insert(pointer, &self.pointer);
        let mut object = to_object(settings, pointer, origins);
        if !is_nested {
            let config_pointer = child(pointer, "config");
            let config = to_object(options, &config_pointer, origins);
            origins.insert(config_pointer, &self.pointer);
            object.insert("config".to_owned(), config.into());
        }
        object.into()
    }
}

pub(super) fn find<'a>(fields: &'a [LocatedField], key: &str) -> Option<&'a LocatedField> {
    fields.iter().find(|field| field.key == key)
}

/// Removes a field and returns it.
pub(super) fn take(fields: &mut Vec<LocatedField>, key: &str) -> Option<LocatedField> {
    let index = fields.iter().position(|field| field.key == key)?;
    Some(fields.remove(index))
}

/// Reports keys that occur twice in fields that were merged from two objects.
pub(super) fn reject_repeated_keys(fields: &[LocatedField], problems: &mut ConfigProblems) {
    let mut seen = std::collections::HashSet::new();
    for field in fields
        .iter()
        .filter(|field| !seen.insert(field.key.clone()))
    {
        problems.add(&field.pointer, format!("`{}` is set twice", field.key));
    }
}

/// Builds the object that will be at `pointer` in the long form.
pub(super) fn to_object(
    fields: Vec<LocatedField>,
    pointer: &str,
    origins: &mut PointerMap,
) -> Map<String, Value> {
    let mut object = Map::new();
    for field in fields {
        origins.insert(child(pointer, &field.key), &field.pointer);
        object.insert(field.key, field.value);
    }
    object
}

fn child(pointer: &str, key: &str) -> String {
    format!("{pointer}/{}", escape(key))
}

fn is_word(text: &str) -> bool {
    !text.is_empty()
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'))
}
