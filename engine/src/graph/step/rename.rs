//! The `rename` step: renames fields.

use std::collections::BTreeMap;

use hermod_sdk::{
    ConnectorConfig, FieldPath, Message, Transform, TransformError, TransformOutputs, get_path,
    set_path,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{StepAction, typed::TypedStep};
use crate::graph::{
    images,
    lineage::{FieldEffect, SchemaProbe, TraceFields, mark},
    reach::StepReach,
};

/// Configuration for the `rename` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct RenameConfig {
    /// A map from current field paths to new paths. Fields that do not exist are skipped.
    #[schemars(length(min = 1))]
    fields: BTreeMap<String, String>,
}

impl ConnectorConfig for RenameConfig {
    fn example() -> Value {
        json!({"fields": {"customer_no": "customer.id"}})
    }
}

pub(super) struct RenameStep(Vec<(String, String)>);

impl TypedStep for RenameStep {
    type Config = RenameConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Rename fields",
        "Renames fields or moves them within the payload.",
    );

    fn from_config(config: RenameConfig) -> Result<Self, (&'static str, String)> {
        Ok(Self(config.fields.into_iter().collect()))
    }

    fn into_action(self) -> StepAction {
        StepAction::traced(self)
    }
}

impl Transform for RenameStep {
    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        images::change_and_emit(message, outputs, |image, image_name| {
            images::ensure_object(image, image_name)?;
            // Remove all fields before inserting any, so that names can be swapped.
            let values: Vec<_> = self
                .0
                .iter()
                .map(|(from, _)| take_field(image, from))
                .collect();
            for ((_, to), value) in self.0.iter().zip(values) {
                if let Some(value) = value {
                    set_path(image, to, value).map_err(images::to_error)?;
                }
            }
            Ok(())
        })
    }
}

fn take_field(image: &mut Value, path: &str) -> Option<Value> {
    let value = get_path(image, path).cloned()?;
    FieldPath::new(path).remove(image);
    Some(value)
}

impl TraceFields for RenameStep {
    fn reach(&self) -> StepReach {
        let paths = self.0.iter().flat_map(|(from, to)| [from, to]);
        StepReach::Fields(paths.cloned().collect())
    }

    fn trace(&self, probe: &mut SchemaProbe) {
        let root = &mut probe.root;
        let values: Vec<_> = self
            .0
            .iter()
            .map(|(from, _)| take_field(root, from))
            .collect();
        for ((_, to), value) in self.0.iter().zip(values) {
            match value {
                // A path that cannot be set fails the rows too.
                Some(value) => drop(set_path(root, to, value)),
                // A row may have the field although its schema does not.
                None => {
                    FieldPath::new(to).change(root, &mut |old| mark(old, FieldEffect::Uncertain));
                }
            }
        }
    }
}
