//! Scriptable in-memory sources and sinks, and builders for workflow plans that use them.

mod operator;
mod sink;
mod source;

use std::{path::Path, sync::Arc};

use hermod_engine::{
    AcknowledgmentLevel, BatchPlan, BufferPlan, DeliveryPlan, EdgeDocument, Engine, EngineOptions,
    GraphDocument, OnOutage, OnSlowSink, RetryPlan, SinkPlan, SourcePlan, StepDocument,
    WorkflowPlan,
};
use hermod_sdk::{
    ConnectorError, Message, PushProtocol, PushRejection, PushRequest, PushSource, SourceOpener,
    Text,
};
use hermod_testkit::wait_for_async;
use hermod_wal::{Log, LogOptions};
use serde_json::{Value, json};

pub(crate) use operator::operator_plan;
pub(crate) use sink::{MemorySink, WriteAction};
pub(crate) use source::{IndexPosition, MemorySource};

pub(crate) type OpenFuture<'a, T> =
    std::pin::Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// Shorthand for [`wait_for_async`] with a condition that does not await.
pub(crate) async fn wait_until(description: &str, mut condition: impl FnMut() -> bool) {
    wait_for_async(description, async move || condition()).await;
}

struct StubPushSource;

impl PushSource for StubPushSource {
    fn path(&self) -> &'static str {
        "push"
    }
    fn body_bytes_max(&self) -> usize {
        1 << 20
    }
    fn accept(
        &self,
        _: &PushRequest<'_>,
        body: bytes::Bytes,
    ) -> Result<Vec<Message>, PushRejection> {
        Ok(vec![Message::new("", body)])
    }
}

/// A source that the test pushes to through [`hermod_engine::Ingress`].
pub(crate) fn push_source() -> SourcePlan {
    let open = Arc::new(|| -> Result<Arc<dyn PushSource>, ConnectorError> {
        Ok(Arc::new(StubPushSource))
    });
    SourcePlan {
        id: "in".into(),
        node: "source".into(),
        kind: "push",
        opener: SourceOpener::Push {
            protocol: PushProtocol::Webhook,
            open,
            warning: None,
        },
        rereadable: false,
    }
}

pub(crate) fn pull_source(source: &MemorySource) -> SourcePlan {
    SourcePlan {
        id: "in".into(),
        node: "source".into(),
        kind: "memory",
        opener: SourceOpener::Pull(Arc::new(source.clone())),
        rereadable: true,
    }
}

pub(crate) fn sink_plan(id: &str, sink: &MemorySink) -> SinkPlan {
    SinkPlan {
        id: id.into(),
        kind: "memory",
        factory: Arc::new(sink.clone()),
        delivery: DeliveryPlan {
            batch: BatchPlan {
                messages: 100,
                bytes: 1 << 20,
                wait_ms: 0,
            },
            retry: RetryPlan {
                max_retries: 2,
                interval_ms: 1,
                interval_ms_max: 5,
            },
            on_outage: OnOutage::Wait,
            on_slow_sink: OnSlowSink::Lag,
            ordered: true,
        },
    }
}

pub(crate) fn node(
    id: &str,
    kind: &str,
    reference: &str,
    config: impl Into<Value>,
) -> StepDocument {
    let node = json!({"id": id, "type": kind, "ref_id": reference, "config": config.into()});
    serde_json::from_value(node).expect("the step is valid")
}

pub(crate) fn edge(from: &str, to: &str, label: &str) -> EdgeDocument {
    let id = format!("{from}-{to}-{label}");
    let mut edge = json!({"id": id, "source_id": from, "target_id": to});
    if !label.is_empty() {
        edge["config"] = json!({"label": label});
    }
    serde_json::from_value(edge).expect("the edge is valid")
}

/// Builds a graph that connects the source directly to every sink.
pub(crate) fn direct_graph(sinks: &[&str]) -> GraphDocument {
    let mut nodes = vec![node("source", "source", "in", json!({}))];
    let mut edges = Vec::new();
    for sink in sinks {
        nodes.push(node(&format!("to-{sink}"), "sink", sink, json!({})));
        edges.push(edge("source", &format!("to-{sink}"), ""));
    }
    GraphDocument { nodes, edges }
}

pub(crate) fn plan(id: &str, source: SourcePlan, sinks: Vec<SinkPlan>) -> WorkflowPlan {
    let names: Vec<&str> = sinks.iter().map(|sink| &*sink.id).collect();
    let graph = direct_graph(&names);
    WorkflowPlan {
        id: Text::from(id),
        name: Text::from(id),
        active: true,
        acknowledge: AcknowledgmentLevel::Delivered,
        buffer: BufferPlan::FILE,
        source,
        sinks,
        graph,
    }
}

pub(crate) const RING: BufferPlan = BufferPlan::Ring {
    messages: 1024,
    bytes: 64 << 20,
};

pub(crate) fn open_log(dir: &Path) -> Log {
    let mut options = LogOptions::new(dir);
    options.segment_bytes = 1 << 20;
    Log::open(options).expect("log opens")
}

pub(crate) fn engine(log: Option<&Log>) -> Engine {
    Engine::new(EngineOptions {
        log: log.cloned(),
        ..EngineOptions::default()
    })
}

pub(crate) fn numbered_messages(count: usize) -> Vec<Message> {
    (0..count)
        .map(|n| Message::new(n.to_string(), format!("{{\"n\":{n}}}")))
        .collect()
}
