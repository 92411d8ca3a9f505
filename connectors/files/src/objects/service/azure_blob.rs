//! Azure Blob Storage.

use hermod_connectors_kit::connection::identity::{AzureIdentity, IdentitySettings};
use hermod_sdk::{ConfigProblems, ConnectorError, Secret};
use object_store::azure::{AzureCredential, MicrosoftAzureBuilder};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    ObjectService, ObjectTransportConfig, RETRIES, check_endpoint,
    credentials::{self, IdentityProvider},
    resolve_secret,
};
use crate::objects::client::ObjectBucket;

/// An Azure Blob Storage container.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct AzureBlob {
    /// The name of the storage account.
    #[schemars(length(min = 1), example = &"shopevents")]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub account: String,
    /// The name of the container.
    #[schemars(length(min = 1), example = &"orders")]
    #[schemars(extend("x-role" = ["connection"]))]
    pub container: String,
    /// The account key. If neither a key nor a token is set, requests are unsigned, which works for
    /// public containers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["connection"]))]
    pub access_key: Option<Secret>,
    /// A shared access signature (SAS) token, as an alternative to the account key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["connection"]))]
    pub sas_token: Option<Secret>,
    /// Whether to use the node's own identity: AKS workload identity, or its managed identity.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub instance_credentials: bool,
    /// Short-lived credentials, for a service principal or a user-assigned managed identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub identity: Option<IdentitySettings>,
    /// The Blob service endpoint. Defaults to the account's standard Azure endpoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub endpoint: Option<String>,
}

impl AzureBlob {
    /// Creates a default configuration for a container.
    pub fn new(account: impl Into<String>, container: impl Into<String>) -> Self {
        Self {
            account: account.into(),
            container: container.into(),
            access_key: None,
            sas_token: None,
            instance_credentials: false,
            identity: None,
            endpoint: None,
        }
    }
}

impl ObjectService for AzureBlob {
    const KIND: &'static str = "azure_blob";
    const TITLE: &'static str = "Azure Blob Storage";
    const SINK: &'static str = "Writes messages as blobs to Azure Storage: NDJSON, CSV or Parquet.";
    const SOURCE: &'static str =
        "Reads CSV, JSON, spreadsheets, text lines or Parquet from blobs in Azure Storage.";
    const VERIFIED: &'static str = "a mock server (not tested against Azure)";

    fn check(&self, problems: &mut ConfigProblems) {
        check_endpoint("/endpoint", self.endpoint.as_ref(), problems);
        let keys = [
            ("access_key", self.access_key.is_some()),
            ("sas_token", self.sas_token.is_some()),
        ];
        credentials::check(
            self.identity.as_ref(),
            "azure",
            (self.instance_credentials, &keys),
            problems,
        );
        if self.access_key.is_some() && self.sas_token.is_some() {
            let message = "conflicts with `access_key`. Set only one of them";
            problems.add("/sas_token", message);
        }
    }

    fn open(&self, transport: &ObjectTransportConfig) -> Result<ObjectBucket, ConnectorError> {
        let address = match &self.endpoint {
            Some(endpoint) => endpoint.clone(),
            None => format!("https://{}.blob.core.windows.net", self.account),
        };
        let mut builder = MicrosoftAzureBuilder::new()
            .with_account(&self.account)
            .with_container_name(&self.container)
            .with_endpoint(address.clone())
            .with_retry(RETRIES);
        if self.sas_token.is_some() {
            let token = resolve_secret(self.sas_token.as_ref())?;
            let pairs = url::form_urlencoded::parse(token.trim_start_matches('?').as_bytes());
            builder = builder.with_sas_authorization(pairs.into_owned().collect::<Vec<_>>());
        } else if self.access_key.is_some() {
            builder = builder.with_access_key(resolve_secret(self.access_key.as_ref())?);
        } else if self.instance_credentials || self.identity.is_some() {
            let mut own = AzureIdentity::default();
            own.instance_credentials = true;
            let identity = self
                .identity
                .clone()
                .unwrap_or(IdentitySettings::Azure(own));
            builder = builder.with_credentials(IdentityProvider::<AzureCredential>::open(
                &identity, transport,
            ));
        } else {
            builder = builder.with_skip_signature(true);
        }
        let title = format!("container `{}`", self.container);
        transport.open_bucket(&title, &address, false, |connector| {
            builder.with_http_connector(connector).build()
        })
    }

    fn example() -> Value {
        json!({"account": "shopevents", "container": "orders", "access_key": "${env:AZURE_STORAGE_KEY}"})
    }
}
