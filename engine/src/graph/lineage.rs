//! Keeps a message's row schema true while steps change its fields (I12).
//!
//! For each row schema, a step is applied once to a [`probe`]: a document that has a marker in
//! place of each value. Where the markers end up gives the new schema, which therefore does not
//! depend on a row's values. Only columns that the step may have changed are checked per row.

mod events;
mod probe;
mod script;
mod values;

use std::{collections::HashMap, sync::Arc};

use hermod_sdk::{
    FieldPath, Message, Operation, RowMetadata, RowSchema, Transform, TransformError,
    TransformOutputs, internal::EmptyStringFields,
};
use serde_json::Value;

pub(crate) use events::DIVERGED_REASON;
pub(super) use events::forward_event;
pub(super) use probe::{FieldEffect, SchemaProbe, mark, mark_leaves};
pub(super) use script::trace_script;

use probe::TracedColumn;

use super::reach::StepReach;
use crate::primitives::mutex::Mutex;

/// Maximum number of derived schemas cached per step (I9).
const CACHED_SCHEMAS_MAX: usize = 1024;

/// Describes what a step does to the fields of a row.
pub(super) trait TraceFields {
    /// Changes the probe as the step changes a row. A value that is no marker has no known type.
    fn trace(&self, probe: &mut SchemaProbe);

    /// Returns whether the output may depend on a column in a way that the probe does not show.
    fn depends_on(&self, _column: &str) -> bool {
        false
    }

    fn reach(&self) -> StepReach {
        StepReach::Message
    }
}

/// The trace of a step that writes a value of unknown type to this path.
impl TraceFields for FieldPath {
    fn trace(&self, probe: &mut SchemaProbe) {
        // A path that cannot be set fails the rows too.
        self.set(&mut probe.root, Value::Null).ok();
    }
}

/// The schemas that one step derives.
#[derive(Default)]
pub(super) struct DerivedSchemas(Mutex<HashMap<u64, Arc<DerivedSchema>>>);

struct DerivedSchema {
    row_schema: Arc<RowSchema>,
    columns: Vec<TracedColumn>,
}

impl DerivedSchemas {
    /// Replaces the row schema of a step's output, which is still that of its input.
    pub(super) fn retype(&self, step: &dyn TraceFields, message: &mut Message) {
        let Some(row) = message.row().cloned() else {
            return;
        };
        let derived = self.derive(step, row.shape());
        derived.move_empty_strings(row.shape(), message);

        let is_checked = derived.columns.iter().any(|column| column.is_checked);
        let has_marks = !row.unchanged().is_empty() || !row.json_nulls().is_empty();
        if derived.columns.is_empty() {
            message.set_row(None);
        } else if is_checked || has_marks {
            let output = derived.describe(&row, message);
            message.set_row(Some(output));
        } else if derived.row_schema.id() != row.shape().id() {
            message.set_row(Some(RowMetadata::new(Arc::clone(&derived.row_schema))));
        }
    }

    fn derive(&self, step: &dyn TraceFields, input: &RowSchema) -> Arc<DerivedSchema> {
        let cache = || self.0.lock();
        if let Some(derived) = cache().get(&input.id()) {
            return Arc::clone(derived);
        }
        let columns = SchemaProbe::new(input.columns()).traced(step).columns();
        let plain = columns.iter().map(|traced| traced.column.clone());
        let derived = Arc::new(DerivedSchema {
            row_schema: RowSchema::with_origin(plain.collect(), input.origin()),
            columns,
        });
        let mut cache = cache();
        if cache.len() >= CACHED_SCHEMAS_MAX {
            cache.clear();
        }
        cache.insert(input.id(), Arc::clone(&derived));
        derived
    }
}

impl DerivedSchema {
    /// Lets the mark for empty strings follow its columns. A null that the step may have written is
    /// meant as null.
    fn move_empty_strings(&self, input: &RowSchema, message: &mut Message) {
        let Some(mut marked) = EmptyStringFields::take(message) else {
            return;
        };

        let was_marked = |source: u16| {
            let column = input.columns().get(usize::from(source));
            column.is_some_and(|column| marked.names.iter().any(|name| **name == *column.name))
        };
        marked.names = self
            .columns
            .iter()
            .filter(|traced| !traced.is_checked && traced.source.is_some_and(was_marked))
            .map(|traced| traced.column.name.to_string())
            .collect();
        marked.mark(message);
    }

    /// Describes one output row, whose input had the metadata `input`.
    fn describe(&self, input: &RowMetadata, message: &mut Message) -> RowMetadata {
        let from = |traced: &TracedColumn, indexes: &[u16]| {
            traced
                .source
                .is_some_and(|source| indexes.contains(&source))
        };
        let is_delete = message.operation == Operation::Delete;
        let (mut unchanged, mut json_nulls) = (Vec::new(), Vec::new());
        // The columns that differ for this row, by position; `None` if one has no known type.
        let mut replaced = HashMap::new();
        let mut index = 0_u16;
        for (position, traced) in self.columns.iter().enumerate() {
            let name = &*traced.column.name;
            if from(traced, input.unchanged()) && remove_if_null(message, name) {
                unchanged.push(index);
            } else if traced.is_checked && !message.payload.is_empty() {
                let value = message.payload.value().ok().and_then(|row| row.get(name));
                let replacement = match value {
                    Some(value) if !values::fits(&traced.column, value) => {
                        Some(values::widened(&traced.column, value))
                    }
                    None if !is_delete && !traced.column.key => Some(None),
                    _ => None,
                };
                if let Some(column) = replacement {
                    let is_untyped = column.is_none();
                    replaced.insert(position, column);
                    if is_untyped {
                        continue;
                    }
                }
            }
            json_nulls.extend(from(traced, input.json_nulls()).then_some(index));
            index = index.saturating_add(1);
        }
        let row_schema = if replaced.is_empty() {
            Arc::clone(&self.row_schema)
        } else {
            let columns = self.row_schema.columns().iter().enumerate();
            let columns = columns.filter_map(|(position, column)| {
                replaced
                    .remove(&position)
                    .unwrap_or_else(|| Some(column.clone()))
            });
            RowSchema::with_origin(columns.collect(), self.row_schema.origin())
        };
        RowMetadata::new(row_schema)
            .with_unchanged(unchanged)
            .with_json_nulls(json_nulls)
    }
}

/// Removes the null that a step wrote for a value that the source did not send, which would erase
/// the target's. Returns whether the field is now absent.
fn remove_if_null(message: &mut Message, name: &str) -> bool {
    let value = message.payload.value().ok().and_then(|row| row.get(name));
    match value.map(Value::is_null) {
        Some(true) => {
            let fields = message
                .payload
                .value_mut()
                .ok()
                .and_then(Value::as_object_mut);
            fields
                .and_then(|fields| fields.shift_remove(name))
                .is_some()
        }
        Some(false) => false,
        None => true,
    }
}

/// A transform whose changes to fields are applied to row schemas and table events too.
pub(super) struct TracedTransform<T> {
    step: T,
    schemas: DerivedSchemas,
}

impl<T> TracedTransform<T> {
    pub(super) fn new(step: T) -> Self {
        let schemas = DerivedSchemas::default();
        Self { step, schemas }
    }
}

impl<T: Transform + TraceFields> Transform for TracedTransform<T> {
    fn volatile_reads(&self) -> usize {
        self.step.volatile_reads()
    }

    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        if message.table_event().is_some() {
            if let Some(event) = forward_event(&self.step, Some(&self.step), message) {
                outputs.push(event);
            }
            return Ok(());
        }
        if message.row().is_none() {
            return self.step.apply(message, outputs);
        }
        let mut rows = TransformOutputs::default();
        self.step.apply(message, &mut rows)?;
        for (branch, mut row) in rows.drain() {
            self.schemas.retype(&self.step, &mut row);
            outputs.push_to(branch, row);
        }
        Ok(())
    }
}

/// Runs a step on one message, and returns its first output.
fn run_once(step: &dyn Transform, message: Message) -> Option<Message> {
    let mut outputs = TransformOutputs::default();
    step.apply(message, &mut outputs).ok()?;
    let first = outputs.drain().next();
    first.map(|(_, message)| message)
}
