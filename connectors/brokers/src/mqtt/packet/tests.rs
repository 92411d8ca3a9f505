use super::{
    properties::{
        CONTENT_TYPE, CORRELATION_DATA, MESSAGE_EXPIRY, MqttPropertyValue, USER_PROPERTY,
    },
    *,
};

fn pair(name: &str, text: &str) -> (u8, MqttPropertyValue) {
    (
        USER_PROPERTY,
        MqttPropertyValue::Pair(name.into(), text.into()),
    )
}

fn message(properties: Vec<(u8, MqttPropertyValue)>) -> PublishPacket {
    PublishPacket {
        is_duplicate: true,
        qos: 2,
        retain: true,
        topic: "a/é".into(),
        id: 513,
        properties: MqttProperties(properties),
        payload: Bytes::from(vec![7; 300]),
        malformed: None,
    }
}

#[test]
fn i13_malformed_topic_or_property_is_dead_lettered_and_next_packet_is_read() {
    let packets: [(&[u8], &str); 3] = [
        (b"\x32\x09\0\x02a\xff\0\x07\0hi", "topic"),
        (b"\x32\x09\0\x02a\0\0\x07\0hi", "topic"),
        (
            b"\x32\x10\0\x02ab\0\x07\x07\x26\0\x01\xff\0\x01vhi",
            "properties",
        ),
    ];
    for (packet, part) in packets {
        let mut stream = BytesMut::from(&[packet, b"\xd0\0"].concat()[..]);
        let Ok(Some(IncomingMqttPacket::Publish(publish))) = MqttVersion::V5.read(&mut stream)
        else {
            panic!("cannot parse {packet:?}");
        };
        assert_eq!((publish.id, &publish.payload[..]), (7, &b"hi"[..]));
        let message = crate::mqtt::headers::to_message("1".into(), publish);
        assert!(message.unreadable().unwrap().contains(part));
        assert_eq!(
            MqttVersion::V5.read(&mut stream).unwrap(),
            Some(IncomingMqttPacket::PingResp)
        );
    }
}

#[test]
fn publish_round_trips_when_received_byte_by_byte() {
    let properties = vec![
        (MESSAGE_EXPIRY, MqttPropertyValue::Number(60)),
        (CONTENT_TYPE, MqttPropertyValue::Text("text/plain".into())),
        (
            CORRELATION_DATA,
            MqttPropertyValue::Bytes(Bytes::from_static(b"\xff\0")),
        ),
        pair("trace", "1"),
        pair("trace", "2"),
        (0x0b, MqttPropertyValue::Number(200)),
    ];
    for (version, properties) in [(MqttVersion::V5, properties), (MqttVersion::V3, vec![])] {
        let message = message(properties);
        let bytes = version.publish(&message).unwrap();
        let mut stream = BytesMut::new();
        for (index, byte) in bytes.iter().enumerate() {
            assert_eq!(version.read(&mut stream).unwrap(), None, "at {index}");
            stream.put_u8(*byte);
        }
        stream.put_slice(&PINGREQ);
        let packet = version.read(&mut stream).unwrap();
        assert_eq!(packet, Some(IncomingMqttPacket::Publish(message)));
        assert_eq!(stream, PINGREQ);
    }
}

#[test]
fn parses_nonstandard_reason_codes() {
    let read = |version: MqttVersion, bytes: &[u8]| {
        let read = version.read(&mut BytesMut::from(bytes)).unwrap();
        read.expect("complete packet")
    };
    let reason = |code| MqttReason { code, text: None };
    for (bytes, expected) in [
        (
            &[0x40, 2, 1, 2][..],
            IncomingMqttPacket::PublishAck(PublishAckKind::Ack, 258, reason(0)),
        ),
        (
            &[0x40, 3, 0, 7, 0x95],
            IncomingMqttPacket::PublishAck(PublishAckKind::Ack, 7, reason(0x95)),
        ),
        (
            &[0x50, 4, 0, 7, 0xfe, 0],
            IncomingMqttPacket::PublishAck(PublishAckKind::Received, 7, reason(0xfe)),
        ),
        (&[0xe0, 0], IncomingMqttPacket::Disconnect(reason(0))),
        (
            &[0xe0, 1, 0x8e],
            IncomingMqttPacket::Disconnect(reason(0x8e)),
        ),
        (
            &[0x90, 5, 0, 1, 0, 1, 0x87],
            IncomingMqttPacket::SubAck(1, vec![1, 0x87]),
        ),
    ] {
        assert_eq!(read(MqttVersion::V5, bytes), expected);
    }
    // A server that does not support MQTT 5 replies in its own protocol version.
    let rejected = read(MqttVersion::V5, &[0x20, 2, 0, 1]);
    assert!(matches!(rejected, IncomingMqttPacket::ConnAck { reason, .. } if reason.code == 1));
    let granted = read(MqttVersion::V3, &[0x90, 3, 0, 1, 0x80]);
    assert_eq!(granted, IncomingMqttPacket::SubAck(1, vec![0x80]));
}

#[test]
fn malformed_packets_return_errors_without_panicking() {
    for version in [MqttVersion::V3, MqttVersion::V5] {
        for bytes in [
            &[0x30, 0][..],
            &[0x30, 2, 0, 9],
            &[0x32, 5, 0, 1, b'a', 0, 0],
            &[0x36, 5, 0, 1, b'a', 0, 1],
            &[0x40, 1, 0],
            &[0x00, 0],
            &[0x30, 0xff, 0xff, 0xff, 0xff, 1],
        ] {
            let result = version.read(&mut BytesMut::from(bytes));
            assert!(result.is_err(), "{version:?} {bytes:?}: {result:?}");
        }
    }
    let truncated = [0x30, 5, 0, 1, b'a', 9, 3];
    assert!(
        MqttVersion::V5
            .read(&mut BytesMut::from(&truncated[..]))
            .is_err()
    );
    let mut nul_topic = message(vec![]);
    nul_topic.topic = "a\0".into();
    assert!(MqttVersion::V5.publish(&nul_topic).is_err());
}
