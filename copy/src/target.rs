//! Finds, counts and deletes the rows in a target database.

use std::sync::Arc;

use hermod_engine::WorkflowPlan;
use hermod_host::error::CommandError;
use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, Message,
    internal::ClaimStore,
    scan::{KeyRange, ScannedRow, TableScan, TableTarget, TargetRequest, TargetTable},
};

use super::{
    claim::TableClaim,
    document::source_of,
    error::{ConnectorResult, details, failed, refused},
};

/// Number of keys that one statement reads while rows are counted.
const COUNT_STEP: usize = 20_000;

/// A target table that has rows.
pub(crate) struct OccupiedTable {
    pub(crate) name: String,
    /// Stands for the source table that is copied to it.
    pub(crate) source: Message,
    /// Whether it belongs to an extension, and has a key by which rows can be merged into it.
    pub(crate) is_shared_with_extension: bool,
}

/// Returns the targets of `tables` that have rows, up to `count_max` of them.
pub(crate) async fn occupied(
    plan: &WorkflowPlan,
    tables: &[Message],
    count_max: usize,
) -> Result<Vec<OccupiedTable>, CommandError> {
    let targets = tables_of(plan).at_target()?;
    let may_exist = targets.may_exist(&plan.id, &plan.sinks[0].id, tables);
    let may_exist = may_exist.await.at_target()?;

    let mut occupied = Vec::new();
    for (source, _) in tables.iter().zip(may_exist).filter(|(_, exists)| *exists) {
        let target = open_in(&*targets, plan, source, &[]).await.at_target()?;
        if let Some(mut scan) = target.scan
            && count_up_to(&mut *scan, 1).await.at_target()? > 0
        {
            occupied.push(OccupiedTable {
                name: target.name,
                source: source.clone(),
                is_shared_with_extension: target.extension.is_some()
                    && !scan.description().key.is_empty(),
            });
        }
        if occupied.len() == count_max {
            break;
        }
    }
    Ok(occupied)
}

/// Returns the names of the targets of `tables` that do not exist.
pub(crate) async fn missing(
    plan: &WorkflowPlan,
    tables: &[Message],
) -> Result<Vec<String>, CommandError> {
    let targets = tables_of(plan).at_target()?;
    let mut missing = Vec::new();
    for source in tables {
        let target = open_in(&*targets, plan, source, &[]).await.at_target()?;
        if target.scan.is_none() {
            missing.push(target.name);
        }
    }
    Ok(missing)
}

/// Returns the number of rows in the targets of `tables`.
pub(crate) async fn count(plan: &WorkflowPlan, tables: &[Message]) -> Result<u64, CommandError> {
    let targets = tables_of(plan).at_target()?;
    let mut rows = 0;
    for source in tables {
        if let Some(mut scan) = open_in(&*targets, plan, source, &[])
            .await
            .at_target()?
            .scan
        {
            rows += count_up_to(&mut *scan, usize::MAX).await.at_target()?;
        }
    }
    Ok(rows)
}

/// Counts a table's rows, but may stop once it has found `enough`.
pub(crate) async fn count_up_to(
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
pub(crate) async fn read_first_row(scan: &mut dyn TableScan) -> Result<(), ConnectorError> {
    let columns: Vec<_> = (0..scan.description().columns.len()).collect();
    find_row(scan, &columns, 1, |_| true).await.map(drop)
}

/// Searches a source table's target for a row that a claim recognizes.
pub(crate) async fn has_claimed_row(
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

/// How an existing table takes a file.
#[derive(Default)]
pub(crate) struct FileFit {
    pub(crate) exists: bool,
    /// Whether the table has a key, with which rows overwrite each other.
    pub(crate) has_key: bool,
    /// The fields that look like numbers, dates or booleans, but whose column is text.
    pub(crate) text_fields: Vec<TextField>,
    /// The fields whose column is text and `NOT NULL`, but not part of the key.
    pub(crate) not_null_fields: Vec<String>,
    /// The table's name in its database.
    pub(crate) table: String,
}

/// A field of a file whose column is text.
pub(crate) struct TextField {
    pub(crate) name: String,
    /// The type that its values have.
    pub(crate) kind: ColumnKind,
    pub(crate) allows_null: bool,
}

/// Reads the whole source file if its table already exists, so that a file that cannot be loaded
/// changes nothing.
pub(crate) async fn check_file_fits(
    plan: &WorkflowPlan,
    table: &Message,
    replaces_rows: bool,
) -> Result<FileFit, CommandError> {
    let Some(scan) = open(plan, table, &[]).await.at_target()?.scan else {
        return Ok(FileFit::default());
    };
    let existing = scan.description().clone();
    drop(scan);

    let file = source_of(plan).0.discover().await.at_source()?.pop();
    let shape = file.and_then(|file| file.shape).unwrap_or_default();
    let target = open(plan, table, shape.columns()).await.at_target()?;
    let mut text_fields = Vec::new();
    let mut not_null_fields = Vec::new();
    for (field, index) in shape.columns().iter().zip(target.columns) {
        let column = index.and_then(|index| existing.columns.get(index));
        let kind = column.map(|column| column.kind);
        if kind == Some(ColumnKind::Text) && field.kind != ColumnKind::Text {
            text_fields.push(TextField {
                name: field.name.to_string(),
                kind: field.kind,
                allows_null: column.is_some_and(|column| column.nullable),
            });
        }
        let is_key = index.is_some_and(|index| existing.key.contains(&index));
        if !is_key && column.is_some_and(|column| !column.nullable && holds_any_text(column)) {
            not_null_fields.push(field.name.to_string());
        }

        let has_text = field.kind == ColumnKind::Text && !field.native.is_empty();
        // I12: the database would read `01/02/2026` or `1.234` by its own convention.
        if has_text && kind.is_some_and(depends_on_notation) {
            return Err(refused(
                format!(
                    "column `{}` of `{}` holds dates or numbers, but the file's values are ambiguous or not all of that type",
                    field.name, target.name
                ),
                "correct the file, use `--into` for a new table, or add `--from-option` with \
                 `date_order=day_first|month_first`, `decimal_comma=true|false` or `null_values`",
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
    Ok(FileFit {
        exists: true,
        has_key: !existing.key.is_empty(),
        text_fields,
        not_null_fields,
        table: existing.table.to_string(),
    })
}

/// Enums and arrays are also of the kind `Text`, but have no empty string.
fn holds_any_text(column: &Column) -> bool {
    const TYPES: &str = "bpchar char character citext longtext lowcardinality mediumtext string text tinytext varchar";

    let name = column.native.split(['(', ' ']).next().unwrap_or_default();
    let is_known = name.is_empty()
        || TYPES
            .split(' ')
            .any(|known| name.eq_ignore_ascii_case(known));
    column.kind == ColumnKind::Text && !column.list && is_known
}

fn has_fractions_or_dates(field: &Column) -> bool {
    depends_on_notation(field.kind) && field.scale != Some(0)
}

fn depends_on_notation(kind: ColumnKind) -> bool {
    use ColumnKind::{Date, DateTime, Decimal, Float, Instant};
    matches!(kind, Date | DateTime | Instant | Decimal | Float)
}

/// Deletes all rows of the tables. They may be referenced by the empty targets of `others`.
pub(crate) async fn empty(
    plan: &WorkflowPlan,
    tables: &[OccupiedTable],
    others: &[Message],
) -> Result<(), CommandError> {
    let failure =
        |tables: &[OccupiedTable]| failed(format!("cannot delete the rows of {}", names(tables)));
    let sources: Vec<_> = tables
        .iter()
        .map(|table| &table.source)
        .chain(others)
        .cloned()
        .collect();
    let store = claim_store(plan).await;
    if let Err(error) = store.at_target()?.truncate(&sources).await {
        return Err(failure(tables).with_details(details([error.report()])));
    }

    // A trigger or a row policy can keep rows without an error.
    match &occupied(plan, &sources, usize::MAX).await?[..] {
        [] => Ok(()),
        remaining => Err(failure(remaining)),
    }
}

pub(crate) fn names(tables: &[OccupiedTable]) -> String {
    let names: Vec<_> = tables
        .iter()
        .map(|table| format!("`{}`", table.name))
        .collect();
    names.join(", ")
}

pub(crate) async fn open(
    plan: &WorkflowPlan,
    message: &Message,
    fields: &[Column],
) -> Result<TargetTable, ConnectorError> {
    open_in(&*tables_of(plan)?, plan, message, fields).await
}

/// Opens one of several tables, which share the connections of `targets`.
async fn open_in(
    targets: &dyn TableTarget,
    plan: &WorkflowPlan,
    message: &Message,
    fields: &[Column],
) -> Result<TargetTable, ConnectorError> {
    targets
        .open(TargetRequest {
            workflow: &plan.id,
            sink: &plan.sinks[0].id,
            message,
            fields,
        })
        .await
}

pub(crate) fn tables_of(plan: &WorkflowPlan) -> Result<Arc<dyn TableTarget>, ConnectorError> {
    plan.sinks[0]
        .factory
        .table_target()
        .ok_or_else(|| ConnectorError::new(ErrorKind::Invalid, "its tables cannot be inspected"))
}

/// Opens the store of the sink's claims on the target's tables.
pub(crate) async fn claim_store(
    plan: &WorkflowPlan,
) -> Result<Box<dyn ClaimStore>, ConnectorError> {
    tables_of(plan)?
        .claim_store(&plan.id, &plan.sinks[0].id)
        .await
}
