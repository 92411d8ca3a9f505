//! Why a document does not fit.

use std::fmt;

use serde_json::Value;

/// Longest pointer that is told, in characters: keys are as long as who sends them likes (I9).
const POINTER_CHARS_MAX: usize = 256;

/// How the reason begins where a document exceeds a size limit.
const TOO_LARGE: &str = "is too large";

/// The first place at which a document does not fit its schema. It holds names of fields, and nothing of what is in them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Misfit {
    /// JSON pointer to it; empty for the document as a whole.
    pub pointer: String,
    /// What is wrong there.
    pub reason: String,
}

impl Misfit {
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        Self {
            pointer: String::new(),
            reason: reason.into(),
        }
    }

    /// Says that a document exceeds a limit.
    pub(crate) fn too_large(why: &str) -> Self {
        Self::new(format!("{TOO_LARGE}: {why}; send it in smaller messages"))
    }

    /// Returns whether the document exceeds a size limit, rather than violating its schema.
    pub fn is_too_large(&self) -> bool {
        self.reason.starts_with(TOO_LARGE)
    }

    /// Says that a value is of another type than what is wanted.
    pub(crate) fn other(value: &Value, wanted: &str) -> Self {
        let found = match value {
            Value::Null => "null",
            Value::Bool(_) => "true or false",
            Value::Number(_) => "a number",
            Value::String(_) => "text",
            Value::Array(_) => "a list",
            Value::Object(_) => "an object",
        };
        Self::new(format!("is {found} and not {wanted}"))
    }

    /// Puts the name of the field in front in which it was found.
    #[must_use]
    pub(crate) fn below(mut self, name: impl fmt::Display) -> Self {
        // Size is a property of the whole document.
        if self.is_too_large() {
            return self;
        }
        let name = name.to_string().replace('~', "~0").replace('/', "~1");
        self.pointer = format!("/{name}{}", self.pointer);
        self
    }
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.pointer.is_empty() {
            return write!(f, "the message {}", self.reason);
        }
        let pointer: String = self.pointer.chars().take(POINTER_CHARS_MAX).collect();
        let more = if pointer.len() < self.pointer.len() {
            "…"
        } else {
            ""
        };
        write!(f, "`{pointer}{more}` {}", self.reason)
    }
}
