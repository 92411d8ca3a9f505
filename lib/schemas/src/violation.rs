//! Schema violations.

use std::fmt;

use serde_json::Value;

/// Maximum displayed length of a JSON pointer, in characters. The sender controls the length of
/// keys (I9).
const POINTER_CHARS_MAX: usize = 256;

/// Prefix of the reason for a document that exceeds a size limit.
const TOO_LARGE: &str = "is too large";

/// The first schema violation in a document. Contains field names, but never field values.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SchemaViolation {
    /// JSON pointer to the offending value; empty for the document as a whole.
    pub pointer: String,
    /// Description of the violation.
    pub reason: String,
}

impl SchemaViolation {
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        Self {
            pointer: String::new(),
            reason: reason.into(),
        }
    }

    /// Creates a violation for a document that exceeds a size limit.
    pub(crate) fn too_large(reason: &str) -> Self {
        Self::new(format!(
            "{TOO_LARGE}: {reason}. Split it into smaller messages"
        ))
    }

    /// Returns whether the document exceeds a size limit, rather than violating its schema.
    pub fn is_too_large(&self) -> bool {
        self.reason.starts_with(TOO_LARGE)
    }

    /// Creates a violation for a value of the wrong type.
    pub(crate) fn type_mismatch(value: &Value, expected: &str) -> Self {
        let actual = match value {
            Value::Null => "null",
            Value::Bool(_) => "a boolean",
            Value::Number(_) => "a number",
            Value::String(_) => "a string",
            Value::Array(_) => "an array",
            Value::Object(_) => "an object",
        };
        Self::new(format!("must be {expected}, but is {actual}"))
    }

    /// Prepends the enclosing field name or index to the pointer.
    #[must_use]
    pub(crate) fn within(mut self, name: impl fmt::Display) -> Self {
        // Size is a property of the whole document.
        if self.is_too_large() {
            return self;
        }
        let name = name.to_string().replace('~', "~0").replace('/', "~1");
        self.pointer = format!("/{name}{}", self.pointer);
        self
    }
}

impl fmt::Display for SchemaViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.pointer.is_empty() {
            return write!(f, "the message {}", self.reason);
        }
        let pointer: String = self.pointer.chars().take(POINTER_CHARS_MAX).collect();
        let ellipsis = if pointer.len() < self.pointer.len() {
            "…"
        } else {
            ""
        };
        write!(f, "`{pointer}{ellipsis}` {}", self.reason)
    }
}
