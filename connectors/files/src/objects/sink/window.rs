//! The objects that a sink has buffered since its last flush.

use std::{
    collections::{HashMap, HashSet},
    io,
    sync::Arc,
};

use hermod_connectors_kit::text::{interpolation::TemplateMessageContext, lines::OutcomeCollector};
use hermod_sdk::{
    Batch, ColumnChange, ConnectorError, ErrorKind, Message, SinkContext, SinkRecord,
    SinkWriteResult, TableEvent, TableNotice, Text, fingerprint,
    internal::{MemoryBudget, TableNotices},
};

use super::{
    config::ObjectSinkSettings,
    pending::{FinishedObject, ObjectEntry, PartialObjectContent, PendingObject},
    spill::SpillFile,
};
use crate::objects::client::ObjectContentMarker;

/// Maximum number of objects buffered at a time (I9).
pub(super) const MAX_PENDING_OBJECTS: usize = 65_536;
/// Total memory for buffered objects. Anything beyond it spills to disk (I9).
/// The last batch takes an object somewhat beyond the default `object_bytes`.
const MEMORY_BYTES: usize = 96 << 20;

/// The objects that messages were added to since the last flush.
pub(super) struct ObjectFlushWindow {
    settings: Arc<ObjectSinkSettings>,
    /// Part of every key, so that different sinks and buffers never share a key.
    stem: String,
    objects: Vec<PendingObject>,
    spill: SpillFile,
    /// The length of the text that has not been spilled.
    memory_bytes: usize,
    /// Indexes of the objects that still accept messages, by key prefix.
    open: HashMap<Text, Vec<usize>>,
    /// Whether messages may be redeliveries, in which case their objects may already exist.
    expects_redelivery: bool,
    /// Result of the most recently requested key lookup.
    lookup: KeyLookupState,
    progress: Option<ObjectBatchProgress>,
    /// Sequence number of the latest message.
    latest_seq: u64,
    notices: TableNotices,
    #[cfg(feature = "parquet")]
    table_log: super::table_log::TableLog,
}

/// The state of a key lookup.
#[derive(Default)]
enum KeyLookupState {
    /// No lookup result is available.
    #[default]
    None,
    Completed(Option<ObjectContentMarker>),
}

/// A batch and how much of it has been buffered.
struct ObjectBatchProgress {
    batch: Batch,
    next_index: usize,
    /// The key prefix and entry of the next record, while it waits for its object.
    encoded: Option<(Text, ObjectEntry)>,
    outcomes: OutcomeCollector,
}

/// The result of an operation on the window.
pub(super) enum FlushWindowStep {
    /// The whole batch was buffered.
    Buffered(SinkWriteResult, Vec<TableNotice>),
    /// A new object with this key is needed, and the caller must check whether it already exists.
    NeedsLookup(String),
    /// The limit on buffered objects was reached.
    Full,
    /// Contents that may already be stored as the start of longer objects.
    Partial(Vec<PartialObjectContent>),
    /// All objects to upload.
    Finished(Vec<FinishedObject>),
    /// There is nothing left to do.
    Done,
}

/// The result of routing a message to an object.
enum ObjectPlacement {
    Added,
    Rejected(String),
    /// The message needs a new object.
    NeedsObject(Text, ObjectEntry),
}

impl ObjectFlushWindow {
    pub(super) fn new(settings: Arc<ObjectSinkSettings>, cx: &SinkContext) -> Self {
        let hash = fingerprint(format!("{}\n{}", cx.stream, cx.sink).as_bytes());
        Self {
            settings,
            stem: format!("{}-{hash:016x}-", cx.workflow),
            objects: Vec::new(),
            spill: SpillFile::default(),
            memory_bytes: 0,
            open: HashMap::new(),
            expects_redelivery: true,
            lookup: KeyLookupState::None,
            progress: None,
            latest_seq: 0,
            notices: TableNotices::default(),
            #[cfg(feature = "parquet")]
            table_log: super::table_log::TableLog::default(),
        }
    }

    /// Buffers a batch until it is complete or the caller has to act.
    pub(super) fn push_batch(&mut self, batch: Batch) -> Result<FlushWindowStep, ConnectorError> {
        self.progress = Some(ObjectBatchProgress {
            outcomes: OutcomeCollector::new(batch.records.len()),
            batch,
            next_index: 0,
            encoded: None,
        });
        self.lookup = KeyLookupState::None;
        self.resume()
    }

    /// Supplies the result of the requested lookup and resumes.
    pub(super) fn resume_with_lookup(
        &mut self,
        marker: Option<ObjectContentMarker>,
    ) -> Result<FlushWindowStep, ConnectorError> {
        self.lookup = KeyLookupState::Completed(marker);
        self.resume()
    }

    /// Resumes buffering the current batch.
    pub(super) fn resume(&mut self) -> Result<FlushWindowStep, ConnectorError> {
        let Some(mut progress) = self.progress.take() else {
            let message = "no batch is in progress";
            return Err(ConnectorError::new(ErrorKind::Internal, message));
        };
        while let Some(record) = progress.batch.records.get(progress.next_index) {
            if let Some(TableEvent::SchemaChange { changes, .. }) = record.message.table_event() {
                self.report_stale_rows(&record.message, changes);
                progress.outcomes.written();
                progress.next_index += 1;
                continue;
            }

            let encoded = progress
                .encoded
                .take()
                .map_or_else(|| self.encode(record), Ok);
            match self
                .route_record(record, encoded)
                .map_err(|error| spool_error(&error))?
            {
                ObjectPlacement::Added => progress.outcomes.written(),
                ObjectPlacement::Rejected(reason) => progress.outcomes.rejected(reason),
                ObjectPlacement::NeedsObject(prefix, entry) => {
                    progress.encoded = Some((prefix.clone(), entry.clone()));
                    if self.objects.len() >= MAX_PENDING_OBJECTS {
                        self.progress = Some(progress);
                        return Ok(FlushWindowStep::Full);
                    }
                    let name = self.object_name(&prefix, record.seq);
                    let existing = match std::mem::take(&mut self.lookup) {
                        KeyLookupState::None if self.expects_redelivery => {
                            self.progress = Some(progress);
                            return Ok(FlushWindowStep::NeedsLookup(name + &self.settings.suffix));
                        }
                        KeyLookupState::None => None,
                        KeyLookupState::Completed(marker) => marker,
                    };
                    self.start_object(prefix, name, record.seq, &entry, existing);
                    // Retry the message now that its object exists.
                    continue;
                }
            }
            progress.next_index += 1;
        }
        Ok(FlushWindowStep::Buffered(
            progress.outcomes.finish(),
            self.notices.take(),
        ))
    }

    /// I12: objects are never rewritten, so their rows do not follow a change of the columns.
    fn report_stale_rows(&mut self, event: &Message, changes: &[ColumnChange]) {
        for change in changes {
            let cause = match change {
                ColumnChange::Added { column, value } if !value.is_null() => {
                    format!("column `{column}` was added with a default")
                }
                ColumnChange::Renamed { from, to } => {
                    format!("column `{from}` was renamed to `{to}`")
                }
                _ => continue,
            };
            let detail =
                format!("{cause}, which earlier files do not show; snapshot the table again");
            self.notices.diverged(event, detail);
        }
    }

    /// Returns a record's key prefix and entry, or the reason that it cannot be written.
    fn encode(&mut self, record: &SinkRecord) -> Result<(Text, ObjectEntry), String> {
        let message = &record.message;
        let template = &self.settings.prefix;
        let prefix = if message.table_event().is_some() {
            self.notices.forget(message);
            self.notices.reset(message, self.notices.position());
            template.render_table_path(message)?
        } else {
            let time_field = self.settings.time_field.as_deref();
            template.render_path(&TemplateMessageContext::new(message, time_field))?
        };
        if template.fixed().is_none() {
            let key = self.object_name(&prefix, record.seq) + &self.settings.suffix;
            self.settings.check_key(&key)?;
        }

        let entry = match self.settings.format {
            #[cfg(feature = "parquet")]
            super::config::ObjectFormat::Parquet => {
                self.table_log
                    .encode(record, &prefix, &self.settings, &mut self.notices)?
            }
            _ => ObjectEntry::encode(message, &self.settings)?,
        };
        Ok((prefix, entry))
    }

    fn route_record(
        &mut self,
        record: &SinkRecord,
        encoded: Result<(Text, ObjectEntry), String>,
    ) -> io::Result<ObjectPlacement> {
        self.latest_seq = self.latest_seq.max(record.seq);
        let (prefix, entry) = match encoded {
            Ok(encoded) => encoded,
            Err(reason) => return Ok(ObjectPlacement::Rejected(reason)),
        };
        let objects = &mut self.objects;
        let matching = self.open.get_mut(&prefix).and_then(|open| {
            // End an object at the same boundary as its earlier version, so that the two are
            // identical.
            open.retain(|&index| !objects[index].ends_before(record.seq));
            let mut open = open.iter().copied();
            open.find(|&index| objects[index].accepts(&entry))
        });
        let Some(index) = matching else {
            return Ok(ObjectPlacement::NeedsObject(prefix, entry));
        };
        match objects[index].push(record.seq, entry) {
            Ok(bytes) => self.memory_bytes += bytes,
            Err(reason) => return Ok(ObjectPlacement::Rejected(reason)),
        }

        if self.memory_bytes > MemoryBudget::share(MEMORY_BYTES) {
            let texts = objects.iter_mut().map(|object| &mut object.text);
            self.spill.take(texts, self.settings.spool_dir.as_deref())?;
            self.memory_bytes = 0;
        }
        Ok(ObjectPlacement::Added)
    }

    /// Returns the key for a new object that starts with the given message.
    fn object_name(&self, prefix: &Text, first_seq: u64) -> String {
        let stem = &self.stem;
        // A graph can split one message into several with the same sequence number, which may go to
        // objects with different columns.
        let others = self.objects.iter().rev();
        let others = others.take_while(|object| object.first_seq == first_seq);
        match others.filter(|object| object.prefix == *prefix).count() {
            0 => format!("{prefix}{stem}{first_seq:020}"),
            count => format!("{prefix}{stem}{first_seq:020}.{}", count + 1),
        }
    }

    fn start_object(
        &mut self,
        prefix: Text,
        name: String,
        first_seq: u64,
        entry: &ObjectEntry,
        existing: Option<ObjectContentMarker>,
    ) {
        let object = PendingObject::new(
            prefix.clone(),
            name,
            first_seq,
            entry,
            &self.settings,
            existing,
        );
        self.open
            .entry(prefix)
            .or_default()
            .push(self.objects.len());
        self.objects.push(object);
    }

    /// Returns the objects that are still shorter than their existing versions. Redelivered batches
    /// can be split differently, so a flush may come earlier than it did originally.
    pub(super) fn partial_objects(&mut self) -> FlushWindowStep {
        let partial = self
            .objects
            .iter()
            .filter_map(PendingObject::unverified_content);
        FlushWindowStep::Partial(partial.collect())
    }

    /// Finishes all objects except those that are a prefix of an existing one. Those stay open
    /// until they reach their original end.
    pub(super) fn finish(&mut self, stored: &[String]) -> FlushWindowStep {
        let stored: HashSet<_> = stored.iter().collect();
        self.open.clear();
        let (mut still_open, mut finished) = (Vec::new(), Vec::new());
        for mut object in std::mem::take(&mut self.objects) {
            if object.is_stored() || stored.contains(&object.name) {
                if object.ends_before(self.latest_seq) {
                    // Everything this object will ever contain is already stored.
                    continue;
                }
                object.mark_stored();
                let open = self.open.entry(object.prefix.clone()).or_default();
                open.push(still_open.len());
                still_open.push(object);
            } else if !object.is_empty {
                finished.push(object.finish());
            }
        }

        self.spill = SpillFile::default();
        self.memory_bytes = still_open.iter().map(|object| object.text.tail.len()).sum();
        self.objects = still_open;
        FlushWindowStep::Finished(finished)
    }

    /// Discards all buffered messages, which will be redelivered.
    pub(super) fn reset(&mut self) {
        self.open.clear();
        self.objects.clear();
        self.spill = SpillFile::default();
        self.memory_bytes = 0;
        #[cfg(feature = "parquet")]
        {
            self.table_log = super::table_log::TableLog::default();
        }
        self.progress = None;
        self.lookup = KeyLookupState::None;
        self.expects_redelivery = true;
    }

    /// Records that no further messages are redeliveries.
    pub(super) fn end_redelivery(&mut self) {
        self.expects_redelivery = false;
    }
}

fn spool_error(error: &io::Error) -> ConnectorError {
    let message = format!("cannot spool objects to disk: {error}");
    ConnectorError::new(ErrorKind::Unavailable, message)
        .with_remedy("free up disk space, or set `spool_dir` to another directory")
}
