//! Rewrites a table event to describe a step's output rather than its input.

use hermod_sdk::{
    Column, ColumnChange, ColumnKind, Message, RowSchema, TableDefinition, TableEvent, Text,
    Transform,
};
use serde_json::{Map, Value};

use super::{
    TraceFields,
    probe::{SchemaProbe, TracedColumn},
    run_once,
};

/// Metadata key of a table event that a step could not follow. Its value is the reason (I12).
pub(crate) const DIVERGED_REASON: &str = "_hermod_diverged";

/// Returns the event for a step's output, or `None` if the output has none of the table's columns.
/// `transform` computes what the step makes of an added column's value.
pub(in crate::graph) fn forward_event(
    step: &dyn TraceFields,
    transform: Option<&dyn Transform>,
    mut message: Message,
) -> Option<Message> {
    let (columns, origin, changes, definition) = match message.table_event() {
        Some(TableEvent::SchemaChange {
            shape,
            changes,
            definition,
            ..
        }) => (
            shape.columns().to_vec(),
            shape.origin(),
            changes.clone(),
            definition.clone(),
        ),
        _ => (Vec::new(), None, Vec::new(), None),
    };
    // Columns that the changes removed again need markers too.
    let removed = changes.iter().map(|_| Column::new("", ColumnKind::Text));
    let slots: Vec<Column> = columns.iter().cloned().chain(removed).collect();
    let mut probe = SchemaProbe::new(&slots);
    if let Some(fields) = probe.root.as_object_mut() {
        fields.shift_remove("");
    }
    probe.origin = message.clone();
    let output = probe.traced(step);
    if output.is_rerouted && (columns.is_empty() || !changes.is_empty()) {
        let reason = "a step changes the table's name, so its truncate or schema change cannot \
                      be applied to the target";
        message.metadata.set(DIVERGED_REASON, reason);
    }
    if columns.is_empty() {
        return Some(message);
    }
    let traced = output.columns();
    message.set_row(None);
    if output.is_rerouted {
        // With any columns, the event would create a table under the old name.
        let event = TableEvent::schema_change(&RowSchema::with_origin(Vec::new(), origin));
        return (!changes.is_empty()).then(|| message.with_table_event(event));
    }
    if traced.is_empty() {
        return None;
    }
    let mut followed = Vec::new();
    // Undoes one change after the other, and compares the step's output before and after each.
    for (index, change) in changes.iter().enumerate().rev() {
        let before = undo(&probe, change, columns.len() + index);
        match follow(step, transform, change, (&before, &probe)) {
            Ok(changes) => followed.extend(changes.into_iter().rev()),
            Err(column) => message.metadata.set(
                DIVERGED_REASON,
                format!(
                    "a step uses column `{column}`, which was added or renamed, so the rows \
                     already written cannot be updated"
                ),
            ),
        }
        probe = before;
    }
    followed.reverse();
    let definition = definition.map(|definition| map_definition(definition, &columns, &traced));
    let columns = traced.into_iter().map(|traced| traced.column).collect();
    let shape = RowSchema::with_origin(columns, origin);
    Some(message.with_table_event(TableEvent::schema_change_with(&shape, followed, definition)))
}

/// Returns the probe as it was before a change. `spare` is the number of an unused marker.
fn undo(after: &SchemaProbe, change: &ColumnChange, spare: usize) -> SchemaProbe {
    let mut before = after.clone();
    let Some(fields) = before.root.as_object_mut() else {
        return before;
    };
    match change {
        ColumnChange::Added { column, .. } => drop(fields.shift_remove(&**column)),
        ColumnChange::Renamed { from, to } => {
            let marker = fields.shift_remove(&**to);
            fields.extend(marker.map(|marker| (from.to_string(), marker)));
        }
        ColumnChange::Dropped { column } => {
            fields.insert(column.to_string(), after.original(spare));
        }
        _ => {}
    }
    before
}

/// Returns the changes to a step's output for one change to its input, or else the name of the
/// column whose effect on existing rows is unknown.
fn follow(
    step: &dyn TraceFields,
    transform: Option<&dyn Transform>,
    change: &ColumnChange,
    (before, after): (&SchemaProbe, &SchemaProbe),
) -> Result<Vec<ColumnChange>, Text> {
    let (old, new) = (before.traced(step), after.traced(step));
    let fields = |probe: &SchemaProbe| probe.root.as_object().cloned().unwrap_or_default();
    let (mut gone, mut appeared) = (fields(&old), fields(&new));
    gone.retain(|name, _| new.root.get(name).is_none());
    appeared.retain(|name, _| old.root.get(name).is_none());
    let is_rest_equal = fields(&new)
        .iter()
        .all(|(name, value)| old.root.get(name).is_none_or(|old| old == value));
    let is_known = is_rest_equal && !old.is_uncertain && !new.is_uncertain;
    match change {
        // Targets keep their columns, so existing rows need no update.
        ColumnChange::Dropped { .. } => {
            let names = gone.keys().map(|name| Text::from(name.as_str()));
            Ok(names
                .map(|column| ColumnChange::Dropped { column })
                .collect())
        }
        ColumnChange::Renamed { from, to } => {
            let is_used = step.depends_on(from) || step.depends_on(to);
            let renames = appeared.iter().map(|(to, value)| {
                let (from, _) = gone.iter().find(|(_, old)| *old == value)?;
                let (from, to) = (Text::from(from.as_str()), Text::from(to.as_str()));
                Some(ColumnChange::Renamed { from, to })
            });
            let renames = renames.collect::<Option<Vec<_>>>();
            let is_complete = is_known && !is_used && gone.len() == appeared.len();
            renames.filter(|_| is_complete).ok_or_else(|| to.clone())
        }
        ColumnChange::Added { column, value } => {
            let additions = appeared.iter().map(|(name, marker)| {
                let value = if after.root.get(&**column) == Some(marker) {
                    value.clone()
                } else {
                    compute(transform?, after, (column, value), name)?
                };
                let column = Text::from(name.as_str());
                Some(ColumnChange::Added { column, value })
            });
            let additions = additions.collect::<Option<Vec<_>>>();
            let is_complete = is_known && !step.depends_on(column) && gone.is_empty();
            additions
                .filter(|_| is_complete)
                .ok_or_else(|| column.clone())
        }
        _ => Err(Text::new()),
    }
}

/// Returns the output field `name` for a row that has a value in a column.
fn compute(
    transform: &dyn Transform,
    probe: &SchemaProbe,
    (column, value): (&Text, &Value),
    name: &str,
) -> Option<Value> {
    [Map::new(), probe.sample_row()]
        .into_iter()
        .find_map(|mut row| {
            row.insert(column.to_string(), value.clone());
            let mut output = run_once(transform, Message::new("probe", Value::Object(row)))?;
            output.payload.value().ok()?.get(name).cloned()
        })
}

/// Keeps the indexes and defaults of the columns that the step copies, under their new names.
fn map_definition(
    mut definition: TableDefinition,
    input: &[Column],
    output: &[TracedColumn],
) -> TableDefinition {
    let rename = |name: &mut Text| {
        let source = input.iter().position(|column| column.name == *name);
        let copy = output.iter().find(|traced| {
            traced.is_copy && source.is_some() && traced.source.map(usize::from) == source
        });
        copy.map(|traced| *name = traced.column.name.clone())
            .is_some()
    };
    definition
        .indexes
        .retain_mut(|index| index.columns.iter_mut().all(&rename));
    definition.defaults.retain_mut(|(name, _)| rename(name));
    definition
}
