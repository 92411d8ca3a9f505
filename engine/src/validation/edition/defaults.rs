//! The connector defaults that depend on the edition.
//!
//! A connector reads an absent key as its original behavior. The key's schema declares a later default:
//!
//! ```json
//! "x-edition": {"since": 2, "default": "signature", "with": "secret", "without": "provider", "effect": "…"}
//! ```
//!
//! `with` and `without` are optional, and name another key that must be set or unset. `among` lists
//! the values that the `with` key must have, if not any will do, and `suffix` how it must end. Edition 2 also includes the
//! `x-new` defaults, which edition 1 gives only to sources and sinks created since they exist.

use std::fmt;

use hermod_sdk::ConfigProblems;
use hermod_sdk::internal::OptionSchema;
use serde_json::{Map, Value};

use super::Edition;
use crate::plan::text_of;

/// The edition that includes the `x-new` defaults.
const CREATION_DEFAULTS_SINCE: u64 = 2;

/// A default that moving to the latest edition would give to a source or sink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EditionChange {
    /// The key in the connector's `config`.
    pub key: String,
    /// Its new default.
    pub value: Value,
    /// What users would notice, if the schema says.
    pub effect: Option<String>,
    /// Whether edition 1 also has this default for a newly created source or sink.
    pub is_creation_default: bool,
}

impl Edition {
    /// Returns the defaults that a connector's `config` lacks in this edition, and has in the latest.
    pub fn changes_to_latest(self, config: &Value, schema: &Value) -> Vec<EditionChange> {
        let config = config.as_object().cloned().unwrap_or_default();
        let current = self.defaults(&config, schema);

        let mut changes = Self::LATEST.defaults(&config, schema);
        changes.retain(|change| !current.contains(change));
        changes
    }

    /// Fills in this edition's defaults. Returns the problems, with pointers into `config`.
    pub(in crate::validation) fn apply_defaults(
        self,
        config: &mut Map<String, Value>,
        schema: &Value,
    ) -> ConfigProblems {
        let mut problems = ConfigProblems::default();
        for EditionChange { key, value, .. } in self.defaults(config, schema) {
            // In edition 1 this selects the original behavior, and in YAML it can be meant as a word.
            if config.get(&key).is_some_and(Value::is_null) {
                let message = format!(
                    "must not be null in edition {self}. Omit it to get {value}, or write a value in quotes"
                );
                problems.add(format!("/{key}"), message);
            }
            config.insert(key, value);
        }
        problems
    }

    fn defaults(self, config: &Map<String, Value>, schema: &Value) -> Vec<EditionChange> {
        let is_set = |key: &str| {
            config
                .get(key)
                .is_some_and(|value| !value.is_null() && value != "")
        };

        let mut defaults = Vec::new();
        for (key, property) in OptionSchema::from(schema).properties() {
            let rule = property.edition();
            let Some(value) = rule.default_value().or(property.new_default()) else {
                continue;
            };

            let since = rule.since().unwrap_or(CREATION_DEFAULTS_SINCE);
            let with_value = rule.with().and_then(|key| config.get(key));
            let among = rule.among().as_array().zip(with_value);
            let applies = since <= u64::from(self.0)
                && among.is_none_or(|(values, value)| values.contains(value))
                && rule.suffix().is_none_or(|suffix| {
                    with_value
                        .and_then(Value::as_str)
                        .is_some_and(|it| it.ends_with(suffix))
                })
                && rule.with().is_none_or(is_set)
                && !rule.without().is_some_and(is_set);
            if applies && !is_set(key) {
                defaults.push(EditionChange {
                    key: key.to_owned(),
                    value: value.clone(),
                    effect: rule.effect().map(str::to_owned),
                    is_creation_default: rule.members().is_none() && !config.contains_key(key),
                });
            }
        }
        defaults
    }
}

impl fmt::Display for EditionChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = text_of(&self.value);
        write!(
            f,
            "`edition: {}` would set `{}: {value}`",
            Edition::LATEST,
            self.key
        )?;
        match &self.effect {
            Some(effect) => write!(f, ": {effect}"),
            None => Ok(()),
        }
    }
}
