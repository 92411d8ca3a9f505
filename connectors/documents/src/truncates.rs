//! Empties a table's collection or index before the table is snapshotted again (I12).
//!
//! That must not delete what other tables or workflows have written. Each sink therefore records in
//! the store which tables it copies to each target: the target's *origins*.

use std::collections::HashSet;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, Message, Operation, TableEventKind, TableNotice,
    TableNoticeKind, Text,
};

use crate::DOCUMENT_GONE_KEY;

/// I9: maximum number of source tables that are remembered as recorded.
const TABLES_MAX: usize = 10_000;

/// The result of recording an origin.
pub(crate) enum RecordedOrigins {
    /// All origins of the target, including the new one.
    All(Vec<String>),
    /// The target does not exist.
    NoTarget,
    /// The store does not allow it.
    Refused,
}

/// A store whose targets can be emptied.
#[async_trait]
pub(crate) trait TruncatableStore: Sync {
    /// Where origins are recorded, for messages.
    const ORIGINS_LOCATION: &'static str;

    async fn record_origin(
        &self,
        target: &str,
        origin: &str,
    ) -> Result<RecordedOrigins, ConnectorError>;

    async fn truncate(&self, target: &str) -> Result<(), ConnectorError>;
}

/// Returns the name under which a workflow's table is recorded.
fn origin_of(workflow: &str, message: &Message) -> String {
    match message.metadata.source() {
        Some(source) => format!("{workflow}/{source}/{}", message.qualified_table()),
        None => format!("{workflow}/{}", message.qualified_table()),
    }
}

fn is_truncate(message: &Message) -> bool {
    let event = message.table_event();
    event.is_some_and(|event| event.kind() == TableEventKind::Truncate)
}

/// Returns whether a message is an update without its document, which must not replace the copy.
pub(crate) fn lacks_document(message: &Message) -> bool {
    message.operation == Operation::Update && message.metadata.get(DOCUMENT_GONE_KEY).is_some()
}

/// The truncates of one sink.
pub(crate) struct TargetTruncates {
    workflow: Text,
    recorded: HashSet<String>,
    pub(crate) notices: Vec<TableNotice>,
}

impl TargetTruncates {
    pub(crate) fn new(workflow: Text) -> Self {
        Self {
            workflow,
            recorded: HashSet::new(),
            notices: Vec::new(),
        }
    }

    /// Applies the truncates of a batch. Returns for each message whether that has dealt with it.
    /// `target_of` returns the target that has all rows of a message's table, if there is one.
    pub(crate) async fn apply<S: TruncatableStore>(
        &mut self,
        store: &S,
        batch: &Batch,
        target_of: impl Fn(&Message) -> Option<Text> + Send,
    ) -> Result<Vec<bool>, ConnectorError> {
        let mut is_done = vec![false; batch.records.len()];
        for (index, record) in batch.records.iter().enumerate() {
            let truncate = &record.message;
            if !is_truncate(truncate) {
                continue;
            }
            is_done[index] = true;
            let Some(target) = target_of(truncate) else {
                continue;
            };
            let table = truncate.qualified_table();
            if let Some(obstacle) = self.truncate(store, &target, truncate).await? {
                let detail = format!("`{target}` was not truncated, because {obstacle}");
                let notice = TableNotice::new(table, TableNoticeKind::Diverged, detail);
                self.notices.push(notice);
                continue;
            }
            let detail = format!(
                "`{target}` was truncated for a new snapshot, which also deleted any documents of \
                 other clients. Set `merge_tables` if the sink shares it"
            );
            tracing::warn!(workflow = &*self.workflow, table = &*table, "{detail}");
            let notice = TableNotice::new(table, TableNoticeKind::Reset, detail);
            self.notices.push(notice);
            for (earlier, is_done) in batch.records[..index].iter().zip(&mut is_done) {
                *is_done |= earlier.message.has_same_table(truncate)
                    && earlier.message.metadata.source() == truncate.metadata.source();
            }
        }
        Ok(is_done)
    }

    /// Empties a target, or returns why it cannot.
    pub(crate) async fn truncate<S: TruncatableStore>(
        &self,
        store: &S,
        target: &str,
        message: &Message,
    ) -> Result<Option<String>, ConnectorError> {
        let (own, location) = (origin_of(&self.workflow, message), S::ORIGINS_LOCATION);
        let origins = match store.record_origin(target, &own).await? {
            RecordedOrigins::All(origins) => origins,
            RecordedOrigins::NoTarget => return Ok(None),
            RecordedOrigins::Refused => {
                return Ok(Some(format!("the sink cannot write to {location}")));
            }
        };
        if let Some(other) = origins.iter().find(|origin| **origin != own) {
            return Ok(Some(format!(
                "it also has rows from `{other}`. If that no longer applies, remove the entry from \
                 {location}"
            )));
        }
        match store.truncate(target).await {
            Err(error) if error.kind() == ErrorKind::Rejected => Ok(Some(error.report())),
            result => result.map(|()| None),
        }
    }

    /// Records the tables of a batch that has been written.
    pub(crate) async fn record_origins(
        &mut self,
        store: &impl TruncatableStore,
        batch: &Batch,
        target_of: impl Fn(&Message) -> Option<Text> + Send,
    ) {
        let mut previous: Option<&Message> = None;
        for row in batch.records.iter().map(|record| &record.message) {
            let is_repeat = |other: &Message| {
                other.has_same_table(row) && other.metadata.source() == row.metadata.source()
            };
            if row.row().is_none()
                || row.table.is_empty()
                || previous.replace(row).is_some_and(is_repeat)
            {
                continue;
            }
            let origin = origin_of(&self.workflow, row);
            let Some(target) = target_of(row).filter(|_| !self.recorded.contains(&origin)) else {
                continue;
            };
            // Otherwise, the next batch tries again.
            if let Ok(RecordedOrigins::All(_) | RecordedOrigins::Refused) =
                store.record_origin(&target, &origin).await
            {
                if self.recorded.len() >= TABLES_MAX {
                    self.recorded.clear();
                }
                self.recorded.insert(origin);
            }
        }
    }
}
