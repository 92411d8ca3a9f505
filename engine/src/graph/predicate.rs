//! Conjunctions of conditions on a message, used by the `condition` and `filter` steps.

mod comparison;
mod field;

use std::borrow::Cow;

use hermod_sdk::{FieldPath, Message, TransformError};
use serde_json::{Map, Value, json};

use super::numeral::DecimalMark;
use crate::plan::{DocumentSection, UnparsedKeys, ValidationReport};
use comparison::{AmbiguousNumber, FieldComparison};
use field::ConditionField;

/// A list of conditions that must all match.
pub(super) struct MessagePredicate {
    conditions: Vec<FieldCondition>,
    reads_payload: bool,
}

struct FieldCondition {
    name: String,
    field: ConditionField,
    comparison: FieldComparison,
    /// The decimal separator for numbers in strings, if the condition specifies one.
    decimal_mark: Option<DecimalMark>,
}

impl MessagePredicate {
    /// Parses `conditions: [{field, operator, value}]`, or a single inline condition. Also returns
    /// the normalized configuration.
    pub(super) fn read(
        section: &mut DocumentSection<'_>,
        report: &mut ValidationReport,
    ) -> Option<(Self, Map<String, Value>)> {
        let listed = list(section, report)?;
        let parsed: Vec<_> = match &listed {
            None => vec![FieldCondition::read(section, report)],
            Some(items) => {
                let pointer = section.pointer_to("conditions");
                let entries = items.iter().enumerate();
                entries
                    .map(|(index, item)| {
                        let mut section =
                            DocumentSection::new(item, &format!("{pointer}/{index}"), report)?;
                        let condition = FieldCondition::read(&mut section, report);
                        section.check_unread_keys(&UnparsedKeys::NONE, report);
                        condition
                    })
                    .collect()
            }
        };
        let parsed: Option<Vec<_>> = parsed.into_iter().collect();
        let (conditions, normalized): (Vec<FieldCondition>, Vec<Value>) =
            parsed?.into_iter().unzip();
        let reads_payload = conditions.iter().any(|entry| entry.field.reads_payload());
        let predicate = Self {
            conditions,
            reads_payload,
        };
        let mut config = Map::new();
        config.insert("conditions".to_owned(), Value::Array(normalized));
        Some((predicate, config))
    }

    /// Returns whether the payload must be parsed.
    pub(super) fn reads_payload(&self) -> bool {
        self.reads_payload
    }

    /// Returns whether all conditions match.
    pub(super) fn matches(&self, message: &mut Message) -> Result<bool, TransformError> {
        let before = self.before_image(message)?;
        let source_mark = DecimalMark::from_message(message);
        for condition in &self.conditions {
            let subject = condition.field.find(message, before.as_ref())?;
            let decimal_mark = condition.decimal_mark.or(source_mark);
            match condition.comparison.matches(subject, decimal_mark) {
                Ok(true) => {}
                Ok(false) => return Ok(false),
                Err(AmbiguousNumber) => return Err(condition.ambiguous_number_error()),
            }
        }
        Ok(true)
    }

    /// Returns the before image if there is no payload. A delete is matched against the old row, so
    /// that it takes the same branch as the row did.
    fn before_image(&self, message: &Message) -> Result<Option<Value>, TransformError> {
        if !self.reads_payload || !message.payload.is_empty() {
            return Ok(None);
        }
        let Some(before) = &message.before else {
            return Ok(Some(Value::Null));
        };
        serde_json::from_slice(before).map(Some).map_err(|error| {
            let (line, column) = (error.line(), error.column());
            TransformError::new(format!(
                "before image is not JSON (line {line}, column {column})"
            ))
        })
    }
}

/// Returns the list of conditions. The inner `None` means a single inline condition.
#[expect(
    clippy::option_option,
    reason = "the outer `None` signals a reported error, as elsewhere"
)]
fn list<'a>(
    section: &mut DocumentSection<'a>,
    report: &mut ValidationReport,
) -> Option<Option<Cow<'a, [Value]>>> {
    let pointer = section.pointer_to("conditions");
    let items: Option<Cow<'a, [Value]>> = match section.value("conditions") {
        None => return Some(None),
        Some(Value::Array(items)) => Some(Cow::Borrowed(items)),
        // Go Hermod stores the list as a JSON string.
        Some(Value::String(text)) => serde_json::from_str(text).ok().map(Cow::Owned),
        Some(_) => None,
    };
    let Some(items) = items else {
        report.error(pointer, "must be an array of conditions");
        return None;
    };
    if items.is_empty() {
        report.error(pointer, "at least one condition is required");
        return None;
    }
    for key in ["field", "operator", "value", "decimal"] {
        if section.value(key).is_some() {
            let message = "cannot be combined with `conditions`. Move it into the list";
            report.error(section.pointer_to(key), message);
            return None;
        }
    }
    Some(Some(items))
}

impl FieldCondition {
    fn read(
        section: &mut DocumentSection<'_>,
        report: &mut ValidationReport,
    ) -> Option<(Self, Value)> {
        let name = section.required("field", report);
        let field = name.and_then(|name| {
            let field = ConditionField::parse(name);
            if field.is_none() {
                let valid = field::MESSAGE_FIELDS;
                let message = format!("unknown message field `{name}`; valid fields are {valid}");
                report.error(section.pointer_to("field"), message);
            } else if FieldPath::new(name).has_wildcard() {
                let message =
                    "`*` is a wildcard only in mappings; a condition tests a single field, such \
                     as `items.0.sku`";
                report.warn(section.pointer_to("field"), message);
            }
            field
        });
        let decimal_mark = section.one_of("decimal", &DecimalMark::ALL, report);
        let comparison = FieldComparison::read(section, field.as_ref(), decimal_mark, report);
        let (field, (comparison, operator, value)) = (field?, comparison?);
        let mut normalized = json!({"field": name, "operator": operator});
        if let Some(value) = value {
            normalized["value"] = value;
        }
        if let Some(decimal_mark) = decimal_mark {
            normalized["decimal"] = decimal_mark.name().into();
        }
        let condition = Self {
            name: name.unwrap_or_default().to_owned(),
            field,
            comparison,
            decimal_mark,
        };
        Some((condition, normalized))
    }

    fn ambiguous_number_error(&self) -> TransformError {
        let name = &self.name;
        TransformError::new(format!(
            "the number in `{name}` is ambiguous because it has a separator before three digits. \
             Set `decimal: comma` or `decimal: point` in the condition"
        ))
    }
}

#[cfg(test)]
mod tests;
