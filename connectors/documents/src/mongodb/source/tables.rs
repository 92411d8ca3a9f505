//! The collections of the `mongodb` source, for `hermod verify`.

use std::sync::Arc;

use async_trait::async_trait;
use bson::rawdoc;
use hermod_sdk::{
    ConnectorError, Dataset, ErrorKind, FindingSeverity, Position, PreflightFinding, SourceContext,
    scan::{SourceWatermark, TableScan, TableSource, VerifiableSource},
};
use tokio::sync::OnceCell;

use super::{
    MongodbPosition, MongodbSnapshot, MongodbSource, MongodbSourceConfig,
    scope::{CollectionScope, ScopeSettings, TIME_SERIES_REASON},
};
use crate::mongodb::{
    client::MongodbClient,
    scan::{CollectionTable, CollectionView},
    to_json::BsonJsonMode,
};

struct MongodbTableSource {
    config: MongodbSourceConfig,
    client: OnceCell<MongodbClient>,
}

impl VerifiableSource for MongodbSource {
    fn table_source(config: &MongodbSourceConfig, _: &SourceContext) -> Arc<dyn TableSource> {
        Arc::new(MongodbTableSource {
            config: config.clone(),
            client: OnceCell::new(),
        })
    }
}

impl MongodbTableSource {
    async fn client(&self) -> Result<&MongodbClient, ConnectorError> {
        self.client.get_or_try_init(|| self.config.connect()).await
    }

    fn scope(&self) -> Result<CollectionScope, ConnectorError> {
        CollectionScope::new(ScopeSettings::of(&self.config))
    }

    async fn watermark_of(
        &self,
        client: &MongodbClient,
    ) -> Result<SourceWatermark, ConnectorError> {
        let mut now = None;
        if self.config.snapshot != MongodbSnapshot::Only {
            let response = client
                .run_command(rawdoc! {"ping": 1})
                .await
                .map_err(|error| error.into_connector_error("reading the time"))?;
            now = Some(response.get_timestamp("operationTime").map_err(|error| {
                let message = "the server does not report its cluster time";
                ConnectorError::new(ErrorKind::Invalid, message).with_source(error)
            })?);
        }

        Ok(SourceWatermark::Position(Box::new(
            move |position: &Position| {
                position
                    .decode::<MongodbPosition>()
                    .is_ok_and(|at| match now {
                        Some(now) => at.has_reached(now),
                        None => at.snapshot.is_none(),
                    })
            },
        )))
    }
}

#[async_trait]
impl TableSource for MongodbTableSource {
    async fn tables(&self) -> Result<Vec<Dataset>, ConnectorError> {
        let (client, mut tables) = (self.client().await?, Vec::new());
        for name in self.scope()?.list(client).await? {
            let mut table = Dataset::new("collection", &*client.database, &*name);
            table.rows = client.estimate_count(&name).await;
            tables.push(table);
        }
        for mut table in self.scope()?.list_time_series(client).await? {
            table.findings.push(PreflightFinding::new(
                FindingSeverity::Fault,
                TIME_SERIES_REASON,
            ));
            tables.push(table);
        }
        Ok(tables)
    }

    async fn open(&self, table: &Dataset) -> Result<Option<Box<dyn TableScan>>, ConnectorError> {
        if !self.scope()?.contains(&table.name) {
            return Ok(None);
        }
        let view = CollectionView {
            collection: table.name.to_string(),
            filter: self.config.document_filter()?.query(),
            json_mode: BsonJsonMode::new(self.config.extended_json),
            key: Vec::new(),
        };
        let table = CollectionTable::open(self.client().await?, view).await?;
        Ok(Some(Box::new(table)))
    }

    async fn watermark(&self) -> Result<SourceWatermark, ConnectorError> {
        self.watermark_of(self.client().await?).await
    }

    async fn cutover_watermark(&self) -> Result<SourceWatermark, ConnectorError> {
        // A secondary may not have every committed write yet.
        self.watermark_of(&self.client().await?.on_primary()).await
    }
}
