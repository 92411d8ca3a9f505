//! Row schemas of a buffer. Each is stored once in log registers, and rows refer to it by ID.
//!
//! Schemas are registers rather than stream records, because later rows outlive the first row that
//! used a schema. Documents can have any number of schemas, so beyond a limit rows carry their own.

use std::{
    cell::RefCell,
    collections::{HashMap, HashSet},
    sync::Arc,
};

use hermod_sdk::{Message, RowSchema, Text};
use hermod_wal::{Batch, Log};

use super::{envelope::CachedRowSchema, keys};
use crate::primitives::mutex::Mutex;

/// Maximum bytes of a schema per register.
const PART_BYTES: usize = 60 << 10;

/// Total size of the schemas in registers, beyond which no more of documents are added (I9).
const REGISTERED_BYTES_MAX: usize = 2 << 20;

/// The row schemas of one buffer stream.
pub(crate) struct BufferRowSchemas {
    log: Log,
    stream: Text,
    cache: Mutex<HashMap<u64, Arc<CachedRowSchema>>>,
}

impl BufferRowSchemas {
    pub(crate) fn new(log: Log, stream: Text) -> Self {
        Self {
            log,
            stream,
            cache: Mutex::default(),
        }
    }

    /// Returns the schemas of `messages` that are not in the log yet.
    fn missing<'a>(&self, messages: &'a [Message]) -> Vec<&'a Arc<RowSchema>> {
        let mut seen: Vec<&Arc<RowSchema>> = Vec::new();
        let mut ids = HashSet::new();
        let mut last: Option<&Arc<RowSchema>> = None;
        for schema in messages
            .iter()
            .filter_map(|message| Some(message.row()?.shape()))
        {
            if last.is_some_and(|last| Arc::ptr_eq(last, schema)) {
                continue;
            }
            last = Some(schema);
            if ids.insert(schema.id()) {
                seen.push(schema);
            }
        }
        let name = |schema: &RowSchema| keys::row_schema_part(&self.stream, schema.id(), 0);
        seen.retain(|schema| self.log.register(&name(schema)).is_none());
        seen
    }

    /// Adds the new schemas of `messages` to the batch that holds their first rows. Returns the IDs
    /// of those that exceed the limit, which must be encoded inline.
    pub(crate) fn register(&self, messages: &[Message], batch: &mut Batch) -> HashSet<u64> {
        let (missing, mut inline) = (self.missing(messages), HashSet::new());
        if missing.is_empty() {
            return inline;
        }
        let registers = self.log.registers(&keys::row_schemas(&self.stream));
        let mut used: usize = registers.iter().map(|(_, bytes)| bytes.len()).sum();
        for schema in missing {
            // Tables are few and their rows many, so their schemas get more room.
            let is_document = schema.columns().iter().any(|column| column.dynamic);
            if used >= REGISTERED_BYTES_MAX * if is_document { 1 } else { 16 } {
                inline.insert(schema.id());
                continue;
            }
            // A schema holds only names, numbers and flags, so serialization cannot fail.
            let text = serde_json::to_vec(&**schema).unwrap_or_default();
            used += text.len();
            for (part, bytes) in text.chunks(PART_BYTES).enumerate() {
                let name = keys::row_schema_part(&self.stream, schema.id(), part);
                batch.set(&name, bytes);
            }
        }
        inline
    }

    /// Returns a lookup function that caches the last schema, since consecutive rows usually share
    /// one.
    pub(crate) fn finder(&self) -> impl Fn(u64) -> Option<Arc<CachedRowSchema>> {
        let last = RefCell::new(None::<(u64, Arc<CachedRowSchema>)>);
        move |id| {
            let mut last = last.borrow_mut();
            if last.as_ref().is_none_or(|(last_id, _)| *last_id != id) {
                *last = self.find(id).map(|schema| (id, schema));
            }
            last.as_ref().map(|(_, schema)| schema.clone())
        }
    }

    /// Returns the schema with the given ID.
    pub(crate) fn find(&self, id: u64) -> Option<Arc<CachedRowSchema>> {
        let mut cached = self.cache.lock();
        if let Some(cached) = cached.get(&id) {
            return Some(cached.clone());
        }
        let mut text = Vec::new();
        for part in 0.. {
            match self
                .log
                .register(&keys::row_schema_part(&self.stream, id, part))
            {
                Some(bytes) => text.extend_from_slice(&bytes),
                None => break,
            }
        }
        let schema =
            CachedRowSchema::new(Arc::new(serde_json::from_slice::<RowSchema>(&text).ok()?));
        cached.insert(id, schema.clone());
        Some(schema)
    }
}

/// Adds to `batch` the removal of all schemas of a stream that holds no rows.
pub(crate) fn remove_all(log: &Log, stream: &str, batch: &mut Batch) {
    for (name, _) in log.registers(&keys::row_schemas(stream)) {
        batch.unset(&name);
    }
}
