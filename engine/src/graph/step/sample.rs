//! The `sample` step: passes a percentage of messages.
//!
//! Sampling is based on the message ID, so a message that is re-evaluated after a sink outage or a
//! crash gets the same decision.

use hermod_sdk::{
    ConnectorConfig, Message, Transform, TransformError, TransformOutputs, fingerprint,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::typed::TypedStep;

/// Configuration for the `sample` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct SampleConfig {
    /// The average percentage of messages to pass. The rest are dropped.
    #[schemars(range(min = 0.0, max = 100.0))]
    percent: f64,
}

impl ConnectorConfig for SampleConfig {
    fn example() -> Value {
        json!({"percent": 5})
    }
}

pub(super) struct SampleStep {
    /// Messages whose hash is below this value pass.
    threshold: u64,
}

/// Number of possible hash values.
const HASH_RANGE: u64 = 1 << 32;

impl TypedStep for SampleStep {
    type Config = SampleConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Sample",
        "Passes a percentage of messages, selected by message ID.",
    );

    const GO_KEYS: &'static [(&'static str, &'static str)] = &[("percentage", "percent")];

    fn from_config(config: SampleConfig) -> Result<Self, (&'static str, String)> {
        let threshold = (config.percent / 100.0 * HASH_RANGE as f64).round();
        Ok(Self {
            threshold: threshold as u64,
        })
    }
}

impl Transform for SampleStep {
    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        // The high bits of this hash depend on every byte.
        let hash = fingerprint(message.id.as_bytes()).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        if hash < self.threshold {
            outputs.push(message);
        }
        Ok(())
    }
}
