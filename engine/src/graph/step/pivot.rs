//! The `pivot` and `unpivot` steps: convert an array of name-value pairs to an object, and back.

use hermod_sdk::{
    ColumnKind, ConnectorConfig, Message, Transform, TransformError, TransformOutputs, get_path,
    set_path,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{StepAction, typed::TypedStep};
use crate::graph::{
    images,
    lineage::{FieldEffect, SchemaProbe, TraceFields, mark},
    reach::StepReach,
};

/// Configuration for the `pivot` and `unpivot` steps.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct PivotConfig {
    /// Path of the array or object to replace.
    #[schemars(extend("format" = "field"))]
    field: String,
    /// The field that holds the name in each array element.
    #[serde(default = "default_name")]
    name: String,
    /// The field that holds the value in each array element.
    #[serde(default = "default_value")]
    value: String,
}

fn default_name() -> String {
    "name".to_owned()
}

fn default_value() -> String {
    "value".to_owned()
}

impl ConnectorConfig for PivotConfig {
    fn example() -> Value {
        json!({"field": "attributes", "name": "key"})
    }
}

pub(super) struct PivotStep(PivotConfig);

impl TypedStep for PivotStep {
    type Config = PivotConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Pivot",
        "Converts an array of name-value pairs to an object: `[{name, value}, …]` becomes `{name: value, …}`.",
    );

    fn from_config(config: PivotConfig) -> Result<Self, (&'static str, String)> {
        Ok(Self(config))
    }

    fn into_action(self) -> StepAction {
        StepAction::traced(self)
    }
}

impl Transform for PivotStep {
    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        replace(message, &self.0, outputs, |value| {
            let Value::Array(items) = value else {
                return Err("is not an array".to_owned());
            };
            let mut fields = Map::new();
            for (index, mut item) in items.into_iter().enumerate() {
                let name = match item.get(&self.0.name) {
                    Some(Value::String(name)) => name.clone(),
                    Some(Value::Number(name)) => name.to_string(),
                    _ => return Err(format!("has no `{}` in element {index}", self.0.name)),
                };
                let value = item.get_mut(&self.0.value).map_or(Value::Null, Value::take);
                if fields.insert(name, value).is_some() {
                    return Err(format!("has a duplicate name in element {index}"));
                }
            }
            Ok(Value::Object(fields))
        })
    }
}

pub(super) struct UnpivotStep(PivotConfig);

impl TypedStep for UnpivotStep {
    type Config = PivotConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Unpivot",
        "Converts an object to an array of name-value pairs: `{name: value, …}` becomes `[{name, value}, …]`.",
    );

    fn from_config(config: PivotConfig) -> Result<Self, (&'static str, String)> {
        Ok(Self(config))
    }

    fn into_action(self) -> StepAction {
        StepAction::traced(self)
    }
}

impl Transform for UnpivotStep {
    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        replace(message, &self.0, outputs, |value| {
            let Value::Object(fields) = value else {
                return Err("is not an object".to_owned());
            };
            let items = fields.into_iter().map(|(name, value)| {
                Value::Object(Map::from_iter([
                    (self.0.name.clone(), Value::String(name)),
                    (self.0.value.clone(), value),
                ]))
            });
            Ok(Value::Array(items.collect()))
        })
    }
}

/// Replaces a field with its converted value, if the field exists.
fn replace(
    message: Message,
    config: &PivotConfig,
    outputs: &mut TransformOutputs,
    convert: impl Fn(Value) -> Result<Value, String>,
) -> Result<(), TransformError> {
    images::change_and_emit(message, outputs, |image, _| {
        let Some(value) = get_path(image, &config.field) else {
            return Ok(());
        };
        let converted = convert(value.clone())
            .map_err(|reason| TransformError::new(format!("`{}` {reason}", config.field)))?;
        set_path(image, &config.field, converted).map_err(images::to_error)
    })
}

impl TraceFields for PivotStep {
    fn reach(&self) -> StepReach {
        StepReach::Payload
    }

    fn trace(&self, probe: &mut SchemaProbe) {
        trace(&self.0, probe);
    }
}

impl TraceFields for UnpivotStep {
    fn reach(&self) -> StepReach {
        StepReach::Payload
    }

    fn trace(&self, probe: &mut SchemaProbe) {
        trace(&self.0, probe);
    }
}

fn trace(config: &PivotConfig, probe: &mut SchemaProbe) {
    if let Some(mut value) = get_path(&probe.root, &config.field).cloned() {
        mark(&mut value, FieldEffect::Converted(ColumnKind::Json));
        set_path(&mut probe.root, &config.field, value).ok();
    }
}
