//! The `validate` step: fails messages that do not match a schema.

use hermod_schemas::{Schema, SchemaDefinition, SchemaKind};
use hermod_sdk::{ConnectorConfig, Message, Transform, TransformError, TransformOutputs};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::typed::TypedStep;
use crate::{graph::schema_gate, plan::text_of};

/// Configuration for the `validate` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct ValidateConfig {
    /// A JSON Schema, given inline or as a string.
    schema: Value,
}

impl ConnectorConfig for ValidateConfig {
    fn example() -> Value {
        json!({"schema": {"type": "object", "required": ["id"]}})
    }
}

pub(super) struct ValidateStep(Schema);

impl TypedStep for ValidateStep {
    type Config = ValidateConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Validate",
        "Fails messages that do not match a schema. They go to the `error` branch if it is \
         connected, and otherwise become dead letters.",
    );

    fn from_config(config: ValidateConfig) -> Result<Self, (&'static str, String)> {
        let definition = SchemaDefinition::new(SchemaKind::Json, text_of(&config.schema));
        let schema = Schema::compile(&definition);
        Ok(Self(schema.map_err(|error| ("schema", error.message))?))
    }
}

impl Transform for ValidateStep {
    fn apply(
        &self,
        mut message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        if let Some(violation) = schema_gate::find_violation(&self.0, &mut message) {
            return Err(TransformError::new(format!(
                "does not match the schema: {violation}"
            )));
        }
        outputs.push(message);
        Ok(())
    }
}
