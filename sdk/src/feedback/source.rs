//! Leaves a workflow's own output out of what a source reads.

use std::{
    collections::HashSet,
    fmt,
    sync::{Arc, Mutex, MutexGuard},
};

use async_trait::async_trait;

use super::{
    DatasetName, InputLocator, OutputLocator, PEER_TIMEOUT, lock, on_same_server,
    trail::OutputTrails,
};
use crate::{
    ConnectorError, Message, Operation, Position, ReadLimit, ReadOutcome, Source, SourceCommand,
    SourceReport, TableNotice, Text,
};

/// Maximum number of skipped datasets that are logged in a run (I9).
const SKIPPED_MAX: usize = 20;

/// The datasets that a source must skip, because its workflow writes them.
#[derive(Clone)]
pub struct OwnOutput(Arc<OwnOutputState>);

struct OwnOutputState {
    workflow: Text,
    input: InputLocator,
    outputs: Mutex<Vec<Arc<OutputLocator>>>,
    skipped: Mutex<HashSet<DatasetName>>,
    trails: Mutex<OutputTrails>,
}

impl fmt::Debug for OwnOutput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("OwnOutput").field(&self.0.workflow).finish()
    }
}

impl OwnOutput {
    /// Returns whether the source must skip a dataset, and logs that the first time.
    pub fn skips(&self, dataset: &DatasetName) -> bool {
        if !self.contains(dataset) {
            return false;
        }

        let mut skipped = lock(&self.0.skipped);
        if skipped.len() < SKIPPED_MAX && skipped.insert(dataset.clone()) {
            tracing::warn!(
                workflow = %self.0.workflow, %dataset,
                "the source's pattern matches the workflow's own output, which is skipped"
            );
        }
        true
    }

    pub(super) fn new(workflow: Text, input: InputLocator) -> Self {
        Self(Arc::new(OwnOutputState {
            workflow,
            input,
            outputs: Mutex::default(),
            skipped: Mutex::default(),
            trails: Mutex::default(),
        }))
    }

    pub(super) fn input(&self) -> &InputLocator {
        &self.0.input
    }

    pub(super) fn trails(&self) -> MutexGuard<'_, OutputTrails> {
        lock(&self.0.trails)
    }

    pub(super) fn add(&self, output: Arc<OutputLocator>) {
        lock(&self.0.outputs).push(output);
    }

    pub(super) fn contains(&self, dataset: &DatasetName) -> bool {
        lock(&self.0.outputs)
            .iter()
            .filter_map(|output| on_same_server(self.input(), output))
            .any(|(input, output)| output.owns(dataset, input) && input.selects(dataset))
    }

    /// Identifies the servers. Only a source that calls [`skips`](Self::skips) while it opens has to
    /// call this.
    pub async fn locate(&self) {
        let outputs = lock(&self.0.outputs).clone();
        if !outputs.is_empty() {
            self.input().resolve_or_warn(&self.0.workflow).await;
        }
        for output in outputs {
            // The sink reports its own failures, and identifies its server before it writes.
            drop(output.resolve(PEER_TIMEOUT).await);
        }
    }

    /// Makes a source that has just been opened skip the output.
    pub(crate) async fn guard(
        &self,
        source: Box<dyn Source>,
        has_transactions: bool,
    ) -> Box<dyn Source> {
        self.locate().await;
        Box::new(GuardedSource {
            source,
            own_output: self.clone(),
            has_transactions,
            open_transaction: None,
            skipped_position: None,
        })
    }

    fn shares_server(&self) -> bool {
        lock(&self.0.outputs)
            .iter()
            .any(|output| on_same_server(self.input(), output).is_some())
    }

    fn skips_table(&self, qualified: &str) -> bool {
        self.input()
            .located
            .get()
            .and_then(|input| input.datasets.reported_table(qualified))
            .is_some_and(|table| self.skips(&table))
    }

    fn origin(&self, message: &Message) -> Option<DatasetName> {
        self.input().located.get()?.datasets.origin(message)
    }
}

struct GuardedSource {
    source: Box<dyn Source>,
    own_output: OwnOutput,
    /// Whether a position on a message ends a transaction.
    has_transactions: bool,
    /// The operation of the last message passed on, unless that ended its transaction.
    open_transaction: Option<Operation>,
    /// The position of the last skipped message, if it has parts that no later message has carried.
    skipped_position: Option<Position>,
}

impl GuardedSource {
    fn without_own_output(&mut self, messages: Vec<Message>) -> Vec<Message> {
        let mut kept: Vec<Message> = Vec::with_capacity(messages.len());
        for mut message in messages {
            if let Some(position) = &mut message.position
                && let Some(skipped) = self.skipped_position.take()
            {
                inherit_parts(position, skipped);
            }

            let origin = self.own_output.origin(&message);
            if let Some(origin) = &origin {
                self.own_output.trails().mark(origin, &mut message);
            }

            if !origin.is_some_and(|origin| self.own_output.skips(&origin)) {
                let is_last =
                    message.position.is_some() || message.operation == Operation::Snapshot;
                self.open_transaction =
                    (self.has_transactions && !is_last).then_some(message.operation);
                kept.push(message);
                continue;
            }

            // A source sends each change of its pages only once.
            if let Some(position) = &message.position
                && !position.is_unpartitioned()
                && !position.is_partitioned()
            {
                self.skipped_position = Some(position.clone());
            }
            if message.position.is_some()
                && let Some(previous) = self.open_transaction.take()
            {
                // Sinks wait for the end of the transaction. If it has changed other rows too, it is
                // not the workflow's own, and passing on its last change starts no loop.
                match kept.last_mut() {
                    Some(last) => last.position = message.position,
                    None if ![previous, message.operation].contains(&Operation::Event) => {
                        kept.push(message);
                    }
                    None => {}
                }
            }
        }
        kept
    }
}

fn inherit_parts(position: &mut Position, mut earlier: Position) {
    earlier.merge(position);
    *position = earlier;
}

#[async_trait]
impl Source for GuardedSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let mut outcome = self.source.read(limit).await?;
        if let ReadOutcome::Batch(batch) = &mut outcome
            && self.own_output.shares_server()
        {
            batch.messages = self.without_own_output(std::mem::take(&mut batch.messages));
            if let Some(skipped) = self.skipped_position.clone() {
                inherit_parts(&mut batch.position, skipped);
            }
        }
        Ok(outcome)
    }

    fn mark_each(&mut self, per_message: bool) {
        self.source.mark_each(per_message);
    }

    fn allow_blocks(&mut self, is_allowed: bool) {
        self.source.allow_blocks(is_allowed);
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        self.source.acknowledge(position).await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.source.close().await
    }

    fn report(&self) -> SourceReport {
        let mut report = self.source.report();
        report
            .tables
            .retain(|table| !self.own_output.skips_table(&table.name));
        report
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        let mut notices = self.source.take_notices();
        notices.retain(|notice| !self.own_output.skips_table(&notice.table));
        notices
    }

    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        self.source.command(command).await
    }
}
