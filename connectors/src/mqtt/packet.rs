//! Packets, as a client writes and reads them.
//!
//! Version 5 is 3.1.1 with properties and reasons, so one set of packets speaks both. Reasons stay numbers: servers give some where
//! the standard does not foresee them, as mosquitto does for a message that is too large, and a client that hangs up on those gets
//! the same again for ever.

pub(super) mod properties;

use bytes::{BufMut as _, Bytes, BytesMut};
use mqttbytes_core::primitives::{
    Error, check, length, read_mqtt_bytes, read_u8, read_u16, validate_mqtt_string,
    write_mqtt_bytes, write_remaining_length,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::unreadable::escaped;
use properties::{Properties, REASON, write_text};

/// Version of the protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum MqttVersion {
    /// What every server speaks.
    #[default]
    #[serde(rename = "v3.1.1")]
    V3,
    /// With headers, and with a reason for what is refused.
    #[serde(rename = "v5")]
    V5,
}

pub(super) const PING: Bytes = Bytes::from_static(&[0xc0, 0]);
pub(super) const GOODBYE: Bytes = Bytes::from_static(&[0xe0, 0]);

/// What a client says first.
#[derive(Clone, Debug)]
pub(super) struct Hello<'a> {
    pub(super) client: &'a str,
    /// Whether the server forgets what it knows of the client.
    pub(super) is_clean: bool,
    pub(super) keep_alive_s: u16,
    pub(super) username: Option<&'a str>,
    pub(super) password: Option<&'a str>,
    pub(super) properties: Properties,
}

/// A message on its way, in either direction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Publish {
    /// Whether it may have been sent before.
    pub(super) is_again: bool,
    pub(super) qos: u8,
    pub(super) retain: bool,
    pub(super) topic: String,
    /// 0 with QoS 0.
    pub(super) id: u16,
    pub(super) properties: Properties,
    pub(super) payload: Bytes,
    /// What was wrong with a received message. It is a dead letter then.
    pub(super) malformed: Option<&'static str>,
}

/// Steps by which two sides agree that a message has arrived, as packets number them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Step {
    /// QoS 1: it has.
    Ack = 4,
    /// QoS 2: it has.
    Received = 5,
    /// QoS 2: its id may be forgotten.
    Release = 6,
    /// QoS 2: it is.
    Complete = 7,
}

/// Why something is refused, or nothing is: a reason below 0x80.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Reason {
    pub(super) code: u8,
    /// The other side's own words.
    pub(super) words: Option<String>,
}

/// What a server sends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Come {
    Welcome {
        is_known: bool,
        reason: Reason,
        properties: Properties,
    },
    Publish(Publish),
    Step(Step, u16, Reason),
    /// With one reason for each filter: the QoS that is granted, or a refusal.
    Subscribed(u16, Vec<u8>),
    Unsubscribed(u16),
    Pong,
    Goodbye(Reason),
}

impl MqttVersion {
    fn has_properties(self) -> bool {
        self == Self::V5
    }

    pub(super) fn hello(self, hello: &Hello<'_>) -> Result<Bytes, Error> {
        let mut body = BytesMut::new();
        write_text(&mut body, "MQTT")?;
        body.put_u8(if self == Self::V5 { 5 } else { 4 });
        let flag = |is_set: bool, at: u8| u8::from(is_set) << at;
        body.put_u8(
            flag(hello.is_clean, 1)
                | flag(hello.password.is_some(), 6)
                | flag(hello.username.is_some(), 7),
        );
        body.put_u16(hello.keep_alive_s);
        self.put(&hello.properties, &mut body)?;
        write_text(&mut body, hello.client)?;
        if let Some(username) = hello.username {
            write_text(&mut body, username)?;
        }
        if let Some(password) = hello.password {
            write_mqtt_bytes(&mut body, password.as_bytes())?;
        }
        packet(0x10, &body)
    }

    /// # Errors
    /// If the topic or a property is longer than 65,535 bytes or holds the character zero, or the whole is beyond 256 MB.
    pub(super) fn publish(self, publish: &Publish) -> Result<Bytes, Error> {
        let mut head = BytesMut::with_capacity(publish.topic.len() + 16);
        write_text(&mut head, &publish.topic)?;
        if publish.qos > 0 {
            head.put_u16(publish.id);
        }
        self.put(&publish.properties, &mut head)?;
        let flags = u8::from(publish.is_again) << 3 | publish.qos << 1 | u8::from(publish.retain);
        let length = head.len() + publish.payload.len();
        let mut out = BytesMut::with_capacity(length + 5);
        out.put_u8(0x30 | flags);
        write_remaining_length(&mut out, length)?;
        out.extend_from_slice(&head);
        out.extend_from_slice(&publish.payload);
        Ok(out.freeze())
    }

    /// `options` are those of each filter: its QoS, and in version 5 when retained messages are sent.
    pub(super) fn subscribe(self, id: u16, filters: &[&str], options: u8) -> Result<Bytes, Error> {
        let mut body = self.request(id)?;
        for filter in filters {
            write_text(&mut body, filter)?;
            body.put_u8(options);
        }
        packet(0x82, &body)
    }

    pub(super) fn unsubscribe(self, id: u16, filters: &[&str]) -> Result<Bytes, Error> {
        let mut body = self.request(id)?;
        for filter in filters {
            write_text(&mut body, filter)?;
        }
        packet(0xa2, &body)
    }

    fn request(self, id: u16) -> Result<BytesMut, Error> {
        let mut body = BytesMut::new();
        body.put_u16(id);
        self.put(&Properties::default(), &mut body)?;
        Ok(body)
    }

    fn put(self, properties: &Properties, out: &mut BytesMut) -> Result<(), Error> {
        if self.has_properties() {
            properties.write(out)?;
        }
        Ok(())
    }

    /// Takes the next packet off the stream, once it is there as a whole.
    pub(super) fn read(self, stream: &mut BytesMut) -> Result<Option<Come>, Error> {
        let head = match check(stream.iter()) {
            Ok(head) => head,
            Err(Error::InsufficientBytes(missing)) => {
                stream.reserve(missing);
                return Ok(None);
            }
            Err(error) => return Err(error),
        };
        let mut body = stream.split_to(head.frame_length()).freeze();
        body = body.slice(1 + head.remaining_len_len..);
        self.take(head.byte1, body).map(Some)
    }

    fn take(self, head: u8, mut body: Bytes) -> Result<Come, Error> {
        let body = &mut body;
        let step = match head >> 4 {
            2 => return self.welcome(body),
            3 => return self.published(head, body).map(Come::Publish),
            4 => Step::Ack,
            5 => Step::Received,
            6 => Step::Release,
            7 => Step::Complete,
            9 => {
                let id = read_u16(body)?;
                self.properties(body)?;
                return Ok(Come::Subscribed(id, body.to_vec()));
            }
            11 => return Ok(Come::Unsubscribed(read_u16(body)?)),
            13 => return Ok(Come::Pong),
            14 => return Ok(Come::Goodbye(self.reason(body)?)),
            _ => return Err(Error::MalformedPacket),
        };
        Ok(Come::Step(step, read_u16(body)?, self.reason(body)?))
    }

    fn welcome(self, body: &mut Bytes) -> Result<Come, Error> {
        let is_known = read_u8(body)? & 1 == 1;
        let code = read_u8(body)?;
        let properties = self.properties(body)?;
        let words = properties.text(REASON).map(str::to_owned);
        Ok(Come::Welcome {
            is_known,
            reason: Reason { code, words },
            properties,
        })
    }

    fn published(self, head: u8, body: &mut Bytes) -> Result<Publish, Error> {
        let qos = head >> 1 & 3;
        let topic = read_mqtt_bytes(body)?;
        let id = if qos > 0 { read_u16(body)? } else { 0 };
        if qos > 2 || (qos > 0 && id == 0) {
            return Err(Error::MalformedPacket);
        }
        // I13: a disconnect, which the standard asks for, would only have the broker send the same message again.
        let mut malformed = validate_mqtt_string(&topic)
            .is_err()
            .then_some("its topic is not a valid MQTT string");
        let mut properties = Properties::default();
        if self.has_properties() && !body.is_empty() {
            let (prefix, bytes) = length(body.iter())?;
            if body.len() < prefix + bytes {
                return Err(Error::BoundaryCrossed(bytes));
            }
            let mut block = body.split_to(prefix + bytes);
            match Properties::read(&mut block) {
                Ok(read) => properties = read,
                Err(_) => malformed = Some("one of its properties is malformed or not valid UTF-8"),
            }
        }
        Ok(Publish {
            is_again: head & 8 != 0,
            qos,
            retain: head & 1 != 0,
            topic: escaped(&topic),
            id,
            properties,
            payload: std::mem::take(body),
            malformed,
        })
    }

    fn properties(self, body: &mut Bytes) -> Result<Properties, Error> {
        if self.has_properties() {
            return Properties::read(body);
        }
        Ok(Properties::default())
    }

    /// Reads a reason, which may be left out where all is well.
    fn reason(self, body: &mut Bytes) -> Result<Reason, Error> {
        if body.is_empty() {
            return Ok(Reason::default());
        }
        let code = read_u8(body)?;
        let properties = self.properties(body)?;
        let words = properties.text(REASON).map(str::to_owned);
        Ok(Reason { code, words })
    }
}

/// Returns a step without a reason: all is well.
pub(super) fn step(step: Step, id: u16) -> Bytes {
    let flags = if step == Step::Release { 2 } else { 0 };
    let [high, low] = id.to_be_bytes();
    Bytes::copy_from_slice(&[(step as u8) << 4 | flags, 2, high, low])
}

fn packet(head: u8, body: &[u8]) -> Result<Bytes, Error> {
    let mut out = BytesMut::with_capacity(body.len() + 5);
    out.put_u8(head);
    write_remaining_length(&mut out, body.len())?;
    out.extend_from_slice(body);
    Ok(out.freeze())
}

#[cfg(test)]
mod tests;
