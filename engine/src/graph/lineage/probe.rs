//! A document that stands for all rows of a schema.
//!
//! A value is a marker: a string with the number of its column and what has happened to it. A list
//! is an array with one element. JSON is an object, with its marker under [`TAG`], so that steps
//! can reach into it.

use hermod_sdk::{Column, ColumnKind, Message};
use serde_json::{Map, Value, json};

use super::{TraceFields, values};

/// The first character of a marker, and the key of an object's marker.
const TAG: &str = "\0";

/// What a step did to a value.
#[derive(Clone, Copy)]
pub(in crate::graph) enum FieldEffect {
    /// It may have replaced it in some rows.
    Uncertain,
    /// It replaced it with a value of unknown type.
    Changed,
    /// It converted it to this type.
    Converted(ColumnKind),
    /// It replaced it with text that is the same for different values.
    Redacted,
}

/// A column of a step's output.
pub(super) struct TracedColumn {
    pub(super) column: Column,
    /// Index of the input column that it is made from.
    pub(super) source: Option<u16>,
    /// Whether each row's value must be checked against the type.
    pub(super) is_checked: bool,
    /// Whether it has the input column's values.
    pub(super) is_copy: bool,
}

/// The probe for a schema.
#[derive(Clone)]
pub(in crate::graph) struct SchemaProbe {
    pub(in crate::graph) root: Value,
    /// The columns by number: the row's own, then the fields of structs.
    slots: Vec<Column>,
    /// The initial value of each of the row's own columns.
    originals: Vec<Value>,
    /// A message without a payload that names the table.
    pub(super) origin: Message,
    /// Whether the step's effect on some column is unknown.
    pub(super) is_uncertain: bool,
    /// Whether the step may send the rows to another table.
    pub(super) is_rerouted: bool,
}

fn read_marker(value: &Value) -> Option<(usize, &str)> {
    match value {
        Value::String(text) => {
            let (number, effect) = text.strip_prefix(TAG)?.split_once(':')?;
            Some((number.parse().ok()?, effect))
        }
        Value::Array(items) => read_marker(items.first()?),
        other => read_marker(other.get(TAG)?),
    }
}

/// Records an effect on a whole value.
pub(in crate::graph) fn mark(value: &mut Value, effect: FieldEffect) {
    let Some((number, _)) = read_marker(value) else {
        return;
    };
    let effect_text = match effect {
        FieldEffect::Uncertain => "?".to_owned(),
        FieldEffect::Changed => "!".to_owned(),
        FieldEffect::Redacted => "#".to_owned(),
        FieldEffect::Converted(kind) => json!(kind).to_string(),
    };
    let marker = Value::from(format!("{TAG}{number}:{effect_text}"));
    let keeps_shape = matches!(effect, FieldEffect::Uncertain | FieldEffect::Changed);
    match value {
        Value::Array(items) if keeps_shape => items.iter_mut().for_each(|item| mark(item, effect)),
        Value::Object(fields) if keeps_shape => drop(fields.insert(TAG.to_owned(), marker)),
        other => *other = marker,
    }
}

/// Records an effect on every scalar within a value.
pub(in crate::graph) fn mark_leaves(value: &mut Value, effect: FieldEffect) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| mark_leaves(item, effect)),
        Value::Object(fields) => fields
            .values_mut()
            .for_each(|field| mark_leaves(field, effect)),
        scalar => mark(scalar, effect),
    }
}

impl SchemaProbe {
    pub(super) fn new(columns: &[Column]) -> Self {
        let mut slots = columns.to_vec();
        let numbered = columns.iter().enumerate();
        let originals: Vec<Value> = numbered
            .map(|(number, column)| initial_value(number, column, &mut slots))
            .collect();
        let names = columns.iter().map(|column| column.name.to_string());
        Self {
            root: Value::Object(names.zip(originals.iter().cloned()).collect()),
            slots,
            originals,
            origin: Message::new("probe", "").with_table("table"),
            is_uncertain: false,
            is_rerouted: false,
        }
    }

    /// Returns the probe after a step.
    pub(super) fn traced(&self, step: &dyn TraceFields) -> Self {
        let mut probe = self.clone();
        step.trace(&mut probe);
        probe
    }

    /// Returns the initial value of one of the row's own columns.
    pub(super) fn original(&self, number: usize) -> Value {
        self.originals.get(number).cloned().unwrap_or_default()
    }

    /// Returns the column that a value is made from, and its number.
    pub(super) fn slot(&self, value: &Value) -> Option<(usize, &Column)> {
        let (number, _) = read_marker(value)?;
        Some((number, self.slots.get(number)?))
    }

    /// Returns a row with a distinct, typical value in each field.
    pub(super) fn sample_row(&self) -> Map<String, Value> {
        let fields = self.root.as_object().into_iter().flatten();
        let samples = fields.filter_map(|(name, value)| {
            let (number, column) = self.slot(value)?;
            Some((name.clone(), values::sample(column, number)))
        });
        samples.collect()
    }

    /// Returns the fields whose types are known, as the columns of a row.
    pub(super) fn columns(&self) -> Vec<TracedColumn> {
        let fields = self.root.as_object().into_iter().flatten();
        let fields = fields.filter(|(name, _)| *name != TAG);
        let mut columns: Vec<TracedColumn> = fields
            .filter_map(|(name, value)| self.column(name, value))
            .collect();
        // Without any of the row's own columns, the output is not that row, and has no key.
        if columns.iter().any(|traced| traced.source.is_some()) {
            self.place_key(&mut columns);
        }
        columns
    }

    /// Gives each key column's role to one output column.
    fn place_key(&self, columns: &mut Vec<TracedColumn>) {
        let keys = (0_u16..).zip(&self.slots[..self.originals.len()]);
        let mut is_redacted = false;
        for (rank, (number, key)) in (0_u16..).zip(keys.filter(|(_, column)| column.key)) {
            // A step that reorders the columns does not reorder the key.
            let key_position = key.key_position.or(Some(rank));
            let is_heir = |traced: &TracedColumn| traced.source == Some(number);
            let same_name = columns.iter().position(|t| t.column.name == key.name);
            let heir = same_name.filter(|index| is_heir(&columns[*index]));
            let heir = heir
                .or_else(|| columns.iter().position(is_heir))
                .or(same_name);
            if let Some(index) = heir {
                let column = &mut columns[index].column;
                (column.key, column.nullable) = (true, key.nullable);
                column.key_position = key_position;
                column.ignores_case = key.ignores_case;
                let marker = self.root.get(&*column.name).and_then(read_marker);
                is_redacted |= marker.is_some_and(|(_, effect)| effect == "#");
                continue;
            }
            // A key that was dropped or overwritten still identifies the row.
            let value = self.root.get(&*key.name).filter(|value| !value.is_null());
            let column = value.and_then(|value| values::widened(key, value));
            let mut traced = TracedColumn {
                column: column.unwrap_or_else(|| key.clone()),
                source: None,
                is_checked: true,
                is_copy: false,
            };
            traced.column.key_position = key_position;
            columns.insert(usize::from(number).min(columns.len()), traced);
        }

        let positions = columns.iter().filter_map(|it| it.column.key_position);
        let is_in_table_order = positions.is_sorted();
        for traced in columns {
            // I12: a redacted key would merge different rows.
            traced.column.key &= !is_redacted;
            traced.column.key_position.take_if(|_| is_in_table_order);
        }
    }

    fn column(&self, name: &str, value: &Value) -> Option<TracedColumn> {
        let mut column = self.element(value)?.layout();
        (column.name, column.key) = (name.into(), false);
        let marker = read_marker(value).filter(|(number, _)| *number < self.originals.len());
        let is_exact = marker.is_some_and(|(number, _)| self.originals[number] == *value);
        let is_copy = is_exact || marker.is_some_and(|(_, effect)| effect == "?");
        let own = marker.map(|(number, _)| &self.slots[number]);
        // An element or a member may be null although its column is not.
        column.nullable |= !is_copy || own.is_none_or(|own| own.list != column.list);
        if own.is_some_and(|own| own.list != column.list) {
            column.native = "".into();
        }
        Some(TracedColumn {
            column,
            source: marker.and_then(|(number, _)| u16::try_from(number).ok()),
            is_checked: !is_exact,
            is_copy,
        })
    }

    /// Returns the type of a value, if it is known.
    fn element(&self, value: &Value) -> Option<Column> {
        match value {
            Value::Array(items) => {
                let mut column = self.element(items.first()?).filter(|item| !item.list)?;
                column.list = true;
                Some(column)
            }
            Value::Object(members) => {
                let own = self.slot(value).map(|(_, column)| column.clone());
                let is_opaque = own.as_ref().is_some_and(|own| own.fields.is_empty());
                let members = members.iter().filter(|(name, _)| *name != TAG);
                let fields = members.map(|(name, value)| Some(self.column(name, value)?.column));
                let fields = fields
                    .collect::<Option<Vec<Column>>>()
                    .filter(|_| !is_opaque);
                let fields = fields.unwrap_or_default();
                let new_struct = || (!fields.is_empty()).then(|| Column::new("", ColumnKind::Json));
                let mut column = own.or_else(new_struct)?;
                (column.fields, column.list) = (fields, false);
                Some(column)
            }
            scalar => {
                let (number, effect) = read_marker(scalar)?;
                let mut column = self.slots.get(number)?.clone();
                let kind = match effect {
                    "" | "?" | "!" => None,
                    "#" => Some(ColumnKind::Text),
                    kind => serde_json::from_str::<ColumnKind>(kind).ok(),
                };
                if let Some(kind) = kind {
                    let is_dynamic = column.dynamic;
                    column = Column::new("", kind);
                    column.dynamic = is_dynamic;
                } else if effect == "!" {
                    // The name of an enum or a domain promises certain values.
                    column.native = "".into();
                }
                column.list = false;
                Some(column)
            }
        }
    }
}

fn initial_value(number: usize, column: &Column, slots: &mut Vec<Column>) -> Value {
    let mut value = Value::from(format!("{TAG}{number}:"));
    if column.kind == ColumnKind::Json {
        let mut members = Map::from_iter([(TAG.to_owned(), value)]);
        for field in &column.fields {
            slots.push(field.clone());
            let member = initial_value(slots.len() - 1, field, slots);
            members.insert(field.name.to_string(), member);
        }
        value = Value::Object(members);
    }
    if column.list {
        Value::Array(vec![value])
    } else {
        value
    }
}
