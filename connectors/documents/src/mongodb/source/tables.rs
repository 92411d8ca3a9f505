//! The collections of the `mongodb` source, for `hermod verify`.

use std::sync::Arc;

use async_trait::async_trait;
use bson::rawdoc;
use hermod_sdk::{
    ConnectorError, Dataset, ErrorKind, Position, SourceContext,
    scan::{SourceWatermark, TableScan, TableSource, VerifiableSource},
};
use tokio::sync::OnceCell;

use super::{
    MongodbPosition, MongodbSource, MongodbSourceConfig,
    scope::{CollectionScope, ScopeSettings},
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
        let response = self.client().await?.run_command(rawdoc! {"ping": 1}).await;
        let response = response.map_err(|error| error.into_connector_error("reading the time"))?;
        let now = response.get_timestamp("operationTime").map_err(|error| {
            let message = "the server does not report its cluster time";
            ConnectorError::new(ErrorKind::Invalid, message).with_source(error)
        })?;
        let is_reached = move |position: &Position| {
            let position = position.decode::<MongodbPosition>();
            position.is_ok_and(|at| at.snapshot.is_none() && at.timestamp() >= Some(now))
        };
        Ok(SourceWatermark::Position(Box::new(is_reached)))
    }
}
