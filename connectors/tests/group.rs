//! Sink groups (failover and round robin) while a member is down.

use std::{
    collections::BTreeSet,
    future::Future,
    pin::Pin,
    sync::{Arc, Mutex},
    time::Duration,
};

use async_trait::async_trait;
use hermod_sdk::{
    Batch, BatchToken, ConnectorError, ConnectorSpec, DeliveryGuarantee, ErrorKind, Message,
    RecordOutcome, Sink, SinkContext, SinkFactory, SinkGroupMember, SinkOwnership, SinkRecord,
    SinkWriteResult,
};
use serde_json::{Value, json};

type OpenFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// An in-memory sink that can be taken down.
#[derive(Clone, Default)]
struct MockSink(Arc<Mutex<MockSinkState>>);

#[derive(Default)]
struct MockSinkState {
    written: Vec<u64>,
    is_down: bool,
    /// Messages that it asks to have retried.
    busy: BTreeSet<u64>,
    /// Messages that it rejects permanently.
    rejected: BTreeSet<u64>,
}

impl MockSink {
    fn set(&self, change: impl FnOnce(&mut MockSinkState)) {
        change(&mut self.0.lock().unwrap());
    }

    fn written(&self) -> Vec<u64> {
        self.0.lock().unwrap().written.clone()
    }

    fn check_available(&self) -> Result<(), ConnectorError> {
        if self.0.lock().unwrap().is_down {
            return Err(ConnectorError::new(ErrorKind::Unavailable, "switched off"));
        }
        Ok(())
    }
}

#[async_trait]
impl Sink for MockSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.check_available()?;
        let mut state = self.0.lock().unwrap();
        let outcomes = batch.records.iter().map(|record| {
            if state.rejected.contains(&record.seq) {
                let reason = "never".to_owned();
                return RecordOutcome::Rejected { reason };
            }
            if state.busy.contains(&record.seq) {
                let reason = "busy".to_owned();
                return RecordOutcome::Retry {
                    reason,
                    after: None,
                };
            }
            state.written.push(record.seq);
            RecordOutcome::Written
        });
        Ok(SinkWriteResult::Each(outcomes.collect()))
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.check_available()
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

impl SinkFactory for MockSink {
    fn spec(&self) -> ConnectorSpec {
        hermod_connectors::sink("stdout").unwrap().spec
    }

    fn repeats(&self) -> DeliveryGuarantee {
        DeliveryGuarantee::AtLeastOnce
    }

    fn open(&self, _: SinkContext) -> OpenFuture<'_, Box<dyn Sink>> {
        Box::pin(async {
            self.check_available()?;
            let sink: Box<dyn Sink> = Box::new(self.clone());
            Ok(sink)
        })
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { self.check_available() })
    }
}

fn group(kind: &str, config: &Value, sinks: &[&MockSink]) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink(kind).unwrap();
    let group = entry.configure(config).unwrap();
    let members = group.members().into_iter().zip(sinks);
    let members =
        members.map(|(member, sink)| SinkGroupMember::new(member.id, Arc::new((*sink).clone())));
    group.over(members.collect()).unwrap()
}

fn failover(sinks: &[&MockSink]) -> Arc<dyn SinkFactory> {
    let config = json!({"primary_id": "a", "fallback_ids": ["b"], "check_interval_ms": 100});
    group("failover", &config, sinks)
}

async fn open(factory: &dyn SinkFactory) -> Box<dyn Sink> {
    let cx = SinkContext {
        workflow: "orders".into(),
        sink: "out".into(),
        stream: "orders/1".into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };
    factory.open(cx).await.unwrap()
}

fn batch(numbers: std::ops::RangeInclusive<u64>) -> Batch {
    let (first, last) = (*numbers.start(), *numbers.end());
    let records = numbers.map(|seq| SinkRecord {
        seq,
        message: Message::new(format!("m{seq}"), "{}"),
    });
    Batch {
        records: records.collect(),
        token: BatchToken {
            stream: "orders/1".into(),
            epoch: 1,
            first,
            last,
            position: None,
        },
    }
}

#[tokio::test]
async fn fallback_takes_over_until_primary_recovers() {
    let (a, b) = (MockSink::default(), MockSink::default());
    let factory = failover(&[&a, &b]);
    let mut sink = open(&*factory).await;
    assert_eq!(
        sink.write(&batch(1..=2)).await.unwrap(),
        SinkWriteResult::All
    );
    a.set(|a| a.is_down = true);
    assert_eq!(
        sink.write(&batch(3..=4)).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!((a.written(), b.written()), (vec![1, 2], vec![3, 4]));
    a.set(|a| a.is_down = false);
    let mut next = 5;
    while a.written().len() == 2 {
        assert_eq!(
            sink.write(&batch(next..=next)).await.unwrap(),
            SinkWriteResult::All
        );
        next += 1;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let mut all_written = [a.written(), b.written()].concat();
    all_written.sort_unstable();
    assert_eq!(all_written, (1..next).collect::<Vec<_>>());
    sink.close().await.unwrap();
}

#[tokio::test]
async fn group_opens_if_any_member_is_available() {
    let (a, b) = (MockSink::default(), MockSink::default());
    a.set(|a| a.is_down = true);
    let factory = failover(&[&a, &b]);
    factory.probe().await.unwrap();
    let mut sink = open(&*factory).await;
    assert_eq!(
        sink.write(&batch(1..=1)).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(b.written(), [1]);
    let findings = factory.check().await.unwrap();
    assert_eq!(findings.len(), 1, "{findings:?}");
    assert!(
        findings[0].text.contains("`a`: switched off"),
        "{findings:?}"
    );
}

#[tokio::test]
async fn total_outage_names_every_member_and_ends_when_one_recovers() {
    let (a, b) = (MockSink::default(), MockSink::default());
    let factory = failover(&[&a, &b]);
    let mut sink = open(&*factory).await;
    a.set(|a| a.is_down = true);
    b.set(|b| b.is_down = true);
    let error = sink.write(&batch(1..=3)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    let report = error.report();
    assert!(report.contains("`a`: switched off") && report.contains("`b`: switched off"));
    b.set(|b| b.is_down = false);
    assert_eq!(
        sink.write(&batch(1..=3)).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(b.written(), [1, 2, 3]);
}

#[tokio::test]
async fn retryable_messages_fail_over_but_rejected_ones_do_not() {
    let (a, b) = (MockSink::default(), MockSink::default());
    a.set(|a| {
        a.busy.insert(2);
        a.rejected.insert(3);
    });
    let factory = failover(&[&a, &b]);
    let mut sink = open(&*factory).await;
    let SinkWriteResult::Each(outcomes) = sink.write(&batch(1..=4)).await.unwrap() else {
        panic!("expected one rejection");
    };
    let rejected = RecordOutcome::Rejected {
        reason: "never".to_owned(),
    };
    let written = RecordOutcome::Written;
    assert_eq!(
        outcomes,
        [written.clone(), written.clone(), rejected, written]
    );
    assert_eq!((a.written(), b.written()), (vec![1, 4], vec![2]));
}

#[tokio::test]
async fn round_robin_rotates_batches_and_skips_unavailable_members() {
    let sinks = [
        MockSink::default(),
        MockSink::default(),
        MockSink::default(),
    ];
    let [a, b, c] = &sinks;
    let config = json!({"sink_ids": ["a", "b", "c"], "check_interval_ms": 3_600_000});
    let factory = group("round_robin", &config, &[a, b, c]);
    let mut sink = open(&*factory).await;
    for number in 1..=4 {
        assert_eq!(
            sink.write(&batch(number..=number)).await.unwrap(),
            SinkWriteResult::All
        );
    }
    assert_eq!(
        (a.written(), b.written(), c.written()),
        (vec![1, 4], vec![2], vec![3])
    );
    b.set(|b| b.is_down = true);
    for number in 5..=8 {
        assert_eq!(
            sink.write(&batch(number..=number)).await.unwrap(),
            SinkWriteResult::All
        );
    }
    assert_eq!(b.written(), [2]);
    assert_eq!(
        (a.written(), c.written()),
        (vec![1, 4, 6, 8], vec![3, 5, 7])
    );
}

#[test]
fn rejects_duplicate_group_member() {
    let entry = hermod_connectors::sink("failover").unwrap();
    let config = json!({"primary_id": "a", "fallback_ids": ["b", "a"]});
    let problems = entry.configure(&config).err().unwrap();
    let problem = problems.iter().next().unwrap();
    assert_eq!(problem.pointer, "/fallback_ids/1");
    assert_eq!(problem.message, "sink `a` is listed twice");
}
