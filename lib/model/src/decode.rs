//! Decodes the response of a server of any version.
//!
//! A response that fits its type is decoded as it is. Any other is first made to fit the type's schema:
//!
//! - A field that an older server lacks is empty.
//! - A field that only a newer server knows is left out.
//! - So is an optional field of another type, which a stored document may have.
//! - So is an unknown value of an enum, unless it is required. Then it reads as the enum's `x-fallback`,
//!   or else as its first value.
//!
//! Every unknown value and every missing field is reported, so that the caller can say so.

use std::mem::discriminant;

use hermod_sdk::internal::OptionSchema;
use schemars::{JsonSchema, generate::SchemaSettings};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// A decoded response.
pub struct Decoded<T> {
    /// The response.
    pub value: T,
    /// What did not fit.
    pub misfits: Vec<Misfit>,
}

/// A part of a response that is not as this version expects it.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Misfit {
    /// The name of a required field that is absent.
    Missing(String),
    /// A value of an enum that this version does not know.
    Unknown(String),
}

/// Decodes a response.
///
/// # Errors
/// Fails if a required field has another type.
pub fn decode<T: DeserializeOwned + JsonSchema>(
    response: &Value,
) -> Result<Decoded<T>, serde_json::Error> {
    // Decoding a `Value` itself would rewrite the text of some numbers.
    let from_text = |value: &Value| serde_json::from_str::<T>(&value.to_string());
    let mut misfits = Vec::new();
    let value = from_text(response).or_else(|_| {
        let settings = SchemaSettings::default().with(|settings| settings.inline_subschemas = true);
        let schema = settings.into_generator().into_root_schema_for::<T>();
        let mut fitted = response.clone();
        fit(&mut fitted, schema.as_value().into(), true, &mut misfits);
        from_text(&fitted)
    })?;
    Ok(Decoded { value, misfits })
}

/// Makes a value fit its schema. An absent value is null, before and after.
fn fit(value: &mut Value, schema: OptionSchema<'_>, is_required: bool, misfits: &mut Vec<Misfit>) {
    // An `Option` is the choice of a type or null.
    let schema = schema.any_of().next().unwrap_or(schema);
    if value.is_null() && !is_required {
        return;
    }

    let choices: Vec<&Value> = schema
        .choices()
        .chain(schema.one_of().flat_map(OptionSchema::choices))
        .collect();
    if let Some(first) = choices.first() {
        if !choices.contains(&&*value) {
            let fallback = is_required.then(|| schema.fallback().unwrap_or(first));
            let unknown = std::mem::replace(value, fallback.cloned().unwrap_or_default());
            misfits.extend(
                unknown
                    .as_str()
                    .map(|name| Misfit::Unknown(name.to_owned())),
            );
        }
        return;
    }

    let empty = empty(schema);
    if value.is_null() {
        *value = empty;
    } else if !is_required && !empty.is_null() && discriminant(&empty) != discriminant(value) {
        *value = Value::Null;
    }
    match value {
        Value::Object(fields) if schema.property_schemas().is_some() => {
            fit_fields(fields, schema, misfits);
        }
        Value::Array(items) => {
            let item_schema = schema.items().map_or_default(OptionSchema::from);
            for item in items {
                fit(item, item_schema, true, misfits);
            }
        }
        _ => {}
    }
}

fn fit_fields(
    fields: &mut Map<String, Value>,
    schema: OptionSchema<'_>,
    misfits: &mut Vec<Misfit>,
) {
    let mut original = std::mem::take(fields);
    for (name, property) in schema.properties() {
        let is_required = schema.required().iter().any(|required| required == name);
        let field = original.swap_remove(name);
        if is_required && field.is_none() {
            misfits.push(Misfit::Missing(name.to_owned()));
        }

        let mut field = field.unwrap_or_default();
        fit(&mut field, property, is_required, misfits);
        if is_required || !field.is_null() {
            fields.insert(name.to_owned(), field);
        }
    }
}

fn empty(schema: OptionSchema<'_>) -> Value {
    match schema.types().next() {
        Some("string") => "".into(),
        Some("integer" | "number") => 0.into(),
        Some("boolean") => false.into(),
        Some("array") => Value::Array(Vec::new()),
        Some("object") => Map::new().into(),
        _ => Value::Null,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{
        operations::{
            BottleneckKind, DivergenceCause, TablePage, VerificationVerdict, WorkflowState,
            outcome::ResendStatus,
        },
        resources::{WorkflowVersionView, WorkflowView},
    };

    #[test]
    fn fields_that_an_older_server_lacks_are_empty() {
        let sink = json!({"id": "out", "blocked": "refused"});
        let response = json!({"id": "orders", "status": {"state": "running", "dead_letters": 3, "sinks": [sink]}});
        let decoded = decode::<WorkflowView>(&response).unwrap();

        let status = decoded.value.status.unwrap().status;
        assert_eq!(
            (status.state, status.dead_letters, status.buffered),
            (WorkflowState::Running, Some(3), None)
        );
        assert_eq!(status.sinks[0].trouble.as_ref().unwrap().blocked, "refused");
        assert!(
            decoded
                .misfits
                .contains(&Misfit::Missing("backlog".to_owned()))
        );
    }

    #[test]
    fn unknown_values_of_a_newer_server_are_reported() {
        let lag =
            json!({"age_ms": 9, "behind": true, "bottleneck": {"kind": "network", "id": "x"}});
        let response = json!({"id": "orders", "status": {"state": "asleep", "new": 1.5, "source": {"lag": lag}}});
        let decoded = decode::<WorkflowView>(&response).unwrap();

        let status = decoded.value.status.unwrap().status;
        assert_eq!(status.state, WorkflowState::Unknown);
        assert_eq!(status.lag().unwrap().bottleneck.kind, BottleneckKind::Step);
        for name in ["asleep", "network"] {
            assert!(decoded.misfits.contains(&Misfit::Unknown(name.to_owned())));
        }
    }

    #[test]
    fn i12_unknown_values_never_make_a_table_look_equal() {
        let table = json!({"phase": "new", "last_verification": {"outcome": "new"}, "divergences": [{"cause": "new", "remedy": "new"}]});
        let page = decode::<TablePage>(&json!({"data": [table]}))
            .unwrap()
            .value;

        let table = &page.data[0];
        assert_eq!(table.phase, None);
        assert_eq!(
            table.last_verification.as_ref().unwrap().outcome,
            VerificationVerdict::Inconclusive
        );
        assert_eq!(
            (table.divergences[0].cause, table.divergences[0].remedy),
            (DivergenceCause::Source, None)
        );
    }

    #[test]
    fn request_inside_a_response_may_have_new_fields() {
        let response =
            json!({"job": {"state": "done", "sent": 4, "request": {"from": 1, "new": true}}});
        assert_eq!(
            decode::<ResendStatus>(&response)
                .unwrap()
                .value
                .job
                .unwrap()
                .sent,
            4
        );
    }

    #[test]
    fn text_of_numbers_survives() {
        let response =
            serde_json::from_str(r#"{"document": {"a": 0.0000001, "b": 1.10}}"#).unwrap();
        let version = decode::<WorkflowVersionView>(&response).unwrap().value;
        assert_eq!(
            json!(version.document).to_string(),
            r#"{"a":0.0000001,"b":1.10}"#
        );
    }

    #[test]
    fn unknown_role_reads_as_the_least() {
        let decoded = decode::<crate::resources::UserView>(&json!({"role": "Operator"})).unwrap();
        assert_eq!(decoded.value.role, crate::resources::RoleName::Viewer);
        assert!(
            decoded
                .misfits
                .contains(&Misfit::Unknown("Operator".to_owned()))
        );
    }

    #[test]
    fn only_a_required_field_of_another_type_is_an_error() {
        assert_eq!(
            decode::<WorkflowView>(&json!({"name": 7}))
                .unwrap()
                .value
                .name,
            None
        );
        assert!(decode::<WorkflowView>(&json!({"version": "one"})).is_err());
    }
}
