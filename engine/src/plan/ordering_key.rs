//! Says which of a sink's messages must stay in order, for delivery, parking and replay (I4).

use hermod_sdk::{Message, Operation, SinkFactory, SinkOrdering, fingerprint};

use super::{
    ExecutionPlan, GraphDocument, KeySettings, LaneKey, LaneRoute, SafetyChecks, SinkPlan,
};

/// The queue of the messages that have no key.
pub(crate) const KEYLESS: u64 = 0;

#[derive(Clone)]
pub(crate) struct OrderingKey {
    pub(crate) lanes: LaneKey,
    lanes_fingerprint: u64,
    /// What the target itself identifies a document by.
    target: SinkOrdering,
    /// Whether the target is a service, rather than a store.
    is_service: bool,
    /// Whether an event without a key is ordered against those of all keys.
    orders_keyless_events: bool,
}

impl ExecutionPlan {
    /// Returns a fingerprint of all that gives the messages of a version their keys, if a next owner may
    /// deliver the keys that a former one no longer has.
    pub(crate) fn handover_definition(
        &self,
        steps: &GraphDocument,
        settings: &KeySettings,
    ) -> Option<u64> {
        if self.sinks.iter().any(|sink| self.is_step(sink)) {
            return None;
        }

        let mut graph = serde_json::to_value(steps).ok()?;
        graph.sort_all_objects();
        let definitions = self.sinks.iter().map(|sink| {
            let definition = self.ordering_key(sink).definition(settings);
            fingerprint(format!("{}/{definition}", sink.id).as_bytes())
        });
        Some(definitions.fold(fingerprint(graph.to_string().as_bytes()), u64::wrapping_add))
    }

    /// Returns whether a sink stands for a stateful step.
    fn is_step(&self, sink: &SinkPlan) -> bool {
        let mut steps = self.graph.nodes.iter();
        !steps.any(|step| step.kind == "sink" && *step.ref_id == *sink.id)
    }

    pub(crate) fn ordering_key(&self, sink: &SinkPlan) -> OrderingKey {
        let terms = sink.factory.terms();
        let lanes = self
            .lanes_of(sink)
            .map_or(LaneKey::Total, |lanes| lanes.key);
        OrderingKey {
            lanes_fingerprint: fingerprint(lanes.to_string().as_bytes()),
            lanes,
            target: terms.order,
            is_service: terms.requests.is_some(),
            orders_keyless_events: self.options.checks == SafetyChecks::Strict
                && !self.options.isolates_keys,
        }
    }
}

impl OrderingKey {
    #[cfg(test)]
    pub(crate) fn of_store(target: SinkOrdering) -> Self {
        Self {
            lanes: LaneKey::Total,
            lanes_fingerprint: 0,
            target,
            is_service: false,
            orders_keyless_events: false,
        }
    }

    /// Identifies how keys are read from messages, given the sources' settings.
    pub(crate) fn definition(&self, settings: &KeySettings) -> u64 {
        match self.lanes {
            LaneKey::Key => self.lanes_fingerprint ^ settings.fingerprint,
            _ => self.lanes_fingerprint,
        }
    }

    pub(crate) fn orders_keyless_events(&self) -> bool {
        self.orders_keyless_events && self.lanes == LaneKey::Key
    }

    /// Returns whether an event lacks the message key by which others are ordered. The rows of a table
    /// without a key are different: they have nothing to do with those of other tables.
    pub(crate) fn is_missing(&self, message: &Message) -> bool {
        self.orders_keyless_events()
            && message.key.is_none()
            && message.operation == Operation::Event
    }

    /// Returns the messages that a message is delivered in order with.
    pub(crate) fn route(&self, message: &Message, sink: &dyn SinkFactory) -> LaneRoute {
        match self.lanes.route(message) {
            // A `shard_key` is the user's own answer to what must stay in order.
            LaneRoute::Key(_) if self.lanes == LaneKey::Key && !sink.is_ordered_by_key(message) => {
                LaneRoute::Keyless
            }
            route => route,
        }
    }

    /// Returns what a record of a queue must not share with another of its batch, if the sink can
    /// accept a later record without an earlier one. A store only cares about each document's order.
    pub(crate) fn conflict(&self, message: &Message, queue: u64) -> Option<u64> {
        match (self.target, &message.key) {
            (SinkOrdering::Nothing, _) => None,
            (SinkOrdering::Id, _) => Some(fingerprint(message.id.as_bytes())),
            (_, Some(key)) if !self.is_service => Some(fingerprint(key)),
            _ => Some(queue),
        }
    }

    /// Returns the hash by which later messages wait behind a dead letter, if they must.
    pub(crate) fn replay_queue(&self, message: &Message) -> Option<u64> {
        match self.target {
            SinkOrdering::Key => {}
            SinkOrdering::Id => return Some(fingerprint(message.id.as_bytes())),
            _ => return None,
        }

        let own_key = message.key.as_ref().map(|key| {
            let parts = [
                message.database.as_bytes(),
                message.schema.as_bytes(),
                message.table.as_bytes(),
                key,
            ];
            fingerprint(
                parts
                    .map(|part| fingerprint(part).to_le_bytes())
                    .as_flattened(),
            )
        });
        let shard_key = match self.lanes.route(message) {
            LaneRoute::Key(hash) if !matches!(self.lanes, LaneKey::Key | LaneKey::Id) => Some(hash),
            _ => None,
        };

        // A row or document keeps its own key when its shard key changes, or a delete lacks it.
        if self.is_service && message.operation == Operation::Event {
            shard_key.or(own_key)
        } else {
            own_key.or(shard_key)
        }
    }
}
