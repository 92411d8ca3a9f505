//! Dataset discovery for sources and sinks, used by the API and by `hermod connectors discover`.

use std::{sync::Arc, time::Duration};

use hermod_api::platform::{DatasetSampleRequest, DiscoveryResponse};
use hermod_sdk::{
    ConnectorError, Dataset, OutputFormat, SinkFactory, SourceFactory, SourceOpener, parse_json,
};
use serde_json::Value;

/// Discovery timeout. A server with many tables can be slow to respond.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A configured source or sink.
pub enum DiscoveryTarget {
    Source(SourceOpener),
    Sink(Arc<dyn SinkFactory>),
}

/// Lists the available datasets, with a sample if one is requested.
///
/// # Errors
/// Returns a human-readable description of the failure.
pub async fn discover(
    connector: DiscoveryTarget,
    sample: Option<DatasetSampleRequest>,
) -> Result<DiscoveryResponse, String> {
    let discovery = async {
        match connector {
            DiscoveryTarget::Source(SourceOpener::Pull(source)) => {
                discover_source(&*source, sample).await
            }
            DiscoveryTarget::Source(SourceOpener::Push { .. }) => {
                Err("push sources have no datasets to discover".to_owned())
            }
            DiscoveryTarget::Sink(sink) => {
                let datasets = sink.discover().await.map_err(|error| error.report())?;
                Ok(to_discovery(datasets, Vec::new()))
            }
        }
    };
    let timed_out = |_| format!("timed out after {} s", TIMEOUT.as_secs());
    tokio::time::timeout(TIMEOUT, discovery)
        .await
        .map_err(timed_out)?
}

async fn discover_source(
    source: &dyn SourceFactory,
    sample: Option<DatasetSampleRequest>,
) -> Result<DiscoveryResponse, String> {
    let report = |error: ConnectorError| error.report();
    let datasets = source.discover().await.map_err(report)?;
    let Some(DatasetSampleRequest {
        dataset, messages, ..
    }) = sample
    else {
        return Ok(to_discovery(datasets, Vec::new()));
    };
    let is_requested = |candidate: &&Dataset| {
        *candidate.name == *dataset || format!("{}.{}", candidate.schema, candidate.name) == dataset
    };
    let Some(candidate) = datasets.iter().find(is_requested) else {
        return Err(format!(
            "`{dataset}` does not exist or is not visible to this account"
        ));
    };
    let messages = source.sample(candidate, messages).await.map_err(report)?;
    let documents = messages.iter().map(|message| {
        let text = OutputFormat::Json.body(message);
        parse_json(&text).unwrap_or(Value::Null)
    });
    let documents = documents.collect();
    Ok(to_discovery(datasets, documents))
}

fn to_discovery(datasets: Vec<Dataset>, sample: Vec<Value>) -> DiscoveryResponse {
    DiscoveryResponse::new(datasets.into_iter().map(Into::into).collect(), sample)
}
