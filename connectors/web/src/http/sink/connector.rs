//! The `http` sink connector, which builds the client with its TLS, authentication and proxy
//! settings.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use async_trait::async_trait;
use hermod_connectors_kit::connection::{service::resolve_url, web::SensitiveHeaders};
use hermod_sdk::{
    Batch, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, DeliveryGuarantee,
    ErrorKind, Message, RequestUnit, Sink, SinkCapabilities, SinkConnector, SinkContext,
    SinkDurability, SinkHost, SinkWriteResult, TableNotice,
};
use reqwest::header::HeaderValue;

use super::{
    shape::{RequestShape, may_share_document, replaces_documents, template_in},
    shared_urls::SharedUrls,
    signature::WebhookSigner,
};
use crate::http::{HttpMode, HttpOptions, HttpSink};

/// Sends messages to an HTTP service, with support for authentication, TLS and proxies.
///
/// # Durability
/// Confirms `accepted`: the service responded with 2xx. Durability beyond that is up to the
/// service.
pub struct HttpSinkConnector {
    endpoint: Arc<Mutex<SharedEndpoint>>,
    notices: Vec<TableNotice>,
}

/// The client, with its connections and tokens, that all writers of a sink use.
#[derive(Default)]
struct SharedEndpoint {
    sink: Option<Arc<HttpSink>>,
    /// Whether its credentials have failed, so that the next writer to open reads them again.
    is_stale: bool,
    urls: Option<SharedUrls>,
}

fn lock(endpoint: &Mutex<SharedEndpoint>) -> MutexGuard<'_, SharedEndpoint> {
    endpoint.lock().unwrap_or_else(PoisonError::into_inner)
}

impl HttpSink {
    /// Resolves the secrets and builds the client.
    pub(crate) fn connect(options: HttpOptions) -> Result<Self, ConnectorError> {
        let url = resolve_url(&options.requests.url)?;
        let mut access = options.access();
        access
            .headers
            .retain(|_, value| template_in(value).is_none());
        let mut headers = access.headers()?;
        let authenticator = access.authenticator(&url, &mut headers);

        let SensitiveHeaders {
            all: headers,
            mut credentials,
        } = headers;
        credentials.add_url(&url);
        let signing_secrets = options
            .signing_secret
            .iter()
            .chain(&options.previous_signing_secret);
        let signer = WebhookSigner::open(signing_secrets, &mut credentials)?;

        let timeout = Duration::from_millis(options.requests.timeout_ms);
        let configured_headers = headers.keys().cloned().collect();
        let client = access.client(&url, headers, Some(timeout))?;
        let shape = RequestShape::new(&options, url);
        let config = options.requests;
        let content_type = config.content_type.as_deref();
        Ok(Self {
            client,
            authenticator,
            compression: options.compression,
            shape,
            configured_headers,
            signer,
            mode: config.mode,
            format: config.format,
            content_type: content_type.and_then(|text| HeaderValue::from_str(text).ok()),
            items: config.items,
            timeout,
            history: Arc::default(),
            credentials,
        })
    }
}

#[async_trait]
impl Sink for HttpSinkConnector {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        if let Some(urls) = &mut lock(&self.endpoint).urls {
            self.notices.extend(urls.check(batch));
        }

        let sink = lock(&self.endpoint)
            .sink
            .clone()
            .expect("opening a writer has created the client");
        sink.deliver(batch).await.inspect_err(|error| {
            let mut endpoint = lock(&self.endpoint);
            let is_current = endpoint
                .sink
                .as_ref()
                .is_some_and(|current| Arc::ptr_eq(current, &sink));
            endpoint.is_stale |= is_current && error.kind() == ErrorKind::ACTION_REQUIRED;
        })
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        std::mem::take(&mut self.notices)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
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

    async fn open(options: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        Self::open_in(options, cx, &SinkHost::default()).await
    }

    async fn open_in(
        options: Self::Config,
        _cx: SinkContext,
        host: &SinkHost,
    ) -> Result<Self, ConnectorError> {
        let shared = host.shared_by_writers::<Mutex<SharedEndpoint>>();
        let mut endpoint = lock(&shared);
        if endpoint.sink.is_none() {
            endpoint.urls = SharedUrls::new(&options);
        }
        if endpoint.sink.is_none() || endpoint.is_stale {
            let mut sink = HttpSink::connect(options)?;
            if let Some(previous) = &endpoint.sink {
                sink.history = previous.history.clone();
            }
            endpoint.sink = Some(Arc::new(sink));
            endpoint.is_stale = false;
        }

        drop(endpoint);
        Ok(Self {
            endpoint: shared,
            notices: Vec::new(),
        })
    }

    /// Connects, using TLS if the URL requires it, and disconnects. No request is sent, because
    /// none is free of side effects on every service.
    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        let url = resolve_url(&options.requests.url)?;
        let access = options.access();
        access.connect(&url).await?;
        access
            .authenticator(&url, &mut SensitiveHeaders::default())
            .verify()
            .await
    }

    fn terms(options: &Self::Config) -> SinkCapabilities {
        let unit = match options.requests.mode {
            HttpMode::Single => RequestUnit::Message,
            HttpMode::Ndjson | HttpMode::JsonArray => RequestUnit::Batch,
        };
        let mut capabilities = SinkCapabilities::new().with_requests(unit);
        capabilities.always_orders_by_key = !replaces_documents(options);

        // A service that takes deletes keeps a copy, and must also lose a row that leaves a filter.
        if options.on_delete.is_some() {
            capabilities.replacing_rows()
        } else if SharedUrls::new(options).is_some() {
            capabilities.appending().overwriting_rows()
        } else {
            capabilities.appending()
        }
    }

    fn is_ordered_by_key(options: &Self::Config, message: &Message) -> bool {
        !may_share_document(options, message)
    }

    fn partial(options: &Self::Config) -> bool {
        options.requests.items.is_some()
    }
}
