//! Views of stored documents: a bundle, its workflow, and its sources, sinks and connections.

use hermod_sdk::{internal::ViewList, view};
use serde_json::{Map, Value, json};

view! {
    /// A workflow together with everything that it uses.
    pub struct BundleRef<'a> {
        edition: Option<&'a Value>,
        workflow: WorkflowRef<'a>,
        sources: ViewList<'a, ConnectorRef<'a>>,
        sinks: ViewList<'a, ConnectorRef<'a>>,
        connections: ViewList<'a, ConnectorRef<'a>>,
        schemas: ViewList<'a, SchemaRef<'a>>,
        workflow_section: Option<&'a Value> = "workflow",
        sources_section: Option<&'a Value> = "sources",
        sinks_section: Option<&'a Value> = "sinks",
        connections_section: Option<&'a Value> = "connections",
        schemas_section: Option<&'a Value> = "schemas",
    }
}

view! {
    /// A workflow in the long form.
    pub struct WorkflowRef<'a> {
        id: Option<&'a str>,
        name: Option<&'a str>,
        version: Option<u64>,
        is_active: bool = "active",
        changed_by: Option<&'a str>,
        etag: Option<&'a str>,
        steps: ViewList<'a, StepRef<'a>> = "nodes",
        steps_section: Option<&'a Value> = "nodes",
        edges: ViewList<'a, EdgeRef<'a>>,
        buffer: BufferRef<'a>,
        buffer_section: &'a Value = "buffer",
        acknowledge: Option<&'a str>,
        lanes: &'a Value,
        shard_key: &'a Value,
        shard_key_meta: &'a Value,
    }
}

view! {
    /// The settings of a workflow's buffer.
    pub struct BufferRef<'a> {
        kind: Option<&'a str> = "type",
        bytes: Option<&'a Value>,
        failover: Option<&'a str>,
        sink_id: Option<&'a str>,
    }
}

impl BufferRef<'_> {
    /// Returns the type in the spelling that the documentation uses.
    pub fn normalized_kind(self) -> Option<String> {
        let kind = self.kind()?.trim().to_ascii_lowercase();
        // The Go version's names end in `_buffer`.
        Some(kind.trim_end_matches("_buffer").to_owned())
    }
}

view! {
    /// A step of a workflow, which may stand for a source or sink.
    pub struct StepRef<'a> {
        is_reference: bool,
        id: Option<&'a str>,
        name: Option<&'a str>,
        kind: &'a str = "type",
        ref_id: Option<&'a str>,
        config: &'a Value,
        id_value: &'a Value = "id",
        ref_id_value: &'a Value = "ref_id",
    }
}

view! {
    /// An edge between two steps.
    pub struct EdgeRef<'a> {
        id: &'a str,
        source_id: &'a str,
        target_id: &'a str,
        label: &'a str,
        source_handle: &'a str,
        config: EdgeRef<'a>,
        source_value: &'a Value = "source_id",
        target_value: &'a Value = "target_id",
    }
}

view! {
    /// A source, sink or named connection.
    pub struct ConnectorRef<'a> {
        id: Option<&'a str>,
        name: Option<&'a str>,
        kind: &'a str = "type",
        config: &'a Value,
        connection: Option<&'a str>,
        worker_id: Option<&'a str>,
        etag: Option<&'a str>,
        is_shared: bool = "shared_definition",
        allow_editors: &'a Value,
        encode: &'a Value,
        lanes: &'a Value,
        ordered: &'a Value,
        dead_letter_after: &'a Value,
        on_table_event: Option<&'a str>,
        on_target_loss: Option<&'a str>,
        id_value: Option<&'a Value> = "id",
        config_value: Option<&'a Value> = "config",
        connection_value: Option<&'a Value> = "connection",
    }
}

view! {
    /// A registered schema, or one of its versions.
    pub struct SchemaRef<'a> {
        name: &'a str,
        version: Option<u64>,
        kind: &'a str = "type",
        definition: &'a str = "schema",
        references: Option<&'a Value>,
        message: Option<&'a str>,
        compatibility: &'a str,
        owner: Option<&'a str>,
        description: Option<&'a str>,
        author: &'a str,
    }
}

impl<'a> BundleRef<'a> {
    /// Returns the sink with an ID.
    pub fn sink(self, id: &str) -> Option<ConnectorRef<'a>> {
        self.sinks().find(|sink| sink.id() == Some(id))
    }

    /// Returns the named connection with an ID.
    pub fn connection(self, id: &str) -> Option<&'a Value> {
        ConnectorRef::find(self.connections().values(), id)
    }

    /// Returns a bundle's workflow for changing it.
    pub fn workflow_mut(bundle: &mut Value) -> Option<&mut Map<String, Value>> {
        bundle.get_mut("workflow")?.as_object_mut()
    }

    /// Returns a bundle's named connections for changing them.
    pub fn connections_mut(bundle: &mut Value) -> Option<&mut Vec<Value>> {
        bundle.get_mut("connections")?.as_array_mut()
    }

    /// Returns a bundle's sources for changing them.
    pub fn sources_mut(bundle: &mut Value) -> Option<&mut Vec<Value>> {
        bundle.get_mut("sources")?.as_array_mut()
    }

    /// Returns a bundle's sinks for changing them.
    pub fn sinks_mut(bundle: &mut Value) -> Option<&mut Vec<Value>> {
        bundle.get_mut("sinks")?.as_array_mut()
    }

    /// Replaces a bundle's named connections.
    pub fn set_connections(bundle: &mut Value, connections: Vec<Value>) {
        bundle["connections"] = connections.into();
    }

    /// Puts a bundle's workflow on the cluster buffer, unless it names a buffer.
    pub fn default_to_cluster_buffer(bundle: &mut Value) {
        if let Some(workflow) = Self::workflow_mut(bundle)
            && WorkflowRef::from(&*workflow).buffer_section().is_null()
        {
            workflow.insert("buffer".to_owned(), json!({"type": "cluster"}));
        }
    }
}

impl<'a> WorkflowRef<'a> {
    /// Returns the steps of one type, such as `sink`.
    pub fn steps_of(self, kind: &str) -> impl Iterator<Item = StepRef<'a>> {
        self.steps().filter(move |step| step.kind() == kind)
    }

    /// Returns a workflow's steps for changing them.
    pub fn steps_mut(workflow: &mut Map<String, Value>) -> &mut [Value] {
        workflow
            .get_mut("nodes")
            .and_then(Value::as_array_mut)
            .map_or(&mut [], Vec::as_mut_slice)
    }
}

impl StepRef<'_> {
    /// Returns whether the step stands for a source or sink.
    pub fn is_connector(self) -> bool {
        matches!(self.kind(), "source" | "sink")
    }
}

impl<'a> EdgeRef<'a> {
    /// Returns whether the edge starts at a step.
    pub fn leaves(self, step: StepRef<'_>) -> bool {
        self.source_value() == step.id_value()
    }

    /// Returns whether the edge ends at a step.
    pub fn enters(self, step: StepRef<'_>) -> bool {
        self.target_value() == step.id_value()
    }

    /// Returns the branch that the edge carries, which is empty for a step with one output.
    pub fn branch(self) -> &'a str {
        [self.label(), self.config().label(), self.source_handle()]
            .into_iter()
            .find(|label| !label.is_empty())
            .unwrap_or_default()
    }
}

impl ConnectorRef<'_> {
    /// Returns the document with an ID.
    pub fn find<'a>(documents: &'a [Value], id: &str) -> Option<&'a Value> {
        documents
            .iter()
            .find(|document| ConnectorRef::from(*document).id() == Some(id))
    }

    /// Returns a connector's options for changing them.
    pub fn config_mut(connector: &mut Map<String, Value>) -> Option<&mut Value> {
        connector.get_mut("config")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn malformed_parts_read_as_empty_and_keep_their_positions() {
        let bundle = json!({
            "workflow": {"active": "yes", "nodes": [7, {"id": "out", "type": "sink", "ref_id": "db"}], "edges": {}},
            "sinks": [null, {"id": "db", "type": "postgres"}],
        });
        let bundle = BundleRef::from(&bundle);

        assert!(!bundle.workflow().is_active());
        assert_eq!(
            bundle.workflow().steps().position(StepRef::is_connector),
            Some(1)
        );
        assert_eq!(
            bundle.workflow().edges().count() + bundle.sources().count(),
            0
        );
        assert_eq!(bundle.sink("db").unwrap().kind(), "postgres");
    }
}
