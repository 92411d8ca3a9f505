//! The node `foreach`: makes a message of each element of a list.

use hermod_sdk::{
    ConnectorConfig, Message, Operation, Outputs, Payload, Transform, TransformError, get_path,
    set_path,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::typed::TypedNode;

/// Most messages that are made of one: sinks are given them together (I9).
const MESSAGES_MAX: usize = 100_000;
/// Most bytes of them.
const BYTES_MAX: usize = 32 << 20;
/// Most bytes of them that are kept as parsed JSON, which takes up to 50 times its text.
const PARSED_BYTES_MAX: usize = 1 << 20;

/// Settings of the node `foreach`.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub(super) struct Config {
    /// Path of the list. A message without it, or with an empty one, is dropped on purpose.
    #[schemars(extend("format" = "field"))]
    field: String,
    /// Whether each message is the whole payload with one element in place of the list, and not that element alone.
    #[serde(default)]
    keep_rest: bool,
}

impl ConnectorConfig for Config {
    fn example() -> Value {
        json!({"field": "items", "keep_rest": true})
    }
}

pub(super) struct Foreach(Config);

impl TypedNode for Foreach {
    type Config = Config;

    const ABOUT: (&'static str, &'static str) = (
        "For each element",
        "Makes a message of each element of a list. Its id is that of the message, and its place in the list.",
    );

    const KEYS_OF_GO: &'static [(&'static str, &'static str)] = &[("arrayPath", "field")];

    fn make(config: Config) -> Result<Self, (&'static str, String)> {
        Ok(Self(config))
    }
}

impl Transform for Foreach {
    fn apply(&self, mut message: Message, outputs: &mut Outputs) -> Result<(), TransformError> {
        let failed = |error: &dyn std::fmt::Display| TransformError::new(error.to_string());
        // A document that is deleted is what it was: each of its elements is deleted.
        let is_gone = message.operation == Operation::Delete && message.payload.is_empty();
        if let Some(before) = message.before.take().filter(|_| is_gone) {
            message.payload = before.into();
        }
        let root = message.payload.value().map_err(|error| failed(&error))?;
        let items = match get_path(root, &self.0.field) {
            None if is_gone => {
                let message = format!(
                    "it is deleted, and the source does not tell what `{}` was",
                    self.0.field
                );
                return Err(TransformError::new(message));
            }
            None | Some(Value::Null) => return Ok(()),
            Some(Value::Array(items)) => items.clone(),
            Some(_) => {
                let message = format!("`{}` is not a list", self.0.field);
                return Err(TransformError::new(message));
            }
        };
        let rest = if self.0.keep_rest {
            let root = message
                .payload
                .value_mut()
                .map_err(|error| failed(&error))?;
            set_path(root, &self.0.field, Value::Null).map_err(|error| failed(&error))?;
            Some(root.clone())
        } else {
            None
        };
        if items.len() > MESSAGES_MAX {
            let message = format!("{} elements; {MESSAGES_MAX} are allowed", items.len());
            return Err(TransformError::new(message));
        }
        let origin = message.payload.derived(Value::Null);
        let mut bytes = 0;
        for (at, item) in items.into_iter().enumerate() {
            let payload = match &rest {
                Some(rest) => {
                    let mut whole = rest.clone();
                    set_path(&mut whole, &self.0.field, item).map_err(|error| failed(&error))?;
                    whole
                }
                None => item,
            };
            let mut payload = origin.derived(payload);
            if bytes > PARSED_BYTES_MAX {
                payload = payload.bytes().into();
            }
            let (payload, before) = if is_gone {
                (Payload::absent(), Some(payload.bytes()))
            } else {
                (payload, None)
            };
            let made = Message {
                id: format!("{}/{at}", message.id).into(),
                payload,
                before,
                ..message.clone()
            };
            bytes += made.size();
            if bytes > BYTES_MAX {
                let message = format!("its elements make more than {} MiB", BYTES_MAX >> 20);
                return Err(TransformError::new(message));
            }
            outputs.push(made);
        }
        Ok(())
    }
}
