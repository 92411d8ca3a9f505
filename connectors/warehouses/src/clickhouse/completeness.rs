//! Reports the rows that lack a value because a change omitted it and the target had no earlier
//! version of the row (I12).
//!
//! That is expected while a snapshot runs alongside the changes, because the snapshot delivers the
//! value later. The end of a first snapshot is not marked, so only the tables that have never had
//! one are marked as diverged.

use std::collections::HashSet;

use hermod_sdk::{Message, TableNoticeKind, internal::TableNotices};

use super::{
    error::RequestError,
    fence::sink_filter,
    ledger::Ledger,
    origins::Origin,
    syntax::{TableName, literal},
    token_table::TokenRow,
};

/// What is stored about the copy of a source table. The value is the row's revision.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CopyCompleteness {
    Unknown = 0,
    /// It has been marked as diverged.
    Incomplete = 1,
    /// It has been snapshotted or truncated, so that it has or will get every row.
    Complete = 2,
}

/// The copies that are known to be [complete](CopyCompleteness::Complete).
#[derive(Default)]
pub(super) struct CompleteCopies(HashSet<(TableName, Origin)>);

impl CompleteCopies {
    /// Records that a message is part of a snapshot, or has emptied its table.
    pub(super) async fn record(
        &mut self,
        ledger: &Ledger,
        notices: &mut TableNotices,
        table: &TableName,
        message: &Message,
    ) -> Result<(), RequestError> {
        let key = (table.clone(), Origin::of(message));
        if self.0.contains(&key) {
            return Ok(());
        }

        let stored = read(ledger, table, message).await?;
        if stored != CopyCompleteness::Complete {
            store(ledger, table, message, CopyCompleteness::Complete).await?;
        }
        if stored == CopyCompleteness::Incomplete && message.table_event().is_none() {
            let detail = "a snapshot delivers the values that changes have omitted".to_owned();
            notices.forget(message);
            notices.report(message, TableNoticeKind::Reset, detail);
        }

        self.0.insert(key);
        Ok(())
    }

    /// Reports that a message has omitted a column's value, which the target does not have either.
    pub(super) async fn report_missing(
        &mut self,
        ledger: &Ledger,
        notices: &mut TableNotices,
        table: &TableName,
        message: &Message,
        column: &str,
    ) -> Result<(), RequestError> {
        let key = (table.clone(), Origin::of(message));
        let stored = if self.0.contains(&key) {
            CopyCompleteness::Complete
        } else {
            read(ledger, table, message).await?
        };

        let detail = format!(
            "an update omitted the unchanged value of column `{column}`, and table `{table}` does \
             not have the row to take it from"
        );
        if stored == CopyCompleteness::Complete {
            let advice = "Unless a snapshot is under way, run `hermod verify --repair`";
            notices.warn(message, &format!("{detail}. {advice}"));
            self.0.insert(key);
            return Ok(());
        }

        if stored == CopyCompleteness::Unknown {
            store(ledger, table, message, CopyCompleteness::Incomplete).await?;
        }
        notices.diverged(message, format!("{detail}. Request a snapshot"));
        Ok(())
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

async fn read(
    ledger: &Ledger,
    table: &TableName,
    message: &Message,
) -> Result<CopyCompleteness, RequestError> {
    let sql = format!(
        "SELECT max(revision) FROM {} WHERE kind = 'completeness' AND name = {} AND {} AND origin = {}",
        ledger.tokens.name.quoted(),
        literal(&table.to_string()),
        sink_filter(&ledger.cx),
        literal(&Origin::of(message).to_json())
    );
    let [revision] = ledger.tokens.client.row(&sql).await?;

    Ok(match &*revision {
        "0" => CopyCompleteness::Unknown,
        "1" => CopyCompleteness::Incomplete,
        _ => CopyCompleteness::Complete,
    })
}

async fn store(
    ledger: &Ledger,
    table: &TableName,
    message: &Message,
    completeness: CopyCompleteness,
) -> Result<(), RequestError> {
    let row = TokenRow {
        kind: "completeness",
        workflow: &ledger.cx.workflow,
        sink: &ledger.cx.sink,
        name: &table.to_string(),
        origin: &Origin::of(message).to_json(),
        revision: completeness as u128,
        ..TokenRow::default()
    };
    ledger.tokens.put(row).await
}
