//! Tells whether a table has been altered since it was described (I12).

use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use hermod_connectors_sql::sink::table::SqlTargetTable;
use hermod_sdk::{ConnectorError, fingerprint};
use tokio_postgres::{Client, Error, Row, Statement};

use crate::{client::pipeline::pipeline, error::connector_error};

/// I9: maximum number of definitions that a connection remembers.
const REMEMBERED_MAX: usize = 1024;

/// An expression over the table `c` that changes with its columns, defaults, unique indexes and policies.
pub(super) const DEFINITION: &str = "\
    concat_ws(' ', c.oid, \
    ARRAY(SELECT concat_ws(' ', attnum, attname, atttypid, atttypmod, attnotnull, attcollation) \
        FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum), \
    ARRAY(SELECT oid FROM pg_attrdef WHERE adrelid = c.oid ORDER BY 1), \
    ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = c.oid AND indisunique AND indisvalid ORDER BY 1), \
    CASE WHEN row_security_active(c.oid) THEN ARRAY(SELECT xmin::text FROM pg_policy WHERE polrelid = c.oid ORDER BY 1) END) AS definition";

/// Queries the hashes of tables' definitions.
pub(super) struct DefinitionQueries {
    /// The server keeps the plan of this one.
    of_one: Statement,
    of_many: Statement,
    /// Divides by zero unless a table has the given definition.
    assertion: Statement,
    /// The definitions that small batches have seen, by their hash.
    texts: Mutex<HashMap<u64, String>>,
}

impl DefinitionQueries {
    const SEPARATE_TABLES_MAX: usize = 8;

    pub(super) async fn prepare(client: &Client) -> Result<Self, ConnectorError> {
        let [of_one, of_many] = [
            "to_regclass($1)::oid AS oid",
            "to_regclass(name)::oid AS oid FROM unnest($1::text[]) name",
        ]
        .map(|tables| format!("SELECT {DEFINITION} FROM (SELECT {tables} OFFSET 0) c"));
        let assertion = format!("SELECT 1 / (definition = $2)::int FROM ({of_one}) d");
        let (of_one, of_many, assertion) = tokio::try_join!(
            client.prepare(&of_one),
            client.prepare(&of_many),
            client.prepare(&assertion)
        )
        .map_err(connector_error)?;
        Ok(Self {
            of_one,
            of_many,
            assertion,
            texts: Mutex::default(),
        })
    }

    /// Returns a request that fails its transaction if a table was altered. There is none until
    /// [`hashes`](Self::hashes) has seen the table's definition.
    pub(super) fn assertion(
        &self,
        client: &Client,
        table: &SqlTargetTable,
    ) -> Option<impl Future<Output = Result<u64, Error>>> {
        let text = self.texts().get(&table.definition_hash)?.clone();
        Some(async move { client.execute(&self.assertion, &[&table.sql, &text]).await })
    }

    pub(super) async fn hashes(
        &self,
        client: &Client,
        tables: &[&SqlTargetTable],
        reuses_plans: bool,
    ) -> Result<Vec<u64>, ConnectorError> {
        let names: Vec<_> = tables.iter().map(|table| &table.sql).collect();
        let rows = if names.is_empty() || (reuses_plans && names.len() <= Self::SEPARATE_TABLES_MAX)
        {
            let queries: Vec<_> = names
                .iter()
                .map(|name| async move { client.query_one(&self.of_one, &[name]).await })
                .collect();
            pipeline(queries).await.into_iter().collect()
        } else {
            client.query(&self.of_many, &[&names]).await
        };
        let rows: Vec<Row> = rows.map_err(connector_error)?;

        if reuses_plans {
            let mut texts = self.texts();
            if texts.len() >= REMEMBERED_MAX {
                texts.clear();
            }
            texts.extend(
                rows.iter()
                    .map(|row| (definition_hash(row), row.get("definition"))),
            );
        }
        Ok(rows.iter().map(definition_hash).collect())
    }

    fn texts(&self) -> MutexGuard<'_, HashMap<u64, String>> {
        self.texts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) fn definition_hash(row: &Row) -> u64 {
    fingerprint(row.get::<_, &str>("definition").as_bytes())
}
