//! Reads the documents of one collection after another.

use std::sync::Arc;

use bson::raw::RawBson;
use hermod_sdk::{ConnectorError, ErrorKind, SnapshotProgress, TableEvent, TablePhase};
use tokio::{
    sync::mpsc::{Receiver, channel},
    task::JoinSet,
};

use super::{MongodbReader, now_ms};
use crate::mongodb::{
    client::cursor::{MongodbCursor, MongodbCursorBatch},
    error::MongodbCommandError,
    key::canonical_id,
    source::{
        output::{LazyPosition, PositionStep},
        position::{MongodbSnapshotCursor, decode_value},
        scope::CollectionScope,
    },
};

/// Maximum number of collections whose size is estimated before their turn.
const ESTIMATES_MAX: usize = 200;

/// The scan of one collection. It fetches the next batch while the previous one is converted.
pub(super) struct CollectionScan {
    collection: String,
    /// The canonical ID of the document after which the scan resumes, until its first batch.
    resumed_after: Option<Vec<u8>>,
    batches: Receiver<Result<Option<MongodbCursorBatch>, MongodbCommandError>>,
    _task: JoinSet<()>,
}

impl CollectionScan {
    fn start(collection: String, after: Option<&RawBson>, mut cursor: MongodbCursor) -> Self {
        let (sender, batches) = channel(1);
        let mut task = JoinSet::new();
        task.spawn(async move {
            while let Ok(slot) = sender.reserve().await {
                let batch = cursor.next().await;
                let is_last = !matches!(batch, Ok(Some(_)));
                slot.send(batch);
                if is_last {
                    return;
                }
            }
        });
        Self {
            collection,
            resumed_after: after.map(|id| canonical_id(id.as_raw_bson_ref())),
            batches,
            _task: task,
        }
    }
}

impl MongodbReader {
    /// Interrupts the change stream for a snapshot of some collections, or of all if `only` is empty.
    pub(super) fn begin_snapshot(&mut self, only: Vec<String>, truncates: bool) {
        (self.stream, self.remaining, self.scan) = (None, None, None);
        self.position.round = now_ms().max(self.position.round + 1);
        self.position.snapshot = Some(MongodbSnapshotCursor {
            id: None,
            opened_ms: self.position.round,
            collection: None,
            only,
            except: None,
            truncates,
        });
    }

    /// Lists the collections that the snapshot has yet to finish.
    pub(super) async fn plan_snapshot(&mut self) -> Result<(), ConnectorError> {
        let Some(cursor) = &mut self.position.snapshot else {
            return Ok(());
        };
        let mut names = match cursor.only.clone() {
            only if only.is_empty() => self.scope.list(&self.client).await?,
            only => only,
        };
        if let Some(earlier) = cursor
            .except
            .clone()
            .map(CollectionScope::new)
            .transpose()?
        {
            names.retain(|name| !earlier.contains(name));
        }
        names.sort();
        names.dedup();
        let mut progress = SnapshotProgress::default();
        progress.tables = names.len() as u64;
        progress.began_ms = self.position.round.max(self.position.started_ms);
        names.retain(|name| Some(name) >= cursor.collection.as_ref());
        progress.tables_done = progress.tables - names.len() as u64;
        // Counts from different opens are not comparable.
        cursor.opened_ms = now_ms().max(cursor.opened_ms + 1);

        for (index, name) in names.iter().enumerate() {
            let estimate = if index < ESTIMATES_MAX {
                self.client.estimate_count(name).await
            } else {
                None
            };
            progress.rows += estimate.unwrap_or_default();

            let mut status = self.status.lock();
            let table = status.table(name);
            table.phase = TablePhase::Pending;
            table.rows_copied = 0;
            table.rows_estimated = estimate;
        }
        self.status.lock().progress = Some(progress);
        self.remaining = Some(names.into());
        Ok(())
    }

    /// Emits the next batch of the snapshot, or moves on to the next collection.
    pub(super) async fn fetch_documents(&mut self) -> Result<(), ConnectorError> {
        let Some(mut scan) = self.scan.take() else {
            return self.start_next_collection().await;
        };
        let batch = scan.batches.recv().await.ok_or_else(|| {
            ConnectorError::new(ErrorKind::Unavailable, "the snapshot was interrupted")
        })?;
        let Some(batch) = batch.map_err(|failure| self.classify(failure))? else {
            if self.is_replacing() && self.snapshot_ends.are_marked() {
                self.emit_event(&scan.collection, TableEvent::SnapshotEnd);
            }
            let mut status = self.status.lock();
            status.table(&scan.collection).phase = status.final_phase;
            if let Some(progress) = &mut status.progress {
                progress.tables_done += 1;
            }
            return Ok(());
        };
        self.emit_documents(&mut scan, &batch)?;
        self.scan = Some(scan);
        Ok(())
    }

    async fn start_next_collection(&mut self) -> Result<(), ConnectorError> {
        let Some(remaining) = &mut self.remaining else {
            return self.plan_snapshot().await;
        };
        let (Some(name), Some(cursor)) = (remaining.pop_front(), &mut self.position.snapshot)
        else {
            (self.remaining, self.position.snapshot) = (None, None);
            self.status.lock().progress = None;
            if !self.follows_changes() {
                self.emit_position();
            }
            return Ok(());
        };
        // Positions from earlier releases name no collection.
        if cursor
            .collection
            .replace(name.clone())
            .is_some_and(|previous| previous != name)
        {
            cursor.id = None;
        }
        let after = cursor.id.as_ref().map(decode_value).transpose()?;
        let after = after.and_then(|id| RawBson::try_from(id).ok());
        if after.is_none() && (cursor.truncates || self.position.stale.contains(&name)) {
            self.emit_truncate(&name);
        }
        let estimate = self.client.estimate_count(&name).await;
        let scan = self.query(&name).scan(self.filter.query(), after.as_ref());
        let scan = scan.await.map_err(|failure| self.classify(failure))?;
        let mut status = self.status.lock();
        let table = status.table(&name);
        table.phase = TablePhase::Snapshotting;
        let planned = std::mem::replace(&mut table.rows_estimated, estimate);
        if let Some(progress) = &mut status.progress {
            progress.rows = progress.rows.saturating_sub(planned.unwrap_or_default())
                + estimate.unwrap_or_default();
        }
        self.scan = Some(CollectionScan::start(name, after.as_ref(), scan));
        Ok(())
    }

    fn emit_documents(
        &mut self,
        scan: &mut CollectionScan,
        batch: &MongodbCursorBatch,
    ) -> Result<(), ConnectorError> {
        let (base, documents) = (Arc::new(self.position.clone()), batch.documents()?);
        let (mut number, last) = (base.number, documents.len().wrapping_sub(1));
        for (index, document) in documents.into_iter().enumerate() {
            let id = document.get("_id").ok().flatten();
            let resumed_after = scan.resumed_after.take();
            if resumed_after.is_some() && resumed_after == id.map(canonical_id) {
                continue;
            }
            number += 1;
            let position = LazyPosition {
                base: Arc::clone(&base),
                number,
                step: id.map_or(PositionStep::None, |id| PositionStep::Document(id.into())),
            };
            if index == last {
                self.position = position.resolve()?;
            }
            let message = self.converter.convert_document(&scan.collection, document);
            self.output.push(message, position);
        }
        let mut status = self.status.lock();
        status.table(&scan.collection).rows_copied += number - base.number;
        if let Some(progress) = &mut status.progress {
            progress.rows_done += number - base.number;
        }
        Ok(())
    }
}
