//! Keeps the claims of `hermod copy` in `hermod_tokens`. See `docs/formats/copy.md`.

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, ErrorKind, Message,
    internal::{ClaimStore, TableSample},
};

use super::reader::ClickHouseTableScan;
use crate::clickhouse::{
    client::parse_field,
    config::ClickHouseSinkConfig,
    error::{RequestError, ServerFault},
    layout::check_ttl,
    origins::{self, Origin, TargetClaims},
    syntax::{identifier, literal},
    table::TargetTable,
    table_event::tombstone_statement,
    token_table::{TokenRow, TokenTable},
    version::{epoch_of, first_version},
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

    /// The copy starts only once this is confirmed, so a local table needs no tombstones, and a
    /// loaded file stays right without `FINAL`.
    async fn truncate(&mut self, sources: &[Message]) -> Result<(), ConnectorError> {
        let client = &self.tokens.client;
        let refusal = |reason: String| ConnectorError::new(ErrorKind::Rejected, reason);
        for source in sources {
            let name = origins::locate(&self.tokens, &self.config, source).await?;
            let Some(table) = TargetTable::describe(client, &name).await? else {
                continue;
            };
            let mut others = TargetClaims::read(&self.tokens, &name).await?;
            others.claims.retain(|claim| !claim.is_copy);
            if others.is_shared(
                &self.workflow,
                &Origin::of(source),
                self.config.merge_tables,
            ) {
                return Err(refusal(format!("`{name}` also has another table's rows")));
            }

            let quoted = name.quoted();
            let statement = match &table.versioning {
                _ if table.can_be_fenced() => format!("ALTER TABLE {quoted} DROP PARTITION ALL"),
                _ if !table.is_distributed => format!("TRUNCATE TABLE {quoted}"),
                None => return Err(refusal(format!("`{name}` is `Distributed`"))),
                Some(versioning) => {
                    check_ttl(&table).map_err(|error| refusal(error.to_string()))?;
                    let version = identifier(&versioning.version);
                    let highest = format!("SELECT max({version}) FROM {quoted}");
                    let epoch = epoch_of(client.scan_value(&highest).await?) + 1;
                    tombstone_statement(&table, versioning, first_version(epoch, 0))
                }
            };
            client.rewrite(&statement).await?;
        }
        Ok(())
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
