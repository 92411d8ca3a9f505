//! The `mask` step: masks sensitive values in the payload and in the before image.

use std::sync::LazyLock;

use hermod_sdk::{
    ColumnKind, ConnectorConfig, FieldPath, Message, Secret, Transform, TransformError,
    TransformOutputs,
};
use hmac::{Hmac, KeyInit, Mac};
use regex::{Captures, Regex};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::Sha256;

use super::{StepAction, typed::TypedStep};
use crate::graph::{
    images,
    lineage::{FieldEffect, SchemaProbe, TraceFields, mark_leaves},
    reach::StepReach,
};

/// The masking strategy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Way")]
pub(super) enum MaskStrategy {
    /// Replace the value with `***`.
    #[default]
    All,
    /// Keep the first and last two characters if there are more than eight: `Je***en`.
    Partial,
    /// Keep the first character and the domain: `j***@example.com`.
    Email,
    /// Keep the last four digits: `**** **** **** 1234`.
    Card,
    /// Keep the last three digits: `+** *** ***123`.
    Phone,
    /// Keep the first letter of each word: `J*** D***`.
    Name,
    /// Mask email addresses, card numbers and phone numbers within a string, and keep the rest.
    Personal,
    /// Replace the value with a keyed hash. Equal values have equal hashes, so messages can still
    /// be joined, but the hash reveals nothing without `key`.
    Hash,
}

/// Configuration for the `mask` step.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Config")]
pub(super) struct MaskConfig {
    /// Paths of the fields to mask. `*` matches all elements of an array or all fields of an
    /// object.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    fields: Vec<String>,
    /// Names of fields to mask at any depth, ignoring case. `*` matches any characters, as in
    /// `*mail*`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    names: Vec<String>,
    /// The masking strategy.
    way: MaskStrategy,
    /// For `hash`: a reference to the key, either `${env:NAME}` or `${file:PATH}`. The same key
    /// always produces the same hashes.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Secret>,
}

impl ConnectorConfig for MaskConfig {
    fn example() -> Value {
        json!({"fields": ["customer.email"], "names": ["*phone*"], "way": "email"})
    }
}

pub(super) struct MaskStep {
    fields: Vec<FieldPath>,
    names: Vec<Regex>,
    strategy: MaskStrategy,
    key: Option<Hmac<Sha256>>,
}

impl TypedStep for MaskStep {
    type Config = MaskConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Mask",
        "Masks sensitive values such as email addresses, card numbers, phone numbers, names, or entire fields.",
    );

    const GO_KEYS: &'static [(&'static str, &'static str)] =
        &[("field", "fields"), ("maskType", "way")];

    const GO_VALUES: &'static [(&'static str, &'static str, &'static str)] =
        &[("way", "pii", "personal")];

    fn from_config(config: MaskConfig) -> Result<Self, (&'static str, String)> {
        if config.fields.is_empty() && config.names.is_empty() {
            return Err((
                "fields",
                "at least one field is required, here or in `names`".to_owned(),
            ));
        }
        let names = config.names.iter().map(|name| {
            let parts: Vec<String> = name.split('*').map(regex::escape).collect();
            Regex::new(&format!("(?is)^{}$", parts.join(".*")))
        });
        let names = names.collect::<Result<_, _>>();
        Ok(Self {
            fields: config
                .fields
                .iter()
                .map(|path| FieldPath::new(path))
                .collect(),
            names: names.map_err(|error| ("names", error.to_string()))?,
            strategy: config.way,
            key: hash_key(config.way, config.key.as_ref()).map_err(|message| ("key", message))?,
        })
    }

    fn into_action(self) -> StepAction {
        StepAction::traced(self)
    }
}

fn hash_key(strategy: MaskStrategy, key: Option<&Secret>) -> Result<Option<Hmac<Sha256>>, String> {
    let Some(key) = key.filter(|_| strategy == MaskStrategy::Hash) else {
        return if strategy == MaskStrategy::Hash {
            Err("`hash` requires a key: `${env:NAME}` or `${file:PATH}`".to_owned())
        } else {
            Ok(None)
        };
    };
    if key.literal().is_some() {
        let message = "must not be a literal, which anyone who can read the workflow would see. Use \
         `${env:NAME}` or `${file:PATH}`";
        return Err(message.to_owned());
    }
    let key = key.resolve().map_err(|error| error.to_string())?;
    let mac = Hmac::new_from_slice(key.as_bytes());
    mac.map(Some).map_err(|error| error.to_string())
}

impl Transform for MaskStep {
    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        images::change_and_emit(message, outputs, |image, _| {
            self.for_each_match(image, &|value| self.mask_value(value));
            Ok(())
        })
    }
}

impl MaskStep {
    fn for_each_match(&self, image: &mut Value, mask: &dyn Fn(&mut Value)) {
        for field in &self.fields {
            field.change(image, &mut |value| mask(value));
        }
        if !self.names.is_empty() {
            self.mask_by_name(image, mask);
        }
    }

    fn mask_by_name(&self, value: &mut Value, mask: &dyn Fn(&mut Value)) {
        match value {
            Value::Object(fields) => {
                for (name, value) in fields {
                    if self.names.iter().any(|pattern| pattern.is_match(name)) {
                        mask(value);
                    } else {
                        self.mask_by_name(value, mask);
                    }
                }
            }
            Value::Array(items) => items
                .iter_mut()
                .for_each(|item| self.mask_by_name(item, mask)),
            _ => {}
        }
    }

    /// Masks a value, recursing into arrays and objects so that nothing is left exposed.
    fn mask_value(&self, value: &mut Value) {
        match value {
            Value::Null => {}
            Value::Array(items) => items.iter_mut().for_each(|item| self.mask_value(item)),
            Value::Object(fields) => fields.values_mut().for_each(|value| self.mask_value(value)),
            Value::String(text) => *text = self.mask_text(text),
            Value::Bool(_) | Value::Number(_) => {
                let (original, masked) = (value.to_string(), self.mask_text(&value.to_string()));
                // A number stays a number if masking leaves it unchanged.
                if masked != original {
                    *value = Value::String(masked);
                }
            }
        }
    }

    fn mask_text(&self, text: &str) -> String {
        match self.strategy {
            MaskStrategy::All => "***".to_owned(),
            MaskStrategy::Partial => mask_partial(text),
            MaskStrategy::Email => mask_email(text),
            MaskStrategy::Card => mask_digits(text, 4),
            MaskStrategy::Phone => mask_digits(text, 3),
            MaskStrategy::Name => {
                let words = text.split_whitespace();
                let words = words.map(|word| word.chars().take(1).chain("***".chars()).collect());
                words.collect::<Vec<String>>().join(" ")
            }
            MaskStrategy::Personal => mask_pii(text),
            MaskStrategy::Hash => self.key.as_ref().map_or_else(String::new, |key| {
                let mut mac = key.clone();
                mac.update(text.as_bytes());
                let bytes = mac.finalize().into_bytes();
                let digest = u128::from_be_bytes(*bytes.first_chunk().unwrap_or(&[0; 16]));
                format!("{digest:032x}")
            }),
        }
    }
}

fn mask_partial(text: &str) -> String {
    let chars: Vec<char> = text.chars().collect();
    if chars.len() <= 8 {
        return "***".to_owned();
    }
    let (first, last) = (&chars[..2], &chars[chars.len() - 2..]);
    first.iter().chain(&['*', '*', '*']).chain(last).collect()
}

fn mask_email(text: &str) -> String {
    match text.trim().rsplit_once('@') {
        Some((name, domain)) if !name.is_empty() => {
            let first = name.chars().next().unwrap_or('*');
            format!("{first}***@{domain}")
        }
        // Not an email address, so mask it entirely.
        _ => "***".to_owned(),
    }
}

/// Masks all letters and digits except the last few digits.
fn mask_digits(text: &str, visible: usize) -> String {
    let count = text.chars().filter(char::is_ascii_digit).count();
    // A short number is masked entirely.
    let mut to_mask = if count < 2 * visible {
        count
    } else {
        count - visible
    };
    let chars = text.chars().map(|c| {
        if c.is_ascii_digit() {
            if to_mask == 0 {
                return c;
            }
            to_mask -= 1;
            return '*';
        }
        if c.is_alphanumeric() { '*' } else { c }
    });
    chars.collect()
}

/// Matches an email address, or at least seven digits with the separators used in phone and card
/// numbers.
static PII_PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(
        r"(?x)
        [\w.%+-]+ @ [\w-]+ (?: \. [\w-]+ )+
        | \+? \(? \d (?: [\ ()/.-]{0,2} \d ){6,}",
    )
    .ok()
});

fn mask_pii(text: &str) -> String {
    let Some(pattern) = &*PII_PATTERN else {
        return "***".to_owned();
    };
    let hide = |matched: &Captures<'_>| {
        let matched = &matched[0];
        if matched.contains('@') {
            return mask_email(matched);
        }
        let digit_count = matched.chars().filter(char::is_ascii_digit).count();
        mask_digits(matched, if digit_count >= 12 { 4 } else { 3 })
    };
    pattern.replace_all(text, hide).into_owned()
}

impl TraceFields for MaskStep {
    fn reach(&self) -> StepReach {
        if self.names.is_empty() {
            StepReach::of(&self.fields)
        } else {
            StepReach::Payload
        }
    }

    fn trace(&self, probe: &mut SchemaProbe) {
        let effect = match self.strategy {
            // It leaves most values as they are.
            MaskStrategy::Personal => FieldEffect::Changed,
            MaskStrategy::Hash => FieldEffect::Converted(ColumnKind::Text),
            _ => FieldEffect::Redacted,
        };
        self.for_each_match(&mut probe.root, &|value| mark_leaves(value, effect));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(strategy: MaskStrategy, text: &str) -> String {
        let mask = MaskStep {
            fields: Vec::new(),
            names: Vec::new(),
            strategy,
            key: None,
        };
        mask.mask_text(text)
    }

    #[test]
    fn strategies_keep_documented_parts_and_fully_mask_short_values() {
        for (strategy, text, expected) in [
            (MaskStrategy::All, "secret", "***"),
            (MaskStrategy::Partial, "Jeppesen & Co", "Je***Co"),
            (MaskStrategy::Partial, "short", "***"),
            (
                MaskStrategy::Email,
                "jane.doe@example.com",
                "j***@example.com",
            ),
            (MaskStrategy::Email, "no address", "***"),
            (
                MaskStrategy::Card,
                "4111 1111 1111 1234",
                "**** **** **** 1234",
            ),
            (MaskStrategy::Card, "4111-11", "****-**"),
            (MaskStrategy::Phone, "+49 170 1234567", "+** *** ****567"),
            (MaskStrategy::Phone, "ext. 12", "***. **"),
            (MaskStrategy::Name, "Jane van Doe", "J*** v*** D***"),
            (
                MaskStrategy::Personal,
                "write to jane@example.com or call +49 (170) 123 45 67, order 12345",
                "write to j***@example.com or call +** (***) *** 45 67, order 12345",
            ),
        ] {
            assert_eq!(masked(strategy, text), expected, "{strategy:?}");
        }
    }

    #[test]
    fn hash_key_must_be_a_secret_reference() {
        for (key, message) in [
            (None, "requires a key"),
            (Some("abc"), "must not be a literal"),
        ] {
            let config = MaskConfig {
                fields: vec!["a".to_owned()],
                way: MaskStrategy::Hash,
                key: key.map(Secret::new),
                ..MaskConfig::default()
            };
            let (invalid_key, error) = MaskStep::from_config(config).err().unwrap();
            assert!(invalid_key == "key" && error.contains(message), "{error}");
        }
    }
}
