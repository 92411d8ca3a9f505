//! The PostgreSQL backend of the `sql_query` source.

pub mod scan;
mod size_guard;
mod table_info;

use std::sync::Arc;

use async_trait::async_trait;
use bytes::BytesMut;
use futures_util::TryStreamExt as _;
use hermod_connectors_sql::query::{
    config::SqlReaderConfig,
    cursor::SqlCursorValue,
    reader::{SqlQueryOrigin, SqlQueryReader, SqlResultDescription},
    rows::SqlRowEncoder,
    select::BoundSelect,
};
use hermod_sdk::{
    Column, ColumnKind, ConfigProblems, ConnectorError, Dataset, ErrorKind, SourceSystem,
};
use tokio::task::JoinSet;
use tokio_postgres::{
    Error, SimpleQueryMessage, SimpleQueryRow,
    types::{ToSql, Type},
};

use super::{error::connector_error, name::quoted};
use crate::{
    client::{PgClient, connect_read_only},
    config::{
        PgConnectionFields, address::PgConnectSettings, default_application_name, default_port,
    },
    source::codec::query_columns::{PgValueEncoder, column},
};
use table_info::PgTableInfo;

/// A read-only session.
pub struct PostgresReader {
    client: Arc<PgClient>,
    /// Drives the connection, and closes it when its last reader is dropped.
    connection: Arc<JoinSet<()>>,
    columns: Vec<(Column, PgValueEncoder)>,
    /// OID of the table being read, if the source reads a table.
    relation: Option<u32>,
    is_standby: bool,
    /// Whether query parameters come from messages, rather than from previously read rows.
    has_message_params: bool,
}

fn with_connection_fields<T>(
    config: &SqlReaderConfig,
    callback: impl FnOnce(&PgConnectionFields<'_>) -> T,
) -> T {
    let name = default_application_name();
    callback(&PgConnectionFields {
        connection_string: config.connection_string.as_ref(),
        host: config.host.as_deref(),
        port: config.port.unwrap_or(default_port()),
        user: config.user.as_deref(),
        password: config.password.as_ref(),
        identity: config.identity.as_ref(),
        dbname: config.dbname.as_deref(),
        sslmode: config.sslmode,
        sslrootcert: config.sslrootcert.as_deref(),
        tls: config.tls.as_ref(),
        proxy: config.proxy.as_ref(),
        application_name: &name,
        timeout_ms: config.timeout_ms,
        connect_timeout_ms: config.connect_timeout_ms,
    })
}

/// Validates the connection settings.
pub fn check(config: &SqlReaderConfig, problems: &mut ConfigProblems) {
    with_connection_fields(config, |fields| fields.check(problems));
}

/// Converts a query error, adding a remedy where one is known.
///
/// Source: PostgreSQL manual, appendix A.
fn query_error(error: Error) -> ConnectorError {
    let Some(db) = error.as_db_error() else {
        return connector_error(error);
    };
    let code = db.code().code().to_owned();
    let hint = match &*code {
        "42P01" => "correct `table` or `query`; names are case-sensitive",
        "42703" => "correct `query`, `key` or `incremental_column`",
        "42501" if db.routine() == Some("check_enable_rls") => {
            "let the user read all rows with `ALTER ROLE … BYPASSRLS`"
        }
        "42501" => "grant the user SELECT on the table and USAGE on its schema",
        "42601" | "42702" | "42P10" => {
            "correct `query`: it must be a single SELECT with unique column names"
        }
        "25006" => "`query` must be read-only",
        "57014" => "create an index on the ordering columns, or raise `timeout_ms`",
        _ => return connector_error(error),
    };
    let message = format!("PostgreSQL error: {} ({code})", db.message());
    connector_error(error).reworded(message).with_remedy(hint)
}

impl PostgresReader {
    /// Connects to the server with a read-only session.
    pub async fn connect(config: &SqlReaderConfig) -> Result<Self, ConnectorError> {
        let settings = with_connection_fields(config, PgConnectSettings::resolve)?;
        let (client, connection) = connect_read_only(&settings, config.timeout_ms).await?;
        Ok(Self::new(Arc::new(client), Arc::new(connection)))
    }

    fn new(client: Arc<PgClient>, connection: Arc<JoinSet<()>>) -> Self {
        Self {
            client,
            connection,
            columns: Vec::new(),
            relation: None,
            is_standby: false,
            has_message_params: false,
        }
    }

    /// Returns another reader on the same connection.
    fn share(&self) -> Self {
        Self::new(self.client.clone(), self.connection.clone())
    }

    async fn rows(&self, sql: &str) -> Result<Vec<SimpleQueryRow>, ConnectorError> {
        let messages = self.client.simple_query(sql).await.map_err(query_error)?;
        let row = |message| match message {
            SimpleQueryMessage::Row(row) => Some(row),
            _ => None,
        };
        Ok(messages.into_iter().filter_map(row).collect())
    }

    /// Returns the SQL names of types, given their OIDs and modifiers.
    async fn type_names(&self, ids: &str, modifiers: &str) -> Result<Vec<String>, ConnectorError> {
        self.query_strings(&format!(
            "SELECT format_type(id, modifier) FROM unnest('{{{ids}}}'::oid[], '{{{modifiers}}}'::int[]) \
             WITH ORDINALITY AS t (id, modifier, at) ORDER BY at"
        ))
        .await
    }

    /// Converts an error of a parameterized statement.
    fn parameter_error(&self, error: Error) -> ConnectorError {
        let code = error.code().map(|code| code.code().to_owned());
        // Data exceptions.
        match code.filter(|code| self.has_message_params && code.starts_with("22")) {
            Some(code) => {
                let message = format!("PostgreSQL cannot compare the given value ({code})");
                ConnectorError::new(ErrorKind::Rejected, message)
            }
            None => query_error(error),
        }
    }

    async fn query_strings(&self, sql: &str) -> Result<Vec<String>, ConnectorError> {
        let rows = self.rows(sql).await?;
        Ok(rows.iter().map(|row| text(row, 0)).collect())
    }

    /// Returns the SQL name of each column's type. Only a type that `table` lacks takes a query.
    async fn column_type_names(
        &self,
        columns: &[tokio_postgres::Column],
        table: Option<&PgTableInfo>,
    ) -> Result<Vec<String>, ConnectorError> {
        let known = columns.iter().map(|column| table?.type_name(column));
        if let Some(names) = known.collect() {
            return Ok(names);
        }

        let ids: Vec<_> = columns
            .iter()
            .map(|it| it.type_().oid().to_string())
            .collect();
        let modifiers: Vec<_> = columns
            .iter()
            .map(|it| it.type_modifier().to_string())
            .collect();
        self.type_names(&ids.join(","), &modifiers.join(",")).await
    }

    /// Runs a query that has no parameters, and encodes its rows.
    async fn fetch(&self, sql: &str, rows: &mut SqlRowEncoder) -> Result<(), Error> {
        let mut messages = std::pin::pin!(self.client.simple_query_raw(sql).await?);
        let mut buffer = BytesMut::new();
        while let Some(message) = messages.try_next().await? {
            let SimpleQueryMessage::Row(row) = message else {
                continue;
            };
            for (index, (column, encoder)) in self.columns.iter().enumerate() {
                let Some(value) = row.get(index) else {
                    rows.null();
                    continue;
                };
                rows.value(
                    || cursor_value(column.kind, value),
                    |out| {
                        buffer.clear();
                        let is_json_null = encoder.write(&mut buffer, value.as_bytes());
                        out.extend_from_slice(&buffer);
                        is_json_null
                    },
                );
            }

            let skipped = row.try_get(self.columns.len()).ok().flatten();
            rows.skip(skipped.and_then(|bytes| bytes.parse().ok()).unwrap_or(0));
            rows.finish_row();
        }
        Ok(())
    }
}

fn text(row: &SimpleQueryRow, index: usize) -> String {
    row.get(index).unwrap_or_default().to_owned()
}

fn cursor_value(kind: ColumnKind, value: &str) -> SqlCursorValue {
    match kind {
        // Hex digits sort in the same order as the bytes they encode.
        ColumnKind::Uuid | ColumnKind::Bytes => SqlCursorValue::Plain(value.to_owned()),
        _ => SqlCursorValue::from_text(kind, value.as_bytes()),
    }
}

#[async_trait]
impl SqlQueryReader for PostgresReader {
    async fn describe(
        &mut self,
        origin: &SqlQueryOrigin,
    ) -> Result<SqlResultDescription, ConnectorError> {
        let sql = match origin {
            SqlQueryOrigin::Table(name) => format!("SELECT * FROM {}", name.quoted(quoted)),
            SqlQueryOrigin::Query(query) => query.clone(),
        };
        let (statement, server, table) = tokio::join!(
            self.client.prepare(&sql),
            self.rows("SELECT current_database(), pg_is_in_recovery()"),
            PgTableInfo::read(self, origin),
        );
        let statement = statement.map_err(query_error)?;
        let table = table?;
        if !statement.params().is_empty() {
            let message = "`query` contains parameter placeholders, but no values are bound";
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy("remove `$1`; Hermod wraps the query in its own filter for rows that were already read"));
        }
        let driver_column = statement.columns();
        let type_names = self
            .column_type_names(driver_column, table.as_ref())
            .await?;
        let described = driver_column
            .iter()
            .zip(type_names)
            .map(|(driver_column, type_name)| {
                column(
                    driver_column.name(),
                    (driver_column.type_(), driver_column.type_modifier()),
                    type_name,
                )
            });
        self.columns = described.collect();
        let mut description = SqlResultDescription {
            system: SourceSystem::Postgres,
            columns: self
                .columns
                .iter()
                .map(|(column, _)| column.clone())
                .collect(),
            ..SqlResultDescription::default()
        };
        if let Some(row) = server?.first() {
            description.database = text(row, 0).into();
            self.is_standby = text(row, 1) == "t";
        }

        self.relation = None;
        let id = driver_column
            .first()
            .and_then(tokio_postgres::Column::table_oid);
        if let (SqlQueryOrigin::Table(name), Some(id)) = (origin, id) {
            let table = table.filter(|table| table.id == id).ok_or_else(|| {
                let message = format!("table `{name}` was replaced while it was being described");
                ConnectorError::new(ErrorKind::Unavailable, message)
            })?;
            self.relation = table.is_table.then_some(id);
            table.complete(&mut description);
        }
        Ok(description)
    }

    fn quote_identifier(&self, name: &str) -> String {
        quoted(name)
    }

    fn placeholder(&self, number: usize, column: &Column) -> String {
        format!("${number}::{}", column.native)
    }

    async fn describe_parameters(
        &mut self,
        sql: &str,
        _: usize,
    ) -> Result<Vec<Column>, ConnectorError> {
        self.has_message_params = true;
        let statement = self.client.prepare(sql).await.map_err(query_error)?;
        let types = statement.params();
        let join_with =
            |value: &dyn Fn(&Type) -> String| types.iter().map(value).collect::<Vec<_>>().join(",");
        let ids = join_with(&|kind| kind.oid().to_string());
        let type_names = self
            .type_names(&ids, &join_with(&|_| "-1".to_owned()))
            .await?;
        let described = types.iter().zip(type_names);
        Ok(described
            .map(|(kind, type_name)| column("", (kind, -1), type_name).0)
            .collect())
    }

    fn typed_null(&self, column: &Column) -> String {
        format!("NULL::{}", column.native)
    }

    async fn read(
        &mut self,
        select: &BoundSelect,
        rows: &mut SqlRowEncoder,
    ) -> Result<(), ConnectorError> {
        let columns: Vec<_> = self.columns.iter().map(|(column, _)| column).collect();
        let guarded = size_guard::wrap(&select.sql, &columns, rows);
        let sql = guarded.as_ref().unwrap_or(&select.sql);
        if select.values.is_empty() {
            let fetched = self.fetch(sql, rows).await;
            return fetched.map_err(|error| self.parameter_error(error));
        }

        // Only the simple query protocol returns values in text format, and it has no parameters,
        // so bind them to a cursor. If that fails, the commit rolls back.
        let texts: Vec<&str> = select.values.iter().map(SqlCursorValue::text).collect();
        let values: Vec<_> = texts
            .iter()
            .map(|text| (text as &(dyn ToSql + Sync), Type::TEXT))
            .collect();
        let declare = format!("DECLARE hermod_rows NO SCROLL CURSOR FOR {sql}");
        let (started, declared, fetched, committed) = tokio::join!(
            biased;
            self.client.batch_execute("BEGIN READ ONLY"),
            self.client.execute_typed(&declare, &values),
            self.fetch("FETCH ALL FROM hermod_rows", rows),
            self.client.batch_execute("COMMIT"),
        );

        started.map_err(query_error)?;
        declared
            .and(fetched)
            .and(committed)
            .map_err(|error| self.parameter_error(error))
    }

    async fn first_value(
        &mut self,
        select: &BoundSelect,
        column: &Column,
    ) -> Result<Option<SqlCursorValue>, ConnectorError> {
        let rows = self.rows(&select.sql).await?;
        let value = rows.first().and_then(|row| row.get(0));
        Ok(value.map(|value| cursor_value(column.kind, value)))
    }

    /// A transaction that inserts into a table holds a lock on it from before the row gets its
    /// sequence number until the transaction ends.
    ///
    /// Source: PostgreSQL manual, "Table-Level Locks"; `FirstNormalObjectId` in `access/transam.h`.
    async fn open_transactions(&mut self) -> Result<Option<Vec<String>>, ConnectorError> {
        // A standby cannot see the primary's writers.
        if self.is_standby {
            return Ok(None);
        }
        let tables = match self.relation {
            Some(table) => format!(
                "IN (WITH RECURSIVE tree AS (SELECT {table}::oid AS id UNION SELECT i.inhrelid FROM pg_inherits i \
                 JOIN tree ON i.inhparent = tree.id) SELECT id FROM tree)"
            ),
            None => ">= 16384".to_owned(),
        };
        let sql = format!(
            "SELECT DISTINCT virtualtransaction FROM pg_locks WHERE locktype = 'relation' AND granted \
             AND mode IN ('RowExclusiveLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock') \
             AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND relation {tables}"
        );
        self.query_strings(&sql).await.map(Some)
    }

    fn open_transactions_hint(&self) -> &'static str {
        "connect to the primary, or set `lag_ms` to the maximum transaction duration"
    }

    async fn tables(&mut self) -> Result<Vec<Dataset>, ConnectorError> {
        let rows = self
            .rows(
                "SELECT n.nspname, c.relname, CASE WHEN c.relkind IN ('v', 'm') THEN 'view' ELSE 'table' END, \
                 c.reltuples::bigint, pg_table_size(c.oid) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
                 WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname <> 'information_schema' AND n.nspname NOT LIKE 'pg\\_%' \
                 AND has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') \
                 ORDER BY 1, 2 LIMIT 1000",
            )
            .await?;
        let dataset = |row: &SimpleQueryRow| {
            let mut dataset = Dataset::new(text(row, 2), text(row, 0), text(row, 1));
            // `reltuples` is -1 if the table has never been analyzed.
            dataset.rows = text(row, 3).parse().ok();
            dataset.bytes = text(row, 4).parse().ok();
            dataset
        };
        Ok(rows.iter().map(dataset).collect())
    }
}
