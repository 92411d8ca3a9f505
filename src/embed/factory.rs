//! Factories for the instances and closures that an embedding application provides. Connector
//! factories are in the SDK.

use std::{
    future::Future,
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
};

use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, DeliveryGuarantee,
    ErrorKind, Position, PositionError, Sink, SinkContext, SinkDurability, SinkFactory, Source,
    SourceContext, SourceFactory,
};

/// Connector type of sources and sinks that the application provides.
pub(super) const KIND: &str = hermod_engine::OBJECT_SINK_KIND;

/// The most conservative spec, used for instances that do not describe themselves.
const SPEC: ConnectorSpec = ConnectorSpec {
    kind: KIND,
    title: "Embedded",
    summary: "Provided by the application that embeds the engine.",
    stability: ConnectorStability::Stable,
    locality: ConnectorLocality::Any,
    confirms: SinkDurability::Accepted,
    repeats: DeliveryGuarantee::AtLeastOnce,
    rereadable: true,
    partial: true,
};

type OpenFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// A value that can be taken only once.
struct TakeOnce<T: ?Sized>(Mutex<Option<Box<T>>>);

impl<T: ?Sized> TakeOnce<T> {
    fn new(object: Box<T>) -> Self {
        Self(Mutex::new(Some(object)))
    }

    fn take(&self, role: &str) -> Result<Box<T>, ConnectorError> {
        let taken = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        taken.ok_or_else(|| {
            let message = format!("the {role} was provided as an instance and cannot be reopened");
            ConnectorError::new(ErrorKind::Internal, message)
        })
    }
}

struct SourceInstanceFactory(TakeOnce<dyn Source>);

pub(super) fn source_instance(source: Box<dyn Source>) -> Arc<dyn SourceFactory> {
    // A boxed source is `Send`; the mutex makes it `Sync`.
    Arc::new(SourceInstanceFactory(TakeOnce::new(source)))
}

impl SourceFactory for SourceInstanceFactory {
    fn open(&self, _: Option<Position>, _: SourceContext) -> OpenFuture<'_, Box<dyn Source>> {
        let taken = self.0.take("source");
        Box::pin(async move { taken })
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Positions are opaque here, so none is assumed to cover another and nothing is skipped.
    fn covers(&self, _: &Position, _: &Position) -> Result<bool, PositionError> {
        Ok(false)
    }
}

struct SourceFnFactory<O>(O);

pub(super) fn source_function<S, F, O>(open: O) -> Arc<dyn SourceFactory>
where
    S: Source + 'static,
    F: Future<Output = Result<S, ConnectorError>> + Send + 'static,
    O: Fn(Option<Position>, SourceContext) -> F + Send + Sync + 'static,
{
    Arc::new(SourceFnFactory(
        move |position, cx| -> OpenFuture<'static, Box<dyn Source>> {
            let opening = open(position, cx);
            Box::pin(async move {
                let source: Box<dyn Source> = Box::new(opening.await?);
                Ok(source)
            })
        },
    ))
}

impl<O> SourceFactory for SourceFnFactory<O>
where
    O: Fn(Option<Position>, SourceContext) -> OpenFuture<'static, Box<dyn Source>> + Send + Sync,
{
    fn open(
        &self,
        position: Option<Position>,
        cx: SourceContext,
    ) -> OpenFuture<'_, Box<dyn Source>> {
        (self.0)(position, cx)
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Positions are opaque here, so none is assumed to cover another and nothing is skipped.
    fn covers(&self, _: &Position, _: &Position) -> Result<bool, PositionError> {
        Ok(false)
    }
}

struct SinkInstanceFactory(TakeOnce<dyn Sink>);

pub(super) fn sink_instance(sink: Box<dyn Sink>) -> Arc<dyn SinkFactory> {
    Arc::new(SinkInstanceFactory(TakeOnce::new(sink)))
}

impl SinkFactory for SinkInstanceFactory {
    fn spec(&self) -> ConnectorSpec {
        SPEC
    }

    fn repeats(&self) -> DeliveryGuarantee {
        SPEC.repeats
    }

    fn open(&self, _: SinkContext) -> OpenFuture<'_, Box<dyn Sink>> {
        let taken = self.0.take("sink");
        Box::pin(async move { taken })
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }
}
