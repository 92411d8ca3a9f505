//! Keeps the state of tables in step with what one sink writes (I12).
//!
//! The writer knows nothing of tables. It lets [`SinkTables`] screen its records, writes through a
//! sink that [`SinkTables::track`] has wrapped, and reports what it does not write.

mod failed_rows;
mod newer_rows;
mod overtaking;
mod resent_rows;
mod row_versions;
mod screening;
mod superseded;
mod tracked_sink;
mod watched_rows;

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use hermod_model::operations::DivergenceCause;
use hermod_sdk::{DeliveryGuarantee, Message, SinkCapabilities, SinkRecord, TableEventKind, Text};

use super::{DeliverySetup, dispatcher::EvaluatorContext};
use crate::{
    buffer::{WorkflowBuffer, progress::DeliveryProgress, table_store::TableStore},
    dead_letter::{DeadLetterEntry, DeadLetterQueue},
    plan::{follows_row_exits, stores_rows},
    primitives::stop::StopReason,
    tables::{SaveUrgency, TableTracker, is_table_change},
};
use newer_rows::NewerRowGuard;
use overtaking::OvertakingGuard;
use resent_rows::ResendGuard;
use row_versions::RowVersionGuard;

const LATE_REPLAY_REASON: &str =
    "a dead letter was replayed after a later change of its row, a truncate or a schema change";

/// The table bookkeeping of one sink.
pub(super) struct SinkTables {
    workflow: Text,
    scope: Text,
    sink: Text,
    index: usize,
    terms: SinkCapabilities,
    /// Whether the sink keeps the latest state of each row.
    stores_rows: bool,
    /// Whether its target holds tables together with their committed offset.
    commits_tables: bool,
    /// Whether it has concurrent writers, whose offsets say nothing about each other.
    is_lane: bool,
    store: Arc<TableStore>,
    buffer: WorkflowBuffer,
    progress: Arc<DeliveryProgress>,
    dead_letters: Option<DeadLetterQueue>,
    steps: Arc<EvaluatorContext>,
    overtaking: OvertakingGuard,
    newer_rows: NewerRowGuard,
    resends: ResendGuard,
    row_versions: RowVersionGuard,
    /// Whether the writes repeat earlier ones, whose effects on dead letters and tables are recorded.
    is_healing: AtomicBool,
}

impl SinkTables {
    pub(super) fn new(setup: &DeliverySetup) -> Self {
        let factory = &*setup.plan.factory;
        let terms = factory.terms();
        Self {
            workflow: setup.context.workflow.clone(),
            scope: setup.scope.clone(),
            sink: setup.plan.id.clone(),
            terms,
            stores_rows: stores_rows(factory),
            commits_tables: !setup.is_keyed
                && stores_rows(factory)
                && factory.repeats() == DeliveryGuarantee::Transactional
                && terms.events.contains(&TableEventKind::Truncate),
            is_lane: setup.is_keyed,
            store: setup.tables.clone(),
            buffer: setup.buffer.clone(),
            progress: setup.progress.clone(),
            dead_letters: setup.dead_letters.clone(),
            overtaking: OvertakingGuard::default(),
            newer_rows: NewerRowGuard::default(),
            resends: ResendGuard::new(setup.limits.resend_rows),
            row_versions: RowVersionGuard::new(setup.limits.resend_rows),
            steps: setup.steps.clone(),
            index: setup.index,
            is_healing: AtomicBool::new(false),
        }
    }

    pub(super) fn tracker(&self) -> &TableTracker {
        &self.store.tracker
    }

    pub(super) fn set_healing(&self, is_healing: bool) {
        self.is_healing.store(is_healing, Ordering::Relaxed);
    }

    /// Returns whether a captured change overwrites what the target has for its row.
    fn keeps_captured_rows(&self) -> bool {
        self.stores_rows || self.terms.overwrites_rows || follows_row_exits(&self.terms)
    }

    /// I12: a mark is durable before the cursor passes the message that caused it.
    pub(super) async fn save_marks(&self) -> Result<(), StopReason> {
        self.store.save(SaveUrgency::Now).await
    }

    pub(super) async fn save_commits(&self) -> Result<(), StopReason> {
        self.store.save_commits().await
    }

    fn diverge(&self, message: &Message, cause: DivergenceCause, reason: &str) {
        if is_table_change(message) {
            let table = message.qualified_table();
            self.store
                .tracker
                .diverge(&table, cause, &self.sink, reason);
        }
    }

    /// Records the messages that a user chose to skip.
    pub(super) async fn record_skipped(&self, records: &[SinkRecord]) -> Result<(), StopReason> {
        let reason = "some of its changes were skipped at a user's request";
        for run in records.chunk_by(|a, b| a.message.has_same_table(&b.message)) {
            if let Some(record) = run.iter().find(|record| is_table_change(&record.message)) {
                self.diverge(&record.message, DivergenceCause::Skipped, reason);
            }
        }
        self.save_marks().await
    }

    /// Records that unreadable messages were passed over. They may have belonged to any table.
    pub(super) async fn record_lost(&self) -> Result<(), StopReason> {
        let reason = "changes may have been lost to damage in the write-ahead log";
        self.store.tracker.doubt_all(&self.sink, reason);
        self.save_marks().await
    }

    /// Returns whether a record that was just rejected is overtaken, so that it must not be retried.
    pub(super) fn take_refusal(&self, record: &SinkRecord) -> bool {
        self.newer_rows.take_refusal(record)
    }

    /// Indexes dead letters that were just stored.
    pub(super) async fn index_failed_rows(
        &self,
        entries: &[DeadLetterEntry],
    ) -> Result<(), StopReason> {
        self.overtaking.index_failed_rows(self, entries).await
    }

    /// Makes the tables of new dead letters known, so that those are counted.
    pub(super) fn track_dead_letters(&self, entries: &[DeadLetterEntry]) {
        for entry in entries {
            if is_table_change(&entry.message) {
                self.store.tracker.track_dead_letter(&entry.message);
            }
        }
    }
}
