//! Catalog lookups for what the stream omits: keys, types and unchanged TOAST values. Lookups go by
//! OID, never by name, because a name may refer to a different object by now.
//!
//! [`tables`] lists the tables to snapshot, and [`current_schema`] resolves their current names.
//! [`identity`] checks replica identities, [`layout`] detects DDL that changes rows without
//! emitting change events, and [`visibility`] tracks the transactions that a read may have missed.
//! [`row_security`] finds tables that the user could read only in part, and [`definition`] reads
//! indexes and defaults. [`generated`] computes the generated columns that are not published.

pub(crate) mod current_schema;
pub(crate) mod definition;
pub(crate) mod generated;
pub(crate) mod identity;
pub(crate) mod layout;
mod row_fetch;
pub(crate) mod row_security;
pub(crate) mod tables;
pub(crate) mod visibility;

use std::{fmt::Write as _, sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, Text};
use tokio::time::sleep;

use super::{
    client::{
        auth::PgSessionMode,
        connect::PgCdcEndpoint,
        connection::{PgTextRow, PgWireConnection},
        error::PgWireError,
        lookup::{PgQuery, TABLE_OID},
    },
    codec::{
        column_type::{PgTypeInfo, PgTypeMap},
        encoder::FetchedValues,
        relation::{
            PgCatalogColumn, PgStreamColumn, PgTableIdent, PgTableSchema, StreamedRelation,
            restore_column_names,
        },
    },
    error::gap,
    position::lsn::Lsn,
    scope::CaptureScope,
};
use current_schema::CurrentTableNames;
use row_fetch::RowFetch;
use visibility::InvisibleXids;

/// The SQL condition for a column `a` that ignores case. The output function identifies both
/// `citext` and the domains over it. `OFFSET 0` keeps the planner from scanning whole catalogs.
pub(crate) const IGNORES_CASE: &str = "(EXISTS (SELECT FROM pg_type ct JOIN pg_proc cp ON cp.oid = ct.typoutput \
    WHERE ct.oid = a.atttypid AND cp.proname = 'citextout' OFFSET 0) OR EXISTS (SELECT FROM pg_collation cl \
    WHERE cl.oid = a.attcollation AND to_jsonb(cl)->>'collisdeterministic' = 'false' OFFSET 0))";

/// Looks up one type. A join would scan those of all tables.
const NEEDED_TYPE: &str = "LATERAL (SELECT * FROM pg_type WHERE oid = needed.id OFFSET 0) t";

/// Poll interval while a transaction is waiting for a synchronous standby.
const VISIBILITY_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Runs catalog queries in a dedicated session.
pub(crate) struct PgCatalog {
    endpoint: PgCdcEndpoint,
    connection: Option<PgWireConnection>,
    /// An open transaction to use instead of that session. It is not replaced if it is lost.
    pub(crate) transaction: Option<Box<PgWireConnection>>,
    database: Text,
    types: PgTypeMap,
    pub(crate) scope: Arc<CaptureScope>,
}

/// Returns a join that finds the key of the table `c`: its replica identity index, its primary key,
/// or else its oldest unique index on NOT NULL columns. `k.columns` omits INCLUDE columns.
pub(crate) fn key_index_join() -> String {
    let columns = "(i.indkey::int2[])[0:i.indnkeyatts - 1]";
    format!(
        "LEFT JOIN LATERAL (SELECT {columns} AS columns, NOT i.indimmediate AS is_deferrable, \
         i.indisprimary AS is_primary, i.xmin::text::bigint AS version FROM pg_index i \
         WHERE i.indrelid = c.oid AND (i.indisprimary OR i.indisunique AND i.indisvalid AND i.indpred IS NULL \
         AND i.indexprs IS NULL AND NOT EXISTS (SELECT FROM pg_attribute x WHERE x.attrelid = c.oid \
         AND NOT x.attnotnull AND x.attnum = ANY ({columns}))) \
         ORDER BY c.relreplident = 'i' AND i.indisreplident DESC, i.indisprimary DESC, i.indimmediate DESC, \
         i.indexrelid LIMIT 1) k ON true"
    )
}

/// Returns the SQL expression for the number of rows of the `pg_class` row `alias`. A table that was
/// never analyzed has only the count of the statistics collector.
pub(crate) fn estimated_rows(alias: &str) -> String {
    format!(
        "CASE WHEN {alias}.reltuples > 0 THEN {alias}.reltuples::bigint \
         ELSE coalesce(nullif(pg_stat_get_live_tuples({alias}.oid), 0), nullif({alias}.reltuples, -1)::bigint) END"
    )
}

impl PgCatalog {
    pub(crate) fn new(endpoint: PgCdcEndpoint, database: Text) -> Self {
        Self {
            endpoint,
            connection: None,
            transaction: None,
            database,
            types: PgTypeMap::new(),
            scope: Arc::default(),
        }
    }

    /// Restricts the catalog to the captured tables and columns.
    pub(crate) fn with_scope(mut self, scope: &Arc<CaptureScope>) -> Self {
        self.scope = Arc::clone(scope);
        self
    }

    pub(crate) fn endpoint(&self) -> &PgCdcEndpoint {
        &self.endpoint
    }

    /// Returns a catalog for the same database with its own session.
    pub(crate) fn with_new_session(&self) -> Self {
        Self::new(self.endpoint.clone(), self.database.clone()).with_scope(&self.scope)
    }

    /// Runs a statement, reconnecting if the previous session was lost.
    ///
    /// # Cancel safety
    /// Dropping the future discards the session.
    pub(crate) async fn query(&mut self, sql: &str) -> Result<Vec<PgTextRow>, ConnectorError> {
        Ok(self.try_query(PgQuery::Once(sql)).await??)
    }

    /// Like [`query`](Self::query), for a [`PgQuery::OfTable`].
    pub(crate) async fn query_table(
        &mut self,
        table: u32,
        sql: &str,
    ) -> Result<Vec<PgTextRow>, ConnectorError> {
        Ok(self.try_query(PgQuery::OfTable { sql, table }).await??)
    }

    /// Like [`query`](Self::query), but the inner result has the statement's own error.
    async fn try_query(
        &mut self,
        query: PgQuery<'_>,
    ) -> Result<Result<Vec<PgTextRow>, PgWireError>, ConnectorError> {
        if let Some(transaction) = &mut self.transaction {
            // I11: the rollback undoes the statement's settings and releases its locks. Those on
            // sequences stay, but the copy yields to any session that it blocks.
            let sql = query.to_sql();
            let result = transaction.query(&format!("SAVEPOINT lookup; {sql}")).await;
            transaction
                .query("ROLLBACK TO lookup; RELEASE lookup")
                .await?;
            return Ok(result);
        }

        if let Some(mut connection) = self.connection.take() {
            match connection.run(query).await {
                Err(PgWireError::Io(_)) => {}
                result => {
                    self.connection = Some(connection);
                    return Ok(result);
                }
            }
        }
        let mut connection = self.endpoint.connect(PgSessionMode::Sql).await?;
        let result = connection.run(query).await;
        self.connection = Some(connection);
        Ok(result)
    }

    /// Returns the LSN of the next WAL record.
    pub(crate) async fn current_lsn(&mut self) -> Result<Option<Lsn>, ConnectorError> {
        let rows = self.query("SELECT pg_current_wal_insert_lsn()").await?;
        Ok(rows
            .into_iter()
            .flatten()
            .flatten()
            .find_map(|lsn| lsn.parse().ok()))
    }

    /// Returns the server's major version, such as 15.
    pub(crate) async fn version(&mut self) -> Result<u32, ConnectorError> {
        if let Some(transaction) = &self.transaction {
            return Ok(transaction.version());
        }
        if self.connection.is_none() {
            self.connection = Some(self.endpoint.connect(PgSessionMode::Sql).await?);
        }
        Ok(self
            .connection
            .as_ref()
            .map_or(0, PgWireConnection::version))
    }

    /// Builds the schema of a table that the stream has described.
    pub(crate) async fn table(
        &mut self,
        relation: &StreamedRelation,
    ) -> Result<PgTableSchema, ConnectorError> {
        let (schema, name, columns) = (&relation.schema, &relation.name, &relation.columns);
        self.build_table(relation.id, schema, name, relation.identity, columns)
            .await
    }

    /// Builds a table schema from its columns.
    pub(crate) async fn build_table(
        &mut self,
        id: u32,
        schema: &str,
        name: &str,
        identity: u8,
        stream_columns: &[PgStreamColumn],
    ) -> Result<PgTableSchema, ConnectorError> {
        let catalog_columns = self.columns(id, stream_columns).await?;
        let type_names = self.load_types(stream_columns).await?;
        let ident = PgTableIdent {
            id,
            database: &self.database,
            schema,
            name,
        };
        let mut table = PgTableSchema::new(
            &ident,
            identity,
            stream_columns,
            &type_names,
            &catalog_columns,
            &self.types,
        );
        if self.scope.is_snapshot_only {
            table.end_with_snapshot();
        }
        if !self.scope.columns.is_empty() {
            table.select_columns(|column| self.scope.columns.matches(schema, name, column));
        }
        Ok(table)
    }

    /// Lists all columns of a table, including dropped ones, under the names that the stream has for
    /// them.
    async fn columns(
        &mut self,
        id: u32,
        stream_columns: &[PgStreamColumn],
    ) -> Result<Vec<PgCatalogColumn>, ConnectorError> {
        let is_publishable = tables::publishable_columns(self.version().await?);
        let key_index = key_index_join();
        let sql = format!(
            "SELECT a.attname, a.attnum, a.attnotnull, {IGNORES_CASE}, array_position(k.columns, a.attnum), \
             coalesce(k.is_deferrable, false), {is_publishable} FROM pg_class c {key_index} \
             JOIN pg_attribute a ON a.attrelid = c.oid WHERE c.oid = {TABLE_OID} AND a.attnum > 0 ORDER BY a.attnum"
        );
        let rows = self.query_table(id, &sql).await?;
        let parse_column = |row: PgTextRow| {
            let [
                name,
                number,
                is_required,
                ignores_case,
                key_position,
                is_deferrable,
                is_publishable,
            ] = row.try_into().ok()?;
            let column = PgCatalogColumn {
                name: name?,
                number: number?.parse().ok(),
                is_required: is_required? == "t",
                ignores_case: ignores_case? == "t",
                key_position: key_position.and_then(|position| position.parse().ok()),
                is_deferrable: is_deferrable? == "t",
            };
            Some((column, is_publishable? == "t"))
        };
        let (mut columns, mut absent) = (Vec::new(), Vec::new());
        for (column, is_publishable) in rows.into_iter().filter_map(parse_column) {
            if is_publishable || stream_columns.iter().any(|it| it.name == column.name) {
                columns.push(column);
            } else {
                absent.push(column);
            }
        }
        restore_column_names(&mut columns, stream_columns);
        // One of them may be part of the key.
        columns.append(&mut absent);
        Ok(columns)
    }

    /// Loads the columns' types, including their base and element types, and returns the SQL type
    /// names.
    async fn load_types(
        &mut self,
        stream_columns: &[PgStreamColumn],
    ) -> Result<Vec<String>, ConnectorError> {
        let (mut ids, mut modifiers) = (String::new(), String::new());
        for column in stream_columns {
            // Writing to a `String` cannot fail.
            write!(ids, "{},", column.type_id).ok();
            write!(modifiers, "{},", column.modifier).ok();
        }
        let (ids, modifiers) = (ids.trim_end_matches(','), modifiers.trim_end_matches(','));
        let rows = self
            .query(&format!(
                "WITH RECURSIVE needed (id) AS (SELECT unnest('{{{ids}}}'::oid[]) UNION \
                 SELECT below.id FROM needed, {NEEDED_TYPE}, LATERAL (VALUES (t.typbasetype), \
                 (CASE WHEN t.typoutput = 'array_out'::regproc THEN t.typelem END)) below (id) \
                 WHERE below.id <> 0) \
                 SELECT t.oid, t.typtype, t.typbasetype, t.typtypmod, \
                 CASE WHEN t.typoutput = 'array_out'::regproc THEN t.typelem END, t.typdelim, \
                 t.typname = 'citext' FROM needed, {NEEDED_TYPE}"
            ))
            .await?;
        self.types
            .extend(rows.into_iter().filter_map(parse_type_info));
        let rows = self
            .query(&format!(
                "SELECT format_type(id, modifier) FROM unnest('{{{ids}}}'::oid[], '{{{modifiers}}}'::int[]) \
                 WITH ORDINALITY AS t (id, modifier, at) ORDER BY at"
            ))
            .await?;
        let type_name = |mut row: PgTextRow| row.pop().flatten().unwrap_or_default();
        Ok(rows.into_iter().map(type_name).collect())
    }

    /// Reads the given columns, by index, of the row that currently has `key`. The result is empty
    /// if there is no such row, and dropped columns are omitted.
    ///
    /// First waits for the transaction that wrote the row to become visible. While it waits for a
    /// synchronous standby, other sessions see the old version, or a different row that had the key
    /// before.
    pub(crate) async fn fetch_row(
        &mut self,
        table: &PgTableSchema,
        key: &[(usize, String)],
        columns: &[usize],
        transaction: u32,
    ) -> Result<FetchedValues, ConnectorError> {
        while InvisibleXids::parse(self.query(visibility::QUERY).await?)
            .is_none_or(|invisible| invisible.contains(transaction))
        {
            sleep(VISIBILITY_POLL_INTERVAL).await;
        }
        let mut last_failed = None;
        loop {
            let Some(current) = CurrentTableNames::load(self, table.id).await? else {
                return Ok(FetchedValues::new());
            };
            let missing = columns
                .iter()
                .map(|index| &table.columns[*index])
                .find(|encoding| {
                    current.column(encoding).is_none()
                        && current.may_be_renamed(encoding, &table.columns)
                });
            if let Some(encoding) = missing {
                return Err(gap(format!(
                    "the key of a row in {} changed, and its TOAST value `{}`, which the stream \
                     omits, cannot be fetched because the column has been renamed. Use \
                     `REPLICA IDENTITY FULL` to include such values in the stream",
                    current.qualified_name, encoding.name
                )));
            }
            let resolve =
                |index: &usize| Some((*index, &*current.column(&table.columns[*index])?.name));
            let (columns, names): (Vec<_>, Vec<_>) = columns.iter().filter_map(resolve).unzip();
            let equals = |(index, value): &(usize, String)| {
                Some(current.column(&table.columns[*index])?.compare("=", value))
            };
            let condition: Option<Vec<_>> = key.iter().map(equals).collect();
            let Some(condition) = condition.filter(|_| !columns.is_empty()) else {
                return Ok(FetchedValues::new());
            };
            let fetch = RowFetch {
                table,
                key,
                columns,
                names,
                from: format!("{} WHERE {}", current.own_rows(), condition.join(" AND ")),
                size_limit: self.endpoint.size_limit,
            };
            let statement = fetch.statement();
            match self.query(&statement).await {
                Ok(rows) => return Ok(fetch.values(rows)),
                // A table or column may have been renamed since the lookup.
                Err(_) if last_failed.as_ref() != Some(&statement) => last_failed = Some(statement),
                Err(error) => return Err(error),
            }
        }
    }
}

fn parse_type_info(row: PgTextRow) -> Option<(u32, PgTypeInfo)> {
    let [id, typtype, base, modifier, element, delimiter, is_text] = row.try_into().ok()?;
    let base = base?.parse().ok().filter(|id| *id != 0);
    let modifier = modifier?.parse().ok()?;
    let info = PgTypeInfo {
        typtype: *typtype?.as_bytes().first()?,
        base: base.map(|id| (id, modifier)),
        element: element.and_then(|id| id.parse().ok()),
        delimiter: *delimiter?.as_bytes().first()?,
        is_citext: is_text? == "t",
    };
    Some((id?.parse().ok()?, info))
}
