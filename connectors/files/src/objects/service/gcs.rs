//! Google Cloud Storage.

use std::sync::Arc;

use hermod_connectors_kit::connection::identity::{GoogleIdentity, IdentitySettings};
use hermod_sdk::{ConfigProblems, ConnectorError, Secret};
use object_store::{
    StaticCredentialProvider,
    gcp::{GcpCredential, GoogleCloudStorageBuilder},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    ObjectService, ObjectTransportConfig, RETRIES, check_endpoint,
    credentials::{self, IdentityProvider},
    resolve_secret,
};
use crate::objects::client::ObjectBucket;

/// A Google Cloud Storage bucket.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Gcs {
    /// The name of the bucket.
    #[schemars(length(min = 1), example = &"shop-events")]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub bucket: String,
    /// The service account key, as the JSON document issued by Google. If unset, requests are
    /// unsigned, which works for public buckets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["connection"]))]
    pub credentials_json: Option<Secret>,
    /// Whether to use the node's application default credentials: the file in
    /// `GOOGLE_APPLICATION_CREDENTIALS`, the `gcloud` login, or the account of the host or pod.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub instance_credentials: bool,
    /// Short-lived credentials, for other scopes than the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub identity: Option<IdentitySettings>,
    /// The endpoint of a GCS-compatible service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub endpoint: Option<String>,
}

impl Gcs {
    /// Creates a default configuration for a bucket.
    pub fn new(bucket: impl Into<String>) -> Self {
        Self {
            bucket: bucket.into(),
            credentials_json: None,
            instance_credentials: false,
            identity: None,
            endpoint: None,
        }
    }
}

impl ObjectService for Gcs {
    const KIND: &'static str = "gcs";
    const TITLE: &'static str = "Google Cloud Storage";
    const SINK: &'static str =
        "Writes messages as objects to Google Cloud Storage: NDJSON, CSV or Parquet.";
    const SOURCE: &'static str = "Reads CSV, JSON, spreadsheets, text lines or Parquet from objects in Google Cloud Storage.";
    const VERIFIED: &'static str = "a mock server (not tested against Google Cloud)";

    fn check(&self, problems: &mut ConfigProblems) {
        check_endpoint("/endpoint", self.endpoint.as_ref(), problems);
        let keys = [("credentials_json", self.credentials_json.is_some())];
        credentials::check(
            self.identity.as_ref(),
            "google",
            (self.instance_credentials, &keys),
            problems,
        );
    }

    fn open(&self, transport: &ObjectTransportConfig) -> Result<ObjectBucket, ConnectorError> {
        let address = self.endpoint.as_deref();
        let address = address.unwrap_or("https://storage.googleapis.com");
        let mut builder = GoogleCloudStorageBuilder::new()
            .with_bucket_name(&self.bucket)
            .with_base_url(address)
            .with_retry(RETRIES);
        if self.credentials_json.is_some() {
            let key = resolve_secret(self.credentials_json.as_ref())?;
            builder = builder.with_service_account_key(key);
        } else if self.instance_credentials || self.identity.is_some() {
            let mut own = GoogleIdentity::default();
            own.instance_credentials = true;
            let identity = self
                .identity
                .clone()
                .unwrap_or(IdentitySettings::Google(own));
            builder = builder.with_credentials(IdentityProvider::<GcpCredential>::open(
                &identity, transport,
            ));
        } else {
            // Without explicit credentials, the library would fall back to those of the logged-in
            // user.
            let anonymous = StaticCredentialProvider::new(GcpCredential {
                bearer: String::new(),
            });
            builder = builder
                .with_credentials(Arc::new(anonymous))
                .with_skip_signature(true);
        }
        let title = format!("bucket `{}`", self.bucket);
        transport.open_bucket(&title, address, false, |connector| {
            builder.with_http_connector(connector).build()
        })
    }

    fn example() -> Value {
        json!({"bucket": "shop-events", "credentials_json": "${file:/etc/hermod/google.json}"})
    }
}
