//! Messages that NATS stores and the client library cannot parse.

use std::time::Duration;

use async_nats::jetstream::stream::{Config, RetentionPolicy};
use hermod_testkit::NatsTestServer;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
    time::timeout,
};

use super::{NatsTestClient, NatsTestReader, no_overrides};

/// Publishes a message over a raw connection and waits for the stream's acknowledgment.
async fn publish_raw(server: &NatsTestServer, subject: &[u8], headers: &[u8], payload: &str) {
    let mut stream = TcpStream::connect(("127.0.0.1", server.port()))
        .await
        .unwrap();
    let headers = [b"NATS/1.0\r\n", headers, b"\r\n\r\n"].concat();
    let inbox = format!("inbox{}", stream.local_addr().unwrap().port());
    let start = format!("CONNECT {{\"headers\":true,\"verbose\":false}}\r\nSUB {inbox} 1\r\nHPUB ");
    let sizes = format!(
        " {inbox} {} {}\r\n",
        headers.len(),
        headers.len() + payload.len()
    );
    let parts = [
        start.as_bytes(),
        subject,
        sizes.as_bytes(),
        &headers,
        payload.as_bytes(),
        b"\r\n",
    ];
    stream.write_all(&parts.concat()).await.unwrap();
    let mut lines = BufReader::new(stream).lines();
    while !lines
        .next_line()
        .await
        .unwrap()
        .unwrap()
        .contains("\"seq\"")
    {}
}

#[tokio::test]
async fn i13_unreadable_subject_or_header_produces_one_dead_letter() {
    let server = NatsTestServer::shared();
    let client = NatsTestClient::connect(server).await;
    for retention in [
        RetentionPolicy::Limits,
        RetentionPolicy::Interest,
        RetentionPolicy::WorkQueue,
    ] {
        let name = client
            .create_stream(Config {
                retention,
                ..Config::default()
            })
            .await;
        let factory = client.source(&name, no_overrides());
        // An interest stream retains messages only while a consumer exists.
        drop(NatsTestReader::open(&*factory, None).await);
        let messages: [(&[u8], &[u8], &str); 7] = [
            (b"a", b"A: 1", "1"),
            (b"a", b"A: Ren\xe9", "!2"),
            (b"a", b"A: 1", "3"),
            (b"a", b"two words: 1", "!4"),
            (b"\xe9", b"A: 1", "!5"),
            (b"a", b"no colon", "!6"),
            (b"a", b"A: 1", "7"),
        ];
        for (subject, headers, payload) in messages {
            publish_raw(
                server,
                &[name.as_bytes(), b".", subject].concat(),
                headers,
                payload,
            )
            .await;
        }
        let (mut received, mut position) = (Vec::new(), None);
        let reading = async {
            // As the engine does: reopen at the stored position after every error.
            while received.len() < messages.len() {
                let mut reader = NatsTestReader::open(&*factory, position.take()).await;
                while received.len() < messages.len()
                    && let Ok(batch) = reader.read_batch().await
                {
                    received.extend(batch);
                }
                position = reader.position;
            }
        };
        let finished = timeout(Duration::from_mins(1), reading).await;
        assert!(
            finished.is_ok(),
            "{retention:?}: stuck after {}",
            received.len()
        );
        for (number, (message, (_, _, payload))) in (1..).zip(received.iter().zip(messages)) {
            assert_eq!(message.payload.bytes(), payload, "{retention:?}");
            let is_named = message
                .unreadable()
                .map(|reason| reason.contains(&format!("message {number} of stream `{name}`")));
            assert_eq!(
                is_named,
                payload.starts_with('!').then_some(true),
                "{retention:?} {payload}"
            );
        }
    }
}
