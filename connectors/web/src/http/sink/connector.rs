//! The `http` sink connector, which builds the client with its TLS, authentication and proxy
//! settings.

use std::time::Duration;

use async_trait::async_trait;
use hermod_connectors_kit::connection::web::SensitiveHeaders;
use hermod_sdk::{
    Batch, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, DeliveryGuarantee,
    ErrorKind, Sink, SinkCapabilities, SinkConnector, SinkContext, SinkDurability, SinkWriteResult,
};
use reqwest::{Method, header::HeaderValue};
use url::Url;

use crate::http::{HttpMethod, HttpOptions, HttpSink};

/// Sends messages to an HTTP service, with support for authentication, TLS and proxies.
///
/// # Durability
/// Confirms `accepted`: the service responded with 2xx. Durability beyond that is up to the
/// service.
pub struct HttpSinkConnector(pub(crate) HttpSink);

fn parse_url(options: &HttpOptions) -> Result<Url, ConnectorError> {
    Url::parse(&options.requests.url).map_err(|error| {
        ConnectorError::new(ErrorKind::Internal, "`url` is not a valid URL").with_source(error)
    })
}

#[async_trait]
impl Sink for HttpSinkConnector {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.0.write(batch).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.0.flush().await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await
    }
}

#[async_trait]
impl SinkConnector for HttpSinkConnector {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "http",
        title: "HTTP",
        summary: "Sends messages to an HTTP endpoint, individually or in batches.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: true,
    };
    type Config = HttpOptions;

    async fn open(options: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        let url = parse_url(&options)?;
        let access = options.access();
        let mut headers = access.headers()?;
        let authenticator = access.authenticator(&url, &mut headers);
        let SensitiveHeaders {
            all: headers,
            credentials,
        } = headers;
        let config = options.requests;
        let client = access.client(
            &url,
            headers,
            Some(Duration::from_millis(config.timeout_ms)),
        )?;
        let content_type = config.content_type.as_deref();
        Ok(Self(HttpSink {
            client,
            authenticator,
            compression: options.compression,
            method: match config.method {
                HttpMethod::Post => Method::POST,
                HttpMethod::Put => Method::PUT,
            },
            url,
            mode: config.mode,
            format: config.format,
            content_type: content_type.and_then(|text| HeaderValue::from_str(text).ok()),
            items: config.items,
            timeout: Duration::from_millis(config.timeout_ms),
            unanswered: None,
            rejections: (String::new(), 0),
            credentials,
        }))
    }

    /// Connects, using TLS if the URL requires it, and disconnects. No request is sent, because
    /// none is free of side effects on every service.
    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        let url = parse_url(options)?;
        let access = options.access();
        access.connect(&url).await?;
        access
            .authenticator(&url, &mut SensitiveHeaders::default())
            .verify()
            .await
    }

    fn terms(_options: &Self::Config) -> SinkCapabilities {
        SinkCapabilities::new().appending().with_parallel_lanes()
    }

    fn partial(options: &Self::Config) -> bool {
        options.requests.items.is_some()
    }
}
