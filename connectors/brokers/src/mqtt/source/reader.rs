//! Reads messages from the broker and acknowledges them once they are stored.

use std::{
    collections::VecDeque,
    time::{SystemTime, UNIX_EPOCH},
};

use bytes::Bytes;
use futures_util::FutureExt as _;
use hermod_sdk::{
    ConnectorError, ErrorKind, Message, Position, ReadLimit, SourceBatch, SourceGauge, SourceReport,
};

use super::{
    config::MqttSourceConfig,
    position::{MqttPosition, PacketIdSet},
};
use crate::mqtt::{
    client::MqttConnection,
    headers,
    packet::{IncomingMqttPacket, PublishAckKind, PublishPacket, encode_ack},
    subscription::{TopicFilters, check_granted},
};

pub(crate) struct MqttSourceReader {
    connection: MqttConnection,
    config: MqttSourceConfig,
    client_id: String,
    generation: u64,
    pub(crate) position_per_message: bool,
    current: MqttPosition,
    /// Packets that were received but not yet processed.
    buffered: VecDeque<IncomingMqttPacket>,
    /// Acknowledgments to send once everything up to their sequence number is stored.
    pending_acks: VecDeque<(u64, Bytes)>,
    /// Whether the position must be stored even if no message arrives.
    position_changed: bool,
    /// An error that occurred after the last message.
    deferred_error: Option<ConnectorError>,
    /// The sequence number that must be stored before subscribing.
    subscribe_after: Option<u64>,
    warning: Option<String>,
}

impl MqttSourceReader {
    pub(crate) async fn open(
        config: MqttSourceConfig,
        client_id: String,
        stored: Option<MqttPosition>,
        generation: u64,
    ) -> Result<Self, ConnectorError> {
        let connection =
            MqttConnection::open(&config.access, config.client_options(&client_id)).await?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now = now.map_or(0, |now| now.as_millis() as i64);
        let session_present = connection.capabilities.session_present;
        let is_session_lost =
            stored.is_some() && config.has_persistent_session() && !session_present;
        let mut position = stored.unwrap_or_default();
        // The clock may have been set back.
        position.since_ms = now.max(position.since_ms + 1);
        position.number = 0;
        if !session_present {
            position.topics.clear();
        }
        let mut reader = Self {
            connection,
            config,
            client_id,
            generation,
            position_per_message: true,
            current: position,
            buffered: VecDeque::new(),
            pending_acks: VecDeque::new(),
            position_changed: false,
            deferred_error: None,
            subscribe_after: None,
            warning: None,
        };
        if is_session_lost {
            reader.warn_session_lost();
        }
        if session_present || reader.current.unreleased.is_empty() {
            reader.sync_subscriptions().await?;
        } else {
            // A new session reuses packet identifiers for different messages. Do not subscribe
            // until the cleared set is stored; otherwise, after a crash, new messages would be
            // mistaken for duplicates.
            reader.current.unreleased = PacketIdSet::default();
            reader.subscribe_after = Some(reader.advance_position());
        }
        Ok(reader)
    }

    fn warn_session_lost(&mut self) {
        let text = format!(
            "the broker lost the session of `{}`; messages published while the source was \
             disconnected may be missing",
            self.client_id
        );
        tracing::warn!("{text}");
        self.warning = Some(text);
    }

    /// Records an event that changes the position, and returns its sequence number.
    fn advance_position(&mut self) -> u64 {
        self.position_changed = true;
        self.current.number += 1;
        self.current.number
    }

    /// Updates the session's subscriptions to match the configuration.
    async fn sync_subscriptions(&mut self) -> Result<(), ConnectorError> {
        let qos = self.config.qos;
        let changes_qos = self.current.qos != qos;
        let subscribed = std::mem::take(&mut self.current.topics);
        let removed = subscribed
            .iter()
            .filter(|subscribed| !self.config.topics.contains(subscribed));
        let removed: Vec<&str> = removed.map(String::as_str).collect();
        let is_new = |topic: &&String| changes_qos || !subscribed.contains(topic);
        let added = self.config.topics.iter().filter(is_new);
        let added: Vec<&str> = added.map(String::as_str).collect();
        if !removed.is_empty() {
            self.connection
                .unsubscribe(&removed, &mut self.buffered)
                .await?;
        }
        if !added.is_empty() {
            let filters = TopicFilters {
                topics: &added,
                qos,
            };
            let reasons = self
                .connection
                .subscribe(filters, &mut self.buffered)
                .await?;
            if let Some(warning) = check_granted(filters, &reasons)? {
                tracing::warn!("{warning}");
                self.warning.get_or_insert(warning);
            }
        }
        let has_changed = !(removed.is_empty() && added.is_empty());
        self.current.topics.clone_from(&self.config.topics);
        self.current.qos = qos;
        if has_changed {
            self.advance_position();
        }
        Ok(())
    }

    /// # Cancel safety
    /// There is no await point after the first message has been received.
    pub(crate) async fn read(&mut self, limit: ReadLimit) -> Result<SourceBatch, ConnectorError> {
        let (mut messages, mut bytes) = (Vec::new(), 0);
        loop {
            let packet = if messages.is_empty() && !self.position_changed {
                self.next_packet().await?
            } else if messages.len() < limit.messages
                && let Some(packet) = self.try_next_packet()
            {
                packet
            } else {
                break;
            };
            let size = estimated_message_size(&packet);
            if !messages.is_empty() && bytes + size > limit.bytes {
                self.buffered.push_front(packet);
                break;
            }
            match self.handle_packet(packet) {
                Ok(message) => {
                    bytes += size;
                    messages.extend(message);
                }
                // Report the error after the messages that preceded it.
                Err(error) => self.deferred_error = Some(error),
            }
        }
        self.position_changed = false;
        let position = self.position()?;
        if let Some(last) = messages.last_mut() {
            last.position = Some(position.clone());
        }
        Ok(SourceBatch { messages, position })
    }

    async fn next_packet(&mut self) -> Result<IncomingMqttPacket, ConnectorError> {
        if let Some(error) = self.deferred_error.take() {
            return Err(error);
        }
        match self.buffered.pop_front() {
            Some(packet) => Ok(packet),
            None => self.connection.recv().await,
        }
    }

    /// Returns the next packet if one is available without waiting.
    fn try_next_packet(&mut self) -> Option<IncomingMqttPacket> {
        if self.deferred_error.is_some() {
            return None;
        }
        match self.next_packet().now_or_never()? {
            Ok(packet) => Some(packet),
            Err(error) => {
                self.deferred_error = Some(error);
                None
            }
        }
    }

    fn handle_packet(
        &mut self,
        packet: IncomingMqttPacket,
    ) -> Result<Option<Message>, ConnectorError> {
        match packet {
            IncomingMqttPacket::Publish(publish) => self.handle_publish(publish),
            IncomingMqttPacket::PublishAck(PublishAckKind::Release, id, _) => {
                // The broker may reuse the identifier as soon as it receives PUBCOMP.
                self.current.unreleased.remove(id);
                let number = self.advance_position();
                self.pending_acks
                    .push_back((number, encode_ack(PublishAckKind::Complete, id)));
                Ok(None)
            }
            IncomingMqttPacket::PingResp => Ok(None),
            _ => Err(self.connection.unexpected_packet_error()),
        }
    }

    fn handle_publish(
        &mut self,
        publish: PublishPacket,
    ) -> Result<Option<Message>, ConnectorError> {
        let (qos, id) = (publish.qos, publish.id);
        if qos == 2 && publish.is_duplicate && self.current.unreleased.contains(id) {
            // Already stored, but the broker missed the PUBREC. Without the DUP flag this would be
            // a new message, because a broker that lost recent state reuses identifiers.
            let number = self.advance_position();
            self.pending_acks
                .push_back((number, encode_ack(PublishAckKind::Received, id)));
            return Ok(None);
        }
        self.current.number += 1;
        let number = self.current.number;
        match qos {
            0 => {}
            1 => self
                .pending_acks
                .push_back((number, encode_ack(PublishAckKind::Ack, id))),
            _ => {
                if self.config.has_persistent_session() {
                    self.current.unreleased.insert(id);
                }
                self.pending_acks
                    .push_back((number, encode_ack(PublishAckKind::Received, id)));
            }
        }
        let message_id = format!("{}-{:x}-{number}", self.client_id, self.current.since_ms);
        let mut message = headers::to_message(message_id, publish);
        if self.position_per_message {
            message.position = Some(self.position()?);
        }
        Ok(Some(message))
    }

    fn position(&self) -> Result<Position, ConnectorError> {
        Position::try_encode(self.generation, &self.current).map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "cannot encode the source position")
                .with_source(error)
        })
    }

    pub(crate) async fn acknowledge(
        &mut self,
        position: &MqttPosition,
    ) -> Result<(), ConnectorError> {
        // An acknowledgment is valid only on the message's own connection; on another, the same
        // identifier may refer to a different message.
        if position.since_ms != self.current.since_ms {
            return Ok(());
        }
        // The protocol requires acknowledgments in the order of receipt.
        while let Some((number, ack)) = self.pending_acks.front()
            && *number <= position.number
        {
            self.connection.send(ack.clone()).await?;
            self.pending_acks.pop_front();
        }
        if self
            .subscribe_after
            .is_some_and(|number| number <= position.number)
        {
            self.subscribe_after = None;
            self.sync_subscriptions().await?;
        }
        Ok(())
    }

    pub(crate) async fn close(&mut self) {
        self.connection.close().await;
    }

    pub(crate) fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        report.phase = "listening".into();
        let in_flight = self.pending_acks.len() as f64;
        report
            .gauges
            .push(SourceGauge::new("messages_in_flight", in_flight));
        report.warning.clone_from(&self.warning);
        report
    }
}

/// Estimates the size of a packet as a message.
fn estimated_message_size(packet: &IncomingMqttPacket) -> usize {
    match packet {
        IncomingMqttPacket::Publish(publish) => {
            let properties = publish.properties.0.iter();
            let properties: usize = properties.map(|(_, value)| value.size() + 8).sum();
            192 + 2 * publish.topic.len() + publish.payload.len() + properties
        }
        _ => 0,
    }
}
