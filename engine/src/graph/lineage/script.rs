//! Traces a script, which cannot run on markers, by running it on a sample row.
//!
//! Another row may take another branch, so every field that the script can reach is checked per row.

use hermod_sdk::{ColumnKind, Message, Operation, Transform};
use serde_json::{Map, Value};

use super::{
    probe::{FieldEffect, SchemaProbe, mark},
    run_once, values,
};

/// Traces a script. `fields` are the top-level fields that it can reach, if that is known, and
/// `may_reroute` is whether it can change the table's name.
pub(in crate::graph) fn trace_script(
    script: &dyn Transform,
    fields: Option<&[String]>,
    may_reroute: bool,
    probe: &mut SchemaProbe,
) {
    let is_reachable = |name: &String| fields.is_none_or(|fields| fields.contains(name));
    let (sample, origin) = (probe.sample_row(), &probe.origin);
    let mut input = Message::new("probe", Value::Object(sample.clone()))
        .with_operation(Operation::Create)
        .with_table(origin.table.clone());
    (input.database, input.schema) = (origin.database.clone(), origin.schema.clone());
    let output = run_once(script, input);
    let is_same_table = output.as_ref().is_some_and(|output| {
        output.table == origin.table
            && output.schema == origin.schema
            && output.database == origin.database
    });
    probe.is_rerouted = may_reroute && !is_same_table;
    let row = output.and_then(|mut output| output.payload.value().ok()?.as_object().cloned());
    let Some(row) = row else {
        probe.is_uncertain = fields.is_none();
        for (name, value) in probe.root.as_object_mut().into_iter().flatten() {
            if is_reachable(name) {
                mark(value, FieldEffect::Uncertain);
            }
        }
        return;
    };
    let traced = row.iter().map(|(name, value)| {
        let marker = if sample.contains_key(name) && !is_reachable(name) {
            probe.root.get(name).cloned()
        } else {
            find_origin(name, value, (&sample, &row), probe)
        };
        (name.clone(), marker.unwrap_or_else(|| value.clone()))
    });
    let traced: Map<String, Value> = traced.collect();
    probe.root = Value::Object(traced);
}

/// Returns the marker for a field of the output, if it is a column that was kept, moved or changed
/// within its type.
fn find_origin(
    name: &str,
    value: &Value,
    (sample, output): (&Map<String, Value>, &Map<String, Value>),
    probe: &SchemaProbe,
) -> Option<Value> {
    let marked = |name: &str, effect: FieldEffect| {
        let mut marker = probe.root.get(name)?.clone();
        mark(&mut marker, effect);
        Some(marker)
    };
    if sample.get(name) == Some(value) {
        return marked(name, FieldEffect::Uncertain);
    }
    // Booleans are equal by chance, so only one that is gone can have moved.
    let mut equal = sample.iter().filter(|(other, old)| {
        *old == value && (!value.is_boolean() || !output.contains_key(other.as_str()))
    });
    if let Some((from, _)) = equal.next() {
        return marked(from, FieldEffect::Uncertain);
    }
    let (_, column) = probe.slot(probe.root.get(name)?)?;
    // Any string would pass for one of these.
    let is_unverifiable = matches!(
        column.kind,
        ColumnKind::Bytes | ColumnKind::Interval | ColumnKind::TimeOffset | ColumnKind::Other
    );
    if is_unverifiable && !value.is_null() {
        return None;
    }
    let effect = match values::widened(column, value)? {
        _ if value.is_null() || values::fits(column, value) => FieldEffect::Changed,
        wider => FieldEffect::Converted(wider.kind),
    };
    marked(name, effect)
}
