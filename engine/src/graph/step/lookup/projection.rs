//! Selects which fields of a lookup result are written to messages.

use hermod_sdk::{get_path, set_path};
use serde_json::{Map, Value};

/// The part of a record to write.
pub(super) enum LookupProjection {
    Whole,
    /// An object with these fields.
    Fields(Vec<String>),
    /// The value of this field.
    Value(String),
}

impl LookupProjection {
    pub(super) fn new(fields: Vec<String>, value: Option<String>) -> Self {
        match value {
            Some(path) => Self::Value(path),
            None if fields.is_empty() => Self::Whole,
            None => Self::Fields(fields),
        }
    }

    /// Applies the projection to a record. Missing fields become `null`, so that all messages have
    /// the same structure.
    pub(super) fn apply(&self, record: Value) -> Value {
        let field = |path: &String| get_path(&record, path).cloned().unwrap_or_default();
        match self {
            Self::Whole => record,
            Self::Value(path) => field(path),
            Self::Fields(paths) => {
                let mut selected = Value::Object(Map::new());
                for path in paths {
                    // Fails only for a path below a field that already holds a non-object value.
                    set_path(&mut selected, path, field(path)).ok();
                }
                selected
            }
        }
    }
}
