//! Exports traces and metrics to an OpenTelemetry collector, using OTLP over HTTP with Protobuf.

mod exporter;
mod metrics;
mod settings;
mod spans;
mod wire;

use std::time::Duration;

use hermod_engine::{EngineMetrics, TaskGroup};
use tokio_util::sync::CancellationToken;

use crate::{config::NodeConfig, error::CommandError};
use exporter::OtlpExporter;
use settings::TelemetrySettings;
use wire::{AnyValue, InstrumentationScope, KeyValue, OtlpResource, value};

/// Default interval between metric exports.
const METRICS_INTERVAL: Duration = Duration::from_secs(15);

/// Starts exporting, if a collector is configured.
pub fn start(
    config: &NodeConfig,
    metrics: &EngineMetrics,
    tasks: &TaskGroup,
) -> Result<(), CommandError> {
    let settings = TelemetrySettings {
        config: &config.otlp,
        environment: &|name| std::env::var(name).ok(),
    };
    let exporter = |signal: &str| -> Result<Option<OtlpExporter>, CommandError> {
        let Some(signal_settings) = settings.signal(signal)? else {
            return Ok(None);
        };
        let attributes = settings.resource(config.node_name());
        let attributes = attributes
            .iter()
            .map(|(key, text)| attribute(key, text))
            .collect();
        let exporter = OtlpExporter::new(signal_settings, OtlpResource { attributes })?;
        tracing::info!(endpoint = %exporter.display_url(), "exporting {signal}");
        Ok(Some(exporter))
    };
    let (traces, metrics_exporter) = (exporter("traces")?, exporter("metrics")?);
    let stop = tasks.cancelled();
    if let Some(exporter) = traces
        && let Some(receiver) = metrics
            .spans()
            .collect(settings.trace_share(), spans::QUEUE_CAPACITY)
    {
        tasks.spawn("traces", spans::export(exporter, receiver, stop.clone()));
    }
    if let Some(exporter) = metrics_exporter {
        let interval = settings
            .duration("OTEL_METRIC_EXPORT_INTERVAL")
            .unwrap_or(METRICS_INTERVAL);
        let registry = metrics.registry().clone();
        tasks.spawn(
            "metrics export",
            metrics::export(exporter, registry, interval, stop.clone()),
        );
    }
    Ok(())
}

fn attribute(key: &str, text: &str) -> KeyValue {
    KeyValue {
        key: key.to_owned(),
        value: Some(AnyValue {
            value: Some(value::AnyValueKind::String(text.to_owned())),
        }),
    }
}

fn scope() -> InstrumentationScope {
    InstrumentationScope {
        name: "hermod".to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
    }
}

/// Sleeps, and returns `false` if `stop` was cancelled.
async fn sleep_unless_stopped(duration: Duration, stop: &CancellationToken) -> bool {
    stop.run_until_cancelled(tokio::time::sleep(duration))
        .await
        .is_some()
}
