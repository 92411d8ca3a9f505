//! Keeps the claims of `hermod copy` in `hermod_tokens`. See `docs/formats/copy.md`.

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, Message,
    internal::{ClaimStore, TableSample},
};

use super::reader::ClickHouseTableScan;
use crate::clickhouse::{
    client::parse_field,
    config::ClickHouseSinkConfig,
    error::{RequestError, ServerFault},
    origins::{self, TargetClaims},
    syntax::literal,
    table::TargetTable,
    token_table::{TokenRow, TokenTable},
};

const KIND: &str = "claim";

pub(super) struct ClickHouseClaimStore {
    pub(super) config: ClickHouseSinkConfig,
    pub(super) tokens: TokenTable,
    pub(super) workflow: String,
}

impl ClickHouseClaimStore {
    /// Returns a source table's claim with its revision.
    async fn read(&self, source: &Message) -> Result<(String, u128), RequestError> {
        let sql = format!(
            "SELECT argMax(state, revision), max(revision) FROM {} \
             WHERE kind = '{KIND}' AND name = {} AND workflow = {}",
            self.tokens.name.quoted(),
            literal(&source.qualified_table()),
            literal(&self.workflow)
        );
        match self.tokens.client.row(&sql).await {
            Ok([claim, revision]) => Ok((claim, parse_field(&revision)?)),
            Err(error) if error.fault() == Some(ServerFault::MissingTable) => {
                Ok((String::new(), 0))
            }
            Err(error) => Err(error),
        }
    }
}

#[async_trait]
impl ClaimStore for ClickHouseClaimStore {
    async fn sample(
        &mut self,
        source: &Message,
        rows: usize,
    ) -> Result<TableSample, ConnectorError> {
        let client = &self.tokens.client;
        let name = origins::locate(&self.tokens, &self.config, source).await?;
        let mut sample = match TargetTable::describe(client, &name).await? {
            Some(table) => {
                ClickHouseTableScan::new(client.clone(), &table, &[])
                    .sample(rows)
                    .await?
            }
            None => TableSample::default(),
        };
        sample.name = name.to_string();
        Ok(sample)
    }

    async fn has_origin(&mut self, source: &Message) -> Result<bool, ConnectorError> {
        let name = origins::locate(&self.tokens, &self.config, source).await?;
        let origins = TargetClaims::read(&self.tokens, &name).await?;
        Ok(origins
            .claims
            .iter()
            .any(|origin| origin.workflow == self.workflow))
    }

    async fn load(&mut self, source: &Message) -> Result<String, ConnectorError> {
        Ok(self.read(source).await?.0)
    }

    async fn save(&mut self, source: &Message, claim: &str) -> Result<(), ConnectorError> {
        let (_, revision) = self.read(source).await?;
        let name = source.qualified_table();
        let row = TokenRow {
            kind: KIND,
            workflow: &self.workflow,
            name: &name,
            state: claim,
            revision: revision + 1,
            ..TokenRow::default()
        };
        Ok(self.tokens.put(row).await?)
    }
}
