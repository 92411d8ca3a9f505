//! The `count` step: adds a running count or sum to each message.

use hermod_sdk::{ConnectorConfig, FieldPath, Message, TransformError, get_path, parse_number};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{expiry, group::GroupByFields, typed::TypedOperator};
use crate::graph::{
    images,
    lineage::DerivedSchemas,
    numeral::DecimalMark,
    operator::{ExactDecimal, OperatorContext, StatefulOperator},
    value::read_summand,
};
use crate::plan::rename_key;

/// Configuration for the `count` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct CountConfig {
    /// Paths of the fields to group by. If unset, all messages are counted together.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    by: Vec<String>,
    /// Path of a numeric field to sum instead of counting messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    /// Path of the field to write the count or sum to.
    #[schemars(length(min = 1), extend("format" = "field"))]
    to: String,
    /// How long a group may go without messages before it is reset.
    #[serde(default = "default_forget_after")]
    #[schemars(range(min = 1, max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    forget_after: u64,
}

fn default_forget_after() -> u64 {
    2_592_000_000
}

impl ConnectorConfig for CountConfig {
    fn example() -> Value {
        json!({"by": ["customer"], "to": "order_number", "forget_after": "30d"})
    }
}

pub(super) struct CountOperator {
    grouping: GroupByFields,
    field: Option<String>,
    to: FieldPath,
    schemas: DerivedSchemas,
    forget_after: i64,
}

impl TypedOperator for CountOperator {
    type Config = CountConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Count",
        "Adds a running count, or the running sum of a field, to each message, per group.",
    );

    fn translate(config: &mut Map<String, Value>) {
        rename_key(config, "outputField", "to");
        if config
            .shift_remove("operation")
            .is_some_and(|operation| operation == "count")
        {
            config.shift_remove("field");
        }
    }

    fn from_config(config: CountConfig) -> Self {
        Self {
            grouping: GroupByFields::new(config.by),
            field: config.field,
            to: FieldPath::new(&config.to),
            schemas: DerivedSchemas::default(),
            forget_after: config.forget_after as i64,
        }
    }
}

impl CountOperator {
    fn increment(&self, message: &mut Message) -> Result<ExactDecimal, TransformError> {
        let Some(path) = &self.field else {
            return Ok(ExactDecimal::one());
        };
        let mark = DecimalMark::from_message(message);
        let root = message.payload.value().map_err(images::to_error)?;
        read_summand(get_path(root, path).unwrap_or(&Value::Null), mark)
            .map(Option::unwrap_or_default)
            .map_err(|error| error.at(path))
    }
}

impl StatefulOperator for CountOperator {
    fn is_relay(&self) -> bool {
        true
    }

    fn process(
        &self,
        mut message: Message,
        cx: &mut OperatorContext<'_>,
    ) -> Result<(), TransformError> {
        let mut view = message.clone();
        images::expose_deleted_row(&mut view);
        let group = self.grouping.key_for(&mut view)?;
        let now = message.ingest_time_ms;

        let mut sum = self.increment(&mut view)?;
        let mut expires_at = i64::MIN;
        for key in group.stored_keys() {
            if let Some((stored_expiry, mut entry)) = expiry::get(&key.0, cx)
                && now < stored_expiry
            {
                sum.add(&ExactDecimal::read(&mut entry));
                expires_at = expires_at.max(stored_expiry);
            }
        }
        if let Some(spelling) = &group.spelling {
            expiry::remove(&spelling.0, cx);
        }

        if !message.payload.is_empty() {
            let root = images::parse_mut(&mut message.payload, "payload")?;
            let value = parse_number(&sum.to_text()).map_or(Value::Null, Value::Number);
            self.to.set(root, value).map_err(images::to_error)?;
        }
        self.schemas.retype(&self.to, &mut message);
        // Extend the expiry in coarse increments, so that not every message has to move it.
        if expires_at <= now + self.forget_after {
            expires_at = now + self.forget_after + self.forget_after / 8;
        }
        expiry::put(&group.key.0, now, expires_at, |entry| sum.write(entry), cx);
        cx.emit("", message);
        Ok(())
    }

    fn observe(&self, message: &Message, cx: &mut OperatorContext<'_>) {
        expiry::observe(message.ingest_time_ms, cx);
    }

    fn expire_overdue(&self, cx: &mut OperatorContext<'_>) -> bool {
        expiry::remove_overdue(cx)
    }

    fn advance_time(&self, cx: &mut OperatorContext<'_>) -> bool {
        expiry::remove_expired(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{OperatorFixture, message};
    use super::*;
    use crate::graph::operator::StateEncoder;

    #[test]
    fn counts_per_group_and_sums_exactly() {
        let fixture = OperatorFixture::new("count", &json!({"by": ["c"], "to": "n"}), &[]);
        let mut simulator = fixture.start(0);
        let payloads = ["a", "b", "a", "a"].map(|group| {
            let out = simulator.process(message("m", &format!(r#"{{"z":1.0,"c":"{group}"}}"#)));
            String::from_utf8(out.unwrap()[0].payload.bytes().to_vec()).unwrap()
        });
        let expected = [("a", 1), ("b", 1), ("a", 2), ("a", 3)];
        assert_eq!(
            payloads,
            expected.map(|(group, n)| format!(r#"{{"z":1.0,"c":"{group}","n":{n}}}"#))
        );

        let fixture = OperatorFixture::new("count", &json!({"field": "v", "to": "sum"}), &[]);
        let mut simulator = fixture.start(0);
        simulator.process(message("1", r#"{"v":0.1}"#)).unwrap();
        let out = simulator.process(message("2", r#"{"v":"0.2"}"#)).unwrap();
        assert_eq!(&*out[0].payload.bytes(), br#"{"v":"0.2","sum":0.3}"#);
    }

    #[test]
    fn groups_spellings_of_a_key_and_continues_the_counts_of_earlier_versions() {
        let fixture = OperatorFixture::new("count", &json!({"by": ["c"], "to": "n"}), &[]);
        let mut simulator = fixture.start(0);
        simulator.put(
            StateEncoder::key(16).text(br#"{"c":"7"}"#),
            StateEncoder::default().time(1000).amount(4).byte(0),
        );

        for (payload, count) in [
            (r#"{"c":"7"}"#, 5),
            (r#"{"c":7.0}"#, 6),
            (r#"{"c":"007"}"#, 1),
            (r#"{"c":null}"#, 1),
            ("{}", 2),
        ] {
            let mut out = simulator.process(message("m", payload)).unwrap();
            assert_eq!(out[0].payload.value().unwrap()["n"], count, "{payload}");
        }
    }

    #[test]
    fn i9_groups_expire_while_messages_flow() {
        let config = json!({"by": ["c"], "to": "n", "forget_after": "1s"});
        let fixture = OperatorFixture::new("count", &config, &[]);
        let mut simulator = fixture.start(0);
        for group in 0..1000 {
            let mut message = message("m", &format!(r#"{{"c":{group}}}"#));
            message.ingest_time_ms = group * 1000;
            simulator.process(message).unwrap();
            assert!(simulator.entries() < 10, "{}", simulator.entries());
        }
    }
}
