//! The connector types available to a document.

use hermod_engine::ConnectorCatalog;
use hermod_sdk::{PushConnector, SinkConnector, SinkEntry, SourceConnector, SourceEntry};

/// The source and sink types available to a document: the built-in ones, and any that the
/// application adds.
///
/// ```
/// use hermod::{Connectors, connectors::{GeneratorSource, StdoutSink}};
///
/// let connectors = Connectors::none()
///     .source::<GeneratorSource>()
///     .sink::<StdoutSink>();
/// # let _ = connectors;
/// ```
#[derive(Clone)]
#[must_use = "the list has no effect until it is used to load a document"]
pub struct Connectors {
    sources: Vec<SourceEntry>,
    sinks: Vec<SinkEntry>,
}

/// All built-in connectors.
impl Default for Connectors {
    fn default() -> Self {
        Self {
            sources: hermod_connectors::known_sources().to_vec(),
            sinks: hermod_connectors::known_sinks().to_vec(),
        }
    }
}

impl Connectors {
    /// Returns an empty list, for an application whose documents may use only its own connectors.
    pub fn none() -> Self {
        Self {
            sources: Vec::new(),
            sinks: Vec::new(),
        }
    }

    /// Adds a source type, replacing any with the same name.
    pub fn source<S: SourceConnector>(self) -> Self {
        self.with_source(SourceEntry::of::<S>())
    }

    /// Adds a push source type; see [`RunningEngine::push`](super::RunningEngine::push).
    pub fn push_source<S: PushConnector>(self) -> Self {
        self.with_source(SourceEntry::push::<S>())
    }

    /// Adds a sink type, replacing any with the same name.
    pub fn sink<S: SinkConnector>(mut self) -> Self {
        self.sinks.retain(|entry| entry.spec.kind != S::SPEC.kind);
        self.sinks.push(SinkEntry::of::<S>());
        self
    }

    fn with_source(mut self, added: SourceEntry) -> Self {
        self.sources
            .retain(|entry| entry.spec.kind != added.spec.kind);
        self.sources.push(added);
        self
    }

    /// Converts the list into the engine's catalog, leaking it because the engine needs a `'static`
    /// lifetime.
    pub(super) fn catalog(self) -> ConnectorCatalog {
        ConnectorCatalog {
            sources: self.sources.leak(),
            sinks: self.sinks.leak(),
        }
    }
}
