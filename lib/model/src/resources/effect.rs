//! What an action on a workflow would do.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What an action would do.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ActionPreview")]
pub struct ActionPreview<Effect = ActionEffect> {
    /// Its effects, if it is possible.
    pub effects: Vec<Effect>,
    /// Why it is not possible now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
}

/// One effect of an action.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct ActionEffect {
    /// The sink that it concerns. Absent if it concerns the whole workflow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sink: Option<String>,
    /// One or more sentences.
    pub message: String,
    /// Whether data is removed, or never delivered.
    pub destructive: bool,
}

impl ActionEffect {
    /// Creates an effect on the whole workflow.
    pub fn of_workflow(message: impl Into<String>) -> Self {
        Self {
            sink: None,
            message: message.into(),
            destructive: false,
        }
    }

    /// Creates an effect from the rest of a sentence about a sink.
    pub fn of_sink(sink: &str, predicate: &str) -> Self {
        Self {
            sink: Some(sink.to_owned()),
            message: format!("Sink `{sink}` {predicate}"),
            destructive: false,
        }
    }

    /// Marks the effect as one that removes data.
    #[must_use]
    pub fn destructive(self) -> Self {
        Self {
            destructive: true,
            ..self
        }
    }
}

impl ActionPreview {
    /// Creates the preview of an action that is not possible.
    pub fn refused(reason: impl Into<String>) -> Self {
        Self {
            effects: Vec::new(),
            refusal: Some(reason.into()),
        }
    }

    /// Creates the preview of an action that is possible.
    pub fn of(effects: impl IntoIterator<Item = ActionEffect>) -> Self {
        Self {
            effects: effects.into_iter().collect(),
            refusal: None,
        }
    }
}
