//! The `wait` step: delays messages.

use bytes::Bytes;
use hermod_sdk::{ConnectorConfig, Message, TransformError};
use jiff::tz::TimeZone;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::typed::TypedOperator;
use crate::graph::{
    operator::{
        OperatorContext, OperatorStateStore, StateDecoder, StateEncoder, StatefulOperator,
        decode_message, encode_message,
    },
    timestamp_at,
};
use crate::plan::rename_key;

/// State key prefix for messages, ordered by release time.
const DUE: u8 = 16;

/// State key of the number of messages received.
const RECEIVED: u8 = 17;

/// Number of messages released before yielding to other work.
const RELEASE_BATCH: usize = 256;

/// Configuration for the `wait` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct WaitConfig {
    /// How long to delay each message, measured from its ingest time.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    duration: Option<u64>,
    /// Path of the field that holds the release time. If `for` is also set, it is added to this
    /// time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1))]
    until: Option<String>,
}

impl ConnectorConfig for WaitConfig {
    fn check(&self, problems: &mut hermod_sdk::ConfigProblems) {
        if self.duration.is_none() && self.until.is_none() {
            problems.add("/for", "is missing. Set it to a delay such as `10m`, or set `until` to the path of a timestamp field");
        }
    }

    fn example() -> Value {
        json!({"for": "10m"})
    }
}

pub(super) struct WaitOperator(WaitConfig);

impl TypedOperator for WaitOperator {
    type Config = WaitConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Wait",
        "Delays each message for a fixed time, or until a timestamp in one of its fields. No \
         message is lost or released twice on restart.",
    );

    fn translate(config: &mut Map<String, Value>) {
        rename_key(config, "duration", "for");
    }

    fn from_config(config: WaitConfig) -> Self {
        Self(config)
    }
}

impl StatefulOperator for WaitOperator {
    fn is_relay(&self) -> bool {
        true
    }

    fn delay_ms(&self) -> i64 {
        self.0.duration.unwrap_or(0) as i64
    }

    fn process(
        &self,
        mut message: Message,
        ctx: &mut OperatorContext<'_>,
    ) -> Result<(), TransformError> {
        let base_ms = match &self.0.until {
            None => message.ingest_time_ms,
            Some(path) => timestamp_at(&mut message, path, &TimeZone::UTC)?.as_millisecond(),
        };
        let release_ms = base_ms.saturating_add(self.delay_ms());
        ctx.drop_unneeded_position(&mut message);

        // I4: messages with the same release time keep their order.
        let number = ctx
            .get(&[RECEIVED])
            .map_or(0, |count| StateDecoder::new(count).time());
        ctx.put(
            &[RECEIVED],
            &StateEncoder::default().time(number + 1).into_bytes(),
        );

        let key = StateEncoder::key(DUE).time(release_ms).time(number);
        ctx.put(&key.into_bytes(), &encode_message(&message));
        Ok(())
    }

    fn advance_time(&self, ctx: &mut OperatorContext<'_>) -> bool {
        for _ in 0..RELEASE_BATCH {
            let now = ctx.now_ms();
            let due = ctx.first_of(DUE);
            let due = due.filter(|(key, _)| StateDecoder::for_key(key).time() <= now);
            let due = due.map(|(key, value)| (key.to_vec(), Bytes::copy_from_slice(value)));
            let Some((key, value)) = due else {
                return false;
            };
            ctx.remove(&key);
            if let Some(message) = decode_message(&value) {
                ctx.emit("", message);
            }
        }
        true
    }

    fn has_delayed_messages(&self, ctx: &OperatorContext<'_>) -> bool {
        ctx.first_of(DUE).is_some()
    }

    fn held_messages(&self, store: &OperatorStateStore) -> u64 {
        store.count_of(DUE)
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{OperatorFixture, message};
    use super::*;

    #[test]
    fn releases_messages_unchanged_when_due() {
        let fixture = OperatorFixture::new("wait", &json!({"for": "1s", "until": "at"}), &[]);
        let mut simulator = fixture.start(5000);
        for (id, second) in [
            ("late", 1),
            ("first", 6),
            ("second", 6),
            ("second", 6),
            ("third", 7),
        ] {
            let delayed = message(
                id,
                &format!(r#"{{"at":"1970-01-01T00:00:0{second}Z","n":1.50}}"#),
            );
            assert_eq!(
                simulator.process(delayed).unwrap().len(),
                usize::from(id == "late")
            );
        }
        simulator.timing.now_ms = 7000;
        let released = simulator.advance_time();
        let ids: Vec<&str> = released.iter().map(|message| &*message.id).collect();
        assert_eq!(ids, ["first", "second", "second"]);
        assert!(released[0].payload.bytes().ends_with(b"\"n\":1.50}"));
        assert!(
            simulator
                .process(message("x", "{}"))
                .unwrap_err()
                .reason
                .contains("`at` is missing")
        );
    }

    #[test]
    fn i4_messages_that_are_due_together_keep_their_order() {
        let fixture = OperatorFixture::new("wait", &json!({"for": "1s"}), &[]);
        let mut simulator = fixture.start(0);
        for id in ["c", "a", "b"] {
            let mut delayed = message(id, "{}");
            delayed.ingest_time_ms = 0;
            simulator.process(delayed).unwrap();
        }

        let released = simulator.finish();
        let ids: Vec<&str> = released.iter().map(|message| &*message.id).collect();
        assert_eq!(ids, ["c", "a", "b"]);
    }
}
