//! Derives the rows that the copy should hold by applying the workflow's steps to source rows.
//!
//! A step may use more than a row's values: the clock, random numbers, or the operation, ID and time
//! of the message. To find out, a row is evaluated as two messages that differ in all of these.

use std::collections::BTreeSet;

use hermod_engine::RowSteps;
use hermod_sdk::{
    Column, ColumnKind, Message, Operation, Payload, RowMetadata, RowSchema, Text,
    scan::{ScannedRow, TableDescription, TableScan, unquote},
};
use serde_json::Value;
use tokio::time::Instant;

use super::{all_columns, page::Pager};
use crate::{interruption::Interruption, pace::Pace};

/// Stands for a value that is not known, and matches any other.
pub(super) const UNKNOWN: &[u8] = b"?";

/// Stands for the values of a row on which a step fails, and matches no other.
pub(super) const FAILED: &[u8] = b"!";

/// Number of rows from which the fields and the key of the steps' output are inferred.
const SAMPLE_ROWS: usize = 100;

/// The two messages' times differ in every part, from the year to the millisecond.
const TIMES_MS: [i64; 2] = [1_700_000_000_000, 1_750_000_123_456];

/// Where an expected value comes from.
pub(super) struct FieldOrigin<'a> {
    pub(super) field: &'a str,
    /// The source column that it equals, if there is one.
    pub(super) column: Option<usize>,
    pub(super) is_key: bool,
}

/// A message as it reaches the sink.
struct Output {
    message: Message,
    /// The fields of its payload as JSON text. SQL NULL is empty.
    fields: Vec<(String, Vec<u8>)>,
}

impl Output {
    fn new(mut message: Message) -> Result<Self, Interruption> {
        let row = message.row();
        let json_nulls = row.into_iter().flat_map(|row| {
            let columns = row.json_nulls().iter();
            columns.filter_map(|index| row.shape().columns().get(usize::from(*index)))
        });
        let json_nulls: Vec<Text> = json_nulls.map(|column| column.name.clone()).collect();
        let Ok(Value::Object(members)) = message.payload.value() else {
            let reason = "the sink does not receive its rows as JSON objects";
            return Err(Interruption::Unverifiable(reason.to_owned()));
        };
        let field = |(name, value): (&String, &Value)| {
            let is_null = value.is_null() && json_nulls.iter().all(|other| **other != **name);
            let json = if is_null {
                String::new()
            } else {
                value.to_string()
            };
            (name.clone(), json.into_bytes())
        };
        let fields = members.iter().map(field).collect();
        Ok(Self { message, fields })
    }

    fn get(&self, field: &str) -> Option<&[u8]> {
        let mut fields = self.fields.iter();
        fields
            .find(|(name, _)| name == field)
            .map(|(_, json)| &json[..])
    }

    fn table(&self) -> [Text; 3] {
        let message = &self.message;
        [&message.database, &message.schema, &message.table].map(Text::clone)
    }
}

fn is_same_value(one: &[u8], other: &[u8]) -> bool {
    let (one, other) = (String::from_utf8_lossy(one), String::from_utf8_lossy(other));
    one.is_empty() == other.is_empty() && unquote(&one) == unquote(&other)
}

/// Turns source rows into expected rows.
pub(super) struct Projection {
    steps: RowSteps,
    /// A message of the source table, without a payload.
    template: Message,
    row_metadata: RowMetadata,
    /// The table that the steps' output belongs to.
    output_table: Option<[Text; 3]>,
    /// The fields that depend on more than the row.
    volatile: BTreeSet<String>,
    /// What went wrong with a row. A visitor cannot return it.
    fault: Option<Interruption>,
    row: ScannedRow,
}

impl Projection {
    pub(super) fn new(steps: RowSteps, source: &TableDescription) -> Self {
        let row_metadata = RowMetadata::new(RowSchema::new(source.columns.clone()));
        let mut template = Message::new(Text::new(), Payload::absent())
            .with_operation(Operation::Snapshot)
            .with_table(source.table.clone())
            .with_row(row_metadata.clone());
        template.database = source.database.clone();
        template.schema = source.schema.clone();
        Self {
            steps,
            template,
            row_metadata,
            output_table: None,
            volatile: BTreeSet::new(),
            fault: None,
            row: ScannedRow::default(),
        }
    }

    pub(super) fn is_volatile(&self, field: &str) -> bool {
        self.volatile.contains(field)
    }

    pub(super) fn take_fault(&mut self) -> Option<Interruption> {
        self.fault.take()
    }

    /// Returns the message of a row that has all source columns.
    fn message(&self, row: &ScannedRow, operation: Operation) -> Message {
        let (mut payload, mut json_nulls) = (vec![b'{'], Vec::new());
        for (index, column) in self.row_metadata.shape().columns().iter().enumerate() {
            let separator = if index == 0 { "" } else { "," };
            let label = format!("{separator}{}:", Value::from(&*column.name));
            payload.extend_from_slice(label.as_bytes());
            let value = row.get(index);
            json_nulls.extend((value.trim_ascii() == b"null").then_some(index as u16));
            payload.extend_from_slice(if value.is_empty() { b"null" } else { value });
        }
        payload.push(b'}');
        let is_change = operation != Operation::Snapshot;
        let mut message = (self.template.clone().with_operation(operation))
            .with_key(operation.name())
            .with_row(self.row_metadata.clone().with_json_nulls(json_nulls));
        message.id = operation.name().into();
        message.ingest_time_ms = TIMES_MS[usize::from(is_change)];
        message.event_time_ms = Some(message.ingest_time_ms);
        message.before = is_change.then(|| payload.clone().into());
        message.payload = payload.into();
        message
    }

    /// Returns the sink's input for a row, or `None` if a step fails.
    fn evaluate(
        &mut self,
        row: &ScannedRow,
        operation: Operation,
    ) -> Result<Option<Vec<Output>>, Interruption> {
        let message = self.message(row, operation);
        let Some(messages) = self.steps.apply(message) else {
            return Ok(None);
        };
        let rows = messages.into_iter();
        let rows = rows.filter(|message| message.operation != Operation::Delete);
        let outputs = rows.map(Output::new).collect::<Result<Vec<_>, _>>()?;
        for output in &outputs {
            let table = output.table();
            if *self.output_table.get_or_insert_with(|| table.clone()) != table {
                let reason = "the steps route its rows to several tables";
                return Err(Interruption::Unverifiable(reason.to_owned()));
            }
        }
        Ok(Some(outputs))
    }

    /// Like [`evaluate`](Self::evaluate), and also finds the row's volatile fields.
    fn evaluate_twice(&mut self, row: &ScannedRow) -> Result<Option<Vec<Output>>, Interruption> {
        let first = self.evaluate(row, Operation::Snapshot)?;
        let second = self.evaluate(row, Operation::Update)?;
        if first.as_ref().map(Vec::len) != second.as_ref().map(Vec::len) {
            let reason = "whether a row reaches the sink depends on more than its values";
            return Err(Interruption::Unverifiable(reason.to_owned()));
        }
        for (one, other) in first.iter().flatten().zip(second.iter().flatten()) {
            let names = one.fields.iter().chain(&other.fields).map(|(name, _)| name);
            let volatile = names.filter(|name| one.get(name) != other.get(name));
            self.volatile.extend(volatile.cloned());
        }
        Ok(first)
    }

    /// Emits the expected rows for a source row. If `is_thorough`, volatile values are unknown.
    pub(super) fn project<'a>(
        &mut self,
        source: &ScannedRow,
        origins: &(impl Iterator<Item = FieldOrigin<'a>> + Clone),
        is_thorough: bool,
        mut emit: impl FnMut(&ScannedRow),
    ) {
        if self.steps.is_passthrough() {
            self.row.clear();
            for origin in origins.clone() {
                self.row
                    .push(origin.column.map_or(UNKNOWN, |index| source.get(index)));
            }
            return emit(&self.row);
        }
        let outputs = if is_thorough {
            self.evaluate_twice(source)
        } else {
            self.evaluate(source, Operation::Snapshot)
        };
        let outputs: Vec<Option<Output>> = match outputs {
            Ok(Some(outputs)) => outputs.into_iter().map(Some).collect(),
            Ok(None) => vec![None],
            Err(fault) => return self.fault = Some(fault),
        };
        for output in &outputs {
            self.row.clear();
            for origin in origins.clone() {
                let key = origin.column.filter(|_| origin.is_key);
                let key = key.map(|index| source.get(index));
                let value = match output {
                    None => key.unwrap_or(FAILED),
                    Some(_) if is_thorough && self.volatile.contains(origin.field) => UNKNOWN,
                    Some(output) => output.get(origin.field).unwrap_or(UNKNOWN),
                };
                if key.is_some_and(|key| outputs.len() > 1 || !is_same_value(key, value)) {
                    return self.fault = Some(Interruption::Reopen);
                }
                self.row.push(value);
            }
            emit(&self.row);
        }
    }
}

/// What the first rows reveal about the steps' output.
pub(super) struct Sample {
    /// A message as the sink receives it.
    pub(super) message: Message,
    pub(super) fields: Vec<Column>,
    /// For each field, the source column that it equals in every sampled row.
    pub(super) copied_from: Vec<Option<usize>>,
    pub(super) has_steps: bool,
    pub(super) has_fan_out: bool,
    pub(super) drops_deletes: bool,
    pub(super) looked_up: Vec<String>,
    pub(super) volatile: BTreeSet<String>,
}

impl Sample {
    /// Reads rows until some reach the sink. Without steps, it reads nothing.
    pub(super) async fn take(
        source: &mut dyn TableScan,
        projection: &mut Projection,
        pace: &mut Pace,
    ) -> Result<Self, Interruption> {
        let columns = all_columns(source);
        let mut sample = Self {
            message: projection.template.clone(),
            fields: source.description().columns.clone(),
            copied_from: columns.iter().copied().map(Some).collect(),
            has_steps: !projection.steps.is_passthrough(),
            has_fan_out: false,
            drops_deletes: false,
            looked_up: projection.steps.looked_up_fields().to_vec(),
            volatile: BTreeSet::new(),
        };
        let (mut pager, mut rows) = (Pager::default(), Vec::new());
        let (mut has_rows, mut has_failures) = (false, false);
        while sample.has_steps && rows.is_empty() {
            let visit = |row: &ScannedRow| {
                if rows.len() >= SAMPLE_ROWS {
                    return;
                }
                match projection.evaluate_twice(row) {
                    Ok(Some(outputs)) => {
                        sample.has_fan_out |= outputs.len() > 1;
                        let outputs = outputs.into_iter().take(SAMPLE_ROWS);
                        rows.extend(outputs.map(|output| (row.clone(), output)));
                    }
                    Ok(None) => has_failures = true,
                    Err(fault) => projection.fault = Some(fault),
                }
            };
            let started = Instant::now();
            let Some(count) = pager.next(source, &columns, pace.rows(), visit).await? else {
                break;
            };
            projection.take_fault().map_or(Ok(()), Err)?;
            has_rows |= count > 0;
            pace.finish_range(started, count).await;
        }
        if rows.is_empty() && has_failures {
            let reason = "a step fails on its rows, and none reaches the sink";
            return Err(Interruption::Inconclusive(reason.to_owned()));
        }
        if rows.is_empty() && has_rows {
            let reason = "none of its rows reaches the sink";
            return Err(Interruption::Unverifiable(reason.to_owned()));
        }
        sample.infer(&rows, source.description(), projection);
        Ok(sample)
    }

    fn infer(
        &mut self,
        rows: &[(ScannedRow, Output)],
        source: &TableDescription,
        projection: &mut Projection,
    ) {
        let Some((first_row, first)) = rows.first() else {
            return;
        };
        self.message = first.message.clone();
        self.fields.clear();
        for (_, output) in rows {
            for (name, _) in &output.fields {
                if self.fields.iter().all(|field| *field.name != **name) {
                    let known = output
                        .message
                        .row()
                        .and_then(|row| row.shape().column(name));
                    let unknown = || Column::new(name.as_str(), ColumnKind::Other);
                    self.fields.push(known.cloned().unwrap_or_else(unknown));
                }
            }
        }
        let copied_from = |field: &Column| {
            let is_copy = |index: &usize| {
                rows.iter().all(|(row, output)| {
                    let value = output.get(&field.name);
                    value.is_some_and(|value| is_same_value(value, row.get(*index)))
                })
            };
            let mut columns = source.columns.iter();
            let namesake = columns.position(|column| column.name == field.name);
            let others = source.key.iter().copied().chain(0..source.columns.len());
            namesake.into_iter().chain(others).find(is_copy)
        };
        self.copied_from = self.fields.iter().map(copied_from).collect();
        self.volatile.clone_from(&projection.volatile);
        // A comparison with the clock can have the same result in both evaluations. If not every
        // read of the clock has shown its effect, any computed field may depend on it.
        if self.volatile.len() < projection.steps.volatile_reads() {
            let fields = self.fields.iter().zip(&self.copied_from);
            let computed = fields.filter(|(_, column)| column.is_none());
            self.volatile
                .extend(computed.map(|(field, _)| field.name.to_string()));
        }
        let delete = projection.message(first_row, Operation::Delete);
        let is_delete = |message: &Message| message.operation == Operation::Delete;
        let outputs = projection.steps.apply(delete);
        self.drops_deletes = outputs.is_some_and(|outputs| !outputs.iter().any(is_delete));
    }
}
