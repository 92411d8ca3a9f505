//! The connector catalog, connection tests and discovery.

use async_trait::async_trait;
use hermod_api::internal::FilePreview;
use hermod_api::platform::{
    ConnectorDescriptor, ConnectorDirection, ConnectorService, DatasetSampleRequest,
    DiscoveryResponse, DocumentDiagnostic, PlatformError, extended,
};
use hermod_host::admin::discovery::{self, DiscoveryTarget};
use hermod_model::document::ConnectorRef;
use hermod_sdk::access::ResourceUse;
use hermod_storage::{ObjectKey, ObjectKind};
use serde_json::Value;

use super::ApiBackend;
use crate::{
    base::error::invalid,
    documents::{
        catalog::{self, ProbeTarget},
        probe,
    },
};

#[async_trait]
impl ConnectorService for ApiBackend {
    fn connectors(&self) -> &[ConnectorDescriptor] {
        catalog::connectors_with_defaults(self.context.compatibility.defaults_version())
    }

    fn validate_connection(
        &self,
        direction: ConnectorDirection,
        document: &Value,
    ) -> Vec<DocumentDiagnostic> {
        // This comes first, because the caller has waited only for the members that it knew of.
        let compatibility = &self.context.compatibility;
        let unsupported = compatibility.check_connection(direction, document);
        let kind = match direction {
            ConnectorDirection::Source => ObjectKind::Source,
            ConnectorDirection::Sink => ObjectKind::Sink,
        };
        let owner = ObjectKey::new(kind, ConnectorRef::from(document).id().unwrap_or_default());
        let decrypted = self.context.decrypt_document(&owner, document.clone());
        let decrypted = decrypted.as_ref().unwrap_or(document);
        let mut problems = catalog::validate_connection(direction, decrypted);
        problems.extend(unsupported);
        problems
    }

    fn resources(&self, direction: ConnectorDirection, document: &Value) -> Vec<ResourceUse> {
        match direction {
            ConnectorDirection::Source => catalog::installed().source_resources(document),
            ConnectorDirection::Sink => catalog::installed().sink_resources(document),
        }
    }

    async fn test_connection(
        &self,
        direction: ConnectorDirection,
        document: Value,
    ) -> extended::ExtendedConnectionTestResult {
        let document = match self.context.with_connection(document).await {
            Ok(document) => document,
            Err(problem) => return probe::invalid_config(problem),
        };
        match self.context.member_documents(direction, &document).await {
            Ok(members) => probe::probe(direction, &document, &members).await,
            Err(problem) => probe::invalid_config(problem),
        }
    }

    async fn discover(
        &self,
        direction: ConnectorDirection,
        document: Value,
        sample: Option<DatasetSampleRequest>,
    ) -> Result<DiscoveryResponse, String> {
        let document = self.context.with_connection(document).await?;
        let members = self.context.member_documents(direction, &document).await?;
        let target = match catalog::configure(direction, &document, &members)? {
            ProbeTarget::Source(source) => DiscoveryTarget::Source(source),
            ProbeTarget::Sink(sink) => DiscoveryTarget::Sink(sink),
        };
        discovery::discover(target, sample).await
    }

    async fn preview_file(&self, config: Value) -> Result<FilePreview, PlatformError> {
        let preview = catalog::installed().preview_file(config).await;

        // The API does not depend on the connectors, so each has its own type for this document.
        preview.and_then(serde_json::from_value).map_err(invalid)
    }
}
