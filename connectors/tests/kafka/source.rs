//! Runs the source contract suite and tests consumer group rebalancing.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{
    ConnectorError, Message, Position, ReadLimit, ReadOutcome, Source, SourceContext,
    SourceFactory, SourceOpener, SourceReport,
    testkit::{SourceDriver, check_source},
};
use hermod_testkit::{KafkaTestBroker, KafkaTestRecord};
use serde_json::{Value, json};
use tokio::sync::MutexGuard;

use super::{killable_server, shared};

pub(super) const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

pub(super) fn factory(config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source("kafka").expect("`kafka` is registered");
    match entry.configure(config).expect("the configuration is valid") {
        SourceOpener::Pull(factory) => factory,
        SourceOpener::Push { .. } => panic!("not a pull source"),
    }
}

pub(super) async fn open(
    server: &KafkaTestBroker,
    topic: &str,
    overrides: Value,
    position: Option<Position>,
) -> KafkaTestReader {
    let mut config = json!({"brokers": [server.address()], "topics": [topic]});
    let (Value::Object(fields), Value::Object(overrides)) = (&mut config, overrides) else {
        panic!("a configuration is an object");
    };
    fields.extend(overrides);
    let cx = SourceContext {
        workflow: topic.into(),
        source: "s".into(),
        generation: 1,
    };
    let opened = factory(&config).open(position.clone(), cx).await;
    KafkaTestReader {
        source: opened.unwrap_or_else(|error| panic!("{}", error.report())),
        position,
    }
}

/// Drives a source the way the engine does.
pub(super) struct KafkaTestReader {
    pub(super) source: Box<dyn Source>,
    pub(super) position: Option<Position>,
}

impl KafkaTestReader {
    /// Reads until messages arrive, and acknowledges them.
    async fn next(&mut self) -> Vec<Message> {
        let next = self.try_next().await;
        next.unwrap_or_else(|error| panic!("{}", error.report()))
    }

    pub(super) async fn try_next(&mut self) -> Result<Vec<Message>, ConnectorError> {
        loop {
            let ReadOutcome::Batch(batch) = self.source.read(LIMIT).await? else {
                panic!("unexpected end of topic");
            };
            match &mut self.position {
                Some(position) => position.merge(&batch.position),
                None => self.position = Some(batch.position.clone()),
            }
            self.source.acknowledge(&batch.position).await.unwrap();
            if !batch.messages.is_empty() {
                return Ok(batch.messages);
            }
        }
    }

    /// Keeps reading until the closure finds a value in the source's report.
    pub(super) async fn wait_for_report<T>(
        &mut self,
        probe: impl Fn(&SourceReport) -> Option<T>,
    ) -> T {
        loop {
            if let Some(value) = probe(&self.source.report()) {
                return value;
            }
            let read = self.source.read(LIMIT);
            drop(tokio::time::timeout(Duration::from_millis(50), read).await);
        }
    }

    pub(super) async fn read(&mut self, count: usize) -> Vec<Message> {
        let mut messages = Vec::new();
        while messages.len() < count {
            messages.extend(self.next().await);
        }
        messages
    }
}

/// Creates topics on the killable broker, which the suite restarts.
struct KafkaSourceDriver {
    server: MutexGuard<'static, KafkaTestBroker>,
    resets: usize,
    produced: usize,
}

impl KafkaSourceDriver {
    fn name(&self) -> String {
        format!("source-{}", self.resets)
    }
}

#[async_trait]
impl SourceDriver for KafkaSourceDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        self.resets += 1;
        self.server.create(&self.name(), 1, &[]);
        factory(&json!({
            "brokers": [self.server.address()],
            "topics": [self.name()],
            "group_id": self.name(),
        }))
    }

    async fn produce(&mut self, count: usize) {
        let numbers = self.produced..self.produced + count;
        let records =
            numbers.map(|number| KafkaTestRecord::new("key", &format!("record {number}")));
        let records: Vec<KafkaTestRecord> = records.collect();
        self.server.produce(&self.name(), &records);
        self.produced += count;
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }

    fn identity(&self, message: &Message) -> (String, Bytes) {
        (message.id.to_string(), message.payload.bytes())
    }

    async fn forget(&mut self) -> bool {
        self.server.forget(&self.name(), 0, -1);
        true
    }
}

#[tokio::test]
async fn source_kafka() {
    let mut driver = KafkaSourceDriver {
        server: killable_server().await,
        resets: 0,
        produced: 0,
    };
    check_source(&mut driver).await;
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn shares_a_group_with_a_member_that_uses_an_eager_assignor() {
    let server = shared();
    for assignor in ["RangeAssignor", "RoundRobinAssignor"] {
        server.create(assignor, 4, &[]);
        server.join_with_assignor(assignor, assignor, assignor);
        let mut reader = open(server, assignor, json!({"group_id": assignor}), None).await;
        while server.assigned(assignor) != 2 {
            let read = tokio::time::timeout(Duration::from_millis(200), reader.next()).await;
            assert!(read.is_err(), "no new messages: {read:?}");
        }
        let records = (0..4).map(|partition| KafkaTestRecord {
            partition: Some(partition),
            ..KafkaTestRecord::new("k", "v")
        });
        server.produce(assignor, &records.collect::<Vec<_>>());
        let ours = reader.read(2).await;
        let mut ids: Vec<_> = ours.iter().map(|message| message.id.to_string()).collect();
        let theirs = server.leave(assignor, 2).into_iter();
        ids.extend(theirs.map(|record| format!("{assignor}/{}/0", record.partition.unwrap())));
        ids.sort();
        assert_eq!(ids, [0, 1, 2, 3].map(|n| format!("{assignor}/{n}/0")));
        reader.source.close().await.unwrap();
    }
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn moved_partition_has_one_owner_and_only_its_offset_is_dropped() {
    let server = shared();
    server.create("shared-out", 4, &[]);
    let record = |partition: i32, value: &str| KafkaTestRecord {
        partition: Some(partition),
        ..KafkaTestRecord::new("k", value)
    };
    let round = |value: &str| -> Vec<KafkaTestRecord> {
        (0..4).map(|partition| record(partition, value)).collect()
    };
    server.produce("shared-out", &round("first"));
    let mut reader = open(server, "shared-out", json!({"group_id": "both"}), None).await;
    assert_eq!(reader.read(4).await.len(), 4);
    server.join("both", "shared-out");
    while server.assigned("both") < 2 {
        // A revocation arrives as a batch without messages.
        let read = tokio::time::timeout(std::time::Duration::from_millis(200), reader.next()).await;
        assert!(read.is_err(), "no new messages: {read:?}");
    }
    let parts = reader
        .position
        .as_ref()
        .and_then(Position::settled)
        .unwrap();
    assert_eq!(parts.parts().count(), 2, "{}", parts.text());
    server.produce("shared-out", &round("second"));
    let mut ids: Vec<String> = Vec::new();
    while ids.len() < 2 {
        ids.extend(
            reader
                .next()
                .await
                .iter()
                .map(|message| message.id.to_string()),
        );
    }
    let other_records = server.leave("both", 2);
    let other_records = other_records.iter().map(|record| {
        assert_eq!(
            record.value.as_deref(),
            Some(&b"second"[..]),
            "the other consumer reread a committed record"
        );
        format!("shared-out/{}/{}", record.partition.unwrap(), record.offset)
    });
    ids.extend(other_records);
    ids.sort();
    assert_eq!(
        ids,
        [
            "shared-out/0/1",
            "shared-out/1/1",
            "shared-out/2/1",
            "shared-out/3/1"
        ]
    );
    reader.source.close().await.unwrap();
}
