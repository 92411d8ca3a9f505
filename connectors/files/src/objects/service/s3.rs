//! Amazon S3 and S3-compatible services.

use hermod_connectors_kit::connection::identity::{AwsIdentity, IdentitySettings};
use hermod_sdk::{ConfigProblems, ConnectorError, ConnectorStability, Secret};
use object_store::aws::{AmazonS3Builder, AwsCredential};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    ObjectService, ObjectTransportConfig, RETRIES, check_endpoint,
    credentials::{self, IdentityProvider},
    resolve_secret,
};
use crate::objects::client::ObjectBucket;

/// A bucket in Amazon S3 or an S3-compatible service.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct S3 {
    /// The name of the bucket.
    #[schemars(length(min = 1), example = &"shop-events")]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub bucket: String,
    /// The region of the bucket. Most S3-compatible services accept any value.
    #[serde(default = "default_region")]
    #[schemars(length(min = 1), example = &"eu-central-1")]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub region: String,
    /// The access key ID. If unset, requests are unsigned, which works for public buckets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["connection"]))]
    pub access_key: Option<String>,
    /// The secret access key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["connection"]))]
    pub secret_key: Option<Secret>,
    /// The session token, for temporary credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection"]))]
    pub session_token: Option<Secret>,
    /// Whether to use the IAM role of the instance, container or pod that Hermod runs on, obtained
    /// from the metadata service.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub instance_credentials: bool,
    /// Short-lived credentials, for a profile, the full AWS credential chain, or a role to assume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub identity: Option<IdentitySettings>,
    /// The endpoint of an S3-compatible service, such as MinIO. Defaults to the AWS endpoint for
    /// the region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"http://minio.example.com:9000")]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub endpoint: Option<String>,
    /// Whether to use path-style URLs. Some services require the bucket name in the host name
    /// instead.
    #[serde(default = "default_true")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub path_style: bool,
    /// The ID or ARN of the KMS key that written objects are encrypted with (SSE-KMS). Defaults to
    /// the bucket's encryption settings. Reading needs no setting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub kms_key_id: Option<String>,
}

fn default_region() -> String {
    "us-east-1".to_owned()
}

fn default_true() -> bool {
    true
}

impl S3 {
    /// Creates a default configuration for a bucket.
    pub fn new(bucket: impl Into<String>) -> Self {
        Self {
            bucket: bucket.into(),
            region: default_region(),
            access_key: None,
            secret_key: None,
            session_token: None,
            instance_credentials: false,
            identity: None,
            endpoint: None,
            path_style: true,
            kms_key_id: None,
        }
    }
}

impl S3 {
    /// Returns the endpoint URL, with the bucket name in the host unless path-style URLs are used.
    fn endpoint_url(&self) -> String {
        let endpoint = self.endpoint.clone();
        let endpoint =
            endpoint.unwrap_or_else(|| format!("https://s3.{}.amazonaws.com", self.region));
        match endpoint.split_once("://") {
            Some((scheme, host)) if !self.path_style => {
                format!("{scheme}://{}.{host}", self.bucket)
            }
            _ => endpoint,
        }
    }
}

impl ObjectService for S3 {
    const KIND: &'static str = "s3";
    const TITLE: &'static str = "Amazon S3, MinIO and compatible services";
    const SINK: &'static str =
        "Writes messages as objects to S3, MinIO, R2 and others: NDJSON, CSV or Parquet.";
    const SOURCE: &'static str = "Reads CSV, JSON, spreadsheets, text lines or Parquet from objects in S3, MinIO, R2 and others.";
    const VERIFIED: &'static str = "MinIO (not tested against Amazon S3)";
    const STABILITY: ConnectorStability = ConnectorStability::Stable;

    fn check(&self, problems: &mut ConfigProblems) {
        check_endpoint("/endpoint", self.endpoint.as_ref(), problems);
        let keys = [
            ("access_key", self.access_key.is_some()),
            ("secret_key", self.secret_key.is_some()),
            ("session_token", self.session_token.is_some()),
        ];
        credentials::check(
            self.identity.as_ref(),
            "aws",
            (self.instance_credentials, &keys),
            problems,
        );
        for ((name, is_set), (other, has_other)) in [(keys[0], keys[1]), (keys[1], keys[0])] {
            if !is_set && has_other {
                let message = format!("is required when `{other}` is set");
                problems.add(format!("/{name}"), message);
            }
        }
    }

    fn open(&self, transport: &ObjectTransportConfig) -> Result<ObjectBucket, ConnectorError> {
        let address = self.endpoint_url();
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&self.bucket)
            .with_region(&self.region)
            .with_endpoint(&address)
            .with_virtual_hosted_style_request(!self.path_style)
            .with_retry(RETRIES);
        if let Some(key) = &self.kms_key_id {
            builder = builder.with_sse_kms_encryption(key);
        }
        let machine_role = self
            .instance_credentials
            .then(|| IdentitySettings::Aws(AwsIdentity::machine_role()));
        if let Some(mut identity) = self.identity.clone().or(machine_role) {
            if let IdentitySettings::Aws(aws) = &mut identity {
                aws.region.get_or_insert_with(|| self.region.clone());
            }
            builder = builder.with_credentials(IdentityProvider::<AwsCredential>::open(
                &identity, transport,
            ));
        } else if let Some(id) = &self.access_key {
            builder = builder
                .with_access_key_id(id)
                .with_secret_access_key(resolve_secret(self.secret_key.as_ref())?);
            if self.session_token.is_some() {
                builder = builder.with_token(resolve_secret(self.session_token.as_ref())?);
            }
        } else {
            builder = builder.with_skip_signature(true);
        }
        let title = format!("bucket `{}`", self.bucket);
        transport.open_bucket(&title, &address, true, |connector| {
            builder.with_http_connector(connector).build()
        })
    }

    fn example() -> Value {
        json!({"region": "eu-central-1", "bucket": "shop-events", "access_key": "AKIAIOSFODNN7EXAMPLE", "secret_key": "${env:S3_SECRET_KEY}"})
    }
}
