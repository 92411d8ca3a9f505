//! MQTT packet encoding and decoding for a client.
//!
//! Version 5 is 3.1.1 plus properties and reason codes, so one set of types covers both. Reason
//! codes are kept as plain numbers because brokers send them where the standard does not allow it,
//! as Mosquitto does for an oversized message. A client that disconnected on those would receive
//! the same code forever.

pub(crate) mod properties;

use bytes::{BufMut as _, Bytes, BytesMut};
use hermod_connectors_kit::unreadable::escaped;
use mqttbytes_core::primitives::{
    Error, check, length, read_mqtt_bytes, read_u8, read_u16, validate_mqtt_string,
    write_mqtt_bytes, write_remaining_length,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use properties::{MqttProperties, REASON_STRING, write_text};

/// The MQTT protocol version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum MqttVersion {
    /// MQTT 3.1.1, which all brokers support.
    #[default]
    #[serde(rename = "v3.1.1")]
    V3,
    /// MQTT 5, which adds headers and reason codes for rejected messages.
    #[serde(rename = "v5")]
    V5,
}

pub(crate) const PINGREQ: Bytes = Bytes::from_static(&[0xc0, 0]);
pub(crate) const DISCONNECT: Bytes = Bytes::from_static(&[0xe0, 0]);

/// A CONNECT packet.
#[derive(Clone, Debug)]
pub(crate) struct ConnectPacket<'a> {
    pub(crate) client_id: &'a str,
    /// Whether the broker discards any existing session for this client.
    pub(crate) is_clean: bool,
    pub(crate) keep_alive_s: u16,
    pub(crate) username: Option<&'a str>,
    pub(crate) password: Option<&'a str>,
    pub(crate) properties: MqttProperties,
}

/// A PUBLISH packet, sent or received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PublishPacket {
    /// The DUP flag: whether the packet may have been sent before.
    pub(crate) is_duplicate: bool,
    pub(crate) qos: u8,
    pub(crate) retain: bool,
    pub(crate) topic: String,
    /// The packet identifier; 0 for QoS 0.
    pub(crate) id: u16,
    pub(crate) properties: MqttProperties,
    pub(crate) payload: Bytes,
    /// The defect in a received message, which makes it a dead letter.
    pub(crate) malformed: Option<&'static str>,
}

/// The packets that acknowledge a PUBLISH. The discriminants are the MQTT packet types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum PublishAckKind {
    /// PUBACK (QoS 1): the message was received.
    Ack = 4,
    /// PUBREC (QoS 2): the message was received.
    Received = 5,
    /// PUBREL (QoS 2): the packet identifier may be released.
    Release = 6,
    /// PUBCOMP (QoS 2): the packet identifier was released.
    Complete = 7,
}

/// A reason code and its optional text. Codes below 0x80 mean success.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MqttReason {
    pub(crate) code: u8,
    /// The broker's reason string.
    pub(crate) text: Option<String>,
}

/// A packet from the broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum IncomingMqttPacket {
    ConnAck {
        session_present: bool,
        reason: MqttReason,
        properties: MqttProperties,
    },
    Publish(PublishPacket),
    PublishAck(PublishAckKind, u16, MqttReason),
    /// SUBACK, with one reason code per filter: the granted QoS or an error.
    SubAck(u16, Vec<u8>),
    UnsubAck(u16),
    PingResp,
    Disconnect(MqttReason),
}

impl MqttVersion {
    fn has_properties(self) -> bool {
        self == Self::V5
    }

    pub(crate) fn connect(self, connect: &ConnectPacket<'_>) -> Result<Bytes, Error> {
        let mut body = BytesMut::new();
        write_text(&mut body, "MQTT")?;
        body.put_u8(if self == Self::V5 { 5 } else { 4 });
        let flag = |is_set: bool, bit: u8| u8::from(is_set) << bit;
        body.put_u8(
            flag(connect.is_clean, 1)
                | flag(connect.password.is_some(), 6)
                | flag(connect.username.is_some(), 7),
        );
        body.put_u16(connect.keep_alive_s);
        self.write_properties(&connect.properties, &mut body)?;
        write_text(&mut body, connect.client_id)?;
        if let Some(username) = connect.username {
            write_text(&mut body, username)?;
        }
        if let Some(password) = connect.password {
            write_mqtt_bytes(&mut body, password.as_bytes())?;
        }
        encode_packet(0x10, &body)
    }

    /// Encodes a PUBLISH packet.
    ///
    /// # Errors
    /// Fails if the topic or a property exceeds 65,535 bytes or contains NUL, or if the packet
    /// exceeds 256 MB.
    pub(crate) fn publish(self, publish: &PublishPacket) -> Result<Bytes, Error> {
        let mut header = BytesMut::with_capacity(publish.topic.len() + 16);
        write_text(&mut header, &publish.topic)?;
        if publish.qos > 0 {
            header.put_u16(publish.id);
        }
        self.write_properties(&publish.properties, &mut header)?;
        let flags =
            u8::from(publish.is_duplicate) << 3 | publish.qos << 1 | u8::from(publish.retain);
        let length = header.len() + publish.payload.len();
        let mut out = BytesMut::with_capacity(length + 5);
        out.put_u8(0x30 | flags);
        write_remaining_length(&mut out, length)?;
        out.extend_from_slice(&header);
        out.extend_from_slice(&publish.payload);
        Ok(out.freeze())
    }

    /// Encodes a SUBSCRIBE packet. `options` apply to every filter: the QoS and, in version 5,
    /// retain handling.
    pub(crate) fn subscribe(self, id: u16, filters: &[&str], options: u8) -> Result<Bytes, Error> {
        let mut body = self.request(id)?;
        for filter in filters {
            write_text(&mut body, filter)?;
            body.put_u8(options);
        }
        encode_packet(0x82, &body)
    }

    pub(crate) fn unsubscribe(self, id: u16, filters: &[&str]) -> Result<Bytes, Error> {
        let mut body = self.request(id)?;
        for filter in filters {
            write_text(&mut body, filter)?;
        }
        encode_packet(0xa2, &body)
    }

    fn request(self, id: u16) -> Result<BytesMut, Error> {
        let mut body = BytesMut::new();
        body.put_u16(id);
        self.write_properties(&MqttProperties::default(), &mut body)?;
        Ok(body)
    }

    fn write_properties(
        self,
        properties: &MqttProperties,
        out: &mut BytesMut,
    ) -> Result<(), Error> {
        if self.has_properties() {
            properties.write(out)?;
        }
        Ok(())
    }

    /// Removes the next packet from the buffer and decodes it, once it is complete.
    pub(crate) fn read(self, stream: &mut BytesMut) -> Result<Option<IncomingMqttPacket>, Error> {
        let header = match check(stream.iter()) {
            Ok(header) => header,
            Err(Error::InsufficientBytes(missing)) => {
                stream.reserve(missing);
                return Ok(None);
            }
            Err(error) => return Err(error),
        };
        let mut body = stream.split_to(header.frame_length()).freeze();
        body = body.slice(1 + header.remaining_len_len..);
        self.decode(header.byte1, body).map(Some)
    }

    fn decode(self, header: u8, mut body: Bytes) -> Result<IncomingMqttPacket, Error> {
        let body = &mut body;
        let ack_kind = match header >> 4 {
            2 => return self.decode_connack(body),
            3 => {
                return self
                    .decode_publish(header, body)
                    .map(IncomingMqttPacket::Publish);
            }
            4 => PublishAckKind::Ack,
            5 => PublishAckKind::Received,
            6 => PublishAckKind::Release,
            7 => PublishAckKind::Complete,
            9 => {
                let id = read_u16(body)?;
                self.read_properties(body)?;
                return Ok(IncomingMqttPacket::SubAck(id, body.to_vec()));
            }
            11 => return Ok(IncomingMqttPacket::UnsubAck(read_u16(body)?)),
            13 => return Ok(IncomingMqttPacket::PingResp),
            14 => return Ok(IncomingMqttPacket::Disconnect(self.read_reason(body)?)),
            _ => return Err(Error::MalformedPacket),
        };
        Ok(IncomingMqttPacket::PublishAck(
            ack_kind,
            read_u16(body)?,
            self.read_reason(body)?,
        ))
    }

    fn decode_connack(self, body: &mut Bytes) -> Result<IncomingMqttPacket, Error> {
        let session_present = read_u8(body)? & 1 == 1;
        let code = read_u8(body)?;
        let properties = self.read_properties(body)?;
        let reason_string = properties.text(REASON_STRING).map(str::to_owned);
        Ok(IncomingMqttPacket::ConnAck {
            session_present,
            reason: MqttReason {
                code,
                text: reason_string,
            },
            properties,
        })
    }

    fn decode_publish(self, header: u8, body: &mut Bytes) -> Result<PublishPacket, Error> {
        let qos = header >> 1 & 3;
        let topic = read_mqtt_bytes(body)?;
        let id = if qos > 0 { read_u16(body)? } else { 0 };
        if qos > 2 || (qos > 0 && id == 0) {
            return Err(Error::MalformedPacket);
        }
        // I13: the standard requires a disconnect, but the broker would only resend the same
        // message.
        let mut malformed = validate_mqtt_string(&topic)
            .is_err()
            .then_some("its topic is not a valid MQTT string");
        let mut properties = MqttProperties::default();
        if self.has_properties() && !body.is_empty() {
            let (prefix_len, block_len) = length(body.iter())?;
            if body.len() < prefix_len + block_len {
                return Err(Error::BoundaryCrossed(block_len));
            }
            let mut block = body.split_to(prefix_len + block_len);
            match MqttProperties::read(&mut block) {
                Ok(parsed) => properties = parsed,
                Err(_) => malformed = Some("one of its properties is malformed or not valid UTF-8"),
            }
        }
        Ok(PublishPacket {
            is_duplicate: header & 8 != 0,
            qos,
            retain: header & 1 != 0,
            topic: escaped(&topic),
            id,
            properties,
            payload: std::mem::take(body),
            malformed,
        })
    }

    fn read_properties(self, body: &mut Bytes) -> Result<MqttProperties, Error> {
        if self.has_properties() {
            return MqttProperties::read(body);
        }
        Ok(MqttProperties::default())
    }

    /// Reads a reason code, which may be omitted on success.
    fn read_reason(self, body: &mut Bytes) -> Result<MqttReason, Error> {
        if body.is_empty() {
            return Ok(MqttReason::default());
        }
        let code = read_u8(body)?;
        let properties = self.read_properties(body)?;
        let reason_string = properties.text(REASON_STRING).map(str::to_owned);
        Ok(MqttReason {
            code,
            text: reason_string,
        })
    }
}

/// Encodes a successful acknowledgment, which has no reason code.
pub(crate) fn encode_ack(kind: PublishAckKind, id: u16) -> Bytes {
    let flags = if kind == PublishAckKind::Release {
        2
    } else {
        0
    };
    let [high, low] = id.to_be_bytes();
    Bytes::copy_from_slice(&[(kind as u8) << 4 | flags, 2, high, low])
}

fn encode_packet(header: u8, body: &[u8]) -> Result<Bytes, Error> {
    let mut out = BytesMut::with_capacity(body.len() + 5);
    out.put_u8(header);
    write_remaining_length(&mut out, body.len())?;
    out.extend_from_slice(body);
    Ok(out.freeze())
}

#[cfg(test)]
mod tests;
