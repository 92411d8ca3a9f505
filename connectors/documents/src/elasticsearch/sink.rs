//! The `elasticsearch` sink: writes messages as documents.

use async_trait::async_trait;
use hermod_connectors_kit::{outcome::write_result, shared_targets::SharedTargets};
use hermod_sdk::{
    Batch, BatchSize, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    Dataset, DeliveryGuarantee, ErrorKind, Message, OutputFormat, PreflightFinding, Sink,
    SinkCapabilities, SinkConnector, SinkContext, SinkDurability, SinkWriteResult, TableNotice,
    TargetRowId, TargetScan,
};

use super::{
    change::DocumentMapper,
    client::ElasticsearchClient,
    coalesce::CoalescedBatch,
    config::{ElasticsearchOperation, ElasticsearchOptions},
    field_mappings::FieldMappings,
    inspect,
    request::{BulkSender, ping},
    scan::IndexScan,
    unchanged,
    version::DocumentVersioner,
};
use crate::truncates::TargetTruncates;

/// Writes messages as documents to Elasticsearch or OpenSearch.
///
/// # Durability
/// Confirms at level `durable`: the cluster syncs its translog before responding, unless the index
/// sets `index.translog.durability: async`. The connection test warns about that setting.
pub struct ElasticsearchSink {
    client: ElasticsearchClient,
    mapper: DocumentMapper,
    sender: BulkSender,
    versioner: Option<DocumentVersioner>,
    /// `None` unless documents are rows, in indexes that the sink may create.
    mappings: Option<FieldMappings>,
    shared_targets: SharedTargets,
    truncates: TargetTruncates,
}

#[async_trait]
impl Sink for ElasticsearchSink {
    fn take_notices(&mut self) -> Vec<TableNotice> {
        let mut notices = std::mem::take(&mut self.truncates.notices);
        notices.append(&mut self.shared_targets.notices);
        notices
    }

    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.shared_targets
            .check(batch, "index", |row| self.mapper.keyed_index(row));
        let index_of = |row: &Message| self.mapper.table_index(row);
        let is_done = self.truncates.apply(&self.client, batch, index_of).await?;
        if let Some(mappings) = &mut self.mappings {
            mappings.prepare(&self.client, &self.mapper, batch).await?;
        }
        let base = self
            .versioner
            .as_mut()
            .map(|versioner| versioner.base(batch));
        let mut coalesced = CoalescedBatch::new(&self.mapper, base, batch, &is_done);
        unchanged::fetch_and_merge(&self.client, &mut coalesced.changes, self.mapper.format)
            .await?;
        let change_outcomes = self
            .sender
            .send(&self.client, &self.mapper, &coalesced.changes)
            .await?;
        self.truncates
            .record_origins(&self.client, batch, index_of)
            .await;
        let outcomes = coalesced.outcomes(&change_outcomes);
        Ok(write_result(outcomes))
    }

    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        Ok(messages
            .iter()
            .map(|message| self.mapper.identify(message))
            .collect())
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // `write` returns only after every document has a result, so nothing is pending.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for ElasticsearchSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "elasticsearch",
        title: "Elasticsearch, OpenSearch",
        summary: "Writes documents to Elasticsearch or OpenSearch. An older change never overwrites a newer one.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::Idempotent,
        rereadable: false,
        // A batch holds one change per document, so nothing within it can be reordered.
        partial: false,
    };
    const VERIFIED: Option<&'static str> =
        Some("OpenSearch 2.19; not tested against Elasticsearch itself");
    type Config = ElasticsearchOptions;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(5000, 8 << 20));

    async fn open(options: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        let internal_error = |message| ConnectorError::new(ErrorKind::Internal, message);
        let mapper = options.mapper().map_err(internal_error)?;
        let has_versions = options.versions && !mapper.is_append_only();
        let maps_fields = options.format == OutputFormat::Payload
            && options.pipeline.is_none()
            && !options.require_alias
            && !mapper.is_append_only();
        Ok(Self {
            mappings: maps_fields.then(FieldMappings::default),
            shared_targets: SharedTargets::new(options.merge_tables),
            truncates: TargetTruncates::new(cx.workflow.clone()),
            client: ElasticsearchClient::new(&options)?,
            sender: BulkSender::new(&options),
            versioner: has_versions.then(|| DocumentVersioner::new(&cx)),
            mapper,
        })
    }

    fn terms(options: &Self::Config) -> SinkCapabilities {
        let mut capabilities = SinkCapabilities::new();
        capabilities.truncates_before_snapshot = options.id.is_none()
            && !options.merge_tables
            && options.mapper().is_ok_and(|mapper| {
                !mapper.is_append_only() && mapper.index.depends_only_on_table()
            });
        if options.versions {
            // No parallel lanes: versions count from the first message written, and a slower lane
            // could start before that message.
            capabilities
        } else {
            capabilities.with_parallel_lanes()
        }
    }

    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        ping(&ElasticsearchClient::new(options)?).await
    }

    fn repeats(options: &Self::Config) -> DeliveryGuarantee {
        match options.operation {
            ElasticsearchOperation::Index => DeliveryGuarantee::Idempotent,
            // A data stream detects duplicate IDs only within its newest backing index.
            ElasticsearchOperation::Create => DeliveryGuarantee::AtLeastOnce,
        }
    }

    async fn scan(options: &Self::Config) -> Result<Option<Box<dyn TargetScan>>, ConnectorError> {
        Ok(Some(Box::new(IndexScan::open(options).await?)))
    }

    async fn check(options: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        inspect::check_target(options).await
    }

    async fn discover(options: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        inspect::list_targets(&ElasticsearchClient::new(options)?).await
    }
}
