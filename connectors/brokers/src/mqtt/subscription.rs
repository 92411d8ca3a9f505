//! Subscriptions and the broker's responses to them.

use std::collections::VecDeque;

use hermod_sdk::{ConnectorError, ErrorKind};
use mqttbytes_core::primitives::Error;

use super::{
    client::MqttConnection,
    error,
    packet::{IncomingMqttPacket, MqttReason, MqttVersion},
};

/// Requests are made one at a time, so they share a packet identifier. Incoming messages use
/// identifiers assigned by the broker.
const REQUEST_PACKET_ID: u16 = 1;

/// Topic filters and their QoS.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TopicFilters<'a> {
    pub(crate) topics: &'a [&'a str],
    pub(crate) qos: u8,
}

impl MqttConnection {
    /// Subscribes and returns the reason code for each filter. Packets that arrive before the
    /// response are appended to `buffered`.
    pub(crate) async fn subscribe(
        &mut self,
        filters: TopicFilters<'_>,
        buffered: &mut VecDeque<IncomingMqttPacket>,
    ) -> Result<Vec<u8>, ConnectorError> {
        // Request retained messages only for a new subscription, not whenever a session resumes.
        // Version 3.1.1 has no such option.
        let retain_handling = if self.version == MqttVersion::V5 {
            1 << 4
        } else {
            0
        };
        let options = filters.qos | retain_handling;
        let packet = self
            .version
            .subscribe(REQUEST_PACKET_ID, filters.topics, options);
        self.send(packet.map_err(encode_error)?).await?;
        loop {
            match self.recv_response().await? {
                IncomingMqttPacket::SubAck(REQUEST_PACKET_ID, reasons)
                    if reasons.len() == filters.topics.len() =>
                {
                    return Ok(reasons);
                }
                IncomingMqttPacket::SubAck(..) => return Err(self.unexpected_packet_error()),
                other_packet => buffered.push_back(other_packet),
            }
        }
    }

    /// Unsubscribes from topic filters.
    pub(crate) async fn unsubscribe(
        &mut self,
        filters: &[&str],
        buffered: &mut VecDeque<IncomingMqttPacket>,
    ) -> Result<(), ConnectorError> {
        let packet = self.version.unsubscribe(REQUEST_PACKET_ID, filters);
        self.send(packet.map_err(encode_error)?).await?;
        loop {
            match self.recv_response().await? {
                IncomingMqttPacket::UnsubAck(_) => return Ok(()),
                other_packet => buffered.push_back(other_packet),
            }
        }
    }
}

fn encode_error(error: Error) -> ConnectorError {
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, "cannot encode a topic filter")
        .with_source(error)
}

/// Checks the SUBACK reason codes and returns a warning if the QoS was downgraded.
///
/// # Errors
/// Fails if the broker rejects a subscription.
pub(crate) fn check_granted(
    filters: TopicFilters<'_>,
    reasons: &[u8],
) -> Result<Option<String>, ConnectorError> {
    let results = filters.topics.iter().zip(reasons);
    if let Some((filter, code)) = results.clone().find(|(_, reason)| **reason >= 0x80) {
        let reason = error::describe_reason(&MqttReason {
            code: *code,
            text: None,
        });
        let message = format!("the broker rejected the subscription to `{filter}`: {reason}");
        // MQTT 3.1.1 has a single failure code, which brokers use for access control.
        let is_denied = *code == 0x80 || error::is_denial(*code);
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).denied_if(is_denied));
    }
    let mut results = results;
    let downgraded = results.find(|(_, qos)| **qos < filters.qos);
    Ok(downgraded.map(|(filter, qos)| {
        let (requested, loss_note) = (
            filters.qos,
            if *qos == 0 {
                ", so messages lost in transit are not resent"
            } else {
                ""
            },
        );
        format!("the broker granted QoS {qos} for `{filter}` instead of {requested}{loss_note}")
    }))
}
