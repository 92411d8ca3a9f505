//! Exports the metrics served at `/metrics` to a collector.

use std::time::{Duration, SystemTime};

use prometheus::{
    Registry,
    proto::{Metric, MetricFamily, MetricType},
};
use tokio_util::sync::CancellationToken;

use super::{
    OtlpExporter, attribute, scope, sleep_unless_stopped,
    spans::nanoseconds,
    wire::{
        self, CUMULATIVE, ExportMetricsServiceRequest, HistogramDataPoint, KeyValue,
        NumberDataPoint, OtlpGauge, OtlpHistogram, OtlpSum, ResourceMetrics, ScopeMetrics,
        data::OtlpMetricData,
    },
};

pub(super) async fn export(
    mut exporter: OtlpExporter,
    registry: Registry,
    interval: Duration,
    stop: CancellationToken,
) {
    let start_ns = nanoseconds(SystemTime::now());
    let mut is_running = true;
    while is_running {
        // Export one last time at shutdown.
        is_running = sleep_unless_stopped(interval, &stop).await;
        let period = CollectionPeriod {
            start_ns,
            end_ns: nanoseconds(SystemTime::now()),
        };
        let families = registry.gather();
        let scope_metrics = vec![ScopeMetrics {
            scope: Some(scope()),
            metrics: families
                .iter()
                .filter_map(|family| encode_family(family, period))
                .collect(),
        }];
        let metrics = ExportMetricsServiceRequest {
            resource_metrics: vec![ResourceMetrics {
                resource: Some(exporter.resource.clone()),
                scope_metrics,
            }],
        };
        exporter.send(&metrics, &stop).await;
    }
}

/// The period that cumulative metrics cover, in nanoseconds since the Unix epoch.
#[derive(Clone, Copy)]
struct CollectionPeriod {
    start_ns: u64,
    end_ns: u64,
}

fn encode_family(family: &MetricFamily, period: CollectionPeriod) -> Option<wire::OtlpMetric> {
    let metrics = family.get_metric().iter();
    let points = |value: fn(&Metric) -> f64| {
        let points = metrics.clone().map(|metric| NumberDataPoint {
            start_time_unix_nano: period.start_ns,
            time_unix_nano: period.end_ns,
            as_double: value(metric),
            attributes: labels(metric),
        });
        points.collect()
    };
    let data = match family.get_field_type() {
        MetricType::COUNTER => OtlpMetricData::Sum(OtlpSum {
            data_points: points(|metric| metric.get_counter().get_value()),
            aggregation_temporality: CUMULATIVE,
            is_monotonic: true,
        }),
        MetricType::GAUGE => OtlpMetricData::Gauge(OtlpGauge {
            data_points: points(|metric| metric.get_gauge().get_value()),
        }),
        MetricType::HISTOGRAM => OtlpMetricData::Histogram(OtlpHistogram {
            data_points: metrics.map(|metric| histogram(metric, period)).collect(),
            aggregation_temporality: CUMULATIVE,
        }),
        // Hermod has no metrics of these types.
        MetricType::SUMMARY | MetricType::UNTYPED => return None,
    };
    Some(wire::OtlpMetric {
        name: family.name().to_owned(),
        description: family.help().to_owned(),
        data: Some(data),
    })
}

fn labels(metric: &Metric) -> Vec<KeyValue> {
    let labels = metric.get_label().iter();
    labels
        .map(|label| attribute(label.name(), label.value()))
        .collect()
}

/// Converts a histogram. Prometheus buckets are cumulative, whereas OpenTelemetry counts each
/// bucket separately.
fn histogram(metric: &Metric, period: CollectionPeriod) -> HistogramDataPoint {
    let histogram = metric.get_histogram();
    let count = histogram.get_sample_count();
    let buckets = histogram.get_bucket().iter();
    let buckets = buckets.filter(|bucket| bucket.upper_bound().is_finite());
    let mut previous = 0;
    let mut bucket_counts = Vec::new();
    let mut explicit_bounds = Vec::new();
    for bucket in buckets {
        let cumulative = bucket.cumulative_count();
        bucket_counts.push(cumulative - previous);
        explicit_bounds.push(bucket.upper_bound());
        previous = cumulative;
    }
    bucket_counts.push(count.saturating_sub(previous));
    HistogramDataPoint {
        start_time_unix_nano: period.start_ns,
        time_unix_nano: period.end_ns,
        count,
        sum: Some(histogram.get_sample_sum()),
        bucket_counts,
        explicit_bounds,
        attributes: labels(metric),
    }
}

#[cfg(test)]
mod tests {
    use prometheus::{HistogramOpts, HistogramVec};

    use super::*;

    #[test]
    fn converts_cumulative_buckets_to_per_bucket_counts() {
        let registry = Registry::new();
        let options = HistogramOpts::new("h", "x").buckets(vec![1.0, 2.0]);
        let histogram_vec = HistogramVec::new(options, &["w"]).unwrap();
        registry.register(Box::new(histogram_vec.clone())).unwrap();
        for value in [0.5, 1.5, 1.6, 9.0] {
            histogram_vec.with_label_values(&["a"]).observe(value);
        }
        let period = CollectionPeriod {
            start_ns: 1,
            end_ns: 2,
        };
        let metric = encode_family(&registry.gather()[0], period).unwrap();
        let Some(OtlpMetricData::Histogram(histogram)) = metric.data else {
            panic!("{metric:?}")
        };
        let point = &histogram.data_points[0];
        assert_eq!((point.count, &point.bucket_counts[..]), (4, &[1, 2, 1][..]));
        assert_eq!(point.explicit_bounds, [1.0, 2.0]);
        assert_eq!(point.attributes, [attribute("w", "a")]);
    }
}
