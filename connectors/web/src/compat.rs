//! Everything that exists only for programs written against released versions: opening an
//! [`HttpSink`] directly, without authentication, TLS or proxy settings, and a [`WebhookSource`]
//! without a provider.

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{
    ConnectorError, ConnectorSpec, Message, PushConnector, PushProtocol, PushRejection, PushReply,
    PushRequest, PushSource, SinkConnector, SinkContext,
};

use crate::{
    http::{HttpSink, HttpSinkConfig, HttpSinkConnector},
    push::{WebhookConfig, WebhookEndpoint},
};

#[async_trait]
impl SinkConnector for HttpSink {
    const SPEC: ConnectorSpec = HttpSinkConnector::SPEC;
    type Config = HttpSinkConfig;

    async fn open(config: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        Self::connect(config.into())
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        HttpSinkConnector::probe(&config.clone().into()).await
    }

    fn partial(config: &Self::Config) -> bool {
        config.items.is_some()
    }
}

/// A [`WebhookEndpoint`] that is configured with a [`WebhookConfig`] alone.
pub struct WebhookSource(WebhookEndpoint);

impl PushSource for WebhookSource {
    fn path(&self) -> &str {
        self.0.path()
    }

    fn body_bytes_max(&self) -> usize {
        self.0.body_bytes_max()
    }

    fn accept(
        &self,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> Result<Vec<Message>, PushRejection> {
        self.0.accept(request, body)
    }

    fn handshake(
        &self,
        request: &PushRequest<'_>,
        body: &Bytes,
    ) -> Result<Option<PushReply>, PushRejection> {
        self.0.handshake(request, body)
    }
}

impl PushConnector for WebhookSource {
    const SPEC: ConnectorSpec = WebhookEndpoint::SPEC;
    const PROTOCOL: PushProtocol = WebhookEndpoint::PROTOCOL;

    type Config = WebhookConfig;

    fn open(config: Self::Config) -> Result<Self, ConnectorError> {
        WebhookEndpoint::open(config.into()).map(Self)
    }

    fn warning(config: &Self::Config) -> Option<String> {
        WebhookEndpoint::warning(&config.clone().into())
    }
}
