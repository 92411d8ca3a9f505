//! The `foreach` step: emits one message per array element.

use hermod_sdk::{
    ConnectorConfig, Message, Operation, Payload, Transform, TransformError, TransformOutputs,
    get_path, set_path,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{StepAction, typed::TypedStep};
use crate::graph::{
    images,
    lineage::{SchemaProbe, TraceFields},
    reach::StepReach,
};

/// Maximum number of messages produced from one message. Sinks receive them in one batch (I9).
const MESSAGES_MAX: usize = 100_000;
/// Maximum total size of those messages, in bytes.
const BYTES_MAX: usize = 32 << 20;
/// Maximum bytes of output kept as parsed JSON, which can take 50 times the size of its text.
const PARSED_BYTES_MAX: usize = 1 << 20;

/// Configuration for the `foreach` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct ForeachConfig {
    /// Path of the array. A message is dropped if the array is missing or empty.
    #[schemars(extend("format" = "field"))]
    field: String,
    /// Whether to emit the whole payload with the array replaced by one element, instead of the
    /// element alone.
    #[serde(default)]
    keep_rest: bool,
}

impl ConnectorConfig for ForeachConfig {
    fn example() -> Value {
        json!({"field": "items", "keep_rest": true})
    }
}

pub(super) struct ForeachStep(ForeachConfig);

impl TypedStep for ForeachStep {
    type Config = ForeachConfig;

    const ABOUT: (&'static str, &'static str) = (
        "For each element",
        "Emits one message per array element. Each ID consists of the original message ID and \
         the element's index.",
    );

    const GO_KEYS: &'static [(&'static str, &'static str)] = &[("arrayPath", "field")];

    fn from_config(config: ForeachConfig) -> Result<Self, (&'static str, String)> {
        Ok(Self(config))
    }

    fn into_action(self) -> StepAction {
        StepAction::traced(self)
    }
}

impl ForeachStep {
    /// Returns the elements of the configured array, or `None` if the field is absent or null.
    fn items(&self, root: &Value, is_deleted: bool) -> Result<Option<Vec<Value>>, TransformError> {
        match get_path(root, &self.0.field) {
            None if is_deleted => {
                let message = format!(
                    "the row was deleted, and the source does not provide the previous value of `{}`",
                    self.0.field
                );
                Err(TransformError::new(message))
            }
            None | Some(Value::Null) => Ok(None),
            Some(Value::Array(items)) => Ok(Some(items.clone())),
            Some(_) => {
                let message = format!("`{}` is not an array", self.0.field);
                Err(TransformError::new(message))
            }
        }
    }
}

impl Transform for ForeachStep {
    fn apply(
        &self,
        mut message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        // For a delete, use the before image and emit a delete for each element.
        let is_deleted = message.operation == Operation::Delete && message.payload.is_empty();
        if let Some(before) = message.before.take().filter(|_| is_deleted) {
            message.payload = before.into();
        }
        let root = message.payload.value().map_err(images::to_error)?;
        let Some(items) = self.items(root, is_deleted)? else {
            return Ok(());
        };
        let rest = if self.0.keep_rest {
            let root = message.payload.value_mut().map_err(images::to_error)?;
            set_path(root, &self.0.field, Value::Null).map_err(images::to_error)?;
            Some(root.clone())
        } else {
            None
        };
        if items.len() > MESSAGES_MAX {
            let message = format!(
                "the array has {} elements, but the maximum is {MESSAGES_MAX}",
                items.len()
            );
            return Err(TransformError::new(message));
        }
        let origin = message.payload.derived(Value::Null);
        let mut bytes = 0;
        for (index, item) in items.into_iter().enumerate() {
            let payload = match &rest {
                Some(rest) => {
                    let mut document = rest.clone();
                    set_path(&mut document, &self.0.field, item).map_err(images::to_error)?;
                    document
                }
                None => item,
            };
            let mut payload = origin.derived(payload);
            if bytes > PARSED_BYTES_MAX {
                payload = payload.bytes().into();
            }
            let (payload, before) = if is_deleted {
                (Payload::absent(), Some(payload.bytes()))
            } else {
                (payload, None)
            };
            let element = Message {
                id: format!("{}/{index}", message.id).into(),
                payload,
                before,
                ..message.clone()
            };
            bytes += element.size();
            if bytes > BYTES_MAX {
                let message = format!("the elements expand to more than {} MiB", BYTES_MAX >> 20);
                return Err(TransformError::new(message));
            }
            outputs.push(element);
        }
        Ok(())
    }
}

impl TraceFields for ForeachStep {
    fn reach(&self) -> StepReach {
        StepReach::Payload
    }

    fn trace(&self, probe: &mut SchemaProbe) {
        let array = get_path(&probe.root, &self.0.field);
        // The elements of an array in a JSON column are JSON too.
        let element = array.map(|array| array.get(0).unwrap_or(array).clone());
        match element {
            Some(element) if self.0.keep_rest => {
                set_path(&mut probe.root, &self.0.field, element).ok();
            }
            None if self.0.keep_rest => {}
            element => probe.root = element.unwrap_or_default(),
        }
    }
}
