//! Sink groups: sinks that delegate to other sinks.

use std::sync::Arc;

use crate::{
    ConnectorConfig, ConnectorError, ConnectorSpec, DeliveryGuarantee, ErrorKind, Sink,
    SinkContext, SinkFactory, Text, entry::ConnectorFuture,
};

/// A member of a sink group.
#[derive(Clone)]
#[non_exhaustive]
pub struct SinkGroupMember {
    /// The sink's ID.
    pub id: Text,
    /// The sink's factory.
    pub factory: Arc<dyn SinkFactory>,
}

impl SinkGroupMember {
    /// Creates a member.
    pub fn new(id: impl Into<Text>, factory: Arc<dyn SinkFactory>) -> Self {
        Self {
            id: id.into(),
            factory,
        }
    }
}

/// A reference to another sink in a group's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SinkMemberRef {
    /// JSON pointer within the configuration.
    pub pointer: String,
    /// The referenced sink's ID.
    pub id: Text,
}

impl SinkMemberRef {
    /// Creates a reference.
    pub fn new(pointer: impl Into<String>, id: impl Into<Text>) -> Self {
        Self {
            pointer: pointer.into(),
            id: id.into(),
        }
    }
}

/// The configuration of a sink that delegates to other sinks, which it references by ID.
pub trait SinkGroup: ConnectorConfig {
    /// The connector's description.
    const SPEC: ConnectorSpec;

    /// Returns the referenced sinks.
    fn members(&self) -> Vec<SinkMemberRef>;

    /// Binds the group to its members, given in the order of [`members`](Self::members).
    fn over(&self, members: Vec<SinkGroupMember>) -> Arc<dyn SinkFactory>;
}

/// A group whose members have not been resolved yet.
pub(crate) struct UnboundSinkGroup<T>(pub(crate) T);

impl<T: SinkGroup> UnboundSinkGroup<T> {
    fn unbound_error() -> ConnectorError {
        let message = format!(
            "the member sinks of `{}` are not available in this context",
            T::SPEC.kind
        );
        ConnectorError::new(ErrorKind::Invalid, message)
    }
}

impl<T: SinkGroup> SinkFactory for UnboundSinkGroup<T> {
    fn spec(&self) -> ConnectorSpec {
        T::SPEC
    }

    fn repeats(&self) -> DeliveryGuarantee {
        T::SPEC.repeats
    }

    fn open(&self, _: SinkContext) -> ConnectorFuture<'_, Box<dyn Sink>> {
        Box::pin(async { Err(Self::unbound_error()) })
    }

    fn probe(&self) -> ConnectorFuture<'_, ()> {
        Box::pin(async { Err(Self::unbound_error()) })
    }

    fn members(&self) -> Vec<SinkMemberRef> {
        self.0.members()
    }

    fn over(&self, members: Vec<SinkGroupMember>) -> Option<Arc<dyn SinkFactory>> {
        Some(self.0.over(members))
    }
}
