//! The `outbox` step: turns the rows of a transactional outbox table into events.

use std::collections::BTreeMap;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use hermod_sdk::{
    ColumnKind, ConnectorConfig, Message, Operation, Payload, Transform, TransformError,
    TransformOutputs,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{StepAction, typed::TypedStep};
use crate::{
    graph::{images, reach::StepReach},
    plan::text_of,
};

/// The placeholder in `topic`.
const ROUTE_VALUE: &str = "{value}";

/// Configuration for the `outbox` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Config")]
pub(super) struct OutboxConfig {
    /// The name of the outbox table, with or without its schema. Messages of other tables pass
    /// unchanged. If unset, every message is an outbox row.
    #[serde(skip_serializing_if = "Option::is_none")]
    table: Option<String>,
    /// The column with the event's unique ID, which becomes the message ID and the header `id`.
    id_column: String,
    /// The column that becomes the message key. Events with the same key stay in order.
    key_column: String,
    /// The column with the event's body. If it is NULL, the event is a tombstone.
    payload_column: String,
    /// The column whose value replaces `{value}` in `topic`.
    route_by: String,
    /// The event's destination, which sinks read as `{table}`.
    topic: String,
    /// A map from header names to the columns that hold their values. NULL sets no header.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    headers: BTreeMap<String, String>,
    /// Whether to drop updates of outbox rows. Otherwise they become dead letters.
    ignore_updates: bool,
}

/// The defaults of Debezium's outbox event router.
impl Default for OutboxConfig {
    fn default() -> Self {
        Self {
            table: None,
            id_column: "id".to_owned(),
            key_column: "aggregateid".to_owned(),
            payload_column: "payload".to_owned(),
            route_by: "aggregatetype".to_owned(),
            topic: format!("outbox.event.{ROUTE_VALUE}"),
            headers: BTreeMap::new(),
            ignore_updates: false,
        }
    }
}

impl ConnectorConfig for OutboxConfig {
    fn example() -> Value {
        json!({"table": "outbox", "headers": {"type": "type"}})
    }
}

pub(super) struct OutboxStep(OutboxConfig);

impl TypedStep for OutboxStep {
    type Config = OutboxConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Outbox router",
        "Turns each row inserted into a transactional outbox table into an event with its own ID, \
         key, headers and topic. Deletes and truncates of the table are dropped.",
    );

    fn from_config(config: OutboxConfig) -> Result<Self, (&'static str, String)> {
        let literal = config.topic.replace(ROUTE_VALUE, "x");
        if literal.is_empty() || literal.contains(['{', '}']) {
            let message = format!("must be a name, whose only placeholder is `{ROUTE_VALUE}`");
            return Err(("topic", message));
        }
        Ok(Self(config))
    }

    fn into_action(self) -> StepAction {
        StepAction::Reshape(Box::new(self), StepReach::Message)
    }
}

impl Transform for OutboxStep {
    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        let is_outbox =
            self.0.table.as_deref().is_none_or(|table| {
                *table == *message.table || *table == *message.qualified_table()
            });
        if !is_outbox {
            outputs.push(message);
            return Ok(());
        }
        match message.operation {
            // Applications clean up the table, often in the transaction that inserts the row.
            _ if message.table_event().is_some() => {}
            Operation::Delete => {}
            Operation::Update if self.0.ignore_updates => {}
            Operation::Update => {
                let reason = "an outbox row was updated, but its event has been published; insert \
                              a new row instead, or set `ignore_updates`";
                return Err(TransformError::new(reason));
            }
            _ => outputs.push(self.event(message)?),
        }
        Ok(())
    }
}

impl OutboxStep {
    fn event(&self, mut message: Message) -> Result<Message, TransformError> {
        let config = &self.0;
        let mut payload = message.payload.clone();
        let row = payload.value().map_err(images::to_error)?;
        let required = |column: &str| {
            let value = text(field(row, column)?);
            value.ok_or_else(|| TransformError::new(format!("outbox column `{column}` is NULL")))
        };
        let id = required(&config.id_column)?;
        message.table = if config.topic.contains(ROUTE_VALUE) {
            config
                .topic
                .replace(ROUTE_VALUE, &required(&config.route_by)?)
                .into()
        } else {
            config.topic.as_str().into()
        };
        message.key = text(field(row, &config.key_column)?).map(Bytes::from);
        let body = message
            .row()
            .and_then(|row| row.column(&config.payload_column));
        let kind = body.map(|(_, column)| column.kind);
        message.payload = match (field(row, &config.payload_column)?, kind) {
            (Value::Null, _) => Payload::absent(),
            (Value::String(body), Some(ColumnKind::Bytes)) => {
                let bytes = BASE64_STANDARD.decode(body).map_err(|_| {
                    let column = &config.payload_column;
                    TransformError::new(format!("outbox column `{column}` is not valid base64"))
                });
                bytes?.into()
            }
            (Value::String(body), kind) if kind != Some(ColumnKind::Json) => body.clone().into(),
            (document, _) => message.payload.derived(document.clone()),
        };
        for (header, column) in &config.headers {
            if let Some(value) = text(field(row, column)?) {
                message.set_header(header.as_str(), value);
            }
        }
        message.set_header("id", id.clone());
        (message.id, message.operation, message.before) = (id.into(), Operation::Event, None);
        message.set_row(None);
        Ok(message)
    }
}

fn field<'a>(row: &'a Value, column: &str) -> Result<&'a Value, TransformError> {
    let missing = || TransformError::new(format!("the outbox row has no column `{column}`"));
    row.get(column).ok_or_else(missing)
}

fn text(value: &Value) -> Option<String> {
    (!value.is_null()).then(|| text_of(value))
}
