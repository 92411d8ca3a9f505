//! Opens the table that a SQL sink writes a source table to, using the sink's own naming rules.

use hermod_connectors_kit::value::SourceType;
use hermod_sdk::{
    ConnectorError, ErrorKind, SinkContext, SinkOwnership, Text,
    scan::{TableScan as _, TargetRequest, TargetTable},
};

use super::{
    reader::SqlScanReader,
    table::{SqlTableScan, within_limit},
};
use crate::{
    query::reader::SqlQueryOrigin,
    sink::{
        config::{
            SOFT_DELETE_COLUMN, SqlDelete, SqlMapping, SqlNewColumn, SqlUnsupportedValue,
            SqlWriteSettings,
        },
        naming::{TargetChoice, column_names, find_target},
        origins::{TableOriginSet, origin},
        store::{SqlSinkConnection, SqlSinkDatabase},
        table::SqlTargetTable,
    },
};

/// Returns the error for a sink whose rows do not correspond to the source's.
pub fn stores_documents() -> ConnectorError {
    let message = "the sink stores each message as a document, not the rows of a table";
    ConnectorError::new(ErrorKind::Invalid, message)
}

/// Opens a target table. `connect` is awaited only if the table exists.
pub async fn open_target<R: SqlScanReader + 'static>(
    database: &impl SqlSinkDatabase,
    settings: &SqlWriteSettings,
    request: TargetRequest<'_>,
    connect: impl Future<Output = Result<R, ConnectorError>>,
) -> Result<TargetTable, ConnectorError> {
    if settings.mapping == SqlMapping::Document {
        return Err(stores_documents());
    }
    let (choice, origins) = within_limit(locate(database, settings, request)).await?;
    let mut target = TargetTable::default();
    target.name = choice.name.to_string();
    target.keeps_deleted_rows = settings.on_delete == SqlDelete::Ignore || settings.rejects_deletes;
    target.discards_other_fields = settings.new_column == SqlNewColumn::Ignore;
    target.replaces_unsupported_values =
        settings.on_unsupported_value != SqlUnsupportedValue::Reject;
    let Some(mut table) = choice.table else {
        return Ok(target);
    };
    target.origins = Some(origins.other_sources(origin(&table.sql, request.message)) + 1);
    if let Some(history) = &settings.history {
        table = history.adapt_table(table)?;
    }
    let name = SqlQueryOrigin::Table(table.name.clone());
    let Some(mut scan) = SqlTableScan::open(Box::new(connect.await?), &name).await? else {
        return Ok(target);
    };
    restrict_to_current_rows(&mut scan, &table, settings);
    let columns = scan.description().columns.iter();
    let existing: Vec<&str> = columns.map(|column| &*column.name).collect();
    let names = column_names(settings.dialect, &existing, request.fields);
    let position = |name: &String| existing.iter().position(|own| *own == name.as_str());
    target.columns = names.iter().map(position).collect();
    target.replacements = names
        .iter()
        .zip(request.fields)
        .map(|(name, field)| {
            let column =
                Some(&table.columns[table.position(name)?]).filter(|column| !column.spec.key)?;
            column
                .domain
                .replacements(SourceType::of(field), settings.on_unsupported_value)
        })
        .collect();
    target.scan = Some(Box::new(scan));
    Ok(target)
}

async fn locate(
    database: &impl SqlSinkDatabase,
    settings: &SqlWriteSettings,
    request: TargetRequest<'_>,
) -> Result<(TargetChoice, TableOriginSet), ConnectorError> {
    let mut store = database.connect().await?;
    let origins = read_origins(&mut store, request.workflow, request.sink).await?;
    let choice = find_target(&mut store, settings, &origins, request.message).await?;
    store.close().await;
    Ok((choice, origins))
}

pub(super) async fn read_origins(
    store: &mut impl SqlSinkConnection,
    workflow: &str,
    sink: &str,
) -> Result<TableOriginSet, ConnectorError> {
    // Reading the origins needs no lease, and adding none writes nothing.
    let cx = context_without_lease(workflow, sink);
    store.record_origins(&cx, &TableOriginSet::default()).await
}

pub(super) fn context_without_lease(workflow: &str, sink: &str) -> SinkContext {
    SinkContext {
        workflow: workflow.into(),
        sink: sink.into(),
        stream: Text::new(),
        epoch: 0,
        tenure: SinkOwnership::Drain,
    }
}

/// Hides soft-deleted rows, closed versions and the columns that mark them, and identifies rows by
/// the key that the sink uses.
pub(super) fn restrict_to_current_rows(
    scan: &mut SqlTableScan,
    table: &SqlTargetTable,
    settings: &SqlWriteSettings,
) {
    if table.excludes_inheritors(settings.is_replica()) {
        scan.exclude_child_tables();
    }

    let name = |index: &usize| table.columns[*index].spec.name.to_string();
    let mut key: Vec<String> = table.key.iter().map(name).collect();
    let index_order = scan.key_names();
    key.sort_by_key(|name| index_order.iter().position(|own| own == name));
    // Without a key of its own, the scan has found NULL in it or cannot use its index.
    if !index_order.is_empty() || table.versions.is_some() {
        scan.set_key(&key);
    }
    let mut hidden = Vec::new();
    let soft_delete = table.column_index(SOFT_DELETE_COLUMN);
    if let Some(index) = soft_delete.filter(|_| settings.on_delete == SqlDelete::Mark) {
        let column = scan.quote_identifier(&name(&index));
        scan.add_filter(&format!("{column} IS NOT TRUE"));
        hidden.push(name(&index));
    }
    if let Some(versions) = &table.versions {
        let column = scan.quote_identifier(&name(&versions.to));
        scan.add_filter(&format!("{column} IS NULL"));
        hidden.extend([name(&versions.from), name(&versions.to)]);
    }
    scan.retain_columns(|column| hidden.iter().all(|name| **name != *column.name));
}
