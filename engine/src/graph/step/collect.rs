//! The `collect` step: combines several messages into one.

use bytes::Bytes;
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, FieldPath, Message, Operation, Payload, TransformError,
    get_path, parse_stored_json,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{expiry, group::GroupByFields, typed::TypedOperator};
use crate::graph::{
    branch::OutputBranches,
    images,
    lineage::{DerivedSchemas, SchemaProbe, TraceFields},
    numeral::DecimalMark,
    operator::{
        OperatorContext, OperatorStateStore, StateDecoder, StateEncoder, StatefulOperator,
        decode_message, encode_message,
    },
    value::CombinedDecimalMark,
};
use crate::plan::rename_key;

/// The optional branch for groups that timed out before they were full.
const INCOMPLETE: &str = "incomplete";

/// State key prefix for collected messages, keyed by group and index.
const ITEM: u8 = 19;

/// Group key for the messages derived from one input message. No field-based group has this key.
const ONE_MESSAGE: &[u8] = &[0];

/// Maximum number of messages, and of bytes, that are combined into one message (I9).
const ITEMS_MAX: u64 = 100_000;
const BYTES_MAX: u64 = 32 << 20;

/// Configuration for the `collect` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct CollectConfig {
    /// Paths of the fields to group by. Messages with the same values are combined.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    by: Vec<String>,
    /// The number of messages to combine. The result is emitted as soon as this many have arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = ITEMS_MAX))]
    size: Option<u64>,
    /// How long to wait for more messages after the first one arrives. Defaults to 10 seconds if
    /// `by` or `size` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    within: Option<u64>,
    /// Path of the field to collect from each message. All other fields are taken from the first
    /// message. If unset, whole payloads are collected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("format" = "field"))]
    field: Option<String>,
    /// Path of the field to write the array to. If unset, the array replaces `field`, or else
    /// becomes the payload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1))]
    to: Option<String>,
    /// Whether to merge the collected objects into one instead of building an array. If several
    /// have the same field, the last one wins.
    #[serde(default)]
    merge: bool,
}

impl ConnectorConfig for CollectConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        let paths = [("/field", &self.field), ("/to", &self.to)];
        for (pointer, path) in paths {
            if path.as_ref().is_some_and(|path| path.contains('*')) {
                problems.add(
                    pointer,
                    "must name a single field; wildcards are not allowed",
                );
            }
        }
    }

    fn example() -> Value {
        json!({"size": 100, "within": "5s", "to": "orders"})
    }
}

pub(super) struct CollectOperator {
    grouping: GroupByFields,
    /// Batch size and timeout. If `None`, the messages derived from one input message are combined.
    batching: Option<(u64, i64)>,
    field: Option<(String, FieldPath)>,
    to: Option<FieldPath>,
    merge: bool,
    schemas: DerivedSchemas,
}

impl TypedOperator for CollectOperator {
    type Config = CollectConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Collect",
        "Combines several messages into one. By default, it recombines the messages that a \
         `foreach` or parallel branches derived from one message, in array order. With `by`, \
         `size` or `within`, it batches consecutive messages.",
    );

    fn translate(config: &mut Map<String, Value>) {
        rename_key(config, "targetField", "to");
    }

    fn from_config(config: CollectConfig) -> Self {
        let is_batched = !config.by.is_empty() || config.size.is_some() || config.within.is_some();
        let size = config.size.unwrap_or(ITEMS_MAX);
        let batching = is_batched.then(|| (size, config.within.unwrap_or(10_000) as i64));
        let to = config.to.as_ref().or(config.field.as_ref());
        Self {
            to: to.map(|path| FieldPath::new(path)),
            grouping: GroupByFields::new(config.by),
            batching,
            field: config.field.map(|path| {
                let field = FieldPath::new(&path);
                (path, field)
            }),
            merge: config.merge,
            schemas: DerivedSchemas::default(),
        }
    }

    fn branches() -> OutputBranches {
        OutputBranches::with_optional(&[INCOMPLETE])
    }
}

/// The current size of a group.
#[derive(Clone, Copy, Default)]
struct CollectedSize {
    count: u64,
    bytes: u64,
}

impl CollectedSize {
    fn load(group: &[u8], cx: &OperatorContext<'_>) -> Option<(i64, Self)> {
        let (expires_at, mut entry) = expiry::get(group, cx)?;
        let (count, bytes) = (entry.time() as u64, entry.time() as u64);
        Some((expires_at, Self { count, bytes }))
    }
}

impl TraceFields for CollectOperator {
    fn trace(&self, probe: &mut SchemaProbe) {
        let (Some((path, field)), Some(to)) = (&self.field, &self.to) else {
            // Whole payloads are collected, so the output has none of their columns.
            probe.root = Value::Null;
            return;
        };
        let element = get_path(&probe.root, path).cloned().filter(|_| !self.merge);
        field.remove(&mut probe.root);
        let combined = element.map_or(Value::Null, |element| Value::Array(vec![element]));
        to.set(&mut probe.root, combined).ok();
    }
}

impl CollectOperator {
    /// Extracts the value to collect from a message, leaving a placeholder for the result.
    fn extract_value(&self, message: &mut Message) -> Result<Value, TransformError> {
        let root = images::parse_mut(&mut message.payload, "payload")?;
        let value = match &self.field {
            None => std::mem::replace(root, Value::Object(Map::new())),
            Some((path, field)) => {
                let value = get_path(root, path).cloned();
                field.remove(root);
                value.ok_or_else(|| TransformError::new(format!("`{path}` is missing")))?
            }
        };
        if self.merge && !value.is_object() {
            return Err(TransformError::new(
                "the value is not an object, so it cannot be merged",
            ));
        }
        if let Some(to) = &self.to {
            to.set(root, Value::Null).map_err(images::to_error)?;
        }
        Ok(value)
    }

    /// Emits a group as one message.
    fn emit_group(&self, group: &[u8], branch: &str, cx: &mut OperatorContext<'_>) {
        let prefix = StateEncoder::key(ITEM).text(group).into_bytes();
        let (mut keys, mut ids, mut values, mut first) = (Vec::new(), Vec::new(), Vec::new(), None);
        let mut marks = Vec::new();
        for (key, entry) in cx.with_prefix(&prefix) {
            let mut reader = StateDecoder::new(entry);
            keys.push(key.to_vec());
            ids.push(String::from_utf8_lossy(reader.text()).into_owned());
            values.push(parse_stored_json(reader.text()).unwrap_or(Value::Null));
            let encoded = reader.text();
            first = first.or_else(|| decode_message(&Bytes::copy_from_slice(encoded)));
            // Versions before 0.3.0 stored no decimal separator.
            marks.push((!reader.is_empty()).then(|| reader.byte()));
        }
        for key in &keys {
            cx.remove(key);
        }
        expiry::remove(group, cx);
        let Some(mut message) = first else { return };
        combine_decimal_marks(&mut message, &values, &marks);
        if self.batching.is_none() {
            values = sort_by_element_index(&ids, values);
        }
        let combined = if self.merge {
            let mut combined = Value::Object(Map::new());
            for value in values {
                merge(&mut combined, value);
            }
            combined
        } else {
            Value::Array(values)
        };
        let payload = match (&self.to, message.payload.value_mut()) {
            (Some(to), Ok(root)) => {
                // Cannot fail: the placeholder was set when the first message arrived.
                drop(to.set(root, combined));
                message.payload
            }
            _ => Payload::from(combined),
        };
        message.payload = payload;
        self.schemas.retype(self, &mut message);
        if self.batching.is_some() {
            message.operation = Operation::Event;
            message.key = (!self.grouping.is_empty()).then(|| group.to_vec().into());
            message.id = format!("{}/{}", cx.id_prefix(), message.id).into();
        } else if message.operation == Operation::Delete {
            message.before = Some(message.payload.bytes());
            message.payload = Payload::absent();
        }
        cx.emit(branch, message);
    }

    /// Emits a group that has timed out, and returns whether there was one.
    fn emit_expired(&self, group: Option<Vec<u8>>, cx: &mut OperatorContext<'_>) -> bool {
        let Some(group) = group else { return false };
        let is_incomplete =
            cx.has_output(INCOMPLETE) && self.batching.is_some_and(|(size, _)| size < ITEMS_MAX);
        self.emit_group(&group, if is_incomplete { INCOMPLETE } else { "" }, cx);
        true
    }
}

/// Gives the first message of a group the decimal separator that all collected values need.
fn combine_decimal_marks(first: &mut Message, values: &[Value], stored_marks: &[Option<u8>]) {
    let own_mark = DecimalMark::from_message(first);
    let marks = stored_marks
        .iter()
        .map(|byte| byte.map_or(own_mark, DecimalMark::from_byte));
    if marks.clone().all(|mark| mark == own_mark) {
        return;
    }

    let mut combined = CombinedDecimalMark::default();
    if let Ok(root) = first.payload.value() {
        combined.add(root, own_mark);
    }
    for (value, mark) in values.iter().zip(marks) {
        combined.add(value, mark);
    }
    combined.record(first);
}

/// Sorts the elements of one message into array order, using the indexes that `foreach` appended to
/// their IDs.
fn sort_by_element_index(ids: &[String], values: Vec<Value>) -> Vec<Value> {
    let first_id = ids.first().and_then(|id| id.rsplit_once('/'));
    let indexes = ids.iter().map(|id| {
        let (parent, index) = id.rsplit_once('/')?;
        let has_same_parent = first_id.is_some_and(|(first_id, _)| first_id == parent);
        index.parse::<u64>().ok().filter(|_| has_same_parent)
    });
    let Some(indexes) = indexes.collect::<Option<Vec<_>>>() else {
        return values;
    };
    let mut elements: Vec<_> = indexes.into_iter().zip(values).collect();
    elements.sort_by_key(|(index, _)| *index);
    elements.into_iter().map(|(_, value)| value).collect()
}

fn merge(target: &mut Value, source: Value) {
    match (target, source) {
        (Value::Object(target), Value::Object(source)) => {
            for (name, value) in source {
                match target.get_mut(&name) {
                    Some(existing) => merge(existing, value),
                    None => drop(target.insert(name, value)),
                }
            }
        }
        (target, source) => *target = source,
    }
}

impl StatefulOperator for CollectOperator {
    fn is_relay(&self) -> bool {
        self.batching.is_none()
    }

    fn process(
        &self,
        mut message: Message,
        cx: &mut OperatorContext<'_>,
    ) -> Result<(), TransformError> {
        images::expose_deleted_row(&mut message);
        message.before = None;
        let group = match self.batching {
            Some(_) => self.grouping.key_for(&mut message)?.as_spelled().0.clone(),
            None => ONE_MESSAGE.to_vec(),
        };
        let value = self.extract_value(&mut message)?.to_string();
        let (size, within) = self.batching.unwrap_or((ITEMS_MAX + 1, 0));
        let time_ms = message.ingest_time_ms;
        let bytes = (value.len() + message.id.len()) as u64;
        let bytes_max = BYTES_MAX.min(cx.size_max() as u64);
        let mut existing = CollectedSize::load(&group, cx);
        if existing.is_some_and(|(_, existing)| {
            existing.count == ITEMS_MAX || existing.bytes + bytes > bytes_max
        }) {
            if self.batching.is_none() {
                let reason = format!(
                    "the messages derived from one message exceed {ITEMS_MAX} messages or {} MiB",
                    bytes_max >> 20
                );
                return Err(TransformError::new(reason));
            }
            self.emit_group(&group, "", cx);
            existing = None;
        }
        let (expires_at, mut totals) =
            existing.unwrap_or((time_ms.saturating_add(within), CollectedSize::default()));
        let key = StateEncoder::key(ITEM)
            .text(&group)
            .time(totals.count as i64);
        let mut entry = StateEncoder::default()
            .text(message.id.as_bytes())
            .text(value.as_bytes());
        if totals.count == 0 {
            cx.drop_unneeded_position(&mut message);
            entry = entry.text(&encode_message(&message));
        } else {
            entry = entry.text(&[]);
        }
        entry = entry.byte(DecimalMark::to_byte(DecimalMark::from_message(&message)));
        cx.put(&key.into_bytes(), &entry.into_bytes());
        totals.count += 1;
        totals.bytes += bytes;
        let write_value =
            |entry: StateEncoder| entry.time(totals.count as i64).time(totals.bytes as i64);
        expiry::put(&group, time_ms, expires_at, write_value, cx);
        if totals.count >= size {
            self.emit_group(&group, "", cx);
        }
        Ok(())
    }

    fn end_input_message(&self, cx: &mut OperatorContext<'_>) {
        if self.batching.is_none() {
            self.emit_group(ONE_MESSAGE, "", cx);
        }
    }

    fn held_messages(&self, store: &OperatorStateStore) -> u64 {
        store.count_of(ITEM)
    }

    fn observe(&self, message: &Message, cx: &mut OperatorContext<'_>) {
        expiry::observe(message.ingest_time_ms, cx);
    }

    fn expire_overdue(&self, cx: &mut OperatorContext<'_>) -> bool {
        self.emit_expired(expiry::first_overdue(cx), cx)
    }

    fn advance_time(&self, cx: &mut OperatorContext<'_>) -> bool {
        self.emit_expired(expiry::first_expired(cx), cx)
    }

    fn finish(&self, cx: &mut OperatorContext<'_>) -> bool {
        self.emit_expired(expiry::first(cx), cx)
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{OperatorFixture, message};
    use super::*;

    fn text(message: &Message) -> String {
        String::from_utf8(message.payload.bytes().to_vec()).unwrap()
    }

    fn collect_fixture(config: &Value) -> OperatorFixture {
        OperatorFixture::new("collect", config, &[])
    }

    #[test]
    fn recombines_foreach_output_in_array_order() {
        let fixture = collect_fixture(&json!({"field": "items"}));
        let mut simulator = fixture.start(0);
        for (index, price) in [(10, "1.10"), (2, "2.0"), (0, "3")] {
            let part = format!(r#"{{"id":7,"items":{{"price":{price}}},"note":"x"}}"#);
            simulator
                .process_part(message(&format!("order-7/{index}"), &part))
                .unwrap();
        }
        let out = simulator.end_input_message();
        assert_eq!(&*out[0].id, "order-7/10");
        assert_eq!(
            text(&out[0]),
            r#"{"id":7,"note":"x","items":[{"price":3},{"price":2.0},{"price":1.10}]}"#
        );
        assert!(simulator.end_input_message().is_empty());
        assert_eq!(simulator.entries(), 1);
    }

    #[test]
    fn merges_branches_of_one_message() {
        let fixture = collect_fixture(&json!({"merge": true}));
        let mut simulator = fixture.start(0);
        for part in [
            r#"{"a":1,"o":{"x":1}}"#,
            r#"{"o":{"y":2.50}}"#,
            r#"{"a":3}"#,
        ] {
            simulator.process_part(message("m", part)).unwrap();
        }
        let out = simulator.end_input_message();
        assert_eq!(text(&out[0]), r#"{"a":3,"o":{"x":1,"y":2.50}}"#);
        let error = simulator.process_part(message("m", "[1]")).unwrap_err();
        assert!(
            error.reason.contains("cannot be merged"),
            "{}",
            error.reason
        );
    }

    #[test]
    fn emits_full_batches_and_flushes_rest_on_timeout() {
        let config = json!({"by": ["c"], "size": 2, "within": "1s", "to": "all"});
        let fixture = OperatorFixture::new("collect", &config, &["incomplete"]);
        let mut simulator = fixture.start(0);
        let mut out = Vec::new();
        for (n, c, time_ms) in [
            (1, "a", 0),
            (2, "b", 10),
            (3, "a", 20),
            (4, "a", 30),
            (5, "c", 1010),
        ] {
            let mut message = message(&n.to_string(), &format!(r#"{{"c":"{c}","n":{n}}}"#));
            message.ingest_time_ms = time_ms;
            out.extend(simulator.process(message).unwrap());
        }
        out.extend(simulator.finish());
        let actual: Vec<_> = out
            .iter()
            .map(|message| (&*message.resume_point().unwrap().branch, text(message)))
            .map(|(branch, text)| format!("{branch} {text}"))
            .collect();
        assert_eq!(
            actual,
            [
                r#" {"all":[{"c":"a","n":1},{"c":"a","n":3}]}"#,
                r#"incomplete {"all":[{"c":"b","n":2}]}"#,
                r#"incomplete {"all":[{"c":"a","n":4}]}"#,
                r#"incomplete {"all":[{"c":"c","n":5}]}"#,
            ]
        );
        // Only the time of the newest message remains.
        assert_eq!(simulator.entries(), 1);
    }

    #[test]
    fn recombines_deleted_row_as_delete() {
        let fixture = collect_fixture(&json!({"to": "items"}));
        let mut simulator = fixture.start(0);
        for index in 0..2 {
            let mut part = message(&format!("k/{index}"), "");
            part.payload = Payload::absent();
            part.operation = Operation::Delete;
            part.before = Some(index.to_string().into());
            simulator.process_part(part).unwrap();
        }
        let out = simulator.end_input_message();
        assert!(out[0].payload.is_absent());
        assert_eq!(out[0].before.as_deref(), Some(&br#"{"items":[0,1]}"#[..]));
    }
}
