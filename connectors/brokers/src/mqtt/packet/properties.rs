//! Packet properties, introduced in version 5. Source: MQTT 5.0, section 2.2.2.

use bytes::{BufMut as _, Bytes, BytesMut};
use mqttbytes_core::primitives::{
    Error, length, read_mqtt_bytes, read_mqtt_string, read_u8, read_u16, read_u32,
    write_mqtt_bytes, write_mqtt_string, write_remaining_length,
};

/// A property identifier.
pub(crate) type MqttPropertyId = u8;

pub(crate) const MESSAGE_EXPIRY: MqttPropertyId = 0x02;
pub(crate) const CONTENT_TYPE: MqttPropertyId = 0x03;
pub(crate) const RESPONSE_TOPIC: MqttPropertyId = 0x08;
pub(crate) const CORRELATION_DATA: MqttPropertyId = 0x09;
pub(crate) const SESSION_EXPIRY: MqttPropertyId = 0x11;
pub(crate) const SERVER_KEEP_ALIVE: MqttPropertyId = 0x13;
pub(crate) const REASON_STRING: MqttPropertyId = 0x1f;
pub(crate) const RECEIVE_MAXIMUM: MqttPropertyId = 0x21;
pub(crate) const MAXIMUM_QOS: MqttPropertyId = 0x24;
pub(crate) const RETAIN_AVAILABLE: MqttPropertyId = 0x25;
pub(crate) const USER_PROPERTY: MqttPropertyId = 0x26;
pub(crate) const MAXIMUM_PACKET_SIZE: MqttPropertyId = 0x27;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MqttPropertyValue {
    Number(u32),
    Text(String),
    Bytes(Bytes),
    Pair(String, String),
}

impl MqttPropertyValue {
    /// Returns the approximate size in bytes.
    pub(crate) fn size(&self) -> usize {
        match self {
            Self::Number(_) => 10,
            Self::Text(text) => text.len(),
            Self::Bytes(bytes) => bytes.len(),
            Self::Pair(name, text) => name.len() + text.len(),
        }
    }
}

/// An ordered list of properties; some may repeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MqttProperties(pub(crate) Vec<(MqttPropertyId, MqttPropertyValue)>);

/// The wire encoding of a property value.
enum PropertyEncoding {
    Byte,
    TwoByteInteger,
    FourByteInteger,
    VariableInteger,
    Text,
    Bytes,
    Pair,
}

fn encoding_of(id: MqttPropertyId) -> Result<PropertyEncoding, Error> {
    Ok(match id {
        0x01 | 0x17 | 0x19 | 0x24 | 0x25 | 0x28..=0x2a => PropertyEncoding::Byte,
        0x13 | 0x21..=0x23 => PropertyEncoding::TwoByteInteger,
        0x02 | 0x11 | 0x18 | 0x27 => PropertyEncoding::FourByteInteger,
        0x0b => PropertyEncoding::VariableInteger,
        0x03 | 0x08 | 0x12 | 0x15 | 0x1a | 0x1c | 0x1f => PropertyEncoding::Text,
        0x09 | 0x16 => PropertyEncoding::Bytes,
        0x26 => PropertyEncoding::Pair,
        _ => return Err(Error::MalformedPacket),
    })
}

impl MqttProperties {
    /// Reads the properties at the start of the buffer. An empty buffer means none, as in short
    /// acknowledgments.
    pub(crate) fn read(stream: &mut Bytes) -> Result<Self, Error> {
        if stream.is_empty() {
            return Ok(Self::default());
        }
        let mut block = {
            let (prefix_len, block_len) = length(stream.iter())?;
            if stream.len() < prefix_len + block_len {
                return Err(Error::BoundaryCrossed(block_len));
            }
            stream.split_to(prefix_len + block_len).slice(prefix_len..)
        };
        let mut properties = Vec::new();
        while !block.is_empty() {
            let id = read_u8(&mut block)?;
            let value = match encoding_of(id)? {
                PropertyEncoding::Byte => MqttPropertyValue::Number(read_u8(&mut block)?.into()),
                PropertyEncoding::TwoByteInteger => {
                    MqttPropertyValue::Number(read_u16(&mut block)?.into())
                }
                PropertyEncoding::FourByteInteger => {
                    MqttPropertyValue::Number(read_u32(&mut block)?)
                }
                PropertyEncoding::VariableInteger => {
                    let (prefix_len, number) = length(block.iter())?;
                    block = block.slice(prefix_len..);
                    MqttPropertyValue::Number(number as u32)
                }
                PropertyEncoding::Text => MqttPropertyValue::Text(read_mqtt_string(&mut block)?),
                PropertyEncoding::Bytes => MqttPropertyValue::Bytes(read_mqtt_bytes(&mut block)?),
                PropertyEncoding::Pair => MqttPropertyValue::Pair(
                    read_mqtt_string(&mut block)?,
                    read_mqtt_string(&mut block)?,
                ),
            };
            properties.push((id, value));
        }
        Ok(Self(properties))
    }

    pub(crate) fn write(&self, out: &mut BytesMut) -> Result<(), Error> {
        let mut block = BytesMut::new();
        for (id, value) in &self.0 {
            block.put_u8(*id);
            match (encoding_of(*id)?, value) {
                (PropertyEncoding::Byte, MqttPropertyValue::Number(number)) => {
                    block.put_u8(*number as u8);
                }
                (PropertyEncoding::TwoByteInteger, MqttPropertyValue::Number(number)) => {
                    block.put_u16(*number as u16);
                }
                (PropertyEncoding::FourByteInteger, MqttPropertyValue::Number(number)) => {
                    block.put_u32(*number);
                }
                (PropertyEncoding::VariableInteger, MqttPropertyValue::Number(number)) => {
                    write_remaining_length(&mut block, *number as usize)?;
                }
                (PropertyEncoding::Text, MqttPropertyValue::Text(text)) => {
                    write_text(&mut block, text)?;
                }
                (PropertyEncoding::Bytes, MqttPropertyValue::Bytes(bytes)) => {
                    write_mqtt_bytes(&mut block, bytes)?;
                }
                (PropertyEncoding::Pair, MqttPropertyValue::Pair(name, text)) => {
                    write_text(&mut block, name)?;
                    write_text(&mut block, text)?;
                }
                _ => return Err(Error::MalformedPacket),
            }
        }
        write_remaining_length(out, block.len())?;
        out.extend_from_slice(&block);
        Ok(())
    }

    pub(crate) fn number(&self, id: MqttPropertyId) -> Option<u32> {
        self.0.iter().find_map(|(property, value)| match value {
            MqttPropertyValue::Number(number) if *property == id => Some(*number),
            _ => None,
        })
    }

    pub(crate) fn text(&self, id: MqttPropertyId) -> Option<&str> {
        self.0.iter().find_map(|(property, value)| match value {
            MqttPropertyValue::Text(text) if *property == id => Some(&**text),
            _ => None,
        })
    }
}

/// Writes an MQTT string, which must not contain NUL.
pub(crate) fn write_text(out: &mut BytesMut, text: &str) -> Result<(), Error> {
    if text.contains('\0') {
        return Err(Error::MalformedPacket);
    }
    write_mqtt_string(out, text)
}
