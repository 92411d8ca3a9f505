//! Settings and behavior shared by all object storage services.

mod azure_blob;
mod credentials;
mod gcs;
mod s3;

use std::{sync::Arc, time::Duration};

use hermod_connectors_kit::connection::{
    access::{TlsSettings, check_transport},
    proxy::ProxySettings,
    service::WebAccess,
    web::display_url,
};
use hermod_sdk::{ConfigProblems, ConnectorError, ConnectorStability, ErrorKind, Secret};
use object_store::{BackoffConfig, ObjectStore, RetryConfig};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;
use url::Url;

use super::{
    client::ObjectBucket,
    transport::{InvalidObjectNames, ObjectStoreClientFactory},
};

pub use self::{azure_blob::AzureBlob, gcs::Gcs, s3::S3};

/// Retry policy of the client library. Once it is exhausted, the engine reports the error, backs
/// off and keeps retrying.
const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(100),
        max_backoff: Duration::from_secs(3),
        base: 2.0,
    },
    max_retries: 4,
    retry_timeout: Duration::from_mins(1),
};

/// The location of a bucket on a storage service, and the credentials for it.
pub trait ObjectService:
    Clone + Serialize + DeserializeOwned + JsonSchema + Send + Sync + 'static
{
    /// The connector type, as used in workflow definitions.
    const KIND: &'static str;
    /// The display name.
    const TITLE: &'static str;
    /// A one-sentence summary of the sink.
    const SINK: &'static str;
    /// A one-sentence summary of the source.
    const SOURCE: &'static str;
    /// What the connector was tested against.
    const VERIFIED: &'static str;
    /// The maturity of the source and the sink.
    const STABILITY: ConnectorStability = ConnectorStability::Experimental;

    /// Validates the configuration.
    fn check(&self, problems: &mut ConfigProblems);

    /// Creates the bucket client without connecting.
    fn open(&self, road: &ObjectTransportConfig) -> Result<ObjectBucket, ConnectorError>;

    /// Returns a valid example configuration.
    fn example() -> Value;
}

/// Network settings for connecting to the service.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "Road")]
pub struct ObjectTransportConfig {
    /// The timeout for a request, including reading the whole response, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 1, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
    /// The timeout for connecting, including the TLS handshake, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 1, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared", "operational"]))]
    pub connect_timeout_ms: u64,
    /// TLS settings, for a custom CA or a client certificate.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub tls: Option<TlsSettings>,
    /// The proxy to connect through. If unset, Hermod connects directly and ignores proxy
    /// environment variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub proxy: Option<ProxySettings>,
}

fn default_timeout_ms() -> u64 {
    60_000
}

fn default_connect_timeout_ms() -> u64 {
    10_000
}

impl Default for ObjectTransportConfig {
    fn default() -> Self {
        Self {
            timeout_ms: default_timeout_ms(),
            connect_timeout_ms: default_connect_timeout_ms(),
            tls: None,
            proxy: None,
        }
    }
}

impl ObjectTransportConfig {
    /// Validates the settings.
    pub(super) fn check(&self, problems: &mut ConfigProblems) {
        check_transport((self.tls.as_ref(), self.proxy.as_ref()), None, problems);
    }

    /// Creates a bucket client without connecting. `build_store` builds the service's client.
    fn open_bucket<S: ObjectStore>(
        &self,
        title: &str,
        address: &str,
        sends_md5: bool,
        build_store: impl FnOnce(ObjectStoreClientFactory) -> object_store::Result<S>,
    ) -> Result<ObjectBucket, ConnectorError> {
        let invalid = |message| ConnectorError::new(ErrorKind::Invalid, message);
        let url = parse_endpoint(address).map_err(invalid)?;
        let client = self.client(&url)?;
        let invalid_names = InvalidObjectNames::default();
        let connector = ObjectStoreClientFactory {
            client,
            sends_md5,
            invalid_names: invalid_names.clone(),
        };
        let store = build_store(connector).map_err(|error| {
            // The library's message names the missing setting and contains no secrets.
            invalid(format!("cannot create a client for {title}: {error}"))
        })?;
        Ok(ObjectBucket::new(
            Arc::new(store),
            // The path names the bucket.
            format!("{title} at `{}{}`", display_url(&url), url.path()),
            invalid_names,
        ))
    }

    fn client(&self, url: &Url) -> Result<reqwest::Client, ConnectorError> {
        let mut access = WebAccess::default();
        access.tls.clone_from(&self.tls);
        access.proxy.clone_from(&self.proxy);
        access.connect_timeout_ms = self.connect_timeout_ms;

        let timeout = Duration::from_millis(self.timeout_ms);
        access.client(url, http::HeaderMap::new(), Some(timeout))
    }
}

/// Parses and validates an endpoint URL.
fn parse_endpoint(text: &str) -> Result<Url, String> {
    // I10: the value may contain a password, so the error does not quote it.
    let url = Url::parse(text)
        .map_err(|_| "invalid URL. Use `https://host` or `http://host:9000`".to_owned())?;
    if !matches!(url.scheme(), "http" | "https") || url.host_str().is_none_or(str::is_empty) {
        return Err("is not an HTTP or HTTPS URL".to_owned());
    }
    // I10: the URL appears in errors and logs, so it must not contain credentials.
    if !url.username().is_empty() || url.password().is_some() {
        return Err(
            "must not contain a user or password. Use the credential options instead".to_owned(),
        );
    }
    Ok(url)
}

fn check_endpoint(pointer: &str, address: Option<&String>, problems: &mut ConfigProblems) {
    if let Some(Err(message)) = address.map(|address| parse_endpoint(address)) {
        problems.add(pointer, message);
    }
}

fn resolve_secret(secret: Option<&Secret>) -> Result<String, ConnectorError> {
    let text = secret.map(Secret::resolve).transpose()?;
    Ok(text.unwrap_or_default().trim().to_owned())
}
