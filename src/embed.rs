//! A builder for engines that are configured in code.

mod connectors;
mod factory;
mod running;

use std::{future::Future, path::PathBuf, sync::Arc, time::Duration};

use hermod_engine::{
    AcknowledgmentLevel, BatchPlan, BufferPlan, ConnectorCatalog, DeliveryPlan, EdgeDocument,
    EngineMetrics, EngineOptions, GraphDocument, OnOutage, OnSlowSink, RetryPlan, SinkPlan,
    SourcePlan, StartError, StepDocument, WorkflowPlan,
};
use hermod_sdk::{
    ConfigProblems, ConnectorError, Position, Sink, SinkConnector, SinkFactory, Source,
    SourceConnector, SourceContext, SourceFactory, SourceOpener, Text,
};
use hermod_wal::{Log, LogOpenError, LogOptions};
use serde_json::Value;

pub use connectors::Connectors;
pub use running::{PushError, RunningEngine};

/// ID of the source's step in the graph.
const SOURCE_NODE: &str = "source";

/// Where messages are buffered between the source and the sinks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Buffer {
    /// In memory, bounded by message count and size.
    Ring {
        /// Maximum number of messages.
        messages: usize,
        /// Maximum number of bytes.
        bytes: usize,
    },
    /// In a write-ahead log in this directory. Only one engine can use it at a time.
    File(PathBuf),
}

impl Buffer {
    /// Returns an in-memory buffer limited to this many messages and 64 MiB.
    pub fn ring(messages: usize) -> Self {
        Self::Ring {
            messages,
            bytes: 64 << 20,
        }
    }

    /// Returns an on-disk buffer. Messages that are buffered when the process crashes are delivered
    /// after the next start.
    pub fn file(directory: impl Into<PathBuf>) -> Self {
        Self::File(directory.into())
    }
}

/// Delivery settings for all sinks. The defaults match those of workflow documents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Number of retries for a rejected message before it is dead-lettered. Defaults to
    /// [`Config::UNSET_RETRIES`].
    pub max_retries: u32,
    /// Initial retry delay, which doubles after each attempt.
    pub retry_interval: Duration,
    /// Maximum retry delay.
    pub retry_interval_max: Duration,
    /// Maximum number of messages per batch.
    pub batch_messages: usize,
    /// Maximum number of bytes per batch. A single message may exceed it.
    pub batch_bytes: usize,
    /// Maximum time to wait for a batch to fill. With zero, available messages are sent
    /// immediately.
    pub batch_wait: Duration,
    /// What to do when a sink has an outage.
    pub on_outage: OnOutage,
    /// What to do when one sink is slower than the others. Defaults to `Lag` with a file buffer,
    /// and to `Block` with a ring buffer, which cannot be reread.
    pub on_slow_sink: Option<OnSlowSink>,
    /// Whether to warn about messages that have no idempotency key.
    pub idempotency_required: bool,
}

impl Config {
    /// The value of [`max_retries`](Self::max_retries) when it has not been set. A rejected message
    /// is then dead-lettered immediately, and [`OnOutage::DeadLetter`] gives up after 3 retries.
    pub const UNSET_RETRIES: u32 = RetryPlan::UNSET;
}

impl Default for Config {
    fn default() -> Self {
        let plan = DeliveryPlan::default();
        Self {
            max_retries: Self::UNSET_RETRIES,
            retry_interval: plan.retry.interval(),
            retry_interval_max: plan.retry.interval_max(),
            batch_messages: plan.batch.messages,
            batch_bytes: plan.batch.bytes,
            batch_wait: Duration::from_millis(plan.batch.wait_ms),
            on_outage: plan.on_outage,
            on_slow_sink: None,
            idempotency_required: false,
        }
    }
}

/// Error returned when an engine cannot be started.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// An ID is not valid as a stream name in the log.
    #[error("id `{id}` is not allowed. Use up to 100 letters, digits, `-`, `_`, `.`")]
    Id {
        /// The invalid ID.
        id: String,
    },
    /// Two sinks have the same ID.
    #[error("two sinks have the id `{id}`")]
    SameSink {
        /// The duplicate ID.
        id: String,
    },
    /// No source was given.
    #[error("an engine needs a source")]
    NoSource,
    /// No sink was given.
    #[error("an engine needs at least one sink")]
    NoSink,
    /// A ring buffer was combined with an acknowledgment level that requires a disk (I1).
    #[error("a ring buffer cannot acknowledge at level `durable`. Use a file buffer")]
    RingNotDurable,
    /// The document is not valid.
    #[error("the document is not valid:\n{0}")]
    Document(ConfigProblems),
    /// The write-ahead log cannot be opened.
    #[error("cannot open the write-ahead log: {0}")]
    Log(#[from] LogOpenError),
    /// The workflow cannot be started.
    #[error(transparent)]
    Start(#[from] StartError),
}

/// A builder for an embedded engine.
#[must_use = "an engine does nothing until it is started"]
pub struct Engine {
    id: Text,
    source: Option<Arc<dyn SourceFactory>>,
    sinks: Vec<(Text, Arc<dyn SinkFactory>)>,
    document: Option<Box<WorkflowPlan>>,
    buffer: Buffer,
    acknowledge: AcknowledgmentLevel,
    config: Config,
    metrics: EngineMetrics,
}

impl Engine {
    /// Creates an engine builder. The ID names its streams in the write-ahead log, so keep it
    /// stable across restarts.
    pub fn new(id: impl Into<Text>) -> Self {
        Self {
            id: id.into(),
            source: None,
            sinks: Vec::new(),
            document: None,
            buffer: Buffer::ring(1024),
            acknowledge: AcknowledgmentLevel::Delivered,
            config: Config::default(),
            metrics: EngineMetrics::new(),
        }
    }

    /// Creates an engine builder from a workflow document, `{workflow, sources, sinks}`, in the
    /// format the binary accepts. The document's settings override [`Engine::config`] and
    /// [`Engine::acknowledge`]. A ring buffer in the document remains one, and [`Buffer::file`]
    /// sets the location of the log.
    ///
    /// # Errors
    /// [`Error::Document`] with all validation errors.
    pub fn from_document(document: &Value) -> Result<Self, Error> {
        Self::from_catalog(
            document,
            &ConnectorCatalog {
                sources: hermod_connectors::known_sources(),
                sinks: hermod_connectors::known_sinks(),
            },
        )
    }

    /// Creates an engine builder from a workflow document that may use the application's own
    /// connectors. The connector list is leaked for the lifetime of the process.
    ///
    /// # Errors
    /// [`Error::Document`] with all validation errors.
    pub fn from_document_with(document: &Value, connectors: Connectors) -> Result<Self, Error> {
        Self::from_catalog(document, &connectors.catalog())
    }

    fn from_catalog(document: &Value, catalog: &ConnectorCatalog) -> Result<Self, Error> {
        let validated = hermod_engine::check(document, catalog).map_err(Error::Document)?;
        for warning in &validated.warnings {
            tracing::warn!(pointer = warning.pointer, "{}", warning.message);
        }
        let engine = Self::new(validated.plan.id.clone());
        Ok(Self {
            document: Some(Box::new(validated.plan)),
            ..engine
        })
    }

    /// Reads from a source instance. It can be opened only once, so the engine stops if a failure
    /// requires reopening it. Use [`Engine::source_with`] for a source that can be reopened at a
    /// position.
    pub fn source(self, source: impl Source + 'static) -> Self {
        self.source_from(factory::source_instance(Box::new(source)))
    }

    /// Reads from the source that `open` returns. It is called on start and after each failure,
    /// with the position after the last message the engine received.
    pub fn source_with<S, F, O>(self, open: O) -> Self
    where
        S: Source + 'static,
        F: Future<Output = Result<S, ConnectorError>> + Send + 'static,
        O: Fn(Option<Position>, SourceContext) -> F + Send + Sync + 'static,
    {
        self.source_from(factory::source_function(open))
    }

    /// Reads from a connector with the given configuration, such as one from [`crate::connectors`].
    pub fn source_of<S: SourceConnector>(self, config: S::Config) -> Self {
        self.source_from(hermod_sdk::source_factory::<S>(config))
    }

    /// Reads from a source opened by a custom factory.
    pub fn source_from(mut self, factory: Arc<dyn SourceFactory>) -> Self {
        self.source = Some(factory);
        self
    }

    /// Adds a sink instance. The ID names its cursor in the write-ahead log.
    pub fn sink(self, id: impl Into<Text>, sink: impl Sink + 'static) -> Self {
        self.sink_from(id, factory::sink_instance(Box::new(sink)))
    }

    /// Adds a sink connector with the given configuration, such as one from [`crate::connectors`].
    pub fn sink_of<S: SinkConnector>(self, id: impl Into<Text>, config: S::Config) -> Self {
        self.sink_from(id, hermod_sdk::sink_factory::<S>(config))
    }

    /// Adds a sink opened by a custom factory.
    pub fn sink_from(mut self, id: impl Into<Text>, factory: Arc<dyn SinkFactory>) -> Self {
        self.sinks.push((id.into(), factory));
        self
    }

    /// Sets the buffer. Defaults to a ring buffer of 1,024 messages.
    pub fn buffer(mut self, buffer: Buffer) -> Self {
        self.buffer = buffer;
        self
    }

    /// Sets the acknowledgment level. By default, a message is acknowledged once every sink has
    /// confirmed it.
    pub fn acknowledge(mut self, level: AcknowledgmentLevel) -> Self {
        self.acknowledge = level;
        self
    }

    /// Sets the delivery settings.
    pub fn config(mut self, config: Config) -> Self {
        self.config = config;
        self
    }

    /// Sets the metrics registry. By default, the engine creates its own.
    pub fn metrics(mut self, metrics: EngineMetrics) -> Self {
        self.metrics = metrics;
        self
    }

    /// Starts the engine on the current Tokio runtime.
    ///
    /// # Errors
    /// See [`Error`]. An unreachable source or sink is not an error: it is reported in the status
    /// and retried.
    pub async fn start(self) -> Result<RunningEngine, Error> {
        let (buffer, metrics) = (self.buffer.clone(), self.metrics.clone());
        let idempotency_required = self.config.idempotency_required;
        let plan = self.plan()?;
        let log = match buffer {
            Buffer::Ring { .. } => None,
            Buffer::File(directory) => Some(Log::open(LogOptions::new(directory))?),
        };
        let engine = hermod_engine::Engine::new(EngineOptions {
            log: log.clone(),
            metrics,
            idempotency_required,
            worker: "embedded".into(),
            drop_removed_sinks: Vec::new(),
        });
        let workflow = engine.start(plan).await?;
        Ok(RunningEngine::new(engine, workflow, log))
    }

    fn plan(self) -> Result<WorkflowPlan, Error> {
        if let Some(plan) = self.document {
            return Ok(*plan);
        }
        check_id(&self.id)?;
        let factory = self.source.clone().ok_or(Error::NoSource)?;
        if self.sinks.is_empty() {
            return Err(Error::NoSink);
        }
        for (index, (id, _)) in self.sinks.iter().enumerate() {
            check_id(id)?;
            if self.sinks.iter().take(index).any(|(other, _)| other == id) {
                return Err(Error::SameSink { id: id.to_string() });
            }
        }
        let buffer = match self.buffer {
            Buffer::Ring { .. } if self.acknowledge == AcknowledgmentLevel::Durable => {
                return Err(Error::RingNotDurable);
            }
            Buffer::Ring { messages, bytes } => BufferPlan::Ring { messages, bytes },
            Buffer::File(_) => BufferPlan::FILE,
        };
        let delivery = delivery_plan(&self.config, buffer);
        let graph = fan_out_graph(&self.sinks);
        let sinks = self.sinks.into_iter().map(|(id, factory)| SinkPlan {
            id,
            kind: factory.spec().kind,
            factory,
            delivery: delivery.clone(),
        });
        Ok(WorkflowPlan {
            name: self.id.clone(),
            id: self.id,
            active: true,
            acknowledge: self.acknowledge,
            buffer,
            source: SourcePlan {
                id: SOURCE_NODE.into(),
                node: SOURCE_NODE.into(),
                kind: factory::KIND,
                opener: SourceOpener::Pull(factory),
                rereadable: true,
            },
            sinks: sinks.collect(),
            graph,
        })
    }
}

/// Applies the same ID rule as workflow documents.
fn check_id(id: &Text) -> Result<(), Error> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if (1..=100).contains(&id.len()) && id.chars().all(allowed) {
        return Ok(());
    }
    Err(Error::Id { id: id.to_string() })
}

fn delivery_plan(config: &Config, buffer: BufferPlan) -> DeliveryPlan {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let default_policy = match buffer {
        BufferPlan::Ring { .. } => OnSlowSink::Block,
        BufferPlan::File { .. } => OnSlowSink::Lag,
    };
    DeliveryPlan {
        batch: BatchPlan {
            messages: config.batch_messages.max(1),
            bytes: config.batch_bytes.max(1),
            wait_ms: millis(config.batch_wait),
        },
        retry: RetryPlan {
            max_retries: config.max_retries,
            interval_ms: millis(config.retry_interval).max(1),
            interval_ms_max: millis(config.retry_interval_max.max(config.retry_interval)).max(1),
        },
        on_outage: config.on_outage,
        on_slow_sink: config.on_slow_sink.unwrap_or(default_policy),
        ordered: true,
    }
}

/// Builds a graph that connects the source directly to each sink.
fn fan_out_graph(sinks: &[(Text, Arc<dyn SinkFactory>)]) -> GraphDocument {
    let node = |id: String, kind: &str, ref_id: &str| StepDocument {
        id,
        kind: kind.to_owned(),
        ref_id: ref_id.to_owned(),
        config: serde_json::Map::new(),
    };
    let mut nodes = vec![node(SOURCE_NODE.to_owned(), "source", SOURCE_NODE)];
    let mut edges = Vec::new();
    for (id, _) in sinks {
        let target = format!("sink-{id}");
        nodes.push(node(target.clone(), "sink", id));
        edges.push(EdgeDocument {
            id: format!("to-{id}"),
            source_id: SOURCE_NODE.to_owned(),
            target_id: target,
            label: String::new(),
            source_handle: String::new(),
        });
    }
    GraphDocument { nodes, edges }
}

#[cfg(test)]
mod tests;
