//! Reads documents back from PostgreSQL.

use async_trait::async_trait;
use hermod_connectors_sql::sink::{offset_table::SqlTextRow, read_back::SqlTextSelect};
use hermod_sdk::ConnectorError;
use tokio_postgres::SimpleQueryMessage;

use super::store::PgStoreConnection;
use crate::{error::connector_error, quote::literal};

#[async_trait]
impl SqlTextSelect for PgStoreConnection {
    const ID: &'static str = "id COLLATE \"C\"";

    async fn select(&mut self, sql: &str) -> Result<Vec<SqlTextRow>, ConnectorError> {
        let result = self.client.simple_query(sql).await;
        let rows = result.map_err(connector_error)?.into_iter();
        let to_text_row = |message| match message {
            SimpleQueryMessage::Row(row) => {
                let fields = 0..row.len();
                Some(
                    fields
                        .map(|index| row.get(index).map(str::to_owned))
                        .collect(),
                )
            }
            _ => None,
        };
        Ok(rows.filter_map(to_text_row).collect())
    }

    fn quote_text(&self, text: &str) -> String {
        literal(text)
    }
}
