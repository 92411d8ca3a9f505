//! Everything that exists only for programs written against released versions: opening an
//! [`HttpSink`] directly, without authentication, TLS or proxy settings.

use async_trait::async_trait;
use hermod_sdk::{ConnectorError, ConnectorSpec, SinkConnector, SinkContext};

use crate::http::{HttpSink, HttpSinkConfig, HttpSinkConnector};

#[async_trait]
impl SinkConnector for HttpSink {
    const SPEC: ConnectorSpec = HttpSinkConnector::SPEC;
    type Config = HttpSinkConfig;

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        let connector = HttpSinkConnector::open(config.into(), cx).await?;
        Ok(connector.0)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        HttpSinkConnector::probe(&config.clone().into()).await
    }

    fn partial(config: &Self::Config) -> bool {
        config.items.is_some()
    }
}
