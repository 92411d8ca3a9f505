//! Lists a lookup source among the sinks of a released plan, which has no other place for it.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    ConfigProblems, ConnectorError, ConnectorSpec, DeliveryGuarantee, ErrorKind, Lookup,
    LookupQuery, Sink, SinkContext, SinkFactory, SourceFactory, Text,
};

use crate::plan::{DeliveryPlan, LookupFactory, LookupSource, SinkPlan};

/// The sink type that marks a lookup source.
pub(super) const LOOKUP_SOURCE_KIND: &str = "asked source";

impl SinkPlan {
    /// Creates the plan entry for a source that `lookup` steps refer to. It is listed after the
    /// sinks, and no messages are written to it or read from it.
    pub fn for_lookup(
        id: impl Into<Text>,
        kind: &'static str,
        source: Arc<dyn SourceFactory>,
    ) -> Self {
        Self::from(LookupSource {
            id: id.into(),
            kind,
            factory: Arc::new(source),
        })
    }
}

impl From<LookupSource> for SinkPlan {
    fn from(source: LookupSource) -> Self {
        Self {
            id: source.id.clone(),
            kind: LOOKUP_SOURCE_KIND,
            factory: Arc::new(LookupSourceAdapter(source)),
            delivery: DeliveryPlan::default(),
        }
    }
}

impl From<SinkPlan> for LookupSource {
    fn from(sink: SinkPlan) -> Self {
        Self {
            id: sink.id,
            kind: sink.factory.spec().kind,
            factory: Arc::new(sink.factory),
        }
    }
}

#[async_trait]
impl LookupFactory for Arc<dyn SinkFactory> {
    fn create(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        self.lookup(query)
    }

    async fn test_connection(&self) -> Result<(), ConnectorError> {
        self.probe().await
    }
}

/// A sink that can be queried, but not written to.
struct LookupSourceAdapter(LookupSource);

/// The future returned by the sink factory methods.
type LookupAdapterFuture<'a, T> =
    std::pin::Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

impl SinkFactory for LookupSourceAdapter {
    fn spec(&self) -> ConnectorSpec {
        ConnectorSpec {
            kind: self.0.kind,
            title: self.0.kind,
            summary: "Queried by lookup steps.",
            stability: hermod_sdk::ConnectorStability::Stable,
            locality: hermod_sdk::ConnectorLocality::Any,
            confirms: hermod_sdk::SinkDurability::Accepted,
            repeats: DeliveryGuarantee::AtLeastOnce,
            rereadable: false,
            partial: false,
        }
    }

    fn repeats(&self) -> DeliveryGuarantee {
        DeliveryGuarantee::AtLeastOnce
    }

    fn open(&self, _: SinkContext) -> LookupAdapterFuture<'_, Box<dyn Sink>> {
        Box::pin(async {
            let message = "a lookup source cannot be written to";
            Err(ConnectorError::new(ErrorKind::Internal, message))
        })
    }

    fn probe(&self) -> LookupAdapterFuture<'_, ()> {
        self.0.factory.test_connection()
    }

    fn lookup(&self, query: &LookupQuery) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        self.0.factory.create(query)
    }
}
