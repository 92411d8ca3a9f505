//! The collections of the `mongodb` sink, for `hermod verify`.

use std::sync::Arc;

use async_trait::async_trait;
use bson::RawDocumentBuf;
use hermod_sdk::{
    Column, ConnectorError, ErrorKind, OutputFormat,
    internal::ClaimStore,
    scan::{TableScan as _, TableTarget, TargetRequest, TargetTable, VerifiableSink},
};
use tokio::sync::OnceCell;

use super::{
    MongodbDocumentLayout, MongodbOperation, MongodbSink, MongodbSinkConfig,
    change::MongodbDocumentMapper,
    claims::MongodbClaimStore,
    origins::{is_origin_of, read_origins},
};
use crate::mongodb::{
    client::MongodbClient,
    scan::{CollectionTable, CollectionView},
    to_json::BsonJsonMode,
    value::replacements,
};

struct MongodbTableTarget {
    config: MongodbSinkConfig,
    client: OnceCell<MongodbClient>,
}

impl VerifiableSink for MongodbSink {
    fn table_target(config: &MongodbSinkConfig) -> Arc<dyn TableTarget> {
        Arc::new(MongodbTableTarget {
            config: config.clone(),
            client: OnceCell::new(),
        })
    }
}

#[async_trait]
impl TableTarget for MongodbTableTarget {
    fn address(&self) -> Option<String> {
        let options = self.config.server.connect_options().ok()?;
        let mut hosts: Vec<_> = options
            .address
            .seeds()
            .iter()
            .map(ToString::to_string)
            .collect();
        hosts.sort();
        Some(format!("{}/{}", hosts.join(","), options.database))
    }

    async fn claim_store(
        &self,
        workflow: &str,
        _sink: &str,
    ) -> Result<Box<dyn ClaimStore>, ConnectorError> {
        let mapper = MongodbDocumentMapper::from_config(&self.config)
            .map_err(|text| ConnectorError::new(ErrorKind::Invalid, text))?;
        Ok(Box::new(MongodbClaimStore {
            client: self.config.connect().await?,
            mapper,
            json_mode: BsonJsonMode::new(self.config.extended_json),
            workflow: workflow.to_owned(),
        }))
    }

    async fn open(&self, request: TargetRequest<'_>) -> Result<TargetTable, ConnectorError> {
        let invalid = |message: &str| ConnectorError::new(ErrorKind::Invalid, message);
        let config = &self.config;
        let stores_rows = config.operation == MongodbOperation::Upsert
            && config.document == MongodbDocumentLayout::Fields
            && config.format == OutputFormat::Payload;
        if !stores_rows {
            return Err(invalid("the sink stores messages, not the rows of a table"));
        }
        let key = request.fields.iter().filter(|field| field.key);
        let key: Vec<Column> = key.cloned().collect();
        if config.id.is_some() {
            return Err(invalid("the documents are not identified by the rows' key"));
        }
        let mapper = MongodbDocumentMapper::from_config(config).map_err(|text| invalid(&text))?;
        let collection = mapper.table_collection(request.message);
        let collection = collection.ok_or_else(|| invalid("its rows go to several collections"))?;
        let client = self.client.get_or_try_init(|| config.connect()).await?;
        let mut target = TargetTable::default();
        target.name = format!("{}.{collection}", client.database);
        let collections = client.list_collections().await?;
        if collections.iter().all(|found| found.name != collection) {
            return Ok(target);
        }
        let is_own = |origin: &String| is_origin_of(origin, request.workflow, request.message);
        let origins = read_origins(client, &collection).await?;
        target.origins = origins.map(|all| all.len() + usize::from(!all.iter().any(is_own)));
        let view = CollectionView {
            collection: collection.to_string(),
            filter: RawDocumentBuf::new(),
            json_mode: BsonJsonMode::new(config.extended_json),
            key,
        };
        let table = CollectionTable::open(client, view).await?;
        let columns = &table.description().columns;
        let position = |field: &Column| columns.iter().position(|own| own.name == field.name);
        target.columns = request.fields.iter().map(position).collect();
        target.replacements = request
            .fields
            .iter()
            .map(|field| {
                let policy = config.on_unsupported_value.filter(|_| !field.key)?;
                Some(replacements(field.clone(), policy))
            })
            .collect();
        target.scan = Some(Box::new(table));
        Ok(target)
    }
}
