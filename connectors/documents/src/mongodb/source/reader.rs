//! Alternates between snapshots and the change stream.
//!
//! A snapshot reads collections in name and ID order, and the change stream then resumes from before
//! it began. This leaves no gap; documents that changed in the meantime are delivered again.

mod changes;
mod commands;
mod failure;
mod resume;
mod snapshot;

use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use bson::Timestamp;
use hermod_sdk::{
    ConnectorError, GapRemedy, Message, TableEvent, TableNoticeKind, TableReport,
    internal::SnapshotEnds,
};

use super::{
    change_stream::MongodbChangeStream,
    config::{MongodbSnapshot, MongodbSourceConfig},
    event::MongodbMessageConverter,
    filter::DocumentFilter,
    output::{LazyPosition, PositionStep, SourceOutput},
    position::{MongodbPosition, can_list},
    query::CollectionQuery,
    scope::{CollectionScope, ScopeSettings, TIME_SERIES_REASON},
    status::SharedSourceStatus,
};
use crate::mongodb::client::MongodbClient;
use snapshot::CollectionScan;

/// Reads the captured collections of a database.
pub(super) struct MongodbReader {
    client: MongodbClient,
    config: MongodbSourceConfig,
    scope: CollectionScope,
    filter: DocumentFilter,
    converter: MongodbMessageConverter,
    status: SharedSourceStatus,
    /// The position after everything in `output`.
    position: MongodbPosition,
    pub(super) output: SourceOutput,
    /// `None` during a snapshot, and after the server has invalidated it.
    stream: Option<MongodbChangeStream>,
    /// The collections that the snapshot has yet to start. `None` until they are listed.
    remaining: Option<VecDeque<String>>,
    scan: Option<CollectionScan>,
    /// The latest time that the server has reported.
    cluster_time: Option<Timestamp>,
    /// When a position was last emitted.
    position_emitted_at: Instant,
    snapshot_ends: SnapshotEnds,
}

fn now_ms() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.unwrap_or_default().as_millis() as i64
}

impl MongodbReader {
    /// Starts from scratch, or resumes after a position.
    pub(super) async fn open(
        config: MongodbSourceConfig,
        stored: Option<MongodbPosition>,
        status: SharedSourceStatus,
        remedy: Option<GapRemedy>,
    ) -> Result<Self, ConnectorError> {
        let client = config.connect().await?;
        let filter = config.document_filter()?;
        filter.validate(&client).await?;
        let is_new = stored.is_none();
        let mut reader = Self {
            client,
            scope: CollectionScope::new(ScopeSettings::of(&config))?,
            filter,
            converter: MongodbMessageConverter::new(&config),
            config,
            status,
            position: stored.unwrap_or_else(|| MongodbPosition::new(now_ms())),
            output: SourceOutput::default(),
            stream: None,
            remaining: None,
            scan: None,
            cluster_time: None,
            position_emitted_at: Instant::now(),
            snapshot_ends: SnapshotEnds::current(),
        };
        let collections = reader.scope.list(&reader.client).await?;
        for name in &collections {
            let is_replaced = reader.position.replaced.contains(name);
            reader.status.lock().set_replaced(name, is_replaced);
        }
        for series in reader.scope.list_time_series(&reader.client).await? {
            let name = format!("{}.{}", series.schema, series.name);
            let report = TableReport::not_captured(name, TIME_SERIES_REASON);
            reader.status.lock().uncaptured.push(report);
        }

        // After `snapshot: only`, the changes since the snapshot are unknown.
        if is_new || (reader.follows_changes() && !reader.position.has_token()) {
            reader.position.scope = Some(reader.scope.settings.clone());
            reader.start_over(!is_new).await?;
        } else if let Some(remedy) = remedy {
            reader.position.scope = Some(reader.scope.settings.clone());
            reader.skip_gap(remedy).await?;
        } else {
            reader.follow_scope(&collections).await?;
            if reader.position.snapshot.is_some() && reader.follows_changes() {
                let checked = reader.check_history().await;
                reader.recover_from_gap(checked).await?;
            }
        }
        if reader.position.snapshot.is_some() {
            reader.plan_snapshot().await?;
            // The sooner the scan starts, the fewer changes are delivered twice.
            reader.fetch_documents().await?;
        }
        Ok(reader)
    }

    /// Waits for the next batch from the server, which may add nothing to the output.
    pub(super) async fn fetch(&mut self) -> Result<(), ConnectorError> {
        if self.position.snapshot.is_some() {
            return self.fetch_documents().await;
        }
        let fetched = self.fetch_changes().await;
        self.recover_from_gap(fetched).await?;
        // A snapshot that has just become due is reported before its position is read.
        self.plan_snapshot().await
    }

    /// Returns whether there is nothing left to fetch.
    pub(super) fn has_ended(&self) -> bool {
        !self.follows_changes() && self.position.snapshot.is_none()
    }

    fn follows_changes(&self) -> bool {
        self.config.snapshot != MongodbSnapshot::Only
    }

    fn takes_snapshots(&self) -> bool {
        self.config.snapshot != MongodbSnapshot::Never
    }

    /// Snapshots what the configuration has added since the position was stored.
    async fn follow_scope(&mut self, collections: &[String]) -> Result<(), ConnectorError> {
        let current = self.scope.settings.clone();
        let previous = self.position.scope.replace(current.clone());
        // Earlier releases captured one whole collection, and did not store which.
        let is_unchanged = match &previous {
            Some(previous) => *previous == current,
            None => self.scope.single().is_some() && current.filter.is_none(),
        };
        if is_unchanged {
            return Ok(());
        }
        self.position.has_foreign_token = true;
        self.position.last_change = None;
        let has_other_filter = previous.as_ref().and_then(|old| old.filter) != current.filter;
        let previous = previous.map(CollectionScope::new).transpose()?;
        let mut added = collections.to_vec();
        if let Some(previous) = &previous {
            added.retain(|name| !previous.contains(name));
            for name in previous.list(&self.client).await? {
                if !self.scope.contains(&name) {
                    self.position.mark_stale(&name);
                }
            }
        }
        let interrupted = self.position.snapshot.as_ref().map(|old| old.truncates);
        if has_other_filter && self.takes_snapshots() {
            self.begin_snapshot(Vec::new(), true);
        } else if let Some(truncates) = interrupted {
            self.begin_snapshot(Vec::new(), truncates);
        } else if !added.is_empty() && self.takes_snapshots() {
            self.begin_snapshot(added, false);
            if let Some(cursor) = &mut self.position.snapshot
                && !can_list(&cursor.only)
            {
                cursor.only.clear();
                cursor.except = previous.map(|scope| scope.settings);
            }
        }
        self.emit_position();
        Ok(())
    }

    /// Returns a query that sees every change up to the position.
    fn query<'a>(&'a self, collection: &'a str) -> CollectionQuery<'a> {
        CollectionQuery {
            client: &self.client,
            collection,
            // The token of a new stream is ahead of the server's clock, which it would refuse.
            not_before: self.position.timestamp().min(self.cluster_time),
        }
    }

    fn emit_position(&mut self) {
        self.output.push_position(self.position.clone());
        self.position_emitted_at = Instant::now();
    }

    /// Emits a message that neither the change stream nor a scan has a position for.
    fn emit(&mut self, message: Message) {
        self.position.number += 1;
        let position = LazyPosition {
            base: Arc::new(self.position.clone()),
            number: self.position.number,
            step: PositionStep::None,
        };
        self.output.push(message, position);
    }

    fn emit_event(&mut self, collection: &str, event: TableEvent) {
        let kind = event.kind().name().replace(' ', "-");
        let id = format!("{collection}/{kind}/{}", now_ms());
        let mut message = Message::of_table(id, event).with_table(collection);
        message.database = self.client.database.as_str().into();
        self.emit(message);
    }

    /// Returns whether a snapshot is under way that replaces the copies of its collections.
    fn is_replacing(&self) -> bool {
        let snapshot = self.position.snapshot.as_ref();
        snapshot.is_some_and(|cursor| cursor.truncates)
    }

    /// Has the sinks empty their copies of a collection, whose documents all follow.
    fn emit_truncate(&mut self, collection: &str) {
        let mut truncate = TableEvent::truncate_before_snapshot();
        if self.is_replacing() {
            truncate = self.snapshot_ends.promise(truncate);
        }
        self.position.stale.retain(|name| name != collection);
        self.position.replaced.retain(|name| name != collection);
        self.emit_event(collection, truncate);
        let mut status = self.status.lock();
        status.set_replaced(collection, false);
        let detail = "the collection is copied again from the start";
        status.notify(collection, TableNoticeKind::Reset, detail);
    }
}
