//! Exports message spans to a collector.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hermod_engine::{MessageSpan, SpanKind};
use tokio::sync::mpsc::Receiver;
use tokio_util::sync::CancellationToken;

use super::{
    OtlpExporter, attribute, scope, sleep_unless_stopped,
    wire::{
        self, CONSUMER, ERROR, ExportTraceServiceRequest, OtlpSpanStatus, PRODUCER, ResourceSpans,
        ScopeSpans,
    },
};

/// Maximum number of spans queued for export (I9).
pub(super) const QUEUE_CAPACITY: usize = 8_192;

/// Maximum number of spans per export.
const BATCH_LEN: usize = 1_024;

/// Time spent collecting spans before each export.
const BATCH_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn export(
    mut exporter: OtlpExporter,
    mut receiver: Receiver<MessageSpan>,
    stop: CancellationToken,
) {
    let mut spans = Vec::new();
    loop {
        let is_stopping = !sleep_unless_stopped(BATCH_INTERVAL, &stop).await;
        while let Ok(span) = receiver.try_recv() {
            spans.push(encode_span(span));
            if spans.len() == BATCH_LEN {
                send(&mut exporter, std::mem::take(&mut spans), &stop).await;
            }
        }
        if !spans.is_empty() {
            send(&mut exporter, std::mem::take(&mut spans), &stop).await;
        }
        if is_stopping {
            return;
        }
    }
}

async fn send(exporter: &mut OtlpExporter, spans: Vec<wire::OtlpSpan>, stop: &CancellationToken) {
    let scope_spans = vec![ScopeSpans {
        scope: Some(scope()),
        spans,
    }];
    let resource = Some(exporter.resource.clone());
    let traces = ExportTraceServiceRequest {
        resource_spans: vec![ResourceSpans {
            resource,
            scope_spans,
        }],
    };
    exporter.send(&traces, stop).await;
}

/// Converts a span, following the OpenTelemetry messaging conventions where they apply.
fn encode_span(span: MessageSpan) -> wire::OtlpSpan {
    let (name, kind, operation) = if span.kind == SpanKind::Receive {
        (format!("receive {}", span.workflow), CONSUMER, "receive")
    } else {
        let sink = span.sink.as_deref().unwrap_or_default();
        (format!("send {sink}"), PRODUCER, "send")
    };
    let mut attributes = vec![
        attribute("messaging.system", "hermod"),
        attribute("messaging.operation.type", operation),
        attribute("messaging.message.id", &span.message),
        attribute("hermod.workflow.id", &span.workflow),
    ];
    attributes.extend(span.sink.map(|sink| attribute("hermod.sink.id", &sink)));
    wire::OtlpSpan {
        trace: span.context.trace.to_vec(),
        id: span.context.span.to_vec(),
        parent: span.parent.map_or_default(|parent| parent.to_vec()),
        name,
        kind,
        start_time_unix_nano: nanoseconds(span.began),
        end_time_unix_nano: nanoseconds(span.ended),
        attributes,
        status: span.error.map(|message| OtlpSpanStatus {
            message,
            code: ERROR,
        }),
        flags: u32::from(span.context.flags),
    }
}

pub(super) fn nanoseconds(time: SystemTime) -> u64 {
    let since_epoch = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    since_epoch.as_nanos() as u64
}
