//! Refuses writes that would feed a loop through a source of the same workflow.

use std::sync::{Arc, Once};

use async_trait::async_trait;

use super::{
    DatasetName, InputPattern, LoopPolicy, OutputLocator, OwnOutput, SinkOutput, on_same_server,
    trail,
};
use crate::{
    Batch, BlockStream, BlockWriteResult, CommittedOffset, ConnectorError, ErrorKind, Message,
    RecordOutcome, Sink, SinkRecord, SinkWriteResult, TableEvent, TableNotice, TargetRowId, Text,
    internal::{BlockPreload, TableNotices},
};

/// A sink's output, and the sources that might read it.
#[derive(Clone)]
pub(crate) struct GuardedOutput {
    pub(super) workflow: Text,
    pub(super) policy: LoopPolicy,
    pub(super) output: Arc<OutputLocator>,
    pub(super) readers: Vec<OwnOutput>,
    pub(super) warning: Arc<Once>,
}

impl GuardedOutput {
    /// Makes a sink that has just been opened check its writes.
    pub(crate) async fn guard(&self, sink: Box<dyn Sink>, id: Text) -> Box<dyn Sink> {
        self.output.resolve_or_warn(&self.workflow).await;
        for reader in &self.readers {
            // A backlog may be written before the source has opened. The source reports its failures.
            drop(reader.input().resolve(super::PEER_TIMEOUT).await);
        }
        Box::new(GuardedSink {
            id,
            sink,
            output: self.clone(),
            notices: TableNotices::default(),
        })
    }

    fn check(&self, sink: &Text, batch: &Batch) -> Result<(), ConnectorError> {
        for reader in &self.readers {
            let Some((input, output)) = on_same_server(reader.input(), &self.output) else {
                continue;
            };

            for message in batch.records.iter().map(|record| &record.message) {
                let Some(dataset) = output
                    .destination(message)
                    .filter(|dataset| input.selects(dataset) && !reader.contains(dataset))
                else {
                    continue;
                };
                if self.policy == LoopPolicy::Prevent || trail::is_looping(message, sink) {
                    return Err(loop_error(&dataset, input, output));
                }

                self.warning.call_once(|| self.warn(sink, input));
                // Before the write, because the source may read it before it is confirmed.
                reader.trails().record(dataset, message, sink);
            }
        }
        Ok(())
    }

    /// I11: returns whether a table event would be applied to the table that it came from. That
    /// happens behind a step that renames the table, because it renames only the rows.
    fn would_alter_source(&self, message: &Message) -> bool {
        self.policy == LoopPolicy::Detect
            && message.table_event().is_some()
            && self
                .readers
                .iter()
                .filter_map(|reader| on_same_server(reader.input(), &self.output))
                .any(|(input, output)| {
                    input.origin(message).is_some_and(|origin| {
                        input.selects(&origin) && output.destination(message) == Some(origin)
                    })
                })
    }

    /// The dataset is not named, because a message's key may be part of its name (I10).
    fn warn(&self, sink: &Text, input: &dyn InputPattern) {
        tracing::warn!(
            workflow = %self.workflow, %sink,
            "the workflow might loop, because the source's pattern matches its own output; the sink \
             refuses output that comes back to it, so leave that out with the source's `{}`",
            input.option()
        );
    }
}

fn loop_error(
    dataset: &DatasetName,
    input: &dyn InputPattern,
    output: &dyn SinkOutput,
) -> ConnectorError {
    let kind = if output.is_routed_by_content() {
        ErrorKind::Invalid
    } else {
        ErrorKind::ACTION_REQUIRED
    };
    let message =
        format!("not writing to `{dataset}`, because the workflow would read its own output there");
    let remedy = format!(
        "write elsewhere, or leave it out with the source's `{}`",
        input.option()
    );
    ConnectorError::new(kind, message).with_remedy(remedy)
}

struct GuardedSink {
    id: Text,
    sink: Box<dyn Sink>,
    output: GuardedOutput,
    notices: TableNotices,
}

impl GuardedSink {
    fn leaves_out(&self, record: &SinkRecord) -> bool {
        trail::is_own_table_event(&record.message, &self.id)
            || self.output.would_alter_source(&record.message)
    }

    /// Writes the records that are not left out, and reports the others as written.
    async fn write_remainder(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        for SinkRecord { message, .. } in &batch.records {
            if matches!(message.table_event(), Some(TableEvent::Truncate { .. }))
                && self.output.would_alter_source(message)
                && !trail::is_own_table_event(message, &self.id)
            {
                let reason = "a truncate was not applied, because it would empty the source's own table; empty the copy and request a snapshot";
                self.notices.diverged(message, reason.to_owned());
            }
        }

        let mut remainder = batch.clone();
        remainder.records.retain(|record| !self.leaves_out(record));
        if remainder.records.is_empty() {
            return Ok(SinkWriteResult::All);
        }

        self.output.check(&self.id, &remainder)?;
        let mut result = self.sink.write(&remainder).await?;
        if let SinkWriteResult::Each(outcomes) = &mut result {
            for (index, record) in batch.records.iter().enumerate() {
                if self.leaves_out(record) && index <= outcomes.len() {
                    outcomes.insert(index, RecordOutcome::Written);
                }
            }
        }
        Ok(result)
    }
}

#[async_trait]
impl Sink for GuardedSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        if batch.records.iter().any(|record| self.leaves_out(record)) {
            return self.write_remainder(batch).await;
        }

        self.output.check(&self.id, batch)?;
        self.sink.write(batch).await
    }

    async fn write_blocks(
        &mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        // The further blocks are of the same table.
        self.output.check(&self.id, batch)?;
        self.sink.write_blocks(batch, more).await
    }

    async fn preload_blocks(
        &mut self,
        batch: &Batch,
        more: Box<dyn BlockStream>,
    ) -> Result<Option<BlockPreload>, ConnectorError> {
        self.output.check(&self.id, batch)?;
        self.sink.preload_blocks(batch, more).await
    }

    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        self.sink.identify_rows(messages).await
    }

    async fn find_missing_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<bool>, ConnectorError> {
        self.sink.find_missing_rows(messages).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.sink.flush().await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.sink.close().await
    }

    fn take_duplicates(&mut self) -> Vec<Text> {
        self.sink.take_duplicates()
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        let mut notices = self.sink.take_notices();
        notices.extend(self.notices.take());
        notices
    }

    fn committed(&self) -> &[CommittedOffset] {
        self.sink.committed()
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        self.sink.rewind(last).await
    }
}
