//! Finds, counts and deletes the rows in a target database.

use std::sync::Arc;

use hermod_connectors::internal::{COPY_REPLACE_STREAM, COPY_SINK_ID};
use hermod_engine::WorkflowPlan;
use hermod_sdk::{
    Batch, BatchToken, Column, ColumnKind, ConnectorError, ErrorKind, Message, RecordOutcome,
    SinkContext, SinkOwnership, SinkRecord, SinkWriteResult, TableEvent,
    scan::{KeyRange, ScannedRow, TableScan, TableTarget, TargetRequest, TargetTable},
};

use super::{
    claim::TableClaim,
    document::source_of,
    error::{ConnectorResult, details, failed, refused},
};
use crate::error::CommandError;

/// Number of keys that one statement reads while rows are counted.
const COUNT_STEP: usize = 20_000;

/// A target table that has rows.
pub(super) struct OccupiedTable {
    pub(super) name: String,
    /// Stands for the source table that is copied to it.
    pub(super) source: Message,
}

/// Returns the targets of `tables` that have rows.
pub(super) async fn occupied(
    plan: &WorkflowPlan,
    tables: &[Message],
) -> Result<Vec<OccupiedTable>, CommandError> {
    let mut occupied = Vec::new();
    for source in tables {
        let target = open(plan, source, &[]).await.at_target()?;
        if let Some(mut scan) = target.scan
            && count_up_to(&mut *scan, 1).await.at_target()? > 0
        {
            occupied.push(OccupiedTable {
                name: target.name,
                source: source.clone(),
            });
        }
    }
    Ok(occupied)
}

/// Returns the names of the targets of `tables` that do not exist.
pub(super) async fn missing(
    plan: &WorkflowPlan,
    tables: &[Message],
) -> Result<Vec<String>, CommandError> {
    let mut missing = Vec::new();
    for source in tables {
        let target = open(plan, source, &[]).await.at_target()?;
        if target.scan.is_none() {
            missing.push(target.name);
        }
    }
    Ok(missing)
}

/// Returns the number of rows in the targets of `tables`.
pub(super) async fn count(plan: &WorkflowPlan, tables: &[Message]) -> Result<u64, CommandError> {
    let mut rows = 0;
    for source in tables {
        if let Some(mut scan) = open(plan, source, &[]).await.at_target()?.scan {
            rows += count_up_to(&mut *scan, usize::MAX).await.at_target()?;
        }
    }
    Ok(rows)
}

/// Counts a table's rows, but may stop once it has found `enough`.
pub(super) async fn count_up_to(
    scan: &mut dyn TableScan,
    enough: usize,
) -> Result<u64, ConnectorError> {
    let columns = match &scan.description().key[..] {
        // A PostgreSQL table need not have a column.
        [] => (0..scan.description().columns.len().min(1)).collect(),
        key => key.to_vec(),
    };
    let mut rows = 0;
    find_row(scan, &columns, COUNT_STEP.min(enough), |_| {
        rows += 1;
        rows >= enough
    })
    .await?;
    Ok(rows as u64)
}

/// Reads all columns of a table's first row.
pub(super) async fn read_first_row(scan: &mut dyn TableScan) -> Result<(), ConnectorError> {
    let columns: Vec<_> = (0..scan.description().columns.len()).collect();
    find_row(scan, &columns, 1, |_| true).await.map(drop)
}

/// Searches a source table's target for a row that a claim recognizes.
pub(super) async fn has_claimed_row(
    plan: &WorkflowPlan,
    source: &Message,
    claim: &TableClaim,
) -> Result<bool, ConnectorError> {
    let Some(mut scan) = open(plan, source, &[]).await?.scan else {
        return Ok(false);
    };
    let columns: Vec<_> = (0..scan.description().columns.len()).collect();
    let indexes = claim.indexes_in(&scan.description().columns);
    find_row(&mut *scan, &columns, COUNT_STEP, |row| {
        claim.recognizes(row, &indexes)
    })
    .await
}

/// Reads a table, `limit` keys at a time, until a row is wanted. `columns` must include the key.
async fn find_row(
    scan: &mut dyn TableScan,
    columns: &[usize],
    limit: usize,
    mut is_wanted: impl FnMut(&ScannedRow) -> bool + Send,
) -> Result<bool, ConnectorError> {
    let key: Vec<_> = scan
        .description()
        .key
        .iter()
        .filter_map(|index| columns.iter().position(|column| column == index))
        .collect();
    let mut is_found = false;
    let mut segment = None;
    let mut after = None;
    loop {
        let mut rows = 0;
        let mut last = None;
        let mut visitor = |row: &ScannedRow| {
            is_found = is_found || is_wanted(row);
            rows += 1;
            if rows == limit {
                last = Some(row.key(key.iter().copied()));
            }
        };

        if key.is_empty() {
            segment = scan.read_segment(segment, columns, &mut visitor).await?;
        } else {
            let range = KeyRange {
                after: after.as_ref(),
                until: None,
                limit,
            };
            scan.read_range(range, columns, &mut visitor).await?;
            after = last;
        }
        if is_found || (segment.is_none() && after.is_none()) {
            return Ok(is_found);
        }
    }
}

/// Reads the whole source file if its table already exists, so that a file that cannot be loaded
/// changes nothing. Returns whether the table has a key, with which rows overwrite each other.
pub(super) async fn check_file_fits(
    plan: &WorkflowPlan,
    table: &Message,
    replaces_rows: bool,
) -> Result<bool, CommandError> {
    let Some(scan) = open(plan, table, &[]).await.at_target()?.scan else {
        return Ok(false);
    };
    let existing = scan.description().clone();
    drop(scan);

    let file = source_of(plan).0.discover().await.at_source()?.pop();
    let shape = file.and_then(|file| file.shape).unwrap_or_default();
    let target = open(plan, table, shape.columns()).await.at_target()?;
    for (field, index) in shape.columns().iter().zip(target.columns) {
        let kind = index.and_then(|index| Some(existing.columns.get(index)?.kind));
        let has_text = field.kind == ColumnKind::Text && !field.native.is_empty();
        // I12: the database would read `01/02/2026` or `1.234` by its own convention.
        if has_text && kind.is_some_and(depends_on_notation) {
            return Err(refused(
                format!(
                    "column `{}` of `{}` holds dates or numbers, but the file's values are ambiguous or not all of that type",
                    field.name, target.name
                ),
                "correct the file, use `--into` for a new table, or add `--from-option` with \
                 `date_order=day_first|month_first` or `decimal_comma=true|false`",
            ));
        }

        let holds_integers = matches!(kind, Some(ColumnKind::Integer | ColumnKind::Unsigned));
        if replaces_rows && holds_integers && (has_text || has_fractions_or_dates(field)) {
            return Err(refused(
                format!(
                    "nothing was changed, because column `{}` of `{}` holds integers, but the file has other values",
                    field.name, target.name
                ),
                "correct the file, alter or drop the table, or use `--into` for a new table",
            ));
        }
    }
    Ok(!existing.key.is_empty())
}

fn has_fractions_or_dates(field: &Column) -> bool {
    depends_on_notation(field.kind) && field.scale != Some(0)
}

fn depends_on_notation(kind: ColumnKind) -> bool {
    use ColumnKind::{Date, DateTime, Decimal, Float, Instant};
    matches!(kind, Date | DateTime | Instant | Decimal | Float)
}

/// Deletes all rows of the tables.
pub(super) async fn empty(
    plan: &WorkflowPlan,
    mut tables: Vec<OccupiedTable>,
) -> Result<(), CommandError> {
    // A table that others reference may only be emptied after them, which takes another round.
    while !tables.is_empty() {
        let sources: Vec<_> = tables.into_iter().map(|table| table.source).collect();
        let reasons = truncate(plan, &sources).await.at_target()?;
        tables = occupied(plan, &sources).await?;
        if tables.len() == sources.len() {
            let message = format!("cannot delete the rows of {}", names(&tables));
            return Err(failed(message).with_details(details(reasons)));
        }
    }
    Ok(())
}

pub(super) fn names(tables: &[OccupiedTable]) -> String {
    let names: Vec<_> = tables
        .iter()
        .map(|table| format!("`{}`", table.name))
        .collect();
    names.join(", ")
}

/// Sends the sink a truncate for each table, and returns why it rejected any.
async fn truncate(plan: &WorkflowPlan, tables: &[Message]) -> Result<Vec<String>, ConnectorError> {
    // A SQL sink stores an offset and an epoch, which must not be taken for the workflow's own.
    let is_sql = plan.sinks[0].id == COPY_SINK_ID;
    let has_foreign_keys = is_sql && plan.sinks[0].kind != "clickhouse";
    let cx = SinkContext {
        workflow: if is_sql {
            format!("{}-replace-{}", plan.id, tables.len()).into()
        } else {
            plan.id.clone()
        },
        sink: plan.sinks[0].id.clone(),
        stream: COPY_REPLACE_STREAM.into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };
    let records = tables.iter().zip(1..).map(|(table, seq)| {
        let mut message = table
            .clone()
            .with_table_event(TableEvent::truncate_before_snapshot());
        // Sinks suspend foreign keys only for a table that comes from a database. Otherwise, a
        // cascade would also empty tables that the user was not told about.
        if has_foreign_keys && message.database.is_empty() && message.schema.is_empty() {
            message.database = "hermod".into();
        }
        SinkRecord { seq, message }
    });
    let batch = Batch {
        records: records.collect(),
        token: BatchToken {
            stream: cx.stream.clone(),
            epoch: cx.epoch,
            first: 1,
            last: tables.len() as u64,
            position: None,
        },
    };

    let mut sink = plan.sinks[0].factory.open(cx).await?;
    let result = sink.write(&batch).await?;
    sink.close().await?;

    let SinkWriteResult::Each(outcomes) = result else {
        return Ok(Vec::new());
    };
    let reasons = outcomes.into_iter().filter_map(|outcome| match outcome {
        RecordOutcome::Written => None,
        RecordOutcome::Rejected { reason } | RecordOutcome::Retry { reason, .. } => Some(reason),
    });
    Ok(reasons.collect())
}

async fn open(
    plan: &WorkflowPlan,
    message: &Message,
    fields: &[Column],
) -> Result<TargetTable, ConnectorError> {
    tables_of(plan)?
        .open(TargetRequest {
            workflow: &plan.id,
            sink: &plan.sinks[0].id,
            message,
            fields,
        })
        .await
}

pub(super) fn tables_of(plan: &WorkflowPlan) -> Result<Arc<dyn TableTarget>, ConnectorError> {
    plan.sinks[0]
        .factory
        .table_target()
        .ok_or_else(|| ConnectorError::new(ErrorKind::Invalid, "its tables cannot be inspected"))
}
