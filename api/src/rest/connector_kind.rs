//! Maps a source or sink to its object kind, its list in a bundle and its schema.

use hermod_model::document::ConnectorRef;
use hermod_storage::ObjectKind;
use serde_json::{Map, Value};

use super::{context::ApiContext, secret};
use crate::platform::ConnectorDirection;

/// The source and sink lists of a bundle.
pub(crate) const CONNECTION_LISTS: [(&str, ConnectorDirection); 2] = [
    ("sources", ConnectorDirection::Source),
    ("sinks", ConnectorDirection::Sink),
];

/// Returns the object kind for sources or sinks.
pub(crate) fn object_kind(direction: ConnectorDirection) -> ObjectKind {
    match direction {
        ConnectorDirection::Source => ObjectKind::Source,
        ConnectorDirection::Sink => ObjectKind::Sink,
    }
}

/// Returns the configuration schema of a source or sink, if its connector type exists.
pub(crate) fn config_schema<'a>(
    context: &'a ApiContext,
    direction: ConnectorDirection,
    document: &Map<String, Value>,
) -> Option<&'a Value> {
    let kind = ConnectorRef::from(document).kind();
    secret::schema(context.platform.connectors.connectors(), direction, kind)
}

/// The lists of a bundle that can hold secrets. A named connection has the schema of a sink.
pub(crate) const LISTS_WITH_SECRETS: [(&str, ConnectorDirection); 3] = [
    ("connections", ConnectorDirection::Sink),
    ("sources", ConnectorDirection::Source),
    ("sinks", ConnectorDirection::Sink),
];
