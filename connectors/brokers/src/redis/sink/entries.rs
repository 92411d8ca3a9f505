//! Encodes a batch as stream entries.

use std::{collections::HashMap, time::Duration};

use bytes::Bytes;
use hermod_connectors_kit::idempotency::IdempotencyKeys;
use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, Message, Operation, OutputFormat, RecordOutcome, SinkContext,
    Text,
};
use serde_json::Value;

use super::config::{RedisFields, RedisSinkConfig, RedisStreamTemplate};
use super::placement::StreamPlacement;
use crate::redis::protocol::{RedisPipeline, cmd};
use crate::redis::slot::hash_tag;

/// Source: <https://redis.io/docs/latest/develop/programmability/eval-intro/>
const DEDUP_SCRIPT: &str = include_str!("remember.lua");

/// Settings for encoding messages as entries.
#[derive(Clone, Debug)]
pub(crate) struct RedisEntryEncoder {
    pub(crate) route: RedisStreamTemplate,
    fields: RedisFields,
    format: OutputFormat,
    maxlen: u64,
    /// How long message IDs are retained for deduplication.
    pub(super) ttl: Option<Duration>,
    namespace: String,
    /// Scopes the IDs to a workflow and sink. IDs are unique only within a workflow, and two sinks
    /// may write the same message.
    scope: String,
    /// Maximum value size that the server accepts.
    pub(crate) value_bytes_max: usize,
}

impl RedisEntryEncoder {
    pub(crate) fn new(config: &RedisSinkConfig, cx: &SinkContext) -> Result<Self, ConnectorError> {
        let internal = |message| ConnectorError::new(ErrorKind::Internal, message);
        let defaults = IdempotencyKeys::installed();
        let ttl = config.idempotency_ttl_ms.map(Duration::from_millis);
        Ok(Self {
            route: config.route().map_err(internal)?,
            fields: config.fields,
            format: config.format,
            maxlen: config.maxlen.unwrap_or(0),
            ttl: config.deduplicate.then(|| ttl.unwrap_or(defaults.ttl)),
            namespace: config
                .idempotency_namespace
                .clone()
                .unwrap_or(defaults.namespace),
            scope: format!("{}/{}", cx.workflow, cx.sink),
            value_bytes_max: usize::MAX,
        })
    }

    fn encode(&self, message: &Message) -> Result<(String, Vec<RedisEntryField>), String> {
        let stream = self.route.render(message)?;
        let fields = match self.fields {
            RedisFields::Message => self.message_fields(message),
            RedisFields::Payload => payload_fields(message)?,
        };
        let longest = fields.iter().map(|(_, value)| value.len()).max();
        if longest.is_some_and(|longest| longest > self.value_bytes_max) {
            return Err(format!(
                "a field of {} bytes exceeds the server's `proto-max-bulk-len` limit of {}",
                longest.unwrap_or_default(),
                self.value_bytes_max
            ));
        }
        Ok((stream, fields))
    }

    fn message_fields(&self, message: &Message) -> Vec<RedisEntryField> {
        let mut fields = Vec::with_capacity(2);
        fields.push((name("id"), text(&message.id)));
        if message.operation != Operation::Event {
            fields.push((name("operation"), message.operation.name().into()));
        }
        for (field_name, value) in [
            ("database", &message.database),
            ("schema", &message.schema),
            ("table", &message.table),
        ] {
            if !value.is_empty() {
                fields.push((name(field_name), text(value)));
            }
        }
        if let Some(key) = &message.key {
            fields.push((name("key"), key.clone()));
        }
        let headers = message.headers().iter();
        fields.extend(headers.map(|(field_name, value)| (text(field_name), value.clone())));
        if !message.payload.is_absent() || self.format == OutputFormat::Json {
            fields.push((name("payload"), self.format.body(message)));
        }
        fields
    }

    /// Returns the prefix of a stream's deduplication keys. Its hash tag puts them in the same
    /// cluster slot as the stream.
    pub(super) fn dedup_key_prefix(&self, stream: &str) -> String {
        let (namespace, scope) = (&self.namespace, &self.scope);
        format!("{namespace}:{{{}}}:{scope}", hash_tag(stream))
    }

    /// Returns harmless commands that require the same permissions as deduplication, or `None` if
    /// deduplication is off.
    pub(crate) fn permission_probe(&self, stream: &str) -> Option<RedisPipeline> {
        self.ttl?;
        let name = self.dedup_key_prefix(stream) + ":attempt";
        let mut commands = cmd("HSET");
        commands.arg(&name).arg("").arg("");
        commands.cmd("PEXPIRE").arg(&name).number(1_u64);
        Some(commands)
    }
}

type RedisEntryField = (Bytes, Bytes);

fn name(name: &'static str) -> Bytes {
    Bytes::from_static(name.as_bytes())
}

fn text(text: &Text) -> Bytes {
    text.as_bytes().clone()
}

/// Returns the fields of the payload, or of the before image if there is no payload. Null values
/// are omitted.
fn payload_fields(message: &Message) -> Result<Vec<RedisEntryField>, String> {
    let mut payload = match &message.before {
        Some(before) if message.payload.is_absent() => before.clone().into(),
        _ => message.payload.clone(),
    };
    let value = payload.value().map_err(|error| error.to_string())?;
    let Value::Object(object) = value else {
        return Err("the payload must be a JSON object when `fields` is `payload`".to_owned());
    };
    let mut fields = Vec::with_capacity(object.len() + 1);
    if message.operation != Operation::Event {
        fields.push((name("_operation"), message.operation.name().into()));
    }
    for (field_name, value) in object {
        fields.push(match value {
            Value::Null => continue,
            Value::String(value) => (field_name.clone().into(), value.clone().into()),
            value => (field_name.clone().into(), value.to_string().into()),
        });
    }
    if fields.is_empty() {
        return Err(
            "the payload has no fields, but a stream entry requires at least one".to_owned(),
        );
    }
    Ok(fields)
}

/// An encoded entry and the index of its message in the batch.
struct EncodedRedisEntry {
    index: usize,
    stream: usize,
    fields: Vec<RedisEntryField>,
}

/// The messages of a batch that could be encoded.
pub(crate) struct RedisEntryBatch<'a> {
    encoder: &'a RedisEntryEncoder,
    batch: &'a Batch,
    streams: Vec<String>,
    entries: Vec<EncodedRedisEntry>,
    /// Batch indexes of the messages that could not be encoded, with the reasons.
    rejected: Vec<(usize, String)>,
}

impl<'a> RedisEntryBatch<'a> {
    pub(crate) fn encode(encoder: &'a RedisEntryEncoder, batch: &'a Batch) -> Self {
        let mut entries = Self {
            encoder,
            batch,
            streams: Vec::new(),
            entries: Vec::with_capacity(batch.records.len()),
            rejected: Vec::new(),
        };
        for (index, record) in batch.records.iter().enumerate() {
            match encoder.encode(&record.message) {
                Ok((stream, fields)) => {
                    let existing = entries
                        .streams
                        .iter()
                        .position(|existing| *existing == stream);
                    let stream = existing.unwrap_or_else(|| {
                        entries.streams.push(stream);
                        entries.streams.len() - 1
                    });
                    entries.entries.push(EncodedRedisEntry {
                        index,
                        stream,
                        fields,
                    });
                }
                Err(reason) => entries.rejected.push((index, reason)),
            }
        }
        entries
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the batch index of each entry's message.
    pub(crate) fn batch_indexes(&self) -> impl Iterator<Item = usize> {
        self.entries.iter().map(|entry| entry.index)
    }

    /// Returns the stream of an entry.
    pub(crate) fn stream(&self, entry_index: usize) -> &str {
        let entry = self.entries.get(entry_index);
        entry.map_or("", |entry| &self.streams[entry.stream])
    }

    /// Returns the outcomes for the batch, assuming that all entries are written.
    pub(crate) fn outcomes(&self) -> Vec<RecordOutcome> {
        let mut outcomes = vec![RecordOutcome::Written; self.batch.records.len()];
        for (index, reason) in &self.rejected {
            let reason = reason.clone();
            outcomes[*index] = RecordOutcome::Rejected { reason };
        }
        outcomes
    }

    /// Returns the command that finds entries already written, or `None` if deduplication is off.
    pub(super) fn duplicate_query(&self, placement: &StreamPlacement) -> Option<RedisPipeline> {
        let mut commands = placement.route.pipeline();
        commands.append(self.dedup_command("find", self.encoder.ttl?, placement));
        Some(commands)
    }

    /// Splits the batch into groups of the streams for which `tag_of` returns the same.
    pub(crate) fn split_by(self, tag_of: fn(&str) -> &str) -> Vec<Self> {
        let mut groups = Vec::<Self>::new();
        let mut by_tag = HashMap::new();
        // For each stream, its group and its index there.
        let mut placements = Vec::with_capacity(self.streams.len());
        for stream in &self.streams {
            let group = *by_tag.entry(tag_of(stream)).or_insert_with(|| {
                groups.push(Self {
                    encoder: self.encoder,
                    batch: self.batch,
                    streams: Vec::new(),
                    entries: Vec::new(),
                    rejected: Vec::new(),
                });
                groups.len() - 1
            });
            placements.push((group, groups[group].streams.len()));
            groups[group].streams.push(stream.clone());
        }
        for entry in self.entries {
            let (group, stream) = placements[entry.stream];
            groups[group]
                .entries
                .push(EncodedRedisEntry { stream, ..entry });
        }
        groups.retain(|group| !group.is_empty());
        groups
    }

    /// Converts the script's 1-based indexes, which count stream by stream, to entry indexes.
    fn entry_indexes(&self, script_indexes: &[usize]) -> Vec<usize> {
        if script_indexes.is_empty() {
            return Vec::new();
        }
        let mut by_stream: Vec<usize> = (0..self.entries.len()).collect();
        by_stream.sort_by_key(|entry_index| self.entries[*entry_index].stream);
        let indexes = script_indexes.iter();
        indexes
            .filter_map(|index| by_stream.get(index.checked_sub(1)?).copied())
            .collect()
    }

    /// Returns the IDs of the messages at the script's indexes.
    pub(crate) fn ids_at(&self, script_indexes: &[usize]) -> Vec<Text> {
        let entries = self.entry_indexes(script_indexes).into_iter();
        entries
            .map(|entry| {
                self.batch.records[self.entries[entry].index]
                    .message
                    .id
                    .clone()
            })
            .collect()
    }

    /// Removes the entries at the script's indexes.
    pub(crate) fn remove_duplicates(&mut self, script_indexes: &[usize]) {
        let mut is_duplicate = vec![false; self.entries.len()];
        for entry_index in self.entry_indexes(script_indexes) {
            is_duplicate[entry_index] = true;
        }
        let mut is_duplicate = is_duplicate.into_iter();
        self.entries.retain(|_| is_duplicate.next() != Some(true));
    }

    /// Returns the transaction that appends all entries.
    pub(super) fn transaction(&self, placement: &StreamPlacement) -> RedisPipeline {
        let mut commands = placement.route.pipeline();
        commands.cmd("MULTI");

        let mut remaining = vec![0; self.streams.len()];
        for entry in &self.entries {
            remaining[entry.stream] += 1;
        }
        for entry in &self.entries {
            commands.cmd("XADD").arg(&self.streams[entry.stream]);
            remaining[entry.stream] -= 1;
            if self.encoder.maxlen > 0 && remaining[entry.stream] == 0 {
                commands.arg("MAXLEN").arg("~").number(self.encoder.maxlen);
            }
            commands.arg("*");
            for (name, value) in &entry.fields {
                commands.arg(name).arg(value);
            }
        }
        if let Some(ttl) = self.encoder.ttl {
            commands.append(self.dedup_command("keep", ttl, placement));
        }
        commands.cmd("EXEC");
        commands
    }

    /// Returns the script call that looks up or records the message IDs.
    fn dedup_command(
        &self,
        action: &str,
        ttl: Duration,
        placement: &StreamPlacement,
    ) -> RedisPipeline {
        let mut keys = Vec::new();
        for stream in &self.streams {
            keys.push(stream.clone());
            match &placement.hashes {
                // This key never exists, so a node that is migrating the slot refuses the script.
                None => keys.push(self.encoder.dedup_key_prefix(stream)),
                // An importing node refuses several keys unless all exist, and none can leave it.
                Some(_) if placement.route.is_importing => {}
                Some(hashes) => keys.extend_from_slice(hashes),
            }
        }

        let mut command = cmd("EVAL");
        command.arg(DEDUP_SCRIPT).number(keys.len());
        for key in keys {
            command.arg(key);
        }
        command.arg(action).number(ttl.as_millis().max(1));
        for hash in placement.hashes.clone().unwrap_or_default() {
            command.arg(hash);
        }

        for stream in 0..self.streams.len() {
            let stream_entries = || self.entries.iter().filter(|entry| entry.stream == stream);
            command.number(stream_entries().count());
            for entry in stream_entries() {
                command.arg(&self.batch.records[entry.index].message.id);
            }
            for entry in stream_entries() {
                let record = &self.batch.records[entry.index];
                command.arg(format!(
                    "{:x}:{}",
                    crc32fast::hash(&record.message.payload.bytes()),
                    record.seq
                ));
            }
        }
        command
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracts_cluster_hash_tag() {
        for (stream, expected) in [
            ("orders", "orders"),
            ("{shop}:orders", "shop"),
            ("{}:orders", "{}:orders"),
            ("a{b}c{d}", "b"),
        ] {
            assert_eq!(hash_tag(stream), expected, "{stream}");
        }
    }
}
