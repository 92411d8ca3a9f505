//! Finds or creates the table of a sink that has `columns`, or that writes `id` and `data`.

use std::sync::Arc;

use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{
        configured::{ColumnSource, ConfiguredTable},
        table::{ColumnWritability, SqlTableColumn, SqlTargetTable},
    },
};
use hermod_sdk::{
    ColumnKind, ConnectorError, ErrorCause, ErrorKind, FindingSeverity, PreflightFinding,
};
use tokio_postgres::Client;

use super::{ddl::run_ddl, describe::describe, statement::empty_upsert_sql};
use crate::{
    error::connector_error,
    name::{PgTableName, quoted},
    sink::{PostgresColumn, PostgresMissing, PostgresOperationMode, PostgresOptions},
};

/// Queries the expression for each column's default. A catalog column that older servers lack is
/// read through JSON.
const DEFAULTS: &str = "\
    SELECT a.attname::text, CASE WHEN COALESCE(to_jsonb(a)->>'attidentity', '') <> '' \
         THEN format('nextval(%L::regclass)', pg_get_serial_sequence($1, a.attname)) \
         WHEN d.adbin IS NOT NULL THEN pg_get_expr(d.adbin, d.adrelid) \
         WHEN t.typdefaultbin IS NOT NULL THEN t.typdefault END \
    FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid \
    LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
    WHERE a.attrelid = to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped";

/// Describes the table, after creating it if it is missing.
pub(super) async fn ensure(
    client: &Client,
    options: &PostgresOptions,
) -> Result<ConfiguredTable, ConnectorError> {
    let mut existing = find(client, options).await?;
    if existing.is_none() {
        create(client, options).await?;
        existing = find(client, options).await?;
    }
    let configured = existing.ok_or_else(|| {
        let message = format!(
            "the table `{}` was dropped right after it was created",
            options.table
        );
        ConnectorError::new(ErrorKind::Unavailable, message)
    })?;

    let table = &configured.table;
    if options.operation_mode != PostgresOperationMode::Insert {
        // Planning an upsert verifies that the key has a unique index. Without one, COPY would add
        // a row instead of replacing it.
        let explain = format!("EXPLAIN {}", empty_upsert_sql(table));
        client
            .batch_execute(&explain)
            .await
            .map_err(connector_error)?;
    }

    for (source, column) in configured.sources.iter().zip(&table.columns) {
        if *source == ColumnSource::Id && column.spec.kind == ColumnKind::Integer {
            tracing::warn!(
                table = table.sql,
                column = &*column.spec.name,
                r#type = &*column.spec.native,
                "the column accepts only numeric message IDs, but generated IDs are not \
                 numeric. Map this table's columns with `columns`"
            );
        }
    }
    for finding in check_types(client, table, options).await {
        tracing::warn!(
            "{}. To fix it: {}",
            finding.text,
            finding.mend.unwrap_or_default()
        );
    }
    Ok(configured)
}

/// Returns a finding for each column that does not have its `data_type`, which only a new table gets.
/// The default, `text`, says nothing about what the user expects.
pub(crate) async fn check_types(
    client: &Client,
    table: &SqlTargetTable,
    options: &PostgresOptions,
) -> Vec<PreflightFinding> {
    let mut findings = Vec::new();
    for PostgresColumn {
        target_column,
        data_type,
        ..
    } in &options.columns
    {
        let Some(index) = table.position(target_column) else {
            continue;
        };
        let actual = &table.columns[index].spec.native;
        if data_type == "text" || data_type == &**actual {
            continue;
        }

        // The server resolves aliases and domains. It knows `serial` only in `CREATE TABLE`.
        let query = format!("SELECT CAST(NULL AS {data_type}), CAST(NULL AS {actual})");
        if let Ok(statement) = client.prepare(&query).await
            && let [wanted, found] = statement.columns()
            && (wanted.type_() != found.type_() || wanted.type_modifier() != found.type_modifier())
        {
            let text = format!(
                "the column `{target_column}` has the type `{actual}`, not `{data_type}`, because \
                 `data_type` does not alter an existing table"
            );
            let name = quoted(target_column);
            let remedy = format!(
                "ALTER TABLE {} ALTER COLUMN {name} TYPE {data_type} USING {name}::{data_type}",
                table.sql
            );
            findings
                .push(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(remedy));
        }
    }
    findings
}

/// Describes the table without creating anything. Returns `None` if it is yet to be created.
pub(crate) async fn find(
    client: &Client,
    options: &PostgresOptions,
) -> Result<Option<ConfiguredTable>, ConnectorError> {
    let name = table_name(options)?;
    let Some(mut whole) = describe(client, &name).await? else {
        if options.create_table {
            return Ok(None);
        }
        let hint = match case_variant(client, &name).await? {
            Some(similar) => format!("`{similar}` exists, but names are case-sensitive"),
            None => "Create it, or set `create_table`".to_owned(),
        };
        let message = format!("the table `{}` does not exist. {hint}", options.table);
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_cause(ErrorCause::MissingObject));
    };
    for row in client
        .query(DEFAULTS, &[&whole.sql])
        .await
        .map_err(connector_error)?
    {
        if let Some(index) = whole.position(row.get(0)) {
            whole.columns[index].default_sql = row.get(1);
        }
    }

    let listed = listed_columns(options);
    let columns = listed
        .iter()
        .map(|column| writable_column(&whole, &column.target_column))
        .collect::<Result<_, _>>()?;
    let mut table = SqlTargetTable::new(whole.name, whole.sql, columns).with_key(&key(&listed));
    table.allows_bulk_load = whole.allows_bulk_load;
    table.row_security = whole.row_security;
    table.definition_hash = whole.definition_hash;

    let has_documents = options.columns.is_empty();
    let sources = if has_documents {
        vec![ColumnSource::Id, ColumnSource::Body(options.format)]
    } else {
        listed
            .iter()
            .map(|column| ColumnSource::parse(&column.source_field))
            .collect()
    };
    Ok(Some(ConfiguredTable {
        table: Arc::new(table),
        sources,
        keeps_missing: options.missing == PostgresMissing::Default,
        replaces_documents: has_documents && options.operation_mode == PostgresOperationMode::Auto,
    }))
}

fn table_name(options: &PostgresOptions) -> Result<SqlTableName, ConnectorError> {
    match options.table.parse::<PgTableName>() {
        Ok(PgTableName { schema, table }) => Ok(SqlTableName { schema, table }),
        Err(error) => Err(ConnectorError::new(ErrorKind::Internal, error.to_string())),
    }
}

/// Returns `columns`, or else `id` and `data`.
fn listed_columns(options: &PostgresOptions) -> Vec<PostgresColumn> {
    if !options.columns.is_empty() {
        return options.columns.clone();
    }

    [
        ("$id", "id", "text"),
        ("$payload", "data", options.data_type.name()),
    ]
    .map(|(field, name, data_type)| PostgresColumn {
        source_field: field.to_owned(),
        target_column: name.to_owned(),
        is_primary_key: name == "id",
        data_type: data_type.to_owned(),
    })
    .into()
}

fn key(columns: &[PostgresColumn]) -> Vec<String> {
    columns
        .iter()
        .filter(|column| column.is_primary_key)
        .map(|column| column.target_column.clone())
        .collect()
}

fn writable_column(table: &SqlTargetTable, name: &str) -> Result<SqlTableColumn, ConnectorError> {
    let sql = &table.sql;
    let message = match table.column_index(name).map(|index| &table.columns[index]) {
        None => format!(
            "the table {sql} has no column `{name}`. Set `mapping: auto` to write fields to \
             columns of the same name, map the existing columns with `columns`, or add the column"
        ),
        Some(similar) if similar.spec.name != name => format!(
            "the table {sql} has no column `{name}`; `{}` exists, but names are case-sensitive",
            similar.spec.name
        ),
        Some(column) if column.writability == ColumnWritability::Never => format!(
            "the column `{name}` of {sql} is a generated column (`GENERATED ALWAYS AS`). Remove it \
             from `columns`"
        ),
        Some(column) => return Ok(column.clone()),
    };
    Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message))
}

/// Returns a table whose name differs from `name` only in case.
async fn case_variant(
    client: &Client,
    name: &SqlTableName,
) -> Result<Option<String>, ConnectorError> {
    let query = "SELECT c.oid::regclass::text FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
                 WHERE c.relkind IN ('r', 'p') AND lower(c.relname) = lower($1) \
                 AND lower(n.nspname) = lower(COALESCE($2, current_schema())) LIMIT 1";
    let row = client
        .query_opt(query, &[&name.table, &name.schema])
        .await
        .map_err(connector_error)?;
    row.map(|row| row.try_get(0))
        .transpose()
        .map_err(connector_error)
}

async fn create(client: &Client, options: &PostgresOptions) -> Result<(), ConnectorError> {
    let name = table_name(options)?;
    let sql = name.quoted(quoted);
    if let Some(twin) = case_variant(client, &name).await? {
        tracing::warn!(table = %sql, twin, "creating the table although another table's name differs from it only in case");
    }

    let columns = listed_columns(options);
    let mut parts: Vec<_> = columns
        .iter()
        .map(|column| format!("{} {}", quoted(&column.target_column), column.data_type))
        .collect();
    let key: Vec<_> = key(&columns).iter().map(|name| quoted(name)).collect();
    if !key.is_empty() {
        parts.push(format!("PRIMARY KEY ({})", key.join(", ")));
    }

    let statement = format!("CREATE TABLE IF NOT EXISTS {sql} ({})", parts.join(", "));
    match run_ddl(client, &name, &[statement], false, options.timeout()).await {
        // The definition comes from the configuration, so no message is at fault.
        Err(error) if error.kind() == ErrorKind::Rejected => Err(ConnectorError::new(
            ErrorKind::ACTION_REQUIRED,
            error.report(),
        )),
        result => result,
    }
}
