//! Opens target tables for `hermod verify` and `hermod copy` (I12).

mod claims;
mod column;
mod reader;

use std::sync::Arc;

use async_trait::async_trait;
use hermod_connectors_kit::value::SourceType;
use hermod_connectors_sql::{
    scan::target::stores_documents,
    sink::{SqlMapping, SqlNewColumn},
};
use hermod_sdk::{
    ConnectorError,
    internal::ClaimStore,
    scan::{TableTarget, TargetRequest, TargetTable as OpenedTarget, VerifiableSink},
};

use super::{
    client::ClickHouseClient,
    config::{ClickHouseSinkConfig, ClickHouseUnsupportedValue},
    origins::{self, TargetClaims},
    sink::ClickHouseSink,
    table::TargetTable,
    token_table::TokenTable,
};
use claims::ClickHouseClaimStore;
use reader::ClickHouseTableScan;

impl VerifiableSink for ClickHouseSink {
    fn table_target(config: &Self::Config) -> Arc<dyn TableTarget> {
        Arc::new(ClickHouseTables {
            config: config.clone(),
        })
    }
}

struct ClickHouseTables {
    config: ClickHouseSinkConfig,
}

#[async_trait]
impl TableTarget for ClickHouseTables {
    async fn claim_store(
        &self,
        workflow: &str,
        sink: &str,
    ) -> Result<Box<dyn ClaimStore>, ConnectorError> {
        let client = ClickHouseClient::new(&self.config)?;
        Ok(Box::new(ClickHouseClaimStore {
            config: self.config.clone(),
            tokens: TokenTable::new(&client, &self.config).for_sink(workflow, sink),
            workflow: workflow.to_owned(),
        }))
    }

    async fn open(&self, request: TargetRequest<'_>) -> Result<OpenedTarget, ConnectorError> {
        let config = &self.config;
        if config.mapping == Some(SqlMapping::Document) {
            return Err(stores_documents());
        }

        let client = ClickHouseClient::new(config)?;
        let tokens = TokenTable::new(&client, config).for_sink(request.workflow, request.sink);
        let name = origins::locate(&tokens, config, request.message).await?;

        let mut target = OpenedTarget::default();
        target.name = name.to_string();
        target.discards_other_fields = config.on_new_column == SqlNewColumn::Ignore;
        target.replaces_unsupported_values =
            config.on_unsupported_value != ClickHouseUnsupportedValue::Reject;
        let Some(table) = TargetTable::describe(&client, &name).await? else {
            return Ok(target);
        };

        let claims = TargetClaims::read(&tokens, &name).await?;
        target.origins = Some(claims.origin_count(config.merge_tables));
        target.columns = request
            .fields
            .iter()
            .map(|field| table.position(&field.name))
            .collect();
        target.replacements = request
            .fields
            .iter()
            .map(|field| {
                let values = table
                    .column(&field.name)
                    .filter(|_| !field.key)?
                    .data_type
                    .domain(table.has_narrow_dates);
                values
                    .domain
                    .replacements(SourceType::of(field), config.on_unsupported_value)
            })
            .collect();
        target.scan = Some(Box::new(ClickHouseTableScan::new(
            client,
            &table,
            request.fields,
        )));
        Ok(target)
    }
}
