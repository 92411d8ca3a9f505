//! A scriptable in-memory sink.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use async_trait::async_trait;
use hermod_formats::internal::block::expand;
use hermod_sdk::{
    Batch, BlockStream, BlockWriteResult, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, ErrorKind, Message, Operation, ReadBack,
    ReadBackMessage, RecordOutcome, Sink, SinkCapabilities, SinkContext, SinkDurability,
    SinkFactory, SinkWriteResult, TableNotice, TargetRowId, TargetScan,
};

use super::OpenFuture;

/// Scripted response of the sink to one message.
#[derive(Clone, Debug)]
pub(crate) enum WriteAction {
    Write,
    Reject,
    Retry,
}

type WriteResponder = Box<dyn FnMut(&Message) -> WriteAction + Send>;
type FailureScript = VecDeque<ErrorKind>;

/// A sink that records the messages it writes and responds as the test scripts it.
#[derive(Clone)]
pub(crate) struct MemorySink {
    pub(crate) state: Arc<MemorySinkState>,
    spec: ConnectorSpec,
    capabilities: SinkCapabilities,
}

pub(crate) struct MemorySinkState {
    pub(crate) written: Mutex<Vec<Message>>,
    pub(crate) batches: Mutex<Vec<usize>>,
    /// Number of the written rows that arrived in blocks.
    pub(crate) block_rows: Mutex<usize>,
    /// Number of blocks in each write that was offered as blocks.
    pub(crate) block_writes: Mutex<Vec<usize>>,
    pub(crate) offsets: Mutex<Vec<hermod_sdk::BatchToken>>,
    responder: Mutex<WriteResponder>,
    /// Errors that fail an entire batch. Each write consumes one.
    pub(crate) failures: Mutex<FailureScript>,
    pub(crate) probe_fails: AtomicBool,
    /// Makes the next flush fail.
    pub(crate) flush_fails: AtomicBool,
    down: AtomicBool,
    /// Writes block while this is `false`.
    gate: tokio::sync::watch::Sender<bool>,
    pub(crate) events: Mutex<Vec<&'static str>>,
    pub(crate) committed: Mutex<Vec<hermod_sdk::CommittedOffset>>,
    /// Notices that the sink gives the next time it is asked.
    pub(crate) notices: Mutex<Vec<TableNotice>>,
}

impl MemorySink {
    pub(crate) fn new() -> Self {
        let state = MemorySinkState {
            written: Mutex::default(),
            batches: Mutex::default(),
            block_rows: Mutex::default(),
            block_writes: Mutex::default(),
            offsets: Mutex::default(),
            responder: Mutex::new(Box::new(|_| WriteAction::Write)),
            failures: Mutex::default(),
            probe_fails: AtomicBool::new(false),
            flush_fails: AtomicBool::new(false),
            down: AtomicBool::new(false),
            gate: tokio::sync::watch::Sender::new(true),
            events: Mutex::default(),
            committed: Mutex::default(),
            notices: Mutex::default(),
        };
        let spec = ConnectorSpec {
            kind: "memory",
            title: "Memory",
            summary: "Keeps messages for tests",
            stability: ConnectorStability::Stable,
            locality: ConnectorLocality::Any,
            confirms: SinkDurability::Durable,
            repeats: DeliveryGuarantee::AtLeastOnce,
            rereadable: false,
            partial: false,
        };
        Self {
            state: Arc::new(state),
            spec,
            capabilities: SinkCapabilities::new(),
        }
    }

    pub(crate) fn with_capabilities(mut self, capabilities: SinkCapabilities) -> Self {
        self.capabilities = capabilities;
        self
    }

    pub(crate) fn with_spec(mut self, change: impl FnOnce(&mut ConnectorSpec)) -> Self {
        change(&mut self.spec);
        self
    }

    pub(crate) fn with_responder(
        self,
        responder: impl FnMut(&Message) -> WriteAction + Send + 'static,
    ) -> Self {
        self.set_responder(responder);
        self
    }

    pub(crate) fn set_responder(
        &self,
        responder: impl FnMut(&Message) -> WriteAction + Send + 'static,
    ) {
        *self.state.responder.lock().unwrap() = Box::new(responder);
    }

    /// Starts or ends a simulated outage, during which every write fails.
    pub(crate) fn set_down(&self, down: bool) {
        self.state.down.store(down, Ordering::SeqCst);
    }

    /// Pauses or resumes writes.
    pub(crate) fn set_paused(&self, paused: bool) {
        self.state.gate.send_replace(!paused);
    }

    pub(crate) fn ids(&self) -> Vec<String> {
        self.state
            .written
            .lock()
            .unwrap()
            .iter()
            .map(|message| message.id.to_string())
            .collect()
    }

    /// Returns what a table would contain after all writes: the last payload for each ID.
    pub(crate) fn rows(&self) -> BTreeMap<String, bytes::Bytes> {
        let mut rows = BTreeMap::new();
        for message in self.state.written.lock().unwrap().iter() {
            if message.operation == Operation::Delete {
                rows.remove(&*message.id);
            } else {
                rows.insert(message.id.to_string(), message.payload.bytes());
            }
        }
        rows
    }

    /// Returns all written payloads, in order.
    pub(crate) fn payloads(&self) -> Vec<bytes::Bytes> {
        let written = self.state.written.lock().unwrap();
        written
            .iter()
            .map(|message| message.payload.bytes())
            .collect()
    }

    pub(crate) fn count(&self) -> usize {
        self.state.written.lock().unwrap().len()
    }
}

struct OpenMemorySink {
    state: Arc<MemorySinkState>,
    committed: Vec<hermod_sdk::CommittedOffset>,
}

#[async_trait]
impl Sink for OpenMemorySink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut gate = self.state.gate.subscribe();
        let _closed = gate.wait_for(|open| *open).await.is_err();
        if self.state.down.load(Ordering::SeqCst) {
            return Err(ConnectorError::new(
                ErrorKind::Unavailable,
                "the other side is gone",
            ));
        }
        if let Some(kind) = self.state.failures.lock().unwrap().pop_front() {
            return Err(ConnectorError::new(kind, "scripted failure"));
        }
        assert!(!batch.records.is_empty(), "a batch is never empty");
        assert!(batch.token.first <= batch.token.last);
        self.state.batches.lock().unwrap().push(batch.records.len());
        self.state.offsets.lock().unwrap().push(batch.token.clone());
        let mut responder = self.state.responder.lock().unwrap();
        let mut outcomes = Vec::new();
        for record in &batch.records {
            outcomes.push(match responder(&record.message) {
                WriteAction::Write => {
                    self.state
                        .written
                        .lock()
                        .unwrap()
                        .push(record.message.clone());
                    RecordOutcome::Written
                }
                WriteAction::Reject => RecordOutcome::Rejected {
                    reason: "scripted rejection".to_owned(),
                },
                WriteAction::Retry => RecordOutcome::Retry {
                    reason: "scripted retry".to_owned(),
                    after: None,
                },
            });
        }
        Ok(SinkWriteResult::Each(outcomes))
    }

    async fn write_blocks(
        &mut self,
        first: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        let mut batch = first.clone();
        while let Some(next) = more.next_batch().await {
            batch.records.extend(next.records);
            batch.token.last = next.token.last;
            batch.token.position = next.token.position;
        }
        self.state
            .block_writes
            .lock()
            .unwrap()
            .push(batch.records.len());

        let mut rows = Batch {
            records: Vec::new(),
            token: batch.token.clone(),
        };
        for block in &batch.records {
            let numbered = (block.seq..).zip(expand(&block.message).unwrap());
            rows.records
                .extend(numbered.map(|(seq, message)| hermod_sdk::SinkRecord { seq, message }));
        }
        assert!(
            rows.records
                .iter()
                .map(|row| row.seq)
                .eq(batch.token.first..=batch.token.last)
        );

        for row in &rows.records {
            if !matches!(
                self.state.responder.lock().unwrap()(&row.message),
                WriteAction::Write
            ) {
                return Ok(BlockWriteResult::Declined);
            }
        }
        self.write(&rows).await?;
        *self.state.block_rows.lock().unwrap() += rows.records.len();
        Ok(BlockWriteResult::Written)
    }

    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        Ok(messages
            .iter()
            .map(|message| Some(TargetRowId::new("", message.metadata.get("target_row")?)))
            .collect())
    }

    async fn find_missing_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<bool>, ConnectorError> {
        let written = self.state.written.lock().unwrap();
        let row_of = |message: &Message| message.metadata.get("target_row").cloned();
        Ok(messages
            .iter()
            .map(|message| written.iter().all(|row| row_of(row) != row_of(message)))
            .collect())
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        if self.state.flush_fails.swap(false, Ordering::SeqCst) {
            let message = "the unflushed messages were lost";
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }
        self.state.events.lock().unwrap().push("flush");
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.state.events.lock().unwrap().push("close");
        Ok(())
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        std::mem::take(&mut *self.state.notices.lock().unwrap())
    }

    fn committed(&self) -> &[hermod_sdk::CommittedOffset] {
        &self.committed
    }
}

impl SinkFactory for MemorySink {
    fn spec(&self) -> ConnectorSpec {
        self.spec
    }

    fn repeats(&self) -> DeliveryGuarantee {
        self.spec.repeats
    }

    fn terms(&self) -> SinkCapabilities {
        self.capabilities
    }

    fn open(&self, _cx: SinkContext) -> OpenFuture<'_, Box<dyn Sink>> {
        Box::pin(async move {
            let committed = self.state.committed.lock().unwrap().clone();
            let sink: Box<dyn Sink> = Box::new(OpenMemorySink {
                state: self.state.clone(),
                committed,
            });
            Ok(sink)
        })
    }

    fn read_back(&self) -> OpenFuture<'_, Option<Box<dyn ReadBack>>> {
        Box::pin(async {
            if self.capabilities.appends {
                return Ok(None);
            }
            let reader: Box<dyn ReadBack> = Box::new(MemorySinkReader(self.clone()));
            Ok(Some(reader))
        })
    }

    fn scan(&self) -> OpenFuture<'_, Option<Box<dyn TargetScan>>> {
        Box::pin(async {
            let scan: Box<dyn TargetScan> = Box::new(MemorySinkScanner(self.payloads().into()));
            Ok(Some(scan))
        })
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async move {
            if self.state.probe_fails.load(Ordering::SeqCst) {
                return Err(ConnectorError::new(ErrorKind::Unavailable, "probe fails"));
            }
            Ok(())
        })
    }
}

/// Scans everything a memory sink has written, two messages at a time.
struct MemorySinkScanner(VecDeque<bytes::Bytes>);

#[async_trait]
impl TargetScan for MemorySinkScanner {
    async fn next(&mut self) -> Result<Vec<bytes::Bytes>, ConnectorError> {
        let count = self.0.len().min(2);
        Ok(self.0.drain(..count).collect())
    }
}

/// Reads back a memory sink's contents as a document table would return them.
struct MemorySinkReader(MemorySink);

#[async_trait]
impl ReadBack for MemorySinkReader {
    async fn read(
        &mut self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<Vec<ReadBackMessage>, ConnectorError> {
        let rows = self.0.rows().into_iter();
        let matching = rows.filter(|(id, _)| id.starts_with(prefix) && **id > *after);
        Ok(matching
            .map(|(id, payload)| ReadBackMessage::new(id, payload))
            .take(limit)
            .collect())
    }
}
