//! Messages whose properties are valid AMQP, but not UTF-8.

use hermod_testkit::RabbitMq;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::{Peer, Reader, config, fresh, payload};

const BINARY: &[u8] = b"\x9f\xfe\x01";

/// A publisher that writes frames by hand, as no Rust client sends such properties.
struct RawPublisher(TcpStream);

fn short(bytes: &[u8]) -> Vec<u8> {
    [&[bytes.len() as u8], bytes].concat()
}

fn long(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

impl RawPublisher {
    async fn connect(port: u16) -> Self {
        let mut this = Self(TcpStream::connect(("127.0.0.1", port)).await.unwrap());
        this.0.write_all(b"AMQP\0\0\x09\x01").await.unwrap();
        this.expect([0, 10, 0, 10]).await;
        let login = [
            long(b""),
            short(b"PLAIN"),
            long(b"\0guest\0guest"),
            short(b"en_US"),
        ];
        this.frame(1, 0, &[&[0, 10, 0, 11], &login.concat()]).await;
        this.expect([0, 10, 0, 30]).await;
        this.frame(1, 0, &[&[0, 10, 0, 31, 0, 9, 0, 2, 0, 0, 0, 0]])
            .await;
        this.frame(1, 0, &[&[0, 10, 0, 40], &short(b"/"), &[0, 0]])
            .await;
        this.expect([0, 10, 0, 41]).await;
        this.frame(1, 1, &[&[0, 20, 0, 10, 0]]).await;
        this.expect([0, 20, 0, 11]).await;
        this.frame(1, 1, &[&[0, 85, 0, 10, 0]]).await;
        this.expect([0, 85, 0, 11]).await;
        this
    }

    async fn frame(&mut self, kind: u8, channel: u8, parts: &[&[u8]]) {
        let frame = [&[kind, 0, channel][..], &long(&parts.concat()), &[0xce]].concat();
        self.0.write_all(&frame).await.unwrap();
    }

    async fn expect(&mut self, method: [u8; 4]) {
        self.0.read_exact(&mut [0; 3]).await.unwrap();
        let mut frame = vec![0; self.0.read_u32().await.unwrap() as usize + 1];
        self.0.read_exact(&mut frame).await.unwrap();
        assert_eq!(frame[..4], method, "{}", String::from_utf8_lossy(&frame));
    }

    /// Publishes a message with the properties that `flags` announces, and waits for its confirmation.
    async fn publish(&mut self, queue: &str, (flags, properties): (u16, &[u8]), body: &str) {
        self.frame(
            1,
            1,
            &[&[0, 60, 0, 40, 0, 0, 0], &short(queue.as_bytes()), &[0]],
        )
        .await;
        let size = (body.len() as u64).to_be_bytes();
        self.frame(
            2,
            1,
            &[&[0, 60, 0, 0], &size, &flags.to_be_bytes(), properties],
        )
        .await;
        self.frame(3, 1, &[body.as_bytes()]).await;
        self.expect([0, 60, 0, 80]).await;
    }
}

#[tokio::test]
async fn i13_a_binary_property_or_header_name_makes_one_dead_letter() {
    let server = RabbitMq::shared().read().await;
    let (peer, queue) = (Peer::of(&server).await, fresh("binary"));
    peer.declare(&queue, "classic", &[]).await;
    let table = |name: &[u8], value: &[u8]| long(&[&short(name), value].concat());
    let nested = |name: &[u8], inner: Vec<u8>| table(name, &[&b"F"[..], &inner].concat());
    let deep = (0..70).fold(long(b""), |inner, _| nested(b"n", inner));
    let cases = [
        (15, short(BINARY), "content_type"),
        (14, short(BINARY), "content_encoding"),
        (13, table(BINARY, b"t\x01"), "header name"),
        (13, nested(b"outer", table(BINARY, b"V")), "header name"),
        (13, deep, "nested too deeply"),
        (10, short(BINARY), "correlation_id"),
        (9, short(BINARY), "reply_to"),
        (7, short(BINARY), "message_id"),
        (5, short(BINARY), "type"),
        (3, short(BINARY), "app_id"),
        (2, short(BINARY), "cluster_id"),
    ];
    let mut publisher = RawPublisher::connect(server.port()).await;
    for (bit, property, field) in &cases {
        publisher.publish(&queue, (1 << bit, property), field).await;
        publisher.publish(&queue, (0, b""), "fine").await;
    }
    let config = config(server.port(), &json!({"queue_name": queue}));
    let mut reader = Reader::open("rabbitmq_queue", &config, None).await;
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
    assert!(peer.list(&queue).await.is_empty());
}
