//! The `drop_fields` step: removes fields from the payload.

use hermod_sdk::{
    ConnectorConfig, FieldPath, Message, Transform, TransformError, TransformOutputs, get_path,
    set_path,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{StepAction, typed::TypedStep};
use crate::graph::{
    images,
    lineage::{SchemaProbe, TraceFields},
    reach::StepReach,
};

/// Configuration for the `drop_fields` step.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Config")]
pub(super) struct DropFieldsConfig {
    /// Paths of the fields to remove. `*` matches all elements of an array or all fields of an
    /// object.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    fields: Vec<String>,
    /// Paths of the only fields to keep. Use instead of `fields`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    only: Vec<String>,
}

impl ConnectorConfig for DropFieldsConfig {
    fn example() -> Value {
        json!({"fields": ["internal", "items.*.cost"]})
    }
}

pub(super) enum DropFieldsStep {
    Remove(Vec<FieldPath>),
    KeepOnly(Vec<String>),
}

impl TypedStep for DropFieldsStep {
    type Config = DropFieldsConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Drop fields",
        "Removes the listed fields from the payload, or keeps only the listed fields.",
    );

    fn from_config(config: DropFieldsConfig) -> Result<Self, (&'static str, String)> {
        match (config.fields.is_empty(), config.only.is_empty()) {
            (false, true) => Ok(Self::Remove(
                config
                    .fields
                    .iter()
                    .map(|path| FieldPath::new(path))
                    .collect(),
            )),
            (true, false) => Ok(Self::KeepOnly(config.only)),
            (true, true) => Err(("fields", "must list at least one field".to_owned())),
            (false, false) => Err((
                "only",
                "cannot be combined with `fields`. Set only one of them".to_owned(),
            )),
        }
    }

    fn into_action(self) -> StepAction {
        StepAction::traced(self)
    }
}

impl Transform for DropFieldsStep {
    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        images::change_and_emit(message, outputs, |image, image_name| {
            self.drop_from(image, image_name)
        })
    }
}

impl DropFieldsStep {
    fn drop_from(&self, image: &mut Value, image_name: &str) -> Result<(), TransformError> {
        match self {
            Self::Remove(paths) => paths.iter().for_each(|path| {
                path.remove(image);
            }),
            Self::KeepOnly(paths) => {
                images::ensure_object(image, image_name)?;
                let mut kept = Value::Object(Map::new());
                for path in paths {
                    if let Some(value) = get_path(image, path) {
                        set_path(&mut kept, path, value.clone()).map_err(images::to_error)?;
                    }
                }
                *image = kept;
            }
        }
        Ok(())
    }
}

impl TraceFields for DropFieldsStep {
    fn reach(&self) -> StepReach {
        match self {
            Self::Remove(paths) => StepReach::of(paths),
            Self::KeepOnly(_) => StepReach::Payload,
        }
    }

    fn trace(&self, probe: &mut SchemaProbe) {
        // A probe on which the step fails stands for rows on which it fails.
        self.drop_from(&mut probe.root, "payload").ok();
    }
}
