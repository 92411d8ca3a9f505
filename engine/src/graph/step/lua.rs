//! The `lua` step: runs a Lua script on each message.

use hermod_sdk::{ConnectorConfig, Message, Transform, TransformError, TransformOutputs};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{StepAction, typed::TypedStep};
use crate::graph::lineage::{SchemaProbe, TraceFields, trace_script};

/// Configuration for the `lua` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct LuaConfig {
    /// The Lua script. It reads and modifies the payload in `msg`. `drop()` drops the message,
    /// `emit(value)` emits new messages in its place, and `error("why")` sends it to the
    /// dead-letter queue. `metadata`, `message.id`, `message.table` and `message.key` are also
    /// available.
    #[schemars(length(min = 1), extend("format" = "script"))]
    script: String,
}

impl ConnectorConfig for LuaConfig {
    fn example() -> Value {
        json!({"script": "local total = 0\nfor _, item in ipairs(msg.items) do total = total + item.price end\nmsg.total = total"})
    }
}

#[cfg(feature = "lua")]
pub(super) struct LuaStep(hermod_language::LuaScript);

/// Stub for builds without the `lua` feature.
#[cfg(not(feature = "lua"))]
pub(super) struct LuaStep;

impl TypedStep for LuaStep {
    type Config = LuaConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Lua",
        "Runs a Lua script on each message, for logic that a `mapping` program cannot express. \
         Available if Hermod was built with the `lua` feature.",
    );

    #[cfg(feature = "lua")]
    fn from_config(config: LuaConfig) -> Result<Self, (&'static str, String)> {
        let script = hermod_language::LuaScript::compile(&config.script);
        script
            .map(Self)
            .map_err(|errors| ("script", errors.to_string()))
    }

    #[cfg(not(feature = "lua"))]
    fn from_config(_: LuaConfig) -> Result<Self, (&'static str, String)> {
        let message = "cannot run because Lua is not built into this binary. Build with the `lua` feature, or \
         use a `mapping` step with a VRL program";
        Err(("script", message.to_owned()))
    }

    fn into_action(self) -> StepAction {
        StepAction::traced(self)
    }
}

impl Transform for LuaStep {
    #[cfg(feature = "lua")]
    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        let emitted = self
            .0
            .run(message)
            .map_err(super::super::script::runtime_error)?;
        for message in emitted {
            outputs.push(message);
        }
        Ok(())
    }

    #[cfg(not(feature = "lua"))]
    fn apply(&self, _: Message, _: &mut TransformOutputs) -> Result<(), TransformError> {
        Err(TransformError::new("Lua is not built into this binary"))
    }
}

impl TraceFields for LuaStep {
    fn trace(&self, probe: &mut SchemaProbe) {
        let may_reroute = self.depends_on("message");
        trace_script(self, None, may_reroute, probe);
    }

    #[cfg(feature = "lua")]
    fn depends_on(&self, column: &str) -> bool {
        self.0.mentions(column)
    }
}
