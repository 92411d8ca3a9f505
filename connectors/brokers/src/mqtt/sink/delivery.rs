//! Delivers one batch, with several messages in flight and each acknowledged by the broker.

use std::collections::{HashMap, HashSet, VecDeque};

use hermod_connectors_kit::outcome::{retry_outcome, write_result};
use hermod_sdk::{Batch, ConnectorError, RecordOutcome, SinkRecord, SinkWriteResult};

use super::{config::MqttSinkConfig, in_flight::Qos2Exchanges};
use crate::mqtt::{
    client::MqttConnection,
    error::{NOT_AUTHORIZED, describe_reason},
    headers,
    packet::{
        IncomingMqttPacket, MqttReason, MqttVersion, PublishAckKind, PublishPacket, encode_ack,
        properties::MqttProperties,
    },
    topic::MqttTopicTemplate,
};

/// A topic that the sink is not subscribed to. Unsubscribing from it forces a round trip.
const BARRIER_TOPIC: &str = "hermod";

/// Sink state that outlives individual connections.
pub(crate) struct MqttSinkState {
    pub(crate) config: MqttSinkConfig,
    pub(crate) topic_template: MqttTopicTemplate,
    /// Maximum number of messages in flight, unless the broker announces a lower limit.
    pub(crate) window: u16,
    pub(crate) qos2_exchanges: Qos2Exchanges,
    /// The most recently assigned packet identifier.
    pub(crate) last_packet_id: u16,
    /// Whether the lack of subscribers has already been logged.
    pub(crate) warned_no_subscribers: bool,
}

pub(crate) struct MqttBatchDelivery<'a> {
    state: &'a mut MqttSinkState,
    batch: &'a Batch,
    /// `None` while the outcome is unknown.
    outcomes: Vec<Option<RecordOutcome>>,
    /// Batch indices of the unacknowledged messages, by packet identifier.
    in_flight: HashMap<u16, usize>,
    /// The reason that no more messages of this batch are sent.
    blocked_reason: Option<String>,
    /// Identifiers whose PUBREL was resent after an earlier connection.
    resumed: HashSet<u16>,
    is_unauthorized: bool,
}

impl<'a> MqttBatchDelivery<'a> {
    pub(crate) fn new(state: &'a mut MqttSinkState, batch: &'a Batch) -> Self {
        Self {
            state,
            batch,
            outcomes: vec![None; batch.records.len()],
            in_flight: HashMap::new(),
            blocked_reason: None,
            resumed: HashSet::new(),
            is_unauthorized: false,
        }
    }

    /// Sends the batch and waits until every message is acknowledged or rejected.
    pub(crate) async fn send(
        &mut self,
        connection: &mut MqttConnection,
    ) -> Result<(), ConnectorError> {
        let limit = self
            .state
            .window
            .min(connection.capabilities.receive_max)
            .max(1);
        let batch = self.batch;
        for (index, record) in batch.records.iter().enumerate() {
            while self.in_flight.len() >= usize::from(limit) {
                self.await_ack(connection).await?;
            }
            if self.blocked_reason.is_some() {
                break;
            }
            self.publish(connection, index, record).await?;
        }
        while !self.in_flight.is_empty() {
            self.await_ack(connection).await?;
        }
        if self.state.config.qos == 0 {
            // The broker processes packets in order, so its response means that it has received
            // everything sent before.
            connection
                .unsubscribe(&[BARRIER_TOPIC], &mut VecDeque::new())
                .await?;
            for outcome in &mut self.outcomes {
                outcome.get_or_insert(RecordOutcome::Written);
            }
        }
        Ok(())
    }

    async fn publish(
        &mut self,
        connection: &MqttConnection,
        index: usize,
        record: &SinkRecord,
    ) -> Result<(), ConnectorError> {
        let in_progress = self.state.qos2_exchanges.get(record.seq);
        if let Some(exchange) = in_progress.filter(|exchange| exchange.is_received) {
            self.in_flight.insert(exchange.id, index);
            self.resumed.insert(exchange.id);
            return connection
                .send(encode_ack(PublishAckKind::Release, exchange.id))
                .await;
        }
        let qos = self.state.config.qos;
        let id = match in_progress {
            Some(exchange) => exchange.id,
            None if qos == 0 => 0,
            None => self.next_packet_id(),
        };
        let packet = match self.encode(connection, record, id, in_progress.is_some()) {
            Ok(packet) => packet,
            Err(reason) => {
                self.outcomes[index] = Some(RecordOutcome::Rejected { reason });
                return Ok(());
            }
        };
        if qos > 0 {
            self.in_flight.insert(id, index);
        }
        if qos == 2 {
            self.state.qos2_exchanges.begin(record.seq, id);
        }
        connection.send(packet).await
    }

    /// Returns an unused packet identifier.
    fn next_packet_id(&mut self) -> u16 {
        loop {
            let next = self.state.last_packet_id.checked_add(1).unwrap_or(1);
            self.state.last_packet_id = next;
            if !self.in_flight.contains_key(&next) && !self.state.qos2_exchanges.uses_id(next) {
                return next;
            }
        }
    }

    /// Encodes a message as a packet, or returns the reason it cannot be sent.
    fn encode(
        &self,
        connection: &MqttConnection,
        record: &SinkRecord,
        id: u16,
        is_duplicate: bool,
    ) -> Result<bytes::Bytes, String> {
        let (config, message) = (&self.state.config, &record.message);
        let payload = config.format.body(message);
        if let Some(limit) = config
            .max_message_bytes
            .filter(|limit| payload.len() > *limit)
        {
            let bytes = payload.len();
            return Err(format!(
                "the payload is too large: {bytes} bytes, but `max_message_bytes` is {limit}"
            ));
        }
        let publish = PublishPacket {
            is_duplicate,
            qos: config.qos,
            retain: config.retain,
            topic: self.state.topic_template.topic(message)?,
            id,
            properties: match connection.version {
                MqttVersion::V3 => MqttProperties::default(),
                MqttVersion::V5 => headers::to_properties(message)?,
            },
            payload,
            malformed: None,
        };
        let packet = connection.version.publish(&publish);
        let packet = packet
            .map_err(|error| format!("cannot encode the message as an MQTT packet: {error}"))?;
        match connection.capabilities.max_packet_bytes {
            Some(limit) if packet.len() > limit as usize => {
                let bytes = packet.len();
                Err(format!(
                    "the packet is too large: {bytes} bytes, but the broker accepts at most {limit}"
                ))
            }
            _ => Ok(packet),
        }
    }

    /// Waits for the next acknowledgment and processes it.
    async fn await_ack(&mut self, connection: &mut MqttConnection) -> Result<(), ConnectorError> {
        let IncomingMqttPacket::PublishAck(kind, id, reason) = connection.recv_response().await?
        else {
            return Ok(());
        };
        let Some(index) = self.in_flight.get(&id).copied() else {
            return Ok(());
        };
        let seq = self.batch.records[index].seq;
        if kind == PublishAckKind::Received && reason.code < 0x80 {
            self.warn_if_no_subscribers(&reason);
            self.state.qos2_exchanges.mark_received(seq);
            return connection
                .send(encode_ack(PublishAckKind::Release, id))
                .await;
        }
        self.in_flight.remove(&id);
        self.state.qos2_exchanges.complete(seq);
        let outcome = match kind {
            // The broker may no longer know the identifier if it completed the exchange before the
            // connection was lost.
            PublishAckKind::Complete if self.resumed.contains(&id) => RecordOutcome::Written,
            _ => self.outcome_for(&reason),
        };
        if let RecordOutcome::Retry { reason, .. } = &outcome {
            self.blocked_reason.get_or_insert_with(|| reason.clone());
        }
        self.outcomes[index] = Some(outcome);
        Ok(())
    }

    /// Logs once that the topic has no subscribers.
    fn warn_if_no_subscribers(&mut self, reason: &MqttReason) {
        if reason.code == 0x10 && !self.state.warned_no_subscribers {
            self.state.warned_no_subscribers = true;
            let topic = &self.state.config.topic;
            tracing::warn!("`{topic}` has no subscribers, so the broker discards its messages");
        }
    }

    /// Returns the outcome of a message from its reason code.
    fn outcome_for(&mut self, reason: &MqttReason) -> RecordOutcome {
        self.warn_if_no_subscribers(reason);
        let is_only_topic = self.state.topic_template.fixed().is_some();
        match reason.code {
            0..0x80 => RecordOutcome::Written,
            NOT_AUTHORIZED if is_only_topic => {
                self.is_unauthorized = true;
                retry_outcome(describe_reason(reason))
            }
            // These codes concern the topic, size or payload of this message.
            NOT_AUTHORIZED | 0x90 | 0x95 | 0x99 => RecordOutcome::Rejected {
                reason: describe_reason(reason),
            },
            // Quotas, and the generic codes that brokers use for a failed queue or plugin.
            _ => retry_outcome(describe_reason(reason)),
        }
    }

    /// Returns whether the broker denied access to the sink's only topic.
    pub(crate) fn is_unauthorized(&self) -> bool {
        self.is_unauthorized
    }

    /// Returns whether the outcome of any message is known.
    pub(crate) fn has_outcome(&self) -> bool {
        self.outcomes.iter().any(Option::is_some)
    }

    /// Returns the outcome of each message. `connection_error` is the error that ended the
    /// connection, if any.
    pub(crate) fn into_write_result(
        mut self,
        connection_error: Option<&ConnectorError>,
    ) -> SinkWriteResult {
        if connection_error.is_some() && self.state.config.qos < 2 {
            // I4: messages after the first unacknowledged one are resent too, to preserve order.
            let first_unknown = self.outcomes.iter().position(Option::is_none);
            let start = first_unknown.unwrap_or(self.outcomes.len());
            for outcome in &mut self.outcomes[start..] {
                outcome.take_if(|outcome| *outcome == RecordOutcome::Written);
            }
        }
        let retry_reason = connection_error
            .map(ToString::to_string)
            .or(self.blocked_reason);
        let retry_reason = retry_reason.unwrap_or_default();
        let outcomes = self.outcomes.into_iter();
        let outcomes: Vec<_> = outcomes
            .map(|outcome| outcome.unwrap_or_else(|| retry_outcome(retry_reason.clone())))
            .collect();
        write_result(outcomes)
    }
}
