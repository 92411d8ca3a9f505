//! The connector operations that the API needs from its node.

use async_trait::async_trait;
use hermod_sdk::access::ResourceUse;
use serde_json::Value;

use crate::platform::{
    ConnectorDescriptor, ConnectorDirection, DatasetSampleRequest, DiscoveryResponse,
    DocumentDiagnostic, PlatformError, PlatformErrorKind, extended::ExtendedConnectionTestResult,
    file_preview::FilePreview, secret_pointers,
};

/// Describes the available connectors, and validates and tests sources and sinks.
#[async_trait]
pub trait ConnectorService: Send + Sync + 'static {
    /// Returns all connectors, sources first. Called whenever a source or sink is read or written.
    fn connectors(&self) -> &[ConnectorDescriptor];

    /// Validates the full document `{id, type, config, …}` of one source or sink, with pointers
    /// into it. Secrets are handled as in
    /// [`WorkflowService::validate`](super::WorkflowService::validate).
    fn validate_connection(
        &self,
        direction: ConnectorDirection,
        document: &Value,
    ) -> Vec<DocumentDiagnostic>;

    /// Lists the files, variables and servers that a source or sink uses, given its full document
    /// with secrets decrypted.
    fn resources(&self, direction: ConnectorDirection, document: &Value) -> Vec<ResourceUse>;

    /// Returns JSON pointers to the secrets in a configuration.
    ///
    /// By default, these are the values that the connector's schema marks as `writeOnly`.
    fn secret_pointers(
        &self,
        direction: ConnectorDirection,
        kind: &str,
        config: &Value,
    ) -> Vec<String> {
        secret_pointers::of_connector(self.connectors(), direction, kind, config)
    }

    /// Tests a source or sink, given its full document with secrets decrypted. Moves no messages
    /// and does not affect running instances.
    async fn test_connection(
        &self,
        direction: ConnectorDirection,
        document: Value,
    ) -> ExtendedConnectionTestResult;

    /// Lists the datasets visible to a source or sink, given its full document with secrets
    /// decrypted. Includes a sample if requested.
    ///
    /// # Errors
    /// Returns a human-readable reason for the failure.
    async fn discover(
        &self,
        direction: ConnectorDirection,
        document: Value,
        sample: Option<DatasetSampleRequest>,
    ) -> Result<DiscoveryResponse, String>;

    /// Reads a file on this node as a `file` source with this configuration would.
    #[doc(hidden)]
    async fn preview_file(&self, _config: Value) -> Result<FilePreview, PlatformError> {
        Err(PlatformError::new(
            PlatformErrorKind::Conflict,
            "this node cannot preview files",
        ))
    }
}
