//! Tests the sink contract suite itself: a correct sink passes, and a sink with any one defect
//! fails.

use std::{
    collections::BTreeMap,
    panic::AssertUnwindSafe,
    sync::{Mutex, MutexGuard},
};

use super::*;
use crate::{
    CommittedOffset, ConnectorLocality, ConnectorSpec, ConnectorStability, SinkDurability,
};

#[derive(Clone, Copy, Debug, PartialEq)]
enum SinkDefect {
    None,
    DropsLastRecord,
    Reorders,
    RejectsWholeBatch,
    ReportsTooFewOutcomes,
    CorruptsNumbers,
    WritesDuplicates,
    LosesDataOnRestart,
    AllowsStaleOwner,
}

#[derive(Default)]
struct MockTable {
    rows: Vec<(u64, TargetEffect)>,
    last: Option<u64>,
    epoch: u64,
}

#[derive(Clone)]
struct MockTableFactory {
    table: Arc<Mutex<MockTable>>,
    guarantee: DeliveryGuarantee,
    defect: SinkDefect,
}

struct MockTableSink {
    factory: MockTableFactory,
    epoch: u64,
    committed: Vec<CommittedOffset>,
}

type FactoryFuture<'a, T> =
    std::pin::Pin<Box<dyn std::future::Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

fn fenced() -> ConnectorError {
    ConnectorError::new(ErrorKind::Fenced, "a newer owner is there")
}

fn accepts(payload: &[u8]) -> bool {
    std::str::from_utf8(payload).is_ok()
}

impl MockTableFactory {
    fn table(&self) -> MutexGuard<'_, MockTable> {
        self.table.lock().unwrap()
    }
}

impl SinkFactory for MockTableFactory {
    fn spec(&self) -> ConnectorSpec {
        ConnectorSpec {
            kind: "shelf",
            title: "Shelf",
            summary: "A table in memory.",
            stability: ConnectorStability::Experimental,
            locality: ConnectorLocality::Node,
            confirms: SinkDurability::Durable,
            repeats: DeliveryGuarantee::Transactional,
            rereadable: false,
            partial: false,
        }
    }

    fn repeats(&self) -> DeliveryGuarantee {
        self.guarantee
    }

    fn open(&self, cx: SinkContext) -> FactoryFuture<'_, Box<dyn Sink>> {
        Box::pin(async move {
            let mut table = self.table();
            if self.guarantee == DeliveryGuarantee::Transactional && cx.epoch < table.epoch {
                return Err(fenced());
            }
            table.epoch = table.epoch.max(cx.epoch);
            let committed = table.last.map(|last| CommittedOffset {
                stream: cx.stream.clone(),
                epoch: table.epoch,
                last,
                position: None,
            });
            let sink: Box<dyn Sink> = Box::new(MockTableSink {
                factory: self.clone(),
                epoch: cx.epoch,
                committed: committed.into_iter().collect(),
            });
            Ok(sink)
        })
    }

    fn probe(&self) -> FactoryFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }
}

#[async_trait]
impl Sink for MockTableSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let MockTableFactory {
            guarantee, defect, ..
        } = self.factory;
        let mut table = self.factory.table();
        let is_stale = guarantee == DeliveryGuarantee::Transactional && self.epoch < table.epoch;
        if is_stale && defect != SinkDefect::AllowsStaleOwner {
            return Err(fenced());
        }
        let mut outcomes = Vec::new();
        for record in &batch.records {
            let mut payload = record.message.payload.bytes().to_vec();
            if !accepts(&payload) {
                let reason = "not UTF-8".to_owned();
                outcomes.push(RecordOutcome::Rejected { reason });
                continue;
            }
            outcomes.push(RecordOutcome::Written);
            if defect == SinkDefect::CorruptsNumbers
                && let Ok(value) = serde_json::from_slice::<BTreeMap<String, f64>>(&payload)
            {
                payload = serde_json::to_vec(&value).unwrap();
            }
            let is_duplicate = table.last.is_some_and(|last| record.seq <= last);
            if is_duplicate
                && guarantee > DeliveryGuarantee::AtLeastOnce
                && defect != SinkDefect::WritesDuplicates
            {
                continue;
            }
            let id = record.message.id.clone();
            table.rows.push((record.seq, TargetEffect { id, payload }));
        }
        table.last = table.last.max(Some(batch.token.last));
        match defect {
            SinkDefect::DropsLastRecord => drop(table.rows.pop()),
            SinkDefect::Reorders => table.rows.reverse(),
            SinkDefect::RejectsWholeBatch
                if outcomes
                    .iter()
                    .any(|outcome| *outcome != RecordOutcome::Written) =>
            {
                let reason = "not UTF-8".to_owned();
                outcomes.fill(RecordOutcome::Rejected { reason });
            }
            SinkDefect::ReportsTooFewOutcomes => drop(outcomes.pop()),
            _ => {}
        }
        Ok(SinkWriteResult::Each(outcomes))
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    fn committed(&self) -> &[CommittedOffset] {
        &self.committed
    }
}

struct MockTableDriver {
    guarantee: DeliveryGuarantee,
    defect: SinkDefect,
    factory: Option<MockTableFactory>,
}

#[async_trait]
impl SinkDriver for MockTableDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        let fresh = MockTableFactory {
            table: Arc::default(),
            guarantee: self.guarantee,
            defect: self.defect,
        };
        self.factory = Some(fresh.clone());
        Arc::new(fresh)
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let table = self.factory.as_ref().unwrap().table();
        table
            .rows
            .iter()
            .map(|(_, effect)| effect.clone())
            .collect()
    }

    fn form(&self, payload: &[u8]) -> Option<Vec<u8>> {
        accepts(payload).then(|| payload.to_vec())
    }

    async fn restart(&mut self) -> bool {
        if self.defect == SinkDefect::LosesDataOnRestart {
            self.factory.as_ref().unwrap().table().rows.pop();
        }
        true
    }
}

fn passes_suite(guarantee: DeliveryGuarantee, defect: SinkDefect) -> bool {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .unwrap();
    let mut driver = MockTableDriver {
        guarantee,
        defect,
        factory: None,
    };
    let run = || runtime.block_on(check_sink(&mut driver));
    std::panic::catch_unwind(AssertUnwindSafe(run)).is_ok()
}

#[test]
fn correct_sink_passes_with_every_delivery_guarantee() {
    for guarantee in [
        DeliveryGuarantee::AtLeastOnce,
        DeliveryGuarantee::Idempotent,
        DeliveryGuarantee::Transactional,
    ] {
        assert!(passes_suite(guarantee, SinkDefect::None), "{guarantee:?}");
    }
}

#[test]
fn suite_detects_each_defect() {
    for defect in [
        SinkDefect::DropsLastRecord,
        SinkDefect::Reorders,
        SinkDefect::RejectsWholeBatch,
        SinkDefect::ReportsTooFewOutcomes,
        SinkDefect::CorruptsNumbers,
        SinkDefect::WritesDuplicates,
        SinkDefect::LosesDataOnRestart,
        SinkDefect::AllowsStaleOwner,
    ] {
        assert!(
            !passes_suite(DeliveryGuarantee::Transactional, defect),
            "{defect:?} not detected"
        );
    }
}
