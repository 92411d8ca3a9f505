//! Catalog queries that are repeated for each table. The server takes longer to plan them than to
//! run them, so a session prepares each once. The server decides whether it reuses the plan.

use super::{
    connection::{PgTextRow, PgWireConnection},
    error::PgWireError,
};

/// Stands for the table's OID in the text of a [`PgQuery::OfTable`].
pub(crate) const TABLE_OID: &str = "$1::oid";

/// A query for a session.
#[derive(Clone, Copy)]
pub(crate) enum PgQuery<'a> {
    Once(&'a str),
    /// I9: the session keeps it, so `sql` must be the same for all tables, and contain no user's text.
    OfTable {
        sql: &'a str,
        table: u32,
    },
}

impl PgQuery<'_> {
    /// Returns a text that needs no prepared statement.
    pub(crate) fn to_sql(self) -> String {
        match self {
            Self::Once(sql) => sql.to_owned(),
            Self::OfTable { sql, table } => sql.replace(TABLE_OID, &format!("'{table}'::oid")),
        }
    }
}

impl PgWireConnection {
    pub(crate) async fn run(&mut self, query: PgQuery<'_>) -> Result<Vec<PgTextRow>, PgWireError> {
        match query {
            // I11: a pooler would pass the statement on to the application.
            PgQuery::OfTable { sql, table } if !self.is_pooled() => {
                let number = self.prepare(sql).await?;
                self.query(&format!("EXECUTE hermod_{number} ('{table}')"))
                    .await
            }
            _ => self.query(&query.to_sql()).await,
        }
    }

    /// Returns the number in the prepared statement's name.
    async fn prepare(&mut self, sql: &str) -> Result<usize, PgWireError> {
        if let Some(number) = self.prepared.iter().position(|text| text == sql) {
            return Ok(number);
        }

        let number = self.prepared.len();
        self.query(&format!("PREPARE hermod_{number} AS {sql}"))
            .await?;
        self.prepared.push(sql.to_owned());
        Ok(number)
    }
}
