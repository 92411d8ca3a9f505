//! Messages whose properties are valid AMQP, but not UTF-8.

use hermod_testkit::RabbitMqTestBroker;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::{AmqpTestClient, RabbitmqTestReader, config, payload, unique_name};

const BINARY: &[u8] = b"\x9f\xfe\x01";

/// A publisher that writes raw frames, because no Rust client can send such properties.
struct RawPublisher(TcpStream);

fn short_string(bytes: &[u8]) -> Vec<u8> {
    [&[bytes.len() as u8], bytes].concat()
}

fn long_string(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

impl RawPublisher {
    async fn connect(port: u16) -> Self {
        let mut this = Self(TcpStream::connect(("127.0.0.1", port)).await.unwrap());
        this.0.write_all(b"AMQP\0\0\x09\x01").await.unwrap();
        this.expect_method([0, 10, 0, 10]).await;
        let login = [
            long_string(b""),
            short_string(b"PLAIN"),
            long_string(b"\0guest\0guest"),
            short_string(b"en_US"),
        ];
        this.send_frame(1, 0, &[&[0, 10, 0, 11], &login.concat()])
            .await;
        this.expect_method([0, 10, 0, 30]).await;
        this.send_frame(1, 0, &[&[0, 10, 0, 31, 0, 9, 0, 2, 0, 0, 0, 0]])
            .await;
        this.send_frame(1, 0, &[&[0, 10, 0, 40], &short_string(b"/"), &[0, 0]])
            .await;
        this.expect_method([0, 10, 0, 41]).await;
        this.send_frame(1, 1, &[&[0, 20, 0, 10, 0]]).await;
        this.expect_method([0, 20, 0, 11]).await;
        this.send_frame(1, 1, &[&[0, 85, 0, 10, 0]]).await;
        this.expect_method([0, 85, 0, 11]).await;
        this
    }

    async fn send_frame(&mut self, kind: u8, channel: u8, parts: &[&[u8]]) {
        let frame = [
            &[kind, 0, channel][..],
            &long_string(&parts.concat()),
            &[0xce],
        ]
        .concat();
        self.0.write_all(&frame).await.unwrap();
    }

    async fn expect_method(&mut self, method: [u8; 4]) {
        self.0.read_exact(&mut [0; 3]).await.unwrap();
        let mut frame = vec![0; self.0.read_u32().await.unwrap() as usize + 1];
        self.0.read_exact(&mut frame).await.unwrap();
        assert_eq!(frame[..4], method, "{}", String::from_utf8_lossy(&frame));
    }

    /// Publishes a message with the properties indicated by `flags`, and waits for the confirm.
    async fn publish(&mut self, queue: &str, (flags, properties): (u16, &[u8]), body: &str) {
        self.send_frame(
            1,
            1,
            &[
                &[0, 60, 0, 40, 0, 0, 0],
                &short_string(queue.as_bytes()),
                &[0],
            ],
        )
        .await;
        let size = (body.len() as u64).to_be_bytes();
        self.send_frame(
            2,
            1,
            &[&[0, 60, 0, 0], &size, &flags.to_be_bytes(), properties],
        )
        .await;
        self.send_frame(3, 1, &[body.as_bytes()]).await;
        self.expect_method([0, 60, 0, 80]).await;
    }
}

#[tokio::test]
async fn i13_binary_property_or_header_name_produces_one_dead_letter() {
    let server = RabbitMqTestBroker::shared().read().await;
    let (client, queue) = (
        AmqpTestClient::connect(&server).await,
        unique_name("binary"),
    );
    client.declare(&queue, "classic", &[]).await;
    let table = |name: &[u8], value: &[u8]| long_string(&[&short_string(name), value].concat());
    let nested = |name: &[u8], inner: Vec<u8>| table(name, &[&b"F"[..], &inner].concat());
    let deeply_nested = (0..70).fold(long_string(b""), |inner, _| nested(b"n", inner));
    let cases = [
        (15, short_string(BINARY), "content_type"),
        (14, short_string(BINARY), "content_encoding"),
        (13, table(BINARY, b"t\x01"), "header name"),
        (13, nested(b"outer", table(BINARY, b"V")), "header name"),
        (13, deeply_nested, "nested too deeply"),
        (10, short_string(BINARY), "correlation_id"),
        (9, short_string(BINARY), "reply_to"),
        (7, short_string(BINARY), "message_id"),
        (5, short_string(BINARY), "type"),
        (3, short_string(BINARY), "app_id"),
        (2, short_string(BINARY), "cluster_id"),
    ];
    let mut publisher = RawPublisher::connect(server.port()).await;
    for (bit, property, field) in &cases {
        publisher.publish(&queue, (1 << bit, property), field).await;
        publisher.publish(&queue, (0, b""), "fine").await;
    }
    let config = config(server.port(), &json!({"queue_name": queue}));
    let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, None).await;
    let messages = reader.messages(2 * cases.len()).await;
    for (pair, (_, _, field)) in messages.chunks(2).zip(&cases) {
        let reason = pair[0].unreadable().expect(field);
        assert!(
            reason.contains(field) && reason.contains(&queue),
            "{reason}"
        );
        assert_eq!(payload(&pair[0]), *field);
        assert_eq!((pair[1].unreadable(), &*payload(&pair[1])), (None, "fine"));
    }
    reader.acknowledge().await;
    reader.close().await;
    assert!(client.list(&queue).await.is_empty());
}
